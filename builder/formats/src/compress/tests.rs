use super::*;
use crate::disk::Extent;
use bytes::Bytes;
use imgbuild_base::ByteSize;
use std::io::Read as _;
use std::process::{Command, Stdio};
use std::sync::OnceLock;
use std::sync::atomic::{AtomicU64, Ordering};

/// Returns pseudorandom bytes so that blocks differ.
fn noise(seed: u32, length: u32) -> Vec<u8> {
    let mix = |n: u32| {
        n.wrapping_add(seed)
            .wrapping_mul(2_654_435_761)
            .to_le_bytes()[3]
    };
    (0..length).map(mix).collect()
}

/// Returns three disks with a shared prefix, holes and distinct tails. The last disk is shorter.
fn disks() -> Vec<DiskImage> {
    let common = Bytes::from(noise(1, 64 << 10).repeat(14 << 4));
    let disk = |number: u32, mib: u32| {
        let extents = [
            Extent::new(1 << 20, common.clone()),
            Extent::new(27 << 20, noise(number * 1000, 70_000)),
        ];
        DiskImage::new(ByteSize::bytes((u64::from(mib) << 20) + 512), extents).unwrap()
    };
    vec![disk(1, 38), disk(2, 38), disk(3, 30)]
}

fn flat(disk: &DiskImage) -> Vec<u8> {
    let mut bytes = Vec::new();
    disk.reader().read_to_end(&mut bytes).unwrap();
    bytes
}

fn compressed(codec: Codec, disks: &[DiskImage], threads: usize) -> Vec<Vec<u8>> {
    let disks: Vec<&DiskImage> = disks.iter().collect();
    let mut files = vec![Vec::new(); disks.len()];
    let done = AtomicU64::new(0);
    let pool = rayon::ThreadPoolBuilder::new().num_threads(threads);
    pool.build()
        .unwrap()
        .install(|| {
            write(codec, &disks, &mut files, |count| {
                done.fetch_add(count, Ordering::Relaxed);
            })
        })
        .unwrap();
    let all: u64 = disks.iter().map(|disk| disk.size().get()).sum();
    assert_eq!(done.into_inner(), all);
    files
}

/// Returns the disks compressed with two threads. The result is shared between tests because xz is
/// slow.
fn files(codec: Codec) -> &'static [Vec<u8>] {
    static FILES: [OnceLock<Vec<Vec<u8>>>; 2] = [const { OnceLock::new() }; 2];
    FILES[usize::from(codec == Codec::Xz)].get_or_init(|| compressed(codec, &disks(), 2))
}

fn piped(command: &mut Command, input: &[u8]) -> Vec<u8> {
    let mut child = command
        .stdin(Stdio::piped())
        .stdout(Stdio::piped())
        .spawn()
        .unwrap();
    let mut stdin = child.stdin.take().unwrap();
    std::thread::scope(|scope| {
        scope.spawn(move || stdin.write_all(input).unwrap());
        let output = child.wait_with_output().unwrap();
        assert!(output.status.success(), "{command:?}");
        output.stdout
    })
}

#[test]
fn external_tools_decompress_the_output() {
    let disks = disks();
    for (codec, tool) in [(Codec::Zstd, "zstd"), (Codec::Xz, "xz")] {
        for (disk, file) in disks.iter().zip(files(codec)) {
            let read = piped(Command::new(tool).arg("-dc"), file);
            assert!(read == flat(disk), "{tool} reads something else");
        }
    }
}

#[test]
fn xz_lists_the_blocks_with_their_sizes() {
    let file = &files(Codec::Xz)[0];
    let dir = tempfile::tempdir().unwrap();
    let path = dir.path().join("disk.xz");
    fs_err::write(&path, file).unwrap();
    let output = Command::new("xz")
        .args(["--robot", "-lvv"])
        .arg(&path)
        .output()
        .unwrap();
    let text = String::from_utf8(output.stdout).unwrap();
    // After the block's offset come the sizes, ratio, check type, check value, header size and
    // flags. The `c` and `u` flags mean that the header stores the compressed and uncompressed
    // sizes.
    let blocks: Vec<&str> = text
        .lines()
        .filter(|line| line.starts_with("block"))
        .collect();
    assert_eq!(blocks.len(), 4, "{text}");
    assert!(
        blocks
            .iter()
            .all(|line| line.split('\t').any(|word| word == "cu")),
        "{text}"
    );
}

#[test]
fn output_is_independent_of_thread_count_and_other_disks() {
    let disks = disks();
    for codec in [Codec::Zstd, Codec::Xz] {
        assert!(compressed(codec, &disks, 1) == files(codec), "threads");
        let last = disks.len() - 1;
        let alone = compressed(codec, &disks[last..], 3);
        assert!(alone[0] == files(codec)[last], "company");
    }
}

#[test]
fn writer_errors_are_propagated() {
    struct Full;
    impl Write for Full {
        fn write(&mut self, _: &[u8]) -> io::Result<usize> {
            Err(io::ErrorKind::StorageFull.into())
        }
        fn flush(&mut self) -> io::Result<()> {
            Ok(())
        }
    }
    let disks = disks();
    let failed = write(Codec::Zstd, &[&disks[0]], &mut [Full], |_| {});
    assert_eq!(failed.unwrap_err().kind(), io::ErrorKind::StorageFull);
}
