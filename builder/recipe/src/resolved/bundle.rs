//! Interfaces that are made of others.

use crate::values::InterfaceName;
use serde::Serialize;

/// An interface that is made of others, which have no addresses of their own.
#[derive(Clone, Debug, PartialEq, Eq, Serialize)]
pub struct InterfaceBundle {
    pub name: InterfaceName,
    #[serde(flatten)]
    pub kind: BundleKind,
    /// In no other bundle.
    pub interfaces: Vec<InterfaceName>,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize)]
#[serde(rename_all = "kebab-case", tag = "kind")]
pub enum BundleKind {
    /// Cards that work as one.
    Bond { mode: BondMode },
    /// A switch.
    Bridge,
}

impl BundleKind {
    /// The kernel's module for it.
    #[must_use]
    pub const fn module(self) -> &'static str {
        match self {
            Self::Bond { .. } => "bonding",
            Self::Bridge => "bridge",
        }
    }

    #[must_use]
    pub const fn is_bond(self) -> bool {
        matches!(self, Self::Bond { .. })
    }
}

/// How the cards of a bond share the work (the kernel's bonding.rst).
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize)]
#[serde(rename_all = "kebab-case")]
pub enum BondMode {
    ActiveBackup,
    /// Link aggregation by LACP.
    #[serde(rename = "802.3ad")]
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

    /// The name that recipes, systemd and the kernel share.
    #[must_use]
    pub const fn as_str(self) -> &'static str {
        match self {
            Self::ActiveBackup => "active-backup",
            Self::Lacp => "802.3ad",
            Self::BalanceXor => "balance-xor",
            Self::BalanceRr => "balance-rr",
            Self::BalanceTlb => "balance-tlb",
            Self::BalanceAlb => "balance-alb",
        }
    }
}
