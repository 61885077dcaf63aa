//! Keys of `[kernel]` and `[node.kernel]`.

use super::forms::{KERNEL_ARG, MODULE, SYSCTL as SYSCTL_FORM};
use crate::checker::{Key, ListOf, Located, LocatedPair, Required};
use crate::language::Section;
use crate::values::{KernelArg, ModuleName, SysctlName, SysctlValue};

pub(crate) static KERNEL: Section = Section {
    name: "kernel",
    doc: "Kernel parameters, modules and sysctl settings.",
    overrides: None,
    own: &[&ARGS.spec, &MODULES.spec, &BLACKLIST.spec, &SYSCTL.spec],
};

pub(crate) static NODE_KERNEL: Section = Section {
    name: "node.kernel",
    doc: "Overrides kernel parameters, modules and sysctl settings for this node. A list replaces the \
          cluster's; a `sysctl` setting replaces the one with the same name.",
    overrides: Some(&KERNEL),
    own: &[],
};

pub(crate) static ARGS: Key<Vec<Located<KernelArg>>, Required> = Key::default(
    "args",
    &ListOf(&KERNEL_ARG),
    "[]",
    "Additional kernel parameters, after imgbuild's own. Parameters that find and start the root \
     file system (`root=`, `init=` and so on) are set by imgbuild. On \
     `raspberry-pi` they are in cmdline.txt, on `vm` in the boot loader's entry.",
)
.aliases(&[
    "kernel_args",
    "cmdline",
    "command_line",
    "append",
    "parameters",
])
.public();

pub(crate) static MODULES: Key<Vec<Located<ModuleName>>, Required> = Key::default(
    "modules",
    &ListOf(&MODULE),
    "[]",
    "Modules to load at boot. Images contain only the modules that nodes need and these, with their \
     dependencies. They must be in the kernel's package.",
)
.aliases(&["module", "load"]);

pub(crate) static BLACKLIST: Key<Vec<Located<ModuleName>>, Required> = Key::default(
    "blacklist",
    &ListOf(&MODULE),
    "[]",
    "Modules that are never loaded, neither for hardware nor by name. Modules that the node needs to \
     boot are not allowed here.",
)
.aliases(&["denylist", "blocklist", "blacklisted"]);

pub(crate) static SYSCTL: Key<Vec<LocatedPair<SysctlName, SysctlValue>>, Required> = Key::default(
    "sysctl",
    &SYSCTL_FORM,
    "{}",
    "Settings below /proc/sys, such as `vm.swappiness = 10`, with or without quotes around \
     the name. They override imgbuild's and Debian's own.",
)
.aliases(&["sysctls"]);
