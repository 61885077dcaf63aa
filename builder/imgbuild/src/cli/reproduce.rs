//! `imgbuild reproduce`: rebuilds etcd the way upstream does and compares it with upstream's
//! release.

use super::args::GlobalArgs;
use crate::failure::Result;
use crate::messages::Message;
use crate::messages::release::{BuiltOtherwise, Program, Reproduce};
use crate::terminal::{Terminal, render_table};
use imgbuild_base::{Arch, Failure};
use imgbuild_engine::checks::reproduce::{self, ReproductionReport};
use imgbuild_engine::project::Project;
use imgbuild_engine::resources::Resources;
use imgbuild_etcd::reproduce::BinaryComparison;
use imgbuild_golang::BuildDifference;
use imgbuild_golang::repository::Commit;

/// Runs `imgbuild reproduce`.
pub(crate) fn reproduce(terminal: &Terminal, global: &GlobalArgs, name: &str) -> Result<()> {
    let events = terminal.events();
    let project = Project::find(name)?;
    let lock = project.matching_lock()?;
    let resources = Resources::new(&global.resource_options()?, &project.recipe, None, &events)?;
    // Upstream has no release for armhf.
    let released = project
        .recipe
        .archs()
        .into_iter()
        .find(|arch| *arch != Arch::Armhf);
    let arch = released.unwrap_or(Arch::Armhf);
    let done = reproduce::reproduce(&lock, arch, &resources, &events)
        .map_err(|error| error.while_doing("comparing with upstream's release"))?;
    terminal.print_json(&Message::Reproduce(to_message(&done)));
    terminal.print_result(&format_report(&done));
    if done.is_identical() {
        return Ok(());
    }
    let differing: Vec<&str> = done
        .programs
        .iter()
        .filter(|one| one.place.is_some())
        .map(|one| one.name)
        .collect();
    let error = Failure::Difference.error(format!(
        "{} of {} cannot be reproduced from upstream's source",
        differing.join(", "),
        done.archive.0
    ));
    Err(error.hint("the differences are listed above; --json has all of them"))
}

fn to_message(done: &ReproductionReport) -> Reproduce {
    Reproduce {
        version: done.version.to_string(),
        archive: done.archive.0.clone(),
        sha256: done.archive.1.to_string(),
        go: done.upstream.go.to_string(),
        commit: upstream_commit(done).map(str::to_owned),
        flags: done.upstream.flags(),
        identical: done.is_identical(),
        limits: done.upstream.limitations(),
        programs: done.programs.iter().map(program_message).collect(),
    }
}

fn upstream_commit(done: &ReproductionReport) -> Option<&str> {
    done.upstream.commit.as_ref().map(Commit::revision)
}

fn format_report(done: &ReproductionReport) -> String {
    let rows: Vec<Vec<String>> = done
        .programs
        .iter()
        .map(|one| {
            let (outcome, first) = match &one.place {
                None => ("identical", String::new()),
                Some(place) => (
                    "different",
                    format!(
                        "starting at byte {}, {}",
                        place.offset,
                        place.section.as_deref().unwrap_or("outside all sections")
                    ),
                ),
            };
            let name = one.name.to_owned();
            vec![name, outcome.to_owned(), one.upstream.to_string(), first]
        })
        .collect();
    let (go, commit) = (done.upstream.go, upstream_commit(done).unwrap_or("unknown"));
    let mut text = format!(
        "{}: Go {go}, commit {commit}\n  go build {}\n\n{}",
        done.archive.0,
        done.upstream.flags().join(" "),
        render_table(&["program", "", "upstream's sha256", ""], &rows)
    );
    for one in &done.programs {
        text.push_str(&describe_differences(one));
    }
    text
}

/// Describes the known differences for one binary, one per line.
fn describe_differences(one: &BinaryComparison) -> String {
    let Some(place) = &one.place else {
        return String::new();
    };
    let mut lines = format!("\n{}: {} differ", one.name, place.sections.join(", "));
    for BuildDifference {
        what,
        first,
        second,
    } in &one.differences
    {
        let shown = |value: &Option<String>| value.clone().unwrap_or_else(|| "none".to_owned());
        let (first, second) = (shown(first), shown(second));
        lines.push_str(&format!("\n  {what}: {first}, here {second}"));
    }
    if one.differences.is_empty() {
        lines.push_str("\n  both record the same build settings");
    }
    lines
}

fn program_message(one: &BinaryComparison) -> Program {
    let place = one.place.clone();
    Program {
        name: one.name.to_owned(),
        identical: place.is_none(),
        upstream_sha256: one.upstream.to_string(),
        sha256: one.here.to_string(),
        offset: place.as_ref().map(|place| place.offset),
        section: place.as_ref().and_then(|place| place.section.clone()),
        sections: place.map_or_default(|place| place.sections),
        differences: one
            .differences
            .iter()
            .cloned()
            .map(|one| BuiltOtherwise {
                what: one.what,
                upstream: one.first,
                here: one.second,
            })
            .collect(),
    }
}
