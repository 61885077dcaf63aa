//! Locks a recipe that follows another cluster's release (`updates.release`).
//!
//! The lock gets that release's pins. It is accepted only if the release has the very steps that each node needs,
//! so no mirror is asked and nothing is built.

use crate::difference;
use crate::release::BOOT_CERTIFICATE;
use crate::release::results::StepResults;
use crate::signed_release::SignedRelease;
use crate::verify::create_fetcher;
use imgbuild_attest::manifest::ImageRecord;
use imgbuild_attest::{Manifest, PublicKey};
use imgbuild_base::{AnyError, Digest, Events, Failure, NodeName, Untrusted};
use imgbuild_engine::lock::{FollowedNode, FollowedRelease, Lock};
use imgbuild_engine::locking::create::NewLock;
use imgbuild_engine::locking::following::take_pins;
use imgbuild_engine::plan::PlatformSteps;
use imgbuild_engine::project::request::BuildRequest;
use imgbuild_engine::project::{Project, ProjectError, boot_keys, epoch};
use imgbuild_engine::resources::ResourceOptions;
use imgbuild_recipe::resolved::Node;
use imgbuild_recipe::{LockInputs, Recipe};
use std::collections::BTreeMap;

pub struct FollowRequest<'a> {
    pub project: &'a Project,
    pub place: &'a str,
    /// Each of these must have signed the release.
    pub keys: &'a [PublicKey],
    pub may_downgrade: bool,
    /// Whether certificates begin now even if the pins stay.
    pub renew: bool,
    /// Whether to report changes without writing the lock.
    pub diff_only: bool,
    pub resources: &'a ResourceOptions,
    pub events: &'a Events,
}

pub fn lock(request: &FollowRequest<'_>) -> Result<NewLock, AnyError> {
    let (project, events) = (request.project, request.events);
    let fetcher = create_fetcher(request.resources, events)?;
    let release = SignedRelease::open(&fetcher, request.place, request.keys, events)?;
    let offer = Offer::read(&release)?;
    offer.check_product(&project.recipe)?;
    offer.check_boot_key(project)?;
    let (site, mut lock) = take_pins(project, &offer.lock, request.may_downgrade, events)?;
    if request.renew {
        lock = lock.renewed(epoch::now(events)?);
    }
    let build =
        BuildRequest::without_secrets(site.with_lock(&lock)?, request.resources, events.clone())?;
    lock.release = Some(FollowedRelease {
        imgbuild: offer.manifest.builder.version.clone(),
        nodes: offer.match_nodes(&build)?,
    });
    NewLock::finish(&site, lock, request.diff_only)
}

/// The documents of a release.
struct Offer<'a> {
    release: &'a SignedRelease<'a>,
    manifest: Manifest,
    recipe: Recipe,
    lock: Lock,
    results: StepResults,
}

impl<'a> Offer<'a> {
    fn read(release: &'a SignedRelease<'a>) -> Result<Self, AnyError> {
        let manifest = release.read_manifest()?;
        let text = release.read_text(&manifest.recipe)?;
        let lock_text = release.read_text(&manifest.lock)?;
        let name = manifest.recipe.path.as_str();
        let loaded = imgbuild_recipe::load_with_lock(&text, name, &lock_text);
        Ok(Self {
            recipe: loaded.map_err(ProjectError::Mistakes)?,
            lock: Lock::parse(&lock_text, manifest.lock.path.as_str(), &text)?,
            results: release.read_results(&manifest)?,
            manifest,
            release,
        })
    }

    fn check_product(&self, recipe: &Recipe) -> Result<(), AnyError> {
        let (place, offered) = (self.release.place, &self.recipe.cluster.name);
        let wanted = recipe.followed_release().unwrap_or(&recipe.cluster.name);
        if offered != wanted {
            let error =
                format!("{place} is a release of {offered}, but the recipe follows {wanted}");
            let hint =
                "correct `url` or `release` in [updates], or pass the right release with --from";
            return Err(Failure::Lock.error(error).hint(hint));
        }
        Ok(())
    }

    /// Nodes refuse a kernel with any other signature.
    fn check_boot_key(&self, project: &Project) -> Result<(), AnyError> {
        let Some(released) = self.manifest.find(BOOT_CERTIFICATE) else {
            return Ok(());
        };
        if boot_keys::read_given_signer(project)? == Some(released.sha256) {
            return Ok(());
        }
        let error = Failure::Lock.error(format!(
            "{} is signed for Secure Boot with a key that is not this recipe's",
            self.release.place
        ));
        Err(error.hint(
            "give the release's recipe and all sites the same `boot_cert` and `boot_key` in [image]: see \
             docs/guide-sites.md",
        ))
    }

    fn match_nodes(
        &self,
        build: &BuildRequest,
    ) -> Result<BTreeMap<NodeName, FollowedNode>, AnyError> {
        let plan = build.plan()?;
        let (mut found, mut lacking) = (BTreeMap::new(), Vec::new());
        for node in &build.project.recipe.nodes {
            let followed = plan.find_platform(&node.name).and_then(|platform| {
                Some(FollowedNode {
                    follows: self.find_twin(node, platform)?.name.clone(),
                    steps: platform.fingerprint(),
                })
            });
            match followed {
                Some(followed) => found.extend([(node.name.clone(), followed)]),
                None => lacking.push(node.name.as_str()),
            }
        }
        if lacking.is_empty() {
            return Ok(found);
        }
        let error = Failure::Lock.error(format!(
            "no node of {} has the same shared layers as {}:\n  {}",
            self.release.place,
            lacking.join(", "),
            difference::list(build, self.release, &self.manifest)?.join("\n  ")
        ));
        Err(error.hint(format!(
            "use the public settings and files that the release was made from, and imgbuild {}. A site that \
             needs others needs a release of its own",
            Untrusted(&self.manifest.builder.version)
        )))
    }

    /// Returns the release's node with the same system. A namesake is the most likely to keep it.
    fn find_twin(&self, node: &Node, platform: &PlatformSteps) -> Option<&Node> {
        self.results.get(&platform.boot.key().to_string())?;
        let mut layers = Vec::new();
        for layer in &platform.layers {
            layers.push(
                self.results
                    .get(&layer.key().to_string())?
                    .outputs
                    .get("layer")?
                    .digest,
            );
        }
        layers.sort();
        let images = self.manifest.images.iter().filter(|image| !image.secret);
        let names = Vec::from_iter(
            (images.filter(|image| list_layers(image) == layers)).flat_map(|image| &image.nodes),
        );
        let twins = self.recipe.nodes.iter().filter(|twin| {
            names.iter().any(|name| *name == twin.name.as_str()) && have_same_settings(node, twin)
        });
        twins.min_by_key(|twin| {
            let has_other_role = twin.member().is_some() != node.member().is_some();
            (twin.name != node.name, has_other_role)
        })
    }
}

fn list_layers(image: &ImageRecord) -> Vec<Digest> {
    let files = image.disk.boot.files.iter();
    let layers = files.filter(|(path, _)| path.starts_with("layers/"));
    let mut digests = Vec::from_iter(layers.map(|(_, file)| file.sha256));
    digests.sort();
    digests
}

/// Compares what the layers do not show: the choice among the release's boot files, and packages that the recipe
/// asks for but the release's lock lacks.
fn have_same_settings(node: &Node, twin: &Node) -> bool {
    let describe = |node: &Node| {
        let (image, base) = (&node.image, &node.system.base);
        (
            (image.machine, image.firmware, image.encrypt),
            node.system.kernel.args.clone(),
            Vec::from_iter(base.named_packages().cloned()),
            LockInputs::base_inputs(base),
        )
    };
    describe(node) == describe(twin)
}
