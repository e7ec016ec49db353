//! Collects the messages that a handler publishes during one call.
//!
//! The host sends them only if the handler acknowledges. Each gets an *identity*, which stays the
//! same if the call is repeated. That is its `idempotency-key` header, unless the handler has set
//! one. With `deduplicate` and a database, the messages are also saved in the mark.

mod headers;
mod message;
mod stored;
mod types;

use std::collections::BTreeMap;
use std::future::ready;
use std::mem;
use std::sync::{Arc, OnceLock};

use bytes::Bytes;
use parking_lot::Mutex;
use pumphouse_contract::copy::names;
use pumphouse_contract::ports::{BoxFuture, CallMemory, HeaderTypes, Outbox, OutboxError, Sink};
use pumphouse_contract::text::shorten;
use pumphouse_contract::{Message, Outgoing, TextError, TraceContext};
use sha2::{Digest, Sha256};

pub(crate) use self::headers::key_in;
pub use self::message::AddressedMessage;
pub(crate) use self::message::MAX_BYTES;
pub(crate) use self::stored::{encode, is_readable};

const MAX_MESSAGES: usize = 1_000;
/// Counted for each header, because empty ones need memory too.
const HEADER_OVERHEAD: usize = 32;
/// Errors shorten the name of a destination or a header to this length.
const MAX_NAME_BYTES: usize = 100;

/// The destinations of `grants.publish`, by name.
pub type NamedSinks = BTreeMap<Arc<str>, Arc<dyn Sink>>;

/// The outbox of one message in one call. It checks and completes each message, but publishes
/// nothing.
pub struct CallOutbox {
    incoming: Arc<Message>,
    /// An unfinished hash of the input that all identities of this outbox share. Each identity
    /// clones it, and adds its message's position and destination.
    origin: Sha256,
    /// Replaces `origin` in the header of a message to which the handler has forwarded the incoming
    /// `idempotency-key`. It depends on that key, so all copies of the incoming message agree.
    forwarded_origin: Option<Sha256>,
    /// The granted destinations. `None` accepts any name.
    destinations: Option<Arc<NamedSinks>>,
    /// The context of the delivery's span, if traces are on.
    trace: OnceLock<TraceContext>,
    contents: Mutex<Contents>,
    /// Charges the tenant for the memory of the messages, until the outbox is dropped. So keep the
    /// outbox until they are published, even after `take`.
    memory: OnceLock<Arc<dyn CallMemory>>,
}

#[derive(Default)]
struct Contents {
    messages: Vec<AddressedMessage>,
    bytes: usize,
    /// The number of messages for each destination.
    counts: BTreeMap<Arc<str>, u64>,
}

impl Outbox for CallOutbox {
    fn add<'a>(
        &'a self,
        destination: &'a str,
        message: Outgoing,
    ) -> BoxFuture<'a, Result<(), OutboxError>> {
        Box::pin(ready(self.add(destination, message)))
    }

    fn count_in(&self, memory: Arc<dyn CallMemory>) {
        self.memory.get_or_init(|| memory);
    }
}

impl CallOutbox {
    /// An outbox for trying a handler without a broker. It accepts any destination.
    #[must_use]
    pub fn for_any_destination(incoming: Arc<Message>) -> Self {
        let origin = hash_of(&[&incoming.id]);
        Self { origin, destinations: None, ..Self::new(incoming, "", "", Arc::default()) }
    }

    /// An outbox for these destinations. `scope` names the subscription and its handler. `identity`
    /// identifies the incoming message, and must be the same for all its redeliveries and
    /// duplicates.
    #[must_use]
    pub fn new(
        incoming: Arc<Message>,
        scope: &str,
        identity: &str,
        destinations: Arc<NamedSinks>,
    ) -> Self {
        let key = key_in(&incoming.headers, names::IDEMPOTENCY_KEY);
        Self {
            origin: hash_of(&[scope, identity]),
            forwarded_origin: key.map(|key| hash_of(&[scope, names::IDEMPOTENCY_KEY, &key])),
            incoming,
            destinations: Some(destinations),
            trace: OnceLock::new(),
            contents: Mutex::default(),
            memory: OnceLock::new(),
        }
    }

    /// [`Outbox::add`], which never has to wait in the host.
    ///
    /// # Errors
    /// As there.
    pub fn add(&self, destination: &str, mut message: Outgoing) -> Result<(), OutboxError> {
        // A message inherits the incoming message's ordering key. The handler sets an empty key to
        // ask for none at all.
        let key = message.ordering_key.or_else(|| self.incoming.ordering_key.clone());
        message.ordering_key = key.filter(|key| !key.is_empty());

        let incoming = &self.incoming.headers;
        let type_names = types::take_names(&mut message.headers);
        message.headers = headers::without_forwarded_metadata(&message.headers, incoming)
            .map_err(|name| refuse_header(destination, name))?;
        let was_forwarded = headers::remove_forwarded_key(&mut message.headers, incoming);
        let origin = if was_forwarded { self.forwarded_origin.as_ref() } else { None };

        let supported = self.sink(destination)?.map_or(HeaderTypes::Text, |it| it.header_types());
        types::apply(&mut message.headers, type_names, incoming, supported);

        let mut traced = message.clone();
        headers::continue_trace(&mut traced.headers, incoming, self.trace.get());

        // If the trace headers make the message too large, add it without them. They come from the
        // sender of the incoming message, who must not be able to make the handler's publish fail.
        self.insert(destination, traced, origin)
            .or_else(|_| self.insert(destination, message, origin))
    }

    /// Derives all keys from the outbox's `identity`, even if the handler forwards the incoming one.
    pub(crate) fn ignoring_forwarded_key(self) -> Self {
        Self { forwarded_origin: None, ..self }
    }

    /// Sets the trace context that the outgoing messages get as their parent, instead of the
    /// incoming message's context.
    pub fn set_trace(&self, context: TraceContext) {
        self.trace.get_or_init(|| context);
    }

    /// Waits until other work needs the memory of the messages, and returns the reason.
    /// Cancel-safe.
    pub(crate) async fn wait_until_memory_is_needed(&self) -> String {
        match self.memory.get() {
            Some(memory) => memory.wait_until_needed().await,
            None => std::future::pending().await,
        }
    }

    /// The size of all messages that were added, in bytes.
    pub(crate) fn bytes(&self) -> usize {
        self.contents.lock().bytes
    }

    /// The messages in the format of a mark.
    pub(crate) fn encode(&self) -> Bytes {
        encode(&self.contents.lock().messages)
    }

    /// Removes the messages, and returns them in the handler's order.
    #[must_use]
    pub fn take(&self) -> Vec<AddressedMessage> {
        mem::take(&mut self.contents.lock().messages)
    }

    /// Adds the messages of a mark. The handler can write to the table of marks, so they get the
    /// same checks as during a call (T-5).
    pub(crate) fn restore(&self, stored: Bytes) -> Result<(), TextError> {
        stored::decode(stored, |destination, message| {
            self.insert(destination, message, None)
                .map_err(|error| TextError::new(error.to_string()))
        })
    }

    /// Gives the messages of another outbox the identities that they would have had in this one.
    pub(crate) fn replace_identities(&self, messages: &mut [AddressedMessage]) {
        let mut positions = BTreeMap::new();
        for AddressedMessage { destination, message } in messages {
            let position = positions.entry(destination.clone()).or_insert(0);
            let new = identity(&self.origin, destination, *position);
            let old = message.deduplication_id.replace(new.clone());
            if message.headers.text(names::IDEMPOTENCY_KEY) == old.as_deref() {
                message.headers.set(names::IDEMPOTENCY_KEY, new);
            }
            *position += 1;
        }
    }

    /// A message without an `idempotency-key` gets one from `key_origin`, or else its identity.
    fn insert(
        &self,
        destination: &str,
        mut message: Outgoing,
        key_origin: Option<&Sha256>,
    ) -> Result<(), OutboxError> {
        let sink = self.sink(destination)?;
        let mut contents = self.contents.lock();

        let position = contents.counts.get(destination).copied().unwrap_or_default();
        message.rejection = None;
        message.headers = headers::without_forgeries(&message.headers);
        headers::merge_content_type(&mut message);
        let id = identity(&self.origin, destination, position);
        if message.headers.get_in_any_case(names::IDEMPOTENCY_KEY).is_none() {
            let key =
                key_origin.map_or_else(|| id.clone(), |it| identity(it, destination, position));
            message.headers.set(names::IDEMPOTENCY_KEY, key);
        }
        message.deduplication_id = Some(id);

        let bytes = contents.bytes + destination.len() + size_of_message(&message);
        check_limits(contents.messages.len() + 1, bytes).map_err(OutboxError::Refused)?;
        if let Some(sink) = sink {
            sink.check(&message).map_err(|why| {
                OutboxError::Refused(format!("can't publish to `{destination}`: {why}"))
            })?;
        }

        if let Some(memory) = self.memory.get() {
            memory.add(bytes - contents.bytes + size_of::<AddressedMessage>());
        }
        let destination = Arc::<str>::from(destination);
        contents.bytes = bytes;
        contents.counts.insert(destination.clone(), position + 1);
        contents.messages.push(AddressedMessage { destination, message });
        Ok(())
    }

    /// The destination with this name. `None` if the outbox accepts any name.
    fn sink(&self, name: &str) -> Result<Option<&dyn Sink>, OutboxError> {
        let Some(destinations) = &self.destinations else { return Ok(None) };
        if let Some(sink) = destinations.get(name) {
            return Ok(Some(&**sink));
        }

        let name = shorten(name, MAX_NAME_BYTES);
        let granted: Vec<_> = destinations.keys().map(|name| format!("`{name}`")).collect();
        let granted = if granted.is_empty() { "none".to_owned() } else { granted.join(", ") };
        let problem = format!("destination `{name}` isn't granted; `grants.publish` has {granted}");
        Err(OutboxError::NotGranted(problem))
    }
}

/// The identity of a call's message (P-3). Changing this formula would make the repeats of messages
/// look new after an upgrade.
fn identity(origin: &Sha256, destination: &str, position: u64) -> String {
    let hash = origin.clone().chain_update(position.to_le_bytes());
    let hash = hash.chain_update(destination).finalize();

    let start = hash.iter().take(16).fold(0, |start, byte| (start << 8) | u128::from(*byte));
    format!("{start:032x}")
}

fn refuse_header(destination: &str, name: &str) -> OutboxError {
    let [destination, name] = [destination, name].map(|it| shorten(it, MAX_NAME_BYTES));
    OutboxError::Refused(format!(
        "can't publish to `{destination}`: the header {name:?} is reserved for Pumphouse; use another name"
    ))
}

fn hash_of(parts: &[&str]) -> Sha256 {
    parts.iter().fold(Sha256::new(), |hash, part| {
        hash.chain_update((part.len() as u64).to_le_bytes()).chain_update(part)
    })
}

fn size_of_message(message: &Outgoing) -> usize {
    let headers = message.headers.iter();
    let headers = headers.map(|(name, value)| HEADER_OVERHEAD + name.len() + value.len());
    let texts = message.content_type.iter().chain(&message.ordering_key).map(String::len);

    message.body.len() + headers.chain(texts).sum::<usize>()
}

fn check_limits(messages: usize, bytes: usize) -> Result<(), String> {
    let limit = if messages > MAX_MESSAGES {
        format!("{MAX_MESSAGES} messages")
    } else if bytes > MAX_BYTES {
        format!("{} MiB, including headers", MAX_BYTES >> 20)
    } else {
        return Ok(());
    };
    Err(format!("a call can publish at most {limit}"))
}
