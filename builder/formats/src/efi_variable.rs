//! Secure Boot key variables in UEFI firmware: their signature lists (UEFI 2.10, 32.4.1) and the
//! signed updates known as `.auth` files (8.2.2).

use crate::gpt::Guid;
use imgbuild_base::Epoch;
use std::num::TryFromIntError;
use time::{Duration, OffsetDateTime};

const GLOBAL: Guid = Guid::from_u128(0x8be4df61_93ca_11d2_aa0d_00e098032b8c);
const SECURITY_DATABASE: Guid = Guid::from_u128(0xd719b2cb_3d3a_4596_a3bc_dad00e67656f);
const X509: Guid = Guid::from_u128(0xa5c059a1_94e4_4aa7_87b5_ab155c2bf072);
const PKCS7: Guid = Guid::from_u128(0x4aafd29d_68df_49ee_8aa9_347d375665a7);
/// The owner GUID that marks certificates enrolled by imgbuild.
const OWNER: Guid = Guid::from_u128(0x696d6762_7569_4c64_8000_73656375726b);
/// Non-volatile, accessible at boot time and runtime, with time-based authentication.
const ATTRIBUTES: u32 = 0x27;
/// The size in bytes of a list's type GUID and three size fields.
const LIST_HEADER: usize = 28;

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum KeyVariable {
    /// The platform key, which signs updates to itself and to KEK.
    Pk,
    /// The keys that sign updates to db.
    Kek,
    /// The keys that sign programs.
    Db,
}

impl KeyVariable {
    pub const ALL: [Self; 3] = [Self::Pk, Self::Kek, Self::Db];

    pub const fn name(self) -> &'static str {
        match self {
            Self::Pk => "PK",
            Self::Kek => "KEK",
            Self::Db => "db",
        }
    }
}

/// One signature list in a variable, containing either a certificate or hashes.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct SignatureList(Vec<u8>);

impl SignatureList {
    pub fn of_certificate(der: &[u8]) -> Result<Self, TryFromIntError> {
        let entry = [&OWNER.to_disk(), der].concat();
        let mut list = X509.to_disk().to_vec();
        for size in [LIST_HEADER + entry.len(), 0, entry.len()] {
            list.extend(u32::try_from(size)?.to_le_bytes());
        }
        list.extend(entry);
        Ok(Self(list))
    }

    /// Splits a variable into its lists. Returns `None` if it is truncated.
    pub fn split(mut variable: &[u8]) -> Option<Vec<Self>> {
        let mut lists = Vec::new();
        while !variable.is_empty() {
            let size = size_at(variable, 16).filter(|size| *size >= LIST_HEADER)?;
            let (list, rest) = variable.split_at_checked(size)?;
            lists.push(Self(list.to_vec()));
            variable = rest;
        }
        Some(lists)
    }

    /// Parses the signature lists in an `.auth` file without verifying its signature. Returns
    /// `None` if the file is truncated.
    pub fn of_update(file: &[u8]) -> Option<Vec<Self>> {
        // The file starts with a timestamp, followed by a `WIN_CERTIFICATE` whose first field is
        // its length.
        const TIME: usize = 16;
        Self::split(file.get(size_at(file, TIME)?.checked_add(TIME)?..)?)
    }

    /// Returns all certificates as DER. The result is empty for a list of hashes.
    pub fn certificates(&self) -> Vec<&[u8]> {
        match size_at(&self.0, 24) {
            Some(size @ 1..) if self.0.starts_with(&X509.to_disk()) => self.0[LIST_HEADER..]
                .chunks_exact(size)
                .filter_map(|entry| entry.get(16..))
                .collect(),
            _ => Vec::new(),
        }
    }

    /// Returns the DER certificate if the list contains exactly one.
    pub fn certificate(&self) -> Option<&[u8]> {
        let entries = &self.0[LIST_HEADER..];
        let is_single =
            self.0.starts_with(&X509.to_disk()) && size_at(&self.0, 24)? == entries.len();
        entries.get(16..).filter(|_| is_single)
    }

    pub fn is_of_imgbuild(&self) -> bool {
        self.0[LIST_HEADER..].starts_with(&OWNER.to_disk())
    }
}

fn size_at(bytes: &[u8], at: usize) -> Option<usize> {
    Some(u32::from_le_bytes(*bytes.get(at..)?.first_chunk()?) as usize)
}

/// A new value for a variable.
#[derive(Clone, Copy, Debug)]
pub struct VariableUpdate<'a> {
    pub variable: KeyVariable,
    /// The firmware rejects an update unless it is newer than the previous one.
    pub time: Epoch,
    pub lists: &'a [SignatureList],
}

impl VariableUpdate<'_> {
    /// Returns the bytes to sign.
    pub fn message(&self) -> Vec<u8> {
        let vendor = match self.variable {
            KeyVariable::Pk | KeyVariable::Kek => GLOBAL,
            KeyVariable::Db => SECURITY_DATABASE,
        };
        self.variable
            .name()
            .encode_utf16()
            .flat_map(u16::to_le_bytes)
            .chain(vendor.to_disk())
            .chain(ATTRIBUTES.to_le_bytes())
            .chain(self.efi_time())
            .chain(self.value())
            .collect()
    }

    /// Builds the `.auth` file. `signature` is a detached PKCS #7 `SignedData`.
    pub fn with_signature(&self, signature: &[u8]) -> Result<Vec<u8>, TryFromIntError> {
        // A `WIN_CERTIFICATE` header with revision 2.0 and the GUID certificate type.
        let length = u32::try_from(24 + signature.len())?.to_le_bytes();
        let mut file = [
            &self.efi_time(),
            &length[..],
            &[0, 2, 0xf1, 0x0e],
            &PKCS7.to_disk(),
            signature,
        ]
        .concat();
        file.extend(self.value());
        Ok(file)
    }

    fn value(&self) -> impl Iterator<Item = u8> {
        self.lists.iter().flat_map(|list| list.0.iter().copied())
    }

    fn efi_time(&self) -> [u8; 16] {
        let time = OffsetDateTime::UNIX_EPOCH + Duration::seconds(self.time.seconds_u32().into());
        let [low, high, ..] = time.year().to_le_bytes();
        let (hour, minute, second) = time.to_hms();
        let mut bytes = [0; 16];
        bytes[..7].copy_from_slice(&[
            low,
            high,
            time.month().into(),
            time.day(),
            hour,
            minute,
            second,
        ]);
        bytes
    }
}
