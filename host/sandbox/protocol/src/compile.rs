//! The exchange between the supervisor and a compiler.
//!
//! The compiler gets its [`Task`] and its limits as arguments. Its input starts with the component.
//! Its output is two frames, and either may hold an error instead of a result. A frame has one byte
//! for its kind, eight bytes (little-endian) for the length, and the content.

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
/// Maximum total size of a component's compiled functions that are stored for its next version.
/// Functions that don't fit are compiled every time.
pub const MAX_FUNCTIONS_BYTES: u64 = 256 * 1024 * 1024;

/// What a compiler does with its component.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Task {
    /// Compiles nothing. The first frame has the component's bundled files with their
    /// [index](crate::bundle::BundleIndex), and is empty if there are none. The second has the
    /// component's [`Summary`].
    Inspect,
    /// Compiles the component. In the input, the component is followed by the compiled functions of
    /// the handler's previous version, which the compiler reuses. The first frame has the functions
    /// of this version, and the second has the artifact, which is the complete machine code.
    Compile,
}

/// All that the supervisor learns about a component's file.
///
/// A compromised compiler could lie here, but would harm only its own tenant. The digests only name
/// files in that tenant's cache. A false size gains nothing, because the process that runs the
/// component enforces the limits anyway.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub struct Summary {
    /// Chooses the pool for the component's instances.
    pub profile: Profile,
    /// Whether its instances are reused if the handler's configuration has no `reuse_instances`.
    pub reuses_instances: bool,
    /// Whether its instances take a last call, in which they finish their background work.
    pub has_last_call: bool,
    /// Whether one of its parts gets its messages from another part, the middleware.
    pub has_middleware: bool,
    /// The size of its largest memory when an instance starts, in pages.
    pub memory_pages: u64,
    /// The size of the code at the start of the file. Bundled files may follow the code.
    pub code_bytes: u64,
    /// SHA-256 of the code. `None` if the code is the whole file.
    pub code_digest: Option<[u8; 32]>,
    /// A hash that identifies the component's Python or JavaScript interpreter, if it has one.
    pub interpreter: Option<[u8; 32]>,
}

impl Summary {
    /// Encodes the summary as the content of a frame.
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
    /// The file isn't a WebAssembly component.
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
    /// Whether the compiler stops before it reads the component, if it can't confine itself with
    /// seccomp.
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
