//! Tests for `image.secure_boot` and `image.encrypt`.

use crate::common::{changed, rendered};
use imgbuild_recipe::resolved::{Encryption, Firmware, Warning};
use imgbuild_recipe::{LockInputs, load};

fn with_image(keys: &str) -> String {
    changed(&[("board = \"vm\"", keys)])
}

#[test]
fn rejects_ineffective_protection_settings() {
    for (keys, expected) in [
        (
            "board = 'vm'\nencrypt = 'tpm2'",
            "add `secure_boot = \"own\"`",
        ),
        ("board = 'raspberry-pi'\nencrypt = 'tpm2'", "use \"key\""),
        (
            "board = 'raspberry-pi'\nsecure_boot = 'own'",
            "only for a `vm`",
        ),
        (
            "board = 'vm'\nsecure_boot = 'own'\nfirmware = 'hybrid'",
            "a BIOS does not support Secure Boot",
        ),
        (
            "board = 'vm'\nboot_cert = 'a'\nboot_key = 'b'",
            "nothing would be signed",
        ),
        (
            "board = 'vm'\nsecure_boot = 'own'\nboot_cert = 'a'",
            "must be set together",
        ),
        (
            "board = 'vm'\nencrypt = 'key'\n[kernel]\nargs = ['imgbuild.state=memory']",
            "no state partition",
        ),
        (
            "board = 'vm'\n[kernel]\nargs = ['imgbuild.encrypt=key']",
            "imgbuild.encrypt",
        ),
    ] {
        let shown = rendered(&with_image(keys));
        assert!(shown.contains(expected), "{keys}\n{shown}");
    }
}

#[test]
fn lock_covers_nodes_with_different_encryption() {
    let text = with_image("board = 'vm'\nsecure_boot = 'own'\nencrypt = 'key'")
        + "[[node]]\nname = 'b'\naddress = '10.0.0.11'\nimage.encrypt = 'tpm2'\n";
    let recipe = load(&text, "home.toml").unwrap();
    let images: Vec<_> = recipe
        .nodes
        .iter()
        .map(|node| (node.image.firmware, node.image.encrypt))
        .collect();
    assert_eq!(
        images,
        [
            (Firmware::Uefi, Encryption::Key),
            (Firmware::Uefi, Encryption::Tpm2)
        ]
    );
    let inputs = LockInputs::of(&recipe);
    for expected in [("image.secure_boot", "own"), ("image.encrypt", "tpm2")] {
        assert!(inputs.iter().any(|input| input == expected), "{inputs:?}");
    }
}

#[test]
fn warns_about_tpm_on_arm64() {
    let is_warned = |arch: &str, encrypt: &str| {
        let keys =
            format!("board = 'vm'\narch = '{arch}'\nsecure_boot = 'own'\nencrypt = '{encrypt}'");
        let recipe = load(&with_image(&keys), "home.toml").unwrap();
        recipe.warnings.contains(&Warning::TpmOnArm)
    };
    assert!(is_warned("arm64", "tpm2"));
    assert!(!is_warned("arm64", "key") && !is_warned("amd64", "tpm2"));
}
