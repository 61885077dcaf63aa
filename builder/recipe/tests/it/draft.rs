//! Tests for new recipes: their settings, and the accuracy of their comments.

use imgbuild_base::Arch;
use imgbuild_recipe::RECIPE;
use imgbuild_recipe::draft::{
    DraftKernel, DraftNode, DraftWifi, RecipeDraft, Source, number_nodes,
};
use imgbuild_recipe::language::{DefaultSpec, Section, ValueShape};
use imgbuild_recipe::resolved::{Board, Hardware};
use imgbuild_recipe::{Recipe, load};
use ipnet::IpNet;
use proptest::prelude::*;

const KEY: &str =
    "ssh-ed25519 AAAAC3NzaC1lZDI1NTE5AAAAIG5vdCBhIGtleSBvZiBhbnlib2R5IGF0IGFsbCBoZXJl a@b";

fn make_draft(
    board: Board,
    arch: Arch,
    subnet: &str,
    gateway: Option<&str>,
    count: u16,
) -> RecipeDraft {
    let subnet: IpNet = subnet.parse().unwrap();
    let gateway = gateway.map(|text| text.parse().unwrap());
    RecipeDraft {
        takeover: None,
        format: None,
        name: "home".parse().unwrap(),
        board,
        arch,
        source: Some(Source::default_for(arch)),
        kernel: DraftKernel::Stable,
        hardware: Hardware::Virtual,
        subnet: Some(subnet),
        gateway,
        dns: Vec::new(),
        wifi: None,
        ssh_keys: Vec::new(),
        nodes: number_nodes("etcd", subnet, gateway, count).unwrap(),
    }
}

fn make_full_draft() -> RecipeDraft {
    let mut draft = make_draft(
        Board::RaspberryPi,
        Arch::Arm64,
        "192.168.1.0/24",
        Some("192.168.1.1"),
        2,
    );
    draft.dns = vec!["192.168.1.1".parse().unwrap()];
    draft.ssh_keys = vec![KEY.parse().unwrap()];
    draft.wifi = Some(DraftWifi {
        ssid: "Café \"5\"".parse().unwrap(),
        country: "DE".parse().unwrap(),
        passphrase_file: "home.passphrase".parse().unwrap(),
    });
    draft
}

#[track_caller]
fn read(text: &str) -> Recipe {
    load(text, "home.toml").unwrap_or_else(|mistakes| panic!("{mistakes:?}\n{text}"))
}

#[test]
fn renders_minimal_and_full_drafts() {
    let short = make_draft(Board::Vm, Arch::Amd64, "10.0.0.0/24", None, 1);
    insta::assert_snapshot!("short", short.render());
    insta::assert_snapshot!("full", make_full_draft().render());
}

#[test]
fn renders_draft_without_etcd() {
    let mut draft = make_draft(Board::Vm, Arch::Amd64, "10.0.0.0/24", None, 2);
    draft.source = None;
    let text = draft.render();
    let recipe = read(&text);
    assert_eq!(recipe.members().count(), 0);
    assert_eq!(recipe.warning_messages(), Vec::<String>::new());
    assert!(text.contains("\netcd = false\n"), "{text}");
    assert!(!text.contains("[etcd]"), "{text}");
}

#[test]
fn draft_settings_survive_loading() {
    let recipe = read(&make_full_draft().render());
    assert_eq!(recipe.cluster.name.as_str(), "home");
    assert_eq!(recipe.nodes.len(), 2);
    assert_eq!(recipe.nodes[1].address.to_string(), "192.168.1.11");
    let wifi = recipe.nodes[0].network.wifi.as_ref().unwrap();
    assert_eq!(wifi.ssid.as_str(), "Café \"5\"");
    assert!(recipe.any_ssh());
    assert_eq!(recipe.warnings, []);
}

/// Collects the keys that have a fixed default, by section and name.
fn defaults(
    section: &'static Section,
    found: &mut Vec<(&'static str, String)>,
    name: &'static str,
) {
    for key in section.keys() {
        match (key.shape(), key.absent) {
            (ValueShape::Table(inner), _) => defaults(inner, found, inner.name),
            (_, DefaultSpec::Default(value)) => {
                found.push((name, format!("{} = {value}", key.spec.name)));
            }
            _ => {}
        }
    }
}

/// A commented-out `# key = value` with no note about the default shows the default, so
/// uncommenting it changes nothing.
#[test]
fn commented_values_are_the_defaults() {
    let mut all = Vec::new();
    defaults(&RECIPE, &mut all, "");
    let mut without_etcd = make_draft(Board::Vm, Arch::Amd64, "10.2.0.0/16", None, 1);
    without_etcd.source = None;
    for draft in [
        make_full_draft(),
        without_etcd,
        make_draft(Board::Vm, Arch::Amd64, "fd00:7::/64", None, 3),
        make_draft(
            Board::RaspberryPi,
            Arch::Armhf,
            "10.1.0.0/16",
            Some("10.1.0.10"),
            5,
        ),
    ] {
        let text = draft.render();
        let mut section = String::new();
        let mut uncommented = 0;
        let written: Vec<String> = text
            .lines()
            .map(|line| {
                if line.starts_with('[') {
                    section = line.trim_matches(['[', ']']).to_owned();
                }
                let bare = line.trim_start_matches("# ");
                let known = all.iter().any(|(of, key)| *of == section && key == bare);
                uncommented += usize::from(known && bare != line);
                if known { bare } else { line }.to_owned()
            })
            .collect();
        assert!(uncommented >= 8, "{uncommented} defaults in\n{text}");
        assert_eq!(read(&written.join("\n")), read(&text));
    }
}

#[test]
fn generated_addresses_fit_the_subnet() {
    let addresses = |subnet: &str, gateway: Option<&str>, count| {
        let gateway = gateway.map(|text| text.parse().unwrap());
        let nodes = number_nodes("etcd", subnet.parse().unwrap(), gateway, count)?;
        Some(
            nodes
                .iter()
                .map(|node| node.address.to_string())
                .collect::<Vec<_>>()
                .join(" "),
        )
    };
    let some = |text: &str| Some(text.to_owned());
    assert_eq!(
        addresses("10.0.0.0/24", None, 2),
        some("10.0.0.10 10.0.0.11")
    );
    let gateway = Some("10.0.0.11");
    assert_eq!(
        addresses("10.0.0.0/24", gateway, 2),
        some("10.0.0.10 10.0.0.12")
    );
    let gateway = Some("10.0.0.1");
    assert_eq!(
        addresses("10.0.0.0/29", gateway, 2),
        some("10.0.0.2 10.0.0.3")
    );
    assert_eq!(addresses("10.0.0.0/30", gateway, 2), None);
    assert_eq!(addresses("fd00::/64", None, 2), some("fd00::10 fd00::11"));
    assert_eq!(addresses("fd00::/126", None, 2), some("fd00::1 fd00::2"));
}

#[test]
fn parses_draft_nodes() {
    let node: DraftNode = "etcd-0=fd00::7".parse().unwrap();
    assert_eq!(node.address.to_string(), "fd00::7");
    for wrong in [
        "etcd-0",
        "etcd-0=",
        "=10.0.0.1",
        "A=10.0.0.1",
        "a=10.0.0.1/33",
    ] {
        assert!(wrong.parse::<DraftNode>().is_err(), "{wrong}");
    }
}

proptest! {
    /// Any draft loads as a recipe with exactly the requested settings.
    #[test]
    fn every_draft_is_a_valid_recipe(
        name in "[a-z][a-z0-9-]{0,20}[a-z0-9]",
        machine in prop::sample::select(vec![
            (Board::Vm, Arch::Amd64), (Board::Vm, Arch::Arm64),
            (Board::RaspberryPi, Arch::Arm64), (Board::RaspberryPi, Arch::Armhf),
        ]),
        octet in 0u8..=255,
        count in 1u16..=9,
        ssid in "[ -~]{1,32}",
        wifi: bool,
    ) {
        let (board, arch) = machine;
        let mut draft = make_draft(board, arch, &format!("10.{octet}.0.0/24"), None, count);
        draft.name = name.parse().unwrap();
        if wifi && board == Board::RaspberryPi && let Ok(ssid) = ssid.parse() {
            draft.wifi = Some(DraftWifi { ssid, ..make_full_draft().wifi.unwrap() });
        }
        let recipe = read(&draft.render());
        prop_assert_eq!(recipe.cluster.name, draft.name);
        prop_assert_eq!(recipe.image.machine.arch, arch);
        let nodes: Vec<DraftNode> = recipe
            .nodes
            .iter()
            .map(|node| DraftNode::new(node.name.clone(), node.address))
            .collect();
        prop_assert_eq!(nodes, draft.nodes);
        let found = recipe.nodes[0].network.wifi.as_ref().map(|wifi| wifi.ssid.clone());
        prop_assert_eq!(found, draft.wifi.map(|wifi| wifi.ssid));
    }
}
