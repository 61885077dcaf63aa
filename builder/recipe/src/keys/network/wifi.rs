//! Keys of `[network.wifi]` and `[node.network.wifi]`.

use crate::checker::{BooleanForm, Key, OneOf, Optional, Required};
use crate::keys::forms::{
    COUNTRY as COUNTRY_FORM, ENVIRONMENT, INTERFACE as INTERFACE_FORM, LOCAL_FILE,
    SSID as SSID_FORM,
};
use crate::language::Section;
use crate::resolved::WifiSecurity;
use crate::values::{Country, EnvName, HostPath, InterfaceName, Ssid};

pub(crate) static WIFI: Section = Section {
    name: "network.wifi",
    doc: "The wireless network. This adds firmware, the regulatory database and wpa_supplicant to \
          the image.",
    overrides: None,
    own: &[
        &INTERFACE.spec,
        &COUNTRY.spec,
        &SSID.spec,
        &PASSPHRASE_FILE.spec,
        &PASSPHRASE_ENV.spec,
        &SECURITY.spec,
        &HIDDEN.spec,
    ],
};

pub(crate) static NODE_WIFI: Section = Section {
    name: "node.network.wifi",
    doc: "Overrides the Wi-Fi settings for this node.",
    overrides: Some(&WIFI),
    own: &[],
};

pub(crate) static INTERFACE: Key<InterfaceName, Required> = Key::default(
    "interface",
    &INTERFACE_FORM,
    "\"wlan0\"",
    "The wireless interface: the cluster's (`network.interface`) or one of `extra`.",
);

pub(crate) static COUNTRY: Key<Country, Required> = Key::required(
    "country",
    &COUNTRY_FORM,
    "The country of the nodes, which determines the allowed channels and transmit power.",
)
.aliases(&["region", "regdomain", "regulatory_domain"]);

pub(crate) static SSID: Key<Ssid, Required> =
    Key::required("ssid", &SSID_FORM, "The name of the wireless network.")
        .aliases(&["network", "name", "essid"]);

pub(crate) static PASSPHRASE_FILE: Key<HostPath, Optional> = Key::optional(
    "passphrase_file",
    &LOCAL_FILE,
    "one of the two is required",
    "The file with the passphrase, relative to the recipe's directory. It is read when images are \
     built. The passphrase is never in the recipe.",
)
.aliases(&["passphrase", "password", "psk", "password_file", "key"]);

pub(crate) static PASSPHRASE_ENV: Key<EnvName, Optional> = Key::optional(
    "passphrase_env",
    &ENVIRONMENT,
    "one of the two is required",
    "The environment variable with the passphrase, instead of a file.",
)
.aliases(&["password_env"]);

pub(crate) static SECURITY: Key<WifiSecurity, Required> = Key::default(
    "security",
    &OneOf::NEW,
    "\"wpa2\"",
    "How the network is secured.",
);

pub(crate) static HIDDEN: Key<bool, Required> = Key::default(
    "hidden",
    &BooleanForm,
    "false",
    "Whether the network is hidden.",
);
