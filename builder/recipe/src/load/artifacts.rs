//! Reads the sections of all artifacts, and assigns them to their nodes.

use super::declaration::ArtifactDeclaration;
use super::selection::{NodeSelection, node_names};
use super::{container_image, download, program};
use crate::checker::{Located, Reported, Table, TablesKey, error_at};
use crate::error::closest_match;
use crate::keys;
use crate::keys::artifact::{NAME, NODES};
use crate::resolved::{Artifact, ArtifactPlace, ArtifactSource, ImageOrigin, Node};
use crate::values::ArtifactName;
use imgbuild_base::{Arch, NodeName};
use std::collections::BTreeMap;

type SectionReader = fn(&Table<'_>, Arch) -> Result<ArtifactDeclaration, Reported>;

static KINDS: &[(&TablesKey, SectionReader)] = &[
    (&keys::DOWNLOAD, download::read),
    (&keys::PROGRAM, program::read),
    (&keys::CONTAINER_IMAGE, container_image::read),
];

pub(crate) struct ArtifactSection<'a> {
    table: Table<'a>,
    pub(crate) name: Located<ArtifactName>,
    nodes: NodeSelection,
    pub(crate) declaration: ArtifactDeclaration,
}

pub(crate) fn read<'a>(root: &Table<'a>, arch: Arch) -> Result<Vec<ArtifactSection<'a>>, Reported> {
    let known = node_names(root);
    let mut sections = Vec::new();
    for (key, reader) in KINDS {
        match root.sections(key) {
            Ok(tables) => {
                sections.extend(
                    tables
                        .into_iter()
                        .map(|table| read_section(table, *reader, arch, known.as_deref())),
                );
            }
            Err(reported) => sections.push(Err(reported)),
        }
    }
    let mut sections: Vec<_> = sections.into_iter().collect::<Result<_, _>>()?;
    link_programs(&mut sections)?;
    Ok(sections)
}

/// Finds the program of each container image that is made from one.
fn link_programs(sections: &mut [ArtifactSection<'_>]) -> Result<(), Reported> {
    let programs: Vec<(ArtifactName, bool)> = sections
        .iter()
        .filter(|it| !matches!(it.declaration.source, ArtifactSource::ContainerImage(_)))
        .map(|it| (it.name.value.clone(), it.declaration.source.is_local()))
        .collect();
    let mut checked = Ok(());
    for section in sections {
        let ArtifactSource::ContainerImage(image) = &mut section.declaration.source else {
            continue;
        };
        let ImageOrigin::Program { name, is_local } = &mut image.origin else {
            continue;
        };
        if let Some((_, local)) = programs.iter().find(|(known, _)| known == name) {
            *is_local = *local;
            continue;
        }
        let names = programs.iter().map(|(name, _)| name.as_str());
        let help = match closest_match(name.as_str(), names) {
            Some(near) => format!("did you mean \"{near}\"?"),
            None => format!("add a [[program]] named {name}"),
        };
        let table = &section.table;
        let span = table.span_of(&keys::container_image::PROGRAM);
        let message = format!("`container_image.program`: there is no program {name}");
        let unknown = error_at(span.unwrap_or(table.span()), message).label("unknown program");
        checked = Err(table.checker().report(unknown.help(help)));
    }
    checked
}

fn read_section<'a>(
    table: Table<'a>,
    reader: SectionReader,
    arch: Arch,
    known: Option<&[NodeName]>,
) -> Result<ArtifactSection<'a>, Reported> {
    // A kind may use `name` for something else.
    let has_name = table
        .present_keys()
        .any(|(key, _)| std::ptr::eq(key, &NAME.spec));
    let name = if has_name {
        table.get_optional(&NAME)
    } else {
        Ok(None)
    };
    let nodes = NodeSelection::read(&table, &NODES, known);
    let declaration = reader(&table, arch)?;
    let default = || Located::by_default(declaration.default_name.clone(), table.span());
    Ok(ArtifactSection {
        name: name?.unwrap_or_else(default),
        nodes: nodes?,
        declaration,
        table,
    })
}

/// Adds each artifact to the nodes that get it, as it was read for their architecture.
pub(super) fn assign_to_nodes(
    by_arch: &[(Arch, Vec<ArtifactSection<'_>>)],
    nodes: &mut [Node],
) -> Result<(), Reported> {
    let mut checked = check_checksums(by_arch, nodes);
    for (arch, sections) in by_arch {
        let mut own: Vec<&mut Node> = nodes
            .iter_mut()
            .filter(|node| node.machine().arch == *arch)
            .collect();
        checked = checked.and(assign_sections(sections, &mut own));
    }
    checked
}

/// Rejects a download that has one checksum for the files of two architectures.
fn check_checksums(
    by_arch: &[(Arch, Vec<ArtifactSection<'_>>)],
    nodes: &[Node],
) -> Result<(), Reported> {
    let mut first_use = BTreeMap::new();
    let mut checked = Ok(());
    for (arch, sections) in by_arch {
        for (index, section) in sections.iter().enumerate() {
            let is_user =
                |node: &Node| node.machine().arch == *arch && section.nodes.contains(&node.name);
            let (ArtifactSource::Download(download), Some(place)) = (
                &section.declaration.source,
                section.declaration.locate(&ArtifactPlace::Checksum),
            ) else {
                continue;
            };
            if !nodes.iter().any(is_user) {
                continue;
            }
            let (other, url) = *first_use.entry(index).or_insert((*arch, &download.url));
            if *url != download.url {
                let message = format!(
                    "`{}` cannot match the files for both {other} and {arch}",
                    place.key
                );
                checked = Err(section.table.checker().report(
                    error_at(place.span.clone(), message)
                        .label("the checksum of one file")
                        .help("write a section with `nodes` for each architecture, or remove it: the lock pins both files"),
                ));
            }
        }
    }
    checked
}

fn assign_sections(
    sections: &[ArtifactSection<'_>],
    nodes: &mut [&mut Node],
) -> Result<(), Reported> {
    let mut checked = Ok(());
    for (index, section) in sections.iter().enumerate() {
        checked = checked.and(check_name(section, &sections[..index], nodes));
    }
    for node in nodes {
        let own = sections
            .iter()
            .filter(|section| section.nodes.contains(&node.name));
        node.system.artifacts = own
            .map(|section| Artifact {
                name: section.name.value.clone(),
                source: section.declaration.source.clone(),
            })
            .collect();
    }
    checked
}

fn check_name(
    section: &ArtifactSection<'_>,
    earlier: &[ArtifactSection<'_>],
    nodes: &[&mut Node],
) -> Result<(), Reported> {
    let name = &section.name;
    for first in earlier
        .iter()
        .filter(|first| first.name.value == name.value)
    {
        let has_both = |node: &&&mut Node| {
            first.nodes.contains(&node.name) && section.nodes.contains(&node.name)
        };
        if let Some(node) = nodes.iter().find(has_both) {
            return Err(section.table.report_duplicate(
                format!("two sections for {} are named {}", node.name, name.value),
                name.span.clone(),
                first.name.span.clone(),
                "set a different `name` in one of them",
            ));
        }
    }
    Ok(())
}
