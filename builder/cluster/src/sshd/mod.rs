//! The ssh server's configuration: imgbuild's defaults together with the recipe's files.
//!
//! The recipe's settings apply as they would on Debian. So that they cannot lock `imgbuild deploy`
//! out, a node that has any also gets the login [`DEPLOY_USER`], a second name for UID 0 with its
//! own `Match` block. Ports and addresses cannot differ between users, so imgbuild follows them.

mod check;
mod listen;
mod parse;

pub use listen::DEFAULT_PORT;

use crate::contents::ContentResolver;
use crate::layer::{LayerTree, Owner};
use crate::lower_layers::LowerLayers;
use crate::render::context::Scope;
use crate::template::{Template, overlay};
use crate::{ComposeNodeError, RecipeFiles};
use imgbuild_base::Kind;
use imgbuild_recipe::Recipe;
use imgbuild_recipe::resolved::Node;
use minijinja::context;
use parse::{ConfigFiles, SshdSetting};
use std::collections::BTreeMap;
use std::net::SocketAddr;

const DEFAULTS: &str = include_str!("../../../../overlays/node/sshd.conf");
const EARLY_BINDING: &str = include_str!("../../../../overlays/node/sshd-sysctl.conf");
const DEPLOY_PAM: &str = include_str!("../../../../overlays/node/sshd-deploy.pam");
const DEPLOY_BLOCK: Template = overlay!("node/sshd-deploy.conf");

const CONFIG: &str = "etc/ssh/sshd_config";
const DROP_INS: &str = "etc/ssh/sshd_config.d";
/// The drop-in that makes sshd read the keys of the recipe's users.
const USER_KEYS: &str = "etc/ssh/sshd_config.d/users.conf";
const DEPLOY_CONFIG: &str = "etc/ssh/deploy.conf";
const DEPLOY_KEYS: &str = "etc/ssh/deploy_authorized_keys";
pub(crate) const ROOT_KEYS: &str = "root/.ssh/authorized_keys";
const PASSWD: &str = "etc/passwd";
/// Holds the port if it is not the default. The node reports it, and `imgbuild run` forwards to it.
const PORT_FILE: &str = "usr/lib/imgbuild/ssh-port";

/// Path of the ssh host key in a node layer. The public key is at the same path with `.pub`
/// appended.
pub const HOST_KEY: &str = "etc/ssh/ssh_host_ed25519_key";
/// The other host keys that sshd loads by default.
const OTHER_HOST_KEYS: [&str; 2] = ["etc/ssh/ssh_host_ecdsa_key", "etc/ssh/ssh_host_rsa_key"];

/// The login of `imgbuild deploy` on nodes whose recipe configures sshd.
pub const DEPLOY_USER: &str = "imgbuild-deploy";
/// The only command that the deploy key may run.
pub(crate) const AGENT: &str = "/usr/lib/imgbuild/agent";

/// Values that undo settings which would get in the way of a deploy. Each is written only if the
/// recipe uses its keyword, since older versions of sshd do not support all of them.
const NEUTRAL: [(&str, &str); 12] = [
    ("Banner", "none"),
    // In a `Match` block, `none` makes sshd end every connection.
    ("ChannelTimeout", "global=0"),
    ("ChrootDirectory", "none"),
    ("ClientAliveCountMax", "3"),
    ("ClientAliveInterval", "15"),
    ("MaxAuthTries", "6"),
    ("MaxSessions", "10"),
    ("PubkeyAuthOptions", "none"),
    ("RefuseConnection", "no"),
    // In a `Match` block, sshd takes `none` for the name of a missing file, and refuses every key.
    ("RevokedKeys", "/dev/null"),
    // It has no `none`, but the first list replaces the others.
    ("SetEnv", "LANG=C"),
    ("UnusedConnectionTimeout", "none"),
];

/// Whether any of the recipe's files, or trees of files, can be part of a node's configuration.
pub fn may_be_configured(node: &Node) -> bool {
    let mut paths = node.system.files.iter().map(|file| &file.path);
    paths.any(|path| {
        is_config(path.as_str()) || ["etc", "etc/ssh", DROP_INS].contains(&path.as_str())
    })
}

fn is_config(path: &str) -> bool {
    path == CONFIG
        || path
            .strip_prefix(DROP_INS)
            .is_some_and(|rest| rest.starts_with('/'))
}

/// Returns the files and links that the recipe adds to a node, by path.
fn recipe_files(
    node: &Node,
    contents: &ContentResolver<'_>,
) -> Result<BTreeMap<String, Kind>, ComposeNodeError> {
    let mut files = BTreeMap::new();
    if !may_be_configured(node) {
        return Ok(files);
    }
    for file in &node.system.files {
        let entries = contents.entries(file)?.into_iter();
        let entries = entries.filter(|entry| entry.kind != Kind::Directory);
        files.extend(entries.map(|entry| (entry.path.as_str().to_owned(), entry.kind)));
    }
    Ok(files)
}

/// Returns the text of one of the recipe's files, also through a link to it.
fn text_of(files: &BTreeMap<String, Kind>, path: &str) -> Option<String> {
    let file = match files.get(path)? {
        Kind::Symlink(target) => match target.strip_prefix('/') {
            Some(absolute) => files.get(absolute)?,
            None => files.get(&format!("{}/{target}", path.rsplit_once('/')?.0))?,
        },
        file => file,
    };
    match file {
        Kind::File(body) => Some(String::from_utf8_lossy(body.bytes()).into_owned()),
        _ => None,
    }
}

/// The configuration of one node's ssh server.
#[derive(Debug)]
pub struct SshdConfig<'a> {
    node: &'a Node,
    settings: Vec<SshdSetting>,
    sockets: Vec<SocketAddr>,
    /// The recipe's own sshd_config, with its secrets masked.
    replacement: Option<String>,
    is_configured: bool,
}

impl<'a> SshdConfig<'a> {
    /// Reads the configuration without the cluster's secret or CA. Returns `None` if the node has no ssh server, or
    /// if the configuration has errors, which only a build reports.
    pub fn find(recipe: &Recipe, sources: &RecipeFiles, node: &'a Node) -> Option<Self> {
        Self::read(
            node,
            &ContentResolver::masked(sources, recipe, Scope::Node(node)),
        )
        .ok()?
    }

    /// Reads and checks the configuration. Returns `None` if `[access]` needs no ssh server.
    pub(crate) fn read(
        node: &'a Node,
        contents: &ContentResolver<'_>,
    ) -> Result<Option<Self>, ComposeNodeError> {
        if node.access.ssh.is_none() {
            return Ok(None);
        }
        let own = recipe_files(node, contents)?;
        let read = |path: &str| match text_of(&own, path) {
            None if path == CONFIG => DEFAULTS.to_owned(),
            text => text.unwrap_or_default(),
        };
        let paths = own.keys().map(String::as_str).collect();
        let settings = ConfigFiles { paths, read: &read }.read_settings(CONFIG)?;
        check::check_starts(&settings)?;
        let sshd = Self {
            node,
            sockets: listen::bound_sockets(&settings, node)?,
            settings,
            replacement: text_of(&own, CONFIG),
            is_configured: own.keys().any(|path| is_config(path)),
        };
        if node.access.deploy {
            check::check_admits_user(&sshd.settings, DEPLOY_USER)?;
            sshd.check_reachable()?;
        }
        Ok(Some(sshd))
    }

    /// Whether the recipe has files that configure the server.
    pub const fn is_configured(&self) -> bool {
        self.is_configured
    }

    fn first_setting(&self, keyword: &str) -> Option<&SshdSetting> {
        self.settings
            .iter()
            .find(|setting| setting.has_keyword(keyword))
    }

    fn check_reachable(&self) -> Result<(), ComposeNodeError> {
        let cause = self
            .first_setting("ListenAddress")
            .or(self.first_setting("AddressFamily"));
        let Some(setting) = cause.filter(|_| self.addresses().is_empty()) else {
            return Ok(());
        };
        let (name, address) = (&self.node.name, self.node.address);
        let family = if address.is_ipv4() { "inet" } else { "inet6" };
        let instead = if setting.has_keyword("AddressFamily") {
            format!("use `AddressFamily {family}`")
        } else {
            format!("add `ListenAddress {address}`, in a file for that node only")
        };
        let problem = format!("leaves no address at which `imgbuild deploy` can reach {name}");
        Err(setting.error(&problem, &instead))
    }

    /// Returns the addresses at which other machines reach the server.
    pub fn addresses(&self) -> Vec<SocketAddr> {
        listen::reachable_addresses(&self.sockets, self.node)
    }

    /// Returns the ports that the firewall must open.
    pub(crate) fn ports(&self) -> Vec<u16> {
        self.sockets.iter().map(SocketAddr::port).collect()
    }

    /// Returns the port to connect to, unless it is the default.
    pub(crate) fn unusual_port(&self) -> Option<u16> {
        let ports: Vec<u16> = self.addresses().iter().map(SocketAddr::port).collect();
        let first = ports.first().copied();
        first.filter(|_| !ports.contains(&DEFAULT_PORT))
    }

    /// Returns a warning if the recipe turns root logins off, since deploys are exempt from that.
    pub fn root_login_warning(&self) -> Option<String> {
        let setting = self.first_setting("PermitRootLogin")?;
        (self.node.access.deploy && setting.value().eq_ignore_ascii_case("no")).then(|| {
            format!(
                "`PermitRootLogin no` in /{} does not apply to `imgbuild deploy`: its key has no \
                 shell, but can install any system. Only `deploy = false` in [access] turns it off",
                setting.file
            )
        })
    }

    /// Adds the configuration to a layer that already has the recipe's files. `deploy_key` is the
    /// line of an authorized_keys file.
    pub(crate) fn add(
        &self,
        layer: &mut LayerTree,
        below: &LowerLayers,
        deploy_key: Option<&str>,
    ) -> Result<(), ComposeNodeError> {
        let mut head = String::new();
        if let Some(key) = deploy_key.filter(|_| self.is_configured) {
            self.add_deploy_login(layer, below, key)?;
            head += &format!("Include /{DEPLOY_CONFIG}\n");
        }
        // With these, a login as root could succeed and yet not run the agent.
        let mut obstacles = ["ChrootDirectory", "ForceCommand", "MaxSessions"].into_iter();
        if let Some(key) = deploy_key
            && obstacles.all(|keyword| self.first_setting(keyword).is_none())
        {
            let keys = layer.text_of(ROOT_KEYS).unwrap_or_default();
            layer.set_text(ROOT_KEYS, keys + key)?;
        }
        let has = |path: &str| layer.text_of(path).is_some();
        let is_loaded = |key: &str| {
            let mut keys = self
                .settings
                .iter()
                .filter(|one| one.has_keyword("HostKey"));
            keys.any(|setting| setting.value().strip_prefix('/') == Some(key))
        };
        for key in std::iter::once(HOST_KEY).chain(OTHER_HOST_KEYS) {
            // A configuration that names its keys leaves out the others on purpose.
            let is_wanted = key == HOST_KEY
                || self.replacement.is_none()
                || self.first_setting("HostKey").is_none();
            if has(key) && is_wanted && !is_loaded(key) {
                head += &format!("HostKey /{key}\n");
            }
        }
        let reads_keys = |setting: &SshdSetting| {
            setting.has_keyword("AuthorizedKeysFile") || parse::includes_path(setting, USER_KEYS)
        };
        if has(USER_KEYS) && !self.settings.iter().any(reads_keys) {
            head += &format!("Include /{USER_KEYS}\n");
        }
        if !head.is_empty() {
            head = format!("# Added by imgbuild.\n{head}\n");
        }
        let text = layer.text_of(CONFIG).or_else(|| self.replacement.clone());
        layer.set_text(CONFIG, head + text.as_deref().unwrap_or(DEFAULTS))?;

        if let Some(port) = self.unusual_port() {
            layer.add_text(PORT_FILE, format!("{port}\n"))?;
        }
        let mut addresses = self.sockets.iter().map(SocketAddr::ip);
        if addresses.any(|address| !address.is_unspecified()) {
            layer.add_text("etc/sysctl.d/20-sshd.conf", EARLY_BINDING.to_owned())?;
        }
        Ok(())
    }

    fn add_deploy_login(
        &self,
        layer: &mut LayerTree,
        below: &LowerLayers,
        key: &str,
    ) -> Result<(), ComposeNodeError> {
        if below.users().contains_key(DEPLOY_USER) {
            return Err(ComposeNodeError::DeployUser(DEPLOY_USER));
        }
        let users = layer.text_of(PASSWD).or_else(|| below.read_text(PASSWD));
        // It comes last, so that UID 0 is still shown as root. `*` needs no entry in shadow(5).
        let entry = format!("{DEPLOY_USER}:*:0:0:imgbuild deploy:/root:/bin/sh\n");
        layer.set_text(PASSWD, users.unwrap_or_default() + &entry)?;
        let mut neutral: Vec<String> = NEUTRAL
            .iter()
            .filter(|(keyword, _)| self.first_setting(keyword).is_some())
            .map(|(keyword, value)| format!("{keyword} {value}"))
            .collect();
        let pam = self.first_setting("UsePAM");
        let pam = pam.filter(|setting| !setting.value().eq_ignore_ascii_case("no"));
        let has_modules = || {
            below
                .entries()
                .any(|(path, _)| path.name() == "pam_permit.so")
        };
        if let Some(setting) = pam.filter(|_| !has_modules()) {
            return Err(setting.error(
                "would refuse every login, because the image has no PAM modules",
                "remove the line, or add \"libpam-runtime\" to `image.packages`",
            ));
        }
        // imgbuild itself turns PAM on for the recipe's users.
        if pam.or(self.first_setting("PAMServiceName")).is_some() {
            neutral.push(format!("PAMServiceName {DEPLOY_USER}"));
            layer.add_text(&format!("etc/pam.d/{DEPLOY_USER}"), DEPLOY_PAM.to_owned())?;
        }
        let values = context! { user => DEPLOY_USER, agent => AGENT, keys => DEPLOY_KEYS, neutral };
        layer.add_text(DEPLOY_CONFIG, DEPLOY_BLOCK.render(values)?)?;
        layer.add_file(DEPLOY_KEYS, 0o600, Owner::ROOT, key.to_owned())
    }
}
