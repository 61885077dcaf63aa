//! Reading and writing `/etc/passwd` and the other account files in the tree.

use super::access;
use crate::accounts::Accounts;
use crate::{InterpretError, Invocation, World};

/// The GID of the group that can read password hashes (base-passwd).
const SHADOW: u32 = 42;

/// Reads the account files, treating missing ones as empty.
pub(super) fn read_accounts(call: &mut Invocation<'_>) -> Result<Accounts, InterpretError> {
    parse_accounts(call.world).map_err(|error| call.impossible(error))
}

/// Parses the tree's account files. Returns an error message if they are malformed.
pub(crate) fn parse_accounts(world: &mut World) -> Result<Accounts, String> {
    let mut text = |path| access::read_text(&mut world.files, path);
    let (passwd, group) = (text("/etc/passwd"), text("/etc/group"));
    let (shadow, gshadow) = (text("/etc/shadow"), text("/etc/gshadow"));
    let mut accounts = Accounts::parse(
        &passwd.unwrap_or_default(),
        &group.unwrap_or_default(),
        shadow.as_deref(),
        gshadow.as_deref(),
    )
    .map_err(|error| error.to_string())?;
    accounts.pinned.clone_from(&world.state.pinned_ids);
    Ok(accounts)
}

pub(crate) fn write_accounts(world: &mut World, accounts: &Accounts) {
    access::write_text(
        &mut world.files,
        "/etc/passwd",
        &accounts.render_passwd(),
        0o644,
    );
    access::write_text(
        &mut world.files,
        "/etc/group",
        &accounts.render_group(),
        0o644,
    );
    let secret = [
        ("/etc/shadow", accounts.render_shadow()),
        ("/etc/gshadow", accounts.render_gshadow()),
    ];
    for (path, text) in secret {
        let Some(text) = text else { continue };
        let new = !world.files.exists(path);
        access::write_text(&mut world.files, path, &text, 0o640);
        if new {
            access::set_owner(&mut world.files, path, Some(0), Some(SHADOW));
        }
    }
}

pub(super) fn days_since_epoch(world: &World) -> u32 {
    u32::try_from(world.now.seconds() / 86_400).unwrap_or(u32::MAX)
}
