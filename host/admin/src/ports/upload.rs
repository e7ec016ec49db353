//! Reads a component from a request, and checks its size, its speed and its digest.

use std::future::poll_fn;
use std::mem::take;
use std::pin::Pin;
use std::time::Duration;

use axum::body::{Body, Bytes, HttpBody};
use axum::http::StatusCode;
use pumphouse_store::versions::{Digest, GitCommit, Hasher};
use tokio::time::{Instant, timeout};

/// An upload must keep a minimum speed: the client has this much time for every [`STEP_BYTES`] that
/// it sends.
const STEP_TIMEOUT: Duration = Duration::from_secs(15);
const STEP_BYTES: usize = 256 * 1024;

/// A component that a client is about to send.
pub struct Upload {
    digest: Digest,
    commit: Option<GitCommit>,
    body: Body,
    hasher: Hasher,
    step_bytes: usize,
    /// The time that the client has taken so far for the current `STEP_BYTES`. It counts only the
    /// waits for the client, so that a slow disk on the host doesn't fail the upload.
    step_time: Duration,
}

/// Why a component didn't arrive.
#[derive(Debug, thiserror::Error)]
pub enum UploadError {
    /// The request doesn't say its size.
    #[error("the upload needs the header Content-Length")]
    UnknownSize,
    /// The component exceeds the host's limit.
    #[error(
        "the component is too large: {}MiB, limit {}MiB; leave out files, dependencies or debugging information",
        .size.div_ceil(1 << 20),
        .limit >> 20
    )]
    TooLarge {
        /// The size in bytes.
        size: u64,
        /// The limit in bytes.
        limit: u64,
    },
    /// The client is too slow, or silent.
    #[error("the upload is too slow: less than {STEP_BYTES} bytes arrived in {STEP_TIMEOUT:?}")]
    TooSlow,
    /// The connection ended early.
    #[error("the upload was cut off; try again")]
    CutOff,
    /// The body has this digest, and not the one in the request.
    #[error("the upload is incomplete or damaged: its digest begins with {}, unlike the one in the request", .0.short())]
    WrongDigest(Digest),
}

impl UploadError {
    pub(crate) fn status(&self) -> StatusCode {
        match self {
            Self::UnknownSize => StatusCode::LENGTH_REQUIRED,
            Self::TooLarge { .. } => StatusCode::PAYLOAD_TOO_LARGE,
            Self::TooSlow => StatusCode::REQUEST_TIMEOUT,
            Self::CutOff | Self::WrongDigest(_) => StatusCode::BAD_REQUEST,
        }
    }
}

impl Upload {
    pub(crate) fn new(digest: Digest, commit: Option<GitCommit>, body: Body) -> Self {
        Self {
            digest,
            commit,
            body,
            hasher: Hasher::default(),
            step_bytes: 0,
            step_time: Duration::ZERO,
        }
    }

    /// The digest that the client has announced.
    #[must_use]
    pub fn digest(&self) -> &Digest {
        &self.digest
    }

    /// The Git commit that the client has reported.
    #[must_use]
    pub fn commit(&self) -> Option<&GitCommit> {
        self.commit.as_ref()
    }

    /// Checks and returns the announced size. The server reads no more than that.
    ///
    /// # Errors
    /// The size is unknown, or above the limit.
    pub fn check_size(&self, limit: u64) -> Result<u64, UploadError> {
        match self.body.size_hint().exact() {
            None => Err(UploadError::UnknownSize),
            Some(size) if size > limit => Err(UploadError::TooLarge { size, limit }),
            Some(size) => Ok(size),
        }
    }

    /// Waits for the next bytes. Returns `None` at the end of the body, if it has the announced
    /// digest. Don't call this again after that.
    ///
    /// # Errors
    /// The body is too slow, incomplete or damaged.
    pub async fn read(&mut self) -> Result<Option<Bytes>, UploadError> {
        let (started, time_left) = (Instant::now(), STEP_TIMEOUT.saturating_sub(self.step_time));
        let frame = poll_fn(|context| Pin::new(&mut self.body).poll_frame(context));
        let Some(frame) = timeout(time_left, frame).await.map_err(|_| UploadError::TooSlow)? else {
            let found = take(&mut self.hasher).finish();
            let is_intact = found == self.digest;
            return if is_intact { Ok(None) } else { Err(UploadError::WrongDigest(found)) };
        };

        let bytes = frame.map_err(|_| UploadError::CutOff)?.into_data().unwrap_or_default();
        self.hasher.update(&bytes);
        self.step_bytes += bytes.len();
        self.step_time += started.elapsed();
        if self.step_bytes >= STEP_BYTES {
            (self.step_bytes, self.step_time) = (0, Duration::ZERO);
        }
        Ok(Some(bytes))
    }
}
