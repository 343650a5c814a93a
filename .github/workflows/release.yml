name: Release
on:
  push:
    tags: ["v*"]
permissions:
  contents: write
  packages: write
jobs:
  release:
    runs-on: ubuntu-24.04
    timeout-minutes: 180
    env:
      TIDEGATE_IMAGE: ${{ vars.TIDEGATE_IMAGE }}
    steps:
      - uses: actions/checkout@v5
        with:
          persist-credentials: false
          # The API check needs the commit of the last release.
          fetch-depth: 0
      - name: Check that the tag matches the version
        run: grep -Fx "version = \"${GITHUB_REF_NAME#v}\"" Cargo.toml
      - run: rustup default 1.95 && rustup target add aarch64-unknown-linux-gnu && rustup component add clippy llvm-tools
      - run: sudo apt-get update && sudo apt-get install -y buildah debian-archive-keyring mmdebstrap umoci
      - run: cargo install --locked mdbook@0.5.2
      - run: .ci/features all
      - run: tests/compat/api
      - run: examples/agent/packaging/release dist
      # `verify` takes an old glibc from conda-forge.
      - uses: mamba-org/setup-micromamba@v3
        with:
          init-shell: none
      - run: sudo env "PATH=$PATH" examples/agent/packaging/verify dist
      - name: Push the image
        if: env.TIDEGATE_IMAGE != ''
        env:
          REGISTRY_USER: ${{ vars.REGISTRY_USER || github.actor }}
          # Only GitHub's own registry may receive the token of the workflow.
          REGISTRY_TOKEN: ${{ secrets.REGISTRY_TOKEN || startsWith(vars.TIDEGATE_IMAGE, 'ghcr.io/') && github.token || '' }}
        run: |
          buildah login --username "$REGISTRY_USER" --password-stdin "${TIDEGATE_IMAGE%%/*}" <<<"$REGISTRY_TOKEN"
          buildah manifest create tidegate
          for image in dist/*.oci.tar; do buildah manifest add tidegate "oci-archive:$image"; done
          buildah manifest push --all tidegate "docker://$TIDEGATE_IMAGE:${GITHUB_REF_NAME#v}"
      - name: Publish the files
        env:
          GH_TOKEN: ${{ github.token }}
        run: gh release create "$GITHUB_REF_NAME" --verify-tag --notes "See CHANGELOG.md in the archive." dist/*
