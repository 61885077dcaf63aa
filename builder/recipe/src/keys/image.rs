//! Keys of `[image]` and `[node.image]`.

use super::forms::{
    BESIDE, CONFIG_LINE, DEBCONF_ANSWER, DEBCONF_QUESTION, DISK, KERNEL_PACKAGE, MIRROR,
    PACKAGE_REQUEST, PATH_PATTERN, RESERVE, TIME_ZONE,
};
use crate::checker::{
    BooleanForm, IntegerRange, Key, ListOf, Located, LocatedPair, OneOf, Optional, Required,
};
use crate::keys::texts::{BootReserveText, DiskSizeText, PathPattern};
use crate::keys::words::SecureBootKind;
use crate::language::{DefaultPerWord, MapSection, Section};
use crate::resolved::{
    ArchiveComponent, Board, CpuVendor, Encryption, Firmware, Hardware, ImageFormat, ModuleSet,
    Suite,
};
use crate::values::{
    ConfigLine, DebconfAnswer, DebconfQuestion, KernelPackage, MirrorUrl, PackageRequest, TimeZone,
    UserFilePath,
};
use imgbuild_base::Arch;

pub(crate) static IMAGE: Section = Section {
    name: "image",
    doc: "The content of the images.",
    overrides: None,
    own: &[
        &BOARD.spec,
        &ARCH.spec,
        &HARDWARE.spec,
        &MICROCODE.spec,
        &FIRMWARE.spec,
        &SECURE_BOOT.spec,
        &BOOT_CERT.spec,
        &BOOT_KEY.spec,
        &ENCRYPT.spec,
        &SUITE.spec,
        &COMPONENTS.spec,
        &PACKAGES.spec,
        &ESSENTIAL.spec,
        &DOCS.spec,
        &KERNEL.spec,
        &KERNEL_MODULES.spec,
        &DEBCONF.spec,
        &TIMEZONE.spec,
        &DISPOSABLE.spec,
        &CONFIG_TXT.spec,
        &MIRRORS.spec,
        &SIZE.spec,
        &BOOT_RESERVE.spec,
        &ZSTD_LEVEL.spec,
        &FORMATS.spec,
    ],
};

pub(crate) static NODE_IMAGE: Section = Section {
    name: "node.image",
    doc: "Overrides the image settings for this node.",
    overrides: Some(&IMAGE),
    own: &[],
};

pub(crate) static BOARD: Key<Board, Required> =
    Key::required("board", &OneOf::NEW, "The machine type. Nodes may differ, but at least one must have the `board` and `arch` of `[image]`.")
        .aliases(&["machine", "platform", "target"]).public();

pub(crate) static ARCH: Key<Arch, DefaultPerWord<Board>> = Key::dependent_default(
    "arch",
    &OneOf::NEW,
    &DefaultPerWord(|board| match board {
        Board::Vm => "\"amd64\"",
        Board::RaspberryPi => "\"arm64\"",
    }),
    "The machine's architecture, as Debian names it.",
)
.node_default("the cluster's, or the board's default if the node sets `board`")
.aliases(&["architecture", "cpu"])
.public();

pub(crate) static HARDWARE: Key<Hardware, Required> = Key::default(
    "hardware",
    &OneOf::NEW,
    "\"virtual\"",
    "The machines that the images of the board `vm` have drivers for.",
)
.cluster_only(
    "all `vm` nodes share their drivers, and `physical` images also run in virtual machines",
)
.aliases(&["bare_metal", "baremetal", "metal"])
.public();

pub(crate) static MICROCODE: Key<Vec<Located<CpuVendor>>, Optional> = Key::optional(
    "microcode",
    &ListOf(&OneOf::NEW),
    "AMD's on physical amd64 machines, otherwise none",
    "The processor microcode updates to load at boot. Only for amd64 with `hardware = \"physical\"`.",
)
.cluster_only("all amd64 nodes share the initramfs, and each loads only the update for its processor")
.aliases(&["ucode"]).public();

pub(crate) static FIRMWARE: Key<Firmware, DefaultPerWord<Arch>> = Key::dependent_default(
    "firmware",
    &OneOf::NEW,
    &DefaultPerWord(|arch| match arch {
        Arch::Amd64 => "\"hybrid\"",
        Arch::Arm64 | Arch::Armhf => "\"uefi\"",
    }),
    "The firmware that boots the images: `uefi`, with Secure Boot on or off, or `hybrid`, for both UEFI \
     and BIOS. `uefi` omits GRUB, which saves about 130 KiB. A Raspberry Pi always uses its own \
     firmware. With `secure_boot = \"own\"` it is `uefi`.",
)
.aliases(&["bios", "boot", "bootloader"]).public();

const ONE_SIGNER: &str = "nodes share their kernel and layers, which are signed with one key";

pub(crate) static SECURE_BOOT: Key<SecureBootKind, Required> = Key::default(
    "secure_boot",
    &OneOf::NEW,
    "\"debian\"",
    "The keys that sign the system for Secure Boot.",
)
.cluster_only(ONE_SIGNER)
.aliases(&["secureboot", "verified_boot", "verity"])
.public();

pub(crate) static BOOT_CERT: Key<UserFilePath, Optional> = Key::optional(
    "boot_cert",
    &BESIDE,
    "a key derived from the cluster's secret",
    "With `secure_boot = \"own\"`: a PEM file with the certificate of your own signing key, RSA with \
     2048 bits. Never use one key for two clusters: the images of one would boot on the nodes of the \
     other.",
)
.cluster_only(ONE_SIGNER);

pub(crate) static BOOT_KEY: Key<UserFilePath, Optional> = Key::optional(
    "boot_key",
    &BESIDE,
    "required with `boot_cert`",
    "The PEM file with its private key, without a passphrase.",
)
.cluster_only(ONE_SIGNER);

pub(crate) static ENCRYPT: Key<Encryption, Required> = Key::default(
    "encrypt",
    &OneOf::NEW,
    "\"no\"",
    "Whether /var and the node's own keys are encrypted, starting with the first boot.",
)
.aliases(&["encryption", "encrypted", "luks", "tpm"])
.public();

pub(crate) static SUITE: Key<Suite, Required> =
    Key::default("suite", &OneOf::NEW, "\"trixie\"", "Debian's suite.")
        .cluster_only("all packages are resolved together, from one Debian release")
        .aliases(&["release", "distribution", "codename"])
        .public();

pub(crate) static COMPONENTS: Key<Vec<Located<ArchiveComponent>>, DefaultPerWord<Board>> =
    Key::dependent_default(
        "components",
        &ListOf(&OneOf::NEW),
        &DefaultPerWord(|board| match board {
            Board::Vm => "[\"main\"]",
            Board::RaspberryPi => "[\"main\", \"non-free-firmware\"]",
        }),
        "Components of Debian's archive to take packages from. A Raspberry Pi's firmware is in \
     `non-free-firmware`, which `hardware = \"physical\"` also adds to the default.",
    )
    .cluster_only("all nodes' packages are resolved from the same archive")
    .public();

pub(crate) static PACKAGES: Key<Vec<Located<PackageRequest>>, Required> = Key::default(
    "packages",
    &ListOf(&PACKAGE_REQUEST),
    "[]",
    "Additional Debian packages for all nodes, with their dependencies. `NAME=VERSION` chooses a \
     version, as with apt; it may end in `*`.",
)
.extended_by("node.packages")
.public();

pub(crate) static ESSENTIAL: Key<bool, Required> = Key::default(
    "essential",
    &BooleanForm,
    "true",
    "Whether to include all of Debian's Essential packages (bash, grep, sed, tar, perl-base, dpkg and \
     so on), the usual tools such as `ip` and `ps`, and the public CAs. Packages and scripts rely on \
     them without declaring it. Omit them for a smaller image that runs only etcd. A node with \
     additional packages always has them.",
)
.aliases(&["minimal", "essentials"]).public();

pub(crate) static DOCS: Key<bool, Required> = Key::default(
    "docs",
    &BooleanForm,
    "false",
    "Whether to include manual pages and other documentation. Copyright files are always included.",
)
.aliases(&["doc", "documentation", "man", "manpages"])
.public();

pub(crate) static KERNEL: Key<KernelPackage, DefaultPerWord<Board>> = Key::dependent_default(
    "kernel",
    &KERNEL_PACKAGE,
    &DefaultPerWord(|board| match board {
        Board::Vm | Board::RaspberryPi => "\"generic\"",
    }),
    "Debian's kernel: `generic`, with every driver, `cloud`, which has none for USB, screens and the \
     network cards and disk controllers that VirtualBox, VMware and others emulate, or the name of a \
     package, such as \"linux-image-rt-amd64\". A kernel from trixie-backports also needs a [[package]] \
     section with its name and `suite`.",
)
.aliases(&["linux", "kernel_package"]).public();

pub(crate) static KERNEL_MODULES: Key<ModuleSet, Required> = Key::default(
    "kernel_modules",
    &OneOf::NEW,
    "\"auto\"",
    "Which kernel modules to include in the images.",
)
.cluster_only("all nodes share them; `node.kernel.modules` selects which to load")
.aliases(&["drivers", "modules", "all_modules"])
.public();

pub(crate) static DEBCONF: Key<Vec<LocatedPair<DebconfQuestion, DebconfAnswer>>, Optional> =
    Key::optional(
        "debconf",
        &MapSection {
            doc: "Answers to debconf's questions, as in `\"postfix/mailname\" = \"example.org\"`; \
              use \"true\" and \"false\" for yes and no. Anyone with the image can read them.",
            names: &DEBCONF_QUESTION,
            values: &DEBCONF_ANSWER,
        },
        "each package's own defaults",
        "Answers to debconf questions.",
    )
    .node_default("the cluster's, which the node's answers override")
    .aliases(&["preseed", "answers"])
    .public();

pub(crate) static TIMEZONE: Key<TimeZone, Optional> = Key::optional(
    "timezone",
    &TIME_ZONE,
    "UTC",
    "The time zone of logs, timers and programs, by its name in tzdata, which is then installed. \
     Certificates and etcd do not depend on it.",
)
.aliases(&["time_zone", "tz", "localtime"])
.public();

pub(crate) static DISPOSABLE: Key<Vec<Located<PathPattern>>, Required> = Key::default(
    "disposable",
    &ListOf(&PATH_PATTERN),
    "[]",
    "Files and directories that may be lost at a reboot, so that they do not count as data in \
     RAM. `*` matches any text. Automatic updates follow a change after a deploy, which needs no reboot.",
)
.cluster_only("a path has no effect on nodes that do not write to it")
.aliases(&["volatile", "ephemeral"]);

pub(crate) static CONFIG_TXT: Key<Vec<Located<ConfigLine>>, Required> = Key::default(
    "config_txt",
    &ListOf(&CONFIG_LINE),
    "[]",
    "Additional lines for config.txt, for a Raspberry Pi's firmware. `dtoverlay=NAME` loads an overlay \
     from Debian's package raspi-firmware (`hifiberry-dac`, `pi4-spidev`), or the file NAME.dtbo next \
     to the recipe. `imgbuild deploy` cannot change these lines on a running node.",
)
.aliases(&["config.txt", "configtxt", "configtxtappend", "firmware_config", "dtoverlay"]).public();

pub(crate) static MIRRORS: Key<Vec<Located<MirrorUrl>>, Required> = Key::default(
    "mirrors",
    &ListOf(&MIRROR),
    "[]",
    "Debian mirrors to try first. You can use any mirror, because only hashes are trusted.",
)
.cluster_only("packages are downloaded once for all nodes, and nodes do not use mirrors")
.aliases(&["mirror"]);

const SAME_BOARD: &str = "the cluster's, unless the node has a different `board`";

pub(crate) static SIZE: Key<DiskSizeText, DefaultPerWord<Board>> = Key::dependent_default(
    "size",
    &DISK,
    &DefaultPerWord(|board| match board {
        Board::Vm => "\"1G\"",
        Board::RaspberryPi => "\"fit\"",
    }),
    "Size of the image file in whole MiB. On first boot, the state partition takes all space after the \
     boot partition, including any space on the medium beyond the image. It grows again when \
     the disk is enlarged. `fit`: only the boot partition, for cards. The default grows when the content \
     leaves too little space for the state partition. An explicit size is an error if the node could not \
     start with it, and gets a warning if etcd could fill it.",
)
.node_default(SAME_BOARD)
.aliases(&["disk_size", "disk"]).public();

pub(crate) static BOOT_RESERVE: Key<BootReserveText, Required> = Key::default(
    "boot_reserve",
    &RESERVE,
    "\"auto\"",
    "Free space on the boot partition, in whole MiB. `minimal`: the size of its content plus 16 MiB, \
     for a second system. `auto`: 1 GiB more on a Raspberry Pi, within half of an explicit `size`; \
     512 MiB more on a `vm` without `size`, whose image grows by as much. With either word, a `vm` node \
     grows the partition to an eighth of a large disk on first boot.",
)
.node_default(SAME_BOARD).public();

pub(crate) static ZSTD_LEVEL: Key<u8, Required> = Key::default(
    "zstd_level",
    &IntegerRange(1, 22),
    "9",
    "Compression level of the layers. Levels above 9 take much longer and save very little.",
)
.cluster_only("it applies to the layers that nodes share")
.aliases(&["compression", "compression_level"])
.public();

pub(crate) static FORMATS: Key<Vec<Located<ImageFormat>>, Required> = Key::default(
    "formats",
    &ListOf(&OneOf::NEW),
    "[\"img\"]",
    "The output formats; `--format` overrides them.",
)
.cluster_only(
    "a build writes the same formats for all nodes; for individual nodes, use `--node` with `--format`",
)
.aliases(&["format", "output", "outputs"]);
