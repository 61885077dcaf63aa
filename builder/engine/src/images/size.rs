//! Chooses an image size that is large enough for the node to boot.

use imgbuild_base::{AnyError, ByteSize, Failure};
use imgbuild_recipe::Recipe;
use imgbuild_recipe::resolved::{Board, DiskSize, NodeImage};

/// The initramfs refuses to create a state partition of 32 MiB or less.
const SYSTEM_STATE: ByteSize = ByteSize::mib(32);
/// etcd allocates two write-ahead log files of 61 MiB at startup. The file system and the journal
/// need the rest.
const MEMBER_STATE: ByteSize = ByteSize::mib(144);
/// Minimum size of the state partition in an image that has outgrown the default size.
const GROWN_IMAGE_STATE: ByteSize = ByteSize::mib(256);
/// Images that outgrow the default are rounded up to a multiple of this, so that small changes do
/// not alter their size.
const SIZE_INCREMENT: ByteSize = ByteSize::mib(128);

/// Returns the space that `image` must reserve for its nodes' state partition.
pub(super) fn least_state(
    recipe: &Recipe,
    image: NodeImage,
    kernel_args: &[String],
    container_images: ByteSize,
) -> ByteSize {
    let place = kernel_args
        .iter()
        .rev()
        .find_map(|arg| arg.strip_prefix("imgbuild.state="));
    // A Pi's state partition fills the rest of the card, regardless of the image size.
    if recipe.image.board == Board::RaspberryPi || place.is_some_and(|place| place != "same-disk") {
        return ByteSize::bytes(0);
    }
    let mut nodes = recipe.nodes.iter();
    let least = if nodes.any(|node| node.image == image && node.member().is_some()) {
        MEMBER_STATE
    } else {
        SYSTEM_STATE
    };
    match image.size {
        DiskSize::AtLeast(_) => ByteSize::bytes(least.get().saturating_add(container_images.get())),
        // An estimate is no reason to refuse an explicit size.
        DiskSize::Exactly(_) | DiskSize::Fit => least,
    }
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
