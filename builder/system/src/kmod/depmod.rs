use super::index::{self, IndexEntries, ModuleIndexError};
use super::module::parse_key_values;
use super::select::soft_dependencies;
use super::{KernelModule, Modules, canonical_name};
use imgbuild_base::Tree;
use std::collections::{BTreeMap, BTreeSet};
use std::fmt::Write as _;

/// Generates the files that `depmod` would create for these modules, named relative to
/// `usr/lib/modules/VERSION`. The kernel's own lists (`modules.order`, `modules.builtin`,
/// `modules.builtin.modinfo`) are read from `tree`.
pub fn depmod(
    tree: &Tree,
    version: &str,
    modules: &Modules,
) -> Result<Vec<(&'static str, Vec<u8>)>, ModuleIndexError> {
    let dir = format!("usr/lib/modules/{version}");
    let list = |name: &str| {
        tree.file(&format!("{dir}/{name}"))
            .cloned()
            .unwrap_or_default()
    };
    let ranks = parse_module_order(&String::from_utf8_lossy(&list("modules.order")));
    let mut sorted: Vec<(u32, &KernelModule)> = modules
        .all
        .iter()
        .map(|module| {
            (
                ranks.get(&module.name).copied().unwrap_or(u32::MAX >> 1),
                module,
            )
        })
        .collect();
    sorted.sort_by(|(a, x), (b, y)| (a, &x.file).cmp(&(b, &y.file)));

    let places: ModulePositions<'_> = modules
        .all
        .iter()
        .enumerate()
        .map(|(at, module)| (module.name.as_str(), at))
        .collect();
    let mut dep = String::new();
    let mut dep_index = IndexEntries::new();
    let mut alias = "# Aliases of modules, from the modules themselves.\n".to_owned();
    let mut alias_index = IndexEntries::new();
    let mut symbols = "# Symbols that modules offer.\n".to_owned();
    let mut symbol_index = IndexEntries::new();
    let mut softdep = "# Modules that modules wish to be loaded before or after them.\n".to_owned();
    let mut devname = "# Device nodes that load a module when they are opened.\n".to_owned();
    for (rank, module) in &sorted {
        let name = &module.name;
        let mut line = format!("{}:", module.file);
        for need in transitive_dependencies(modules, &places, module) {
            let _ = write!(line, " {}", need.file);
        }
        let _ = writeln!(dep, "{line}");
        add_entry(&mut dep_index, name.clone(), *rank, line);
        for text in module.modinfo_values("alias") {
            let _ = writeln!(alias, "alias {text} {name}");
            add_entry(&mut alias_index, normalise_alias(text), *rank, name.clone());
        }
        for symbol in &module.exports {
            let _ = writeln!(symbols, "alias symbol:{symbol} {name}");
            add_entry(
                &mut symbol_index,
                format!("symbol:{symbol}"),
                *rank,
                name.clone(),
            );
        }
        for text in module.modinfo_values("softdep") {
            let _ = writeln!(softdep, "softdep {name} {text}");
        }
        if let Some(line) = devname_line(module) {
            let _ = writeln!(devname, "{line}");
        }
    }

    let mut built_in = IndexEntries::new();
    for name in super::select::builtin_modules(tree, &dir) {
        add_entry(&mut built_in, name, 0, String::new());
    }
    let mut built_in_alias = IndexEntries::new();
    for (key, text) in parse_key_values(&list("modules.builtin.modinfo")) {
        if let Some((name, "alias")) = key.split_once('.') {
            add_entry(
                &mut built_in_alias,
                normalise_alias(&text),
                0,
                canonical_name(name),
            );
        }
    }

    Ok(vec![
        ("modules.alias", alias.into_bytes()),
        ("modules.alias.bin", index::write(&alias_index)?),
        ("modules.builtin.alias.bin", index::write(&built_in_alias)?),
        ("modules.builtin.bin", index::write(&built_in)?),
        ("modules.dep", dep.into_bytes()),
        ("modules.dep.bin", index::write(&dep_index)?),
        ("modules.devname", devname.into_bytes()),
        ("modules.softdep", softdep.into_bytes()),
        ("modules.symbols", symbols.into_bytes()),
        ("modules.symbols.bin", index::write(&symbol_index)?),
    ])
}

/// Generates `modules.dep` and `modules.alias` for busybox's modprobe, with modules stored next to
/// them as `NAME.ko`. busybox does not support soft dependencies, so they are listed as regular
/// ones.
pub fn busybox_indexes(modules: &Modules) -> [(&'static str, String); 2] {
    let (mut dep, mut alias) = (String::new(), String::new());
    for name in &modules.found {
        let Some(module) = modules.get(name) else {
            continue;
        };
        let mut needs = Vec::new();
        let before = |module: &KernelModule| {
            module
                .depends()
                .chain(soft_dependencies(module))
                .collect::<Vec<_>>()
        };
        let mut open = before(module);
        while let Some(need) = open.pop() {
            if let Some(found) = modules.get(&need) {
                open.extend(before(found));
                // Move a shared dependency to the end, so that it loads before all of its
                // dependents.
                needs.retain(|known| *known != need);
                needs.push(need);
            }
        }
        let _ = write!(dep, "{name}.ko:");
        for need in needs {
            let _ = write!(dep, " {need}.ko");
        }
        dep.push('\n');
        for text in module.modinfo_values("alias") {
            let _ = writeln!(alias, "alias {text} {name}");
        }
    }
    [("modules.dep", dep), ("modules.alias", alias)]
}

fn add_entry(index: &mut IndexEntries, key: String, priority: u32, value: String) {
    let values = index.entry(key).or_default();
    if !values.iter().any(|(_, found)| *found == value) {
        values.push((priority, value));
    }
}

/// Returns the position of each module in `modules.order`, by canonical name.
fn parse_module_order(order: &str) -> BTreeMap<String, u32> {
    order
        .lines()
        .filter_map(|line| {
            let file = line.rsplit('/').next()?;
            Some(canonical_name(file.split('.').next()?))
        })
        .zip(0..)
        .collect()
}

/// Indices into [`Modules::all`], by module name.
type ModulePositions<'a> = BTreeMap<&'a str, usize>;

/// Returns a module's transitive dependencies, each before its own dependencies, since kmod loads
/// from the end.
fn transitive_dependencies<'a>(
    modules: &'a Modules,
    places: &ModulePositions<'_>,
    module: &KernelModule,
) -> Vec<&'a KernelModule> {
    let mut wanted = BTreeSet::new();
    let mut open: Vec<String> = module.depends().collect();
    while let Some(name) = open.pop() {
        if let Some(&at) = places.get(name.as_str())
            && wanted.insert(at)
        {
            open.extend(modules.all[at].depends());
        }
    }
    // `all` lists each module after its dependencies.
    wanted
        .into_iter()
        .rev()
        .map(|at| &modules.all[at])
        .collect()
}

/// Normalises an alias for lookup: hyphens become underscores, except in a character class such as
/// `[a-f]`.
fn normalise_alias(alias: &str) -> String {
    let mut in_set = false;
    alias
        .chars()
        .map(|c| {
            in_set = (in_set || c == '[') && c != ']';
            if c == '-' && !in_set { '_' } else { c }
        })
        .collect()
}

/// Returns a module's `modules.devname` line, if its aliases give both a device name and device
/// numbers.
fn devname_line(module: &KernelModule) -> Option<String> {
    let mut node = None;
    let mut numbers = None;
    for alias in module.modinfo_values("alias") {
        if let Some(name) = alias.strip_prefix("devname:") {
            node = Some(name);
        }
        for (prefix, letter) in [("char-major-", 'c'), ("block-major-", 'b')] {
            if let Some((major, minor)) = alias.strip_prefix(prefix).and_then(|n| n.split_once('-'))
                && major
                    .bytes()
                    .chain(minor.bytes())
                    .all(|b| b.is_ascii_digit())
            {
                numbers = Some(format!("{letter}{major}:{minor}"));
            }
        }
    }
    Some(format!("{} {} {}", module.name, node?, numbers?))
}
