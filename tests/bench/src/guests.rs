//! The components that `cargo xtask bench` builds first.

use std::path::{Path, PathBuf};

use anyhow::{Context, Result, ensure};

/// A Rust handler that only acknowledges.
pub(crate) const EMPTY: &str = "bench.wasm";
/// A Rust handler that only acknowledges, and takes batches.
pub(crate) const EMPTY_BATCH: &str = "bench_batch.wasm";

/// Returns the component with a number in a custom section. The code stays the same, but the digest
/// changes.
pub(crate) fn with_serial_number(path: &Path, number: usize) -> Result<Vec<u8>> {
    let mut bytes = std::fs::read(path).with_context(|| path.display().to_string())?;
    let number = format!("{number:08}");
    // A custom section: its id, its length, the length of its name, its name, and its content.
    bytes.extend([0, 15, 6]);
    bytes.extend(b"serial");
    bytes.extend(number.as_bytes());
    Ok(bytes)
}

/// The path of a component that `cargo xtask guests` built.
pub(crate) fn component(file: &str) -> Result<PathBuf> {
    let folder = Path::new(env!("CARGO_MANIFEST_DIR"));
    let path = folder.join("../../guests/target/wasm32-wasip2/release").join(file);
    ensure!(path.is_file(), "{} is missing: run `cargo xtask guests`", path.display());
    Ok(path)
}
