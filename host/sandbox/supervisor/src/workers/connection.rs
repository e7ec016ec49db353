//! The host's end of the socket to a worker. The host writes commands and reads events, each as a
//! frame with a length prefix.

use std::io::{self, IoSlice};
use std::mem::MaybeUninit;
use std::os::fd::{AsFd, BorrowedFd};
use std::sync::Arc;

use pumphouse_protocol::{Command, MAX_EVENT_BYTES, encode};
use rustix::io::Errno;
use rustix::net::{SendAncillaryBuffer, SendAncillaryMessage, SendFlags, sendmsg};
use tokio::io::{AsyncRead, AsyncReadExt as _, AsyncWriteExt as _, BufWriter, Interest};
use tokio::net::UnixStream;
use tokio::net::unix::WriteHalf;
use tokio::sync::mpsc::UnboundedReceiver;

pub(super) const BUFFER_BYTES: usize = 32 * 1024;

/// A command that waits to be written.
///
/// The queue of frames is unbounded, but a worker that doesn't read can't make it grow without
/// limit. Calls can't pile up, because the number of unfinished calls is limited, and a worker
/// can't finish a call without reading its random id. Replies can't pile up, because each holds one
/// of a limited number of permits.
pub(super) struct Frame {
    bytes: Vec<u8>,
    file: Option<Arc<dyn AsFd + Send + Sync>>,
    /// Released when the frame leaves the queue.
    permit: Option<Box<dyn Send>>,
}

impl Frame {
    pub(super) fn new(command: &Command) -> Self {
        Self { bytes: encode(command), file: None, permit: None }
    }

    pub(super) fn with_file(self, file: Arc<dyn AsFd + Send + Sync>) -> Self {
        Self { file: Some(file), ..self }
    }

    pub(super) fn holding(self, permit: impl Send + 'static) -> Self {
        Self { permit: Some(Box::new(permit)), ..self }
    }

    pub(super) fn size(&self) -> u64 {
        self.bytes.len() as u64
    }
}

/// Writes the queued frames to the socket. Frames that are queued together share a write.
pub(super) async fn write_frames(
    socket: WriteHalf<'_>,
    mut frames: UnboundedReceiver<Frame>,
) -> io::Result<()> {
    let mut output = BufWriter::with_capacity(BUFFER_BYTES, socket);
    while let Some(Frame { bytes, file, permit }) = frames.recv().await {
        drop(permit);
        let mut written = 0;
        if let Some(file) = file {
            output.flush().await?;
            written = write_with_file(output.get_ref().as_ref(), &bytes, file.as_fd()).await?;
        }

        output.write_all(bytes.get(written..).unwrap_or_default()).await?;
        if frames.is_empty() {
            output.flush().await?;
        }
    }
    Ok(())
}

/// Sends a file descriptor together with the start of `bytes`. Returns how many of the bytes were
/// written.
async fn write_with_file(
    socket: &UnixStream,
    bytes: &[u8],
    file: BorrowedFd<'_>,
) -> io::Result<usize> {
    let write = || {
        let files = [file];
        let mut space = [MaybeUninit::uninit(); rustix::cmsg_space!(ScmRights(1))];
        let mut control = SendAncillaryBuffer::new(&mut space);
        control.push(SendAncillaryMessage::ScmRights(&files));
        match sendmsg(socket, &[IoSlice::new(bytes)], &mut control, SendFlags::empty()) {
            // macOS reports this if the socket's buffer has no room for the descriptor.
            Err(Errno::MSGSIZE) => Err(io::Error::from(io::ErrorKind::WouldBlock)),
            result => result.map_err(io::Error::from),
        }
    };
    socket.async_io(Interest::WRITABLE, write).await
}

/// Reads one frame, and returns it without its length prefix. Fails with `InvalidData` if it is too
/// large. Passes the length to `count` before it allocates the buffer.
pub(super) async fn read_event_frame(
    input: &mut (impl AsyncRead + Unpin),
    count: impl FnOnce(usize),
) -> io::Result<Vec<u8>> {
    let length = input.read_u32_le().await? as usize;
    if length > MAX_EVENT_BYTES {
        return Err(io::ErrorKind::InvalidData.into());
    }

    count(length);
    let mut bytes = vec![0; length];
    input.read_exact(&mut bytes).await?;
    Ok(bytes)
}

#[cfg(test)]
mod tests {
    use std::pin::pin;
    use std::time::Duration;

    use tokio::time::timeout;

    use super::*;

    #[tokio::test(start_paused = true)]
    async fn a_file_waits_for_room_in_the_socket() {
        let (socket, worker) = UnixStream::pair().unwrap();
        let file = tempfile::tempfile().unwrap();
        // Fill the socket behind Tokio's back, so that Tokio still believes that it is writable.
        socket.writable().await.unwrap();
        while rustix::io::write(&socket, &[0]).is_ok() {}

        let mut write = pin!(write_with_file(&socket, b"x", file.as_fd()));
        assert!(timeout(Duration::from_secs(1), &mut write).await.is_err());

        while rustix::io::read(&worker, &mut [0_u8; 1024]).is_ok() {}
        assert_eq!(write.await.unwrap(), 1);
    }
}
