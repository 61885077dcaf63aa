#!/bin/bash
# Reads a squashfs image with one bit flipped after the other, by the kernel that runs this.
#
#   bit_flips.sh IMAGE BITS
#
# BITS has lines of a byte's position and what it is when one bit of it is flipped, in octal digits.
# What the whole image gives is what each copy must give, or an error: contents by their BLAKE2, and
# names, kinds, modes, owners, sizes, times and targets. Prints how many copies could not be mounted,
# gave errors, and were right, and a line for each that gave something else; then it fails.
#
# Where QEMU translates, starting a program is what takes time: so few are started.
set -u
image=$1 bits=$2
work=$(mktemp -d)
trap 'umount "$work/mount" 2>/dev/null; rm -rf "$work"' EXIT
mkdir "$work/mount"

# Everything that can be read of what is mounted; squashfs sorts its directories.
read_all() (
    cd "$work/mount" &&
        exec find . -mindepth 1 -printf '%P %y %m %U %G %s %T@ %l\n' -type f -exec b2sum {} +
)

# Sets the variable $1 to a file's text.
slurp() { IFS= read -r -d '' "$1" <"$2" || true; }

mount -t squashfs -o loop,ro "$image" "$work/mount" || exit 1
read_all >"$work/whole" 2>"$work/errors"
umount "$work/mount"
if [ -s "$work/errors" ] || [ ! -s "$work/whole" ]; then
    echo "the undamaged image cannot be read: $(head -3 "$work/errors")"
    exit 1
fi
whole='' found=''
slurp whole "$work/whole"

unmountable=0 errors=0 right=0 wrong=0
while read -r byte flipped; do
    cp "$image" "$work/copy"
    # shellcheck disable=SC2059
    printf "\\$flipped" | dd of="$work/copy" bs=1 seek="$byte" conv=notrunc status=none
    if ! mount -t squashfs -o loop,ro "$work/copy" "$work/mount" 2>/dev/null; then
        unmountable=$((unmountable + 1))
        continue
    fi
    read_all >"$work/found" 2>"$work/errors"
    umount "$work/mount"
    slurp found "$work/found"
    if [ ! -s "$work/errors" ] && [ "$found" = "$whole" ]; then
        right=$((right + 1))
        continue
    fi
    # Lines that the whole image does not give. The reference to the root (bytes 32 to 39)
    # may lead to another directory, where all names are missing.
    more=$(grep -vxFf "$work/whole" "$work/found" | head -3)
    if [ -n "$more" ] && { [ "$byte" -lt 32 ] || [ "$byte" -ge 40 ]; }; then
        wrong=$((wrong + 1))
        echo "wrong: byte $byte: $more"
    else
        errors=$((errors + 1))
    fi
done <"$bits"
echo "unmountable $unmountable errors $errors right $right wrong $wrong"
[ "$wrong" -eq 0 ]
