use imgbuild_base::tree::Collision;
use imgbuild_base::{Classified, ErrorClass, Failure, HostName, NodeName, PathError, TreePath};
use imgbuild_pki::{IssueError, PrivateKeyError, ValidityError};
use imgbuild_recipe::RecipeErrors;
use imgbuild_recipe::content::ContentProblem;
use imgbuild_recipe::values::{AccountName, SecretName, SourcePath, TimeZone, UnitName};
use imgbuild_systemd::EnableError;

#[derive(Debug, thiserror::Error)]
pub enum ComposeNodeError {
    #[error(
        "the command `{0}` would contain a secret or a line break: put that into a [[file]], and read it from there"
    )]
    CommandVariable(String),
    /// A directory in the recipe contains characters that would need quoting in a unit, an
    /// environment file or a shell script.
    #[error(
        "/{0} cannot be {1}: expected a path of letters, digits, '.', '_', '-', '+', '@' and '/'"
    )]
    Path(TreePath, &'static str),
    #[error(
        "/{0} cannot be the data directory: expected one below /var, where the state partition is mounted"
    )]
    DataDirectory(TreePath),
    #[error(
        "/{0} cannot hold etcd's binaries: expected another directory, because root's etcdctl \
         wrapper is there"
    )]
    BinDirectory(TreePath),
    #[error("the recipe uses an external CA, but its certificate and key were not read")]
    OwnAuthority,
    #[error(transparent)]
    TreePath(#[from] PathError),
    /// Two parts of the layer use the same path, for example when the recipe sets two directories
    /// to the same location.
    #[error("two files in the node's layer have the same path: {0}")]
    Collision(#[from] Collision),
    #[error(transparent)]
    Validity(#[from] ValidityError),
    #[error(transparent)]
    Issue(#[from] IssueError),
    #[error(
        "members would accept a client named {0} as one of them, because peer-cert-allowed-cn lists this \
         name: choose a different name, or remove the option"
    )]
    ClientAsPeer(String),
    #[error("the recipe has no [[pki.authority]] named {0}")]
    NoAuthority(HostName),
    #[error("the recipe has no [[secret]] named {0}")]
    NoSecret(String),
    #[error(
        "the secret {0} cannot be in a public file, which releases publish: remove `public = true`"
    )]
    PublicSecret(SecretName),
    #[error("the secret {0} differs between nodes, and no node was given")]
    SecretPerNode(SecretName),
    #[error("the file {1}, the `source` of the secret {0}, does not exist")]
    SecretFile(SecretName, String),
    #[error(
        "the secret {0} cannot be the password of an etcd user: expected one line of up to 72 ASCII \
         characters without spaces"
    )]
    EtcdPassword(SecretName),
    #[error("the ssh host key of {0}: {1}")]
    HostKey(String, PrivateKeyError),
    #[error("the key for `imgbuild deploy`")]
    DeployKey(#[source] PrivateKeyError),
    /// A line of the ssh server's configuration that cannot work.
    #[error("/{file}, line {line}: {problem}; {instead}")]
    Sshd {
        file: String,
        line: usize,
        problem: String,
        instead: String,
    },
    #[error("the user name {0} is reserved for `imgbuild deploy`: choose a different one")]
    DeployUser(&'static str),
    #[error("{0} is on a wireless network, but its passphrase was not given")]
    NoPassphrase(NodeName),
    /// A user missing from the base layer, and the list of existing users.
    #[error("no such user {0}: the base system and its packages have {1}")]
    User(String, String),
    #[error("no such user {user} for the {section}: the base system and its packages have {known}")]
    UserOfSection {
        user: String,
        section: String,
        known: String,
    },
    #[error("no such group {names}: the base system and its packages have {1}", names = .0.join(", "))]
    Groups(Vec<String>, String),
    #[error(
        "the `gid` of the [[group]] {group} conflicts with a package's group: {other} has GID {gid}; \
         remove `gid`, or set a different one"
    )]
    GidConflict {
        group: AccountName,
        other: String,
        gid: u32,
    },
    #[error(
        "there is already a user or group {0} in the base system or a package: choose another name \
         for the [[user]]"
    )]
    UserExists(AccountName),
    #[error("UID {uid} of the [[user]] {user} is already used by {other}: set a different `uid`")]
    UidTaken {
        user: AccountName,
        uid: u32,
        /// The user or group in the base system or a package that already has this ID.
        other: String,
    },
    #[error(
        "the [[user]] {user} cannot log in: there is no shell /{shell}; add its package to \
         `image.packages`"
    )]
    NoShell { user: AccountName, shell: TreePath },
    /// A time zone that is not in tzdata.
    #[error(
        "`image.timezone`: Debian's tzdata has no time zone {zone}{}",
        zone_suggestion(zone, near)
    )]
    NoTimeZone {
        zone: TimeZone,
        /// The closest matching location.
        near: Option<String>,
    },
    #[error("the file {0} next to the recipe was not read")]
    Source(SourcePath),
    /// A file does not contain valid object storage credentials. Its contents are never shown.
    #[error("the file {0} next to the recipe must contain KEY:SECRET on one line")]
    Credentials(SourcePath),
    #[error("in the file of `snapshots.recipients`, {0}")]
    Recipients(imgbuild_pki::RecipientError),
    /// An error in one of the recipe's templates.
    #[error("{0}")]
    Render(#[source] RecipeErrors),
    #[error("/{0} comes from two [[file]] sections: remove it from one of them")]
    FileTwice(TreePath),
    #[error("the tree {tree}/ contains /{path}, which is created by imgbuild: {instead}")]
    ManagedPath {
        tree: SourcePath,
        path: TreePath,
        instead: &'static str,
    },
    #[error(
        "{0} in the admin bundle is written by imgbuild: choose another path for the [[admin.file]]"
    )]
    AdminFileTaken(TreePath),
    /// A referenced file that the program reading it on the node would reject.
    #[error("{file}, which is /{path} on the node: {problem}")]
    FileContent {
        path: TreePath,
        file: SourcePath,
        problem: ContentProblem,
    },
    #[error(
        "/{0} already exists in a Debian package: to replace it, set `replace = true` in its \
         [[file]]"
    )]
    Exists(TreePath),
    #[error("cannot remove /{0}: {1}")]
    Remove(TreePath, &'static str),
    /// A path that the recipe chose for a generated file already exists in a package.
    #[error("/{0} already exists in a Debian package and cannot be {1}: choose another path")]
    Taken(TreePath, &'static str),
    #[error("/{0} is written by imgbuild: a [[file]] or [[unit]] cannot replace it")]
    BuildersFile(TreePath),
    #[error("/{0} contains a private key, so it cannot be public")]
    PublicKeyFile(TreePath),
    #[error("/{0} is a directory: a [[file]] needs its own path")]
    IsDirectory(TreePath),
    #[error(
        "/{0} is the path of a [[disk]], but /etc/fstab or a [[unit]] also mounts something there: \
         remove one of them"
    )]
    MountedTwice(TreePath),
    #[error("/{0} cannot be created: /{1} is {2}, not a directory")]
    Through(TreePath, TreePath, &'static str),
    #[error(
        "the unit {0} already exists: set `replace = true` in its [[unit]] to replace it, or \
         `drop_in = \"NAME\"` to change it"
    )]
    UnitExists(UnitName),
    #[error(
        "no such unit {0}: it is not in the base system, in the recipe's packages or in a [[unit]]"
    )]
    NoUnit(String),
    #[error("the unit {0} is masked, so it cannot be enabled")]
    MaskedUnit(String),
    #[error(
        "the unit {0} cannot be enabled: it has no [Install] section; specify a target, as in wanted_by \
         = [\"multi-user.target\"]"
    )]
    NoInstall(String),
    /// Any other failure to enable a unit.
    #[error(transparent)]
    Enable(EnableError),
    #[error("the unit {unit}{}: {problem}", file_suffix(file))]
    UnitText {
        unit: UnitName,
        /// The referenced file that the unit's text came from.
        file: Option<String>,
        problem: String,
    },
    #[error("overlays/{0}: {1}")]
    Template(&'static str, minijinja::Error),
}

impl ComposeNodeError {
    /// If a user is missing, adds the section that needs it, as in `[[file]] /etc/motd`.
    pub(crate) fn in_section(self, section: String) -> Self {
        match self {
            Self::User(user, known) => Self::UserOfSection {
                user,
                section,
                known,
            },
            other => other,
        }
    }
}

impl Classified for ComposeNodeError {
    /// Errors that can be fixed in the recipe are recipe errors; the rest are internal.
    fn class(&self) -> ErrorClass {
        match self {
            Self::Issue(error) => error.class(),
            Self::TreePath(_) | Self::HostKey(..) | Self::DeployKey(_) | Self::Template(..) => {
                Failure::Other.into()
            }
            Self::Groups(names, _) => {
                let sections: Vec<String> = names
                    .iter()
                    .map(|name| format!("a [[group]] with `name = \"{name}\"`"))
                    .collect();
                Failure::Recipe.hint(format!("add {}", sections.join(", ")))
            }
            Self::BuildersFile(path) if path.is_within("etc/wpa_supplicant") => Failure::Recipe.hint(
                "[network.wifi] names one network. For your own configuration, give the [[file]] a different \
                 path, and pass that to `-c` in a [[unit]] with `drop_in` for wpa_supplicant@CARD.service",
            ),
            _ => Failure::Recipe.into(),
        }
    }
}

fn zone_suggestion(zone: &TimeZone, near: &Option<String>) -> String {
    near.as_ref()
        .map_or_default(|place| format!(": did you mean \"{}/{place}\"?", zone.area()))
}

fn file_suffix(file: &Option<String>) -> String {
    file.as_ref()
        .map_or_default(|file| format!(" of the file {file}"))
}
