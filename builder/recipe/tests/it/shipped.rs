//! Tests for the built-in recipes.

use imgbuild_base::Arch;
use imgbuild_recipe::resolved::{Board, ConfigStyle, ConsoleAccess, EtcdSource, PkiLayout};
use imgbuild_recipe::{LockInputs, Recipe, builtin};
use std::assert_matches;

fn shipped(name: &str) -> Recipe {
    let source = builtin::ALL.iter().find(|one| one.name == name).unwrap();
    source.to_source().load().unwrap().recipe
}

#[test]
fn shipped_recipes_have_the_expected_settings() {
    let two = shipped("pi-2node");
    assert_eq!(
        (two.image.machine.board, two.image.machine.arch),
        (Board::RaspberryPi, Arch::Armhf)
    );
    assert_eq!(two.cluster.token.as_str(), "etcd-cluster-0");
    let nodes: Vec<String> = two
        .nodes
        .iter()
        .map(|node| format!("{} {}", node.name, node.address))
        .collect();
    assert_eq!(
        nodes,
        ["controller-0 192.168.1.20", "controller-1 192.168.1.40"]
    );
    let etcd = two.nodes[1].member().unwrap().etcd;
    assert_matches!(etcd.source, EtcdSource::Build { .. });
    assert!(!etcd.plain_local_listener);
    assert_eq!(etcd.config, ConfigStyle::Flags);
    assert_eq!(etcd.bin_dir.absolute(), "/usr/local/bin");
    let layout = &two.nodes[1].pki.layout;
    assert_matches!(layout, PkiLayout::Shared { dir } if dir.absolute() == "/etc/etcd");
    assert_eq!(two.warnings, []);

    for (name, board, arch, nodes) in [
        ("pi-3node", Board::RaspberryPi, Arch::Arm64, 3),
        ("vm-3node", Board::Vm, Arch::Amd64, 3),
        ("backup-4node", Board::Vm, Arch::Amd64, 4),
        ("dns-2node", Board::Vm, Arch::Amd64, 2),
        ("postgres-3node", Board::Vm, Arch::Amd64, 3),
        ("kubernetes-3node", Board::Vm, Arch::Amd64, 3),
        ("secure-3node", Board::Vm, Arch::Amd64, 3),
        ("vm-1node", Board::Vm, Arch::Amd64, 1),
        ("vm-1node-arm64", Board::Vm, Arch::Arm64, 1),
    ] {
        let recipe = shipped(name);
        assert_eq!(
            (recipe.image.machine.board, recipe.image.machine.arch),
            (board, arch)
        );
        assert_eq!(recipe.nodes.len(), nodes);
        assert_eq!(recipe.cluster.name.as_str(), name);
        assert_matches!(recipe.nodes[0].pki.layout, PkiLayout::Kubeadm { .. });
        assert_eq!(recipe.warnings, []);
    }
}

/// backup-4node shares all layers with vm-3node, and three of its four nodes are members.
#[test]
fn non_member_node_adds_no_lock_inputs() {
    let (members, backup) = (shipped("vm-3node"), shipped("backup-4node"));
    let own = LockInputs::of(&backup);
    let differences = own.differences(&LockInputs::of(&members));
    let keys: Vec<&str> = differences.iter().map(|one| one.key.as_str()).collect();
    assert_eq!(keys, ["image.kernel_modules"]);
    assert_eq!(backup.members().count(), 3);
    assert!(backup.nodes[3].member().is_none());
    assert!(backup.nodes[3].etcd_binaries().is_some());
}

/// Debian's cloud kernel lacks drivers for displays and for many hypervisors' network cards.
#[test]
fn shipped_virtual_machines_have_the_generic_kernel() {
    let mut seen = 0;
    for one in builtin::ALL.iter() {
        let recipe = shipped(one.name);
        if recipe.image.machine.board != Board::Vm {
            continue;
        }
        for node in &recipe.nodes {
            let kernel = &node.system.base.kernel_package;
            assert_eq!(kernel.to_string(), "generic", "{}", one.name);
        }
        let package = format!("\nname = \"linux-image-{}\"\n", recipe.image.machine.arch);
        assert!(one.lock.contains(&package), "{}", one.name);
        assert!(!one.lock.contains("-cloud-"), "{}", one.name);
        seen += 1;
    }
    assert!(seen >= 8, "only {seen} recipes");
}

/// Checks the node names, addresses and distinctive settings of the walkthrough recipes.
#[test]
fn walkthrough_recipes_have_the_expected_settings() {
    for (name, nodes, source, config, pki) in [
        (
            "kubeadm-3node",
            "e1 10.1.1.93, e2 10.1.1.92, e3 10.1.1.91",
            "release",
            ConfigStyle::Flags,
            "kubeadm /etc/kubernetes/pki",
        ),
        (
            "envfile-3node",
            "infra1 10.0.2.10, infra2 10.0.2.11, infra3 10.0.2.12",
            "build",
            ConfigStyle::Environment,
            "shared /etc/kubernetes/ssl",
        ),
        (
            "debian-3node",
            "master 10.140.0.2, node1 10.140.0.3, node2 10.140.0.4",
            "debian",
            ConfigStyle::Flags,
            "shared /etc/etcd",
        ),
        (
            "static-pod",
            "k8s-tutorial 10.0.2.15",
            "build",
            ConfigStyle::Flags,
            "kubeadm /etc/kubernetes/pki",
        ),
    ] {
        let recipe = shipped(name);
        assert_eq!(
            (recipe.image.machine.board, recipe.image.machine.arch),
            (Board::Vm, Arch::Amd64)
        );
        let found: Vec<String> = recipe
            .nodes
            .iter()
            .map(|node| format!("{} {}", node.name, node.address))
            .collect();
        assert_eq!(found.join(", "), nodes);
        assert_eq!(
            recipe.nodes[0].member().unwrap().etcd.source.as_str(),
            source
        );
        assert_eq!(recipe.nodes[0].member().unwrap().etcd.config, config);
        let image = (name == "static-pod").then_some("localhost/etcd:3.6.18");
        assert_eq!(
            recipe.nodes[0]
                .member()
                .unwrap()
                .etcd
                .container_image()
                .as_deref(),
            image
        );
        let locked = LockInputs::of(&recipe);
        let run = locked.iter().find(|(key, _)| *key == "etcd.run");
        assert_eq!(run.is_some(), image.is_some());
        assert_eq!(recipe.nodes[0].access.console, ConsoleAccess::Log);
        let layout = match &recipe.nodes[0].pki.layout {
            PkiLayout::Kubeadm { dir } => format!("kubeadm {}", dir.absolute()),
            PkiLayout::Shared { dir } => format!("shared {}", dir.absolute()),
        };
        assert_eq!(layout, pki);
        assert_eq!(recipe.warnings, []);
    }
}
