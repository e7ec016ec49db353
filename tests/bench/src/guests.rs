//! The components that `cargo xtask bench` builds first.

use std::path::{Path, PathBuf};

use anyhow::{Context, Result, ensure};

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Guest {
    /// A handler that uses the SDK and Rust's standard library, which needs WASI.
    Wasip2,
    /// A handler without imports.
    WithoutWasi,
}

impl Guest {
    pub(crate) const ALL: [Self; 2] = [Self::Wasip2, Self::WithoutWasi];

    pub(crate) fn label(self) -> &'static str {
        match self {
            Self::Wasip2 => "wasip2",
            Self::WithoutWasi => "without WASI",
        }
    }

    pub(crate) fn component(self) -> Result<PathBuf> {
        let file = match self {
            Self::Wasip2 => "bench.wasm",
            Self::WithoutWasi => "bare.wasm",
        };
        component(file)
    }
}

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
