//! Explains why a release does not have the results that a recipe needs.

use crate::signed_release::SignedRelease;
use imgbuild_attest::Manifest;
use imgbuild_attest::manifest::Builder;
use imgbuild_base::{AnyError, Untrusted};
use imgbuild_engine::lock::Lock;
use imgbuild_engine::lock::diff::{LockChange, diff};
use imgbuild_engine::project::request::BuildRequest;
use imgbuild_recipe::public_recipe;
use similar::{ChangeTag, TextDiff};

/// The number of packages, and of settings, that are listed.
const MOST_LINES: usize = 12;

/// Returns one line for each difference between the request and the release.
pub(crate) fn list(
    request: &BuildRequest,
    release: &SignedRelease<'_>,
    manifest: &Manifest,
) -> Result<Vec<String>, AnyError> {
    let recipe = &release.read_text(&manifest.recipe)?;
    let lock = &release.read_text(&manifest.lock)?;
    let mut lines = Vec::new();
    let (theirs, ours) = (&manifest.builder.version, Builder::this().version);
    if *theirs != ours || manifest.results.is_empty() {
        lines.push(format!(
            "it was made by imgbuild {theirs}, and this is {ours}"
        ));
    }
    if let Ok(lock) = Lock::parse(lock, manifest.lock.path.as_str(), "") {
        lines.extend(shorten(compare_locks(&lock, &request.lock)));
        let fixed = Some(manifest.epoch).filter(|time| *time != lock.epoch);
        if fixed != request.times.shared {
            lines.push(match fixed {
                Some(time) => format!("it was built with SOURCE_DATE_EPOCH={time}"),
                None => "it was built without SOURCE_DATE_EPOCH".to_owned(),
            });
        }
    }
    let project = &request.project;
    if let Ok(own) = public_recipe(project.text(), &project.recipe) {
        let mut settings = compare_settings(recipe, &own);
        if project.recipe.followed_release().is_some() {
            settings.retain(|line| !is_of_site(line));
        }
        lines.extend(shorten(settings));
    }
    if lines.is_empty() {
        lines.push(
            "its packages and settings are the same, so a public file, a program's source, an ID in \
             the lock or the build of imgbuild differs"
                .to_owned(),
        );
    }
    Ok((lines.iter().map(|line| Untrusted(line).to_string())).collect())
}

/// Whether this difference is expected between a site and the release that it follows.
fn is_of_site(line: &str) -> bool {
    let own = ["[[node]]", "name =", "address =", "member =", "nodes ="];
    let setting = line.split_once(": ").map_or(line, |(_, setting)| setting);
    own.iter().any(|start| setting.starts_with(start))
}

fn compare_locks(released: &Lock, own: &Lock) -> Vec<String> {
    let describe = |change: LockChange| {
        let [old, new] =
            [change.old, change.new].map(|version| version.unwrap_or_else(|| "none".to_owned()));
        format!("{}: {old} in the release, {new} in the lock", change.what)
    };
    let changes = diff(Some(released), own);
    changes.into_iter().map(describe).collect()
}

fn compare_settings(released: &str, own: &str) -> Vec<String> {
    let diff = TextDiff::from_lines(released, own);
    let lines = diff.iter_all_changes().filter_map(|change| {
        let side = match change.tag() {
            ChangeTag::Equal => return None,
            ChangeTag::Delete => "release",
            ChangeTag::Insert => "recipe",
        };
        // A private section appears with placeholders if it has an effect on the shared layers.
        let line = change.value().trim();
        let is_filler = line.is_empty() || line.contains("placeholder") || line.ends_with("\"\"");
        (!is_filler).then(|| format!("only in the {side}: {line}"))
    });
    lines.collect()
}

fn shorten(mut lines: Vec<String>) -> Vec<String> {
    let more = lines.len().saturating_sub(MOST_LINES);
    lines.truncate(MOST_LINES);
    lines.extend((more > 0).then(|| format!("and {more} more")));
    lines
}
