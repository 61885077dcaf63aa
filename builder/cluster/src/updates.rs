//! Automatic updates on a node: a timer, its service, a service that checks the health of a newly
//! booted release, one that publishes the node's health, and the script that all of them run.
//! Rendered from `overlays/updates`.

use crate::ComposeNodeError;
use crate::layer::{LayerTree, Owner};
use crate::template::{Template, overlay};
use imgbuild_base::{Epoch, NodeName};
use imgbuild_recipe::Recipe;
use imgbuild_recipe::resolved::{Node, UpdateSettings};
use minijinja::context;

const SCRIPT: &str = include_str!("../../../overlays/updates/update");
const PARTS: [(&str, &str); 4] = [
    (
        "cluster",
        include_str!("../../../overlays/updates/update.d/cluster"),
    ),
    (
        "data",
        include_str!("../../../overlays/updates/update.d/data"),
    ),
    (
        "health",
        include_str!("../../../overlays/updates/update.d/health"),
    ),
    (
        "release",
        include_str!("../../../overlays/updates/update.d/release"),
    ),
];
const SERVICE: Template = overlay!("updates/update.service");
const TIMER: Template = overlay!("updates/update.timer");
const JUDGE: Template = overlay!("updates/judge.service");
const HEALTH: Template = overlay!("updates/health.service");

/// Root-relative path of the script.
const PROGRAM: &str = "usr/local/lib/imgbuild/update";
/// The script's settings file, with one key and value per line.
pub(crate) const SETTINGS: &str = "usr/local/lib/imgbuild/updates";

/// The file with the lock's timestamp, in seconds since the Unix epoch. The agent rejects releases
/// built from older locks.
pub const LOCK_TIME: &str = "usr/local/lib/imgbuild/lock-time";

/// Start times are staggered over the window's length divided by this, so nodes do not all start at
/// once.
const SPREAD: u16 = 8;

/// Adds the update script, settings and units to a node's layer. It installs the files of the release's node
/// `followed`, or of its namesake.
pub(crate) fn add(
    layer: &mut LayerTree,
    recipe: &Recipe,
    node: &Node,
    updates: &UpdateSettings,
    followed: Option<&NodeName>,
    lock_time: Epoch,
) -> Result<(), ComposeNodeError> {
    layer.add_file(PROGRAM, 0o755, Owner::ROOT, SCRIPT)?;
    for (name, part) in PARTS {
        layer.add_text(&format!("{PROGRAM}.d/{name}"), part.to_owned())?;
    }
    let mut settings = format!(
        "node {}\ncluster {}\nurl {}\nkey {}\n",
        node.name,
        updates.release.as_ref().unwrap_or(&recipe.cluster.name),
        updates.url,
        updates.key
    );
    settings.extend(followed.map(|name| format!("follows {name}\n")));
    let cosigners = updates.cosigners.iter();
    settings.extend(cosigners.map(|key| format!("cosigner {}:{key}\n", key.id())));
    // A member counts even without checks, because it reboots if it is on trial and fails.
    let peers = recipe.nodes.iter().filter(|peer| {
        let is_member = recipe.members().any(|member| member.name == peer.name);
        let has_commands = !(peer.checks.is_empty() && peer.after_restart.is_empty());
        peer.name != node.name && (is_member || has_commands)
    });
    settings.extend(peers.map(|peer| format!("peer {}\n", peer.name)));
    // The URL may have a password.
    layer.add_file(SETTINGS, 0o600, Owner::ROOT, settings)?;
    layer.add_text(LOCK_TIME, format!("{lock_time}\n"))?;
    let window = updates.window.minutes();
    let spread = window / SPREAD;
    let values = context! {
        program => format!("/{PROGRAM}"),
        calendar => updates.window.calendar_expression(),
        // The last node's slot ends with the window.
        minutes => window - spread,
        spread,
    };
    const UNITS: &str = "etc/systemd/system";
    for (name, template) in [
        ("imgbuild-update.service", SERVICE),
        ("imgbuild-update.timer", TIMER),
        ("imgbuild-judge.service", JUDGE),
        ("imgbuild-update-health.service", HEALTH),
    ] {
        layer.add_text(&format!("{UNITS}/{name}"), template.render(values.clone())?)?;
    }
    layer.add_link(
        &format!("{UNITS}/timers.target.wants/imgbuild-update.timer"),
        "/etc/systemd/system/imgbuild-update.timer",
    )?;
    layer.enable_unit("imgbuild-update-health.service", "/etc/systemd/system")?;
    layer.enable_unit("imgbuild-judge.service", "/etc/systemd/system")
}
