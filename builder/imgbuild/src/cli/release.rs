//! `imgbuild release` and `imgbuild verify`.

use super::args::{GlobalArgs, ReleaseArgs, VerifyArgs};
use super::cache;
use super::signing::{list_required_keys, public_key, read_signer};
use crate::failure::Result;
use crate::invocation::CliInvocation;
use crate::messages::{self, Message};
use crate::terminal::{Terminal, render_table};
use imgbuild_attest::{Layout, SigningKey};
use imgbuild_base::{ByteSize, Untrusted, counted, quoted};
use imgbuild_engine::project::request::{self, BuildOptions};
use imgbuild_engine::project::{Project, boot_keys, hazards};
use imgbuild_publish::countersign::{self, Countersigning};
use imgbuild_publish::release::{self, ReleaseOutput, ReleaseRequest, Signer};
use imgbuild_publish::verify::{self, VerifiedRelease};
use imgbuild_recipe::resolved::ImageFormat;

/// Runs `imgbuild release`.
pub(crate) fn release(terminal: &Terminal, global: &GlobalArgs, args: &ReleaseArgs) -> Result<()> {
    // Report an unusable key before building anything.
    let events = terminal.events();
    let signer = read_signer(&args.signing, terminal)?;
    let project = Project::find(&args.name)?;
    for warning in project.recipe.warning_messages() {
        events.warn(warning);
    }
    let out = args.out.clone().unwrap_or_else(|| project.release_path());
    let resources = cache::resource_options(terminal, global)?;
    let boot_keys = args
        .boot_key
        .as_ref()
        .map(|file| boot_keys::import(&project, file, &events))
        .transpose()?;
    let build = if args.with_secrets {
        let own = BuildOptions {
            secret: args.opening.options(args.secret.as_ref()),
            authority: args.authority.files(),
            on_expiry: args.expiry.policy(),
            ..BuildOptions::default()
        };
        let mut build = request::BuildRequest::new(project, &resources, &own, events)?;
        build.formats = [ImageFormat::Img].into();
        build
    } else {
        request::BuildRequest::without_secrets(project, &resources, events)?
            .with_secret(&args.opening.options(args.secret.as_ref()))
    };
    hazards::refuse_for_release(&build)?;
    let recipe = &build.project.recipe;
    let fits = |format: &&ImageFormat| {
        recipe
            .machines()
            .into_iter()
            .any(|machine| format.is_for(machine))
    };
    if let Some(format) = args.format.iter().find(|format| !fits(format)) {
        let error = imgbuild_base::Failure::Usage.error(format!(
            "no node of this recipe boots from a {format} template"
        ));
        return Err(error.hint("omit --format"));
    }
    let formats = match &args.format[..] {
        [] => release::list_default_formats(recipe),
        given => given.to_vec(),
    };
    let request = ReleaseRequest {
        formats,
        build,
        out,
        secrets: args.with_secrets,
        boot_keys,
        packing: args.compression.into(),
        names: args.name_template.clone(),
        layout: if args.flat {
            Layout::Flat
        } else {
            Layout::Nested
        },
        signer: signer.clone(),
    };
    if let (Some(place), Some(Signer::Own(key))) = (&args.countersign, &signer) {
        return countersign_release(terminal, args, request, place, key);
    }
    let released = release::release(&request)?;
    terminal.print_json(&Message::Release(release_message(&released)));
    terminal.print_summary(&format_release(&released, terminal.invocation()));
    Ok(())
}

fn countersign_release(
    terminal: &Terminal,
    args: &ReleaseArgs,
    request: ReleaseRequest,
    place: &str,
    key: &SigningKey,
) -> Result<()> {
    let keys = list_required_keys(&request.build.project.recipe, args.key.as_slice())?;
    let signing = Countersigning {
        place,
        first_signer: keys.into_iter().next(),
        key,
        out: args.out.as_deref(),
    };
    let signature = countersign::countersign(request, &signing)?;
    terminal.print_summary(&format!(
        "reproduced all {}, and signed them with the key {}\npublish {} next to the release's SHA256SUMS",
        counted(signature.files, "file"),
        key.id(),
        quoted(&signature.path)
    ));
    terminal.print_json(&Message::Cosignature(messages::release::Cosignature {
        path: signature.path,
        files: signature.files,
        key: key.public().to_line(),
    }));
    Ok(())
}

fn release_message(released: &ReleaseOutput) -> messages::release::Release {
    let files = released.files.iter().map(|file| messages::release::File {
        path: file.path.to_string(),
        size: file.size,
        sha256: file.sha256.to_string(),
    });
    messages::release::Release {
        name: released.manifest.name.to_string(),
        path: released.path.clone(),
        files: files.collect(),
        key: released.key.as_ref().map(|(_, line)| line.clone()),
    }
}

fn format_release(released: &ReleaseOutput, invocation: &CliInvocation) -> String {
    let rows: Vec<Vec<String>> = released
        .files
        .iter()
        .filter(|file| !released.manifest.results.contains(file))
        .map(|file| {
            vec![
                file.path.to_string(),
                ByteSize::bytes(file.size).to_string(),
            ]
        })
        .collect();
    let total = ByteSize::bytes(released.files.iter().map(|file| file.size).sum());
    let signed = match &released.key {
        Some((id, line)) => format!("signed with the key {id}; the public key for verification is {line}"),
        None => "not signed: the checksums detect damage, but not tampering (to sign, use --sign-key FILE)"
            .to_owned(),
    };
    let secret = if released.manifest.images.iter().any(|image| image.secret) {
        "files with SECRET in their names hold private keys: do not publish them\n"
    } else {
        ""
    };
    let path = quoted(&released.path);
    let check = match &released.key {
        Some((_, line)) => format!("verify {path} --key {line}"),
        None => format!("verify {path}"),
    };
    let check = invocation.follow_up_command(&check);
    format!(
        "\n{}\n\n{path}: {total}\n{signed}\n{secret}next: {check}",
        render_table(&["file", "size"], &rows)
    )
}

/// Runs `imgbuild verify`.
pub(crate) fn verify(terminal: &Terminal, global: &GlobalArgs, args: &VerifyArgs) -> Result<()> {
    let keys = args.key.iter().map(|key| public_key(key));
    let verified = verify::verify(&verify::VerifyRequest {
        place: &args.place,
        keys: keys.collect::<Result<_>>()?,
        rebuild: args.rebuild,
        resources: &global.resource_options()?,
        events: terminal.events(),
    })?;
    terminal.print_json(&Message::Verify(verify_message(&verified)));
    terminal.print_summary(&format_verification(&verified));
    Ok(())
}

fn verify_message(verified: &VerifiedRelease) -> messages::release::VerifiedReleaseReport {
    messages::release::VerifiedReleaseReport {
        name: verified.name.clone(),
        files: verified.files,
        images: verified.images,
        signed_by: verified.signed_by.first().cloned(),
        keys: verified.signed_by.clone(),
        rebuilt: verified.rebuilt,
        reused: verified.reused,
    }
}

fn format_verification(verified: &VerifiedRelease) -> String {
    let signature = match &verified.signed_by[..] {
        [] => "the signature was not checked: no key was given".to_owned(),
        [id] => format!("signed by the key {id}"),
        ids => format!("signed by the keys {}", ids.join(", ")),
    };
    let rebuilt = match verified.reused {
        _ if !verified.rebuilt => String::new(),
        0 => "\nrebuilt from its recipe and lock: bit-for-bit identical".to_owned(),
        reused => format!(
            "\nrebuilt from its recipe and lock, except for {} from the store: bit-for-bit identical\n\
             to rebuild everything, pass an empty directory with --store DIR",
            counted(reused, "result")
        ),
    };
    format!(
        "{}: verified {} and {}\n{signature}{rebuilt}",
        Untrusted(&verified.name),
        counted(verified.files, "file"),
        counted(verified.images, "image")
    )
}
