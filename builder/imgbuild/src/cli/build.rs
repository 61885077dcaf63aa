//! `imgbuild build`: builds a recipe's images and prints a summary.

use super::args::{BuildArgs, FromReleaseArgs, GlobalArgs, TimingsArgs};
use super::missing_pins::pin_for_build;
use super::request::import_release;
use super::stage::new_secret_note;
use crate::drawing;
use crate::failure::{PrintError, Result};
use crate::invocation::CliInvocation;
use crate::messages::{self, Message};
use crate::terminal::{Terminal, render_table};
use imgbuild_base::date;
use imgbuild_base::{ByteSize, Failure, NodeName, counted, quoted};
use imgbuild_engine::build;
use imgbuild_engine::built::BuildOutput;
use imgbuild_engine::project::epoch;
use imgbuild_engine::project::expiry::ExpiryPolicy;
use imgbuild_engine::project::request::BuildRequest;
use imgbuild_engine::project::upkeep::describe_old_lock;
use imgbuild_recipe::resolved::{Board, ImageFormat};
use std::path::{Path, PathBuf};
use std::time::Instant;

/// Runs `imgbuild build`.
pub(super) fn build(
    terminal: &Terminal,
    global: &GlobalArgs,
    name: &str,
    args: &BuildArgs,
    timings: &TimingsArgs,
    release: &FromReleaseArgs,
) -> Result<()> {
    let request = pin_for_build(
        terminal,
        &release.restrict(global),
        name,
        &args.with_expiry(ExpiryPolicy::Warn),
    )?;
    import_release(&request, release)?;
    confirm_changed_images(terminal, &request)?;
    let began = Instant::now();
    let built = build::build(&request)?;
    let timings = match &timings.timings {
        Some(file) => Some(write_timings(
            terminal,
            &request,
            &built,
            began,
            file.as_ref(),
        )?),
        None => None,
    };
    if args.check {
        build::check(&request, &built)?;
    }
    terminal.print_json(&to_message(&built, args.check, timings.clone()));
    let mut text = format_summary(&built, args.check, terminal.invocation());
    if let Some(page) = timings {
        text.push_str(&format!("\ntimings: {}", quoted(&page)));
    }
    let (expiry, now) = (&built.expiry, epoch::system_time());
    if let Some(fault) = expiry.describe_invalid(now) {
        text.push_str(&format!(
            "\nthe certificates {fault}: {}",
            expiry.remedy(now)
        ));
    }
    terminal.print_summary(&text);
    Ok(())
}

/// On a terminal, asks before a build sets aside images that a machine may have used.
pub(super) fn confirm_changed_images(terminal: &Terminal, request: &BuildRequest) -> Result<()> {
    if !terminal.can_ask() {
        return Ok(());
    }
    for image in build::find_changed_images(request) {
        let changed = format!("{} has changed since it was built", image.display());
        let question = format!(
            "{changed}: a machine may use it as its disk.\nRename it, and write a new image? [y/N] "
        );
        let answer = terminal.ask(&question).map_err(PrintError::Ask)?;
        if !answer.is_some_and(|it| matches!(it.to_lowercase().as_str(), "y" | "yes")) {
            let hint = "move it away, or select other nodes with --node or a directory with --out";
            return Err(Failure::Storage.error(changed).hint(hint));
        }
    }
    Ok(())
}

/// Writes the HTML timing report and returns its path. It is specific to this run, so it does not
/// count as a build output.
fn write_timings(
    terminal: &Terminal,
    request: &BuildRequest,
    built: &BuildOutput,
    began: Instant,
    file: Option<&PathBuf>,
) -> Result<PathBuf> {
    let unchanged = built.images.iter().filter(|image| image.unchanged);
    // Earlier steps belong to the lock.
    let mut spans = terminal.finished_steps();
    spans.retain(|span| span.began >= began);
    let page = drawing::timings::html(&drawing::timings::FinishedBuild {
        recipe: &built.name,
        began,
        took: built.took,
        jobs: request.resources.jobs,
        graph: &request.plan()?.graph,
        spans: &spans,
        unchanged: unchanged.map(|image| image.name.as_str()).collect(),
    });
    let path = file.map_or_else(|| built.out.join("timings.html"), PathBuf::clone);
    fs_err::write(&path, page)?;
    Ok(path)
}

/// Returns the JSON message for a build. `checked` means that a second build was identical.
fn to_message(built: &BuildOutput, checked: bool, timings: Option<PathBuf>) -> Message {
    let (secret, secret_is_new) = built.secret.clone();
    let images = built.images.iter().map(|image| messages::build::Image {
        node: image.owner.as_ref().map(|owner| owner.node.to_string()),
        address: image.owner.as_ref().map(|owner| owner.address),
        format: image.format.as_str(),
        path: image.path.clone(),
        sha256: image.sha256.to_string(),
        size: image.size,
        content: image.content,
        block_map: image.block_map.clone(),
        unchanged: image.unchanged,
    });
    Message::Build(messages::build::Build {
        recipe: built.name.clone(),
        out: built.out.clone(),
        admin: built.admin.clone(),
        secret,
        secret_is_new,
        images: images.collect(),
        steps: messages::build::StepCount {
            done: built.steps.done,
            cached: built.steps.cached,
        },
        seconds: built.took.as_secs_f64(),
        members: built.facts.quorum.members(),
        tolerates: built.facts.quorum.tolerance(),
        certificates_until: built.facts.certificates_until.seconds(),
        checked,
        timings,
    })
}

/// Returns a line each for the certificates' expiry, old packages, and a built-in recipe.
fn list_reminders(built: &BuildOutput, invocation: &CliInvocation) -> String {
    let mut text = String::new();
    let (expiry, now) = (&built.expiry, epoch::system_time());
    if expiry.describe_invalid(now).is_none() {
        // Once that is near, the request warns with the remedy.
        text.push_str(&format!("certificates expire on {}\n", date(expiry.first)));
    }
    if let Some(when) = describe_old_lock(built.packages_locked, now) {
        let update = expiry.upkeep.change_lock_hint("`imgbuild lock NAME --all`");
        text.push_str(&format!(
            "the packages were locked {when}; for Debian's security fixes, {update}\n"
        ));
    }
    if let Some(name) = &expiry.upkeep.builtin {
        let init = format!("init --from {name} --subnet SUBNET --ssh-key FILE");
        text.push_str(&format!(
            "the addresses are examples, and no ssh key of yours can log in. To set your own: {}\n",
            invocation.follow_up_command(&init)
        ));
    }
    text
}

/// Returns the human-readable summary of a build.
fn format_summary(built: &BuildOutput, checked: bool, invocation: &CliInvocation) -> String {
    if !checked && built.images.iter().all(|image| image.unchanged) {
        let text = format!(
            "{} built in {:.2} s: {} in {} unchanged\n{}",
            built.name,
            built.took.as_secs_f64(),
            counted(built.images.len(), "file"),
            built.out.display(),
            list_reminders(built, invocation)
        );
        return text.trim_end().to_owned();
    }
    let rows: Vec<Vec<String>> = built
        .images
        .iter()
        .map(|image| {
            let owner = image.owner.as_ref();
            vec![
                owner.map_or_default(|owner| owner.node.to_string()),
                owner.map_or_default(|owner| owner.address.to_string()),
                image.path.display().to_string(),
                ByteSize::bytes(image.size).to_string(),
                ByteSize::bytes(image.content).to_string(),
                if image.unchanged {
                    "unchanged"
                } else {
                    "written"
                }
                .to_owned(),
            ]
        })
        .collect();
    let head = ["node", "address", "file", "size", "content", ""];
    let mut text = format!("\n{}\n\n", render_table(&head, &rows));
    let quorum = &built.facts.quorum;
    text.push_str(&format!(
        "{} built in {:.2} s: {} done, {} found in the store{}\n{quorum}\n",
        built.name,
        built.took.as_secs_f64(),
        counted(built.steps.done, "step"),
        built.steps.cached,
        if checked {
            "; a second build was identical"
        } else {
            ""
        },
    ));
    text.push_str(&list_reminders(built, invocation));
    for (boards, nodes) in &built.boards {
        let names: Vec<&str> = nodes.iter().map(NodeName::as_str).collect();
        text.push_str(&if built.boards.len() == 1 {
            format!("boards: {boards}\n")
        } else {
            format!("boards for {}: {boards}\n", names.join(", "))
        });
    }
    if built.boards.keys().any(|it| it.ends_with("(not 5)")) {
        let init = invocation.follow_up_command("init --from pi5-3node");
        text.push_str(&format!("for a Raspberry Pi 5, start with: {init}\n"));
    }
    let (secret, new) = &built.secret;
    if *new {
        text.push_str(&format!("{}\n", new_secret_note(secret)));
    }
    if !built.expiry.is_valid_on_nodes(epoch::system_time()) {
        // Such images must not get to a node.
        return text.trim_end().to_owned();
    }
    let mut next: Vec<String> = Vec::new();
    for format in ImageFormat::ALL {
        let line = next_step(built, format, invocation);
        let is_there = built.images.iter().any(|image| image.format == format);
        if is_there && !next.contains(&line) {
            next.push(line);
        }
    }
    text.extend(next);
    let usual = Path::new("images").join(&built.name);
    let out = if built.out == usual {
        String::new()
    } else {
        format!("--out {} ", quoted(&built.out))
    };
    let look = invocation.follow_up_command(&format!("status {out}NAME --watch"));
    text.push_str(&format!("once the nodes are running: {look}"));
    text
}

/// Returns a hint about what to do next with files of this format.
fn next_step(built: &BuildOutput, format: ImageFormat, invocation: &CliInvocation) -> String {
    let file = |name: &str| quoted(built.out.join(name));
    match format {
        ImageFormat::Img => {
            let run = invocation.follow_up_command("run NAME");
            let machine = built.recipe.image.machine;
            match (machine.board, built.recipe.nodes_on(machine).nodes.first()) {
                (Board::RaspberryPi, Some(first)) => {
                    let flash = format!("flash NAME {}", first.name);
                    let flash = invocation.command_as_root(&flash);
                    format!(
                        "next: write each node's card: {flash}\nor try the images first: {run}\n"
                    )
                }
                (Board::Vm, Some(first)) if built.recipe.image.hardware.is_physical() => {
                    let install = format!("install NAME {} root@{}", first.name, first.address);
                    let install = invocation.follow_up_command(&install);
                    format!(
                        "next: boot each machine into a rescue or live system, then: {install}\n\
                         or try the images first: {run}\n"
                    )
                }
                _ => format!(
                    "next: write each image to its card or disk, or try them first: {run}\n"
                ),
            }
        }
        ImageFormat::ImgZst | ImageFormat::ImgXz => format!(
            "next: write each image to its card: bmaptool copy {} /dev/sdX\n",
            file(&built.names.example_name(format))
        ),
        ImageFormat::Ova => "next: import each machine, and put them on one network\n".to_owned(),
        ImageFormat::Qcow2
        | ImageFormat::Qcow2Thin
        | ImageFormat::Vmdk
        | ImageFormat::Vhd
        | ImageFormat::Vhdx => "next: give each machine a copy of its disk\n".to_owned(),
        ImageFormat::Gcp => {
            format!(
                "next: upload each file to a bucket, and create an image from it: gcloud compute images \
                 create IMAGE --source-uri gs://BUCKET/{} --guest-os-features UEFI_COMPATIBLE\n",
                built.names.example_name(format)
            )
        }
        ImageFormat::VagrantLibvirt => format!(
            "next: add each box to Vagrant: vagrant box add --name NODE {}\n",
            file(&built.names.example_name(format))
        ),
        ImageFormat::Iso => format!(
            "next: boot each machine from its ISO, as a virtual CD or on a stick: sudo imgbuild flash --image {}\n",
            file(&built.names.example_name(format))
        ),
        ImageFormat::ConfigDisk => {
            "next: attach each file to a clone of the release's template, as a disk or a CD\n"
                .to_owned()
        }
        ImageFormat::Libvirt => format!(
            "next: on the machine with libvirt: sh {}\n",
            file("libvirt/virt-install.sh")
        ),
        ImageFormat::Layers => {
            "next: complete each card: copy the node's layer into layers/ on its boot \
                           partition, next to the shared ones\n"
                .to_owned()
        }
        ImageFormat::OsList => format!(
            "next: copy the compressed images to the URL in the list, and run rpi-imager --repo {}\n",
            file("os-list.json")
        ),
        ImageFormat::Overlay => format!(
            "next: on each machine, as root: tar -C / -xpzf {}; systemctl daemon-reload; systemctl \
             restart --no-block etcd\n",
            built.names.example_name(format)
        ),
    }
}
