# For a tag vVERSION: builds the packages and the images, and attaches them to a draft release.
name: Release

on:
  push:
    tags: ["v*"]

permissions:
  contents: read

jobs:
  build:
    strategy:
      matrix:
        include:
          - { arch: amd64, runner: ubuntu-24.04, kinds: deb tarball image source }
          - { arch: arm64, runner: ubuntu-24.04-arm, kinds: deb tarball image }
    runs-on: ${{ matrix.runner }}
    timeout-minutes: 120
    env:
      ARCH: ${{ matrix.arch }}
    steps:
      - uses: actions/checkout@v7
        with:
          persist-credentials: false
      - name: Compare the tag with the version
        run: grep -Fx "version = \"${GITHUB_REF_NAME#v}\"" Cargo.toml
      # In Debian 12, so that the .deb needs no newer C library.
      - name: Build the packages
        run: >
          docker run --rm --user "$(id -u):$(id -g)" --volume "$PWD:/source" --workdir /source
          rust:1.100.1-bookworm packaging/build ${{ matrix.kinds }}
      - run: tests/platforms/first_keys target/packages/simurgh-image/usr/bin/simurgh
      - name: Install the Debian package
        run: |
          sudo apt-get install --yes ./target/packages/*.deb
          sudo systemctl stop simurgh
          tests/platforms/first_keys /usr/bin/simurgh
          simurgh-sim check-replay 0..2 --workload /usr/share/doc/simurgh/examples/workloads/lock.lua --topology group:3
      - name: Build the image
        run: |
          version=${GITHUB_REF_NAME#v}
          docker build --file packaging/container/Dockerfile --build-arg FILES=prebuilt --tag "simurgh:$version" .
          docker run --rm "simurgh:$version" --version
          docker save --output "target/packages/simurgh-$version-image-$ARCH.tar" "simurgh:$version"
          gzip --no-name "target/packages/simurgh-$version-image-$ARCH.tar"
      - name: Build the drop-in image
        run: |
          version=${GITHUB_REF_NAME#v}
          image=simurgh:$version-drop-in
          docker build --file packaging/container/Dockerfile --build-arg FILES=prebuilt --target drop-in --tag "$image" .
          docker run --rm "$image" --version
          docker run --rm "$image" redis-cli --version
          docker save --output "target/packages/simurgh-$version-drop-in-image-$ARCH.tar" "$image"
          gzip --no-name "target/packages/simurgh-$version-drop-in-image-$ARCH.tar"
      - uses: actions/upload-artifact@v7
        with:
          name: ${{ matrix.arch }}
          if-no-files-found: error
          path: |
            target/packages/*.deb
            target/packages/*.tar.gz

  attach:
    needs: build
    runs-on: ubuntu-24.04
    timeout-minutes: 15
    permissions:
      contents: write
      # For the signed statement of which commit and workflow have made each file.
      id-token: write
      attestations: write
    steps:
      - uses: actions/download-artifact@v8
        with:
          merge-multiple: true
      - run: sha256sum simurgh* >SHA256SUMS
      - id: provenance
        uses: actions/attest-build-provenance@v4
        with:
          subject-checksums: SHA256SUMS
      - name: Make the draft release
        env:
          GH_TOKEN: ${{ github.token }}
          GH_REPO: ${{ github.repository }}
          BUNDLE: ${{ steps.provenance.outputs.bundle-path }}
        run: |
          cp "$BUNDLE" provenance.sigstore.json
          gh release create "$GITHUB_REF_NAME" --draft --verify-tag --title "Simurgh ${GITHUB_REF_NAME#v}" \
            --notes "CHANGELOG.md lists the changes, and the steps of an upgrade." ./*
