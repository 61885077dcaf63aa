//! A Go module proxy with a checksum database, following go.dev/ref/mod#goproxy-protocol and
//! go.dev/ref/mod#checksum-database. Both are exercised by real `go` commands.

use super::internet::{Site, files};
use base64::Engine as _;
use base64::engine::general_purpose::STANDARD;
use ed25519_dalek::{Signer as _, SigningKey};
use imgbuild_base::Digest;
use imgbuild_golang::H1;
use std::collections::BTreeMap;
use std::io::{Cursor, Write as _};
use zip::write::SimpleFileOptions;
use zip::{CompressionMethod, ZipWriter};

/// File contents by path.
pub type Files = BTreeMap<String, Vec<u8>>;

const DATABASE: &str = "sums.example.org";

#[derive(Default)]
pub struct GoProxy {
    served: Files,
    /// The two `go.sum` lines of each `PATH@VERSION`.
    records: BTreeMap<String, String>,
}

impl GoProxy {
    pub fn add(&mut self, path: &str, version: &str, module: &Files, method: CompressionMethod) {
        let mut zip = ZipWriter::new(Cursor::new(Vec::new()));
        let options = SimpleFileOptions::default().compression_method(method);
        for (name, bytes) in module {
            zip.start_file(format!("{path}@{version}/{name}"), options)
                .unwrap();
            zip.write_all(bytes).unwrap();
        }
        let zip = zip.finish().unwrap().into_inner();
        let go_mod = module
            .get("go.mod")
            .cloned()
            .unwrap_or_else(|| format!("module {path}\n").into());
        let record = format!(
            "{path} {version} {}\n{path} {version}/go.mod {}\n",
            H1::of_zip(Cursor::new(&zip)).unwrap(),
            H1::of_go_mod(&go_mod)
        );
        self.records.insert(format!("{path}@{version}"), record);
        let info = format!(r#"{{"Version":"{version}"}}"#).into();
        for (extension, bytes) in [("info", info), ("mod", go_mod), ("zip", zip)] {
            let name = format!("{path}/@v/{version}.{extension}");
            self.served.insert(name, bytes);
        }
    }

    /// Adds a Go release with a name like `go1.26.10.linux-amd64`. In the toolchain module,
    /// `go.mod` files are renamed to `_go.mod` (golang/go, `src/cmd/distpack/pack.go`).
    pub fn add_toolchain(&mut self, name: &str, release: &Files) {
        let module = release
            .iter()
            .map(|(name, bytes)| (name.replace("/go.mod", "/_go.mod"), bytes.clone()))
            .collect();
        let (path, version) = ("golang.org/toolchain", format!("v0.0.1-{name}"));
        self.add(path, &version, &module, CompressionMethod::Stored);
    }

    /// Converts the proxy into a site that also serves the checksum database for its modules. The
    /// log fits in a single tile.
    pub fn site(mut self) -> Site {
        let leaves: Vec<Digest> = self
            .records
            .values()
            .map(|record| Digest::of(&[&[0], record.as_bytes()].concat()))
            .collect();
        let tree = signed_tree(&leaves);
        let mut serve = |path: String, bytes| {
            let path = format!("sumdb/{DATABASE}/{path}");
            self.served.insert(path, bytes);
        };
        serve("supported".to_owned(), Vec::new());
        let tile = leaves.iter().flat_map(|leaf| *leaf.as_bytes()).collect();
        serve(format!("tile/8/0/000.p/{}", leaves.len()), tile);
        for (id, (module, record)) in self.records.iter().enumerate() {
            let lookup = format!("{id}\n{record}\n{tree}");
            serve(format!("lookup/{module}"), lookup.into());
        }
        files(self.served)
    }
}

/// Returns the `GOSUMDB` value for the mock database.
pub fn gosumdb() -> String {
    let id = u32::from_be_bytes(key_id());
    format!("{DATABASE}+{id:08x}+{}", STANDARD.encode(public_key()))
}

fn signing_key() -> SigningKey {
    SigningKey::from_bytes(&[7; 32])
}

/// Returns the encoded public key. Keys and signatures use the format of
/// golang.org/x/mod/sumdb/note.
fn public_key() -> Vec<u8> {
    const ED25519: u8 = 1;
    [&[ED25519][..], signing_key().verifying_key().as_bytes()].concat()
}

fn key_id() -> [u8; 4] {
    let digest = Digest::of(&[DATABASE.as_bytes(), b"\n", &public_key()].concat());
    *digest.as_bytes().first_chunk().unwrap()
}

fn signed_tree(leaves: &[Digest]) -> String {
    let root = STANDARD.encode(root(leaves).as_bytes());
    let text = format!("go.sum database tree\n{}\n{root}\n", leaves.len());
    let signature = signing_key().sign(text.as_bytes()).to_bytes();
    let signature = STANDARD.encode([&key_id()[..], &signature].concat());
    format!("{text}\n\u{2014} {DATABASE} {signature}\n")
}

/// Computes the Merkle tree hash (RFC 6962, section 2.1).
fn root(leaves: &[Digest]) -> Digest {
    if let [leaf] = leaves {
        return *leaf;
    }
    let (left, right) = leaves.split_at(leaves.len().next_power_of_two() / 2);
    Digest::of(&[&[1][..], root(left).as_bytes(), root(right).as_bytes()].concat())
}
