//! The disks that `imgbuild flash` offers to write to.

use crate::cli::args::FlashArgs;
use crate::messages::{self, Message};
use crate::terminal::{Terminal, render_table};
use imgbuild_base::{ByteSize, counted};
use imgbuild_media::flash::host::{BlockDevice, SysRoot};

/// Lists this machine's disks, and for each why it cannot take an image that is `needed` large.
pub(super) fn list_disks(terminal: &Terminal, args: &FlashArgs, needed: Option<ByteSize>) {
    let disks = SysRoot::current().disks().into_iter().map(|disk| {
        let refusal = disk.refusal(needed.unwrap_or_default(), args.allow_fixed);
        CandidateDisk {
            refusal: refusal.map(|refusal| refusal.to_string()),
            disk,
        }
    });
    let listed: Vec<_> = disks.collect();
    let devices = listed.iter().map(CandidateDisk::to_message).collect();
    terminal.print_json(&Message::Devices(devices));
    let rows: Vec<Vec<String>> = listed.iter().map(CandidateDisk::to_row).collect();
    let head = ["device", "size", "model", "holds", ""];
    terminal.print_result(&render_table(&head, &rows));
}

/// A candidate disk, with the reason if it cannot be written.
#[derive(Debug)]
struct CandidateDisk {
    disk: BlockDevice,
    refusal: Option<String>,
}

impl CandidateDisk {
    fn to_message(&self) -> messages::card::Candidate {
        let disk = self.disk.clone();
        messages::card::Candidate {
            path: disk.path,
            model: disk.model,
            size: disk.size,
            removable: disk.removable,
            read_only: disk.read_only,
            partitions: disk.partitions,
            uses: disk.uses,
            refusal: self.refusal.clone(),
        }
    }

    fn to_row(&self) -> Vec<String> {
        vec![
            self.disk.path.display().to_string(),
            ByteSize::bytes(self.disk.size).to_string(),
            self.disk.model.clone(),
            describe_contents(&self.disk),
            self.refusal.clone().unwrap_or_default(),
        ]
    }
}

/// Describes a disk's contents as the kernel reports them.
pub(super) fn describe_contents(disk: &BlockDevice) -> String {
    counted(disk.partitions.len(), "partition")
}
