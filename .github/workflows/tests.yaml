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

env:
  # The oldest Rust that we support. A newer one would also bring new lints.
  RUSTUP_TOOLCHAIN: "1.95"

jobs:
  tests:
    runs-on: ubuntu-24.04
    timeout-minutes: 90
    steps:
      - uses: actions/checkout@v5
      - run: rustup toolchain install "$RUSTUP_TOOLCHAIN" --profile minimal
      - uses: Swatinem/rust-cache@v2
        with:
          workspaces: |
            .
            guests
      - uses: actions/setup-go@v6
        with:
          go-version: "1.26"
          cache: false
      - uses: actions/setup-java@v5
        with:
          distribution: temurin
          java-version: "17"
      - uses: actions/setup-node@v5
        with:
          node-version: "20"
      - uses: actions/setup-python@v6
        with:
          python-version: "3.11"
      - uses: mamba-org/setup-micromamba@v2
      - name: Allow the namespaces that some tests create
        run: sudo sysctl kernel.apparmor_restrict_unprivileged_userns=0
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
