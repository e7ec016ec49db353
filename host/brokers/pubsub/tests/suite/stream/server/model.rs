//! Models how Pub/Sub keeps a subscription's messages.

use std::time::{Duration, Instant};

use googleapis_tonic_google_pubsub_v1::google::pubsub::v1::{PubsubMessage, ReceivedMessage};

/// A delivered message's body, and the delivery count that it had.
pub(crate) type Sent = (String, i32);

/// A call that took effect. `Stream` has the client id, the lease in seconds and the maximum of
/// outstanding messages. The others have their messages' bodies, and `Modify` also its seconds.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) enum Call {
    Stream(String, i32, i64),
    Acknowledge(Vec<String>),
    Modify(Vec<String>, i32),
}

#[derive(Debug, Clone)]
enum Availability {
    /// Can be sent from this time on.
    AvailableAt(Instant),
    Leased {
        ack_id: String,
        until: Instant,
    },
    Acknowledged,
}

#[derive(Debug)]
struct Entry {
    message: PubsubMessage,
    deliveries: i32,
    /// Whether its last delivery was on a stream, and not in a pull.
    is_streamed: bool,
    state: Availability,
}

impl Entry {
    fn data(&self) -> String {
        String::from_utf8_lossy(&self.message.data).into_owned()
    }

    fn is_done(&self) -> bool {
        matches!(self.state, Availability::Acknowledged)
    }
}

#[derive(Default)]
pub(crate) struct Model {
    entries: Vec<Entry>,
    next: u64,
    pub(crate) sent: Vec<Sent>,
    pub(crate) calls: Vec<Call>,
    /// Whether a new message is sent although an earlier one of its key was released, as the
    /// emulator does.
    pub(crate) eager: bool,
    /// Whether streams keep to their `max_outstanding_messages`.
    pub(crate) has_flow_control: bool,
}

impl Model {
    pub(crate) fn publish(&mut self, key: &str, data: &str) {
        self.next += 1;
        let message = PubsubMessage {
            data: data.as_bytes().to_vec().into(),
            message_id: format!("m{}", self.next),
            ordering_key: key.to_owned(),
            ..PubsubMessage::default()
        };
        let state = Availability::AvailableAt(Instant::now());
        self.entries.push(Entry { message, deliveries: 0, is_streamed: false, state });
    }

    pub(crate) fn count(&self, data: &str) -> i32 {
        self.entries.iter().find(|entry| entry.data() == data).unwrap().deliveries
    }

    pub(crate) fn unacked(&self) -> Vec<String> {
        self.entries.iter().filter(|entry| !entry.is_done()).map(Entry::data).collect()
    }

    pub(crate) fn send_again(&mut self, data: &str) {
        let entry = self.entries.iter_mut().find(|entry| entry.data() == data).unwrap();
        entry.state = Availability::AvailableAt(Instant::now());
    }

    fn data_of(&self, ack_ids: &[String]) -> Vec<String> {
        let data = |id: &String| {
            let number: usize = id.split('-').nth(1).unwrap().parse().unwrap();
            self.entries[number].data()
        };
        ack_ids.iter().map(data).collect()
    }

    fn leased(&self, id: &str) -> Option<usize> {
        self.entries.iter().position(
            |entry| matches!(&entry.state, Availability::Leased { ack_id, .. } if ack_id == id),
        )
    }

    pub(crate) fn acknowledge(&mut self, ack_ids: &[String]) {
        self.calls.push(Call::Acknowledge(self.data_of(ack_ids)));
        for id in ack_ids {
            // Old ids have no effect, as in Pub/Sub.
            if let Some(at) = self.leased(id) {
                self.entries[at].state = Availability::Acknowledged;
            }
        }
    }

    pub(crate) fn modify(&mut self, ack_ids: &[String], seconds: i32, is_extension: bool) {
        self.calls.push(Call::Modify(self.data_of(ack_ids), seconds));
        let until = Instant::now() + Duration::from_secs(seconds.try_into().unwrap());
        for id in ack_ids {
            let Some(at) = self.leased(id) else { continue };
            match &mut self.entries[at].state {
                Availability::Leased { until: lease_end, .. } if is_extension => *lease_end = until,
                state => *state = Availability::AvailableAt(until),
            }
        }
    }

    /// How many messages a stream with this limit gets next. As `pubsub.proto` says, a message is
    /// outstanding until it is acked or nacked, and only a deadline of 0 is a nack.
    pub(crate) fn room(&self, max_messages: usize) -> usize {
        let outstanding = self.entries.iter().filter(|entry| match entry.state {
            Availability::Leased { until: end, .. } | Availability::AvailableAt(end) => {
                entry.is_streamed && end > Instant::now()
            }
            Availability::Acknowledged => false,
        });
        match self.has_flow_control {
            true => max_messages.saturating_sub(outstanding.count()),
            false => usize::MAX,
        }
    }

    /// Returns up to `max` messages to send now. After a message is sent again, the later ones of
    /// its key are sent again too.
    pub(crate) fn due(
        &mut self,
        lease: Duration,
        max: usize,
        is_stream: bool,
    ) -> Vec<ReceivedMessage> {
        let now = Instant::now();
        for entry in &mut self.entries {
            if matches!(entry.state, Availability::Leased { until, .. } if until <= now) {
                entry.state = Availability::AvailableAt(now);
            }
        }
        let mut due = Vec::new();
        for at in 0..self.entries.len() {
            let Availability::AvailableAt(from) = self.entries[at].state else { continue };
            if from > now || self.is_blocked(at, now) || due.len() == max {
                continue;
            }
            self.entries[at].is_streamed = is_stream;
            due.push(self.send(at, now + lease));
            self.resend_followers(at, now);
        }
        due
    }

    /// Whether an earlier message of the key was released and can't be sent yet.
    fn is_blocked(&self, at: usize, now: Instant) -> bool {
        let key = &self.entries[at].message.ordering_key;
        let before = self.entries[..at].iter();
        let eager = self.eager && self.entries[at].deliveries == 0;
        !key.is_empty()
            && !eager
            && before.filter(|entry| entry.message.ordering_key == *key).any(|entry| {
                entry.deliveries > 0
                    && matches!(entry.state, Availability::AvailableAt(from) if from > now)
            })
    }

    fn resend_followers(&mut self, at: usize, now: Instant) {
        let key = self.entries[at].message.ordering_key.clone();
        if key.is_empty() || self.entries[at].deliveries < 2 {
            return;
        }
        let after = self.entries[at + 1..].iter_mut();
        for entry in after.filter(|entry| entry.message.ordering_key == key && !entry.is_done()) {
            entry.state = Availability::AvailableAt(now);
        }
    }

    fn send(&mut self, at: usize, until: Instant) -> ReceivedMessage {
        let entry = &mut self.entries[at];
        entry.deliveries += 1;
        let ack_id = format!("ack-{at}-{}", entry.deliveries);
        entry.state = Availability::Leased { ack_id: ack_id.clone(), until };
        self.sent.push((entry.data(), entry.deliveries));
        ReceivedMessage {
            ack_id,
            message: Some(entry.message.clone()),
            delivery_attempt: entry.deliveries,
        }
    }
}
