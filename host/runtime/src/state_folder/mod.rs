//! The runtime's files in `host.state`.

pub(crate) mod lock;
pub(crate) mod private;
pub(crate) mod tenants;
pub mod token;

use std::fs;
use std::path::Path;

/// Saves what the store said last, for a start while it is unavailable.
///
/// If that fails, it removes the old copy. The next start then waits for the store, instead of
/// missing a pause or a secret.
pub(crate) fn write_last_known(path: &Path, text: &str) {
    let partial = path.with_extension("partial");
    let write = || {
        fs::write(&partial, text)?;
        fs::File::open(&partial)?.sync_all()?;
        fs::rename(&partial, path)
    };
    if write().is_err() {
        let _ = fs::remove_file(path);
    }
}
