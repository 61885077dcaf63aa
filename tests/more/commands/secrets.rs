//! Checks that the store contains no private keys, and that no image or archive contains the CA
//! key, by searching every byte for each key in all plausible encodings.

use crate::support::fixtures::inputs::{digests, files_below, object, secret, small_copy};
use crate::support::servers::debian_archive::now;
use crate::support::{
    extract_boot, imgbuild, must, repository, run, shared_scratch, shared_store, tool,
};
use aho_corasick::AhoCorasick;
use imgbuild_base::{Epoch, Kind};
use imgbuild_formats::squashfs;
use imgbuild_pki::{Authority, AuthoritySpec, KeyKind, KeyLabel, Validity};
use std::collections::BTreeSet;
use std::io::ErrorKind;
use std::path::{Path, PathBuf};
use std::process::Command;
use std::sync::OnceLock;

/// A cluster with SSH host keys and a many-key PKI layout, along with all of its private keys.
struct Cluster {
    dir: PathBuf,
    out: PathBuf,
    /// The CA key and the cluster secret, which must not appear outside the secret file.
    root: Needles,
    /// All other keys, which belong in their node's layer and in the admin bundle.
    leaves: Needles,
}

/// Named byte patterns to search for, with several encodings of each key.
#[derive(Default)]
struct Needles {
    forms: Vec<(String, Vec<u8>)>,
    searcher: OnceLock<AhoCorasick>,
}

impl Needles {
    fn put(&mut self, name: &str, form: &str, bytes: &[u8]) {
        assert!(
            bytes.len() >= 24,
            "{name} as {form} would be found by chance"
        );
        self.forms
            .push((format!("{name} ({form})"), bytes.to_vec()));
    }

    /// Adds `raw` as bytes, as lower- and upper-case hex, and as base64 at all three alignments.
    /// The end of the base64 is dropped because it depends on the following bytes.
    fn put_raw(&mut self, name: &str, raw: &[u8]) {
        self.put(name, "raw", raw);
        let hex: String = raw.iter().map(|byte| format!("{byte:02x}")).collect();
        self.put(name, "hexadecimal", hex.as_bytes());
        self.put(
            name,
            "upper-case hexadecimal",
            hex.to_uppercase().as_bytes(),
        );
        for skip in 0..3 {
            let whole = &raw[skip..][..(raw.len() - skip) / 3 * 3];
            self.put(name, "base64", base64(whole).as_bytes());
        }
    }

    /// Adds a PEM private key as text lines, as DER, and as its raw scalar.
    fn put_pem(&mut self, name: &str, pem: &str) {
        let body: Vec<&str> = pem
            .lines()
            .filter(|line| !line.starts_with("-----"))
            .collect();
        // Every OpenSSH ed25519 key starts with the same line, including those in Go's modules.
        let header = usize::from(pem.contains("OPENSSH"));
        for line in body[header..].iter().filter(|line| line.len() >= 40) {
            self.put(name, "PEM", line.as_bytes());
        }
        let der = unbase64(&body.concat());
        self.put(name, "DER", &der);
        self.put_raw(name, &scalar(pem, &der));
    }

    fn search(&self, bytes: &[u8]) -> BTreeSet<&str> {
        let searcher = self
            .searcher
            .get_or_init(|| AhoCorasick::new(self.forms.iter().map(|(_, bytes)| bytes)).unwrap());
        let found = searcher.find_overlapping_iter(bytes);
        found
            .map(|hit| self.forms[hit.pattern().as_usize()].0.as_str())
            .collect()
    }
}

fn pipe(script: &str, input: &[u8]) -> Vec<u8> {
    let file = tempfile::NamedTempFile::new().unwrap();
    fs_err::write(file.path(), input).unwrap();
    let output = run(Command::new("sh").args(["-c", script]).arg(file.path()));
    assert!(output.status.success(), "{script}: {output:?}");
    output.stdout
}

fn base64(bytes: &[u8]) -> String {
    String::from_utf8(pipe("base64 -w0 \"$0\"", bytes)).unwrap()
}

fn unbase64(text: &str) -> Vec<u8> {
    pipe("base64 -d \"$0\"", text.as_bytes())
}

/// Returns a key's 32 secret bytes. For P-256, that is the scalar printed by openssl. For an
/// OpenSSH ed25519 key, it is the seed, which precedes the second copy of the public key
/// (PROTOCOL.key).
fn scalar(pem: &str, der: &[u8]) -> Vec<u8> {
    if pem.contains("OPENSSH") {
        let mark = [0, 0, 0, 64];
        let at = der.windows(4).rposition(|window| window == mark).unwrap() + 4;
        return der[at..at + 32].to_vec();
    }
    let printed = pipe("openssl pkey -in \"$0\" -noout -text", pem.as_bytes());
    let printed = String::from_utf8(printed).unwrap();
    let (_, after) = printed.split_once("priv:").unwrap();
    let (digits, _) = after.split_once("pub:").unwrap();
    let bytes: Vec<u8> = digits
        .split(|c: char| !c.is_ascii_hexdigit())
        .filter(|word| !word.is_empty())
        .map(|word| u8::from_str_radix(word, 16).unwrap())
        .collect();
    bytes[bytes.len() - 32..].to_vec()
}

impl Cluster {
    fn get() -> &'static Self {
        static CLUSTER: OnceLock<Cluster> = OnceLock::new();
        CLUSTER.get_or_init(Self::build)
    }

    fn build() -> Self {
        let dir = shared_scratch();
        let recipe = small_copy(&dir.join("recipe"), "vm-3node");
        let out = dir.join("out");
        let mut build = imgbuild();
        build.arg("build").arg(&recipe).arg("--out").arg(&out);
        must(build.args(["--format", "img,overlay"]));
        let mut root = Needles::default();
        let validity = Validity::starting(Epoch::try_from(now()).unwrap(), 3650).unwrap();
        let spec = AuthoritySpec {
            label: KeyLabel::new(["ca", "etcd"]),
            common_name: "etcd-ca".to_owned(),
            kind: KeyKind::P256,
            generation: 1,
            validity,
        };
        let authority = Authority::derive(&secret(), &spec).unwrap();
        let key = authority.expose_key().unwrap();
        // Confirm that this is the key that signed the cluster's certificates.
        let public = pipe("openssl pkey -in \"$0\" -pubout", key.expose().as_bytes());
        let ca = out.join("admin/ca.crt");
        let used = tool(
            "openssl",
            &["x509", "-in", ca.to_str().unwrap(), "-noout", "-pubkey"],
        );
        assert_eq!(String::from_utf8(public).unwrap(), used);
        root.put_pem("the authority's key", key.expose());
        root.put_raw("the cluster's secret", b"the secret that the tests know..");
        let text = secret().to_text();
        let line = text.expose().lines().last().unwrap();
        root.put(
            "the cluster's secret",
            "text",
            line.split(' ').next_back().unwrap().as_bytes(),
        );

        let mut leaves = Needles::default();
        let admin = fs_err::read_to_string(out.join("admin/client.key")).unwrap();
        leaves.put_pem("admin/client.key", &admin);
        for node in ["etcd-0", "etcd-1", "etcd-2"] {
            let boot = dir.join(node);
            extract_boot(&out.join(format!("{node}.img")), &boot);
            for (path, bytes) in files_of(&own_layer(&boot)) {
                if let Ok(text) = String::from_utf8(bytes)
                    && text.contains("PRIVATE KEY-----")
                {
                    leaves.put_pem(&format!("{node}:{path}"), &text);
                }
            }
        }
        let keys: BTreeSet<&str> = leaves
            .forms
            .iter()
            .map(|(name, _)| name.split(' ').next().unwrap())
            .collect();
        assert!(keys.len() > 3 * 4, "{keys:?}");
        Self {
            dir,
            out,
            root,
            leaves,
        }
    }
}

fn own_layer(boot: &Path) -> PathBuf {
    let layers = files_below(&boot.join("layers"));
    layers
        .into_iter()
        .find(|file| file.to_str().unwrap().contains("/20-"))
        .unwrap()
}

/// Returns the paths and contents of a layer's regular files.
fn files_of(layer: &Path) -> Vec<(String, Vec<u8>)> {
    let tree = squashfs::read(&fs_err::read(layer).unwrap()).unwrap();
    tree.iter()
        .filter_map(|(path, entry)| match &entry.kind {
            Kind::File(body) => Some((path.to_string(), body.bytes().to_vec())),
            _ => None,
        })
        .collect()
}

#[test]
fn no_private_key_is_in_the_store() {
    let cluster = Cluster::get();
    let mut needles = Needles::default();
    needles.forms.extend(cluster.root.forms.iter().cloned());
    needles.forms.extend(cluster.leaves.forms.iter().cloned());
    let mut searched = 0;
    let under_way = ["tmp", "partial"].map(|dir| shared_store().join(dir));
    // Skip inputs fetched by hash, since they predate every key.
    let inputs: BTreeSet<PathBuf> = ["recipes", "tests/recipes"]
        .map(|dir| files_below(&repository().join(dir)))
        .iter()
        .flatten()
        .filter(|file| file.extension().is_some_and(|end| end == "lock"))
        .flat_map(|lock| digests(&fs_err::read_to_string(lock).unwrap()))
        .map(|digest| object(&shared_store(), &digest))
        .collect();
    let files = files_below(&shared_store()).into_iter();
    for file in files.filter(|file| !inputs.contains(file)) {
        let bytes = match fs_err::read(&file) {
            // Concurrent builds from other tests may remove their temporary files.
            Err(error)
                if error.kind() == ErrorKind::NotFound
                    && under_way.iter().any(|dir| file.starts_with(dir)) =>
            {
                continue;
            }
            read => read.unwrap(),
        };
        let found = needles.search(&bytes);
        assert!(found.is_empty(), "{} has {found:?}", file.display());
        searched += bytes.len();
    }
    assert!(
        searched > 100 << 20,
        "only {searched} bytes are in the store"
    );
    // The metadata next to the images must not contain keys either.
    for name in ["build.json", ".state.json", "SHA256SUMS"] {
        let found = needles.search(&fs_err::read(cluster.out.join(name)).unwrap());
        assert!(found.is_empty(), "{name} has {found:?}");
    }
}

#[test]
fn ca_key_is_not_in_any_image_or_archive() {
    let cluster = Cluster::get();
    let clean = |what: &str, bytes: &[u8]| {
        let found = cluster.root.search(bytes);
        assert!(found.is_empty(), "{what} has {found:?}");
    };
    let mut keys_met = 0;
    for file in files_below(&cluster.out) {
        clean(&file.display().to_string(), &fs_err::read(&file).unwrap());
    }
    for node in ["etcd-0", "etcd-1", "etcd-2"] {
        for file in files_below(&cluster.dir.join(node)) {
            let shown = file.display().to_string();
            clean(&shown, &fs_err::read(&file).unwrap());
            if shown.ends_with(".squashfs") {
                for (path, bytes) in files_of(&file) {
                    clean(&format!("{shown}: {path}"), &bytes);
                    keys_met += cluster.leaves.search(&bytes).len();
                }
            }
            if shown.ends_with(".EFI") {
                let initramfs = "objcopy -O binary --only-section=.initrd \"$0\" \"$0.initrd\" \
                                 && zstd -dcq \"$0.initrd\"; rm -f \"$0.initrd\"";
                clean(
                    &format!("the initramfs of {shown}"),
                    &pipe(initramfs, &fs_err::read(&file).unwrap()),
                );
            }
        }
    }
    for node in ["etcd-0", "etcd-1", "etcd-2"] {
        let name = format!("{node}.overlay.tar.gz");
        let archive = pipe(
            "zcat \"$0\"",
            &fs_err::read(cluster.out.join(&name)).unwrap(),
        );
        clean(&name, &archive);
        let met = cluster.leaves.search(&archive).len();
        assert!(
            met >= 4,
            "only {met} forms of its node's keys are in {name}"
        );
    }
    // As a positive control, the search must find each node's own keys.
    assert!(
        keys_met >= 3 * 4,
        "only {keys_met} forms of the nodes' own keys were met"
    );
    let file = fs_err::read(cluster.dir.join("recipe/vm-3node.secret")).unwrap();
    assert!(
        !cluster.root.search(&file).is_empty(),
        "the secret is not found in its own file"
    );
}
