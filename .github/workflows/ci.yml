name: CI

on:
  push:
    branches: [main]
    tags: ["v*"]
  pull_request:

permissions:
  contents: read

concurrency:
  group: ${{ github.workflow }}-${{ github.ref }}
  cancel-in-progress: ${{ github.event_name == 'pull_request' }}

jobs:
  gate:
    strategy:
      fail-fast: false
      matrix:
        command: [.ci/run, make test-cheap RERUN=1]
    runs-on: ubuntu-24.04
    timeout-minutes: 120
    container:
      # Debian, because Ubuntu ships Chromium only as a snap. A fixed Rust, because each new one adds lints.
      image: rust:1.100-bookworm
      # The tests create namespaces and loop devices, and mount overlays, which cannot write to another overlay.
      options: --privileged --init
      volumes:
        - /dev:/dev
        - scratch:/tmp
    steps:
      - uses: actions/checkout@v5
        with:
          persist-credentials: false
      - uses: mamba-org/setup-micromamba@v3
        with:
          micromamba-binary-path: /usr/local/bin/micromamba
          init-shell: none
      - run: rustup component add clippy rustfmt
      - run: git config --system --add safe.directory "$GITHUB_WORKSPACE"
      - run: ${{ matrix.command }}
