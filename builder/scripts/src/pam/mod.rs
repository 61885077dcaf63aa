//! Generates the common PAM stacks from the package profiles in `/usr/share/pam-configs`, like
//! pam-auth-update(8).

use std::collections::{BTreeMap, BTreeSet};
use std::fmt::Write as _;

/// Stack names, such as `auth` for `/etc/pam.d/common-auth`.
pub(crate) const STACKS: [&str; 5] = [
    "auth",
    "account",
    "password",
    "session",
    "session-noninteractive",
];

/// The two blocks of a stack.
const PRIMARY: &str = "Primary";
const ADDITIONAL: &str = "Additional";

/// The opening marker, name and closing marker of each block in a stack template.
const BLOCKS: [(&str, &str, &str); 2] = [
    (
        "# here are the per-package modules (the \"Primary\" block)",
        PRIMARY,
        "# here's the fallback if no module succeeds",
    ),
    (
        "# and here are more per-package modules (the \"Additional\" block)",
        ADDITIONAL,
        "# end of pam-auth-update config",
    ),
];

/// A package's entries for the PAM stacks.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub(crate) struct PamProfile {
    pub(crate) name: String,
    fields: BTreeMap<String, String>,
}

impl PamProfile {
    /// Parses a profile, which consists of fields with optional continuation lines.
    pub(crate) fn parse(name: &str, text: &str) -> Self {
        let mut profile = Self {
            name: name.to_owned(),
            ..Self::default()
        };
        let mut current = String::new();
        for line in text.lines() {
            match line.split_once(':') {
                Some((field, value))
                    if !field.is_empty()
                        && !field.contains(char::is_whitespace)
                        && (value.is_empty() || value.starts_with(char::is_whitespace)) =>
                {
                    current = field.trim_suffix("-Final").to_owned();
                    let value = value.trim().to_owned();
                    profile.fields.insert(current.clone(), value);
                }
                _ => {
                    let field = profile.fields.entry(current.clone()).or_default();
                    if !field.is_empty() {
                        field.push('\n');
                    }
                    field.push_str(line.trim());
                    field.truncate(field.trim_end().len());
                }
            }
        }
        if profile.field("Session-Interactive-Only") != "yes" {
            for part in ["-Type", "", "-Initial"] {
                if let Some(value) = profile.fields.get(&format!("Session{part}")).cloned() {
                    let field = format!("Session-noninteractive{part}");
                    profile.fields.insert(field, value);
                }
            }
        }
        profile
    }

    fn field(&self, name: &str) -> &str {
        self.fields.get(name).map_or("", String::as_str)
    }

    fn priority(&self) -> i64 {
        self.field("Priority").parse().unwrap_or(0)
    }

    /// Whether the profile is enabled by default.
    pub(crate) fn is_default(&self) -> bool {
        self.field("Default") == "yes"
    }

    fn conflicts_with(&self, other: &Self) -> bool {
        self.field("Conflicts")
            .split(',')
            .any(|name| name.trim() == other.name)
    }

    /// Returns the profile's lines for one block of a stack. The first profile in a block uses its
    /// `-Initial` variant, if it has one.
    fn block_lines(&self, stack: &str, block: &str, first: bool) -> Option<&str> {
        let stack = capitalise_first(stack);
        if self.field(&format!("{stack}-Type")) != block {
            return None;
        }
        let initial = self.field(&format!("{stack}-Initial"));
        Some(if first && !initial.is_empty() {
            initial
        } else {
            self.field(&stack)
        })
    }
}

fn capitalise_first(stack: &str) -> String {
    let (first, rest) = stack.split_at(1);
    format!("{}{rest}", first.to_ascii_uppercase())
}

/// Sorts profiles by descending priority.
pub(crate) fn sort_by_priority(profiles: &mut [PamProfile]) {
    profiles.sort_by(|a, b| b.priority().cmp(&a.priority()).then(b.name.cmp(&a.name)));
}

/// Sorts profiles by descending priority and drops any that a higher-priority profile conflicts
/// with.
pub(crate) fn select_profiles(mut profiles: Vec<PamProfile>) -> Vec<PamProfile> {
    sort_by_priority(&mut profiles);
    let mut refused = BTreeSet::new();
    for profile in &profiles {
        if refused.contains(&profile.name) {
            continue;
        }
        let others = profiles
            .iter()
            .filter(|other| profile.conflicts_with(other));
        refused.extend(others.map(|other| other.name.clone()));
    }
    profiles.retain(|profile| !refused.contains(&profile.name));
    profiles
}

/// Returns the entries of a block as (profile name, lines) pairs.
fn collect_block<'a>(
    profiles: &'a [PamProfile],
    stack: &str,
    block: &str,
) -> Vec<(&'a str, &'a str)> {
    let mut lines = Vec::new();
    let mut first = true;
    for profile in profiles {
        if let Some(text) = profile.block_lines(stack, block, first) {
            first = false;
            lines.push((profile.name.as_str(), text));
        }
    }
    lines
}

/// Renders a stack from its template. Returns `None` if the template lacks the block markers.
pub(crate) fn render_stack(template: &str, stack: &str, profiles: &[PamProfile]) -> Option<String> {
    let kind = stack.trim_suffix("-noninteractive");
    let mut text = String::new();
    let mut lines = template.lines();
    for (opening, name, closing) in BLOCKS {
        loop {
            let line = lines.next()?;
            let _ = writeln!(text, "{line}");
            if line.starts_with(opening) {
                break;
            }
        }
        text.push_str(&block_text(
            kind,
            name,
            &collect_block(profiles, stack, name),
        ));
        loop {
            let line = lines.next()?;
            if line.starts_with(closing) {
                let _ = writeln!(text, "{line}");
                break;
            }
        }
    }
    for line in lines {
        let _ = writeln!(text, "{line}");
    }
    Some(text)
}

fn block_text(kind: &str, block: &str, profiles: &[(&str, &str)]) -> String {
    let lines: Vec<&str> = profiles.iter().flat_map(|(_, text)| text.lines()).collect();
    if block == PRIMARY && lines.is_empty() {
        return format!("{kind}\t[default=1]\t\t\tpam_permit.so\n");
    }
    // `end` jumps past the block by skipping its remaining lines. The Additional block has no
    // fallback line, so its jump is one shorter.
    let mut left = lines.len();
    if block == ADDITIONAL {
        left = left.saturating_sub(1);
    }
    let mut text = String::new();
    for line in lines {
        let (module, options) = module_and_options(line);
        let module = module.replace("end", &left.to_string());
        let options: Vec<&str> = options.split_whitespace().collect();
        let _ = writeln!(text, "{kind}\t{module} {}", options.join(" "));
        left = left.saturating_sub(1);
    }
    text
}

/// Splits a line into its control and module part, and its options.
fn module_and_options(line: &str) -> (&str, &str) {
    let control = if line.starts_with('[') {
        line.find(']').map_or(line.len(), |at| at + 1)
    } else {
        line.find(char::is_whitespace).unwrap_or(line.len())
    };
    let rest = &line[control..];
    let module = rest.len() - rest.trim_start().len();
    let end = rest[module..]
        .find(char::is_whitespace)
        .map_or(line.len(), |at| control + module + at);
    (&line[..end], &line[end..])
}

/// Renders the state that pam-auth-update saves for a stack in `/var/lib/pam`.
pub(crate) fn render_saved_state(stack: &str, profiles: &[PamProfile]) -> String {
    let mut text = String::new();
    let primary = collect_block(profiles, stack, PRIMARY);
    let entry = |text: &mut String, (name, lines): (&str, &str)| {
        let _ = write!(text, "Module: {name}\n{lines}\n");
    };
    primary.iter().for_each(|&found| entry(&mut text, found));
    if primary.is_empty() {
        text.push_str("Module: null\n[default=1]\t\t\tpam_permit.so\n");
    }
    for found in collect_block(profiles, stack, ADDITIONAL) {
        entry(&mut text, found);
    }
    text
}

#[cfg(test)]
mod tests {
    use super::*;

    const TEMPLATE: &str = "# top\n# here are the per-package modules (the \"Primary\" block)\nold\n\
        # here's the fallback if no module succeeds\ndeny\n\
        # and here are more per-package modules (the \"Additional\" block)\n# end of pam-auth-update config\n";

    fn profiles() -> Vec<PamProfile> {
        let unix = "Name: Unix\nDefault: yes\nPriority: 256\nAuth-Type: Primary\nAuth:\n\t[success=end default=ignore]\tpam_unix.so nullok try_first_pass\nAuth-Initial:\n\t[success=end default=ignore]\tpam_unix.so nullok\nSession-Type: Additional\nSession:\n\trequired\tpam_unix.so\n";
        let krb5 = "Name: Kerberos\nDefault: yes\nPriority: 704\nAuth-Type: Primary\nAuth:\n\t[success=end default=ignore]\tpam_krb5.so minimum_uid=1000\n";
        select_profiles(vec![
            PamProfile::parse("unix", unix),
            PamProfile::parse("krb5", krb5),
        ])
    }

    #[test]
    fn fills_blocks_and_computes_jumps() {
        let text = render_stack(TEMPLATE, "auth", &profiles()).unwrap();
        let lines: Vec<&str> = text.lines().collect();
        assert_eq!(
            lines[2..4],
            [
                "auth\t[success=2 default=ignore]\tpam_krb5.so minimum_uid=1000",
                "auth\t[success=1 default=ignore]\tpam_unix.so nullok try_first_pass",
            ]
        );
        assert!(!text.contains("old"));
    }

    #[test]
    fn empty_primary_block_uses_pam_permit() {
        let text = render_stack(TEMPLATE, "session-noninteractive", &profiles()).unwrap();
        assert!(
            text.contains("session\t[default=1]\t\t\tpam_permit.so\n"),
            "{text}"
        );
        assert!(text.contains("session\trequired\tpam_unix.so \n"), "{text}");
        assert_eq!(
            render_saved_state("session", &profiles()),
            "Module: null\n[default=1]\t\t\tpam_permit.so\nModule: unix\nrequired\tpam_unix.so\n"
        );
        assert_eq!(render_stack("# other", "auth", &profiles()), None);
    }

    #[test]
    fn higher_priority_wins_a_conflict() {
        let strong = PamProfile::parse("strong", "Priority: 9\nConflicts: weak, other\n");
        let weak = PamProfile::parse("weak", "Priority: 1\nConflicts: strong\n");
        let kept = select_profiles(vec![weak, strong]);
        assert_eq!(kept.len(), 1);
        assert_eq!(kept[0].name, "strong");
    }
}
