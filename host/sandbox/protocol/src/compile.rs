//! What the supervisor and a compiler send to each other.
//!
//! The compiler gets its [`Task`] and its limits as arguments. Its input starts with the component.
//! Its output is two frames, and either may be an error instead. A frame has one byte for its kind,
//! eight bytes (little-endian) for the length, and the content.

use std::ffi::OsString;
use std::io::{self, Write};

use serde::{Deserialize, Serialize};

use crate::profile::Profile;

/// The kind of a frame with a result.
pub const DATA: u8 = b'A';
/// The kind of a frame with [`CompileError::Invalid`].
pub const INVALID: u8 = b'E';
/// The kind of a frame with [`CompileError::Incompatible`].
pub const INCOMPATIBLE: u8 = b'I';
/// The kind of a frame with [`CompileError::NotAComponent`].
pub const NOT_A_COMPONENT: u8 = b'N';
/// Maximum size of an encoded [`Summary`].
pub const MAX_SUMMARY_BYTES: u64 = 128;
/// Maximum size of an error's text.
pub const MAX_ERROR_BYTES: usize = 16 * 1024;
/// Maximum size of the stored functions. Further ones are compiled every time.
pub const MAX_FUNCTIONS_BYTES: u64 = 256 * 1024 * 1024;

/// What a compiler does with its component.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Task {
    /// Returns the file of its [bundle](crate::bundle::BundleIndex), which is empty if it has no
    /// files. Then returns its [`Summary`].
    Inspect,
    /// Also reads the compiled functions of the previous version. Returns the functions of this
    /// version, and then the artifact.
    Compile,
}

/// All that the supervisor learns about a component's file. A false summary harms only its own
/// tenant: the digests name files in that tenant's cache, and the worker enforces the limits.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub struct Summary {
    /// The pool for its instances.
    pub profile: Profile,
    /// Whether its instances are reused, unless `reuse_instances` says otherwise.
    pub reuses_instances: bool,
    /// Whether its instances take a last call.
    pub has_last_call: bool,
    /// The size of its largest memory when an instance starts, in pages.
    pub memory_pages: u64,
    /// The size of its code, with which the file starts. Bundled files may follow.
    pub code_bytes: u64,
    /// SHA-256 of that code. `None` if it is the whole file.
    pub code_digest: Option<[u8; 32]>,
    /// Identifies its interpreter, if it has one.
    pub interpreter: Option<[u8; 32]>,
}

impl Summary {
    /// The content of its frame.
    pub fn encode(&self) -> Vec<u8> {
        postcard::to_io(self, Vec::new()).unwrap_or_default()
    }

    /// Reverses [`Self::encode`]. Returns `None` if the content is malformed.
    pub fn decode(bytes: &[u8]) -> Option<Self> {
        postcard::from_bytes(bytes).ok()
    }
}

/// Why the compiler refuses a component.
#[derive(Debug, PartialEq, Eq)]
pub enum CompileError {
    /// The file contains something else.
    NotAComponent(String),
    /// It is malformed, or uses a feature that the engine lacks.
    Invalid(String),
    /// Its imports or exports aren't those of a handler.
    Incompatible(String),
}

/// The arguments of a compiler's process.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct CompilerArgs {
    /// What the compiler does.
    pub task: Task,
    /// The host's process id, so that the compiler can end with its host.
    pub host_pid: u64,
    /// Maximum address space, in bytes.
    pub max_memory: u64,
    /// Maximum processor time.
    pub max_cpu_seconds: u64,
    /// The size of the component at the start of the input.
    pub component_bytes: u64,
    /// Whether the compiler lowers its priority, so that calls go first.
    pub is_low_priority: bool,
    /// Whether the compiler refuses to read the component without seccomp.
    pub requires_seccomp: bool,
    /// How many threads compile.
    pub threads: usize,
}

impl CompilerArgs {
    /// Returns the arguments for the command line.
    pub fn format(self) -> [String; 8] {
        let Self {
            task,
            host_pid,
            max_memory,
            max_cpu_seconds,
            component_bytes,
            is_low_priority,
            requires_seccomp,
            threads,
        } = self;
        [
            host_pid,
            max_memory,
            max_cpu_seconds,
            component_bytes,
            is_low_priority.into(),
            requires_seccomp.into(),
            (task == Task::Inspect).into(),
            threads as u64,
        ]
        .map(|number| number.to_string())
    }

    /// Reverses [`Self::format`]. Returns `None` if an argument is missing or isn't a number.
    pub fn parse(arguments: impl IntoIterator<Item = OsString>) -> Option<Self> {
        let mut arguments = arguments.into_iter();
        let mut next = || arguments.next()?.to_str()?.parse::<u64>().ok();
        Some(Self {
            host_pid: next()?,
            max_memory: next()?,
            max_cpu_seconds: next()?,
            component_bytes: next()?,
            is_low_priority: next()? == 1,
            requires_seccomp: next()? == 1,
            task: if next()? == 1 { Task::Inspect } else { Task::Compile },
            threads: next()?.try_into().ok()?,
        })
    }
}

/// Writes one frame of the compiler's output.
///
/// # Errors
/// The supervisor has stopped reading.
pub fn write_frame(
    mut output: impl Write,
    content: Result<Vec<u8>, CompileError>,
) -> io::Result<()> {
    let (kind, mut bytes) = match content {
        Ok(bytes) => (DATA, bytes),
        Err(CompileError::NotAComponent(text)) => (NOT_A_COMPONENT, text.into_bytes()),
        Err(CompileError::Invalid(text)) => (INVALID, text.into_bytes()),
        Err(CompileError::Incompatible(text)) => (INCOMPATIBLE, text.into_bytes()),
    };
    if kind != DATA {
        bytes.truncate(MAX_ERROR_BYTES);
    }

    output.write_all(&[kind])?;
    output.write_all(&(bytes.len() as u64).to_le_bytes())?;
    output.write_all(&bytes)?;
    output.flush()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn arguments_survive_a_round_trip() {
        let args = CompilerArgs {
            task: Task::Inspect,
            host_pid: 7,
            max_memory: 1 << 32,
            max_cpu_seconds: 120,
            component_bytes: 1 << 27,
            is_low_priority: true,
            requires_seccomp: false,
            threads: 4,
        };
        assert_eq!(CompilerArgs::parse(args.format().map(OsString::from)), Some(args));
        for wrong in [
            &["7"][..],
            &["a", "1", "1", "1", "1", "1", "1", "1"],
            &["7", "-1", "1", "1", "1", "1", "1", "1"],
        ] {
            assert_eq!(CompilerArgs::parse(wrong.iter().map(OsString::from)), None, "{wrong:?}");
        }
    }
}
