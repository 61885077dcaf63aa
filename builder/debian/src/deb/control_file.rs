//! The members of a package's control archive that are used during installation.

/// A member of the control archive other than `control` and `conffiles` (deb(5)).
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub enum ControlFile {
    /// The `config` script, which asks the debconf questions (debconf-devel(7)).
    Config,
    /// The script that runs before unpacking (deb-preinst(5)).
    Preinst,
    /// The script that configures the unpacked package (deb-postinst(5)).
    Postinst,
    /// debconf's questions and their defaults (debconf-devel(7)).
    Templates,
    /// The triggers that the package is interested in or activates (deb-triggers(5)).
    Triggers,
}

impl ControlFile {
    pub const ALL: [Self; 5] = [
        Self::Config,
        Self::Preinst,
        Self::Postinst,
        Self::Templates,
        Self::Triggers,
    ];

    /// The member's name in the control archive.
    pub const fn name(self) -> &'static str {
        match self {
            Self::Config => "config",
            Self::Preinst => "preinst",
            Self::Postinst => "postinst",
            Self::Templates => "templates",
            Self::Triggers => "triggers",
        }
    }

    /// Looks up a control file by its member name.
    pub fn named(name: &str) -> Option<Self> {
        Self::ALL.into_iter().find(|file| file.name() == name)
    }
}
