# A GitHub Actions workflow for a repository that holds recipes, their locks, and this file as
# .github/workflows/release.yml. Every change is built twice, compared and booted; every tag that
# begins with v is released, signed, checked and put on GitHub Releases.
#
# The repository needs
#   file     imgbuild/action.yml, a copy of imgbuild's action
#   variable IMGBUILD_ARCHIVE   the URL of the archive that `make dist` writes
#   variable IMGBUILD_SHA256    its SHA-256
#   variable RECIPE             the recipe's name, recipes/NAME.toml with recipes/NAME.lock
#   variable DEBIAN_MIRROR      the URL of a mirror from www.debian.org/mirror/list. Without one, packages
#                               come from Debian's snapshot archive, which blocks some clouds
#   secret   SIGN_KEY           the content of the minisign secret key
#   secret   SIGN_PASSPHRASE    its passphrase
#
# Nodes can download only from a public repository. If this one is private, create a second one with a README, and add
#   variable RELEASES           that repository, as OWNER/NAME
#   secret   RELEASES_TOKEN     a token that may write its contents
#
# This needs neither the cluster's secret nor a key for it: a release holds none, and the cluster that
# is booted here has a temporary one. Locks pin every input, so the store can be cached under the
# lock's hash.
name: images

on:
  push:
    branches: ["**"]
    tags: ["v*"]
  pull_request:

permissions:
  contents: read

env:
  RECIPE: ${{ vars.RECIPE }}
  IMGBUILD_MIRROR: ${{ vars.DEBIAN_MIRROR }}
  IMGBUILD_STORE: ${{ github.workspace }}/.store

jobs:
  images:
    runs-on: ubuntu-24.04
    steps:
      - uses: actions/checkout@v5

      - uses: ./imgbuild
        with:
          archive: ${{ vars.IMGBUILD_ARCHIVE }}
          archive-sha256: ${{ vars.IMGBUILD_SHA256 }}

      - uses: actions/cache@v5
        with:
          path: .store
          key: imgbuild-${{ hashFiles('recipes/*.lock') }}
          restore-keys: imgbuild-

      - name: QEMU and UEFI firmware
        run: |
          sudo apt-get update
          sudo apt-get install --no-install-recommends -y qemu-system-x86 ovmf qemu-system-arm qemu-efi-aarch64

      # Nodes cannot be built without their private files, such as the key of your own CA. A release can.
      - name: Check the recipe
        run: |
          imgbuild check "$RECIPE" --no-secret --json > check.json
          grep -qF '"absent":[]' check.json || echo "PUBLIC_ONLY=yes" >> "$GITHUB_ENV"

      - name: Build, and build again without the store
        run: |
          if [ -n "$PUBLIC_ONLY" ]; then
            imgbuild release "$RECIPE" --out "$RUNNER_TEMP/release"
            imgbuild verify "$RUNNER_TEMP/release" --rebuild --store "$RUNNER_TEMP/store"
          else
            imgbuild build "$RECIPE" --secret "$RUNNER_TEMP/test.secret" --new-secret --check --json > build.json
          fi

      - name: Boot until every member is healthy
        run: |
          if [ -n "$PUBLIC_ONLY" ]; then
            echo "::notice::the cluster was not booted, because this checkout lacks its private files"
          else
            imgbuild run "$RECIPE" --secret "$RUNNER_TEMP/test.secret" --new-secret --until healthy --timeout 1800
          fi

      - name: Keep the store small
        run: imgbuild store gc --older-than 7

  publish:
    if: startsWith(github.ref, 'refs/tags/v')
    needs: images
    runs-on: ubuntu-24.04
    permissions:
      contents: write
    steps:
      - uses: actions/checkout@v5

      - uses: actions/cache/restore@v5
        with:
          path: .store
          key: imgbuild-${{ hashFiles('recipes/*.lock') }}

      - uses: ./imgbuild
        with:
          archive: ${{ vars.IMGBUILD_ARCHIVE }}
          archive-sha256: ${{ vars.IMGBUILD_SHA256 }}
          recipe: ${{ vars.RECIPE }}
          publish: ${{ github.ref_name }}
          sign-key: ${{ secrets.SIGN_KEY }}
          sign-passphrase: ${{ secrets.SIGN_PASSPHRASE }}
          repository: ${{ vars.RELEASES || github.repository }}
          token: ${{ secrets.RELEASES_TOKEN || github.token }}
