//! Messages in protocol buffers' binary form, as far as etcd's API needs it: numbers, texts, and
//! messages in messages (<https://protobuf.dev/programming-guides/encoding/>).

use std::fmt;

/// How a field says what it holds, in the lowest bits of its head.
const NUMBER: u64 = 0;
const EIGHT_BYTES: u64 = 1;
const BYTES: u64 = 2;
const FOUR_BYTES: u64 = 5;

/// A message that is being written. What has its default value is left out.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub(super) struct MessageWriter(Vec<u8>);

impl MessageWriter {
    /// The same with a number.
    pub(super) fn number(mut self, field: u64, value: u64) -> Self {
        if value != 0 {
            self.varint(field << 3 | NUMBER);
            self.varint(value);
        }
        self
    }

    /// The same with a switch that is on.
    pub(super) fn on(self, field: u64) -> Self {
        self.number(field, 1)
    }

    /// The same with bytes or a text; one of a repeated field's.
    pub(super) fn bytes(mut self, field: u64, value: impl AsRef<[u8]>) -> Self {
        let value = value.as_ref();
        self.varint(field << 3 | BYTES);
        self.varint(value.len() as u64);
        self.0.extend_from_slice(value);
        self
    }

    pub(super) fn into_bytes(self) -> Vec<u8> {
        self.0
    }

    /// Seven bits a byte, the least first; the eighth says that more follow.
    fn varint(&mut self, mut value: u64) {
        loop {
            let [lowest, ..] = value.to_le_bytes();
            value >>= 7;
            if value == 0 {
                return self.0.push(lowest);
            }
            self.0.push(lowest | 0x80);
        }
    }
}

/// Bytes that are not a valid message.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) struct Malformed;

impl fmt::Display for Malformed {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("a malformed message")
    }
}

impl std::error::Error for Malformed {}

/// A message that can be read.
pub(super) trait MessageReader: Default {
    /// Takes what a field holds; newer versions have fields that are unknown here.
    fn take(&mut self, field: u64, value: FieldValue<'_>) -> Result<(), Malformed>;

    /// Reads a whole message.
    fn read(mut bytes: &[u8]) -> Result<Self, Malformed> {
        let mut answer = Self::default();
        while !bytes.is_empty() {
            let head = varint(&mut bytes)?;
            let value = match head & 7 {
                NUMBER => FieldValue::Number(varint(&mut bytes)?),
                EIGHT_BYTES => FieldValue::Bytes(first(&mut bytes, 8)?),
                BYTES => {
                    let length = varint(&mut bytes)?;
                    FieldValue::Bytes(first(&mut bytes, length)?)
                }
                FOUR_BYTES => FieldValue::Bytes(first(&mut bytes, 4)?),
                _ => return Err(Malformed),
            };
            answer.take(head >> 3, value)?;
        }
        Ok(answer)
    }
}

/// What a field holds.
#[derive(Clone, Copy, Debug)]
pub(super) enum FieldValue<'a> {
    Number(u64),
    Bytes(&'a [u8]),
}

impl<'a> FieldValue<'a> {
    pub(super) fn number(self) -> Result<u64, Malformed> {
        match self {
            Self::Number(number) => Ok(number),
            Self::Bytes(_) => Err(Malformed),
        }
    }

    pub(super) fn is_on(self) -> Result<bool, Malformed> {
        Ok(self.number()? != 0)
    }

    pub(super) fn bytes(self) -> Result<&'a [u8], Malformed> {
        match self {
            Self::Bytes(bytes) => Ok(bytes),
            Self::Number(_) => Err(Malformed),
        }
    }

    pub(super) fn text(self) -> Result<String, Malformed> {
        String::from_utf8(self.bytes()?.to_vec()).map_err(|_| Malformed)
    }

    pub(super) fn message<A: MessageReader>(self) -> Result<A, Malformed> {
        A::read(self.bytes()?)
    }
}

fn varint(bytes: &mut &[u8]) -> Result<u64, Malformed> {
    let mut value = 0;
    for at in 0..10 {
        let (&byte, rest) = bytes.split_first().ok_or(Malformed)?;
        *bytes = rest;
        value |= u64::from(byte & 0x7f) << (7 * at);
        if byte & 0x80 == 0 {
            return Ok(value);
        }
    }
    Err(Malformed)
}

fn first<'a>(bytes: &mut &'a [u8], length: u64) -> Result<&'a [u8], Malformed> {
    let length = usize::try_from(length).map_err(|_| Malformed)?;
    let (first, rest) = bytes.split_at_checked(length).ok_or(Malformed)?;
    *bytes = rest;
    Ok(first)
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Keeps every field as it comes.
    #[derive(Debug, Default, PartialEq)]
    struct Fields(Vec<(u64, Vec<u8>)>);

    impl MessageReader for Fields {
        fn take(&mut self, field: u64, value: FieldValue<'_>) -> Result<(), Malformed> {
            let held = match value {
                FieldValue::Number(number) => number.to_string().into_bytes(),
                FieldValue::Bytes(bytes) => bytes.to_vec(),
            };
            self.0.push((field, held));
            Ok(())
        }
    }

    #[test]
    fn what_is_written_is_read() {
        let question = MessageWriter::default()
            .number(1, 300)
            .number(2, 0)
            .on(20)
            .bytes(3, "")
            .bytes(3, "x")
            .number(4, u64::MAX);
        // The example of the format's own description: 150 in field 1 is 08 96 01.
        let known = MessageWriter::default().number(1, 150).into_bytes();
        assert_eq!(known, [0x08, 0x96, 0x01]);
        let read = Fields::read(&question.into_bytes()).unwrap();
        let most = u64::MAX.to_string();
        let fields = [(1, "300"), (20, "1"), (3, ""), (3, "x"), (4, &most)];
        let fields = fields.map(|(field, held)| (field, held.as_bytes().to_vec()));
        assert_eq!(read, Fields(fields.into()));
    }

    #[test]
    fn no_bytes_are_read_beyond_their_end() {
        let whole = MessageWriter::default().number(1, 300).bytes(2, "text");
        let whole = whole.into_bytes();
        for length in [1, 2, 4, whole.len() - 1] {
            assert_eq!(Fields::read(&whole[..length]), Err(Malformed), "{length}");
        }
        // A length beyond all memory, a number without an end, and a kind that there is not.
        for bytes in [
            &[0x0a, 0xff, 0xff, 0xff, 0xff, 0xff, 0xff, 0xff, 0xff, 0x7f][..],
            &[0xff; 12],
            &[0x0b],
        ] {
            assert_eq!(Fields::read(bytes), Err(Malformed), "{bytes:x?}");
        }
    }
}
