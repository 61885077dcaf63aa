//! EFI programs (PE32+). Supports adding sections to systemd's stub to build a unified kernel
//! image, and computing the digest and location of an Authenticode signature.
//!
//! Sources: Microsoft's "PE Format" and "Windows Authenticode Portable Executable Signature Format".

use imgbuild_base::{Digest, Hasher};
use object::pe::{self, ImageDataDirectory, ImageNtHeaders64, ImageSectionHeader};
use object::read::pe::PeFile64;
use object::{LittleEndian as LE, U16, U32, pod};

/// The `WIN_CERTIFICATE` revision (2.0) and type (PKCS #7), which follow its length field.
const SIGNED_DATA: [u8; 4] = [0, 2, 2, 0];

#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
#[error("unusable EFI program: {0}")]
pub struct PeError(String);

fn unusable_error(why: impl ToString) -> PeError {
    PeError(why.to_string())
}

fn to_le_u32(number: usize) -> Result<U32<LE>, PeError> {
    let number = u32::try_from(number).map_err(|_| unusable_error("it is larger than 4 GiB"))?;
    Ok(U32::new(LE, number))
}

/// An EFI program with validated headers.
#[derive(Debug)]
pub struct EfiProgram<'a> {
    bytes: &'a [u8],
    file: PeFile64<'a>,
    /// The offset of the signatures, or the file length if there are none.
    end: usize,
}

impl<'a> EfiProgram<'a> {
    pub fn parse(bytes: &'a [u8]) -> Result<Self, PeError> {
        let file = PeFile64::parse(bytes).map_err(unusable_error)?;
        let entry = file
            .data_directories()
            .iter()
            .nth(pe::IMAGE_DIRECTORY_ENTRY_SECURITY)
            .ok_or_else(|| unusable_error("it has no header entry for a signature"))?;
        let end = match entry.address_range() {
            (_, 0) => bytes.len(),
            (start, _) => start as usize,
        };
        let program = Self { bytes, file, end };
        if (program.signature_entry() + 8..=bytes.len()).contains(&end) {
            Ok(program)
        } else {
            Err(unusable_error("its signature is outside the file"))
        }
    }

    fn headers_offset(&self) -> usize {
        self.file.dos_header().nt_headers_offset() as usize
    }

    fn checksum_offset(&self) -> usize {
        self.headers_offset() + std::mem::offset_of!(ImageNtHeaders64, optional_header.check_sum)
    }

    fn signature_entry(&self) -> usize {
        let before = pe::IMAGE_DIRECTORY_ENTRY_SECURITY * size_of::<ImageDataDirectory>();
        self.headers_offset() + size_of::<ImageNtHeaders64>() + before
    }

    /// Returns a section's contents, without padding.
    pub fn section(&self, name: &str) -> Option<&'a [u8]> {
        let section = self
            .file
            .section_table()
            .iter()
            .find(|section| section.raw_name() == name.as_bytes())?;
        section.pe_data(self.bytes).ok()
    }

    /// Returns the program with `sections` appended as read-only data and any signature removed.
    pub fn with_sections(&self, sections: &[(&str, &[u8])]) -> Result<Vec<u8>, PeError> {
        let mut headers = *self.file.nt_headers();
        let optional = &mut headers.optional_header;
        let in_file = optional.file_alignment.get(LE) as usize;
        let in_memory = optional.section_alignment.get(LE) as usize;
        if [in_file, in_memory]
            .iter()
            .any(|unit| !(1..=1 << 16).contains(unit))
        {
            return Err(unusable_error(
                "its alignment is not between 1 byte and 64 KiB",
            ));
        }
        let table = self.headers_offset()
            + std::mem::offset_of!(ImageNtHeaders64, optional_header)
            + usize::from(headers.file_header.size_of_optional_header.get(LE));
        let entry = |number: usize| table + number * size_of::<ImageSectionHeader>();
        let first = self.file.section_table().len();
        let count = first + sections.len();
        if entry(count) > self.end.min(optional.size_of_headers.get(LE) as usize) {
            return Err(unusable_error("its header has no space for more sections"));
        }
        let mut out = self.bytes[..self.end].to_vec();
        let mut address = (optional.size_of_image.get(LE) as usize).next_multiple_of(in_memory);
        for (number, (name, content)) in (first..).zip(sections) {
            let position = out.len().next_multiple_of(in_file);
            let stored = content.len().next_multiple_of(in_file);
            let flags = pe::IMAGE_SCN_CNT_INITIALIZED_DATA | pe::IMAGE_SCN_MEM_READ;
            let mut header = ImageSectionHeader {
                virtual_size: to_le_u32(content.len())?,
                virtual_address: to_le_u32(address)?,
                size_of_raw_data: to_le_u32(stored)?,
                pointer_to_raw_data: to_le_u32(position)?,
                characteristics: U32::new(LE, flags),
                ..ImageSectionHeader::default()
            };
            let field = header
                .name
                .get_mut(..name.len())
                .ok_or_else(|| unusable_error("a section name is longer than 8 bytes"))?;
            field.copy_from_slice(name.as_bytes());
            put_bytes(&mut out, entry(number), pod::bytes_of(&header));
            out.resize(position, 0);
            out.extend_from_slice(content);
            out.resize(position + stored, 0);
            address += content.len().next_multiple_of(in_memory);
        }
        optional.size_of_image = to_le_u32(address)?;
        optional.check_sum = U32::default();
        headers.file_header.number_of_sections =
            U16::new(LE, count.try_into().map_err(unusable_error)?);
        put_bytes(&mut out, self.headers_offset(), pod::bytes_of(&headers));
        put_bytes(&mut out, self.signature_entry(), &[0; 8]);
        Ok(out)
    }

    /// Returns the digest to sign. It covers the file without its checksum and signatures, padded
    /// to eight bytes. This equals the Authenticode digest as long as there are no gaps between
    /// sections, which is true of linker output.
    pub fn digest(&self) -> Digest {
        let (checksum, entry) = (self.checksum_offset(), self.signature_entry());
        let mut hasher = Hasher::new();
        hasher.update(&self.bytes[..checksum]);
        hasher.update(&self.bytes[checksum + 4..entry]);
        hasher.update(&self.bytes[entry + 8..self.end]);
        hasher.update(&[0; 8][..self.end.next_multiple_of(8) - self.end]);
        hasher.finish()
    }

    /// Returns the first PKCS #7 signature, possibly followed by padding.
    pub fn signature(&self) -> Option<&'a [u8]> {
        let (length, rest) = self.bytes[self.end..].split_first_chunk()?;
        let length = (u32::from_le_bytes(*length) as usize).checked_sub(8)?;
        rest.strip_prefix(&SIGNED_DATA)?.get(..length)
    }

    /// Returns the program with `signature` as its only signature. The checksum is set to 0, which
    /// means "none".
    pub fn with_signature(&self, signature: &[u8]) -> Result<Vec<u8>, PeError> {
        let start = self.end.next_multiple_of(8);
        let length = (8 + signature.len()).next_multiple_of(8);
        let entry = ImageDataDirectory {
            virtual_address: to_le_u32(start)?,
            size: to_le_u32(length)?,
        };
        let mut out = Vec::with_capacity(start + length);
        out.extend_from_slice(&self.bytes[..self.end]);
        out.resize(start, 0);
        out.extend([pod::bytes_of(&entry.size), &SIGNED_DATA, signature].concat());
        out.resize(start + length, 0);
        put_bytes(&mut out, self.signature_entry(), pod::bytes_of(&entry));
        put_bytes(&mut out, self.checksum_offset(), &[0; 4]);
        Ok(out)
    }
}

fn put_bytes(file: &mut [u8], at: usize, bytes: &[u8]) {
    file[at..at + bytes.len()].copy_from_slice(bytes);
}
