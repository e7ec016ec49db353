# The checks that take too long to run for every change.
name: Nightly

on:
  schedule:
    - cron: "43 1 * * *"
  workflow_dispatch:

permissions:
  contents: read

jobs:
  updates:
    runs-on: ubuntu-24.04
    timeout-minutes: 20
    steps:
      - uses: actions/checkout@v5
      - uses: ./.github/actions/setup
      - run: cargo xtask updates

  conformance:
    runs-on: ubuntu-24.04
    timeout-minutes: 300
    steps:
      - uses: actions/checkout@v5
      - uses: ./.github/actions/setup
      - run: cargo xtask conformance
      # The table names its commit, so it always differs from the committed one.
      - uses: actions/upload-artifact@v4
        with:
          name: conformance
          path: docs/results/conformance.md

  random:
    runs-on: ubuntu-24.04
    timeout-minutes: 180
    steps:
      - uses: actions/checkout@v5
      - uses: ./.github/actions/setup
      - run: cargo xtask random --runs 100
      - uses: actions/upload-artifact@v4
        if: failure()
        with:
          name: random-logs
          path: target/random

  memory:
    runs-on: ubuntu-24.04
    timeout-minutes: 90
    steps:
      - uses: actions/checkout@v5
      - uses: ./.github/actions/setup
      # Only root may create a cgroup.
      - run: sudo --preserve-env env "PATH=$PATH" "HOME=$HOME" cargo xtask memory
      - run: sudo --preserve-env env "PATH=$PATH" "HOME=$HOME" cargo xtask random --with short-memory,embedded,no-database,no-shared-store

  customers:
    runs-on: ubuntu-24.04
    timeout-minutes: 240
    steps:
      - uses: actions/checkout@v5
      - uses: ./.github/actions/setup
      - run: sudo --preserve-env env "PATH=$PATH" "HOME=$HOME" cargo xtask bench customers many

  defaults:
    runs-on: ubuntu-24.04
    timeout-minutes: 240
    steps:
      - uses: actions/checkout@v5
      - uses: ./.github/actions/setup
      - run: cargo xtask bench defaults

  idle:
    runs-on: ubuntu-24.04
    timeout-minutes: 90
    steps:
      - uses: actions/checkout@v5
      - uses: ./.github/actions/setup
      - run: cargo xtask idle

  libraries:
    runs-on: ubuntu-24.04
    timeout-minutes: 180
    steps:
      - uses: actions/checkout@v5
      - uses: ./.github/actions/setup
      - uses: google-github-actions/setup-gcloud@v2
        with:
          version: 528.0.0
          install_components: cloud-firestore-emulator
      - run: cargo xtask libraries
      - uses: actions/upload-artifact@v4
        with:
          name: libraries
          path: docs/results/libraries.md

  runtimes:
    runs-on: ubuntu-24.04
    timeout-minutes: 240
    steps:
      - uses: actions/checkout@v5
      - uses: ./.github/actions/setup
      - run: cargo xtask runtimes

  # Shows which new releases we must adapt to.
  newest-libraries:
    runs-on: ubuntu-24.04
    timeout-minutes: 180
    steps:
      - uses: actions/checkout@v5
      - uses: ./.github/actions/setup
      - uses: google-github-actions/setup-gcloud@v2
        with:
          version: 528.0.0
          install_components: cloud-firestore-emulator
      - run: cargo xtask libraries --newest

  fuzz:
    runs-on: ubuntu-24.04
    timeout-minutes: 180
    steps:
      - uses: actions/checkout@v5
      - uses: ./.github/actions/setup
      - run: rustup toolchain install nightly --profile minimal
      - run: cargo install --locked cargo-fuzz
      - run: cargo xtask fuzz --seconds 300
      - uses: actions/upload-artifact@v4
        if: failure()
        with:
          name: failing-inputs
          path: fuzz/artifacts

  # The README's two commands, without root. Unlike the runner, this image has only Rust and a C compiler.
  readme:
    runs-on: ubuntu-24.04
    timeout-minutes: 90
    container:
      image: rust:1.95-slim-bookworm
      # Reaps the workers of hosts that the tests kill.
      options: --init
    steps:
      # Without Git, the next step would download an archive instead of a clone.
      - run: apt-get update && apt-get install --yes --no-install-recommends git
      - uses: actions/checkout@v5
      - run: useradd --create-home reader && chown -R reader .
      - run: runuser --user reader -- env --unset CI cargo xtask quickstart
      - run: runuser --user reader -- env --unset CI cargo xtask test

  packages:
    runs-on: ubuntu-24.04
    timeout-minutes: 240
    steps:
      - uses: actions/checkout@v5
      - uses: ./.github/actions/setup
      - run: cargo xtask packages
