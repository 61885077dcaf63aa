//! General-purpose SHA-256 hashing.

use super::Digest;
use super::backend::{self, Backend};
use super::portable::LANES;
use super::sparse::{self, SparseHasher};
use std::cmp::Reverse;
use std::io;

/// Computes a [`Digest`] of bytes as they pass.
///
/// [`Hasher::field`] writes the canonical encoding used for every key in imgbuild: a field's length
/// as eight little-endian bytes, then its bytes. No two sequences of fields have the same encoding.
/// Changing it breaks the store format.
#[derive(Clone)]
pub struct Hasher(Engine);

#[derive(Clone)]
enum Engine {
    /// Uses SHA instructions if available, and is otherwise the fastest implementation for a single
    /// stream.
    Ring(ring::digest::Context),
    /// Used after [`backend::disable_sha_instructions`], because ring cannot disable them.
    Own(SparseHasher),
}

impl Default for Hasher {
    fn default() -> Self {
        Self(if backend::instructions_disabled() {
            Engine::Own(SparseHasher::new())
        } else {
            Engine::Ring(ring::digest::Context::new(&ring::digest::SHA256))
        })
    }
}

impl Hasher {
    pub fn new() -> Self {
        Self::default()
    }

    /// Adds raw bytes.
    pub fn update(&mut self, bytes: &[u8]) {
        match &mut self.0 {
            Engine::Ring(context) => context.update(bytes),
            Engine::Own(hasher) => hasher.update(bytes),
        }
    }

    /// Adds one length-prefixed field.
    pub fn field(&mut self, bytes: impl AsRef<[u8]>) -> &mut Self {
        let bytes = bytes.as_ref();
        self.update(&(bytes.len() as u64).to_le_bytes());
        self.update(bytes);
        self
    }

    /// Returns the digest of all input.
    pub fn finish(self) -> Digest {
        match self.0 {
            Engine::Ring(context) => {
                let mut bytes = [0; 32];
                bytes.copy_from_slice(context.finish().as_ref());
                Digest(bytes)
            }
            Engine::Own(hasher) => hasher.finish(),
        }
    }
}

impl io::Write for Hasher {
    fn write(&mut self, bytes: &[u8]) -> io::Result<usize> {
        self.update(bytes);
        Ok(bytes.len())
    }

    fn flush(&mut self) -> io::Result<()> {
        Ok(())
    }
}

impl Digest {
    /// Hashes `bytes`.
    pub fn of(bytes: &[u8]) -> Self {
        let mut hasher = Hasher::new();
        hasher.update(bytes);
        hasher.finish()
    }

    /// Returns the digest of each message. Without SHA instructions, this is faster than hashing
    /// them one at a time.
    pub fn of_each(messages: &[&[u8]]) -> Vec<Self> {
        Self::of_each_with(Backend::current(), messages)
    }

    fn of_each_with(backend: Backend, messages: &[&[u8]]) -> Vec<Self> {
        if !backend.has_wide_lanes() {
            return messages.iter().map(|message| Self::of(message)).collect();
        }
        let mut order: Vec<usize> = (0..messages.len()).collect();
        order.sort_by_key(|&at| Reverse(messages[at].len()));
        let mut digests = vec![Self([0; 32]); messages.len()];
        let mut rest = &order[..];
        while let Some((&longest, shorter)) = rest.split_first() {
            match rest.split_first_chunk::<LANES>() {
                // Parallel hashing only pays off for messages of similar length.
                Some((group, after))
                    if messages[group[LANES - 1]].len() >= messages[longest].len() / 2 =>
                {
                    let found = sparse::hash_in_parallel(backend, group.map(|at| messages[at]));
                    for (&at, digest) in group.iter().zip(found) {
                        digests[at] = digest;
                    }
                    rest = after;
                }
                _ => {
                    digests[longest] = Self::of(messages[longest]);
                    rest = shorter;
                }
            }
        }
        digests
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn batch_hashing_matches_individual_hashing() {
        let bytes: Vec<u8> = (0..=250).cycle().take(100_000).collect();
        let messages: Vec<&[u8]> = (0..100)
            .map(|at| at * 37 % 1000)
            .chain([90_000, 0, 40_000])
            .enumerate()
            .map(|(start, length)| &bytes[start..start + length])
            .collect();
        let expected: Vec<Digest> = messages.iter().map(|message| Digest::of(message)).collect();
        for backend in Backend::all() {
            assert_eq!(Digest::of_each_with(backend, &messages), expected);
            assert_eq!(Digest::of_each_with(backend, &[]), []);
        }
    }

    #[test]
    fn field_encoding_is_unambiguous() {
        let digest = |fields: &[&str]| {
            let mut hasher = Hasher::new();
            for field in fields {
                hasher.field(field);
            }
            hasher.finish()
        };
        assert_ne!(digest(&["ab", "c"]), digest(&["a", "bc"]));
        assert_ne!(digest(&["ab", ""]), digest(&["ab"]));
    }
}
