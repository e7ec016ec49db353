//! Publishes messages to a queue.

use std::sync::Arc;

use pumphouse_contract::copy::SHORT_DESCRIPTION;
use pumphouse_contract::host_headers::is_redriven;
use pumphouse_contract::ports::{BoxFuture, Depth, HeaderTypes, PublishError, Sink};
use pumphouse_contract::text::shorten;
use pumphouse_contract::{Headers, Message, Outgoing, TextError, text_error};

use crate::backend::Backend;
use crate::error::{NO_SUCH_QUEUE, StorageError};
use crate::limits::MAX_DELAY;
use crate::queue::{NewMessage, Queue};
use crate::quota::Admission;

/// Publishes to one queue.
///
/// The queue remembers a deduplication id for five minutes. If another message arrives with the
/// same id, the queue doesn't add it and returns the first message's id. A dead letter that is
/// sent twice is therefore stored once.
pub(crate) struct QueueSink {
    backend: Arc<Backend>,
    name: String,
}

impl QueueSink {
    pub(crate) fn new(backend: Arc<Backend>, name: &str) -> Self {
        Self { backend, name: name.to_owned() }
    }

    fn queue(&self) -> Result<Arc<Queue>, PublishError> {
        let missing = || PublishError::Missing(self.name.clone(), NO_SUCH_QUEUE.into());
        self.backend.queues.get(&self.name).ok_or_else(missing)
    }

    fn unavailable(&self, error: &StorageError) -> PublishError {
        PublishError::Unavailable(self.name.clone(), error.to_string())
    }

    fn full(&self, queue: &Queue, admission: Admission, error: &StorageError) -> PublishError {
        if admission == Admission::LongCopy {
            // The caller tries again with a short description.
            return PublishError::CopyRefused(self.name.clone(), error.to_string());
        }
        if queue.should_warn_full(self.backend.clock.mono()) {
            tracing::warn!(queue = self.name, %error, "embedded queue is full");
        }
        PublishError::Full(self.name.clone(), error.to_string())
    }

    /// Checks the message, gives it an id, and adds the metadata of a rejection.
    fn prepare(&self, queue: &Queue, outgoing: Outgoing) -> Result<NewMessage, PublishError> {
        self.check(&outgoing)
            .map_err(|error| PublishError::Refused(self.name.clone(), error.into()))?;

        let published_at = self.backend.clock.wall();
        let admission = admission_of(&outgoing);
        let is_copy = outgoing.rejection.is_some();
        let mut message = Message {
            id: self.backend.new_message_id(published_at),
            headers: outgoing.headers,
            content_type: outgoing.content_type,
            ordering_key: outgoing.ordering_key,
            published_at: Some(published_at),
            body: outgoing.body,
        };

        if let Some(mut rejection) = outgoing.rejection {
            // The metadata may exceed the limit, so that every message that could be published can
            // be rejected (C-11).
            rejection.message =
                shorten(&rejection.message, self.backend.quota.limits.message_bytes);
            for (name, value) in rejection.pairs() {
                message.headers.set(name, value);
            }
        }

        let (usage, admission) = match self.backend.queues.origin_of(&message.headers) {
            Some(origin) => (Arc::clone(&origin.usage), admission),
            // A full broker normally accepts a dead letter, because removing its original frees as
            // much room. This one's original is in another broker, so it counts as a new message.
            None if is_copy => (Arc::clone(&queue.usage), Admission::New),
            None => (Arc::clone(&queue.usage), admission),
        };

        Ok(NewMessage {
            size: message_size(&message),
            message: Arc::new(message),
            published_at,
            deduplication_id: outgoing.deduplication_id,
            delay: outgoing.delay,
            admission,
            usage,
        })
    }
}

fn admission_of(outgoing: &Outgoing) -> Admission {
    // A full queue still accepts a redriven message, which we recognize by its headers. But any sender
    // could set those. So require a deduplication id too, which only the host can set.
    let is_redriven = outgoing.deduplication_id.is_some() && is_redriven(&outgoing.headers);
    match &outgoing.rejection {
        Some(rejection) if rejection.message.len() > SHORT_DESCRIPTION => Admission::LongCopy,
        Some(_) => Admission::Replacement,
        None if is_redriven => Admission::Replacement,
        None => Admission::New,
    }
}

/// The message's size, as the limits count it.
#[must_use]
pub fn message_size(message: &Message) -> usize {
    size_of_parts(&message.body, &message.headers, [&message.content_type, &message.ordering_key])
}

fn size_of_parts(body: &[u8], headers: &Headers, texts: [&Option<String>; 2]) -> usize {
    let headers: usize = headers.iter().map(|(name, value)| name.len() + value.len()).sum();
    body.len() + headers + texts.into_iter().flatten().map(String::len).sum::<usize>()
}

impl Sink for QueueSink {
    fn name(&self) -> &str {
        &self.name
    }

    fn system(&self) -> &'static str {
        crate::source::CAPABILITIES.system
    }

    fn header_types(&self) -> HeaderTypes {
        HeaderTypes::Bytes
    }

    fn check(&self, outgoing: &Outgoing) -> Result<(), TextError> {
        let Outgoing { headers, content_type, ordering_key, body, delay, .. } = outgoing;
        let size = size_of_parts(body, headers, [content_type, ordering_key]);
        let max_size = self.backend.quota.limits.message_bytes;
        if size > max_size {
            return Err(text_error!("message too large: {size} bytes, limit {max_size}"));
        }

        match delay {
            Some(delay) if *delay > MAX_DELAY => {
                Err(text_error!("delay too long: {delay:?}, limit 7 days"))
            }
            _ => Ok(()),
        }
    }

    fn max_message_bytes(&self) -> Option<usize> {
        Some(self.backend.quota.limits.message_bytes)
    }

    fn publish(&self, message: Outgoing) -> BoxFuture<'_, Result<String, PublishError>> {
        Box::pin(async {
            self.backend.ensure_open().map_err(|error| self.unavailable(&error))?;
            let queue = self.queue()?;
            let new = self.prepare(&queue, message)?;
            let admission = new.admission;
            match self.backend.publish(Arc::clone(&queue), new).await {
                Ok(id) => Ok(id),
                Err(error) if error.is_full() => Err(self.full(&queue, admission, &error)),
                Err(error) => Err(self.unavailable(&error)),
            }
        })
    }

    fn depth(&self) -> BoxFuture<'_, Result<Depth, PublishError>> {
        Box::pin(async { self.queue().map(|queue| self.backend.depth(&queue)) })
    }
}
