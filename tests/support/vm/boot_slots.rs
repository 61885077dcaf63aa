//! Limits the number of machines that boot at once, because QEMU needs more CPU time per boot when
//! it shares a processor. A test starts as soon as its machines fit, so none is queued behind a
//! cluster while a processor is idle. The slots are locks on files, which all test programs share.

use std::path::Path;
use std::time::Duration;

/// A permit to boot, released on drop.
pub struct BootSlot(Vec<fs_err::File>);

/// Waits until a single machine may boot.
pub fn machine() -> BootSlot {
    take(1)
}

/// Waits until a cluster of the given size may boot.
pub fn cluster(machines: usize) -> BootSlot {
    take(machines.min(count_slots()))
}

/// Waits for two processors, for a test that compiles a large program or needs a certain speed.
pub fn heavy() -> BootSlot {
    take(2)
}

/// One for each processor, with 2 GiB of memory for each.
fn count_slots() -> usize {
    let memory = fs_err::read_to_string("/proc/meminfo").unwrap();
    let kib: usize = memory.split_whitespace().nth(1).unwrap().parse().unwrap();
    let processors = std::thread::available_parallelism().unwrap().get();
    processors.min(kib >> 21).max(2)
}

fn take(places: usize) -> BootSlot {
    let dir = Path::new(env!("CARGO_TARGET_TMPDIR")).join("boot-slots");
    fs_err::create_dir_all(&dir).unwrap();
    loop {
        let open = |slot: usize| fs_err::File::create(dir.join(slot.to_string())).unwrap();
        let files = (0..count_slots()).map(open);
        let locked = files.filter(|file| file.file().try_lock().is_ok());
        let locked = Vec::from_iter(locked.take(places));
        if locked.len() == places {
            return BootSlot(locked);
        }
        drop(locked);
        std::thread::sleep(Duration::from_millis(200));
    }
}
