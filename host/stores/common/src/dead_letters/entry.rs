//! One dead letter, the message that redrives it, and the filters that select dead letters.

use std::collections::BTreeSet;

use bytes::Bytes;
use pumphouse_contract::copy::{CauseCode, clean, is_dead_letter, names};
use pumphouse_contract::host_headers::{
    is_redriven, make_room_for_rejection, redrive_header, set_redrive_headers, without_rejection,
};
use pumphouse_contract::names::hash;
use pumphouse_contract::ordering_key::abbreviate;
use pumphouse_contract::routing::is_all_handlers;
use pumphouse_contract::text::shorten;
use pumphouse_contract::{Message, Reason, Timestamp};
use serde::de::Error as _;
use serde::{Deserialize, Deserializer, Serialize};
use utoipa::ToSchema;

use super::search::Search;

/// The most ids in the filter of one job. The limit bounds memory: the host keeps a result for each
/// id, even if no dead letter has that id.
pub const MAX_IDS_PER_JOB: usize = 100_000;

/// The maximum length of an entry's texts, in bytes. The message's headers keep the whole texts.
const MAX_TEXT: usize = 2_048;
/// The maximum length of a header that a redrive adds, in bytes. Pub/Sub allows 1,024.
const MAX_HEADER: usize = 512;
const NO_METADATA: &str =
    "the broker or another program put it there; redrive it with --to SUBSCRIPTION";

/// What the index knows about a dead letter, apart from its message. Fields are null if the message
/// has no rejection metadata.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
pub struct Entry {
    /// Identifies the dead letter. It is the same on every host.
    pub id: String,
    /// Where it waits: the broker, and the queue or topic.
    pub destination: String,
    /// The id of the original message, as in the log.
    pub message_id: String,
    /// The subscription that rejected it.
    pub subscription: Option<String>,
    /// The handler that failed: `tenant/name`.
    pub handler: Option<String>,
    /// The start of that handler's digest.
    pub version: Option<String>,
    /// `unacceptable`, `delivery-error` or `none`.
    pub reason: Option<String>,
    /// Why it was rejected.
    pub error: String,
    /// If a call failed, the byte of `error` at which the fault's own text starts.
    pub fault_offset: Option<u32>,
    /// The number of deliveries before it was rejected.
    #[serde(rename = "deliveries")]
    pub attempts: Option<u32>,
    /// When it was rejected, or else when it was published.
    pub rejected_at: Timestamp,
    /// Its ordering key, abbreviated if it has more than 1,024 bytes. The message has the whole key.
    pub ordering_key: Option<String>,
    /// How often it was redriven.
    pub redrives: u32,
    /// When and why it was first rejected, if it has been through its source again since.
    pub first_error: Option<String>,
    /// Why the handler didn't acknowledge its last redrive: an error, or `duplicate`.
    pub redrive_error: Option<String>,
    /// The queue whose own policy moved it to the destination, if the broker reports that.
    pub moved_from: Option<String>,
    /// The API shows only waiting and missing dead letters.
    #[serde(skip)]
    pub state: EntryState,
    /// Whether the handler has already committed a database transaction for this message, either
    /// before the rejection or in a redrive (T-6).
    #[serde(skip)]
    pub is_committed: bool,
    /// Whether a source couldn't decode the message. Its body is then not the one that the
    /// sender meant.
    #[serde(skip)]
    pub is_undecodable: bool,
    /// Whether its last redrive found it to be a duplicate.
    #[serde(skip)]
    pub is_duplicate: bool,
}

/// What has happened to a dead letter. The index stores each state as its number.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Default)]
pub enum EntryState {
    /// It waits in its destination.
    #[default]
    Waiting = 0,
    /// It is *resolved*: a job has redriven or discarded it, but it is still in its destination.
    /// The next job removes it.
    Resolved = 1,
    /// It was resolved and removed. If the broker delivers it again, the next job removes it again.
    Removed = 2,
    /// A job didn't find it in its destination, so the index may have the last copy. If a later job
    /// finds it, it waits again.
    Missing = 3,
}

/// Why a handler didn't acknowledge a redriven message.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum RedriveFailure {
    /// The handler failed, deferred or rejected.
    Handler(String),
    /// The handler's transaction is committed, but not all its outgoing messages were published
    /// (T-6).
    Committed(String),
    /// The handler has handled another message with the same `deduplicate.key`.
    Duplicate,
}

impl RedriveFailure {
    /// The entry's `redrive_error`.
    #[must_use]
    pub fn text(&self) -> &str {
        match self {
            Self::Handler(text) | Self::Committed(text) => text,
            Self::Duplicate => "duplicate",
        }
    }
}

/// A message in a rejection destination.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct DeadLetter {
    /// Its description.
    pub entry: Entry,
    /// The message in the destination, with the rejection metadata as headers.
    pub message: Message,
    /// Whether the host that rejected the message added it to the index directly. Its rejection
    /// metadata then can't be forged. False if a job read it from the destination, to which other
    /// programs may write too.
    pub is_own: bool,
}

impl DeadLetter {
    /// Reads the rejection metadata of a message in a destination. Uses `now` if the message has no
    /// time.
    #[must_use]
    pub fn new(destination: &str, message: Message, now: Timestamp) -> Self {
        Self::received(destination, message, None, now)
    }

    /// Like [`new`](Self::new), for a message that a job has received. A broker can move a message
    /// to the destination by its own dead-letter policy. `moved_from` is then the queue that the
    /// message came from, if the broker reports it. No host has rejected such a message, so any
    /// headers that look like rejection metadata come from its sender. This function renames them.
    #[must_use]
    pub fn received(
        destination: &str,
        mut message: Message,
        moved_from: Option<String>,
        now: Timestamp,
    ) -> Self {
        if moved_from.is_some() {
            message.headers = make_room_for_rejection(&message.headers);
        }

        let headers = &message.headers;
        let (has_metadata, has_history) = (is_dead_letter(headers), is_redriven(headers));
        let short = |text: &str| shorten(text, MAX_TEXT);
        let metadata = |name| if has_metadata { headers.text(name).map(short) } else { None };
        let history =
            |name| if has_history { redrive_header(headers, name).map(short) } else { None };

        let rejected_by = metadata(names::REJECTED_BY).unwrap_or_default();
        // The header is `SUBSCRIPTION/TENANT/HANDLER@VERSION`, or `SUBSCRIPTION/TENANT/*`.
        let (subscription, rest) = rejected_by.split_once('/').unzip();
        let (handler, version) = rest.and_then(|rest| rest.rsplit_once('@')).unzip();
        let handler = handler.or(rest.filter(|rest| is_all_handlers(rest)));
        let reason = metadata(names::REJECTION_REASON).and_then(|it| Reason::from_wire_name(&it));
        let cause = metadata(names::REJECTION_CAUSE).and_then(|value| CauseCode::parse(&value));
        let rejected_at = metadata(names::REJECTION_TIMESTAMP).and_then(|at| Timestamp::parse(&at));
        let description = metadata(names::REJECTION_MESSAGE);
        let fault_offset = match (cause, &description) {
            (Some(cause), Some(_)) => cause.fault_offset(),
            _ => None,
        };
        let no_description = if subscription.is_some() { "" } else { NO_METADATA };

        let entry = Entry {
            // The id includes the body, because on RocketMQ a sender can give two messages the same
            // message id.
            id: hash(&[destination.as_bytes(), message.id.as_bytes(), &message.body], 16),
            destination: destination.to_owned(),
            message_id: metadata(names::ORIGINAL_MESSAGE_ID)
                .unwrap_or_else(|| shorten(&message.id, MAX_TEXT)),
            subscription: subscription.map(str::to_owned),
            handler: handler.map(str::to_owned),
            version: version.map(str::to_owned),
            reason: reason.map(|reason| reason.label().to_owned()),
            error: description.unwrap_or_else(|| no_description.to_owned()),
            fault_offset,
            attempts: metadata(names::DELIVERY_COUNT).and_then(|count| count.parse().ok()),
            // Never later than `now`. A job skips the dead letters that were rejected after its
            // start, so every job would skip one with a time in the future.
            rejected_at: rejected_at.or(message.published_at).unwrap_or(now).min(now),
            ordering_key: message.ordering_key.as_deref().map(abbreviate),
            redrives: history(names::REDRIVE_COUNT).and_then(|it| it.parse().ok()).unwrap_or(0),
            first_error: history(names::FIRST_REJECTION),
            redrive_error: None,
            moved_from,
            state: EntryState::Waiting,
            is_committed: cause == Some(CauseCode::Committed),
            is_undecodable: cause == Some(CauseCode::Undecodable),
            is_duplicate: false,
        };
        Self { entry, message, is_own: false }
    }

    /// An alternative id for the entry, which also covers the headers, the time, the content type
    /// and the ordering key. Use it if a sender may have used the same message id and body twice.
    #[must_use]
    pub fn id_from_all_fields(&self) -> String {
        let Message { headers, content_type, ordering_key, published_at, .. } = &self.message;
        let mut headers: Vec<_> = headers.iter().collect();
        headers.sort_by_key(|(name, _)| *name);

        let time = published_at.map(Timestamp::rfc3339).unwrap_or_default();
        let mut parts = vec![self.entry.id.as_bytes(), time.as_bytes()];
        for text in [content_type, ordering_key] {
            parts.push(text.as_deref().unwrap_or_default().as_bytes());
        }
        for (name, value) in headers {
            parts.extend([name.as_bytes(), value.as_bytes()]);
        }
        hash(&parts, 16)
    }

    /// Whether its headers say that a broker's own dead-letter policy has moved it to the
    /// destination. A sender can write these headers too. So true is a reason to distrust the
    /// message's metadata, but proves nothing.
    #[must_use]
    pub fn claims_to_be_moved(&self) -> bool {
        self.message.headers.iter().any(|(name, _)| name.starts_with(names::MOVED_PREFIX))
    }

    /// The id and the time that the message had before any redrive.
    fn first_identity(&self) -> (String, Option<Timestamp>) {
        let headers = &self.message.headers;
        match redrive_header(headers, names::FIRST_MESSAGE_ID) {
            Some(id) if is_redriven(headers) => {
                let time = redrive_header(headers, names::FIRST_PUBLISHED_AT);
                (id.to_owned(), time.and_then(Timestamp::parse))
            }
            _ if is_dead_letter(headers) => {
                let time = headers.text(names::ORIGINAL_TIMESTAMP);
                (self.entry.message_id.clone(), time.and_then(Timestamp::parse))
            }
            _ => (self.entry.message_id.clone(), self.message.published_at),
        }
    }

    /// The message that redrives this dead letter (D-2): the original with a new id, and headers
    /// that record the redrive. `body` replaces the original's body.
    ///
    /// If a redrive is interrupted and repeated, the new id is the same, so the repeat can be
    /// deduplicated. The id changes only after the handler has failed again, or with another body.
    #[must_use]
    pub fn into_redriven(self, body: Option<Bytes>) -> Message {
        let (first_id, first_published_at) = self.first_identity();
        let Self { entry, mut message, .. } = self;
        let redrives = entry.redrives.saturating_add(1).to_string();
        let first = entry.first_error.clone();
        let first =
            first.unwrap_or_else(|| format!("{} {}", entry.rejected_at.rfc3339(), entry.cause()));

        message.body = body.unwrap_or(message.body);
        message.id = hash(&[entry.id.as_bytes(), redrives.as_bytes(), &message.body], 32);
        message.published_at = first_published_at.or(message.published_at);

        message.headers = without_rejection(&message.headers);
        let headers = &mut message.headers;
        headers.retain(|name| {
            !names::COUNTERS.contains(&name) && !name.starts_with(names::MOVED_PREFIX)
        });
        let text = |text: &str| Some(shorten(&clean(text), MAX_HEADER));
        let time = first_published_at.map(Timestamp::rfc3339);
        let values = [text(&entry.message_id), text(&first_id), time, Some(redrives), text(&first)];
        set_redrive_headers(headers, values);
        message
    }
}

/// Selects dead letters. A dead letter must match all fields that are set. No field may be null or
/// empty.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
#[serde(deny_unknown_fields)]
pub struct Filter {
    /// Ids of dead letters, or of their original messages.
    #[serde(default, deserialize_with = "read_ids", skip_serializing_if = "Option::is_none")]
    #[schema(nullable = false, value_type = Option<Vec<String>>, min_items = 1)]
    pub ids: Option<BTreeSet<String>>,
    /// The id of a group in the summary.
    #[serde(default, deserialize_with = "read_text", skip_serializing_if = "Option::is_none")]
    #[schema(nullable = false, min_length = 1)]
    pub group: Option<String>,
    /// The subscription that rejected them.
    #[serde(default, deserialize_with = "read_text", skip_serializing_if = "Option::is_none")]
    #[schema(nullable = false, min_length = 1)]
    pub subscription: Option<String>,
    /// The handler that failed: `tenant/name`.
    #[serde(default, deserialize_with = "read_text", skip_serializing_if = "Option::is_none")]
    #[schema(nullable = false, min_length = 1)]
    pub handler: Option<String>,
    /// `unacceptable`, `delivery-error` or `none`.
    #[serde(default, deserialize_with = "read_text", skip_serializing_if = "Option::is_none")]
    #[schema(nullable = false, min_length = 1)]
    pub reason: Option<String>,
    /// A part of the error. Case-sensitive.
    #[serde(default, deserialize_with = "read_text", skip_serializing_if = "Option::is_none")]
    #[schema(nullable = false, min_length = 1)]
    pub text: Option<String>,
    /// Words that must all be in the id, body, headers or error, in any letter case.
    #[serde(default, deserialize_with = "read_value", skip_serializing_if = "Option::is_none")]
    #[schema(nullable = false, value_type = Option<String>, pattern = r"\S", max_length = 256)]
    pub search: Option<Search>,
    /// The earliest time of rejection.
    #[serde(default, deserialize_with = "read_value", skip_serializing_if = "Option::is_none")]
    #[schema(nullable = false)]
    pub since: Option<Timestamp>,
    /// The latest time of rejection.
    #[serde(default, deserialize_with = "read_value", skip_serializing_if = "Option::is_none")]
    #[schema(nullable = false)]
    pub until: Option<Timestamp>,
    /// Only those whose last redrive had the result `duplicate`.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub duplicates: bool,
    /// Selects from the dead letters that only this host's index still has, instead of those in the
    /// destinations.
    #[serde(default)]
    pub missing: bool,
    /// Limits the selection to one tenant. The host sets it from the caller's token.
    #[serde(skip)]
    pub owner: Option<Owner>,
}

/// The error for a filter's field that is null or empty. Such a field usually comes from a script's
/// unset variable. Ignoring it would select more than the script's author meant.
const EMPTY_CONDITION: &str = "the condition is null or empty";

fn read_ids<'a, D: Deserializer<'a>>(from: D) -> Result<Option<BTreeSet<String>>, D::Error> {
    let ids = Option::<Vec<String>>::deserialize(from)?.unwrap_or_default();
    match ids.len() {
        0 => Err(D::Error::custom(EMPTY_CONDITION)),
        1..=MAX_IDS_PER_JOB => Ok(Some(ids.into_iter().collect())),
        _ => {
            Err(D::Error::custom(format!("more than {MAX_IDS_PER_JOB} ids; send several requests")))
        }
    }
}

fn read_text<'a, D: Deserializer<'a>>(from: D) -> Result<Option<String>, D::Error> {
    let text = Option::<String>::deserialize(from)?.filter(|text| !text.is_empty());
    text.map(Some).ok_or_else(|| D::Error::custom(EMPTY_CONDITION))
}

fn read_value<'a, D: Deserializer<'a>, T: Deserialize<'a>>(from: D) -> Result<Option<T>, D::Error> {
    T::deserialize(from).map(Some)
}

/// A tenant, with the destinations that only its subscriptions use.
///
/// A destination that tenants share belongs to the operator. No tenant gets access to it, for two
/// reasons. A sender may forge the metadata that says whose dead letter a message is. And a job
/// leases every message that it reads, including those of other tenants.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Owner {
    /// The tenant's name.
    pub tenant: String,
    /// The names of its destinations.
    pub destinations: Vec<String>,
}

impl Owner {
    /// Whether the tenant may see a dead letter. Another tenant may have used the destination
    /// before, so the handler must match too, if the dead letter names one.
    #[must_use]
    pub fn owns(&self, entry: &Entry) -> bool {
        self.destinations.contains(&entry.destination)
            && entry.handler.as_ref().is_none_or(|name| name.starts_with(&self.handler_prefix()))
    }

    /// The prefix of the names of the tenant's handlers, such as `acme/`.
    #[must_use]
    pub fn handler_prefix(&self) -> String {
        format!("{}/", self.tenant)
    }
}

impl Filter {
    /// Whether it selects the dead letters of all tenants, without any condition.
    #[must_use]
    pub fn selects_all(&self) -> bool {
        *self == Self { missing: self.missing, ..Self::default() }
    }

    /// Whether `search` finds this dead letter. True without a search.
    #[must_use]
    pub fn finds(&self, entry: &Entry, message: Option<&Message>) -> bool {
        let Some(search) = &self.search else { return true };
        let Entry { id, message_id, error, first_error, redrive_error, ordering_key, .. } = entry;
        let others = [first_error, redrive_error, ordering_key].into_iter().flatten();
        let texts = Vec::from_iter(others.chain([error]).map(String::as_str));
        search.finds([id, message_id], &texts, message)
    }

    /// Whether it selects this dead letter, apart from `search`, which needs the message.
    #[must_use]
    pub fn matches(&self, entry: &Entry) -> bool {
        let Self {
            ids,
            group,
            subscription,
            handler,
            reason,
            text,
            search: _,
            since,
            until,
            duplicates,
            missing,
            owner,
        } = self;
        *missing == (entry.state == EntryState::Missing)
            && owner.as_ref().is_none_or(|owner| owner.owns(entry))
            && ids
                .as_ref()
                .is_none_or(|ids| ids.contains(&entry.id) || ids.contains(&entry.message_id))
            && (subscription.is_none() || *subscription == entry.subscription)
            && (handler.is_none() || *handler == entry.handler)
            && (reason.is_none() || *reason == entry.reason)
            && text.as_ref().is_none_or(|text| entry.error.contains(text))
            && (!duplicates || entry.is_duplicate)
            && since.is_none_or(|since| entry.rejected_at >= since)
            && until.is_none_or(|until| entry.rejected_at <= until)
            && group.as_ref().is_none_or(|group| *group == entry.group_id())
    }
}
