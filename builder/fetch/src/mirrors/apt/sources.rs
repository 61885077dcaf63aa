//! Parsers for the two formats of sources.list(5), and for the mirror lists of apt-transport-mirror(1).

/// An enabled source of binary packages.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) struct AptSource {
    pub(super) uri: String,
    pub(super) suites: Vec<String>,
    pub(super) components: Vec<String>,
    /// Keyring paths, fingerprints or an embedded key.
    pub(super) signed_by: Option<String>,
}

/// Parses lines of the form `deb [ option=value … ] uri suite component…`.
pub(super) fn parse_one_line_format(text: &str) -> Vec<AptSource> {
    text.lines().filter_map(parse_line).collect()
}

fn parse_line(line: &str) -> Option<AptSource> {
    let rest = line.split('#').next()?.trim().strip_prefix("deb")?;
    // "deb-src" is a different type.
    if !rest.starts_with([' ', '\t', '[']) {
        return None;
    }
    let (options, rest) = match rest.trim_start().strip_prefix('[') {
        Some(bracketed) => bracketed.split_once(']')?,
        None => ("", rest),
    };
    let mut words = rest.split_whitespace().map(str::to_owned);
    Some(AptSource {
        uri: words.next()?,
        suites: vec![words.next()?],
        components: words.collect(),
        signed_by: options
            .split_whitespace()
            .find_map(|option| option.strip_prefix("signed-by="))
            .map(str::to_owned),
    })
}

/// Parses a deb822 file into one source for each URI.
pub(super) fn parse_deb822(text: &str) -> Vec<AptSource> {
    let mut sources = Vec::new();
    let mut stanza = Stanza::default();
    for line in text.lines().chain([""]) {
        if line.starts_with('#') {
            continue;
        }
        if line.trim().is_empty() {
            sources.extend(std::mem::take(&mut stanza).sources());
        } else if line.starts_with([' ', '\t']) {
            if let Some((_, value)) = stanza.fields.last_mut() {
                value.push_str(line);
            }
        } else if let Some((name, value)) = line.split_once(':') {
            stanza.fields.push((name.trim(), value.to_owned()));
        }
    }
    sources
}

#[derive(Default)]
struct Stanza<'a> {
    fields: Vec<(&'a str, String)>,
}

impl Stanza<'_> {
    fn get(&self, field: &str) -> Option<&str> {
        self.fields
            .iter()
            .find(|(name, _)| name.eq_ignore_ascii_case(field))
            .map(|(_, value)| value.trim())
    }

    fn words(&self, field: &str) -> Vec<String> {
        let value = self.get(field).unwrap_or_default();
        value.split_whitespace().map(str::to_owned).collect()
    }

    fn sources(&self) -> Vec<AptSource> {
        // The spellings of "no" in apt.conf(5); anything else enables the stanza.
        const NO: [&str; 6] = ["no", "false", "without", "off", "disable", "0"];
        let disabled = self
            .get("Enabled")
            .is_some_and(|value| NO.iter().any(|no| value.eq_ignore_ascii_case(no)));
        if disabled || !self.words("Types").iter().any(|kind| kind == "deb") {
            return Vec::new();
        }
        self.words("URIs")
            .into_iter()
            .map(|uri| AptSource {
                uri,
                suites: self.words("Suites"),
                components: self.words("Components"),
                signed_by: self.get("Signed-By").map(str::to_owned),
            })
            .collect()
    }
}

/// Returns the URIs of a mirror list, lowest `priority:` first.
pub(super) fn parse_mirror_list(text: &str) -> Vec<&str> {
    let mut entries: Vec<(u64, &str)> = text
        .lines()
        .filter_map(|line| {
            let mut words = line.split_whitespace();
            let uri = words.next().filter(|uri| !uri.starts_with('#'))?;
            let priority = words.find_map(|word| word.strip_prefix("priority:")?.parse().ok());
            Some((priority.unwrap_or(u64::MAX), uri))
        })
        .collect();
    entries.sort_by_key(|(priority, _)| *priority);
    entries.into_iter().map(|(_, uri)| uri).collect()
}

#[cfg(test)]
mod tests {
    use super::*;
    use proptest::prelude::*;

    fn uris(sources: &[AptSource]) -> Vec<&str> {
        sources.iter().map(|source| source.uri.as_str()).collect()
    }

    #[test]
    fn parses_one_line_format() {
        let sources = parse_one_line_format(
            "\
# deb http://commented.example/debian trixie main
deb http://a.example/debian trixie main contrib # near
deb-src http://src.example/debian trixie main
  deb [ arch=amd64,arm64 signed-by=/usr/share/keyrings/x.gpg ] file:/srv/debian ./
deb\t[trusted=yes]\thttp://b.example/debian trixie
deb [never closed http://c.example/debian
deb
debian http://d.example/debian x
",
        );
        assert_eq!(
            uris(&sources),
            [
                "http://a.example/debian",
                "file:/srv/debian",
                "http://b.example/debian",
            ]
        );
        assert_eq!(sources[0].suites, ["trixie"]);
        assert_eq!(sources[0].components, ["main", "contrib"]);
        assert_eq!(
            sources[1].signed_by.as_deref(),
            Some("/usr/share/keyrings/x.gpg")
        );
    }

    #[test]
    fn parses_deb822_format() {
        let sources = parse_deb822(
            "\
Types: deb deb-src
# a comment within
URIs: http://a.example/debian
 http://b.example/debian
Suites: trixie trixie-updates
Signed-By:
 -----BEGIN PGP PUBLIC KEY BLOCK-----
 .
 URIs: http://not-a-field.example/debian
 -----END PGP PUBLIC KEY BLOCK-----

types: deb-src
URIs: http://src.example/debian

Enabled: no
Types: deb
URIs: http://off.example/debian

Types: deb
Enabled: yes
uris: http://c.example/debian",
        );
        assert_eq!(
            uris(&sources),
            [
                "http://a.example/debian",
                "http://b.example/debian",
                "http://c.example/debian",
            ]
        );
        assert_eq!(sources[1].suites, ["trixie", "trixie-updates"]);
        assert_eq!(sources[2].signed_by, None);
    }

    #[test]
    fn mirror_lists_are_sorted_by_priority() {
        let text = "# near\nhttp://c/debian\n\nhttp://b/debian\tarch:all priority:2\nhttp://a/debian\tpriority:1\n";
        assert_eq!(
            parse_mirror_list(text),
            ["http://a/debian", "http://b/debian", "http://c/debian"]
        );
    }

    proptest! {
        #[test]
        fn parsing_never_panics(text in "(?s).*") {
            for AptSource { uri, .. } in parse_one_line_format(&text).into_iter().chain(parse_deb822(&text)) {
                prop_assert!(!uri.is_empty() && !uri.contains(char::is_whitespace));
            }
        }
    }
}
