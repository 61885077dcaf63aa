//! Names of container images.

use super::{ValueError, value_error};
use imgbuild_base::Digest;
use imgbuild_formats::oci::ImageReference;
use serde::{Serialize, Serializer};
use std::fmt;
use std::str::FromStr;

/// An image's registry, repository and tag, and optionally the digest that the tag must have.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct ImageName {
    pub reference: ImageReference,
    pub digest: Option<Digest>,
}

impl ImageName {
    /// Expands a short name such as `nginx` in the way that docker does.
    pub(crate) fn expand_short_name(text: &str) -> Option<String> {
        let text = text.trim().trim_start_matches("docker://");
        let (name, digest) = text.split_at(text.find('@').unwrap_or(text.len()));
        let (host, path) = match name.split_once('/') {
            Some((host, path)) if host == "localhost" || host.contains(['.', ':']) => (host, path),
            _ => ("docker.io", name),
        };
        let is_official = host == "docker.io" && !path.contains('/');
        let library = if is_official { "library/" } else { "" };
        let tag = if path.contains(':') { "" } else { ":latest" };
        let expanded = format!("{host}/{library}{path}{tag}{digest}");
        expanded.parse::<Self>().is_ok().then_some(expanded)
    }
}

impl FromStr for ImageName {
    type Err = ValueError;

    fn from_str(text: &str) -> Result<Self, ValueError> {
        let invalid = || value_error(text, "an image name: expected REGISTRY/REPOSITORY:TAG");
        let (name, digest) = match text.split_once("@sha256:") {
            Some((name, hex)) => (name, Some(hex.parse().map_err(|_| invalid())?)),
            None => (text, None),
        };
        let reference: ImageReference = name.parse().map_err(|_| invalid())?;
        // Engines would look for it below `library/`.
        if matches!(reference.parts(), ("docker.io", repository, _) if !repository.contains('/')) {
            return Err(invalid());
        }
        Ok(Self { reference, digest })
    }
}

impl fmt::Display for ImageName {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self.digest {
            Some(digest) => write!(f, "{}@sha256:{digest}", self.reference),
            None => self.reference.fmt(f),
        }
    }
}

impl Serialize for ImageName {
    fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        serializer.collect_str(self)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn short_names_are_rejected_and_expanded() {
        for (short, full) in [
            ("nginx", "docker.io/library/nginx:latest"),
            ("docker.io/nginx:1", "docker.io/library/nginx:1"),
            ("grafana/loki:3", "docker.io/grafana/loki:3"),
            ("localhost:5000/web", "localhost:5000/web:latest"),
        ] {
            assert!(short.parse::<ImageName>().is_err(), "{short}");
            assert_eq!(ImageName::expand_short_name(short).as_deref(), Some(full));
        }
        assert_eq!(ImageName::expand_short_name("No Name"), None);
    }
}
