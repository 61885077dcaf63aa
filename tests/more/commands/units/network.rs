use super::cases::{self, assert_messages};
use super::image::{with_base, write};
use crate::support::scratch;
use imgbuild_systemd::{KnownInterface, Matches, UnitFile};

/// Prints the file that networkd chooses for each of the interfaces eth0, eth1, ...
const CHOOSE: &str = r#"
    cp -r network root/run/systemd
    for n in $(seq 0 $last); do
        ip link add "eth$n" address 02:00:00:00:00:0a type bridge
    done
    SYSTEMD_LOG_TARGET=console chroot root /usr/lib/systemd/systemd-networkd >log 2>&1 &
    for n in $(seq 0 $last); do
        until grep -m 1 "^eth$n: Configuring with" log; do kill -0 $!; sleep 0.2; done
    done
"#;

#[test]
fn networkd_agrees_on_the_matching_file() {
    let conditions = [
        "Name=eth*",
        "Name=en*",
        "Name=en* e?h[0-9]*",
        "Name=en*\nName=eth*",
        "Name=!en*",
        "Name=!en* eth*",
        "Name=e*\nName=!eth*",
        "Name=eth",
        "Name=ETH*",
        "Name=[!w]*",
        "Name=en*,eth*",
        "Type=bridge",
        "Type=ether",
        "Type=!vlan",
        "Kind=!*",
        "Kind=bond bridge",
        "Name=eth*\nType=wlan",
        "Type=wlan\nType=",
        "MACAddress=02-00-00-00-00-0A",
        "MACAddress=02:00:00:00:00:0b",
        "MACAddress=02:00:00:00:00:0b 0200.0000.000a",
    ];
    let dir = scratch();
    let mut expected = Vec::new();
    for (at, condition) in conditions.iter().enumerate() {
        let others = (0..conditions.len()).filter(|other| *other != at);
        let others: Vec<String> = others.map(|other| format!("eth{other}")).collect();
        let text = format!("[Match]\n{condition}\nName=!lo {}\n", others.join(" "));
        write(&dir.path().join(format!("network/10-{at}.network")), &text);
        let interface = KnownInterface {
            name: format!("eth{at}"),
            mac: Some("02:00:00:00:00:0a".to_owned()),
            // Without udev, networkd gives a bridge the type of a network card.
            kind: condition.starts_with("Kind").then(|| "bridge".to_owned()),
        };
        expected.push((condition, interface.matches(&UnitFile::parse(&text))));
    }
    write(
        &dir.path().join("network/20-rest.network"),
        "[Match]\nName=eth*\n",
    );
    let chosen = with_base(
        dir.path(),
        &format!("last={}{CHOOSE}", conditions.len() - 1),
    );
    let verdict = |line: &str| {
        if line.contains("20-rest") {
            Matches::No
        } else {
            Matches::Yes
        }
    };
    let found: Vec<_> = conditions.iter().zip(chosen.lines().map(verdict)).collect();
    assert_eq!(found, expected);
}

#[test]
fn warns_about_displaced_files_and_idle_drop_ins() {
    assert_messages(&cases::parse(
        include_str!("network-node.txt"),
        "etc/systemd/network",
    ));
}
