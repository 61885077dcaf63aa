//! Reads `[[unit]]` and `[[node.unit]]`.

use super::files::read_content;
use super::selection::NodeSelection;
use crate::checker::{Located, Reported, Table, error_at};
use crate::keys::file::{NODES, PUBLIC};
use crate::keys::unit as keys;
use crate::resolved::{ContentSource, StartMode, UnitAction, UnitChange};
use crate::values::{DropInName, UnitName};
use imgbuild_base::NodeName;
use imgbuild_systemd::{Install, UnitFile, check};
use std::ops::Range;

/// Essential units that imgbuild writes.
const OWNED: [&str; 5] = [
    "etcd.service",
    "var.mount",
    "imgbuild-report.service",
    "imgbuild-shell@.service",
    "systemd-networkd.service",
];

const EXAMPLE: &str = "for example \"\"\"\\n[Unit]\\nDescription=What it is\\n[Service]\\n\
                       ExecStart=/usr/bin/true\\n[Install]\\nWantedBy=multi-user.target\\n\"\"\"";

/// Whether two entries refer to the same unit or drop-in, so that one replaces the other.
pub(super) fn have_same_target(one: &UnitChange, other: &UnitChange) -> bool {
    one.name == other.name && drop_in(one) == drop_in(other)
}

fn drop_in(unit: &UnitChange) -> Option<&DropInName> {
    match &unit.action {
        UnitAction::DropIn { name, .. } => Some(name),
        _ => None,
    }
}

/// Reads the unit sections, rejecting duplicates.
pub(super) fn read(
    tables: &[Table<'_>],
    known: Option<&[NodeName]>,
) -> Result<Vec<(UnitChange, NodeSelection)>, Reported> {
    let mut seen: Vec<(UnitChange, NodeSelection, Range<usize>)> = Vec::new();
    let read: Vec<Result<(), Reported>> = tables
        .iter()
        .map(|table| {
            let nodes = NodeSelection::read(table, &NODES, known);
            let ((unit, span), nodes) = (read_unit(table)?, nodes?);
            let first = seen
                .iter()
                .find(|(first, its, _)| have_same_target(first, &unit) && its.overlaps(&nodes));
            if let Some((.., first)) = first {
                let what = match drop_in(&unit) {
                    Some(name) => format!("two drop-ins named {name} for {}", unit.name),
                    None => format!("two units named {}", unit.name),
                };
                let message = format!("`{}`: there are {what}", table.key_path(&keys::NAME));
                return Err(table.checker().report(
                    error_at(span, message)
                        .label("again")
                        .also(first.clone(), "first here")
                        .help("remove one of them"),
                ));
            }
            seen.push((unit, nodes, span));
            Ok(())
        })
        .collect();
    read.into_iter().collect::<Result<Vec<()>, Reported>>()?;
    Ok(seen
        .into_iter()
        .map(|(unit, nodes, _)| (unit, nodes))
        .collect())
}

/// The unresolved keys of one section.
struct UnitKeys {
    name: Located<UnitName>,
    content: Option<Located<ContentSource>>,
    drop_in: Option<Located<DropInName>>,
    enable: Option<Located<bool>>,
    wanted_by: Option<Located<Vec<Located<UnitName>>>>,
    mask: Located<bool>,
    replace: Located<bool>,
}

fn read_unit(table: &Table<'_>) -> Result<(UnitChange, Range<usize>), Reported> {
    let name = table.get(&keys::NAME);
    let content = read_content(table);
    let drop_in = table.get_optional(&keys::DROP_IN);
    let enable = table.get_optional(&keys::ENABLE);
    let wanted_by = table.get_optional(&keys::WANTED_BY);
    let mask = table.get(&keys::MASK);
    let replace = table.get(&keys::REPLACE);
    let public = table.get(&PUBLIC);
    let written = UnitKeys {
        name: name?,
        content: content?,
        drop_in: drop_in?,
        enable: enable?,
        wanted_by: wanted_by?,
        mask: mask?,
        replace: replace?,
    };
    let span = written.name.span.clone();
    let action = resolve_action(table, &written)?;
    let name = written.name.value;
    let public = public?.value;
    Ok((
        UnitChange {
            name,
            action,
            public,
        },
        span,
    ))
}

fn resolve_action(table: &Table<'_>, written: &UnitKeys) -> Result<UnitAction, Reported> {
    let name = &written.name.value;
    let refuse = |span: &Range<usize>, message: String, label: &str, help: &str| {
        let found = error_at(span.clone(), message).label(label).help(help);
        Err(table.checker().report(found))
    };
    let starts = written
        .enable
        .as_ref()
        .map(|found| &found.span)
        .or(written.wanted_by.as_ref().map(|found| &found.span));
    let owned = OWNED.contains(&name.as_str());
    if owned && written.drop_in.is_none() {
        return refuse(
            &written.name.span,
            format!(
                "`{}`: {name} is managed by imgbuild",
                table.key_path(&keys::NAME)
            ),
            "always enabled by imgbuild",
            "to change it, add a drop-in: drop_in = \"NAME\" and content = \"...\"",
        );
    }
    if written.replace.value && (written.content.is_none() || written.drop_in.is_some()) {
        return refuse(
            &written.replace.span,
            format!(
                "`{}` is only for a unit that this section creates",
                table.key_path(&keys::REPLACE)
            ),
            "nothing to replace",
            "remove it, or set the unit's content with `content` or `source`",
        );
    }
    if written.mask.value {
        let other = written
            .content
            .as_ref()
            .map(|found| &found.span)
            .or(written.drop_in.as_ref().map(|found| &found.span));
        return match other.or(starts) {
            None => Ok(UnitAction::Mask),
            Some(span) => refuse(
                span,
                format!(
                    "`{}` cannot be combined with other keys",
                    table.key_path(&keys::MASK)
                ),
                "the unit is masked",
                "remove one of them",
            ),
        };
    }
    match (&written.content, &written.drop_in) {
        (Some(content), Some(drop_in)) => {
            if let Some(span) = starts {
                return refuse(
                    span,
                    format!("{name} cannot be enabled in the section for its drop-in"),
                    "starts the unit, not the drop-in",
                    "add another [[unit]] with the name and `enable = true`",
                );
            }
            check_text(table, name, content, false)?;
            Ok(UnitAction::DropIn {
                name: drop_in.value.clone(),
                content: content.value.clone(),
            })
        }
        (None, Some(drop_in)) => refuse(
            &drop_in.span,
            format!("`{}` has no content", table.key_path(&keys::DROP_IN)),
            "needs content",
            "add `content = \"...\"` or `source = \"FILE\"`",
        ),
        (Some(content), None) => {
            check_text(table, name, content, true)?;
            Ok(UnitAction::Write {
                content: content.value.clone(),
                replace: written.replace.value,
                start: resolve_start(table, written)?,
            })
        }
        (None, None) => match resolve_start(table, written)? {
            StartMode::Never if written.enable.is_some() => Ok(UnitAction::Disable),
            StartMode::Never => refuse(
                &written.name.span,
                format!("the section for the unit {name} has no settings"),
                "has no effect",
                "add `content` or `source` to create it, `enable = true` or `enable = false` to \
                 enable or disable a package's unit, or `mask = true` to mask it",
            ),
            start => Ok(UnitAction::Enable { start }),
        },
    }
}

/// Checks inline content. Content from a source file is checked at build time.
fn check_text(
    table: &Table<'_>,
    name: &UnitName,
    content: &Located<ContentSource>,
    whole: bool,
) -> Result<(), Reported> {
    let ContentSource::Text(text) = &content.value else {
        return Ok(());
    };
    check(name, text, whole).map_err(|why| {
        table.checker().report(
            error_at(
                content.span.clone(),
                format!("`{}`: {why}", table.key_path(&keys::CONTENT)),
            )
            .label("would not work on the node")
            .help(why.instead.unwrap_or_else(|| EXAMPLE.to_owned())),
        )
    })
}

fn resolve_start(table: &Table<'_>, written: &UnitKeys) -> Result<StartMode, Reported> {
    let name = &written.name.value;
    let install = match written.content.as_ref().map(|found| &found.value) {
        Some(ContentSource::Text(text)) => Some(Install::of(&UnitFile::parse(text))),
        _ => None,
    };
    match (&written.enable, &written.wanted_by) {
        (Some(Located { value: false, .. }) | None, None) => Ok(StartMode::Never),
        (Some(off), Some(by)) if !off.value => Err(table.checker().report(
            error_at(
                off.span.clone(),
                format!(
                    "`{}` is false, but `wanted_by` is set",
                    table.key_path(&keys::ENABLE)
                ),
            )
            .label("disabled here")
            .also(by.span.clone(), "wanted by these")
            .help("remove one of them"),
        )),
        (_, Some(by)) if by.value.is_empty() => Err(table.checker().report(
            error_at(
                by.span.clone(),
                format!("`{}` is empty", table.key_path(&keys::WANTED_BY)),
            )
            .label("nothing would start the unit")
            .help("for example [\"multi-user.target\"], or remove it"),
        )),
        (_, Some(by)) if name.is_template() => {
            Err(report_missing_instance(table, written, &by.span))
        }
        (_, Some(by)) => Ok(StartMode::WantedBy(
            by.value.iter().map(|found| found.value.clone()).collect(),
        )),
        (Some(enable), None) => match install {
            Some(None) => Err(table.checker().report(
                error_at(
                    enable.span.clone(),
                    format!("{name} cannot be enabled: it has no [Install] section"),
                )
                .label("needs an [Install] section")
                .also(
                    written
                        .content
                        .as_ref()
                        .map_or(enable.span.clone(), |found| found.span.clone()),
                    "without [Install]",
                )
                .help(
                    "add \"[Install]\" and \"WantedBy=multi-user.target\" to the text, or \
                     `wanted_by = [\"multi-user.target\"]` to the section",
                ),
            )),
            Some(Some(install)) if name.is_template() && !install.has_default_instance() => {
                Err(report_missing_instance(table, written, &enable.span))
            }
            Some(Some(install)) => match install.links(name.as_str()) {
                Ok(_) => Ok(StartMode::Install),
                Err(why) => {
                    let message = format!("`{}`: {why}", table.key_path(&keys::ENABLE));
                    Err(table.checker().report(
                        error_at(enable.span.clone(), message)
                            .label("cannot be enabled")
                            .help("fix the unit, or set `wanted_by`"),
                    ))
                }
            },
            None => Ok(StartMode::Install),
        },
    }
}

fn report_missing_instance(table: &Table<'_>, written: &UnitKeys, span: &Range<usize>) -> Reported {
    let name = &written.name.value;
    let instance = name.as_str().replacen('@', "@one", 1);
    table.checker().report(
        error_at(
            span.clone(),
            format!("{name} is a template: only an instance of it can be started"),
        )
        .label("needs an instance name")
        .help(format!(
            "add another [[unit]] with `name = \"{instance}\"` and `enable = true`"
        )),
    )
}
