//! Lossless conversion between bytes and strings.
//!
//! Scripts treat files as bytes, which are nearly always UTF-8. Each invalid byte is decoded to a
//! character in a block of Unicode's last private use plane, and is encoded back to the same byte.

use std::borrow::Cow;

/// The start of the escape block. An invalid byte `n` maps to `FIRST + n`.
const FIRST: u32 = 0x10_F700;

/// Decodes `bytes` as UTF-8, escaping invalid bytes.
pub fn decode(bytes: &[u8]) -> Cow<'_, str> {
    if let Ok(text) = std::str::from_utf8(bytes)
        && !text.chars().any(|char| escaped_byte(char).is_some())
    {
        return Cow::Borrowed(text);
    }
    let mut text = String::with_capacity(bytes.len());
    for chunk in bytes.utf8_chunks() {
        for char in chunk.valid().chars() {
            match escaped_byte(char) {
                // Escape characters from the block itself byte by byte, so that they are not
                // mistaken for escapes.
                Some(_) => text.extend(char.to_string().bytes().map(stand_in)),
                None => text.push(char),
            }
        }
        text.extend(chunk.invalid().iter().map(|byte| stand_in(*byte)));
    }
    Cow::Owned(text)
}

/// Converts text back to bytes. This is the inverse of [`decode`].
pub fn encode(text: &str) -> Cow<'_, [u8]> {
    if !text.chars().any(|char| escaped_byte(char).is_some()) {
        return Cow::Borrowed(text.as_bytes());
    }
    let mut bytes = Vec::with_capacity(text.len());
    let mut buffer = [0; 4];
    for char in text.chars() {
        match escaped_byte(char) {
            Some(byte) => bytes.push(byte),
            None => bytes.extend_from_slice(char.encode_utf8(&mut buffer).as_bytes()),
        }
    }
    Cow::Owned(bytes)
}

/// Returns the escape character for a byte that is not valid UTF-8.
pub(crate) fn stand_in(byte: u8) -> char {
    char::from_u32(FIRST + u32::from(byte)).unwrap_or(char::REPLACEMENT_CHARACTER)
}

fn escaped_byte(char: char) -> Option<u8> {
    let offset = u32::from(char).checked_sub(FIRST)?;
    u8::try_from(offset).ok()
}

#[cfg(test)]
mod tests {
    use super::*;
    use proptest::prelude::*;

    proptest! {
        #[test]
        fn arbitrary_bytes_round_trip(bytes: Vec<u8>) {
            let text = decode(&bytes);
            prop_assert_eq!(encode(&text).into_owned(), bytes);
        }
    }

    #[test]
    fn valid_utf8_is_preserved() {
        assert_eq!(decode("größe".as_bytes()), "größe");
        assert_eq!(decode(b"a\xffb").chars().count(), 3);
        let block = stand_in(b'x').to_string();
        assert_eq!(encode(&decode(block.as_bytes())).as_ref(), block.as_bytes());
    }
}
