name: Release

on:
  push:
    tags: ["v*"]

permissions:
  contents: read

jobs:
  build:
    runs-on: ubuntu-24.04
    timeout-minutes: 90
    env:
      RUSTUP_TOOLCHAIN: "1.100"
    steps:
      - uses: actions/checkout@v5
        with:
          persist-credentials: false
      - name: Write the notes
        run: |
          mkdir release
          packaging/notes "$GITHUB_REF_NAME" >release/notes.md
      - name: Install the compilers
        run: |
          rustup toolchain install --profile minimal "$RUSTUP_TOOLCHAIN"
          python3 -m venv "$RUNNER_TEMP/zig"
          "$RUNNER_TEMP/zig/bin/pip" install cargo-zigbuild==0.24.1 ziglang==0.17.1
          echo "$RUNNER_TEMP/zig/bin" >>"$GITHUB_PATH"
      - name: Build the archives
        run: |
          make dist
          mv dist release/
      - uses: actions/upload-artifact@v6
        with:
          name: release
          path: release

  # A separate job, so that no dependency's build script runs next to the key or a token that can write.
  publish:
    needs: build
    runs-on: ubuntu-24.04
    timeout-minutes: 15
    permissions:
      contents: write
    steps:
      - uses: actions/download-artifact@v7
        with:
          name: release
      - run: sudo apt-get update -q && sudo apt-get install -q -y minisign
      - name: Sign the checksums
        env:
          SIGN_KEY: ${{ secrets.SIGN_KEY }}
          SIGN_PASSPHRASE: ${{ secrets.SIGN_PASSPHRASE }}
        run: |
          if [ -z "$SIGN_KEY" ]; then
            echo "::error::the secret SIGN_KEY is not set: add the text of minisign.key, and run this job again"
            exit 1
          fi
          (umask 077 && printf '%s\n' "$SIGN_KEY" >"$RUNNER_TEMP/minisign.key")
          minisign -S -s "$RUNNER_TEMP/minisign.key" -m dist/SHA256SUMS <<<"$SIGN_PASSPHRASE"
      - name: Publish the release
        env:
          GH_TOKEN: ${{ github.token }}
          GH_REPO: ${{ github.repository }}
        run: |
          gh release create "$GITHUB_REF_NAME" dist/* --verify-tag \
            --title "imgbuild ${GITHUB_REF_NAME#v}" --notes-file notes.md
