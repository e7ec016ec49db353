# A tag such as v0.1.0 attaches the packages to a draft release, and pushes the image. A manual run only builds them.
name: Release

on:
  push:
    tags: ["v[0-9]*"]
  workflow_dispatch:

permissions:
  contents: read

env:
  RUSTUP_TOOLCHAIN: "1.95"

jobs:
  dist:
    strategy:
      fail-fast: false
      matrix:
        # The program may need a glibc as new as the runner's. xtask/src/dist/npm.rs lists the same platforms.
        runner: [ubuntu-22.04, ubuntu-22.04-arm, macos-15]
    runs-on: ${{ matrix.runner }}
    timeout-minutes: 240
    steps:
      - uses: actions/checkout@v5
      - run: rustup toolchain install "$RUSTUP_TOOLCHAIN" --profile minimal
      - run: cargo xtask dist
      - name: Check that the tag is the version
        if: github.ref_type == 'tag'
        run: target/fast/pumphouse --version | grep -F "pumphouse ${GITHUB_REF_NAME#v} ("
      - name: Call a handler
        run: |
          npm install --global ./target/dist/pumphouse-*-*64.tgz
          cd "$RUNNER_TEMP"
          pumphouse new orders --lang ts
          pumphouse test -C orders
      - uses: actions/upload-artifact@v4
        with:
          name: dist-${{ matrix.runner }}
          path: target/dist
          if-no-files-found: error

  image:
    strategy:
      fail-fast: false
      matrix:
        include:
          - { runner: ubuntu-24.04, arch: amd64 }
          - { runner: ubuntu-24.04-arm, arch: arm64 }
    runs-on: ${{ matrix.runner }}
    timeout-minutes: 240
    steps:
      - uses: actions/checkout@v5
      - run: docker build --tag pumphouse:${{ matrix.arch }} .
      - run: docker save --output image.tar pumphouse:${{ matrix.arch }}
      - uses: actions/upload-artifact@v4
        with:
          name: image-${{ matrix.arch }}
          path: image.tar
          if-no-files-found: error

  # Only this job may write, and it runs none of our dependencies' code.
  upload:
    if: github.ref_type == 'tag'
    needs: [dist, image]
    runs-on: ubuntu-24.04
    timeout-minutes: 20
    permissions:
      contents: write
      packages: write
      # To sign the attestations, and to store them.
      id-token: write
      attestations: write
    env:
      GH_TOKEN: ${{ github.token }}
      GH_REPO: ${{ github.repository }}
    steps:
      - uses: actions/download-artifact@v5
      - name: Push one image for both architectures
        id: push
        run: |
          name="ghcr.io/${GITHUB_REPOSITORY,,}"
          image="$name:${GITHUB_REF_NAME#v}"
          docker login ghcr.io --username "$GITHUB_ACTOR" --password-stdin <<< "$GH_TOKEN"
          for arch in amd64 arm64; do
            docker load --input "image-$arch/image.tar"
            docker tag "pumphouse:$arch" "$image-$arch"
            docker push "$image-$arch"
          done
          docker buildx imagetools create --tag "$image" "$image-amd64" "$image-arm64"
          digest=$(docker buildx imagetools inspect "$image" --format '{{json .Manifest}}' | jq --raw-output .digest)
          printf 'name=%s\ndigest=%s\n' "$name" "$digest" >> "$GITHUB_OUTPUT"
      - name: Attest the image
        uses: actions/attest-build-provenance@v4
        with:
          subject-name: ${{ steps.push.outputs.name }}
          subject-digest: ${{ steps.push.outputs.digest }}
      - name: Collect the packages
        run: |
          mkdir release
          # Every platform has packed npm's launcher. The last copy stays.
          for folder in dist-*; do cp "$folder"/pumphouse-* release; done
          cd release
          sha256sum pumphouse-* > SHA256SUMS
      - name: Attest the packages
        uses: actions/attest-build-provenance@v4
        with:
          subject-path: release/*
      - name: Create a draft release
        run: |
          gh release create "$GITHUB_REF_NAME" --draft --verify-tag --title "$GITHUB_REF_NAME" \
            --notes "See CHANGELOG.md. docs/can-i-use.md says which platforms are tested." release/*
