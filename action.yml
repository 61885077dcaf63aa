name: imgbuild
description: Install imgbuild, and build the images of an etcd cluster from a recipe
inputs:
  recipe:
    description: The recipe; its lock must be next to it. Without one, the action only installs imgbuild
    default: ""
  secret:
    description: The text of the cluster's secret (NAME.secret), from the repository's secrets, unless it is committed
    default: ""
  identity:
    description: The text of an age or ssh private key that decrypts committed secrets, from the repository's secrets
    default: ""
  out:
    description: The output directory
    default: images
  arguments:
    description: Additional options for imgbuild build, such as --cache and --cache-key
    default: ""
  archive:
    description: >-
      The program as an archive of `make dist`, imgbuild-VERSION-linux-ARCHITECTURE.tar.gz: its address, or its
      path in the repository. Without it, and without imgbuild in the PATH, the program is compiled, which takes
      ten minutes
    default: ""
  archive-sha256:
    description: The archive's SHA-256, which an address needs
    default: ""
runs:
  using: composite
  steps:
    - name: Install imgbuild
      shell: bash
      env:
        ARCHIVE: ${{ inputs.archive }}
        SHA256: ${{ inputs.archive-sha256 }}
      run: |
        if [ -z "$ARCHIVE" ]; then
          command -v imgbuild >/dev/null ||
            cargo install --locked --path "$GITHUB_ACTION_PATH/builder/imgbuild"
          exit
        fi
        to=$(mktemp -d)
        case $ARCHIVE in
          http://* | https://*)
            if [ -z "$SHA256" ]; then
              echo "::error::archive is an address: say in archive-sha256 what it must be"
              exit 1
            fi
            curl --fail --silent --show-error --location --retry 5 --output "$to/archive" "$ARCHIVE"
            ARCHIVE=$to/archive
            ;;
        esac
        [ -z "$SHA256" ] || echo "$SHA256  $ARCHIVE" | sha256sum --check --quiet
        tar -C "$to" --strip-components=1 --no-same-owner -xf "$ARCHIVE"
        echo "$to/bin" >>"$GITHUB_PATH"
    - name: Build the images
      if: inputs.recipe != ''
      shell: bash
      env:
        RECIPE: ${{ inputs.recipe }}
        SECRET: ${{ inputs.secret }}
        IDENTITY: ${{ inputs.identity }}
        OUT: ${{ inputs.out }}
        ARGUMENTS: ${{ inputs.arguments }}
      run: |
        if [ -z "$SECRET$IDENTITY" ]; then
          echo "::error::to build a recipe, set secret or identity"
          exit 1
        fi
        keys=$(mktemp -d)
        trap 'rm -rf "$keys"' EXIT
        options=()
        if [ -n "$SECRET" ]; then
          (umask 077 && printf '%s\n' "$SECRET" >"$keys/secret")
          options+=(--secret "$keys/secret")
        fi
        if [ -n "$IDENTITY" ]; then
          (umask 077 && printf '%s\n' "$IDENTITY" >"$keys/identity")
          options+=(--identity "$keys/identity")
        fi
        # Several options are several words.
        # shellcheck disable=SC2086
        imgbuild build "$RECIPE" "${options[@]}" --out "$OUT" $ARGUMENTS
