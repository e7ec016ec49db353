//! What the host and a worker send to each other. It is public only for tests.
//!
//! They share one Unix socket, which is the worker's standard input. The host sends a [`Setup`] and
//! then [`Command`]s, some with a file. The worker sends [`Event`]s. Each is one frame: its length in
//! four bytes (little-endian), and the value in postcard's format.
//!
//! A worker trusts its host. The host trusts nothing in an event.

mod commands;
mod events;

use std::io::{self, Read};

use serde::Serialize;
use serde::de::DeserializeOwned;

pub use crate::engine::{PoolSizes, Profile};
pub use crate::executor::{LoadError, Purpose};
pub use crate::files::BundleIndex;
pub use crate::tenant::{LogEntry, LogLevel};
pub use commands::{CallData, Command, InvocationData, Object, Reply, Setup, VersionData};
pub use events::{
    Answer, Bounded, Event, FaultData, Publication, Request, SpanOperation, SpanResult,
    decode_event,
};

/// Names a component, a version, an instance, a call or a request.
pub type Id = u64;

/// Maximum size of an event: a message or a statement of 10 MiB, and room for its other fields.
pub const MAX_EVENT_BYTES: usize = 16 * 1024 * 1024;

/// How long a call may wait in its worker before its deadline starts.
pub(crate) const MAX_START_DELAY: std::time::Duration = std::time::Duration::from_millis(500);

const LENGTH_BYTES: usize = 4;

/// Returns the frame for a value.
pub fn encode(value: &impl Serialize) -> Vec<u8> {
    let mut frame = Vec::with_capacity(512);
    frame.extend([0; LENGTH_BYTES]);
    // This can't fail for our types. If it did, the other side would refuse the incomplete value.
    let _ = postcard::to_io(value, &mut frame);

    if let Some((length, value)) = frame.split_first_chunk_mut::<LENGTH_BYTES>() {
        *length = u32::try_from(value.len()).unwrap_or(u32::MAX).to_le_bytes();
    }
    frame
}

/// Reads one of the host's frames.
pub fn read_frame<T: DeserializeOwned>(input: &mut impl Read) -> io::Result<T> {
    let mut length = [0; LENGTH_BYTES];
    input.read_exact(&mut length)?;
    let mut bytes = vec![0; u32::from_le_bytes(length) as usize];
    input.read_exact(&mut bytes)?;
    postcard::from_bytes(&bytes).map_err(io::Error::other)
}
