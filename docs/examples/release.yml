# A GitHub Actions workflow for a repository that holds recipes, their locks, and this file as
# .github/workflows/release.yml. Every change is built twice, compared and booted; every tag that
# begins with v is released, signed, checked and put on the repository's pages.
#
# imgbuild must be in the runner's PATH. The repository needs
#   variable RECIPE             the recipe's name, recipes/NAME.toml with recipes/NAME.lock
#   secret   SIGN_KEY           the content of the minisign secret key
#   secret   SIGN_PASSPHRASE    its passphrase
#   file     minisign.pub       the public key
#   setting  Pages              "GitHub Actions" as the source
#   setting  Environments       in github-pages, a rule that lets the tags v* deploy: at first it takes the
#                               default branch only, and refuses every tag
#
# A release holds no secret of the cluster: the cluster that is booted here is one of this run's
# own. Locks pin every input, so the store can be cached under the lock's hash.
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
      IMGBUILD_STORE: ${{ github.workspace }}/.store
    steps:
      - uses: actions/checkout@v5

      - uses: actions/cache@v5
        with:
          path: .store
          key: imgbuild-${{ hashFiles('recipes/*.lock') }}
          restore-keys: imgbuild-

      - name: QEMU and UEFI firmware
        run: |
          sudo apt-get update
          sudo apt-get install --no-install-recommends -y qemu-system-x86 ovmf

      - name: Build, and build again without the store
        run: |
          imgbuild show "$RECIPE"
          imgbuild build "$RECIPE" --check --json > build.json

      - name: Boot until every member is healthy
        run: imgbuild run "$RECIPE" --until healthy --timeout 1800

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
