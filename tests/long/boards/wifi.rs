//! The packages that Wi-Fi needs, as Debian's mirror has them today.

use crate::support::fixtures::inputs::packages;
use crate::support::fixtures::pi_card::recipe_without_etcd;
use crate::support::{imgbuild, must, scratch};
use std::collections::BTreeSet;
use std::path::Path;

fn lock_package_names(recipe: &Path) -> BTreeSet<String> {
    must(imgbuild().arg("lock").arg(recipe));
    let locked = packages(&recipe.with_extension("lock"));
    locked.into_iter().map(|package| package.name).collect()
}

#[test]
fn wifi_adds_only_its_firmware_and_supplicant() {
    let dir = scratch();
    let recipe = recipe_without_etcd(dir.path(), "pi-3node", &[""]);
    let wired = lock_package_names(&recipe);
    let text = fs_err::read_to_string(&recipe).unwrap()
        + "\n[network.wifi]\ncountry = \"DE\"\nssid = \"home\"\n\
           passphrase_file = \"wifi.passphrase\"\n";
    fs_err::write(&recipe, text).unwrap();
    let wireless = lock_package_names(&recipe);

    let changed = wired.symmetric_difference(&wireless);
    let changed: Vec<&String> = changed.filter(|name| !name.starts_with("lib")).collect();
    assert_eq!(
        changed,
        ["firmware-brcm80211", "wireless-regdb", "wpasupplicant"]
    );
}
