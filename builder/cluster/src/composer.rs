use crate::config::JoinMode;
use crate::layer::LayerTree;
use crate::layout::{self, CertificateHolder, IssueContext};
use crate::lower_layers::KeyOwners;
use crate::network::Passphrases;
use crate::pod::Pod;
use crate::{
    CLOCK_FLOOR, ComposeNodeError, Issuance, LowerLayers, Quorum, RecipeFiles, SystemIds, access,
    accounts, admin, clock, config, etcdctl, files, first_start, identity, kernel, network,
    overlay, reload, rights, snapshots, trust, unit, units, updates,
};
use imgbuild_base::{Digest, Epoch, Tree};
use imgbuild_pki::{Authority, Certificate, ClusterSecret, Issued, KeyLabel};
use imgbuild_recipe::Recipe;
use imgbuild_recipe::resolved::{ClusterRole, LeafPki, MemberNode, Node, PeerFilter, RunMode};

/// Makes the node layers and the admin bundle of one cluster.
///
/// The same recipe, secret, epoch, sources and layers below give the same bytes. Nodes are independent of each
/// other: [`Composer::node`] may be called from several threads, and for some nodes only.
pub struct Composer<'a> {
    recipe: &'a Recipe,
    secret: &'a ClusterSecret,
    authority: Authority,
    /// The CA for external clients, if it is a different one.
    for_clients: Option<Authority>,
    trusted: Vec<Certificate>,
    /// The same and those above them, for clients.
    bundle: Vec<Certificate>,
    issuance: Issuance,
    lock_time: Epoch,
    sources: &'a RecipeFiles,
    passphrases: Passphrases,
    origin: JoinMode,
}

/// The file of a node's layer that says when the first of its certificates ends, in seconds since 1970:
/// the node shows a reminder on its console.
pub const CERTIFICATES_UNTIL: &str = "usr/lib/imgbuild/certificates-until";

/// Counts the security fixes in node layers. The agent reports it, so that `status` can warn of older layers.
///
/// 1: the peer port refuses clients, and non-members have no certificate of an API server.
const LAYER_REVISION: u32 = 1;
const REVISION_FILE: &str = "usr/lib/imgbuild/layer-revision";

/// The commands that tell whether the node works, one on each line: the agent runs them.
const CHECKS: &str = "usr/local/lib/imgbuild/checks";

/// The recipe's lines of a Raspberry Pi's config.txt with which the node's card was written: no deploy changes
/// these.
pub const CONFIG_TXT: &str = "usr/lib/imgbuild/config.txt";

/// What a summary says about a cluster.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct ClusterSummary {
    pub quorum: Quorum,
    /// When the first certificate ends.
    pub certificates_until: Epoch,
    /// When the authority's certificate ends.
    pub authority_until: Epoch,
    /// What the user should know though it is not a mistake, in sentences.
    pub warnings: Vec<String>,
}

/// A client certificate that a user requests.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct ClientRequest<'a> {
    pub common_name: &'a str,
    pub organisation: Option<&'a str>,
    /// Days it is valid, unless as many as the recipe's certificates.
    pub days: Option<u32>,
}

impl<'a> Composer<'a> {
    /// A composer with the authority that the cluster's secret gives. `issuance` has the "now" of
    /// certificates, of the files in nodes' layers and of the clock's floor; `sources` are the
    /// files next to the recipe that it names.
    ///
    /// # Errors
    /// [`ComposeNodeError`] when the recipe's validities lead beyond 2106.
    pub fn new(
        recipe: &'a Recipe,
        secret: &'a ClusterSecret,
        issuance: impl Into<Issuance>,
        sources: &'a RecipeFiles,
    ) -> Result<Self, ComposeNodeError> {
        let issuance = issuance.into();
        let authority = |generation| layout::authority(recipe, secret, issuance.from, generation);
        let trusted = issuance.keys.trusted().map(|generation| {
            let trusted = authority(generation)?;
            Ok(trusted.certificate().clone())
        });
        let trusted = trusted.collect::<Result<Vec<_>, ComposeNodeError>>()?;
        let signing = authority(issuance.keys.authority)?;
        let (members, clients) = (issuance.keys.authority, issuance.keys.for_clients());
        let for_clients = (clients != members).then(|| authority(clients));
        Ok(Self {
            for_clients: for_clients.transpose()?,
            bundle: trusted.clone(),
            trusted,
            ..Self::with_authority(recipe, secret, issuance, sources, signing)
        })
    }

    /// A composer with an authority brought by the user.
    #[must_use]
    pub fn with_authority(
        recipe: &'a Recipe,
        secret: &'a ClusterSecret,
        issuance: Issuance,
        sources: &'a RecipeFiles,
        authority: Authority,
    ) -> Self {
        let own = authority.certificate();
        Self {
            recipe,
            secret,
            trusted: vec![own.clone()],
            bundle: [std::slice::from_ref(own), authority.above()].concat(),
            for_clients: None,
            authority,
            issuance,
            lock_time: issuance.from,
            sources,
            passphrases: Passphrases::new(),
            origin: JoinMode::Founds,
        }
    }

    /// Sets the time of the lock, which is earlier than that of renewed certificates.
    pub fn with_lock_time(self, lock_time: Epoch) -> Self {
        Self { lock_time, ..self }
    }

    /// The same with the passphrases of the recipe's wireless networks. Without them no layer
    /// can be made for a node that is on one.
    #[must_use]
    pub fn with_passphrases(self, passphrases: Passphrases) -> Self {
        Self {
            passphrases,
            ..self
        }
    }

    /// The same, for members that come to their cluster in another way.
    #[must_use]
    pub fn with_origin(self, origin: JoinMode) -> Self {
        Self { origin, ..self }
    }

    /// The authority that signs for members.
    #[must_use]
    pub const fn authority(&self) -> &Authority {
        &self.authority
    }

    fn issuing(&self) -> IssueContext<'_> {
        IssueContext {
            authority: &self.authority,
            trusted: &self.trusted,
            secret: self.secret,
            issuance: self.issuance,
        }
    }

    /// With what clients elsewhere get their certificates.
    fn issuing_for_clients(&self) -> IssueContext<'_> {
        IssueContext {
            authority: self.for_clients.as_ref().unwrap_or(&self.authority),
            trusted: &self.bundle,
            ..self.issuing()
        }
    }

    /// The layer of `node`, one of the recipe's, above the layers `below`. It holds private keys: it belongs into no
    /// store, and its plain digest into no log ([`Composer::seal`] makes one that tells
    /// nothing).
    ///
    /// # Errors
    /// [`ComposeNodeError`] when a path or name of the recipe cannot be used.
    pub fn node(&self, node: &Node, below: &LowerLayers) -> Result<Tree, ComposeNodeError> {
        files::check_named(self.recipe, node, below)?;
        clock::check_zone(node, below)?;
        let mut layer = LayerTree::new(self.issuance.from);
        identity::add(&mut layer, self.recipe, node, self.secret)?;
        network::add(&mut layer, self.recipe, node, &self.passphrases, below)?;
        access::add(&mut layer, &self.recipe.image, node, &self.issuing(), below)?;
        accounts::add(&mut layer, &node.system.accounts)?;
        match node.member() {
            Some(member) => {
                let run = member.etcd.run;
                self.member(&mut layer, member, KeyOwners::Users(below), run)?;
                // podman makes no directories for another user, and StateDirectory= reaches only below
                // /var/lib.
                let made: String = crate::data_dir::directories(member.etcd)
                    .filter(|dir| run == RunMode::StaticPod || !dir.is_within("var/lib"))
                    .map(|dir| format!("d {} 0700 etcd etcd\n", dir.absolute()))
                    .collect();
                if !made.is_empty() {
                    layer.text("etc/tmpfiles.d/etcd.conf", made)?;
                }
            }
            None => {
                let owners = KeyOwners::Users(below);
                layout::add(&mut layer, self.recipe, node, &self.issuing(), owners)?;
                self.add_etcdctl(&mut layer, node, &layout::files(&node.pki)?)?;
            }
        }
        layer.stamp(CLOCK_FLOOR, self.clock_floor())?;
        // systemd sees the /usr of this layer, which is newer than the base's once certificates
        // were renewed: /etc is as new (ConditionNeedsUpdate= of systemd.unit(5)).
        layer.stamp("etc/.updated", self.clock_floor())?;
        trust::add(&mut layer, &self.trusted)?;
        layer.text(REVISION_FILE, format!("{LAYER_REVISION}\n"))?;
        reload::add(&mut layer, self.recipe, node)?;
        layer.text(CERTIFICATES_UNTIL, format!("{}\n", self.until(node)?))?;
        if !node.checks.is_empty() {
            let checks = node.checks.iter().map(|check| format!("{check}\n"));
            layer.text(CHECKS, checks.collect::<String>())?;
        }
        if !node.system.config_txt.is_empty() {
            let lines = node.system.config_txt.iter();
            let lines = lines.map(|line| format!("{line}\n"));
            layer.text(CONFIG_TXT, lines.collect())?;
        }
        if let Some(wished) = &self.recipe.updates {
            updates::add(&mut layer, self.recipe, node, wished, self.lock_time)?;
        }
        let (system, sources) = (&node.system, self.sources);
        kernel::add(&mut layer, &system.kernel)?;
        units::add(&mut layer, &system.units, below, sources)?;
        units::check_named(&mut layer, reload::units(self.recipe, node), below, sources)?;
        files::add(&mut layer, node, below, sources)?;
        Ok(layer.into_tree())
    }

    /// The accounts that the recipe makes on a node, by `[[user]]` and by its files: lines of
    /// sysusers.d(5).
    ///
    /// # Errors
    /// [`ComposeNodeError`] when a file next to the recipe was not read, or a user does not go together with
    /// the layers `below`.
    pub fn accounts(&self, node: &Node, below: &LowerLayers) -> Result<String, ComposeNodeError> {
        let mut lines = String::new();
        for file in &node.system.files {
            if file.path.is_within("etc/sysusers.d") || file.path.is_within("usr/lib/sysusers.d") {
                let content = self.sources.content(&file.content)?;
                lines.push_str(&String::from_utf8_lossy(&content));
                lines.push('\n');
            }
        }
        let own = accounts::lines(node, below, &lines)?;
        Ok(lines + &own)
    }

    /// What makes a machine this member of the cluster, whatever else it is: certificates,
    /// configuration, unit or pod, and tools.
    fn member(
        &self,
        layer: &mut LayerTree,
        node: MemberNode<'_>,
        owners: KeyOwners<'_>,
        run: RunMode,
    ) -> Result<(), ComposeNodeError> {
        let mut files = layout::files(&node.pki)?;
        if let Some(rights) = &self.recipe.rights {
            (files.client_cert, files.client_key) = layout::administrator(&node.pki)?;
            rights::add(layer, rights, node.etcd)?;
        }
        let settings = config::settings(self.recipe, node, &files, &self.origin)?;
        let rendered = config::render(node.etcd, &settings)?;
        layout::add(layer, self.recipe, &node, &self.issuing(), owners)?;
        match (run, node.etcd.container_image()) {
            (RunMode::StaticPod, Some(image)) => {
                let pod = Pod {
                    recipe: self.recipe,
                    node,
                    image: &image,
                    config: &rendered,
                    files: &files,
                    ids: owners.ids(),
                };
                pod.add(layer)?;
            }
            _ => {
                let text = unit::unit(self.recipe, node, &rendered)?;
                layer.text(config::UNIT, text)?;
                layer.enable("etcd.service", "/etc/systemd/system")?;
            }
        }
        if let Some((path, text)) = rendered.file {
            layer.text(&path, text)?;
        }
        first_start::add(layer)?;
        if let Some(wished) = &self.recipe.snapshots {
            snapshots::add(layer, &node, wished, self.sources)?;
        }
        self.add_etcdctl(layer, &node, &files)
    }

    /// Adds root's etcdctl, where there is one.
    fn add_etcdctl(
        &self,
        layer: &mut LayerTree,
        node: &Node,
        files: &layout::CertificatePaths,
    ) -> Result<(), ComposeNodeError> {
        let Some((_, bin_dir)) = node.programs() else {
            return Ok(());
        };
        let wrapper = etcdctl::wrapper(self.recipe, node, bin_dir, files)?;
        layer.file(etcdctl::WRAPPER, 0o755, crate::Owner::ROOT, wrapper)
    }

    /// The part of `node` for a machine that has an operating system already; see
    /// [`overlay`](crate::overlay). As secret as the layer is.
    ///
    /// # Errors
    /// [`ComposeNodeError`] as [`Composer::node`].
    pub fn overlay(&self, node: MemberNode<'_>) -> Result<Tree, ComposeNodeError> {
        let mut layer = LayerTree::new(self.issuance.from);
        // A pod would need podman there, and the number of etcd's user.
        self.member(
            &mut layer,
            node,
            KeyOwners::Etcd(overlay::IDS),
            RunMode::Service,
        )?;
        overlay::finish(layer, node.etcd, self.issuance.from)
    }

    /// A node's certificates and keys, at the paths where its layer has them; who owns them is
    /// not settled.
    pub fn certificates(&self, node: &Node) -> Result<Tree, ComposeNodeError> {
        let mut layer = LayerTree::new(self.issuance.from);
        let ids = SystemIds {
            etcd: crate::Owner::ROOT,
        };
        let owners = KeyOwners::Etcd(ids);
        layout::add(&mut layer, self.recipe, node, &self.issuing(), owners)?;
        Ok(layer.into_tree())
    }

    /// The admin bundle; its files are at the root of the tree.
    ///
    /// # Errors
    /// [`ComposeNodeError`] as [`Composer::node`].
    pub fn admin(&self) -> Result<Tree, ComposeNodeError> {
        let mut layer = LayerTree::new(self.issuance.from);
        admin::add(&mut layer, self.recipe, &self.issuing_for_clients())?;
        Ok(layer.into_tree())
    }

    /// The administrator's certificate and key, for asking members from here. The CA of their own
    /// certificates signs it: while another replaces that one, a member that rolled back to its last
    /// generation knows no other.
    ///
    /// # Errors
    /// [`ComposeNodeError`] as [`Composer::node`].
    pub fn administrator(&self) -> Result<Issued, ComposeNodeError> {
        admin::administrator(self.recipe, &self.issuing())
    }

    /// A digest of a node's layer that may be remembered: only who holds the secret can
    /// compute it, so that it confirms no guess about the keys inside.
    #[must_use]
    pub fn seal(&self, layer: &Tree) -> Digest {
        let label = KeyLabel::new(["node-layer"]);
        self.secret.keyed_digest(&label, layer.digest().as_bytes())
    }

    /// The earliest time at which a node's clock may start: when certificates were renewed, or
    /// later when an authority brought by the user starts later.
    fn clock_floor(&self) -> Epoch {
        self.issuance
            .from
            .max(self.authority.certificate().validity().not_before())
    }

    /// When the first of a node's certificates ends.
    fn until(&self, node: &Node) -> Result<Epoch, ComposeNodeError> {
        let mut until = self.authority.certificate().validity().not_after();
        let clients = self.recipe.pki.clients.iter().filter(|client| {
            let place = client.place.as_ref();
            place.is_some_and(|place| place.nodes.contains(&node.name))
        });
        let own: Vec<LeafPki> = match node.part {
            ClusterRole::None {} => clients.map(|client| client.leaf).collect(),
            ClusterRole::Member(_) | ClusterRole::Client { .. } => vec![node.pki.leaf],
        };
        let services = self.recipe.pki.servers_of(&node.name);
        for leaf in own.into_iter().chain(services.map(|server| server.leaf)) {
            until = until.min(self.issuing().validity(leaf)?.not_after());
        }
        Ok(until)
    }

    /// What clients need to recognise members: the authorities that members trust, and those above them.
    #[must_use]
    pub fn bundle(&self) -> &[Certificate] {
        &self.bundle
    }

    /// Issues a client certificate that the recipe does not name: its key depends on the
    /// common name alone, so that it can be issued again.
    ///
    /// # Errors
    /// [`ComposeNodeError`] when it cannot be made.
    pub fn client(&self, wanted: &ClientRequest<'_>) -> Result<Issued, ComposeNodeError> {
        for member in self.recipe.members() {
            if let PeerFilter::CommonNames(names) = self.recipe.peer_filter(member)
                && names.iter().any(|name| name == wanted.common_name)
            {
                return Err(ComposeNodeError::ClientAsPeer(wanted.common_name.into()));
            }
        }
        let subject = CertificateHolder {
            organisation: wanted.organisation,
            ..CertificateHolder::client(
                KeyLabel::new(["issued-client", wanted.common_name]),
                wanted.common_name,
            )
        };
        let mut leaf = self.recipe.pki.leaf;
        leaf.days = wanted.days.unwrap_or(leaf.days);
        self.issuing_for_clients().issue(subject, leaf)
    }

    /// What a summary says.
    ///
    /// # Errors
    /// [`ComposeNodeError::Validity`] when a validity leads beyond 2106.
    pub fn facts(&self) -> Result<ClusterSummary, ComposeNodeError> {
        let recipe = self.recipe;
        let issuing = self.issuing();
        let leaves = std::iter::once(recipe.pki.leaf)
            .chain(recipe.nodes.iter().map(|node| node.pki.leaf))
            .chain(recipe.pki.extra_leaves());
        let mut until = self.authority.certificate().validity().not_after();
        for leaf in leaves {
            until = until.min(issuing.validity(leaf)?.not_after());
        }
        Ok(ClusterSummary {
            quorum: Quorum::of(self.recipe.members().count()),
            certificates_until: until,
            authority_until: self.authority.certificate().validity().not_after(),
            warnings: self.recipe.warned(),
        })
    }
}
