//! Bonds and bridges.

use crate::values::InterfaceName;
use serde::Serialize;

/// A bond or bridge. Its member interfaces have no addresses.
#[derive(Clone, Debug, PartialEq, Eq, Serialize)]
pub struct InterfaceBundle {
    pub name: InterfaceName,
    #[serde(flatten)]
    pub kind: BundleKind,
    /// Member interfaces. None belongs to any other bundle.
    pub interfaces: Vec<InterfaceName>,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize)]
#[serde(rename_all = "kebab-case", tag = "kind")]
pub enum BundleKind {
    /// Several network cards that act as one.
    Bond { mode: BondMode },
    /// A software switch.
    Bridge,
}

impl BundleKind {
    /// Returns the name of the required kernel module.
    pub const fn module(self) -> &'static str {
        match self {
            Self::Bond { .. } => "bonding",
            Self::Bridge => "bridge",
        }
    }

    pub const fn is_bond(self) -> bool {
        matches!(self, Self::Bond { .. })
    }
}

/// The bonding policy (see the kernel's bonding.rst).
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, strum::IntoStaticStr)]
#[serde(into = "&'static str")]
#[strum(const_into_str, serialize_all = "kebab-case")]
pub enum BondMode {
    ActiveBackup,
    /// Link aggregation with LACP.
    #[strum(serialize = "802.3ad")]
    Lacp,
    BalanceXor,
    BalanceRr,
    BalanceTlb,
    BalanceAlb,
}

impl BondMode {
    pub const ALL: [Self; 6] = [
        Self::ActiveBackup,
        Self::Lacp,
        Self::BalanceXor,
        Self::BalanceRr,
        Self::BalanceTlb,
        Self::BalanceAlb,
    ];

    /// Returns the name used by recipes, systemd and the kernel.
    pub const fn as_str(self) -> &'static str {
        self.into_str()
    }
}
