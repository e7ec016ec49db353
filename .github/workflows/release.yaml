# A tag such as v0.1.0 builds the archives and attaches them to a draft release. A manual run only builds them.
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
  archive:
    strategy:
      fail-fast: false
      matrix:
        include:
          # A binary needs a glibc that is at least as new as the runner's.
          - { runner: ubuntu-22.04, target: x86_64-unknown-linux-gnu }
          - { runner: ubuntu-22.04-arm, target: aarch64-unknown-linux-gnu }
          - { runner: macos-15, target: aarch64-apple-darwin }
    runs-on: ${{ matrix.runner }}
    timeout-minutes: 60
    env:
      ARCHIVE: pumphouse-${{ matrix.target }}
    steps:
      - uses: actions/checkout@v5
      - run: rustup toolchain install "$RUSTUP_TOOLCHAIN" --profile minimal --target wasm32-wasip2
      - run: cargo build --locked --release --package pumphouse
      - name: Check that the tag is the version
        if: github.ref_type == 'tag'
        run: target/release/pumphouse --version | grep -F "pumphouse ${GITHUB_REF_NAME#v} ("
      - name: Call a handler
        working-directory: guests
        run: |
          cargo build --locked --release --target wasm32-wasip2 --package orders
          ../target/release/pumphouse invoke target/wasm32-wasip2/release/orders.wasm --body '{"id":"A-1","quantity":1}'
      - name: Pack
        run: |
          mkdir "$ARCHIVE"
          cp -R target/release/pumphouse docs examples README.md CHANGELOG.md LICENSE-APACHE LICENSE-MIT "$ARCHIVE"
          tar -czf "$ARCHIVE.tar.gz" "$ARCHIVE"
      - uses: actions/upload-artifact@v4
        with:
          name: ${{ env.ARCHIVE }}
          path: ${{ env.ARCHIVE }}.tar.gz
          if-no-files-found: error

  draft:
    if: github.ref_type == 'tag'
    needs: archive
    runs-on: ubuntu-24.04
    timeout-minutes: 10
    permissions:
      contents: write
    steps:
      - uses: actions/download-artifact@v5
        with:
          merge-multiple: true
      - run: sha256sum -- *.tar.gz > SHA256SUMS
      - name: Create a draft release
        env:
          GH_TOKEN: ${{ github.token }}
          GH_REPO: ${{ github.repository }}
        run: |
          gh release create "$GITHUB_REF_NAME" --draft --verify-tag --title "$GITHUB_REF_NAME" \
            --notes "See CHANGELOG.md. The program needs OpenSSL 3, on macOS from Homebrew. The test suite runs only on x86-64 Linux; the other archives are untested." \
            ./*.tar.gz SHA256SUMS
