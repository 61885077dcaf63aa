//! The keyboard drivers of an installer ISO, which asks a question before any layer is mounted.

use crate::compose::{BaseSystem, MODULES};
use crate::kmod::{KernelModule, ModuleError, Modules};

/// A subset of `overlays/vm/modules.txt`. USB's slower controllers must follow the faster ones.
const DRIVERS: [&str; 7] = [
    "hid_generic",
    "usbhid",
    "xhci_pci",
    "ehci_pci",
    "uhci_hcd",
    "ohci_pci",
    "hyperv_keyboard",
];

/// Returns those of the drivers that the kernel has, each after its dependencies.
pub fn read_keyboard_drivers(system: &BaseSystem) -> Result<Vec<KernelModule>, ModuleError> {
    let mut order = Vec::new();
    for name in DRIVERS {
        add_with_dependencies(&system.kernel.modules, name, &mut order);
    }
    let read = |module: &KernelModule| {
        let path = format!("{MODULES}/{}/{}", system.kernel.version, module.file);
        let bytes = system.tree.file(&path).cloned().unwrap_or_default();
        KernelModule::read(&module.file, &bytes)
    };
    order.into_iter().map(read).collect()
}

fn add_with_dependencies<'a>(modules: &'a Modules, name: &str, order: &mut Vec<&'a KernelModule>) {
    let is_new = order.iter().all(|module| module.name != name);
    if let Some(module) = modules.get(name).filter(|_| is_new) {
        for dependency in module.depends() {
            add_with_dependencies(modules, &dependency, order);
        }
        order.push(module);
    }
}
