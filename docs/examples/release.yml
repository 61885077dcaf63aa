# A GitHub Actions workflow for a repository that holds recipes, their locks, and this file as
# .github/workflows/release.yml. Every change is built twice, compared and booted; every tag that
# begins with v is released, signed, checked and put on the repository's pages.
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
#   file     minisign.pub       the public key
#   setting  Pages              "GitHub Actions" as the source
#   setting  Environments       in github-pages, a rule that lets the tags v* deploy: at first it takes the
#                               default branch only, and refuses every tag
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

jobs:
  images:
    runs-on: ubuntu-24.04
    env:
      RECIPE: ${{ vars.RECIPE }}
      IMGBUILD_MIRROR: ${{ vars.DEBIAN_MIRROR }}
      IMGBUILD_STORE: ${{ github.workspace }}/.store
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

      - name: Check the recipe
        run: imgbuild check "$RECIPE" --no-secret

      - name: Build, and build again without the store
        run: imgbuild build "$RECIPE" --secret "$RUNNER_TEMP/test.secret" --new-secret --check --json > build.json

      - name: Boot until every member is healthy
        run: imgbuild run "$RECIPE" --secret "$RUNNER_TEMP/test.secret" --new-secret --until healthy --timeout 1800

      - name: Release and sign
        if: startsWith(github.ref, 'refs/tags/v')
        env:
          SIGN_KEY: ${{ secrets.SIGN_KEY }}
          IMGBUILD_SIGN_PASSPHRASE: ${{ secrets.SIGN_PASSPHRASE }}
        run: |
          (umask 077; printf '%s\n' "$SIGN_KEY" > "$RUNNER_TEMP/minisign.key")
          imgbuild release "$RECIPE" --sign-key "$RUNNER_TEMP/minisign.key"
          rm "$RUNNER_TEMP/minisign.key"

      - name: Check the release with nothing but the public key
        if: startsWith(github.ref, 'refs/tags/v')
        run: imgbuild verify "releases/$RECIPE" --key minisign.pub

      - name: Hand the release over
        if: startsWith(github.ref, 'refs/tags/v')
        uses: actions/upload-pages-artifact@v5
        with:
          path: releases

      - name: Keep the store small
        run: imgbuild store gc --older-than 7

  publish:
    if: startsWith(github.ref, 'refs/tags/v')
    needs: images
    runs-on: ubuntu-24.04
    permissions:
      pages: write
      id-token: write
    environment:
      name: github-pages
    steps:
      - uses: actions/deploy-pages@v5
