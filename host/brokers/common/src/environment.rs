//! The variables and files from which brokers' clients take their settings and credentials.

use std::path::{Path, PathBuf};
use std::time::Duration;

use sha2::{Digest, Sha256};
use tokio::io::AsyncReadExt;
use tokio::time::Instant;

/// The minimum time between two reads of the files.
const READ_INTERVAL: Duration = Duration::from_secs(2);
/// Changes after this many bytes of a file aren't noticed.
const MAX_FILE_BYTES: u64 = 16 << 20;

/// The value of an environment variable without surrounding white space. `None` if it's missing or
/// blank.
#[must_use]
pub fn variable(name: &str) -> Option<String> {
    let value = std::env::var(name).ok()?;
    let value = value.trim();
    if value.is_empty() { None } else { Some(value.to_owned()) }
}

/// An environment variable contains a control character. That is usually a trailing line break,
/// added by `echo` or by YAML.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
#[error("environment variable {0} contains a line break or another control character: remove it")]
pub struct InvalidVariable(pub &'static str);

/// Checks variables that a client's library reads itself. The library's errors wouldn't say which
/// variable is wrong.
///
/// # Errors
/// The first variable that contains a control character.
pub fn check_variables(names: &[&'static str]) -> Result<(), InvalidVariable> {
    let is_invalid = |name| std::env::var(name).is_ok_and(|value| value.contains(char::is_control));
    match names.iter().find(|name| is_invalid(**name)) {
        Some(name) => Err(InvalidVariable(name)),
        None => Ok(()),
    }
}

/// Notices when files with credentials are replaced. Compares their contents, because a replacement
/// can have the same modification time and size.
#[derive(Debug)]
pub struct WatchedFiles {
    paths: Vec<PathBuf>,
    digest: [u8; 32],
    read_at: Instant,
}

impl WatchedFiles {
    /// Remembers the current contents. The files needn't exist.
    pub async fn new(paths: Vec<PathBuf>) -> Self {
        Self { digest: digest(&paths).await, paths, read_at: Instant::now() }
    }

    /// Returns true once for each change. Cheap enough for every request, because it rarely reads
    /// the files.
    pub async fn have_changed(&mut self) -> bool {
        if self.read_at.elapsed() < READ_INTERVAL {
            return false;
        }

        let digest = digest(&self.paths).await;
        self.read_at = Instant::now();
        std::mem::replace(&mut self.digest, digest) != digest
    }
}

async fn digest(paths: &[PathBuf]) -> [u8; 32] {
    let mut hasher = Sha256::new();
    for path in paths {
        hasher.update(Sha256::digest(read(path).await.unwrap_or_default()));
    }
    hasher.finalize().into()
}

async fn read(path: &Path) -> std::io::Result<Vec<u8>> {
    let mut bytes = Vec::new();
    tokio::fs::File::open(path).await?.take(MAX_FILE_BYTES).read_to_end(&mut bytes).await?;
    Ok(bytes)
}
