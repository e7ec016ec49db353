name: Set up
description: Installs the toolchains that the full test suite needs, and restores the compiled dependencies.

runs:
  using: composite
  steps:
    # The oldest Rust that we support. A newer one would also bring new lints.
    - run: echo RUSTUP_TOOLCHAIN=1.95 >> "$GITHUB_ENV"
      shell: bash
    - run: rustup toolchain install "$RUSTUP_TOOLCHAIN" --profile minimal --target wasm32-wasip2
      shell: bash
    - uses: Swatinem/rust-cache@v2
      with:
        workspaces: |
          .
          guests
        # The repository's cache is small, and the nightly jobs would evict the entry for pull requests.
        save-if: ${{ github.event_name == 'push' }}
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
      shell: bash
