//! The limits of Google Pub/Sub that its emulator ignores. The numbers of the fields are those in
//! `google/pubsub/v1/pubsub.proto`.

use std::collections::{HashMap, VecDeque};
use std::sync::Arc;
use std::time::{Duration, Instant};

use parking_lot::Mutex;

use super::protobuf::{fields, number, values};
use crate::proxy::Rate;

/// Google's own clients open more connections because of this limit. See
/// <https://github.com/googleapis/google-cloud-go/pull/2624>.
pub(super) const MAX_STREAMS_PER_CONNECTION: u32 = 100;

/// A project's quota for administrator operations. See <https://cloud.google.com/pubsub/quotas>.
pub(super) const ADMINISTRATOR_QUOTA: Rate =
    Rate { requests: 6_000, period: Duration::from_mins(1) };
pub(super) const QUOTA_EXCEEDED: &str =
    "Quota exceeded for quota metric 'Administrator operations'";

pub(super) fn is_administrator_operation(method: &str) -> bool {
    ["Get", "List", "Create", "Update", "Delete", "SetIam", "TestIam"]
        .iter()
        .any(|verb| method.starts_with(verb))
}

/// When the lease of each message that a stream has sent ends, by its acknowledgement id.
#[derive(Default)]
pub(super) struct Leases(Mutex<HashMap<Vec<u8>, Instant>>);

impl Leases {
    /// Takes note of a request that reaches the server.
    pub(super) fn update(&self, method: &str, request: &[u8]) {
        let (ids, seconds) = match method {
            "Acknowledge" => (values(request, 2), 0),
            "ModifyAckDeadline" => (values(request, 4), number(request, 3)),
            _ => return,
        };
        let mut leases = self.0.lock();
        for id in ids {
            if let Some(end) = leases.get_mut(id) {
                *end = Instant::now() + Duration::from_secs(seconds);
            }
        }
    }
}

/// Withholds a stream's messages while too many are outstanding. See `max_outstanding_messages` and
/// `max_outstanding_bytes`.
pub(super) struct FlowControl {
    leases: Arc<Leases>,
    lease: Duration,
    max_messages: u64,
    max_bytes: u64,
    /// The acknowledgement id and the size of each outstanding message.
    outstanding: Vec<(Vec<u8>, u64)>,
    /// Each is the field `received_messages` of a response.
    withheld: VecDeque<Vec<u8>>,
}

impl FlowControl {
    /// `request` is the first of the stream.
    pub(super) fn new(leases: Arc<Leases>, request: &[u8]) -> Self {
        let limit = |tag| Some(number(request, tag)).filter(|max| *max > 0).unwrap_or(u64::MAX);
        Self {
            leases,
            lease: Duration::from_secs(number(request, 5)),
            max_messages: limit(7),
            max_bytes: limit(8),
            outstanding: Vec::new(),
            withheld: VecDeque::new(),
        }
    }

    /// Returns the response without the messages that must wait, and with those that no longer must.
    pub(super) fn pass(&mut self, response: &[u8]) -> Vec<u8> {
        let (messages, others): (Vec<_>, Vec<_>) = fields(response).partition(|it| it.tag == 1);
        self.withheld.extend(messages.iter().map(|it| it.encoded.to_vec()));
        let mut passed = Vec::from_iter(others.iter().flat_map(|it| it.encoded).copied());

        let (mut leases, now) = (self.leases.0.lock(), Instant::now());
        self.outstanding.retain(|(id, _)| leases.get(id).is_some_and(|end| *end > now));
        while (self.outstanding.len() as u64) < self.max_messages
            && self.outstanding.iter().map(|(_, size)| size).sum::<u64>() < self.max_bytes
            && let Some(message) = self.withheld.pop_front()
        {
            for id in values(&message, 1).flat_map(|received| values(received, 1)) {
                leases.insert(id.to_vec(), now + self.lease);
                self.outstanding.push((id.to_vec(), message.len() as u64));
            }
            passed.extend(message);
        }
        passed
    }

    pub(super) fn is_withholding(&self) -> bool {
        !self.withheld.is_empty()
    }

    /// The last response of a stream that ends. The emulator has leased the withheld messages, so
    /// they would otherwise be lost until their leases end.
    pub(super) fn finish(&mut self) -> Vec<u8> {
        self.withheld.drain(..).flatten().collect()
    }
}
