//! Sends an image to the script that writes it, and follows its progress.

use super::disks::{ChosenDisk, DiskSelection, REFUSED, selection_script};
use super::ssh::RescueSystem;
use imgbuild_base::event::{Task, Unit};
use imgbuild_base::{AnyError, Events};
use imgbuild_formats::disk::SECTOR;
use imgbuild_formats::install_plan::InstallPlan;
use std::io::{BufRead as _, BufReader, Read, Write};

/// The disks that the user has allowed to be written.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum WriteConsent {
    BlankOnly,
    Erase,
}

/// Writes and verifies the disk. Returns the number of bytes written, which is 0 if the disk
/// already contained the image.
pub fn write(
    system: &RescueSystem,
    plan: &InstallPlan<'_>,
    chosen: &ChosenDisk,
    consent: WriteConsent,
    events: &Events,
) -> Result<u64, AnyError> {
    let name = &chosen.disk.name;
    let mut arguments = vec![
        "write".to_owned(),
        format!("disk={name}"),
        format!("identity={}", chosen.identity),
    ];
    if consent == WriteConsent::Erase {
        arguments.push("erase=yes".to_owned());
    }
    arguments.extend_from_slice(plan.options());
    let mut ssh = system.spawn_script(&selection_script(), &arguments)?;
    let (stdin, stdout) = (ssh.stdin.take(), ssh.stdout.take());
    let mut report = TransferReport::default();
    let output = std::thread::scope(|scope| {
        // If the script stops reading, it reports why.
        scope.spawn(|| {
            stdin.map(|mut pipe| plan.input().try_for_each(|bytes| pipe.write_all(&bytes)))
        });
        scope.spawn(|| stdout.map(|pipe| report.read_progress(pipe, plan, chosen, events)));
        ssh.wait_with_output()
    })?;
    if output.status.success() && report.is_done {
        return Ok(report.written);
    }
    if output.status.code() == Some(REFUSED) {
        DiskSelection::parse(&report.other_lines).chosen?;
    }
    let error = system
        .script_error(&output)
        .while_doing(format!("installing on /dev/{name}"));
    Err(error.hint(
        "run the same command again to finish the installation. If it fails at the same offset, use a different disk",
    ))
}

#[derive(Default)]
struct TransferReport {
    written: u64,
    is_done: bool,
    other_lines: String,
}

impl TransferReport {
    fn read_progress(
        &mut self,
        output: impl Read,
        plan: &InstallPlan<'_>,
        chosen: &ChosenDisk,
        events: &Events,
    ) {
        let mut current: Option<(String, Task)> = None;
        for line in BufReader::new(output).split(b'\n').map_while(Result::ok) {
            let line = String::from_utf8_lossy(&line);
            let (phase, bytes) = line.split_once('|').unwrap_or((&*line, ""));
            let bytes: u64 = bytes.parse().unwrap_or(0);
            let total = match phase {
                "erasing" => chosen.disk.size.get(),
                "writing" => {
                    self.written = self.written.saturating_add(bytes);
                    plan.input_size()
                }
                "verifying" => plan.input_size() + SECTOR,
                _ => {
                    self.is_done |= line == "done";
                    self.other_lines.extend([&*line, "\n"]);
                    continue;
                }
            };
            if let Some((_, finished)) = current.take_if(|(name, _)| name != phase) {
                finished.done();
            }
            let start = || {
                (
                    phase.to_owned(),
                    events.start(phase, Some(total), Unit::Bytes),
                )
            };
            current.get_or_insert_with(start).1.advance(bytes);
        }
        if let Some((_, task)) = current.filter(|_| self.is_done) {
            task.done();
        }
    }
}
