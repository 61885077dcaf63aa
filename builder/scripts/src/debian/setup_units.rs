//! Commands that a node runs once, at its first boot, and whose results it keeps. Each becomes a
//! unit that calls `/usr/lib/imgbuild/set-up` from `overlays/base`.

use super::{access, account_files, first_start};
use crate::{CommandStatus, FileSystem, InterpretError, Invocation, Presence, Registry};

pub(super) fn register_commands(registry: &mut Registry) {
    registry.add("make-ssl-cert", Presence::InTree, make_ssl_cert);
    registry.add("pg_createcluster", Presence::InTree, pg_createcluster);
}

fn add_unit(files: &mut FileSystem, name: &str, wanted_by: &str, text: &str) {
    let path = format!("/etc/systemd/system/{name}");
    access::write_text(files, &path, text, 0o644);
    let link = format!("/etc/systemd/system/{wanted_by}.wants/{name}");
    access::put_link(files, &link, &path);
}

const CERTIFICATE: &str = "/etc/ssl/certs/ssl-cert-snakeoil.pem";
const KEY: &str = "/etc/ssl/private/ssl-cert-snakeoil.key";

/// Creates empty files where the node puts its self-signed certificate and key.
pub(crate) fn put_snakeoil_placeholders(files: &mut FileSystem) {
    first_start::make_empty(files, &[(CERTIFICATE, 0o644), (KEY, 0o640)]);
}

/// Implements `make-ssl-cert generate-default-snakeoil`.
fn make_ssl_cert(call: &mut Invocation<'_>) -> Result<CommandStatus, InterpretError> {
    if call.arguments.first().map(String::as_str) != Some("generate-default-snakeoil") {
        return Err(call.impossible("certificates are created on the node"));
    }
    let accounts = account_files::read_accounts(call)?;
    let group = accounts.named_group("ssl-cert").map(|group| group.gid);
    let files = &mut call.world.files;
    put_snakeoil_placeholders(files);
    access::set_owner(files, KEY, None, group);
    let unit = format!(
        r"[Unit]
Description=Self-signed certificate of this machine
DefaultDependencies=no
After=sysinit.target
Before=basic.target

[Service]
Type=oneshot
RemainAfterExit=yes
ExecStart=/usr/lib/imgbuild/set-up snakeoil {CERTIFICATE} {KEY} -- \
    make-ssl-cert generate-default-snakeoil
"
    );
    add_unit(
        files,
        "ssl-cert-snakeoil.service",
        "multi-user.target",
        &unit,
    );
    Ok(CommandStatus::SUCCESS)
}

/// Implements the call with which Debian's server packages create their `main` cluster.
fn pg_createcluster(call: &mut Invocation<'_>) -> Result<CommandStatus, InterpretError> {
    let words: Vec<&str> = call.arguments.iter().map(String::as_str).collect();
    let version: Option<u32> = match words[..] {
        ["-u", "postgres", "--no-status", version, "main"] => version.parse().ok(),
        _ => None,
    };
    let Some(version) = version else {
        return Err(call.impossible("PostgreSQL's clusters are created on the node"));
    };
    let unit = format!(
        r#"[Unit]
Description=Set up PostgreSQL cluster {version}/main
Before=postgresql.service postgresql@{version}-main.service

[Service]
Type=oneshot
RemainAfterExit=yes
ExecCondition=/bin/sh -c \
    'test "$$(pg_conftool /etc/postgresql-common/createcluster.conf show -bs create_main_cluster)" != off'
Environment=LANG=C.UTF-8
EnvironmentFile=-/etc/default/locale
Environment=DATA=/var/lib/postgresql/{version}/main
Environment="UNLESS=find /var/lib -maxdepth 4 -name PG_VERSION | grep -q ."
ExecStart=/usr/lib/imgbuild/set-up postgresql-{version} /etc/postgresql/{version} -- \
    pg_createcluster -u postgres --no-status {version} main
# Debian's generator finds the clusters to start in /etc/postgresql.
ExecStartPost=systemctl daemon-reload
ExecStartPost=systemctl start --no-block postgresql.service
"#
    );
    let name = format!("postgresql-{version}-setup.service");
    add_unit(&mut call.world.files, &name, "postgresql.service", &unit);
    Ok(CommandStatus::SUCCESS)
}
