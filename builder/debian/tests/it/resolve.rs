//! Resolution tests on small synthetic archives.

use imgbuild_base::{Arch, ByteSize, Digest};
use imgbuild_debian::index::{PackageIndexError, VerifiedIndex};
use imgbuild_debian::lock::LockedPackage;
use imgbuild_debian::relation::PackageName;
use imgbuild_debian::release::{Compression, IndexRef};
use imgbuild_debian::resolve::{ResolveError, ResolveOptions, resolve};
use std::assert_matches;
use std::io::Read;

/// Builds an index from lines of the form `name version | Field: value | …`.
fn index(suite: &str, lines: &str) -> VerifiedIndex {
    let mut text = String::new();
    for line in lines.lines().map(str::trim).filter(|line| !line.is_empty()) {
        let mut parts = line.split('|').map(str::trim);
        let (name, version) = parts.next().unwrap().split_once(' ').unwrap();
        let fields: Vec<&str> = parts.collect();
        text += &format!("Package: {name}\nVersion: {version}\n");
        if !fields.iter().any(|field| field.starts_with("Architecture")) {
            text += "Architecture: amd64\n";
        }
        for field in fields {
            text += &format!("{}\n", field.replace('/', "|"));
        }
        let digest = Digest::of(text.as_bytes());
        text += &format!("Filename: pool/{name}_{version}.deb\nSize: 5\nSHA256: {digest}\n\n");
    }
    raw(suite, &text).unwrap()
}

fn raw(suite: &str, text: &str) -> Result<VerifiedIndex, PackageIndexError> {
    let mut xz = Vec::new();
    liblzma::bufread::XzEncoder::new(text.as_bytes(), 1)
        .read_to_end(&mut xz)
        .unwrap();
    IndexRef {
        suite: suite.parse().unwrap(),
        component: "main".parse().unwrap(),
        path: "main/binary-amd64/Packages.xz".into(),
        by_hash: None,
        compression: Compression::Xz,
        sha256: Digest::of(&xz),
        size: ByteSize::bytes(xz.len() as u64),
        not_automatic: suite.ends_with("backports"),
    }
    .verify(&xz)
}

fn solve(
    indexes: &[VerifiedIndex],
    wanted: &[&str],
    change: impl Fn(&mut ResolveOptions),
) -> Result<Vec<LockedPackage>, ResolveError> {
    let parsed: Vec<_> = indexes.iter().map(|index| index.parse().unwrap()).collect();
    let wanted: Vec<_> = wanted.iter().map(|text| text.parse().unwrap()).collect();
    let mut options = ResolveOptions::new(Arch::Amd64);
    change(&mut options);
    resolve(&parsed, &wanted, &options).map(|found| found.packages)
}

fn names(answer: Result<Vec<LockedPackage>, ResolveError>) -> Vec<String> {
    let shown = |one: &LockedPackage| format!("{} {}", one.name, one.version);
    answer.unwrap().iter().map(shown).collect()
}

const DEFAULT_OPTIONS: fn(&mut ResolveOptions) = |_| {};

#[test]
fn selects_newest_versions_and_transitive_dependencies() {
    let main = index(
        "trixie",
        "aa 1 | Depends: bb (>= 2), cc:any | Recommends: zz
         bb 1
         bb 2
         bb 3~rc1 | Pre-Depends: dd
         cc 1 | Architecture: all
         cc 9 | Architecture: arm64
         dd 1
         zz 1",
    );
    let answer = solve(&[main], &["aa"], DEFAULT_OPTIONS);
    assert_eq!(names(answer), ["aa 1", "bb 3~rc1", "cc 1", "dd 1"]);
}

#[test]
fn picks_alternatives_and_providers_in_preference_order() {
    let main = index(
        "trixie",
        "aa 1 | Depends: nosuch / bb / cc
         bb 1
         cc 1
         base 1 | Depends: awk
         gawk 1 | Provides: awk | Priority: optional
         mawk 1 | Provides: awk | Priority: required
         libx 1 | Depends: abi (= 2)
         old 1 | Provides: abi
         new 1 | Provides: abi (= 2)
         cron 1 | Depends: mail-agent
         aagent 1 | Provides: mail-agent
         exim 1 | Provides: default-mta, mail-agent
         postfix 1 | Provides: mail-agent",
    );
    let answer = solve(
        std::slice::from_ref(&main),
        &["aa", "base", "libx"],
        DEFAULT_OPTIONS,
    );
    assert_eq!(
        names(answer),
        ["aa 1", "base 1", "bb 1", "libx 1", "mawk 1", "new 1"]
    );
    let answer = solve(
        std::slice::from_ref(&main),
        &["base", "gawk"],
        DEFAULT_OPTIONS,
    );
    assert_eq!(names(answer), ["base 1", "gawk 1"]);
    let answer = solve(&[main], &["cron"], DEFAULT_OPTIONS);
    assert_eq!(names(answer), ["cron 1", "exim 1"], "Debian's default");
}

#[test]
fn conflicts_are_avoided_or_explained() {
    let main = index(
        "trixie",
        "aa 1 | Depends: bb / cc
         bb 1 | Conflicts: dd
         cc 1
         dd 1
         ee 1 | Breaks: cc (<< 2)
         mta1 1 | Provides: mta | Conflicts: mta
         mta2 1 | Provides: mta | Conflicts: mta",
    );
    let main = std::slice::from_ref(&main);
    assert_eq!(
        names(solve(main, &["aa", "dd"], DEFAULT_OPTIONS)),
        ["aa 1", "cc 1", "dd 1"]
    );
    assert_eq!(names(solve(main, &["mta1"], DEFAULT_OPTIONS)), ["mta1 1"]);
    let Err(ResolveError::Conflict(words)) = solve(main, &["mta1", "mta2"], DEFAULT_OPTIONS) else {
        panic!("a conflict")
    };
    assert!(words.contains("mta1") && words.contains("mta2"), "{words}");
    let Err(ResolveError::Conflict(words)) = solve(main, &["ee", "cc"], DEFAULT_OPTIONS) else {
        panic!("a conflict")
    };
    assert!(words.contains("cc (<< 2)"), "{words}");
}

#[test]
fn respects_suite_preference_and_pins() {
    let indexes = [
        index("trixie", "aa 1 | Depends: bb\nbb 1\nkk 1"),
        index("trixie-security", "bb 1+deb13u1\naa 1"),
        index(
            "trixie-backports",
            "bb 2\nkk 2 | Depends: bb (>= 2)\nonly 1",
        ),
    ];
    let answer = solve(&indexes, &["aa"], DEFAULT_OPTIONS).unwrap();
    assert_eq!(answer[0].suite.as_str(), "trixie");
    assert_eq!(answer[1].version.as_str(), "1+deb13u1");
    assert_eq!(answer[1].suite.as_str(), "trixie-security");
    assert_eq!(answer[1].path.as_str(), "pool/bb_1+deb13u1.deb");
    // Backports are only used as a last resort or when pinned.
    assert_eq!(
        names(solve(&indexes, &["only"], DEFAULT_OPTIONS)),
        ["only 1"]
    );
    let from_backports = solve(&indexes, &["kk"], |options| {
        let suite = "trixie-backports".parse().unwrap();
        options.suites.insert("kk".parse().unwrap(), suite);
        // The choice of a suite overrides the locked version.
        let locked = "1".parse().unwrap();
        options.locked.insert("kk".parse().unwrap(), locked);
    });
    assert_eq!(names(from_backports), ["bb 2", "kk 2"]);
}

/// Resolves with `locked` versions, and returns the packages and the reasons for moved pins.
fn resolve_with_pins(
    text: &str,
    wanted: &str,
    locked: &str,
    updated: &str,
) -> (String, Vec<String>) {
    let main = index("trixie", text);
    let wanted: Vec<_> = wanted.split(' ').map(|it| it.parse().unwrap()).collect();
    let mut options = ResolveOptions::new(Arch::Amd64);
    for (name, version) in locked.split(", ").filter_map(|it| it.split_once(' ')) {
        let (name, version) = (name.parse().unwrap(), version.parse().unwrap());
        options.locked.insert(name, version);
    }
    let updated = updated.split_whitespace().map(|it| it.parse().unwrap());
    options.updated.extend(updated);
    let found = resolve(&[main.parse().unwrap()], &wanted, &options).unwrap();
    let reasons = found.moved.iter();
    let reasons = reasons.map(|it| format!("{}: {}", it.name, it.reason));
    (
        names(Ok(found.packages.clone())).join(", "),
        reasons.collect(),
    )
}

#[test]
fn locked_versions_move_only_as_far_as_needed() {
    let text = "lib 1
         lib 2
         bin 1 | Depends: lib (= 1)
         bin 2 | Depends: lib (= 2)
         kernel 1
         kernel 2
         modest 1 | Depends: lib
         modern 1 | Depends: lib (>= 2)
         rough 1 | Breaks: kernel (<< 2)";
    let add = |wanted| resolve_with_pins(text, wanted, "bin 1, kernel 1, lib 1", "");
    assert_eq!(
        add("bin kernel modest"),
        ("bin 1, kernel 1, lib 1, modest 1".to_owned(), vec![])
    );
    let (packages, reasons) = add("bin kernel modern");
    assert_eq!(packages, "bin 2, kernel 1, lib 2, modern 1");
    assert_eq!(
        reasons,
        [
            "bin: bin 1 needs lib (= 1)",
            "lib: modern 1 needs lib (>= 2)"
        ]
    );
    let (packages, reasons) = add("bin kernel rough");
    assert_eq!(packages, "bin 1, kernel 2, lib 1, rough 1");
    assert_eq!(reasons, ["kernel: rough 1 breaks kernel (<< 2)"]);

    let (packages, reasons) = resolve_with_pins(text, "bin kernel", "bin 1, kernel 1", "lib");
    assert_eq!(packages, "bin 2, kernel 1, lib 2");
    assert_eq!(reasons, ["bin: bin 1 needs lib (= 1)"]);
}

#[test]
fn keeping_one_version_does_not_downgrade_another() {
    let text = "lib 1
         lib 2
         lib 3 | Breaks: addon (<< 3)
         addon 2
         addon 3
         headers 1 | Depends: lib (= 1)
         headers 3 | Depends: lib (= 3)";
    let (packages, _) = resolve_with_pins(text, "addon headers", "addon 2, lib 2", "");
    assert_eq!(packages, "addon 3, headers 3, lib 3");
}

#[test]
fn dependencies_on_excluded_packages_are_dropped() {
    let main = index(
        "trixie",
        "aa 1 | Depends: adduser, debconf-2.0, cc
         adduser 1 | Depends: passwd
         debconf 1 | Provides: debconf-2.0
         passwd 1
         cc 1",
    );
    let main = std::slice::from_ref(&main);
    let exclude = |options: &mut ResolveOptions| {
        for name in ["adduser", "debconf"] {
            options.exclude.insert(name.parse().unwrap());
        }
    };
    assert_eq!(names(solve(main, &["aa"], exclude)), ["aa 1", "cc 1"]);
    assert_matches!(solve(main, &["adduser"], exclude),
        Err(ResolveError::Excluded(name)) if name.as_str() == "adduser");
}

#[test]
fn tracks_dependencies_per_request() {
    let main = index(
        "trixie",
        "sudo 1 | Depends: libpam / libother, mta
         exim 1 | Provides: mta | Depends: libc
         libpam 1 | Pre-Depends: libc
         libother 1
         base 1 | Depends: libc, tool
         tool 1
         libc 1",
    );
    let indexes = [main.parse().unwrap()];
    let wanted = ["sudo", "base"].map(|name| name.parse().unwrap());
    let found = resolve(&indexes, &wanted, &ResolveOptions::new(Arch::Amd64)).unwrap();
    let of = |wishes| {
        found
            .needed_by_first(wishes)
            .into_iter()
            .map(|name| name.to_string())
            .collect::<Vec<_>>()
    };
    assert_eq!(of(0), [""; 0]);
    assert_eq!(of(1), ["exim", "libc", "libpam", "sudo"]);
    assert_eq!(of(2).len(), found.packages.len());
}

#[test]
fn explains_conflicts_in_one_sentence() {
    let main = index(
        "trixie",
        "exim4 1 | Depends: exim4-daemon
         exim4-daemon 1 | Provides: mta | Conflicts: mta
         postfix 1 | Provides: mta | Conflicts: mta
         zfs 1 | Depends: zfs-dkms
         zfs-dkms 1 | Depends: dkms
         old 1 | Depends: libc (<< 2)
         libc 2
         htop 1",
    );
    let why = |wanted: &[&str]| {
        let error = solve(std::slice::from_ref(&main), wanted, DEFAULT_OPTIONS).unwrap_err();
        error.to_string()
    };
    assert_eq!(
        why(&["htop", "exim4", "postfix"]),
        "exim4 and postfix cannot be installed together: postfix conflicts with mta, which \
         exim4-daemon (for exim4) provides"
    );
    assert_eq!(
        why(&["htop", "zfs"]),
        "zfs cannot be installed: zfs-dkms (for zfs) needs dkms, but no such package"
    );
    assert_eq!(
        why(&["old"]),
        "old cannot be installed: old needs libc (<< 2), but there is only libc 2"
    );
    assert_eq!(
        why(&["htpo"]),
        "no package named \"htpo\", or providing it, in trixie: did you mean htop?"
    );
    let both = why(&["htpo", "htop", "raspi-config"]);
    let names = both.lines().map(|line| line.split('"').nth(1).unwrap());
    assert_eq!(Vec::from_iter(names), ["htpo", "raspi-config"]);
}

#[test]
fn error_names_the_unsatisfiable_dependency() {
    let main = index("trixie", "aa 1 | Depends: bb (>= 2)\nbb 1");
    let main = std::slice::from_ref(&main);
    let Err(ResolveError::Conflict(words)) = solve(main, &["aa"], DEFAULT_OPTIONS) else {
        panic!("a conflict")
    };
    assert!(words.contains("bb (>= 2)"), "{words}");
    let error = solve(main, &["typo"], DEFAULT_OPTIONS).unwrap_err();
    assert_eq!(
        error.to_string(),
        "no package named \"typo\", or providing it, in trixie: check the name and the architecture"
    );
}

#[test]
fn malformed_index_reports_the_line() {
    let error = |text: &str| {
        raw("trixie", text)
            .unwrap()
            .parse()
            .unwrap_err()
            .to_string()
    };
    assert_eq!(
        error("Package: a\nVersion: 1\nArchitecture: all\nFilename: x\nSize: big\n"),
        "main/binary-amd64/Packages.xz, line 1: package \"a\" has the invalid Size \"big\""
    );
    assert_eq!(
        error("\nPackage: a\nbroken\n"),
        "main/binary-amd64/Packages.xz: line 3 of the control file is \"broken\": expected \"Name: value\""
    );
}

#[test]
fn recommends_only_missing_packages_that_pass_the_filter() {
    let main = index(
        "trixie",
        "curl 1 | Depends: libcurl
         libcurl 1 | Recommends: ca-certificates, docs
         ca-certificates 1 | Recommends: openssl
         podman 1 | Recommends: gone / nftables / iptables
         nftables 1
         iptables 1
         openssl 1
         docs 1
         tar 1 | Recommends: openssl",
    );
    let parsed = [main.parse().unwrap()];
    let recommended = |wanted: &[&str], own: usize| {
        let wanted: Vec<_> = wanted.iter().map(|text| text.parse().unwrap()).collect();
        let found = resolve(&parsed, &wanted, &ResolveOptions::new(Arch::Amd64)).unwrap();
        let matters = |name: &PackageName| name.as_str() != "docs";
        let further = found.recommended(&parsed, &found.needed_by_first(own), matters);
        let names: Vec<String> = further.iter().map(ToString::to_string).collect();
        names.join(" ")
    };
    assert_eq!(recommended(&["curl", "tar"], 1), "ca-certificates");
    assert_eq!(recommended(&["curl", "ca-certificates"], 2), "openssl");
    assert_eq!(recommended(&["podman"], 1), "nftables");
    assert_eq!(recommended(&["podman", "iptables"], 1), "");
    assert_eq!(recommended(&["tar"], 0), "");
}
