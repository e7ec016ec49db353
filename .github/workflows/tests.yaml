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
