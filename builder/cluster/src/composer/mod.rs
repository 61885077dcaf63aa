mod admin_bundle;
mod joining;
mod key_search;
mod member;

use crate::authorities::ServiceAuthorities;
use crate::config::JoinMode;
use crate::contents::ContentResolver;
use crate::credentials::CredentialRecorder;
use crate::layer::LayerTree;
use crate::layout::{self, IssueContext};
use crate::live::record::{CHECKS, LiveRulesRecorder};
use crate::lower_layers::KeyOwners;
use crate::network::Passphrases;
use crate::render::context::Scope;
use crate::render::credentials::SecretRef;
use crate::secrets::{SecretFiles, SecretValues};
use crate::sshd::SshdConfig;
use crate::{
    CLOCK_FLOOR, ClientRequest, ClusterSummary, ComposeNodeError, Issuance, LowerLayers,
    RecipeFiles, SystemIds, access, accounts, clock, files, identity, kernel, logins, network,
    permissions, reload, state, summary, trust, units, updates,
};
use imgbuild_base::{Digest, Epoch, HostName, Kind, NodeName, Tree, TreePath};
use imgbuild_pki::{Authority, Certificate, ClusterSecret, Issued, KeyLabel};
use imgbuild_recipe::Recipe;
use imgbuild_recipe::resolved::{Node, PkiAuthority};
use std::collections::BTreeMap;

/// Builds the node layers and the admin bundle of a cluster.
///
/// The same recipe, secret, epoch, sources and lower layers produce identical output. Nodes are
/// independent, so [`Composer::build_node_layer`] may be called from multiple threads and for any
/// subset of nodes.
pub struct Composer<'a> {
    recipe: &'a Recipe,
    secret: &'a ClusterSecret,
    authority: Authority,
    /// The CA for external clients, if it differs from the members' CA.
    for_clients: Option<Authority>,
    /// The generation that the owner's CA stands for.
    own_generation: Option<u32>,
    trusted: Vec<Certificate>,
    /// The trusted CAs and their parents, for clients.
    bundle: Vec<Certificate>,
    services: ServiceAuthorities,
    secrets: SecretValues,
    issuance: Issuance,
    lock_time: Epoch,
    /// For each node, the one that it follows in a different cluster's release.
    followed: BTreeMap<NodeName, NodeName>,
    packages_locked: Option<Epoch>,
    sources: &'a RecipeFiles,
    passphrases: Passphrases,
    origin: JoinMode,
}

/// File in a node's layer with the earliest certificate expiry, as a Unix timestamp. The node uses
/// it to show a reminder on its console.
pub const CERTIFICATES_UNTIL: &str = "usr/lib/imgbuild/certificates-until";

/// File in a node's layer with the time from which its lock has issued the certificates, as a Unix
/// timestamp. The agent reports it, so that `deploy` recognises an older lock.
pub const CERTIFICATES_FROM: &str = "usr/lib/imgbuild/certificates-from";

/// File in a node's layer with the time at which the packages below it were locked, as a Unix
/// timestamp. The agent reports it. A renewal that keeps the packages must keep this file, too.
pub const PACKAGES_LOCKED: &str = "usr/lib/imgbuild/packages-locked";

/// Incremented for each security fix to node layers. The agent reports it so that `status` can warn
/// about outdated layers.
///
/// Revision 1: the peer port rejects clients, and non-members no longer get an API server
/// certificate.
const LAYER_REVISION: u32 = 1;
const REVISION_FILE: &str = "usr/lib/imgbuild/layer-revision";

/// Copy of the recipe's Raspberry Pi config.txt lines that the node's card was written with.
/// Deploys never change them.
pub const CONFIG_TXT: &str = "usr/lib/imgbuild/config.txt";

/// How the secrets in templates are rendered.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum SecretRendering {
    Revealed,
    /// As placeholders, so that an error about the rendered text is safe to show.
    Masked,
}

impl<'a> Composer<'a> {
    /// Creates a composer with the CA derived from the cluster's secret. `issuance` sets the time
    /// used for certificates, node layer files and the clock floor. `sources` are the files that
    /// the recipe references.
    ///
    /// # Errors
    /// Returns [`ComposeNodeError`] if a validity period in the recipe extends beyond 2106.
    pub fn new(
        recipe: &'a Recipe,
        secret: &'a ClusterSecret,
        issuance: impl Into<Issuance>,
        sources: &'a RecipeFiles,
    ) -> Result<Self, ComposeNodeError> {
        let issuance = issuance.into();
        let is_own = matches!(recipe.pki.authority, PkiAuthority::Own { .. });
        if is_own && issuance.keys.find_own_authority().is_some() {
            return Err(ComposeNodeError::OwnAuthority);
        }
        Self::create(recipe, secret, issuance, sources, None)
    }

    /// Creates a composer with a user-supplied CA. A rotation replaces it with a derived one.
    ///
    /// # Errors
    /// Fails like [`Composer::new`].
    pub fn with_authority(
        recipe: &'a Recipe,
        secret: &'a ClusterSecret,
        issuance: Issuance,
        sources: &'a RecipeFiles,
        authority: Authority,
    ) -> Result<Self, ComposeNodeError> {
        let own = issuance.keys.find_own_authority().zip(Some(authority));
        Self::create(recipe, secret, issuance, sources, own)
    }

    /// `own` is the owner's CA, with the generation that it stands for.
    fn create(
        recipe: &'a Recipe,
        secret: &'a ClusterSecret,
        issuance: Issuance,
        sources: &'a RecipeFiles,
        own: Option<(u32, Authority)>,
    ) -> Result<Self, ComposeNodeError> {
        let keys = issuance.keys;
        let own_generation = own.as_ref().map(|(generation, _)| *generation);
        let derive =
            |generation| layout::derive_authority(recipe, secret, issuance.from, generation);
        let mut authorities = BTreeMap::from_iter(own);
        for generation in keys
            .trusted()
            .filter(|trusted| Some(*trusted) != own_generation)
        {
            authorities.insert(generation, derive(generation)?);
        }
        let trusted = Vec::from_iter(authorities.values().map(Authority::certificate).cloned());
        let parents = authorities.values().flat_map(Authority::above);
        let bundle = trusted.iter().chain(parents).cloned().collect();
        let mut take = |generation| {
            let found = authorities.remove(&generation);
            found.map_or_else(|| derive(generation), Ok)
        };
        let for_clients = (keys.for_clients() != keys.authority).then(|| take(keys.for_clients()));
        Ok(Self {
            recipe,
            secret,
            services: ServiceAuthorities::derive(&recipe.pki, secret, issuance)?,
            secrets: SecretValues::new(secret, SecretFiles::new()),
            own_generation,
            trusted,
            bundle,
            for_clients: for_clients.transpose()?,
            authority: take(keys.authority)?,
            issuance,
            lock_time: issuance.from,
            followed: BTreeMap::new(),
            packages_locked: None,
            sources,
            passphrases: Passphrases::new(),
            origin: JoinMode::Founds,
        })
    }

    /// Sets the lock's timestamp, which predates any renewed certificates.
    pub fn with_lock_time(self, lock_time: Epoch) -> Self {
        Self { lock_time, ..self }
    }

    /// Sets, for each node, the one that it follows in a different cluster's release.
    pub fn with_followed_nodes(self, followed: BTreeMap<NodeName, NodeName>) -> Self {
        Self { followed, ..self }
    }

    /// Sets the time for [`PACKAGES_LOCKED`].
    pub fn with_packages_locked(self, time: Epoch) -> Self {
        Self {
            packages_locked: Some(time),
            ..self
        }
    }

    /// Sets the passphrases of the recipe's wireless networks. They are required to build the layer
    /// of a wireless node.
    pub fn with_passphrases(self, passphrases: Passphrases) -> Self {
        Self {
            passphrases,
            ..self
        }
    }

    /// Sets the values of the secrets that the user brings.
    pub fn with_secret_files(self, files: SecretFiles) -> Self {
        Self {
            secrets: SecretValues::new(self.secret, files),
            ..self
        }
    }

    /// Sets how members join their cluster.
    pub fn with_origin(self, origin: JoinMode) -> Self {
        Self { origin, ..self }
    }

    /// Returns the CA that signs member certificates.
    pub const fn authority(&self) -> &Authority {
        &self.authority
    }

    fn issue_context(&self) -> IssueContext<'_> {
        IssueContext {
            authority: &self.authority,
            trusted: &self.trusted,
            secret: self.secret,
            issuance: self.issuance,
            services: &self.services,
            generation: self.issuance.keys.authority,
            default_days: self.recipe.default_leaf_days,
        }
    }

    /// Returns the context for issuing certificates to external clients.
    fn client_issue_context(&self) -> IssueContext<'_> {
        IssueContext {
            authority: self.for_clients.as_ref().unwrap_or(&self.authority),
            trusted: &self.bundle,
            generation: self.issuance.keys.for_clients(),
            ..self.issue_context()
        }
    }

    /// Builds the layer of `node`, which must be in the recipe, on top of the layers `below`. The
    /// layer contains private keys, so never put it in a store or log its plain digest
    /// ([`Composer::keyed_digest`] computes a safe one).
    ///
    /// # Errors
    /// Returns [`ComposeNodeError`] if a path or name in the recipe cannot be used.
    pub fn build_node_layer(
        &self,
        node: &Node,
        below: &LowerLayers,
    ) -> Result<Tree, ComposeNodeError> {
        self.build_node_layer_with(node, below, SecretRendering::Revealed)
    }

    /// Like [`Composer::build_node_layer`], with a choice of how templates render secrets.
    ///
    /// # Errors
    /// Fails like [`Composer::build_node_layer`]. With [`SecretRendering::Revealed`], the error may
    /// quote a secret.
    pub fn build_node_layer_with(
        &self,
        node: &Node,
        below: &LowerLayers,
        secrets: SecretRendering,
    ) -> Result<Tree, ComposeNodeError> {
        files::check_named(self.recipe, node, below)?;
        clock::check_zone(node, below)?;
        let mut layer = LayerTree::new(self.issuance.from);
        let authority = self.issuance.keys.authority;
        identity::add(&mut layer, self.recipe, node, self.secret, authority)?;
        network::add(&mut layer, self.recipe, node, &self.passphrases, below)?;
        let sshd = self.sshd_config(node)?;
        let ssh_ports = sshd.as_ref().map_or_default(SshdConfig::ports);
        network::firewall::add(&mut layer, self.recipe, node, ssh_ports)?;
        access::add(&mut layer, node, &self.issue_context(), below)?;
        accounts::add(&mut layer, &node.system.accounts)?;
        match node.member() {
            Some(member) => self.add_member(&mut layer, member, below)?,
            None => self.add_client(&mut layer, node, below)?,
        }
        self.add_dates(&mut layer, node)?;
        trust::add(&mut layer, &self.trusted)?;
        reload::add(&mut layer, self.recipe, node)?;
        self.add_agent_settings(&mut layer, node)?;
        if let Some(wished) = &self.recipe.updates {
            let followed = self.followed.get(&node.name);
            updates::add(
                &mut layer,
                self.recipe,
                node,
                wished,
                followed,
                self.lock_time,
            )?;
        }
        let credentials = CredentialRecorder::new(self.recipe, self.secret, &self.secrets);
        let reveal = |secret: &SecretRef| {
            credentials.add_reference(secret)?;
            secret.reveal(&self.secrets, &self.issue_context())
        };
        let contents = match secrets {
            SecretRendering::Revealed => self
                .masked_contents(Scope::Node(node))
                .with_revealed_secrets(&reveal),
            SecretRendering::Masked => self.masked_contents(Scope::Node(node)),
        };
        let system = &node.system;
        kernel::add(&mut layer, &system.kernel)?;
        let mut recorder = LiveRulesRecorder::new(&layer, system, below, &contents);
        let generated = layer.entries().map(|(path, _)| path.clone()).collect();
        files::add(&mut layer, node, below, &contents)?;
        // After the files, because podman generates units from some of them.
        recorder.add_units(&mut layer)?;
        units::check_named(
            &mut layer,
            reload::units_to_reload(self.recipe, node),
            below,
            &contents,
        )?;
        if let Some(sshd) = sshd {
            let key = access::authorized_deploy_key(node, self.secret)?;
            sshd.add(&mut layer, below, key.as_deref())?;
        }
        Self::inherit_bin_dir(&mut layer, node, below);
        layer.inherit_directories(|dir| below.directory_meta(dir));
        logins::add(&mut layer, node, below)?;
        crate::disks::add(&mut layer, self.recipe, node, below)?;
        state::add(&mut layer, system, below, &generated)?;
        crate::mounts::add_guards(&mut layer, system, below)?;
        let access = credentials.finish(node, self.issuance.keys, &layer)?;
        recorder.finish(&mut layer, access)?;
        Ok(layer.into_tree())
    }

    /// Adds the earliest time that the node's clock may show, and the dates that `status` reports.
    fn add_dates(&self, layer: &mut LayerTree, node: &Node) -> Result<(), ComposeNodeError> {
        layer.add_timestamp_file(CLOCK_FLOOR, self.clock_floor())?;
        // systemd sees this layer's /usr, which is newer than the base's after certificates are
        // renewed. Mark /etc as equally new (ConditionNeedsUpdate= in systemd.unit(5)).
        layer.add_timestamp_file("etc/.updated", self.clock_floor())?;
        let until = summary::node_expiry(self.recipe, node, &self.issue_context())?;
        layer.add_text(CERTIFICATES_UNTIL, format!("{until}\n"))?;
        layer.add_text(CERTIFICATES_FROM, format!("{}\n", self.issuance.from))?;
        if let Some(time) = self.packages_locked {
            layer.add_text(PACKAGES_LOCKED, format!("{time}\n"))?;
        }
        Ok(())
    }

    /// Adds the parts of the recipe that the agent and a deploy read on the node.
    fn add_agent_settings(
        &self,
        layer: &mut LayerTree,
        node: &Node,
    ) -> Result<(), ComposeNodeError> {
        layer.add_text(REVISION_FILE, format!("{LAYER_REVISION}\n"))?;
        let contents = self.masked_contents(Scope::Node(node));
        if !node.checks.is_empty() {
            layer.add_text(CHECKS, crate::hooks::render_lines(&node.checks, &contents)?)?;
        }
        crate::hooks::add(layer, node, &contents)?;
        if !node.system.config_txt.is_empty() {
            let lines = node.system.config_txt.iter();
            layer.add_text(CONFIG_TXT, lines.map(|line| format!("{line}\n")).collect())?;
        }
        state::add_disposable(layer, &self.recipe.disposable)
    }

    /// Returns warnings about the recipe's files in `layer`, which was built for `node`.
    ///
    /// # Errors
    /// Fails like [`Composer::build_node_layer`].
    pub fn file_warnings(
        &self,
        node: &Node,
        below: &LowerLayers,
        layer: &Tree,
    ) -> Result<Vec<String>, ComposeNodeError> {
        let mut found =
            permissions::warnings(node, below, &self.masked_contents(Scope::Node(node)))?;
        found.extend(network::precedence::warnings(
            self.recipe,
            node,
            below,
            layer,
        )?);
        found.extend(network::mentions::warn_about_absent_interfaces(node, layer));
        found.extend(crate::mounts::warn_about_plain_disks(node, below, layer));
        Ok(found)
    }

    /// Returns the configuration of a node's ssh server, if `[access]` gives it one.
    ///
    /// # Errors
    /// Returns [`ComposeNodeError::Sshd`] for settings that cannot work.
    pub fn sshd_config<'n>(
        &self,
        node: &'n Node,
    ) -> Result<Option<SshdConfig<'n>>, ComposeNodeError> {
        SshdConfig::read(node, &self.masked_contents(Scope::Node(node)))
    }

    pub const fn sources(&self) -> &RecipeFiles {
        self.sources
    }

    fn ssh_port(&self, node: &Node) -> Option<u16> {
        self.sshd_config(node).ok()??.unusual_port()
    }

    fn masked_contents<'s>(&'s self, scope: Scope<'s>) -> ContentResolver<'s> {
        ContentResolver::masked(self.sources, self.recipe, scope)
    }

    /// Whether any of the node's templates uses a secret.
    pub fn uses_secrets(&self, node: &Node) -> bool {
        let mut all = self.masked_contents(Scope::Node(node)).resolve_all(node);
        all.any(|data| data.is_ok_and(|data| data.uses_secrets))
    }

    /// Returns the sysusers.d(5) lines for the accounts that the recipe creates on a node, through
    /// `[[user]]` or its files.
    ///
    /// # Errors
    /// Returns [`ComposeNodeError`] if a referenced file was not read, or a user conflicts with the
    /// layers `below`.
    pub fn sysusers_lines(
        &self,
        node: &Node,
        below: &LowerLayers,
    ) -> Result<String, ComposeNodeError> {
        let mut lines = String::new();
        let is_read = |path: &TreePath| {
            ["etc/sysusers.d", "usr/lib/sysusers.d"]
                .iter()
                .any(|dir| path.is_within(dir))
        };
        let files = node.system.files.iter();
        for file in files.filter(|file| file.content.data().is_none() || is_read(&file.path)) {
            for entry in self.masked_contents(Scope::Node(node)).entries(file)? {
                if let Kind::File(body) = &entry.kind
                    && is_read(&entry.path)
                {
                    lines.push_str(&String::from_utf8_lossy(body.bytes()));
                    lines.push('\n');
                }
            }
        }
        let own = accounts::sysusers_lines(node, below, &lines)?;
        Ok(lines + &own)
    }

    /// Returns a node's certificates and keys at their paths in its layer. File ownership is
    /// unspecified.
    pub fn certificate_tree(&self, node: &Node) -> Result<Tree, ComposeNodeError> {
        let mut layer = LayerTree::new(self.issuance.from);
        let ids = SystemIds {
            etcd: crate::Owner::ROOT,
        };
        let owners = KeyOwners::Etcd(ids);
        layout::add(&mut layer, self.recipe, node, &self.issue_context(), owners)?;
        Ok(layer.into_tree())
    }

    /// Returns a digest of a node's layer that is safe to store. It is keyed with the secret, so it
    /// cannot be used to confirm guesses about the keys inside.
    pub fn keyed_digest(&self, layer: &Tree) -> Digest {
        let label = KeyLabel::new(["node-layer"]);
        self.secret.keyed_digest(&label, layer.digest().as_bytes())
    }

    /// Returns the earliest time that a node's clock may start at: the time of the last certificate
    /// renewal, or the start of a user-supplied CA's validity if that is later.
    fn clock_floor(&self) -> Epoch {
        self.issuance
            .from
            .max(self.authority.certificate().validity().not_before())
    }

    /// Returns the CAs that members trust.
    pub fn trusted(&self) -> &[Certificate] {
        &self.trusted
    }

    /// Returns the certificates that clients need to verify members: the CAs that members trust,
    /// and their parents.
    pub fn bundle(&self) -> &[Certificate] {
        &self.bundle
    }

    /// Returns the trusted certificates of each `[[pki.authority]]`.
    pub fn service_bundles(&self) -> impl Iterator<Item = (&HostName, &[Certificate])> {
        self.services.certificates()
    }

    /// Issues a client certificate that is not in the recipe. Its key depends only on the common
    /// name, so it can be reissued.
    pub fn issue_client_certificate(
        &self,
        wanted: &ClientRequest<'_>,
    ) -> Result<Issued, ComposeNodeError> {
        wanted.issue(self.recipe, &self.client_issue_context())
    }

    /// Returns the cluster summary.
    ///
    /// # Errors
    /// Returns [`ComposeNodeError::Validity`] if a validity period extends beyond 2106.
    pub fn summary(&self) -> Result<ClusterSummary, ComposeNodeError> {
        ClusterSummary::of(self.recipe, &self.issue_context())
    }
}
