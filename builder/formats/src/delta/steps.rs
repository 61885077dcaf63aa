//! The steps that build a file on a node.

use bytes::Bytes;
use std::collections::VecDeque;
use std::io::{self, Read};

/// The input of the agent's `assemble`: its steps, with the bytes that the node lacks. It shares
/// these with the file, so it is cheap to keep and to clone.
#[derive(Clone, Debug)]
pub struct Delta {
    /// None of them is empty.
    chunks: VecDeque<Bytes>,
}

impl Delta {
    /// Combines the output of the agent's `match` with the new file. Returns `None` unless the
    /// steps are well-formed and add up to the file's size.
    pub fn new(steps: &str, file: &Bytes) -> Option<Self> {
        let mut rest = file.clone();
        let mut take = |length: &str| {
            let length: usize = length.parse().ok()?;
            let is_valid = (1..=rest.len()).contains(&length);
            is_valid.then(|| rest.split_to(length))
        };
        let mut chunks = VecDeque::new();
        for line in steps.lines() {
            chunks.push_back(Bytes::from(format!("{line}\n")));
            match line.split(' ').collect::<Vec<_>>()[..] {
                ["copy", _source, _offset, length] => drop(take(length)?),
                ["data", length] => chunks.push_back(take(length)?),
                _ => return None,
            }
        }
        rest.is_empty().then_some(Self { chunks })
    }

    /// Returns the number of bytes left to read.
    pub fn size(&self) -> u64 {
        self.chunks.iter().map(|chunk| chunk.len() as u64).sum()
    }
}

impl Read for Delta {
    fn read(&mut self, buffer: &mut [u8]) -> io::Result<usize> {
        let Some(chunk) = self.chunks.front_mut() else {
            return Ok(0);
        };
        let length = chunk.len().min(buffer.len());
        buffer[..length].copy_from_slice(&chunk.split_to(length));
        if chunk.is_empty() {
            self.chunks.pop_front();
        }
        Ok(length)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn contains_only_the_missing_bytes() {
        let steps = "data 2\ncopy store/a 70 5\ndata 3\n";
        let delta = Delta::new(steps, &"0123456789".into()).unwrap();
        let expected = "data 2\n01copy store/a 70 5\ndata 3\n789";
        assert_eq!(delta.size(), expected.len() as u64);
        assert_eq!(io::read_to_string(delta).unwrap(), expected);
    }

    #[test]
    fn rejects_steps_that_do_not_describe_the_file() {
        for steps in ["", "data 2", "data 4", "data 0\ndata 3", "copy a 3", "x 3"] {
            assert!(Delta::new(steps, &"012".into()).is_none(), "{steps}");
        }
    }
}
