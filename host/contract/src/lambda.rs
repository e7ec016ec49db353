//! What a function that was written for AWS Lambda needs to call SQS about its own message.

use std::fmt;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};

/// The header with the custom types of a message's attributes, such as `Number.int`.
pub const TYPES_HEADER: &str = "pumphouse-types";

/// Replaces a receipt handle in logs and dead letters.
pub const REDACTED_HANDLE: &str = "[receipt handle]";

/// The receipt handle and queue ARN of a delivery. They aren't part of the message, so a sender
/// can't set them, and no copy of the message has them.
pub struct ReceiptHandle {
    queue_arn: Option<Arc<str>>,
    handle: String,
    is_revealed: AtomicBool,
}

impl ReceiptHandle {
    /// The handle is empty for a redriven message, which isn't in the queue.
    #[must_use]
    pub fn new(queue_arn: Option<Arc<str>>, handle: &str) -> Self {
        Self { queue_arn, handle: handle.to_owned(), is_revealed: AtomicBool::new(false) }
    }

    /// The queue's ARN, if the transport knows it.
    #[must_use]
    pub fn queue_arn(&self) -> Option<&str> {
        self.queue_arn.as_deref()
    }

    /// Returns the receipt handle for a handler, which may then delete the message or change its
    /// visibility.
    pub fn reveal_handle(&self) -> &str {
        self.is_revealed.store(!self.handle.is_empty(), Ordering::SeqCst);
        &self.handle
    }

    /// The receipt handle, if the handler has read it.
    #[must_use]
    pub fn revealed_handle(&self) -> Option<&str> {
        self.is_revealed.load(Ordering::SeqCst).then_some(&self.handle)
    }
}

/// Omits the handle.
impl fmt::Debug for ReceiptHandle {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        formatter
            .debug_struct("ReceiptHandle")
            .field("queue_arn", &self.queue_arn)
            .finish_non_exhaustive()
    }
}
