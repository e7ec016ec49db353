name: Tests

on:
  push:
    branches: [main]
  pull_request:

permissions:
  contents: read

concurrency:
  group: tests-${{ github.ref }}
  cancel-in-progress: ${{ github.event_name == 'pull_request' }}

jobs:
  tests:
    runs-on: ubuntu-24.04
    timeout-minutes: 90
    steps:
      - uses: actions/checkout@v5
      - uses: ./.github/actions/setup
      - run: docker compose config --quiet
      - run: docker build --check .
      - name: Check the manifests for Kubernetes
        run: |
          kubectl kustomize deploy/kubernetes > "$RUNNER_TEMP/manifests.yaml"
          pipx run kubernetes-validate --strict "$RUNNER_TEMP/manifests.yaml"
      - run: .ci/run
        env:
          # rust-cache already keeps the dependencies.
          PUMPHOUSE_CI_CACHE: "off"

  # The README's two commands, with only the tools that it asks for.
  platforms:
    strategy:
      fail-fast: false
      matrix:
        runner: [ubuntu-24.04-arm, macos-15]
    runs-on: ${{ matrix.runner }}
    timeout-minutes: 90
    env:
      RUSTUP_TOOLCHAIN: "1.95"
    steps:
      - uses: actions/checkout@v5
      - run: rustup toolchain install "$RUSTUP_TOOLCHAIN" --profile minimal
      - run: cargo xtask quickstart
      - run: cargo xtask test
