//! Reads `[network.wifi]` and `[node.network.wifi]`.

use crate::checker::{Located, Reported, Table, error_at};
use crate::keys::network;
use crate::keys::network::wifi as keys;
use crate::resolved::{Board, Network, PassphraseSource, Wifi};
use crate::values::MacAddress;

/// Reads the section, if it is present. A node's inherits from the `cluster`'s settings.
pub(super) fn read(
    own: &Table<'_>,
    cluster: Option<&Wifi>,
    board: Option<Board>,
) -> Result<Option<Wifi>, Reported> {
    if !own.is_present() {
        return Ok(cluster.cloned());
    }
    let table = &own.with_parent(Ok(()));
    let board = check_board(table, board);
    let interface = table.get(&keys::INTERFACE);
    let country = table.get(&keys::COUNTRY);
    let ssid = table.get(&keys::SSID);
    // Either of the node's two keys replaces both of the cluster's.
    let passphrase = read_passphrase_source(own).and_then(|given| {
        let inherited = cluster.map(|cluster| cluster.passphrase.clone());
        given
            .or(inherited)
            .ok_or_else(|| report_missing_passphrase(own))
    });
    let security = table.get(&keys::SECURITY);
    let hidden = table.get(&keys::HIDDEN);
    board?;
    Ok(Some(Wifi {
        interface: interface?.value,
        country: country?.value,
        ssid: ssid?.value,
        passphrase: passphrase?,
        security: security?.value,
        hidden: hidden?.value,
    }))
}

/// Returns the source of the passphrase, if the section sets one.
fn read_passphrase_source(table: &Table<'_>) -> Result<Option<PassphraseSource>, Reported> {
    let file = table.get_optional(&keys::PASSPHRASE_FILE);
    let variable = table.get_optional(&keys::PASSPHRASE_ENV);
    match (file?, variable?) {
        (Some(file), Some(variable)) => {
            let message = format!(
                "`{}` and `{}` are both set",
                table.key_path(&keys::PASSPHRASE_FILE),
                table.key_path(&keys::PASSPHRASE_ENV)
            );
            Err(table.checker().report(
                error_at(variable.span, message)
                    .label("again")
                    .also(file.span, "first here")
                    .help("only one passphrase is needed: remove one of them"),
            ))
        }
        (Some(file), None) => Ok(Some(PassphraseSource::File(file.value))),
        (None, Some(variable)) => Ok(Some(PassphraseSource::Environment(variable.value))),
        (None, None) => Ok(None),
    }
}

fn report_missing_passphrase(table: &Table<'_>) -> Reported {
    let message = format!(
        "`{}` or `{}` is missing",
        table.key_path(&keys::PASSPHRASE_FILE),
        table.key_path(&keys::PASSPHRASE_ENV)
    );
    table.checker().report(
        error_at(table.span(), message)
            .label("needs a passphrase")
            .help(
                "add `passphrase_file = \"wifi.passphrase\"` and keep that file out of version \
                 control, or `passphrase_env = \"WIFI_PASSPHRASE\"`",
            ),
    )
}

fn check_board(table: &Table<'_>, board: Option<Board>) -> Result<(), Reported> {
    if board != Some(Board::Vm) {
        return Ok(());
    }
    let message = "a virtual machine has no Wi-Fi";
    Err(table.checker().report(
        error_at(table.span(), message)
            .label("only with board = \"raspberry-pi\"")
            .help("remove the section: a VM sees the host's wireless network as a wired one"),
    ))
}

/// Whether `network` uses the wireless interface.
pub(super) fn uses_wifi(network: &Network, wifi: &Wifi) -> bool {
    let extras = network.extra.iter().map(|extra| &extra.interface);
    std::iter::once(&network.interface)
        .chain(extras)
        .any(|interface| *interface == wifi.interface)
}

/// Rejects Wi-Fi settings that no interface uses.
pub(super) fn check_used(table: &Table<'_>, network: &Network) -> Result<(), Reported> {
    let Some(wifi) = network
        .wifi
        .as_ref()
        .filter(|wifi| !uses_wifi(network, wifi))
    else {
        return Ok(());
    };
    let name = &wifi.interface;
    let place = table
        .span_of(&network::WIFI)
        .unwrap_or_else(|| table.span());
    let message = format!("the wireless interface {name} is not used");
    Err(table.checker().report(
        error_at(place, message)
            .label(format!("no address is set up on {name}"))
            .help(format!(
                "to use it for the cluster, remove `interface` from the network; for another \
                 network, add an `extra` section with interface = \"{name}\""
            )),
    ))
}

/// Rejects `mac` on the wireless interface, because wpa_supplicant selects it by name.
pub(super) fn check_found_by_name(
    table: &Table<'_>,
    network: &Network,
    mac: Option<&Located<MacAddress>>,
) -> Result<(), Reported> {
    let Some(wifi) = &network.wifi else {
        return Ok(());
    };
    let own = network.interface == wifi.interface && network.mac.is_some();
    let extra = network
        .extra
        .iter()
        .any(|extra| extra.interface == wifi.interface && extra.mac.is_some());
    if !own && !extra {
        return Ok(());
    }
    let place = match mac {
        Some(mac) if own => mac.span.clone(),
        _ => table
            .span_of(&network::EXTRA)
            .unwrap_or_else(|| table.span()),
    };
    let message = format!("`mac`: {} is matched by name", wifi.interface);
    Err(table.checker().report(
        error_at(place, message)
            .label("not allowed for the wireless interface")
            .help("remove it: a Raspberry Pi has one wireless interface, wlan0"),
    ))
}
