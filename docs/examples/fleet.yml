# A GitHub Actions workflow for a repository that holds the recipes of a fleet below recipes/, and their locks.
# Four runners share the work. They build each cluster's release, which has no keys and needs no secret.
#
# The repository needs
#   file     imgbuild/action.yml, a copy of imgbuild's action
#   variable IMGBUILD_ARCHIVE, IMGBUILD_SHA256 and DEBIAN_MIRROR, as in release.yml
name: fleet

on: push

permissions:
  contents: read

jobs:
  build:
    runs-on: ubuntu-24.04
    strategy:
      matrix:
        part: [1, 2, 3, 4]
    steps:
      - uses: actions/checkout@v5

      - uses: ./imgbuild
        with:
          archive: ${{ vars.IMGBUILD_ARCHIVE }}
          archive-sha256: ${{ vars.IMGBUILD_SHA256 }}

      - name: Build this runner's clusters
        env:
          IMGBUILD_MIRROR: ${{ vars.DEBIAN_MIRROR }}
        run: imgbuild fleet build recipes --public --shard ${{ matrix.part }}/4 --out images

      - uses: actions/upload-artifact@v6
        with:
          name: images-${{ matrix.part }}
          path: images

  check:
    needs: build
    runs-on: ubuntu-24.04
    steps:
      - uses: actions/checkout@v5

      - uses: ./imgbuild
        with:
          archive: ${{ vars.IMGBUILD_ARCHIVE }}
          archive-sha256: ${{ vars.IMGBUILD_SHA256 }}

      - uses: actions/download-artifact@v7
        with:
          pattern: images-*
          path: images
          merge-multiple: true

      - name: Check that every cluster is there once
        run: imgbuild fleet check images
