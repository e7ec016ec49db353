//! Streams that read and write files. They never block.

use std::sync::Arc;

use bytes::Bytes;
use wasmtime_wasi::async_trait;
use wasmtime_wasi::p2::bindings::filesystem::types::ErrorCode;
use wasmtime_wasi::p2::{InputStream, OutputStream, Pollable, StreamError, StreamResult};

use crate::files::{File, TemporaryFile};

const WRITE_CHUNK: usize = 64 * 1024;

pub(super) struct Reader {
    pub(super) file: File,
    pub(super) offset: u64,
}

impl InputStream for Reader {
    fn read(&mut self, max_bytes: usize) -> StreamResult<Bytes> {
        if self.offset >= self.file.size() {
            return Err(StreamError::Closed);
        }
        let bytes = self.file.read(self.offset, max_bytes as u64).map_err(stream_error)?;
        self.offset += bytes.len() as u64;
        Ok(bytes.into())
    }
}

#[async_trait]
impl Pollable for Reader {
    async fn ready(&mut self) {}
}

pub(super) struct Writer {
    pub(super) file: Arc<TemporaryFile>,
    /// The position of the next write. `None` appends.
    pub(super) offset: Option<u64>,
}

impl OutputStream for Writer {
    fn write(&mut self, bytes: Bytes) -> StreamResult<()> {
        let offset = self.offset.unwrap_or_else(|| self.file.size());
        self.file.write(offset, &bytes).map_err(stream_error)?;
        if let Some(offset) = &mut self.offset {
            *offset += bytes.len() as u64;
        }
        Ok(())
    }

    fn flush(&mut self) -> StreamResult<()> {
        Ok(())
    }

    fn check_write(&mut self) -> StreamResult<usize> {
        Ok(WRITE_CHUNK)
    }
}

#[async_trait]
impl Pollable for Writer {
    async fn ready(&mut self) {}
}

fn stream_error(code: ErrorCode) -> StreamError {
    StreamError::LastOperationFailed(wasmtime::Error::new(code))
}
