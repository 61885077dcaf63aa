//! What only a compiled program can make, or what every node must have of its own, is made by
//! that program on the node, each time before the service that reads it starts.

use super::{access, account_files};
use crate::{CommandStatus, FileSystem, InterpretError, Invocation, Presence, Registry};

/// A program, the service that needs what it makes, and how it is called there.
struct Deferred {
    program: &'static str,
    unit: &'static str,
    /// Where it finds what it works on; without that there is nothing to do.
    needs: &'static str,
    command: &'static str,
    /// Files that it makes: empty until then, so that scripts can give them their owners.
    makes: &'static [(&'static str, u16)],
}

const DATABASE: &str = "/bin/sh -c 'test -d /var/lib/mysql/mysql || mariadb-install-db --rpm \
    --cross-bootstrap --user=mysql --disable-log-bin --skip-test-db'";

/// The service that makes a certificate for whatever wants one.
const CERTIFICATE: &str = "/etc/systemd/system/ssl-cert-snakeoil.service";
const CERTIFICATE_UNIT: &str = "[Unit]
Description=Self-signed certificate of this machine
Before=apache2.service dovecot.service exim4.service nginx.service postfix.service

[Service]
Type=oneshot
RemainAfterExit=yes
ExecStart=/usr/sbin/make-ssl-cert generate-default-snakeoil --force-overwrite
";

const DEFERRED: [Deferred; 5] = [
    Deferred {
        program: "newaliases",
        unit: "postfix.service",
        needs: "/etc/postfix/main.cf",
        command: "/usr/bin/newaliases",
        makes: &[],
    },
    Deferred {
        program: "mariadb-install-db",
        unit: "mariadb.service",
        needs: "/usr/bin/mariadb-install-db",
        command: DATABASE,
        makes: &[],
    },
    Deferred {
        program: "mysql_install_db",
        unit: "mariadb.service",
        needs: "/usr/bin/mariadb-install-db",
        command: DATABASE,
        makes: &[],
    },
    Deferred {
        program: "munin-node-configure",
        unit: "munin-node.service",
        needs: "/etc/munin/plugins",
        command: "/bin/sh -c 'munin-node-configure --shell | sh'",
        makes: &[],
    },
    Deferred {
        program: "rndc-confgen",
        unit: "named.service",
        needs: "/etc/bind",
        command: "/bin/sh -c 'test -s /etc/bind/rndc.key || rndc-confgen -a -u bind'",
        makes: &[("/etc/bind/rndc.key", 0o600)],
    },
];

pub(super) fn register(registry: &mut Registry) {
    for deferred in &DEFERRED {
        registry.add(deferred.program, Presence::InTree, defer);
    }
    registry.add("make-ssl-cert", Presence::InTree, make_certificate);
}

/// Secrets that scripts draw: the file, the service that reads it, and what makes it.
const DRAWN: [(&str, &str, &str); 1] = [(
    "/var/lib/rabbitmq/.erlang.cookie",
    "rabbitmq-server.service",
    "openssl rand -base64 42",
)];

/// `openssl rand -out FILE`: random numbers are not available, because images must be reproducible, and the same secret on all nodes would be
/// none. Each draws its own.
pub(super) fn random_file(
    call: &mut Invocation<'_>,
    file: Option<String>,
) -> Result<CommandStatus, InterpretError> {
    let known = DRAWN
        .iter()
        .find(|(path, ..)| file.as_deref() == Some(path));
    let Some((path, unit, command)) = known else {
        return Err(call.impossible("random numbers are not available, because images must be reproducible: bring the file as a [[file]]"));
    };
    let files = &mut call.world.files;
    make_empty(files, &[(path, 0o600)]);
    let command = format!("/bin/sh -c 'test -s {path} || {command} >{path}'");
    before_start(files, unit, &command);
    Ok(CommandStatus::SUCCESS)
}

/// Has a service preceded by a command that has all rights.
fn before_start(files: &mut FileSystem, unit: &str, command: &str) {
    let path = format!("/etc/systemd/system/{unit}.d/first-start.conf");
    let text = format!("[Service]\nExecStartPre=+-{command}\n");
    access::put(files, &path, &text, 0o644);
}

/// Has systemd call the program, with all rights, before the service starts.
fn defer(call: &mut Invocation<'_>) -> Result<CommandStatus, InterpretError> {
    let files = &mut call.world.files;
    for deferred in DEFERRED.iter().filter(|known| known.program == call.name) {
        if !files.exists(deferred.needs) {
            continue;
        }
        before_start(files, deferred.unit, deferred.command);
        make_empty(files, deferred.makes);
    }
    Ok(CommandStatus::SUCCESS)
}

fn make_empty(files: &mut FileSystem, made: &[(&str, u16)]) {
    for (path, mode) in made {
        access::put(files, path, "", *mode);
    }
}

/// `make-ssl-cert generate-default-snakeoil`.
fn make_certificate(call: &mut Invocation<'_>) -> Result<CommandStatus, InterpretError> {
    if call.arguments.first().map(String::as_str) != Some("generate-default-snakeoil") {
        return Err(call.impossible("certificates are created on the node"));
    }
    let made = [
        ("/etc/ssl/certs/ssl-cert-snakeoil.pem", 0o644),
        ("/etc/ssl/private/ssl-cert-snakeoil.key", 0o640),
    ];
    make_empty(&mut call.world.files, &made);
    let accounts = account_files::read(call)?;
    let group = accounts.named_group("ssl-cert").map(|group| group.gid);
    let files = &mut call.world.files;
    access::set_owner(files, made[1].0, None, group);
    access::put(files, CERTIFICATE, CERTIFICATE_UNIT, 0o644);
    let wanted = "/etc/systemd/system/multi-user.target.wants/ssl-cert-snakeoil.service";
    access::put_link(files, wanted, CERTIFICATE);
    Ok(CommandStatus::SUCCESS)
}
