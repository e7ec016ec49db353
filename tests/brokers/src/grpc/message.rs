//! The framing of gRPC messages: a flag, a length of four bytes, and the message.

use bytes::{BufMut, Bytes, BytesMut};

const PREFIX_SIZE: usize = 5;

/// Stores data until a message is complete.
#[derive(Debug, Default)]
pub(super) struct MessageBuffer(BytesMut);

impl MessageBuffer {
    pub(super) fn push(&mut self, bytes: &[u8]) {
        self.0.extend_from_slice(bytes);
    }

    pub(super) fn len(&self) -> usize {
        self.0.len()
    }

    /// The first message without its prefix, if it is complete.
    pub(super) fn first(&self) -> Option<&[u8]> {
        self.0.get(PREFIX_SIZE..PREFIX_SIZE + length(&self.0)?)
    }

    /// Removes the first message with its prefix, if it is complete.
    pub(super) fn take(&mut self) -> Option<Bytes> {
        let end = PREFIX_SIZE + length(&self.0)?;
        (self.0.len() >= end).then(|| self.0.split_to(end).freeze())
    }

    pub(super) fn take_all(&mut self) -> Bytes {
        self.0.split().freeze()
    }
}

fn length(bytes: &[u8]) -> Option<usize> {
    let length = bytes.get(1..PREFIX_SIZE)?.try_into().ok()?;
    usize::try_from(u32::from_be_bytes(length)).ok()
}

/// Changes a message and updates its prefix. Leaves a compressed message unchanged.
pub(super) fn edit_message(framed: Bytes, change: impl FnOnce(Vec<u8>) -> Vec<u8>) -> Bytes {
    let (Some(0), Some(message)) = (framed.first(), framed.get(PREFIX_SIZE..)) else {
        return framed;
    };
    frame(&change(message.to_vec()))
}

/// Adds the prefix to a message.
pub(super) fn frame(message: &[u8]) -> Bytes {
    let mut out = BytesMut::with_capacity(PREFIX_SIZE + message.len());
    out.put_u8(0);
    out.put_u32(message.len() as u32);
    out.put_slice(message);
    out.freeze()
}
