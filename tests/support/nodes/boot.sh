#!/bin/sh
# usage: boot.sh INITRAMFS MEDIA RUN uefi|bios|pi
#
# The only imitation of a boot, for nodes in namespaces and containers. It selects a generation on the writable
# partition MEDIA/boot as systemd-boot(7) or overlays/vm/grub.cfg do, and then runs the real initramfs's part in that,
# from the directory INITRAMFS. It leaves these files:
#
#   RUN/imgbuild/        as the initramfs leaves it, but nothing times the trial
#   RUN/booted/layers    the paths of the layers, lowest first
#   RUN/booted/options   the kernel's command line
#   RUN/booted/seconds   the length of the trial
#
# A kernel with the option `broken` panics, and the machine starts again.
set -eu
MEDIA=$2 RUN=$3 firmware=$4
# shellcheck source=/dev/null
. "$1/generations"
# shellcheck source=/dev/null
. "$1/raspberry-pi"

digest() { sha256sum | sed 's/ .*//'; }
say() { :; }
mount() { :; }

start_systemd_boot() {
    newest=-1
    for entry in "$MEDIA"/boot/loader/entries/*.conf; do
        name=${entry##*/}
        case "$name" in *+0*) continue ;; esac
        [ "${name%%[+.]*}" -le "$newest" ] || newest=${name%%[+.]*} chosen=$entry
    done
    OPTIONS=$(sed -n 's/^options //p' "$chosen")
    case "$chosen" in *+1.conf) mv "$chosen" "${chosen%+1.conf}+0-1.conf" ;; esac
    # A signed kernel has the number from the entry's name.
    OPTIONS="$OPTIONS imgbuild.generation=$newest"
}

read_grub_variable() {
    sed -n "s/^$1=//p" "$MEDIA/boot/loader/grubenv"
}

start_grub() {
    slot=good trial=''
    if [ "$(read_grub_variable tries)" = 1 ]; then
        sed -i 's/^tries=1/tries=0/' "$MEDIA/boot/loader/grubenv"
        slot=next trial="imgbuild.trial=$(read_grub_variable seconds) imgbuild.tried"
    fi
    OPTIONS=$(sed -n "s/'//g; s/ imgbuild.generation=.*//; s/^linux [^ ]* //p" "$MEDIA/boot/$(read_grub_variable ${slot}_start)")
    OPTIONS="$OPTIONS imgbuild.generation=$(read_grub_variable $slot) $trial"
}

start_kernel() {
    case "$firmware" in
        uefi) start_systemd_boot ;;
        bios) start_grub ;;
        pi) OPTIONS='' ;;
    esac
    case "$OPTIONS" in *broken*) start_kernel ;; esac
}

# Follows `configure` in overlays/initramfs/init.
read_options() {
    GENERATION='' ON_TRIAL='' TRIAL_SECONDS=600
    for option in $OPTIONS; do
        case "$option" in
            imgbuild.generation=*) GENERATION=${option#*=} ;;
            imgbuild.trial=*) TRIAL_SECONDS=${option#*=} ;;
            imgbuild.tried) ON_TRIAL=yes ;;
        esac
    done
}

start_kernel
read_options
choose_generation
mkdir -p "$RUN/imgbuild" "$RUN/booted"
echo "$GENERATION" >"$RUN/imgbuild/generation"
[ -z "$ON_TRIAL" ] || mkfifo -m 600 "$RUN/imgbuild/trial"
[ -z "$IS_FIRST_BOOT" ] || echo "$TRIAL_SECONDS" >"$RUN/imgbuild/first-boot"
list_layers >"$RUN/booted/layers"
echo "$OPTIONS" >"$RUN/booted/options"
echo "$TRIAL_SECONDS" >"$RUN/booted/seconds"
