//! How large an image is: large enough for its node to start.

use imgbuild_base::{AnyError, ByteSize, Failure};
use imgbuild_recipe::Recipe;
use imgbuild_recipe::resolved::{Board, DiskSize, NodeImage};

/// The initramfs refuses to create a state partition of 32 MiB or less.
const SYSTEM_STATE: ByteSize = ByteSize::mib(32);
/// etcd also allocates 61 MiB for its write-ahead log when it starts.
const MEMBER_STATE: ByteSize = ByteSize::mib(80);
/// The least space for the state partition in an image that outgrew the default size.
const COMFORTABLE_STATE: ByteSize = ByteSize::mib(256);
/// Such an image is rounded up to a multiple of this, so that small changes keep its size.
const STEP: ByteSize = ByteSize::mib(128);

/// The space that the nodes with this image need in it for their state partition.
pub(super) fn least_state(recipe: &Recipe, image: NodeImage, kernel_args: &[String]) -> ByteSize {
    let place = kernel_args
        .iter()
        .rev()
        .find_map(|arg| arg.strip_prefix("imgbuild.state="));
    // A Pi's state partition takes the rest of the card, whatever the size of the image.
    if recipe.image.board == Board::RaspberryPi || place.is_some_and(|place| place != "same-disk") {
        return ByteSize::bytes(0);
    }
    let mut nodes = recipe.nodes.iter();
    if nodes.any(|node| node.image == image && node.member().is_some()) {
        MEMBER_STATE
    } else {
        SYSTEM_STATE
    }
}

/// The size of an image whose boot partition and partition table take `boot`, and that needs `state` more.
pub(super) fn choose(
    wanted: DiskSize,
    boot: ByteSize,
    state: ByteSize,
) -> Result<ByteSize, AnyError> {
    let least = ByteSize::bytes(boot.get() + state.get());
    let comfortable = (boot.get() + COMFORTABLE_STATE.get()).next_multiple_of(STEP.get());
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
                    ": {} MiB to boot from, and {} MiB for /var",
                    mib(boot),
                    mib(state)
                );
            }
            Err(Failure::Recipe.error(text).hint(format!(
                "set `size = \"{}M\"`, or remove `size` so that it follows the content",
                comfortable >> 20
            )))
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn size(wanted: DiskSize, boot: u32) -> Result<ByteSize, String> {
        choose(wanted, ByteSize::mib(boot.into()), MEMBER_STATE).map_err(|error| error.to_string())
    }

    #[test]
    fn the_default_grows_only_when_the_node_could_not_start() {
        let default = DiskSize::AtLeast(ByteSize::mib(512));
        assert_eq!(size(default, 150), Ok(ByteSize::mib(512)));
        assert_eq!(size(default, 432), Ok(ByteSize::mib(512)));
        assert_eq!(size(default, 433), Ok(ByteSize::mib(768)));
        assert_eq!(size(default, 1000), Ok(ByteSize::mib(1280)));
    }

    #[test]
    fn an_explicit_size_is_kept_or_refused() {
        let explicit = DiskSize::Exactly(ByteSize::mib(512));
        assert_eq!(size(explicit, 432), Ok(ByteSize::mib(512)));
        assert_eq!(
            size(explicit, 497).unwrap_err(),
            "image.size is 512 MiB, but the image needs at least 577 MiB: 497 MiB to boot from, and \
             80 MiB for /var"
        );
        assert_eq!(size(DiskSize::Fit, 497), Ok(ByteSize::mib(497)));
    }
}
