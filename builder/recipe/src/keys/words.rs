//! The keywords that choice keys accept, with their descriptions.

use super::etcd::WITHOUT;
use crate::language::{OFF, RecipeWord};
use crate::resolved::{
    ArchiveComponent, Board, BondMode, ConfigStyle, CpuVendor, Encryption, EtcdSourceKind,
    Firmware, Hardware, ImageFormat, KeyKind, KeyMode, LogLevel, ModuleSet, Period, RunMode, Suite,
    WifiSecurity,
};
use imgbuild_base::Arch;

/// Defines a keyword enum that exists only for parsing; its values are converted to other types.
macro_rules! words_only {
    ($(#[$doc:meta])* $name:ident { $($variant:ident = $word:literal: $about:literal,)+ }) => {
        $(#[$doc])*
        #[derive(Clone, Copy, Debug, PartialEq, Eq)]
        pub(crate) enum $name {
            $($variant,)+
        }

        impl RecipeWord for $name {
            const ALL: &'static [Self] = &[$(Self::$variant),+];

            fn word(self) -> &'static str {
                match self {
                    $(Self::$variant => $word,)+
                }
            }

            fn about(self) -> &'static str {
                match self {
                    $(Self::$variant => $about,)+
                }
            }
        }
    };
}

/// Implements `RecipeWord` for an existing type, with a description of each keyword.
macro_rules! words {
    ($name:ty, $word:ident { $($variant:ident: $about:literal,)+ }) => {
        impl RecipeWord for $name {
            const ALL: &'static [Self] = &<$name>::ALL;

            fn word(self) -> &'static str {
                self.$word()
            }

            fn about(self) -> &'static str {
                match self {
                    $(Self::$variant => $about,)+
                }
            }
        }
    };
}

words!(
    ModuleSet,
    as_str {
        Auto: "`all` if the recipe adds packages, units, files, programs or container images, else `needed`. \
        Files for greetings, logins and trusted CAs, such as /etc/motd, do not count",
        Needed: "drivers for known platforms, modules that known packages need, and `kernel.modules`",
        All: "every module that a server might need, about 45 MB: file systems, networks, tunnels, \
        disks and others, but neither sound nor graphics",
    }
);

words!(
    Hardware,
    as_str {
        Virtual: "hypervisors and clouds",
        Physical: "also PCs and servers: USB disks, eMMC, RAID controllers, and common network cards with \
            their firmware from `non-free-firmware`",
    }
);

words!(
    CpuVendor,
    as_str {
        Amd: "adds 0.15 MB",
        Intel: "adds about 22 MB",
    }
);

words!(
    Encryption,
    as_str {
        No: "not encrypted",
        Key: "unlocked at every boot with a key from the hypervisor, removable media or the keyboard",
        Tpm2: "unlocked by the machine's TPM, for signed systems only; needs `secure_boot = \"own\"`",
    }
);

words_only! {
    /// The owner of the keys that sign the boot chain.
    SecureBootKind {
        Debian = "debian": "Debian's signed loader and kernel, which boot with stock firmware keys; \
            initramfs and layers are not verified",
        Own = "own": "the whole system is signed with the cluster's key, and the firmware trusts no \
            other; for a `vm` with UEFI",
    }
}

words_only! {
    /// The level of access on the console.
    ConsoleKind {
        Log = "log": "messages only, no login",
        Shell = "shell": "a root shell without a password",
        Login = "login": "a login prompt for root's password",
    }
}

words_only! {
    /// The source of a node's address.
    AddressMode {
        Static = "static": "static addresses",
        Dhcp = "dhcp": "a DHCP server assigns the address from the recipe (through a reservation), the \
            gateway and the name servers",
    }
}

words_only! {
    /// The handling of a package's maintainer scripts.
    Script {
        Skip = "skip": "skip all of them",
        Partial = "partial": "run them as far as possible, and accept that the rest is missing",
        Node = "node": "run the real scripts on each node, before the package's services",
    }
}

words_only! {
    /// Suites other than the image's from which individual packages can be installed.
    PackageSuite {
        Backports = "trixie-backports": "newer versions, built for Debian 13",
    }
}

words_only! {
    /// The set of certificate files on a node.
    LayoutKind {
        Kubeadm = "kubeadm":
            "separate server, peer, healthcheck-client and apiserver-etcd-client",
        Shared = "shared": "ca.pem, kubernetes.pem and kubernetes-key.pem for server and peer, \
            with the names of every node",
    }
}

words_only! {
    /// The kinds of derived secrets.
    SecretWord {
        Password = "password": "letters and digits",
        Bytes = "bytes": "raw bytes, for example an encryption key",
        P256 = "p256": "an ECDSA key pair, in PEM",
        Rsa2048 = "rsa-2048": "an RSA key pair, in PEM",
        Rsa4096 = "rsa-4096": "a larger RSA key pair, in PEM",
        Ed25519 = "ed25519": "an Ed25519 key pair, in PEM",
        Wireguard = "wireguard": "a WireGuard key pair, in base64",
    }
}

impl RecipeWord for ImageFormat {
    const ALL: &'static [Self] = &Self::ALL;

    fn word(self) -> &'static str {
        self.as_str()
    }

    fn about(self) -> &'static str {
        self.description()
    }
}

impl RecipeWord for Board {
    const ALL: &'static [Self] = &Self::ALL;

    fn word(self) -> &'static str {
        self.as_str()
    }

    fn about(self) -> &'static str {
        match self {
            Self::Vm => "a virtual machine, PC or server: UEFI, GPT; amd64 or arm64",
            Self::RaspberryPi => {
                "a Raspberry Pi: SD card with MBR; armhf (Pi 2, 3, Zero 2 W) or arm64 \
                 (Pi 3, 4, Zero 2 W, CM4)"
            }
        }
    }

    fn instead_of(text: &str) -> Option<String> {
        Self::hint_for_unsupported(text)
    }
}

words!(
    Arch,
    debian {
        Amd64: "64-bit x86",
        Arm64: "64-bit ARM",
        Armhf: "32-bit ARM, ARMv7 and up",
    }
);

words!(
    Firmware,
    as_str {
        Uefi: "UEFI; on a Raspberry Pi, its own firmware",
        Hybrid: "UEFI and BIOS: the image boots with either; amd64 only",
    }
);

words!(
    Suite,
    as_str {
        Trixie: "Debian 13",
    }
);

words!(
    ArchiveComponent,
    as_str {
        Main: "Debian itself",
        Contrib: "free software that depends on non-free software",
        NonFree: "non-free software",
        NonFreeFirmware: "non-free firmware",
    }
);

impl RecipeWord for EtcdSourceKind {
    const ALL: &'static [Self] = &Self::ALL;

    fn word(self) -> &'static str {
        self.as_str()
    }

    fn about(self) -> &'static str {
        match self {
            Self::Release => "upstream's release archive (amd64, arm64)",
            Self::Build => "cross-compiled from the Go modules of a release, reproducibly",
            Self::Debian => "Debian's etcd-server and etcd-client packages",
        }
    }

    fn instead_of(text: &str) -> Option<String> {
        OFF.contains(&text).then(|| WITHOUT.to_owned())
    }
}

words!(
    RunMode,
    as_str {
        Service: "a systemd unit",
        StaticPod: "a container, from the Kubernetes pod manifest /etc/kubernetes/manifests/etcd.yaml, \
        which podman runs at boot",
    }
);

words!(
    ConfigStyle,
    as_str {
        File: "a YAML file",
        Environment: "a file of ETCD_* variables, which the unit reads with EnvironmentFile=",
        Flags: "flags in the unit or the manifest",
    }
);

words!(
    LogLevel,
    as_str {
        Debug: "everything",
        Info: "normal events",
        Warn: "warnings and errors",
        Error: "errors only",
    }
);

words!(
    WifiSecurity,
    as_str {
        Wpa2: "WPA2, supported by every Raspberry Pi; nodes store only the derived key, not the \
        passphrase",
        Wpa2Wpa3: "WPA3 if both sides support it, otherwise WPA2",
        Wpa3: "WPA3 only; the board's firmware must support it",
    }
);

words!(
    BondMode,
    as_str {
        ActiveBackup: "one card at a time; works with every switch",
        Lacp: "all cards, using LACP; the switch must be configured for it",
        BalanceXor: "all cards, balanced by connection; needs static link aggregation on the switch",
        BalanceRr: "all cards, round-robin; needs static link aggregation on the switch",
        BalanceTlb: "sends on all cards, receives on one; works with every switch",
        BalanceAlb: "sends and receives on all cards (IPv4); works with every switch",
    }
);

words!(
    KeyKind,
    as_str {
        P256: "ECDSA on P-256: small, fast and widely supported",
        Rsa2048: "RSA, kubeadm's default",
        Rsa4096: "RSA, slow to generate and to use",
        Ed25519: "Ed25519: not supported by all clients and browsers",
    }
);

words!(
    KeyMode,
    as_str {
        OwnerReads: "readable by the owner",
        GroupReads: "readable by the owner and group",
        OwnerWrites: "readable and writable by the owner",
        OwnerWritesGroupReads: "readable and writable by the owner, readable by the group",
    }
);

words! {
    Period, as_str {
        Never: "no snapshots",
        Hourly: "once an hour",
        Daily: "once a day; the first member at midnight, UTC",
        Weekly: "once a week; the first member on Mondays",
    }
}
