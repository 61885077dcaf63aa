//! openssl(1) `rehash`, which creates the subject-hash symlinks that programs use to find a
//! certificate in a directory (openssl-rehash(1)).

use super::{access, first_start};
use crate::{CommandStatus, FileSystem, InterpretError, Invocation};
use sha1::{Digest, Sha1};
use std::collections::BTreeMap;
use x509_parser::certificate::X509Certificate;
use x509_parser::der_parser::asn1_rs::Tag;
use x509_parser::pem::Pem;
use x509_parser::prelude::FromDer;
use x509_parser::x509::X509Name;

/// Extensions of the files to scan.
const EXTENSIONS: [&str; 4] = ["pem", "crt", "cer", "crl"];

/// Implements `openssl rehash` and `openssl rand`.
pub(super) fn openssl(call: &mut Invocation<'_>) -> Result<CommandStatus, InterpretError> {
    let Some((command, rest)) = call.arguments.split_first() else {
        return Ok(CommandStatus::FAILURE);
    };
    if command == "rand" {
        let mut words = rest.iter().skip_while(|word| *word != "-out");
        return first_start::random_file(call, words.nth(1).cloned());
    }
    if command != "rehash" {
        return Err(call.unknown_argument(command));
    }
    let dirs: Vec<String> = rest
        .iter()
        .filter(|word| !word.starts_with('-'))
        .map(|dir| call.process.absolute(dir))
        .collect();
    for dir in dirs {
        rehash_directory(&mut call.world.files, &dir);
    }
    Ok(CommandStatus::SUCCESS)
}

/// Implements `c_rehash`, which accepts only directories.
pub(super) fn c_rehash(call: &mut Invocation<'_>) -> Result<CommandStatus, InterpretError> {
    for dir in call.arguments {
        let dir = call.process.absolute(dir);
        rehash_directory(&mut call.world.files, &dir);
    }
    Ok(CommandStatus::SUCCESS)
}

fn rehash_directory(files: &mut FileSystem, dir: &str) {
    let names = files.list(dir).unwrap_or_default();
    for name in names.iter().filter(|name| is_hash(name)) {
        let path = format!("{dir}/{name}");
        if access::link_target(files, &path).is_some() {
            access::remove_file(files, &path);
        }
    }
    // Deduplicated certificates, keyed by subject hash.
    let mut found: BTreeMap<u32, Vec<(Vec<u8>, String)>> = BTreeMap::new();
    for name in names {
        let ending = name.rsplit('.').next().unwrap_or("");
        if !EXTENSIONS.contains(&ending) {
            continue;
        }
        let Some(der) = read_single_certificate(files, &format!("{dir}/{name}")) else {
            continue;
        };
        let Some(hash) = subject_hash(&der) else {
            continue;
        };
        let same = found.entry(hash).or_default();
        if !same.iter().any(|(known, _)| *known == der) {
            same.push((der, name));
        }
    }
    for (hash, same) in found {
        for (number, (_, name)) in same.iter().enumerate() {
            access::put_link(files, &format!("{dir}/{hash:08x}.{number}"), name);
        }
    }
}

/// Whether `name` looks like a hash symlink created by `rehash`.
fn is_hash(name: &str) -> bool {
    let (hash, number) = name.split_once('.').unwrap_or((name, ""));
    let number = number.trim_start_matches('r');
    hash.len() == 8
        && hash.bytes().all(|byte| byte.is_ascii_hexdigit())
        && !number.is_empty()
        && number.bytes().all(|byte| byte.is_ascii_digit())
}

fn read_single_certificate(files: &mut FileSystem, path: &str) -> Option<Vec<u8>> {
    let bytes = files.read(path).ok()?;
    let mut all = Pem::iter_from_buffer(&bytes).filter_map(Result::ok);
    let first = all.find(|pem| pem.label.ends_with("CERTIFICATE"))?;
    let another = all.any(|pem| pem.label.ends_with("CERTIFICATE"));
    (!another).then_some(first.contents)
}

/// Computes OpenSSL's X509_NAME_hash(3): the first four bytes of the SHA-1 of the canonical
/// subject, read as little-endian.
fn subject_hash(der: &[u8]) -> Option<u32> {
    let (_, certificate) = X509Certificate::from_der(der).ok()?;
    let digest = Sha1::digest(encode_canonical_name(certificate.subject()));
    let first: [u8; 4] = digest[..4].try_into().ok()?;
    Some(u32::from_le_bytes(first))
}

/// Encodes a name in canonical form: strings become lowercase UTF-8 with whitespace trimmed and
/// collapsed, and the outermost header is omitted.
fn encode_canonical_name(name: &X509Name<'_>) -> Vec<u8> {
    let mut out = Vec::new();
    for part in name.iter_rdn() {
        let mut set = Vec::new();
        for attribute in part.iter() {
            let mut pair = encode_tlv(0x06, attribute.attr_type().as_bytes());
            let value = attribute.attr_value();
            let text = match value.tag() {
                Tag::Utf8String | Tag::PrintableString | Tag::Ia5String | Tag::VisibleString => {
                    Some(String::from_utf8_lossy(value.data).into_owned())
                }
                Tag::T61String => Some(value.data.iter().map(|&byte| char::from(byte)).collect()),
                Tag::BmpString => {
                    let (units, _) = value.data.as_chunks();
                    let units = units.iter().map(|&unit| u16::from_be_bytes(unit));
                    Some(
                        char::decode_utf16(units)
                            .map(|one| one.unwrap_or('\u{fffd}'))
                            .collect(),
                    )
                }
                _ => None,
            };
            match text {
                Some(text) => {
                    let words: Vec<&str> = text.split_ascii_whitespace().collect();
                    let text = words.join(" ").to_ascii_lowercase();
                    pair.extend(encode_tlv(0x0c, text.as_bytes()));
                }
                None => pair.extend(encode_tlv(
                    u8::try_from(value.tag().0).unwrap_or(0),
                    value.data,
                )),
            }
            set.extend(encode_tlv(0x30, &pair));
        }
        out.extend(encode_tlv(0x31, &set));
    }
    out
}

/// Encodes a DER tag-length-value.
fn encode_tlv(tag: u8, content: &[u8]) -> Vec<u8> {
    let mut out = vec![tag];
    let length = content.len().to_be_bytes();
    let significant = length
        .iter()
        .position(|&byte| byte != 0)
        .unwrap_or(length.len() - 1);
    let bytes = &length[significant..];
    if content.len() < 0x80 {
        out.extend_from_slice(bytes);
    } else {
        out.push(0x80 | u8::try_from(bytes.len()).unwrap_or(0));
        out.extend_from_slice(bytes);
    }
    out.extend_from_slice(content);
    out
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn recognizes_hash_link_names() {
        assert!(is_hash("1d3472b9.0") && is_hash("1d3472b9.r12"));
        assert!(!is_hash("1d3472b9") && !is_hash("1d3472bg.0") && !is_hash("ca.crt"));
    }

    #[test]
    fn tlv_uses_shortest_length_encoding() {
        assert_eq!(encode_tlv(4, &[7]), [4, 1, 7]);
        assert_eq!(encode_tlv(4, &[0; 200])[..3], [4, 0x81, 200]);
        assert_eq!(encode_tlv(4, &[0; 300])[..4], [4, 0x82, 1, 44]);
    }
}
