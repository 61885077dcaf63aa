//! `password_hash`, in the formats of crypt(5).
//!
//! The default salt follows from the cluster's name, so that builds are reproducible. It must not
//! follow from the password: it would be a fast hash of it.

use crate::render::session::RenderSession;
use crate::render::values::invalid_operation;
use base64ct::{Base64Bcrypt, Base64ShaCrypt, Encoding as _};
use imgbuild_base::{Digest, Hasher};
use minijinja::value::from_args;
use minijinja::{Error, Value};
use sha_crypt::{Params, sha256_crypt, sha512_crypt};
use std::collections::BTreeMap;
use std::sync::{Arc, Mutex, OnceLock, PoisonError};

/// In bytes, as in libxcrypt.
const LONGEST_PASSWORD: usize = 511;

type HashArguments<'a> = (
    &'a str,
    Option<&'a str>,
    Option<&'a str>,
    Option<usize>,
    Option<u32>,
);

#[derive(Clone, Copy, Debug, PartialEq)]
enum HashScheme {
    Sha256,
    Sha512,
    Bcrypt,
}

pub(super) fn hash(args: &[Value], session: &RenderSession) -> Result<String, Error> {
    let (args, ident) = args.split_at(args.len().min(5));
    let (password, scheme, salt, salt_size, rounds): HashArguments<'_> = from_args(args)?;
    let (ident,): (Option<&str>,) = from_args(ident)?;
    // The default numbers of rounds are Ansible's.
    let (scheme, salt_sizes, default_rounds, valid_rounds) = match scheme.unwrap_or("sha512") {
        "sha512" | "sha512_crypt" => (HashScheme::Sha512, 1..=16, 656_000, 1000..=10_000_000),
        "sha256" | "sha256_crypt" => (HashScheme::Sha256, 1..=16, 535_000, 1000..=10_000_000),
        "bcrypt" | "blowfish" => (HashScheme::Bcrypt, 22..=22, 12, 4..=16),
        _ => {
            return Err(invalid_operation(
                "the hash type must be sha512, sha256 or bcrypt",
            ));
        }
    };
    let rounds = rounds.unwrap_or(default_rounds);
    if !valid_rounds.contains(&rounds) {
        let (least, most) = valid_rounds.into_inner();
        return Err(invalid_operation(format!(
            "`rounds` must be {least} to {most}"
        )));
    }
    let size = salt_size.unwrap_or(*salt_sizes.end());
    let salt = salt.map_or_else(|| default_salt(&session.cluster, size), str::to_owned);
    if !salt_sizes.contains(&salt.len())
        || !salt
            .chars()
            .all(|c| c.is_ascii_alphanumeric() || "./".contains(c))
    {
        return Err(invalid_operation(
            "a salt consists of letters, digits, '.' and '/': up to 16, or 22 for bcrypt",
        ));
    }
    if !matches!(
        (scheme, ident),
        (_, None) | (HashScheme::Bcrypt, Some("2a" | "2b" | "2y"))
    ) {
        return Err(invalid_operation(
            "`ident` is only for bcrypt, and must be 2a, 2b or 2y",
        ));
    }
    if let Some(placeholder) = session.find_placeholder(password) {
        return Ok(placeholder);
    }
    if password.len() > LONGEST_PASSWORD || password.contains('\0') {
        return Err(invalid_operation(
            "the password is too long, or contains a NUL character",
        ));
    }
    let cost = if scheme == HashScheme::Bcrypt {
        128 << rounds
    } else {
        rounds as usize
    };
    session.budget.charge_bytes(cost)?;
    let mut key = Hasher::new();
    key.field(format!("{scheme:?} {ident:?} {rounds} {salt}"))
        .field(password);
    hash_once(key.finish(), || match scheme {
        HashScheme::Bcrypt => hash_bcrypt(password, &salt, rounds, ident.unwrap_or("2b")),
        _ => hash_sha_crypt(scheme, password, &salt, rounds),
    })
}

/// Computes each hash once per process, however many nodes have it. The keys are fast hashes of
/// passwords, so they must never be written anywhere.
fn hash_once(key: Digest, hash: impl FnOnce() -> Result<String, Error>) -> Result<String, Error> {
    type Slot = Arc<OnceLock<Result<String, String>>>;
    static HASHES: Mutex<BTreeMap<Digest, Slot>> = Mutex::new(BTreeMap::new());
    let slot = Arc::clone(
        HASHES
            .lock()
            .unwrap_or_else(PoisonError::into_inner)
            .entry(key)
            .or_default(),
    );
    let found =
        slot.get_or_init(|| hash().map_err(|error| error.detail().unwrap_or_default().to_owned()));
    found.clone().map_err(invalid_operation)
}

/// Changing this would change the files of existing recipes.
fn default_salt(cluster: &str, size: usize) -> String {
    let mut hasher = Hasher::new();
    hasher.field("password_hash").field(cluster);
    Base64ShaCrypt::encode_string(hasher.finish().as_bytes())
        .chars()
        .take(size)
        .collect()
}

fn hash_bcrypt(password: &str, salt: &str, cost: u32, ident: &str) -> Result<String, Error> {
    // The padding lets the decoder accept any value in the salt's four unused bits.
    let bytes = Base64Bcrypt::decode_vec(&format!("{salt}..")).unwrap_or_default();
    let salt = bytes
        .first_chunk()
        .ok_or_else(|| invalid_operation("invalid salt"))?;
    let hash = bcrypt::hash_with_salt(password, cost, *salt)
        .map_err(|error| invalid_operation(error.to_string()))?;
    Ok(hash
        .format_for_version(bcrypt::Version::TwoB)
        .replacen("2b", ident, 1))
}

/// The library's own formatting cannot take a salt as text.
fn hash_sha_crypt(
    scheme: HashScheme,
    password: &str,
    salt: &str,
    rounds: u32,
) -> Result<String, Error> {
    let params = Params::new(rounds).map_err(|error| invalid_operation(error.to_string()))?;
    let (id, turn, digest) = if scheme == HashScheme::Sha256 {
        (
            5,
            1,
            sha256_crypt(password.as_bytes(), salt.as_bytes(), params).to_vec(),
        )
    } else {
        (
            6,
            2,
            sha512_crypt(password.as_bytes(), salt.as_bytes(), params).to_vec(),
        )
    };
    // The format takes one byte from each third of the digest, in a rotating order.
    let third = digest.len() / 3;
    let mut bytes = Vec::new();
    for at in 0..third {
        let mut group = [2, 1, 0].map(|part| digest[part * third + at]);
        group.rotate_left(at * turn % 3);
        bytes.extend(group);
    }
    bytes.extend(&digest[3 * third..]);
    let rounds = match rounds {
        5000 => String::new(),
        _ => format!("rounds={rounds}$"),
    };
    Ok(format!(
        "${id}${rounds}{salt}${}",
        Base64ShaCrypt::encode_string(&bytes)
    ))
}
