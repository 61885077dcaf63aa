//! The files that a Raspberry Pi's firmware loads.

use super::Cards;
use crate::support::fixtures::inputs::assert_says;
use crate::support::{must, must_fail, repository, tool};
use std::collections::BTreeMap;
use std::path::Path;
use std::process::Command;

/// Settings that do not load a file.
const WITHOUT_FILES: [&str; 6] = [
    "arm_64bit",
    "avoid_warnings",
    "disable_splash",
    "enable_uart",
    "hdmi_force_hotplug",
    "upstream_kernel",
];

/// Returns the files that a Pi 2, 3 or 4 loads for a given config.txt. Based on "Boot options" and
/// "Legacy memory options" in the Raspberry Pi config.txt documentation, and on the strings in
/// bootcode.bin. An unknown setting fails the test.
fn loaded_files(config: &str) -> Vec<String> {
    let lines = config.lines().filter(|line| !line.starts_with('#'));
    let mut files = vec!["bootcode.bin".to_owned()];
    let mut variants = ["", "4"];
    let mut named = BTreeMap::new();
    for (key, value) in lines.map(|line| line.split_once(['=', ' ']).unwrap()) {
        match key {
            "kernel" | "cmdline" | "device_tree" | "initramfs" => {
                files.push(value.split(' ').next().unwrap().to_owned());
            }
            "dtoverlay" => files.push(format!("overlays/{value}.dtbo")),
            "start_file" | "fixup_file" => {
                named.insert(key, value.to_owned());
            }
            "start_x" => variants = ["_x", "4x"],
            "start_debug" => variants = ["_db", "4db"],
            "gpu_mem" | "gpu_mem_512" | "gpu_mem_1024" => {
                if value.parse::<u32>().unwrap() < 32 {
                    variants = ["_cd", "4cd"];
                }
            }
            _ => assert!(WITHOUT_FILES.contains(&key), "which files does {key} load?"),
        }
    }
    for variant in variants {
        for (key, default) in [
            ("start_file", format!("start{variant}.elf")),
            ("fixup_file", format!("fixup{variant}.dat")),
        ] {
            files.push(named.get(key).cloned().unwrap_or(default));
        }
    }
    files
}

fn missing_files(boot: &Path) -> Vec<String> {
    let mut files = loaded_files(&fs_err::read_to_string(boot.join("config.txt")).unwrap());
    files.retain(|file| !boot.join(file).exists());
    files
}

#[test]
fn cards_have_the_files_that_config_txt_selects() {
    let page = fs_err::read_to_string(repository().join("docs/cards.md")).unwrap();
    let documented = page
        .lines()
        .filter(|line| line.starts_with("config_txt = "));
    let others = [
        "config_txt = []",
        r#"config_txt = ["start_x=1"]"#,
        r#"config_txt = ["start_debug=1"]"#,
        r#"config_txt = ["start_file=start_x.elf", "fixup_file=fixup_x.dat"]"#,
    ];
    let nodes: Vec<String> = others
        .into_iter()
        .chain(documented)
        .map(|keys| format!("[node.image]\n{keys}"))
        .collect();
    assert!(nodes.len() > others.len());
    let cards = Cards::build(
        "pi-2node",
        &Vec::from_iter(nodes.iter().map(String::as_str)),
    );
    let missing: Vec<_> = (0..nodes.len())
        .map(|node| (&nodes[node], missing_files(&cards.boot(node))))
        .filter(|(_, files)| !files.is_empty())
        .collect();
    assert!(missing.is_empty(), "{missing:?}");
    assert!(!cards.dir.path().join("boot-0/start_x.elf").exists());

    let recipe = fs_err::read_to_string(&cards.recipe).unwrap();
    for line in ["start_file=mine.elf", "device_tree=bcm2712-rpi-5-b.dtb"] {
        fs_err::write(&cards.recipe, recipe.replace("start_x=1", line)).unwrap();
        let error = must_fail(cards.imgbuild("build").args(["--out", "out"]), 3);
        assert_says(&error, &[line, "the card would not boot"]);
    }
}

/// Decompiles a device tree to sorted source, omitting GPIO line names.
fn source(tree: &Path) -> Vec<String> {
    let source = tool(
        "dtc",
        &["-q", "-s", "-I", "dtb", "-O", "dts", tree.to_str().unwrap()],
    );
    source
        .lines()
        .filter(|line| !line.contains("gpio-line-names"))
        .map(str::to_owned)
        .collect()
}

#[test]
fn d0_overlay_produces_the_kernels_d0_device_tree() {
    let cards = Cards::build("pi5-3node", &[""]);
    let boot = cards.boot(0);
    let overlay = boot.join("overlays/bcm2712d0.dtbo");
    let compiled = boot.join("compiled.dtbo");
    let mut dtc = Command::new("dtc");
    dtc.args(["-q", "-O", "dtb", "-o"]).arg(&compiled);
    must(dtc.arg(repository().join("overlays/pi/bcm2712d0.dts")));
    assert_eq!(source(&overlay), source(&compiled));

    let (c1, d0) = (
        boot.join("bcm2712-rpi-5-b.dtb"),
        boot.join("bcm2712-d-rpi-5-b.dtb"),
    );
    assert_ne!(source(&c1), source(&d0));
    // The kernel's D0 tree also renames the board, but no driver looks for that name.
    let without_board_name = |tree: &Path| {
        let mut lines = source(tree);
        lines.retain(|line| !line.starts_with("\tcompatible") && !line.starts_with("\tmodel"));
        lines
    };
    // Older recipes select the D0 tree explicitly, and the overlay is applied on top of it.
    for tree in [&c1, &d0] {
        let merged = boot.join("merged.dtb");
        let [tree, to, overlay] = [tree, &merged, &overlay].map(|path| path.to_str().unwrap());
        tool("fdtoverlay", &["-i", tree, "-o", to, overlay]);
        assert_eq!(without_board_name(&merged), without_board_name(&d0));
    }
}

#[test]
fn pi_2_v1_2_device_tree_differs_only_in_cpu_numbers() {
    let cards = Cards::build("pi-2node", &[""]);
    let boot = cards.boot(0);
    let older = boot.join("bcm2836-rpi-2-b.dtb");
    for number in ["0", "1", "2", "3"] {
        let node = format!("/cpus/cpu@{number}");
        tool("fdtput", &[older.to_str().unwrap(), &node, "reg", number]);
    }
    assert_eq!(source(&boot.join("bcm2837-rpi-2-b.dtb")), source(&older));
}

#[test]
fn flash_lists_the_supported_boards() {
    let cards = Cards::build("pi-2node", &[""]);
    let card = fs_err::File::create(cards.dir.path().join("card")).unwrap();
    card.set_len(2 << 30).unwrap();
    let printed = must(cards.imgbuild("flash").args(["n0", "card", "--yes"]));
    assert_says(
        &printed,
        &["boards: Raspberry Pi 2, 3 or Zero 2 W (not 4 or 5)"],
    );
}
