name: Long tests

on:
  schedule:
    - cron: "17 2 * * 6"
  workflow_dispatch:

permissions:
  contents: read

concurrency:
  group: ${{ github.workflow }}-${{ github.ref }}

jobs:
  long:
    name: ${{ matrix.group }}
    strategy:
      fail-fast: false
      matrix:
        group:
          - artifacts
          - boards
          - builds
          - clusters
          - endurance
          - hosts
          - installs
          - nodes
          - operations
          - pipelines
          - platforms
          - power
          - secured
          - sequences
          - services
          - upgrades
          - walkthroughs
    runs-on: ubuntu-24.04
    timeout-minutes: 360
    # The same as in ci.yml, which has the reasons.
    container:
      image: rust:1.100-bookworm
      options: --privileged --init
      volumes:
        - /dev:/dev
        - scratch:/tmp
    steps:
      - uses: actions/checkout@v5
        with:
          persist-credentials: false
          # Some tests compile released versions.
          fetch-depth: 0
      - uses: mamba-org/setup-micromamba@v3
        with:
          micromamba-binary-path: /usr/local/bin/micromamba
          init-shell: none
      - run: git config --system --add safe.directory "$GITHUB_WORKSPACE"
      - run: make test-long RERUN=1 GROUP=${{ matrix.group }}
