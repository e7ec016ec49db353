//! Encodes the frames that the supervisor and a worker exchange on their socket. A frame holds one
//! value: its length in four bytes (little-endian), and the value in postcard's format.

use std::io::{self, Read};

use serde::Serialize;
use serde::de::DeserializeOwned;

/// Names a component, a version, an instance, a call or a request.
pub type Id = u64;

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

/// Reads a frame from a trusted sender, such as the host. It doesn't limit the frame's size, so
/// don't use it for a worker's events.
pub fn read_frame<T: DeserializeOwned>(input: &mut impl Read) -> io::Result<T> {
    let mut length = [0; LENGTH_BYTES];
    input.read_exact(&mut length)?;
    let mut bytes = vec![0; u32::from_le_bytes(length) as usize];
    input.read_exact(&mut bytes)?;
    postcard::from_bytes(&bytes).map_err(io::Error::other)
}
