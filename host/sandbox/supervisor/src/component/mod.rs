//! Reads what the supervisor must know about a component. The compiler checks everything else.

mod bundle;
pub(crate) mod file;
mod requirements;

use std::path::Path;

use pumphouse_protocol::Profile;

use crate::errors::ComponentError;
use crate::settings::SandboxSettings;

pub use bundle::FILES_SECTION;
pub(crate) use bundle::{Bundle, split};
pub use file::Fingerprint;
pub(crate) use requirements::{Requirements, interpreter_digest};

/// Reads a component's file, and chooses its pool. Blocks.
///
/// # Errors
/// The file can't be read, isn't a component, or starts with more than `max_memory` bytes.
pub fn read_component(path: &Path, max_memory: u64) -> Result<(Vec<u8>, Profile), ComponentError> {
    let bytes = file::read(path, SandboxSettings::default().max_component_bytes)?;
    let requirements = Requirements::parse(&bytes)?;
    requirements.check_memory(max_memory)?;
    // Fails if several parts have files.
    split(&bytes)?;
    Ok((bytes, requirements.profile()))
}
