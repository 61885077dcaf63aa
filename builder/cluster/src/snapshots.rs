//! Automatic snapshots on a node, from `overlays/etcd/snapshot*`: one script takes them, one decides
//! when, and one deletes them if etcd needs their space.

use crate::config::CLIENT_PORT;
use crate::data_dir::snapshot_dir;
use crate::layer::{LayerTree, Owner};
use crate::layout::CertificatePaths;
use crate::sources::RecipeFiles;
use crate::template::{Template, overlay};
use crate::{ComposeNodeError, data_dir, quote};
use imgbuild_base::credentials::without_login;
use imgbuild_pki::Recipients;
use imgbuild_recipe::Recipe;
use imgbuild_recipe::resolved::{MemberNode, SnapshotUpload, Snapshots};
use imgbuild_recipe::values::SourcePath;
use minijinja::context;

/// Each is named by its suffix after `etcd-snapshot`.
const SCRIPTS: [(&str, &str); 3] = [
    ("", include_str!("../../../overlays/etcd/snapshot")),
    (
        "-release",
        include_str!("../../../overlays/etcd/snapshot-release"),
    ),
    (
        "-schedule",
        include_str!("../../../overlays/etcd/snapshot-schedule"),
    ),
];
const PARTS: [(&str, &str); 5] = [
    ("budget.conf", crate::budget::FIGURES),
    (
        "compare",
        include_str!("../../../overlays/etcd/snapshot.d/compare"),
    ),
    (
        "names",
        include_str!("../../../overlays/etcd/snapshot.d/names"),
    ),
    (
        "space",
        include_str!("../../../overlays/etcd/snapshot.d/space"),
    ),
    (
        "upload",
        include_str!("../../../overlays/etcd/snapshot.d/upload"),
    ),
];
const UNITS: [(&str, Template); 5] = [
    (".service", overlay!("etcd/snapshot.service")),
    (".timer", overlay!("etcd/snapshot.timer")),
    (
        "-schedule.service",
        overlay!("etcd/snapshot-schedule.service"),
    ),
    (
        "-release.service",
        overlay!("etcd/snapshot-release.service"),
    ),
    ("-release.path", overlay!("etcd/snapshot-release.path")),
];
const SETTINGS: Template = overlay!("etcd/snapshot-settings.conf");
const UNIT_DIR: &str = "etc/systemd/system";

/// Root-relative path of the script.
const PROGRAM: &str = "usr/local/lib/imgbuild/etcd-snapshot";

/// The public keys that the script encrypts for.
pub(crate) const RECIPIENTS: &str = "usr/local/lib/imgbuild/etcd-snapshot.recipients";

/// curl's configuration file, next to the script (curl(1), "--config").
const CREDENTIALS: &str = "usr/local/lib/imgbuild/s3";

/// Adds the snapshot scripts and units to a node's layer.
pub(crate) fn add(
    layer: &mut LayerTree,
    recipe: &Recipe,
    node: MemberNode<'_>,
    files: &CertificatePaths,
    snapshots: &Snapshots,
    sources: &RecipeFiles,
) -> Result<(), ComposeNodeError> {
    for (suffix, script) in SCRIPTS {
        layer.add_file(&format!("{PROGRAM}{suffix}"), 0o755, Owner::ROOT, script)?;
    }
    for (name, part) in PARTS {
        layer.add_text(&format!("{PROGRAM}.d/{name}"), part.to_owned())?;
    }
    if let Some(path) = &snapshots.recipients {
        layer.add_text(RECIPIENTS, read_recipients(path, sources)?)?;
    }
    let mut url = String::new();
    if let Some(upload) = &snapshots.upload {
        layer.add_file(
            CREDENTIALS,
            0o600,
            Owner::ROOT,
            render_credentials(upload, sources)?,
        )?;
        // Every user can read the unit, and curl prefers the login in its configuration anyway.
        let bucket = without_login(upload.url.as_str());
        url = quote::unit_word(&format!("{bucket}/{}", node.name));
    }
    let turn = recipe.members().position(|member| member.name == node.name);
    let values = context! {
        program => format!("/{PROGRAM}"),
        dir => snapshot_dir(snapshots)?,
        keep => snapshots.keep,
        every => snapshots.every.as_str(),
        period => snapshots.every.seconds().unwrap_or_default(),
        turn => turn.unwrap_or_default(),
        members => recipe.members().count(),
        data => data_dir::persistent_path(&node.etcd.data_dir)?,
        log => data_dir::resolve_log_dir(node.etcd),
        endpoint => if url.is_empty() { String::new() } else { node.https_url(CLIENT_PORT) },
        cacert => &files.ca,
        cert => &files.client_cert,
        key => &files.client_key,
        url,
    };
    layer.add_text(&format!("{PROGRAM}.conf"), SETTINGS.render(values.clone())?)?;
    for (suffix, template) in UNITS {
        let path = format!("{UNIT_DIR}/etcd-snapshot{suffix}");
        layer.add_text(&path, template.render(values.clone())?)?;
    }
    // An overlay archive takes effect with a restart of etcd, without a boot.
    for unit in ["etcd-snapshot.timer", "etcd-snapshot-release.path"] {
        let link = format!("{UNIT_DIR}/etcd.service.wants/{unit}");
        layer.add_link(&link, &format!("/{UNIT_DIR}/{unit}"))?;
    }
    Ok(())
}

/// Returns the file of `snapshots.recipients` in a form that the nodes' age accepts.
pub(crate) fn read_recipients(
    path: &SourcePath,
    sources: &RecipeFiles,
) -> Result<String, ComposeNodeError> {
    let missing = || ComposeNodeError::Source(path.clone());
    let text = String::from_utf8_lossy(sources.get(path).ok_or_else(missing)?);
    // age accepts neither indentation nor a byte order mark.
    let lines = text.trim_start_matches('\u{feff}').lines();
    let text: String = lines.flat_map(|line| [line.trim(), "\n"]).collect();
    Recipients::check_for_age(&text).map_err(ComposeNodeError::Recipients)?;
    Ok(text)
}

/// Renders the curl configuration for signing requests (AWS Signature Version 4).
fn render_credentials(
    upload: &SnapshotUpload,
    sources: &RecipeFiles,
) -> Result<String, ComposeNodeError> {
    let path = &upload.credentials;
    let read = sources
        .get(path)
        .ok_or_else(|| ComposeNodeError::Source(path.clone()))?;
    let text = std::str::from_utf8(read).unwrap_or_default().trim_end();
    let plain = |c: char| c.is_ascii_graphic() && !matches!(c, '"' | '\\');
    match text.split_once(':') {
        Some((key, secret)) if !key.is_empty() && !secret.is_empty() && text.chars().all(plain) => {
            let region = &upload.region;
            Ok(format!(
                "user = \"{text}\"\naws-sigv4 = \"aws:amz:{region}:s3\"\n"
            ))
        }
        _ => Err(ComposeNodeError::Credentials(path.clone())),
    }
}
