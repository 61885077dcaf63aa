//! Chooses an image size that is large enough for the node to boot, and warns if etcd needs more.

use imgbuild_base::{AnyError, ByteSize, Failure};
use imgbuild_cluster::budget::{self, DiskBudget};
use imgbuild_recipe::Recipe;
use imgbuild_recipe::resolved::{DiskSize, NodeImage};

/// The initramfs refuses to create a state partition of 32 MiB or less.
const SYSTEM_STATE: ByteSize = ByteSize::mib(32);
/// Enough for etcd to start, but not to last: it allocates two write-ahead log files of 61 MiB at
/// startup. The file system and the journal need the rest.
const MEMBER_STATE: ByteSize = ByteSize::mib(144);
/// The largest default size of older locks, whose images must not grow.
const FORMER_DEFAULT: ByteSize = ByteSize::mib(512);
/// Newer defaults grow until they allow this quota.
const DEFAULT_QUOTA: ByteSize = ByteSize::mib(128);
/// Minimum size of the state partition in an image that has outgrown the default size.
const GROWN_IMAGE_STATE: ByteSize = ByteSize::mib(256);
/// Images that outgrow the default are rounded up to a multiple of this, so that small changes do
/// not alter their size.
const SIZE_INCREMENT: ByteSize = ByteSize::mib(128);

/// Whether the image's size decides that of /var. A Pi's fills the rest of the card.
fn determines_state_size(image: NodeImage, kernel_args: &[String]) -> bool {
    let place = kernel_args
        .iter()
        .rev()
        .find_map(|arg| arg.strip_prefix("imgbuild.state="));
    !image.machine.is_raspberry_pi() && place.is_none_or(|place| place == "same-disk")
}

/// Returns the space that `image` must reserve for its nodes' state partition.
pub(super) fn min_state_size(
    recipe: &Recipe,
    image: NodeImage,
    kernel_args: &[String],
    container_images: ByteSize,
) -> ByteSize {
    if !determines_state_size(image, kernel_args) {
        return ByteSize::bytes(0);
    }
    let least = match image.size {
        _ if recipe.members().all(|node| node.image != image) => SYSTEM_STATE,
        DiskSize::AtLeast(size) if size > FORMER_DEFAULT => {
            DiskBudget::with_quota(DEFAULT_QUOTA).partition_size()
        }
        _ => MEMBER_STATE,
    };
    match image.size {
        DiskSize::AtLeast(_) => ByteSize::bytes(least.get().saturating_add(container_images.get())),
        // An estimate is no reason to refuse an explicit size.
        DiskSize::Exactly(_) | DiskSize::Fit => least,
    }
}

/// Returns the largest budget of the members whose /var is limited by the size of `image`.
pub(super) fn largest_budget(
    recipe: &Recipe,
    image: NodeImage,
    kernel_args: &[String],
) -> Option<DiskBudget> {
    let is_limited = determines_state_size(image, kernel_args) && image.size != DiskSize::Fit;
    recipe
        .members()
        .filter(|node| is_limited && node.image == image)
        .map(DiskBudget::of)
        .max_by_key(|budget| budget.partition_size())
}

/// Returns a warning if `budget` does not fit into the `state` bytes of an image.
pub(super) fn check_budget(budget: DiskBudget, image: ByteSize, state: ByteSize) -> Option<String> {
    let missing = budget.partition_size().get().checked_sub(state.get())?;
    let needed = (image.get().saturating_add(missing)).next_multiple_of(SIZE_INCREMENT.get()) >> 20;
    let (effect, alternative) = if budget.quota > budget::min_quota() {
        let effect = format!("before it reaches its quota of {}", budget.quota);
        (effect, ", or remove `etcd.quota`")
    } else {
        ("under steady writes".to_owned(), "")
    };
    Some(format!(
        "on a disk of {image}, etcd may run out of space {effect}: enlarge the members' disks, or set \
         `image.size` to at least \"{needed}M\"{alternative}"
    ))
}

/// Chooses the image size, given `boot` bytes for the boot partition and partition table, and
/// `state` bytes for the state partition.
pub(super) fn choose(
    wanted: DiskSize,
    boot: ByteSize,
    state: ByteSize,
) -> Result<ByteSize, AnyError> {
    let least = ByteSize::bytes(boot.get() + state.get());
    let comfortable =
        (boot.get() + GROWN_IMAGE_STATE.max(state).get()).next_multiple_of(SIZE_INCREMENT.get());
    match wanted {
        DiskSize::Fit => Ok(boot),
        DiskSize::Exactly(size) | DiskSize::AtLeast(size) if size >= least => Ok(size),
        DiskSize::AtLeast(_) => Ok(ByteSize::bytes(comfortable)),
        DiskSize::Exactly(size) => {
            let mib = |size: ByteSize| size.get().div_ceil(1 << 20);
            let mut text = format!(
                "image.size is {} MiB, but the image needs at least {} MiB",
                mib(size),
                mib(least)
            );
            if state.get() > 0 {
                text += &format!(
                    ": {} MiB for the boot partition, and {} MiB for /var",
                    mib(boot),
                    mib(state)
                );
            }
            Err(Failure::Recipe.error(text).hint(format!(
                "set `size = \"{}M\"`, or remove `size` to size the image automatically",
                comfortable >> 20
            )))
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn size(wanted: DiskSize, boot: u32) -> Result<ByteSize, String> {
        choose(wanted, ByteSize::mib(boot), MEMBER_STATE).map_err(|error| error.to_string())
    }

    #[test]
    fn default_size_grows_only_if_too_small_to_boot() {
        let default = DiskSize::AtLeast(ByteSize::mib(512));
        assert_eq!(size(default, 150), Ok(ByteSize::mib(512)));
        assert_eq!(size(default, 368), Ok(ByteSize::mib(512)));
        assert_eq!(size(default, 369), Ok(ByteSize::mib(640)));
        assert_eq!(size(default, 1000), Ok(ByteSize::mib(1280)));
    }

    #[test]
    fn warning_names_a_size_that_is_enough() {
        let check = |quota, mib| {
            let state = ByteSize::mib(mib - 122);
            check_budget(DiskBudget::with_quota(quota), ByteSize::mib(mib), state)
        };
        let small = check(budget::min_quota(), 384).unwrap();
        assert!(small.ends_with("at least \"640M\""), "{small}");
        assert_eq!(check(budget::min_quota(), 640), None);
        let fixed = check(ByteSize::mib(2048), 1024).unwrap();
        assert!(
            fixed.ends_with("\"5760M\", or remove `etcd.quota`"),
            "{fixed}"
        );
        assert_eq!(check(ByteSize::mib(2048), 5760), None);
    }

    #[test]
    fn explicit_size_is_kept_or_rejected() {
        let explicit = DiskSize::Exactly(ByteSize::mib(512));
        assert_eq!(size(explicit, 368), Ok(ByteSize::mib(512)));
        assert_eq!(
            size(explicit, 497).unwrap_err(),
            "image.size is 512 MiB, but the image needs at least 641 MiB: 497 MiB for the boot \
             partition, and 144 MiB for /var"
        );
        assert_eq!(size(DiskSize::Fit, 497), Ok(ByteSize::mib(497)));
    }
}
