//! `imgbuild inspect`: describes an image or a card.

use super::args::InspectArgs;
use super::secret::read_project_secret;
use crate::failure::Result;
use crate::messages::{Message, card};
use crate::terminal::{Terminal, render_table};
use imgbuild_base::{AnyError, ByteSize, Failure, Untrusted, date, input};
use imgbuild_engine::project::{Project, boot_keys};
use imgbuild_media::inspect::Inspection;
use imgbuild_media::last_boot::LastBoot;
use imgbuild_media::signatures::{BootCertificates, DiskSignatures};
use imgbuild_pki::Certificate;
use std::path::Path;

const REWRITE: &str = "do not give the node its state key or its layer; reflash it with `imgbuild flash \
                       NAME NODE --keep-state`";

/// Runs `imgbuild inspect`.
pub(crate) fn inspect(terminal: &Terminal, args: &InspectArgs) -> Result<()> {
    let expected = expected_certificates(terminal, args)?;
    let mut found = imgbuild_media::inspect::inspect(&args.path)?;
    if let (Some(signatures), Some(expected)) = (&mut found.signatures, &expected) {
        signatures.compare_keys(expected);
    }
    terminal.print_json(&Message::Inspect(to_message(&found)));
    terminal.print_result(&if args.report {
        format_board_report(&found)
    } else {
        format_inspection(&found)
    });
    found.check_layers().map_err(|error| {
        error.hint("flash the image again; a layer's name ends with the first digits of its expected digest")
    })?;
    match signature_problem(found.signatures.as_ref(), expected.as_ref()) {
        Some(problem) => Err(Failure::Verify.error(problem).hint(REWRITE)),
        None => Ok(()),
    }
}

fn signature_problem(
    found: Option<&DiskSignatures>,
    expected: Option<&BootCertificates>,
) -> Option<String> {
    let Some(found) = found else {
        return expected.map(|_| "the disk is not signed by the cluster's key".to_owned());
    };
    if expected.is_some_and(|expected| found.has_foreign_signer(expected)) {
        return Some("the disk is signed by a different key than the cluster's".to_owned());
    }
    let file = found.unverified.first()?;
    Some(format!(
        "{} does not match its signature",
        escape_untrusted(file)
    ))
}

fn expected_certificates(
    terminal: &Terminal,
    args: &InspectArgs,
) -> Result<Option<BootCertificates>> {
    if let Some(dir) = &args.certificates {
        return Ok(Some(BootCertificates {
            signing: read_certificate(&dir.join("db.der"))?,
            platform: read_certificate(&dir.join("PK.der"))?,
        }));
    }
    let Some(name) = &args.recipe else {
        return Ok(None);
    };
    let project = Project::find(name)?;
    let secret = read_project_secret(terminal, &project, &args.secret)?;
    let keys = boot_keys::from_secret(&project, &project.existing_lock()?, &secret)?
        .ok_or_else(boot_keys::not_configured_error)?;
    Ok(Some(BootCertificates {
        signing: keys.certificate().clone(),
        platform: keys.platform_certificate().clone(),
    }))
}

fn read_certificate(path: &Path) -> Result<Certificate> {
    let hint = "pass the secure-boot directory of a build or a release";
    let der = input::read(path).map_err(|error| AnyError::from(error).hint(hint))?;
    Certificate::from_der(der).map_err(|error| {
        Failure::Usage
            .error(error)
            .while_doing(format!("reading {}", path.display()))
            .hint(hint)
    })
}

/// Converts an inspection to its JSON form.
fn to_message(found: &Inspection) -> card::Inspection {
    let node = found.node.as_ref().map(|identity| card::NodeIdentity {
        cluster: identity.cluster.clone(),
        node: identity.node.clone(),
    });
    let certificates = found.certificates.iter().map(|one| card::FoundCertificate {
        file: one.file.clone(),
        subject: one.subject.clone(),
        from: one.from.seconds(),
        until: one.until.seconds(),
    });
    let layers = found.layers.iter().map(|layer| card::LayerReport {
        name: layer.name.clone(),
        size: layer.size,
        sha256: layer.sha256.to_string(),
        sound: layer.sound,
    });
    card::Inspection {
        size: found.size,
        table: found.table,
        partitions: found.partitions,
        board: found.board,
        arch: found.arch.clone(),
        debian: found.debian.clone(),
        etcd: found.etcd.clone(),
        node,
        address: found.address,
        certificates: certificates.collect(),
        generation: found.generation,
        layers: layers.collect(),
        signatures: found.signatures.as_ref().map(|all| card::BootSignatures {
            signer: all
                .signer
                .as_ref()
                .map(|signer| signer.subject().to_owned()),
            sha256: all.signer_digest().map(|digest| digest.to_string()),
            signer_checked: all.is_signer_checked,
            unverified: all.unverified.clone(),
        }),
        encrypted: found.is_encrypted,
        exposed_layers: found.exposed_layers.clone(),
        boot_error: found.last_boot.error.clone(),
        last_boot: found.last_boot.report.clone(),
        likely_cause: found.last_boot.likely_cause(),
    }
}

/// Returns the etcd version, "none" if there is no etcd, or "unknown" if the layers could not be
/// read.
fn etcd_version(found: &Inspection) -> &str {
    let is_read = !found.layers.is_empty() && found.layers.iter().all(|layer| layer.sound);
    let missing = if is_read { "none" } else { "unknown" };
    found.etcd.as_deref().unwrap_or(missing)
}

fn format_inspection(found: &Inspection) -> String {
    let unknown = || "unknown".to_owned();
    let mut lines = vec![
        ("board", found.board.map_or_else(unknown, str::to_owned)),
        ("architecture", found.arch.clone().unwrap_or_else(unknown)),
        ("Debian", found.debian.clone().unwrap_or_else(unknown)),
        ("etcd", etcd_version(found).to_owned()),
    ];
    match &found.node {
        Some(identity) => {
            lines.push(("cluster", identity.cluster.clone()));
            lines.push(("node", identity.node.clone()));
            lines.extend(found.address.map(|address| ("address", address.to_string())));
        }
        None => lines.push((
            "node",
            "none: it lacks a node's keys, which `flash --from`, a configuration disk or `node-layer` adds"
                .to_owned(),
        )),
    }
    if found.generation > 0 {
        let text = format!("{}, from `imgbuild deploy`", found.generation);
        lines.push(("generation", text));
    }
    if let Some(all) = &found.signatures {
        if let Some((signer, digest)) = all.signer.as_ref().zip(all.signer_digest()) {
            lines.push((
                "signed by",
                format!("{} (SHA-256 {digest})", signer.subject()),
            ));
        }
        let parts = "keys, entries, boot loader, kernel and all layers";
        if !all.unverified.is_empty() {
            lines.push(("NOT VERIFIED", all.unverified.join(", ")));
        } else if all.is_signer_checked {
            lines.push(("verified", parts.to_owned()));
        } else {
            lines.push(("consistent", parts.to_owned()));
            let hint = "signer not checked: pass --recipe NAME or --certificates DIR";
            lines.push(("warning", hint.to_owned()));
        }
    }
    if found.is_encrypted {
        lines.push(("state", "encrypted, with the node's layer in it".to_owned()));
    }
    for name in &found.exposed_layers {
        let text = format!("{name} contains a node's keys until this node next unlocks its state");
        lines.push(("NOT ENCRYPTED", text));
    }
    if let Some(until) = found.earliest_expiry() {
        lines.push((
            "certificates",
            format!("the first expires on {}", date(until)),
        ));
    }
    let disk = format!(
        "{}, {} with {} partition{}",
        ByteSize::bytes(found.size),
        found.table,
        found.partitions,
        if found.partitions == 1 { "" } else { "s" }
    );
    lines.push(("disk", disk));
    let mut text: String = lines
        .iter()
        .map(|(what, value)| format!("{what:<13} {}\n", Untrusted(value)))
        .collect();
    if !found.certificates.is_empty() {
        let rows: Vec<Vec<String>> = found
            .certificates
            .iter()
            .map(|one| {
                vec![
                    escape_untrusted(&one.file),
                    escape_untrusted(&one.subject),
                    date(one.until),
                ]
            })
            .collect();
        let head = ["certificate", "subject", "valid until"];
        text.push_str(&format!("\n{}\n", render_table(&head, &rows)));
    }
    let rows: Vec<Vec<String>> = found
        .layers
        .iter()
        .map(|layer| {
            let state = if layer.sound { "" } else { "DAMAGED" };
            vec![
                escape_untrusted(&layer.name),
                ByteSize::bytes(layer.size).to_string(),
                layer.sha256.to_string(),
                state.to_owned(),
            ]
        })
        .collect();
    let head = ["layer", "size", "sha256", ""];
    text.push_str(&format!("\n{}", render_table(&head, &rows)));
    text + "\n" + &format_last_boot(&found.last_boot, |_| true)
}

fn format_last_boot(boot: &LastBoot, is_shown: fn(&&str) -> bool) -> String {
    let mut text = String::new();
    for (title, file) in [("last boot", &boot.report), ("boot error", &boot.error)] {
        let Some(file) = file else { continue };
        text += &format!("\n{title}:\n\n");
        for line in file.lines().filter(is_shown) {
            text += &format!("    {}\n", Untrusted(line));
        }
    }
    text + "\nIf the node cannot be reached, the likely cause is that " + boot.likely_cause()
}

/// Formats a board report in Markdown, omitting names, addresses and certificates.
fn format_board_report(found: &Inspection) -> String {
    let known = |text: &Option<String>| escape_untrusted(text.as_deref().unwrap_or("unknown"));
    let layers = found.layers.iter().filter(|layer| !layer.own).map(|layer| {
        format!(
            "  - {} {:.16}\n",
            escape_untrusted(&layer.name),
            layer.sha256.to_string()
        )
    });
    format!(
        "- imgbuild: {version}\n\
         - image: {board}, {arch}, Debian {debian}, etcd {etcd}\n\
         - layers:\n{layers}\
         {boot}",
        // The indented lines are the status page.
        boot = format_last_boot(&found.last_boot, |line| !line.is_empty()
            && !line.starts_with(' ')),
        version = env!("CARGO_PKG_VERSION"),
        board = found.board.unwrap_or("unknown board"),
        arch = known(&found.arch),
        debian = known(&found.debian),
        etcd = escape_untrusted(etcd_version(found)),
        layers = layers.collect::<String>(),
    )
}

/// Escapes text from the image, so that it cannot spoof imgbuild's own output.
fn escape_untrusted(text: &str) -> String {
    Untrusted(text).to_string()
}

#[cfg(test)]
mod tests {
    use super::*;
    use imgbuild_base::{Digest, Epoch};
    use imgbuild_media::inspect::{FoundCertificate, LayerReport, NodeIdentity};

    #[test]
    fn escapes_control_characters_from_the_image() {
        let evil = "x\u{1b}[2J\u{9b}1mDebian        genuine\n\u{202e}";
        let found = Inspection {
            size: 1 << 20,
            table: "GPT",
            partitions: 1,
            board: None,
            arch: Some(evil.to_owned()),
            debian: Some(evil.to_owned()),
            etcd: Some(evil.to_owned()),
            node: Some(NodeIdentity {
                cluster: evil.to_owned(),
                node: evil.to_owned(),
            }),
            address: None,
            certificates: vec![FoundCertificate {
                file: evil.to_owned(),
                subject: evil.to_owned(),
                from: Epoch::ZERO,
                until: Epoch::ZERO,
            }],
            layers: vec![LayerReport {
                name: evil.to_owned(),
                size: 1,
                sha256: Digest::of(b""),
                own: false,
                sound: true,
            }],
            generation: 0,
            signatures: None,
            is_encrypted: false,
            exposed_layers: vec![evil.to_owned()],
            last_boot: LastBoot {
                error: Some(evil.to_owned()),
                report: Some(evil.to_owned()),
            },
        };
        for text in [format_inspection(&found), format_board_report(&found)] {
            let allowed = |c: char| c == '\n' || c.is_ascii_graphic() || c == ' ';
            assert!(text.chars().all(allowed), "{text:?}");
            assert!(!text.contains("\nDebian        genuine"), "{text}");
        }
        let line = Message::Inspect(to_message(&found)).to_json_line().unwrap();
        assert!(
            line.chars().all(|c| c.is_ascii_graphic() || c == ' '),
            "{line:?}"
        );
        assert!(line.contains("\\u001b[2J\\u009b1m"), "{line}");
    }
}
