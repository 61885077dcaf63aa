//! Value forms shared by several keys.

use crate::checker::IntegerRange;
use crate::keys::suggest;
use crate::language::{PairsSection, TextForm};

pub(super) static HOST: TextForm = TextForm {
    what: "host name",
    pattern: "^[a-z0-9]([a-z0-9-]{0,61}[a-z0-9])?$",
    example: "etcd-0",
    mend: suggest::host,
};
pub(super) static TOKEN: TextForm = TextForm {
    what: "token",
    pattern: "^[A-Za-z0-9._-]{1,64}$",
    example: "etcd-cluster-0",
    mend: suggest::nothing,
};
pub(super) static SIZE: TextForm = TextForm {
    what: "size",
    pattern: "^[0-9]+ *(B|K|KiB|M|MiB|G|GiB|T|TiB)?$",
    example: "512M",
    mend: suggest::size,
};
pub(super) static DISK: TextForm = TextForm {
    what: "size or `fit`",
    pattern: "^(fit|[0-9]+ *(B|K|KiB|M|MiB|G|GiB|T|TiB)?)$",
    example: "4G",
    mend: suggest::size,
};
pub(super) static RESERVE: TextForm = TextForm {
    what: "size, `auto` or `minimal`",
    pattern: "^(auto|minimal|[0-9]+ *(B|K|KiB|M|MiB|G|GiB|T|TiB)?)$",
    example: "512M",
    mend: suggest::size,
};
pub(super) static PACKAGE: TextForm = TextForm {
    what: "package name",
    pattern: "^[a-z0-9][a-z0-9+.-]+$",
    example: "htop",
    mend: suggest::package,
};
pub(super) static PACKAGE_REQUEST: TextForm = TextForm {
    what: "package name",
    pattern: "^[a-z0-9][a-z0-9+.-]+(=([A-Za-z0-9.+~:-]+[*]?|[*]))?$",
    example: "htop",
    mend: suggest::package_request,
};
pub(super) static KERNEL_PACKAGE: TextForm = TextForm {
    what: "`cloud`, `generic` or package name",
    pattern: "^(cloud|generic|linux-[a-z0-9+.-]+)$",
    example: "generic",
    mend: suggest::package,
};
pub(super) static DEBCONF_QUESTION: TextForm = TextForm {
    what: "debconf question",
    pattern: "^[A-Za-z0-9+._-]+(/[A-Za-z0-9+._-]+)+$",
    example: "postfix/mailname",
    mend: suggest::nothing,
};
pub(super) static DEBCONF_ANSWER: TextForm = TextForm {
    what: "line of text",
    pattern: "^[^\\u0000-\\u001f\\u007f]*$",
    example: "example.org",
    mend: suggest::nothing,
};
pub(super) static TIME_ZONE: TextForm = TextForm {
    what: "time zone",
    pattern: "^(UTC|[A-Z][a-z]+(/[A-Za-z0-9_+-]+)+)$",
    example: "Europe/Berlin",
    mend: suggest::time_zone,
};
pub(super) static MIRROR: TextForm = TextForm {
    what: "http(s) URL",
    pattern: "^https?://[^/?#\\s][^?#\\s]*$",
    example: "https://debian.example.org/debian",
    mend: suggest::nothing,
};
pub(super) static RELEASE: TextForm = TextForm {
    what: "http(s) URL",
    pattern: "^https?://[^/?#\\s][^?#\\s]*$",
    example: "https://images.example.org/vm-3node",
    mend: suggest::nothing,
};
pub(super) static BUCKET: TextForm = TextForm {
    what: "http(s) URL",
    pattern: "^https?://[^/?#\\s][^?#\\s]*$",
    example: "https://s3.example.org/backups",
    mend: suggest::nothing,
};
pub(super) static REGION: TextForm = TextForm {
    what: "region",
    pattern: "^[a-z0-9-]+$",
    example: "eu-central-1",
    mend: suggest::nothing,
};
pub(super) static RELEASE_KEY: TextForm = TextForm {
    what: "minisign public key",
    pattern: "^RW[A-Za-z0-9+/]{54}$",
    example: "RWQf6LRCGA9i53mlYecO4IzT51TGPpvWucNSCh1CBM0QTaLn73Y7GFO3",
    mend: suggest::nothing,
};
pub(super) static WINDOW: TextForm = TextForm {
    what: "daily or weekly time window",
    pattern: "^([A-Z][A-Za-z,.]* )?[0-9]{2}:[0-9]{2}-[0-9]{2}:[0-9]{2}$",
    example: "Sat,Sun 22:00-04:00",
    mend: suggest::nothing,
};
pub(super) static COMMAND: TextForm = TextForm {
    what: "single-line command",
    pattern: "^[^\\u0000-\\u001f\\u007f]+$",
    example: "systemctl is-active nginx",
    mend: suggest::nothing,
};
pub(super) static VERSION: TextForm = TextForm {
    what: "version",
    pattern: "^[0-9]+\\.[0-9]+(\\.[0-9]+)?$",
    example: "3.6",
    mend: suggest::version,
};
pub(super) static PATH: TextForm = TextForm {
    what: "absolute path",
    pattern: "^/[^ ]+$",
    example: "/usr/local/bin",
    mend: suggest::path,
};
pub(super) static PATH_PATTERN: TextForm = TextForm {
    what: "absolute path or pattern",
    pattern: "^/.+$",
    example: "/opt/app/*.pid",
    mend: suggest::path,
};
pub(super) static COMPACTION: TextForm = TextForm {
    what: "`off`, age or number",
    pattern: "^(off|[1-9][0-9]*(h|m| revisions))$",
    example: "8h",
    mend: suggest::nothing,
};
pub(super) static LISTEN: TextForm = TextForm {
    what: "`off` or address:port",
    pattern: "^(off|.+:[0-9]+)$",
    example: "127.0.0.1:2381",
    mend: suggest::nothing,
};
pub(super) static ADDRESS_PORT: TextForm = TextForm {
    what: "address:port",
    pattern: "^.+:[0-9]+$",
    example: "10.9.0.1:2379",
    mend: suggest::address_port,
};
pub(super) static ADVERTISED: TextForm = TextForm {
    what: "https URL",
    pattern: "^https://[^/]+:[0-9]+$",
    example: "https://{name}.example.org:2379",
    mend: suggest::https,
};
pub(super) static VARIABLE: TextForm = TextForm {
    what: "variable name",
    pattern: "^(?!ETCD_)[A-Za-z_][A-Za-z0-9_]*$",
    example: "GOMEMLIMIT",
    mend: suggest::nothing,
};
pub(super) static TEMPLATE_VARIABLE: TextForm = TextForm {
    example: "shared_address",
    ..VARIABLE
};
pub(super) static VARIABLE_VALUE: TextForm = TextForm {
    what: "text",
    pattern: "^[ -~]*$",
    example: "200MiB",
    mend: suggest::nothing,
};
pub(super) static COMMON_NAME: TextForm = TextForm {
    what: "name of 1 to 64 printable characters",
    pattern: "^[ -~]{1,64}$",
    example: "prometheus",
    mend: suggest::nothing,
};
pub(super) static COMMON_NAME_OR_NONE: TextForm = TextForm {
    what: "name of up to 64 printable characters",
    pattern: "^[ -~]{0,64}$",
    example: "prometheus",
    mend: suggest::nothing,
};
pub(super) static CERTIFICATE_NAME: TextForm = TextForm {
    what: "DNS name or IP address",
    pattern: "^(\\*\\.)?[a-z0-9.:-]+$",
    example: "etcd.example.org",
    mend: suggest::certificate_name,
};
pub(super) static SECRET: TextForm = TextForm {
    what: "name of a secret",
    pattern: "^[a-z][a-z0-9_-]{0,62}$",
    example: "replication",
    mend: suggest::secret,
};
pub(super) static SECRET_FILE: TextForm = TextForm {
    what: "file path, relative to the recipe",
    pattern: "^[^\\u0000-\\u001f]+$",
    example: "token.age",
    mend: suggest::nothing,
};
pub(super) static ROLE: TextForm = TextForm {
    what: "name of a role",
    pattern: "^[A-Za-z0-9][A-Za-z0-9._-]{0,63}$",
    example: "app",
    mend: suggest::nothing,
};
pub(super) static KEYS: TextForm = TextForm {
    what: "key, or key prefix followed by `*`",
    pattern: "^([A-Za-z0-9._:@=+,%/-]*[A-Za-z0-9._:@=+,%-]|[A-Za-z0-9._:@=+,%/-]*\\*)$",
    example: "/app/*",
    mend: suggest::keys,
};
pub(super) static KEY_GLOB: TextForm = TextForm {
    what: "key pattern",
    pattern: "^\\**[^*\\u0000-\\u001f\\u007f][^\\u0000-\\u001f\\u007f]*$",
    example: "/service/*/sync",
    mend: suggest::nothing,
};
pub(super) static FILE: TextForm = TextForm {
    what: "file name or path below the directory",
    pattern: "^[A-Za-z0-9_+-][A-Za-z0-9._/+-]*$",
    example: "etcd/server.crt",
    mend: suggest::file,
};
pub(super) static BESIDE: TextForm = TextForm {
    what: "file path, relative to the recipe",
    pattern: "^[^\\u0000-\\u001f]+$",
    example: "our-ca.crt",
    mend: suggest::nothing,
};
pub(super) static SAN: TextForm = TextForm {
    what: "DNS name or IP address",
    pattern: "^[a-z0-9.:-]+$",
    example: "etcd.example.org",
    mend: suggest::dotted_host,
};
pub(super) static SUBNET: TextForm = TextForm {
    what: "subnet",
    pattern: "^[0-9a-f.:]+/[0-9]{1,3}$",
    example: "192.168.1.0/24",
    mend: suggest::subnet,
};
pub(super) static IP: TextForm = TextForm {
    what: "IP address",
    pattern: "^[0-9a-f.:]+$",
    example: "192.168.1.20",
    mend: suggest::ip,
};
pub(super) static NODE_ADDRESS: TextForm = TextForm {
    pattern: "^[0-9a-f.:]+(/[0-9]{1,3})?$",
    ..IP
};
pub(super) static INTERFACE: TextForm = TextForm {
    what: "interface name",
    pattern: "^[A-Za-z0-9._@-]{1,15}$",
    example: "eth0",
    mend: suggest::nothing,
};
pub(super) static BUNDLE: TextForm = TextForm {
    what: "name of a bond or bridge",
    pattern: "^[A-Za-z0-9._@-]{1,15}$",
    example: "bond0",
    mend: suggest::nothing,
};
pub(super) static SSH_KEY: TextForm = TextForm {
    what: "ssh public key",
    pattern: "^\\s*([A-Za-z0-9-]+(=\"([^\"\\\\]|\\\\.)*\")?(,[A-Za-z0-9-]+(=\"([^\"\\\\]|\\\\.)*\")?)* +)?(ssh-|ecdsa-|sk-)[^ ]+ +[A-Za-z0-9+/=]+.*$",
    example: "ssh-ed25519 AAAA... you@laptop",
    mend: suggest::nothing,
};
pub(super) static NET: TextForm = TextForm {
    what: "network",
    pattern: "^[0-9a-f.:]+/[0-9]{1,3}$",
    example: "10.1.0.0/16",
    mend: suggest::network,
};
pub(super) static INTERFACE_ADDRESS: TextForm = TextForm {
    what: "IP address with prefix length",
    pattern: "^[0-9a-f.:]+/[0-9]{1,3}$",
    example: "10.1.0.5/24",
    mend: suggest::nothing,
};
pub(super) static MAC: TextForm = TextForm {
    what: "MAC address",
    pattern: "^([0-9A-Fa-f]{2}:){5}[0-9A-Fa-f]{2}$",
    example: "b8:27:eb:12:34:56",
    mend: suggest::mac,
};
pub(super) static DOMAIN: TextForm = TextForm {
    what: "domain",
    pattern: "^[a-z0-9.-]+$",
    example: "example.org",
    mend: suggest::dotted_host,
};
pub(super) static HOSTS: TextForm = TextForm {
    what: "line of /etc/hosts",
    pattern: "^[0-9a-f.:]+([ \\t]+[a-z0-9.-]+)+$",
    example: "10.0.0.5 registry.example.org registry",
    mend: suggest::nothing,
};
pub(super) static PORT: TextForm = TextForm {
    what: "port, port range or protocol",
    pattern: "^((tcp|udp|sctp)/[1-9][0-9]*(-[1-9][0-9]*)?|ip/[1-9][0-9]*|[a-z][a-z0-9]+)$",
    example: "tcp/9100",
    mend: suggest::port,
};
pub(super) static TRAFFIC_END: TextForm = TextForm {
    what: "network, interface or node",
    pattern: "^[A-Za-z0-9._@:/-]+[*]?$",
    example: "10.1.0.0/16",
    mend: suggest::network,
};
pub(super) static SSID: TextForm = TextForm {
    what: "name of a wireless network",
    pattern: "^[^\\x00-\\x1f]{1,32}$",
    example: "home",
    mend: suggest::nothing,
};
pub(super) static COUNTRY: TextForm = TextForm {
    what: "country code",
    pattern: "^[A-Z]{2}$",
    example: "DE",
    mend: suggest::country,
};
pub(super) static LOCAL_FILE: TextForm = TextForm {
    what: "path of a file",
    pattern: "^[^\\x00-\\x1f]*[^/\\x00-\\x1f]$",
    example: "wifi.passphrase",
    mend: suggest::nothing,
};
pub(super) static DISK_ID: TextForm = TextForm {
    what: "disk",
    pattern: "^[ -~]*[A-Za-z0-9][ -~]*$",
    example: "S4EWNX0R123456",
    mend: suggest::nothing,
};
pub(super) static ENVIRONMENT: TextForm = TextForm {
    what: "environment variable",
    pattern: "^[A-Za-z_][A-Za-z0-9_]*$",
    example: "WIFI_PASSPHRASE",
    mend: suggest::environment,
};
pub(super) static HASH: TextForm = TextForm {
    what: "password hash",
    pattern: "^\\$(y|6)\\$[./0-9A-Za-z$=]+$",
    example: "$6$rounds=5000$saltstring$...",
    mend: suggest::nothing,
};
pub(super) static FILE_PATH: TextForm = TextForm {
    what: "absolute path",
    pattern: "^/[A-Za-z0-9/._+@:,=~-]+$",
    example: "/etc/motd",
    mend: suggest::path,
};
pub(super) static CONTENT: TextForm = TextForm {
    what: "text",
    pattern: "^[^\\u0000-\\u0008\\u000b\\u000c\\u000e-\\u001f\\u007f]*$",
    example: "Hello.\n",
    mend: suggest::nothing,
};
pub(super) static SOURCE: TextForm = TextForm {
    what: "path relative to the recipe",
    pattern: "^[^/\\u0000-\\u001f\\u007f][^\\u0000-\\u001f\\u007f]*$",
    example: "files/motd",
    mend: suggest::source,
};
pub(super) static LINK: TextForm = TextForm {
    what: "path on the node",
    pattern: "^[^\\u0000-\\u001f\\u007f]+$",
    example: "/usr/bin/busybox",
    mend: suggest::nothing,
};
pub(super) static DEB: TextForm = TextForm {
    what: "path of a .deb file, relative to the recipe",
    pattern: "^[^/\\u0000-\\u001f\\u007f][^\\u0000-\\u001f\\u007f]*\\.deb$",
    example: "sensord_1.4_arm64.deb",
    mend: suggest::source,
};
pub(super) static REPOSITORY: TextForm = TextForm {
    what: "name of a repository",
    pattern: "^[a-z0-9][a-z0-9._-]{0,31}$",
    example: "docker",
    mend: suggest::repository,
};
pub(super) static SITE: TextForm = TextForm {
    what: "http(s) URL",
    pattern: "^https?://[^/?#\\s][^?#\\s]*$",
    example: "https://download.docker.com/linux/debian",
    mend: suggest::site,
};
pub(super) static SUITE: TextForm = TextForm {
    what: "suite, or directory that ends with `/`",
    pattern: "^(/|(\\./)?[A-Za-z0-9][A-Za-z0-9._~/-]*)$",
    example: "trixie",
    mend: suggest::nothing,
};
pub(super) static COMPONENT: TextForm = TextForm {
    what: "component",
    pattern: "^[a-z0-9][a-z0-9._/-]*$",
    example: "stable",
    mend: suggest::nothing,
};
pub(super) static SIGNING_KEY: TextForm = TextForm {
    what: "path relative to the recipe",
    pattern: "^[^/\\u0000-\\u001f\\u007f][^\\u0000-\\u001f\\u007f]*$",
    example: "docker.asc",
    mend: suggest::key_file,
};
pub(super) static RECIPE_FILE: TextForm = TextForm {
    what: "recipe path, relative to this file",
    pattern: "^[^/\\u0000-\\u001f\\u007f][^\\u0000-\\u001f\\u007f]*$",
    example: "base.toml",
    mend: suggest::source,
};
pub(super) static MODE: TextForm = TextForm {
    what: "file mode",
    pattern: "^[0-7]{3,4}$",
    example: "0644",
    mend: suggest::mode,
};
pub(super) static ACCOUNT: TextForm = TextForm {
    what: "name of a user or group",
    pattern: "^[A-Za-z_][A-Za-z0-9_.-]{0,31}$",
    example: "root",
    mend: suggest::nothing,
};
pub(super) static ACCOUNT_REF: TextForm = TextForm {
    what: "name or ID of a user or group",
    pattern: "^([A-Za-z_][A-Za-z0-9_.-]{0,31}|0|[1-9][0-9]{0,9})$",
    example: "root",
    mend: suggest::nothing,
};
pub(super) static UNIT: TextForm = TextForm {
    what: "unit name",
    pattern: "^[A-Za-z0-9:_.\\\\@-]+\\.[a-z]+$",
    example: "backup.service",
    mend: suggest::unit,
};
pub(super) static DROP_IN: TextForm = TextForm {
    what: "name",
    pattern: "^[A-Za-z0-9_-]{1,64}$",
    example: "limits",
    mend: suggest::drop_in,
};
pub(super) static CONFIG_LINE: TextForm = TextForm {
    what: "line of config.txt",
    pattern: "^[!-~]([ -~]{0,96}[!-~])?$",
    example: "gpu_mem=16",
    mend: suggest::config_line,
};
pub(super) static KERNEL_ARG: TextForm = TextForm {
    what: "kernel parameter",
    pattern: "^[^\\s\"']+$",
    example: "mitigations=auto",
    mend: suggest::nothing,
};
pub(super) static MODULE: TextForm = TextForm {
    what: "kernel module",
    pattern: "^[A-Za-z0-9_-]{1,56}$",
    example: "wireguard",
    mend: suggest::module,
};
pub(super) static SYSCTL: PairsSection = PairsSection {
    what: "kernel setting",
    pattern: "^(abi|crypto|debug|dev|fs|kernel|net|sunrpc|user|vm)([./].+)?$",
    example: "vm.swappiness = 10",
};

/// Whether strings of this form are paths on the build host, relative to the file that contains
/// them.
pub(crate) fn is_host_path(form: &TextForm) -> bool {
    let all = [
        &RECIPE_FILE,
        &SECRET_FILE,
        &BESIDE,
        &SOURCE,
        &LOCAL_FILE,
        &DEB,
    ];
    all.into_iter().any(|one| std::ptr::eq(one, form))
}

/// Certificate validity in days.
pub(super) static DAYS: IntegerRange = IntegerRange(1, 18_250);
