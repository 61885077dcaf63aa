name: imgbuild
description: Install imgbuild, and build or publish the images of an etcd cluster from a recipe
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
    description: Additional options for imgbuild build or imgbuild release, such as --cache and --cache-key
    default: ""
  publish:
    description: >-
      A tag. Instead of building the nodes' images, the action then publishes a signed release under it on GitHub
      Releases. That needs no secret of the cluster
    default: ""
  sign-key:
    description: The text of the minisign secret key, from the repository's secrets
    default: ""
  sign-passphrase:
    description: Its passphrase
    default: ""
  repository:
    description: The repository that gets the release. Nodes can download only from a public one
    default: ${{ github.repository }}
  token:
    description: A token that may write the contents of that repository
    default: ${{ github.token }}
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
    - name: Publish a release
      if: inputs.publish != ''
      shell: bash
      env:
        RECIPE: ${{ inputs.recipe }}
        TAG: ${{ inputs.publish }}
        SIGN_KEY: ${{ inputs.sign-key }}
        IMGBUILD_SIGN_PASSPHRASE: ${{ inputs.sign-passphrase }}
        ARGUMENTS: ${{ inputs.arguments }}
        GH_REPO: ${{ inputs.repository }}
        GH_TOKEN: ${{ inputs.token }}
      run: |
        if [ -z "$RECIPE" ] || [ -z "$SIGN_KEY" ]; then
          echo "::error::to publish a release, set recipe and sign-key"
          exit 1
        fi
        work=$(mktemp -d)
        trap 'rm -rf "$work"' EXIT
        (umask 077 && printf '%s\n' "$SIGN_KEY" >"$work/key")
        # Several options are several words.
        # shellcheck disable=SC2086
        imgbuild release "$RECIPE" --flat --sign-key "$work/key" --out "$work/release" $ARGUMENTS
        imgbuild verify "$work/release"
        # gh uploads all files before the release becomes the latest.
        gh release create "$TAG" --title "$TAG" --notes-file "$work/release/RELEASE.md" "$work/release"/*
    - name: Build the images
      if: inputs.recipe != '' && inputs.publish == ''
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
