//! Creates the accounts declared in a recipe's files. Nodes do not create them at boot, because
//! /etc is finalised at build time.

use imgbuild_base::{AccountIds, AccountLine, Digest, Epoch, Tree, TreePath};
use imgbuild_scripts::install::add_accounts;
use std::fmt::Write as _;

/// The account database files.
const FILES: [&str; 3] = ["etc/passwd", "etc/group", "etc/shadow"];

/// Start of the ID range for accounts without an explicit ID. Debian packages allocate from both
/// ends of the system range, so IDs in the middle stay stable when packages change, and files on
/// the state partition keep their owner.
const FIRST: u32 = 300;
const COUNT: u32 = 400;

/// Whether a number is in one of the ranges for the recipe's accounts.
pub fn is_in_recipe_range(id: u32) -> bool {
    (FIRST..FIRST + COUNT).contains(&id) || id >= 1000
}

/// Returns the account files of `tree` with the sysusers.d(5) `lines` applied. Accounts without an
/// explicit number get their `pinned` one, if it is free.
///
/// # Errors
/// Returns a message if a line is invalid.
pub fn with_accounts(tree: &Tree, lines: &str, pinned: &AccountIds) -> Result<Tree, String> {
    let now = tree
        .at("etc/passwd")
        .map_or(Epoch::ZERO, |entry| entry.meta.mtime);
    let mut files = Tree::new();
    for file in FILES {
        if let (Ok(path), Some(entry)) = (TreePath::new(file), tree.at(file)) {
            files.put(path, entry.clone());
        }
    }
    let text = |file: &str| {
        let bytes = files.file(file).cloned().unwrap_or_default();
        String::from_utf8_lossy(&bytes).into_owned()
    };
    let all = text("etc/passwd") + &text("etc/group");
    let mut taken: Vec<u32> = AccountLine::parse_all(&all)
        .filter_map(AccountLine::id)
        .collect();
    let pinned = usable_pins(pinned, &AccountIds::of(&files), lines);
    taken.extend(
        pinned
            .users
            .iter()
            .chain(pinned.groups.iter())
            .map(|(_, id)| id),
    );
    let mut numbered = String::new();
    for line in lines.lines() {
        let mut words = line.split_whitespace();
        let kind = words.next().unwrap_or_default().trim_end_matches('!');
        let (name, id) = (words.next(), words.next().unwrap_or("-"));
        if let ("u" | "g", Some(name), "-") = (kind, name, id) {
            let digest = Digest::of(name.as_bytes());
            let start = digest
                .as_bytes()
                .iter()
                .take(2)
                .fold(0, |sum, byte| sum * 256 + u32::from(*byte));
            let id = (0..COUNT)
                .map(|next| FIRST + (start + next) % COUNT)
                .into_iter()
                .find(|id| !taken.contains(id));
            if let Some(id) = id {
                taken.push(id);
                let _ = writeln!(numbered, "g {name} {id}");
            }
        }
    }
    let mut made = add_accounts(files, now, &(numbered + lines), pinned)?;
    made.retain(|path, _| FILES.contains(&path.as_str()));
    Ok(made)
}

/// Returns the pins that conflict neither with existing accounts nor with numbers in `lines`.
fn usable_pins(pinned: &AccountIds, existing: &AccountIds, lines: &str) -> AccountIds {
    let explicit: Vec<(&str, u32)> = lines
        .lines()
        .filter_map(|line| {
            let mut words = line.split_whitespace();
            words.next().filter(|kind| kind.starts_with(['u', 'g']))?;
            Some((
                words.next()?,
                words.next()?.split(':').next()?.parse().ok()?,
            ))
        })
        .collect();
    pinned
        .combine(existing, |pins, existing| {
            pins.filter(|_, id| !existing.has_id(id))
        })
        .filter(|name, id| {
            explicit
                .iter()
                .all(|other| other.0 != name && other.1 != id)
        })
}

#[cfg(test)]
mod tests {
    use super::*;
    use imgbuild_base::Meta;

    #[test]
    fn account_ids_are_independent_of_other_accounts() {
        let mut tree = Tree::new();
        let mut put = |file: &str, text: &'static str| {
            let meta = Meta::root(0o644, Epoch::ZERO);
            tree.put_file(TreePath::new(file).unwrap(), meta, text);
        };
        put("etc/passwd", "root:x:0:0:root:/root:/bin/sh\n");
        put("etc/group", "root:x:0:\n");
        put("etc/shadow", "root:*:1::::::\n");
        let ids = |lines: &str| {
            let made = with_accounts(&tree, lines, &AccountIds::default()).unwrap();
            let text = String::from_utf8(made.file("etc/passwd").unwrap().to_vec()).unwrap();
            let of = |name: &str| {
                let line = text
                    .lines()
                    .find(|line| line.starts_with(&format!("{name}:")));
                line.map(|line| line.split(':').nth(2).unwrap().parse::<u32>().unwrap())
            };
            (of("app"), of("other"))
        };
        let (app, other) = ids("u app - \"My application\" /var/lib/app\nu other 870\n");
        assert!(app.is_some_and(|id| (FIRST..FIRST + COUNT).contains(&id)));
        assert_eq!(other, Some(870));
        assert_eq!(ids("u other -\nu app -\n").0, app);
        assert!(with_accounts(&tree, "u app 5:nowhere\n", &AccountIds::default()).is_err());

        let users = imgbuild_base::IdTable::parse(b"app:x:401\nother:x:402\n");
        let pinned = AccountIds {
            groups: users.clone(),
            users,
        };
        let made = with_accounts(&tree, "u app -\nu other 870\n", &pinned).unwrap();
        let made = AccountIds::of(&made);
        assert_eq!(
            (made.users.get("app"), made.groups.get("app")),
            (Some(401), Some(401))
        );
        assert_eq!(made.users.get("other"), Some(870));
    }
}
