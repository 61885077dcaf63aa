//! Reads `[[download]]`.

use super::declaration::{ArtifactDeclaration, PlaceSpan};
use super::files::check_destination;
use crate::checker::{KeyDeclaration, Located, LocatedPair, Reported, Table, error_at};
use crate::error::closest_match;
use crate::keys::download::{self as keys, Destination};
use crate::keys::texts::FilePath;
use crate::resolved::{ArtifactPlace, ArtifactSource, Download, Extraction, Placement};
use crate::values::{ArtifactName, DownloadUrl, MemberName, UrlWord};
use imgbuild_base::{Arch, TreePath};
use std::ops::Range;

const COMPRESSED: [&str; 4] = [".gz", ".xz", ".zst", ".bz2"];
const ARCHIVES: [&str; 7] = [".tar", ".tgz", ".txz", ".tzst", ".tbz2", ".tbz", ".zip"];

pub(super) fn read(table: &Table<'_>, arch: Arch) -> Result<ArtifactDeclaration, Reported> {
    let url = table.get(&keys::URL);
    let version = table.get_optional(&keys::VERSION);
    let arch_names = table.get_optional(&keys::ARCH);
    let sha256 = table.get_optional(&keys::SHA256);
    let path = table.get_optional(&keys::PATH);
    let extract = table.get_optional(&keys::EXTRACT);
    let mode = table.get_optional(&keys::MODE);

    let version = version?.map(|found| found.value);
    let arch_names = arch_names?.map_or_default(|found| found.value);
    let arch_name = arch_names.iter().find(|(name, _)| name.value == arch);
    let placeholders = Placeholders {
        table,
        arch,
        arch_name: arch_name.map_or(arch.debian(), |(_, word)| word.value.0.as_str()),
        version: version.as_ref(),
    };
    let written = url?;
    let url = placeholders.expand(&keys::URL, written.value.as_str(), &written.span)?;
    let url: DownloadUrl = url
        .parse()
        .map_err(|why| table.report_error(&format!("{why}")))?;
    let mut places = vec![PlaceSpan::new(
        ArtifactPlace::Source,
        table,
        &keys::URL,
        &written,
    )];
    let sha256 = sha256?;
    if let Some(found) = &sha256 {
        places.push(PlaceSpan::new(
            ArtifactPlace::Checksum,
            table,
            &keys::SHA256,
            found,
        ));
    }

    let placement = match (path?, extract?) {
        (Some(path), None) => {
            let place = ArtifactPlace::Path(path.value.0.clone());
            places.push(PlaceSpan::new(place, table, &keys::PATH, &path));
            single_file(table, &url, path)?
        }
        (None, Some(extract)) if !extract.value.is_empty() => {
            let all: Vec<_> = extract
                .value
                .iter()
                .map(|pair| read_extraction(&placeholders, pair, &mut places))
                .collect();
            Placement::Extract(all.into_iter().collect::<Result<_, _>>()?)
        }
        (Some(path), Some(extract)) => {
            let message = "`download.path` and `download.extract` cannot be combined";
            return Err(table.checker().report(
                error_at(extract.span, message)
                    .label("for an archive")
                    .also(path.span, "for a single file")
                    .help("remove one of them"),
            ));
        }
        (None, _) => {
            let message = "a download needs `path`, or `extract` with at least one member";
            return Err(table.checker().report(
                error_at(table.span(), message)
                    .label("has no destination")
                    .help(
                        "add `path = \"/usr/local/bin/NAME\"` for a single file, or \
                     `extract = { NAME = \"/usr/local/bin/NAME\" }` for an archive",
                    ),
            ));
        }
    };
    Ok(ArtifactDeclaration {
        default_name: default_name(&placement, &url),
        source: ArtifactSource::Download(Download {
            url,
            written_url: written.value,
            version,
            sha256: sha256.map(|found| found.value.0),
            placement,
            mode: mode?.map(|found| found.value),
        }),
        places,
    })
}

/// Returns a name that stays the same from one version to the next.
fn default_name(placement: &Placement, url: &DownloadUrl) -> ArtifactName {
    let first = match placement {
        Placement::Path(path) | Placement::Decompress(path) => {
            return ArtifactName::derive_from(path.name());
        }
        // The smallest, because a release's recipe does not keep the order of the members.
        Placement::Extract(all) => all.iter().min_by_key(|one| (&one.to, &one.member)),
    };
    let is_common = |name: &str| {
        [
            "bin", "sbin", "lib", "libexec", "share", "local", "usr", "opt", "etc",
        ]
        .contains(&name)
    };
    match first {
        Some(first) if !is_common(first.to.name()) => ArtifactName::derive_from(first.to.name()),
        _ => {
            let words = url.file_name().split(['-', '_', '.']);
            let is_name = |word: &&str| {
                let number = word.trim_prefix('v');
                *word != "linux" && !number.starts_with(|c: char| c.is_ascii_digit())
            };
            let stem = |word: &&str| is_name(word) && !ARCHIVES.contains(&&*format!(".{word}"));
            ArtifactName::derive_from(&words.take_while(stem).collect::<Vec<_>>().join("-"))
        }
    }
}

fn single_file(
    table: &Table<'_>,
    url: &DownloadUrl,
    found: Located<FilePath>,
) -> Result<Placement, Reported> {
    let FilePath(path) = found.value;
    check_destination(table, &keys::PATH, &path, &found.span)?;
    let file = url.file_name();
    let plain = COMPRESSED
        .iter()
        .find_map(|suffix| file.strip_suffix(suffix));
    let has_suffix = |name: &str, all: &[&str]| all.iter().any(|suffix| name.ends_with(suffix));
    if has_suffix(plain.unwrap_or(file), &ARCHIVES) && !path.name().contains('.') {
        let message = format!("`{}`: {file} is an archive", table.key_path(&keys::PATH));
        return Err(table.checker().report(
            error_at(found.span, message)
                .label("would not be unpacked")
                .help(format!(
                    "replace it with `extract = {{ \"{}\" = \"{}\" }}`, or end the path with the \
                 archive's suffix",
                    path.name(),
                    path.absolute()
                )),
        ));
    }
    let stays_packed =
        has_suffix(path.name(), &COMPRESSED) || has_suffix(path.name(), &ARCHIVES[1..]);
    Ok(if plain.is_some() && !stays_packed {
        Placement::Decompress(path)
    } else {
        Placement::Path(path)
    })
}

fn read_extraction(
    placeholders: &Placeholders<'_>,
    (name, to): &LocatedPair<MemberName, Destination>,
    places: &mut Vec<PlaceSpan>,
) -> Result<Extraction, Reported> {
    let table = placeholders.table;
    let member = placeholders.expand(&keys::EXTRACT, &name.value.0, &name.span);
    check_destination(table, &keys::EXTRACT, &to.value.path, &to.span)?;
    let member = TreePath::new(&member?).ok();
    if let Some(member) = &member {
        let place = ArtifactPlace::Member(member.clone());
        places.push(PlaceSpan::new(place, table, &keys::EXTRACT, name));
    }
    let place = ArtifactPlace::Path(to.value.path.clone());
    places.push(PlaceSpan::new(place, table, &keys::EXTRACT, to));
    Ok(Extraction {
        member,
        to: to.value.path.clone(),
        is_directory: to.value.is_directory,
    })
}

/// The values of a section's placeholders.
struct Placeholders<'a> {
    table: &'a Table<'a>,
    arch: Arch,
    arch_name: &'a str,
    version: Option<&'a UrlWord>,
}

impl Placeholders<'_> {
    const NAMES: [&'static str; 4] = ["version", "arch", "goarch", "machine"];

    fn value(&self, name: &str) -> Option<&str> {
        match (name, self.arch) {
            ("version", _) => self.version.map(UrlWord::as_str),
            ("arch", _) => Some(self.arch_name),
            ("goarch", arch) => Some(arch.goarch()),
            ("machine", Arch::Amd64) => Some("x86_64"),
            ("machine", Arch::Arm64) => Some("aarch64"),
            ("machine", Arch::Armhf) => Some("armv7l"),
            _ => None,
        }
    }

    fn expand(
        &self,
        key: &'static dyn KeyDeclaration,
        text: &str,
        span: &Range<usize>,
    ) -> Result<String, Reported> {
        let refuse = |problem: String, help: String| {
            let message = format!("`{}`: {problem}", self.table.key_path(key));
            let wrong = error_at(span.clone(), message).label("cannot be expanded");
            self.table.checker().report(wrong.help(help))
        };
        let all = || "use {version}, {arch}, {goarch} or {machine}".to_owned();
        let (mut filled, mut rest) = (String::new(), text);
        while let Some((before, after)) = rest.split_once('{') {
            let Some((name, after)) = after.split_once('}') else {
                return Err(refuse("`{` has no matching `}`".to_owned(), all()));
            };
            if before.ends_with('$') {
                let problem = format!("${{{name}}} is a shell variable");
                return Err(refuse(problem, format!("remove the `$`, and {}", all())));
            }
            let value = self
                .value(name)
                .ok_or_else(|| match closest_match(name, Self::NAMES) {
                    Some(near) if near == name => refuse(
                        "{version} has no value".to_owned(),
                        "add `version = \"1.0.0\"` to this section".to_owned(),
                    ),
                    near => refuse(
                        format!("unknown placeholder {{{name}}}"),
                        near.map_or_else(all, |near| format!("did you mean {{{near}}}?")),
                    ),
                })?;
            filled.extend([before, value]);
            rest = after;
        }
        Ok(filled + rest)
    }
}
