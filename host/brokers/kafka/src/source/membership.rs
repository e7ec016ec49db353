//! Starts and stops the member of a consumer group.

use std::collections::HashMap;
use std::sync::{Arc, Weak, mpsc};
use std::time::Duration;

use parking_lot::Mutex;
use tokio::sync::Notify;
use tokio::time::sleep;
use tokio_util::sync::CancellationToken;

use super::member;
use super::state::{Shared, State};
use crate::client::Client;
use crate::client::error::Error;
use crate::settings::SourceSpec;
use crate::start::Offsets;

const CHECK_INTERVAL: Duration = Duration::from_secs(10);
const CHECK_INTERVAL_AFTER_PROBLEM: Duration = Duration::from_secs(1);

/// The memberships of one connection, by topic and group.
///
/// A reload opens a new source while the old one finishes its calls. The two sources share a
/// membership. If the new source joined as a second member, it would take partitions from the old
/// one, and so abort long calls.
#[derive(Default)]
pub(crate) struct Memberships(Mutex<HashMap<(String, String), Weak<Membership>>>);

impl Memberships {
    pub(super) fn get(&self, spec: &SourceSpec) -> Option<Arc<Membership>> {
        self.0.lock().get(&(spec.topic.clone(), spec.group.clone()))?.upgrade()
    }

    pub(super) fn get_or_start(
        &self,
        client: &Arc<Client>,
        spec: &SourceSpec,
        start_offsets: Option<Offsets>,
    ) -> Result<Arc<Membership>, Error> {
        let (mut all, key) = (self.0.lock(), (spec.topic.clone(), spec.group.clone()));
        if let Some(membership) = all.get(&key).and_then(Weak::upgrade) {
            return Ok(membership);
        }

        let membership = Arc::new(Membership::start(client, spec, start_offsets)?);
        all.retain(|_, other| other.strong_count() > 0);
        all.insert(key, Arc::downgrade(&membership));
        Ok(membership)
    }
}

/// Owns the member's thread. The member leaves its group when this is dropped.
pub(super) struct Membership {
    pub(super) shared: Arc<Shared>,
    has_left: CancellationToken,
}

impl Membership {
    fn start(
        client: &Arc<Client>,
        spec: &SourceSpec,
        start_offsets: Option<Offsets>,
    ) -> Result<Self, Error> {
        let (sender, wakeups) = mpsc::sync_channel(1);
        let shared = Arc::new(Shared {
            state: Mutex::new(State::new(client.message_memory.add_holder())),
            changed: Notify::new(),
            wakeups: sender,
            start_offsets,
            stopping: CancellationToken::new(),
        });
        let membership = Self { shared: shared.clone(), has_left: CancellationToken::new() };

        let check = check_regularly(client.clone(), spec.topic.clone(), shared.clone());
        tokio::spawn(shared.stopping.clone().run_until_cancelled_owned(check));

        let (client, spec, has_left) = (client.clone(), spec.clone(), membership.has_left.clone());
        let thread = std::thread::Builder::new().name("kafka-member".to_owned()).spawn(move || {
            let _has_left = has_left.drop_guard();
            member::run(&client, &spec, &shared, &wakeups);
        });
        thread.map_err(|error| Error::unavailable(format!("can't start a thread: {error}")))?;
        Ok(membership)
    }

    /// Leaves the group, and waits until the group knows. Other hosts then needn't wait for our
    /// session to time out.
    pub(super) async fn leave(self) {
        let has_left = self.has_left.clone();
        drop(self);
        has_left.cancelled().await;
    }
}

impl Drop for Membership {
    fn drop(&mut self) {
        self.shared.stopping.cancel();
        self.shared.wake_member();
    }
}

/// Asks for the topic's metadata at intervals, and stores the result in the state. A consumer
/// doesn't report that its topic is missing or replaced, or that a partition has no leader.
async fn check_regularly(client: Arc<Client>, topic: String, shared: Arc<Shared>) {
    loop {
        let topic = topic.clone();
        let describe = move |client: &Client| {
            let inspector = client.inspector()?;
            Ok((inspector.partitions(&topic)?, inspector.topic_id(&topic).ok()))
        };
        let (partitions, topic_id, error) = match client.run(describe).await {
            Ok((partitions, topic_id)) => (partitions, topic_id, None),
            Err(error) => (Vec::new(), None, Some(error)),
        };
        let without_leader = partitions.iter().filter(|it| it.leader.is_none()).map(|it| it.number);
        let without_leader = Vec::from_iter(without_leader);

        let is_healthy = error.is_none() && without_leader.is_empty();
        shared.update(|state| {
            (state.topic_error, state.without_leader) = (error, without_leader);
            state.topic_id = topic_id;
        });
        sleep(if is_healthy { CHECK_INTERVAL } else { CHECK_INTERVAL_AFTER_PROBLEM }).await;
    }
}
