//! Keeps reboots from losing the data in RAM.

use crate::node::{DataInRam, NodeError, ProblemKind, RemoteNode, query_each};
use imgbuild_base::{AnyError, Events, Failure, TreePath, Untrusted, quoted};
use imgbuild_engine::images::layer_contents;
use imgbuild_engine::images::node_disk::NodeSystem;
use imgbuild_recipe::can_persist;
use std::fmt::Write as _;
use std::path::Path;

const MAX_LISTED: usize = 8;
const DISCARD_HINT: &str = "To reboot and lose it, pass --discard-data-in-ram";

/// Decides whether nodes may reboot.
#[derive(Clone, Copy)]
pub(crate) struct DataGuard<'a> {
    pub(crate) disposable: &'a [String],
    pub(crate) may_discard: bool,
    pub(crate) events: &'a Events,
}

/// A reboot that a command intends.
pub(crate) struct PlannedReboot<'a> {
    pub(crate) node: RemoteNode<'a>,
    /// See [`super::NodeState::can_carry`].
    pub(crate) can_carry: bool,
    /// The directories that persist after it. Empty if it brings no new ones.
    pub(crate) persistent: Vec<String>,
    /// The system that it boots, if that is a new build.
    pub(crate) system: Option<&'a NodeSystem>,
    pub(crate) is_rollback: bool,
}

/// What a reboot would lose, as far as is known.
struct Loss {
    finding: String,
    remedy: String,
}

/// How much a node needs its reboot.
#[derive(Clone, Copy, PartialEq, Eq)]
enum Need {
    None,
    /// Only some units have failed. The reboot goes on if the data can be set aside.
    Repair,
    /// The reboot goes on in any case.
    Recovery,
}

impl Loss {
    fn into_error(self) -> AnyError {
        let error = Failure::Cluster.error(self.finding);
        error.hint(format!("{}\n{DISCARD_HINT}", self.remedy))
    }
}

impl DataGuard<'_> {
    /// Fails, before any node has changed, if one of the reboots will be refused.
    pub(crate) fn check_all(&self, reboots: &[PlannedReboot<'_>]) -> Result<(), AnyError> {
        if self.may_discard {
            return Ok(());
        }
        let refusals = query_each(reboots, |reboot| {
            let loss = self.find_loss(reboot)?;
            match reboot.find_need() {
                Need::Recovery => None,
                Need::Repair if reboot.can_carry => None,
                Need::Repair | Need::None => Some(loss),
            }
        });
        let mut refusals: Vec<Loss> = refusals.into_iter().flatten().collect();
        let Some(last) = refusals.pop() else {
            return Ok(());
        };
        refusals.iter().for_each(|loss| self.warn(loss));
        Err(last.into_error())
    }

    /// Only names the data, for a dry run.
    pub(crate) fn warn_about_all(&self, reboots: &[PlannedReboot<'_>]) {
        let losses = query_each(reboots, |reboot| self.find_loss(reboot));
        losses.iter().flatten().for_each(|loss| self.warn(loss));
    }

    /// Looks again when it is the node's turn, and sets the data of a broken node aside.
    pub(crate) fn check_turn(&self, reboot: &PlannedReboot<'_>) -> Result<(), AnyError> {
        let Some(loss) = self.find_loss(reboot) else {
            return Ok(());
        };
        if self.may_discard {
            self.events.warn(loss.finding);
            return Ok(());
        }
        let (need, finding) = (reboot.find_need(), &loss.finding);
        if need == Need::None {
            return Err(loss.into_error());
        }
        let outcome = match reboot.node.set_data_aside() {
            // By now it is gone, or the node's own recipe has made it disposable.
            Ok(dir) if dir.is_empty() => String::new(),
            Ok(dir) => format!("\n  it was copied to {dir} on the node"),
            Err(error) if need == Need::Recovery => {
                format!("\n  cannot copy it to /var: {}", error.reason())
            }
            Err(_) => return Err(loss.into_error()),
        };
        self.events.warn(format!("{finding}{outcome}"));
        Ok(())
    }

    /// Makes the node carry its files over into the directories that become persistent.
    pub(crate) fn carry(&self, reboot: &PlannedReboot<'_>) -> Result<(), AnyError> {
        let Err(error) = reboot.node.carry_directories(&reboot.persistent) else {
            return Ok(());
        };
        if !matches!(error, NodeError::Refused { .. }) {
            return Err(error.into());
        }
        let loss = Loss {
            finding: format!(
                "{} cannot carry its data in RAM over into the new persistent directories: {}",
                reboot.node.name,
                error.reason()
            ),
            remedy: "free some space in /var, or delete the files that are not needed".to_owned(),
        };
        if !self.may_discard && reboot.find_need() != Need::Recovery {
            return Err(loss.into_error());
        }
        self.events.warn(loss.finding);
        Ok(())
    }

    fn warn(&self, loss: &Loss) {
        let Loss { finding, remedy } = loss;
        self.events.warn(format!("{finding}\n  {remedy}"));
    }

    fn find_loss(&self, reboot: &PlannedReboot<'_>) -> Option<Loss> {
        let name = reboot.node.name;
        self.search(reboot).unwrap_or_else(|error| {
            Some(Loss {
                finding: format!("cannot look for data in RAM on {name}: {}", error.reason()),
                remedy: "run the same command again".to_owned(),
            })
        })
    }

    fn search(&self, reboot: &PlannedReboot<'_>) -> Result<Option<Loss>, NodeError> {
        let name = reboot.node.name;
        // Leaves out all persistent directories but `searched`.
        let find = |searched: Option<&String>| {
            let others = reboot
                .persistent
                .iter()
                .filter(|dir| Some(*dir) != searched);
            let ignored: Vec<String> = others.chain(self.disposable).cloned().collect();
            reboot.find_lost_data(&ignored)
        };
        if let Some((finding, remedy)) = describe_data(name, &find(None)?) {
            return Ok(Some(Loss { finding, remedy }));
        }
        if reboot.can_carry {
            return Ok(None);
        }
        let mut filled = Vec::new();
        for dir in &reboot.persistent {
            if !find(Some(dir))?.is_empty() {
                filled.push(dir.as_str());
            }
        }
        Ok((!filled.is_empty()).then(|| Loss {
            finding: format!(
                "{name} has data in RAM in {}, and its system is too old to carry it over the reboot",
                filled.join(", ")
            ),
            remedy: format!(
                "stop the programs that write there, run this as root on {name}, and deploy again:\n    {}",
                format_copy_command(&filled)
            ),
        }))
    }
}

impl PlannedReboot<'_> {
    /// Returns the data in RAM, without the files that the new system has with the same content.
    fn find_lost_data(&self, ignored: &[String]) -> Result<Vec<DataInRam>, NodeError> {
        let found = self.node.find_data_in_ram(ignored)?;
        let (Some(system), false) = (self.system, found.is_empty()) else {
            return Ok(found);
        };
        let is_found = |path: &TreePath| {
            let path = Path::new("/").join(path.as_str());
            found.iter().any(|data| path.starts_with(&data.path))
        };
        let next = layer_contents::file_digests(system, is_found);
        if next.is_empty() {
            return Ok(found);
        }
        self.node.find_data_in_ram_except(ignored, &next)
    }

    fn find_need(&self) -> Need {
        if self.is_rollback {
            return Need::Recovery;
        }
        let problems = self.node.problems_or_failure();
        let mut kinds = problems.iter().map(|problem| problem.kind);
        if kinds
            .clone()
            .any(|kind| !kind.is_unit() && kind != ProblemKind::Unfinished)
        {
            Need::Recovery
        } else if kinds.any(ProblemKind::is_unit) {
            Need::Repair
        } else {
            Need::None
        }
    }
}

/// Returns a command that copies the changes in `dirs` to where they will be mounted from. It lists them
/// as `set-up` lists its files, so the agent reports only those that are written to afterwards.
fn format_copy_command(dirs: &[&str]) -> String {
    let words = dirs.iter().map(|dir| quoted(dir.trim_start_matches('/')));
    let dirs = words.collect::<Vec<_>>().join(" ");
    format!(
        "cd /run/initramfs/changes/upper && install -d -m 700 /var/persist /run/imgbuild-setup && \
         list=$(mktemp -p /run/imgbuild-setup) && du -al {dirs} | cut -f 2- >$list && \
         cp -a --parents {dirs} /var/persist && sync && mv $list $list.restored"
    )
}

/// Warns about a node's data, or about the reason why it is not known.
pub fn warn_about_answer(node: &str, answer: Result<&[DataInRam], String>, events: &Events) {
    match answer.map(|found| describe_data(node, found)) {
        Ok(None) => {}
        Ok(Some((finding, remedy))) => events.warn(format!("{finding}\n  {remedy}")),
        Err(why) => events.warn(format!("cannot look for data in RAM on {node}: {why}")),
    }
}

/// Returns the finding and its remedy, if there is any data.
pub(crate) fn describe_data(node: &str, found: &[DataInRam]) -> Option<(String, String)> {
    let first = found.first()?;
    let mut finding = format!("{node} has data in RAM, which a reboot loses:");
    for data in found.iter().take(MAX_LISTED) {
        let _ = write!(finding, "\n    {}", describe_entry(data));
    }
    if found.len() > MAX_LISTED {
        let _ = write!(finding, "\n    and {} more", found.len() - MAX_LISTED);
    }
    let remedy = format!(
        "change the recipe and deploy it. If the data may be lost, set `disposable = [\"{}\"]` in [image]",
        Untrusted(&first.path)
    );
    Some((finding, remedy))
}

fn describe_entry(data: &DataInRam) -> String {
    let path = Untrusted(&data.path);
    let example = data.example.as_deref().and_then(|file| {
        let name = file.strip_prefix(&data.path)?.strip_prefix('/')?;
        Some(format!(", such as {}", Untrusted(name)))
    });
    let is_allowed = TreePath::new(&data.path).is_ok_and(|path| can_persist(&path));
    let section = if data.is_directory && is_allowed {
        format!("a [[directory]] with `path = \"{path}\"` and `persist = true`")
    } else {
        "a [[file]], or move it below /var".to_owned()
    };
    let example = example.unwrap_or_default();
    format!("{path} ({}{example}): to keep it, add {section}", data.size)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn suggests_only_sections_that_a_recipe_accepts() {
        let found = DataInRam::parse_list(
            "file 4096 /etc/my app.conf\ndirectory 8192 /etc/systemd\nexample /etc/systemd/system/a.service\n\
             directory 3145728 /opt/app\nexample /opt/app/data/db\n",
        );
        let (finding, remedy) = describe_data("a", &found).unwrap();
        assert_eq!(
            finding.lines().map(str::trim).collect::<Vec<_>>(),
            [
                "a has data in RAM, which a reboot loses:",
                "/opt/app (3 MiB, such as data/db): to keep it, add a [[directory]] with `path = \"/opt/app\"` and \
                 `persist = true`",
                "/etc/systemd (8 KiB, such as system/a.service): to keep it, add a [[file]], or move it below /var",
                "/etc/my app.conf (4 KiB): to keep it, add a [[file]], or move it below /var",
            ]
        );
        assert!(remedy.contains("`disposable = [\"/opt/app\"]`"), "{remedy}");
        assert_eq!(describe_data("a", &[]), None);
    }
}
