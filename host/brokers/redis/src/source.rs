//! Receives the entries of a consumer group, and settles them.

use std::sync::Arc;
use std::time::Duration;

use parking_lot::Mutex;
use pumphouse_broker_common::{ErrorKind, Provision};
use pumphouse_contract::ports::{
    Action, BoxFuture, Capabilities, Counter, Ordering, ReceiveError, ReceiveRequest, SettleError,
    Settlement, Source,
};
use pumphouse_contract::{BrokerCount, Delivery, Lease, Message, Receipt};
use tokio::sync::watch;
use tokio::time::{Instant, sleep_until};

use crate::archive::Archive;
use crate::client::CallError;
use crate::losses::Losses;
use crate::scripts::{RECEIVE, SETTLE};
use crate::search::SearchSchedule;
use crate::server::Server;
use crate::settings::{DEAD_LETTER_GROUP, Role, Stream};
use crate::watcher::Watcher;
use crate::wire::{self, Field, Limits};

/// The longest delay or lease. It must equal `DEFERRED_IDLE_TIME` in `common.lua`.
const MAX_DELAY: Duration = Duration::from_hours(7 * 24);

/// A script times out at most this long after the receive's wait has ended. One second later, our
/// caller would drop the receive. Our timeout must come first, because only it replaces a
/// connection that has stopped answering.
const RECEIVE_MARGIN: Duration = Duration::from_secs(4);

pub(crate) const CAPABILITIES: Capabilities = Capabilities {
    system: "redis",
    receive_batch: 100,
    settle_batch: 100,
    max_wait: Duration::from_secs(20),
    max_delay: MAX_DELAY,
    delay_counts_from_receive: false,
    max_lease: MAX_DELAY,
    extends_lease: true,
    // Redis raises the count even if its reply never reaches us.
    counter: Counter::Approximate,
    count_advances: true,
    ordering: Ordering::None,
    batch_may_share_key: false,
};

/// An entry's id, its delivery count, and its fields. It has no fields if it is too large.
type Entry = (String, i64, Vec<Field>);

/// What `receive.lua` returns:
///
/// 1. the leased entries
/// 2. where the search continues, or an empty text
/// 3. the number of pending entries, if it has searched
/// 4. the number of entries that it found deleted
/// 5. the group's last delivered id, if it has looked for new entries
/// 6. the number of entries that were ever added to the stream, if it has searched
type Reply = (Vec<Entry>, String, Option<u32>, u64, Option<String>, Option<u64>);

/// The result of one request.
struct Poll {
    deliveries: Vec<Delivery>,
    /// The last id that the group has read. `None` if the script stopped before it looked for new
    /// entries.
    last_id: Option<String>,
}

/// The flags that end a long poll. Each change wakes the receives that wait.
#[derive(Default, Clone, Copy)]
struct State {
    is_interrupted: bool,
    is_paused: bool,
}

pub(crate) struct GroupSource {
    server: Arc<Server>,
    stream: Stream,
    group: String,
    provision: Provision,
    /// The id after which the group continues if the server loses it.
    bookmark: String,
    schedule: Mutex<SearchSchedule>,
    watcher: Watcher,
    losses: Losses,
    archive: Archive,
    state: watch::Sender<State>,
}

impl GroupSource {
    pub(crate) fn new(
        server: Arc<Server>,
        stream: Stream,
        provision: Provision,
        bookmark: String,
    ) -> Self {
        let group =
            if stream.role == Role::DeadLetters { DEAD_LETTER_GROUP } else { stream.group() };
        Self {
            group: group.to_owned(),
            schedule: Mutex::new(SearchSchedule::new(Instant::now())),
            watcher: Watcher::new(server.client.clone(), stream.name.clone()),
            losses: Losses::new(&stream.name, group),
            archive: Archive::default(),
            state: watch::Sender::default(),
            server,
            stream,
            provision,
            bookmark,
        }
    }

    /// Reports that the server had lost the group before this source was opened.
    pub(crate) fn report_lost_group(&self) {
        self.losses.record_answer(0);
        self.losses.record_missing_group();
    }

    async fn long_poll(&self, request: ReceiveRequest) -> Result<Vec<Delivery>, CallError> {
        let deadline = Instant::now() + request.wait.min(CAPABILITIES.max_wait);
        let mut changes = self.state.subscribe();
        // A caller that doesn't wait, such as a redrive, takes an empty answer as proof that
        // nothing is left. So its receive must include a complete search.
        let mut needs_full_search = request.wait.is_zero();

        loop {
            let state = *changes.borrow_and_update();
            if state.is_paused {
                return Ok(Vec::new());
            }

            let cursor = self.schedule.lock().take_cursor(Instant::now());
            let Poll { deliveries, last_id } = self.poll(request, cursor).await?;
            if !deliveries.is_empty() {
                return Ok(deliveries);
            }
            // Without an id, the script has stopped after many deleted entries, and has more to do.
            let Some(last_id) = last_id else { continue };

            if std::mem::take(&mut needs_full_search) {
                self.schedule.lock().restart_now();
                continue;
            }
            if Instant::now() >= deadline || state.is_interrupted {
                return Ok(Vec::new());
            }

            let next_search = self.schedule.lock().next_search();
            tokio::select! {
                () = self.watcher.wait_for_entry_after(last_id) => {}
                () = sleep_until(next_search.min(deadline)) => {}
                _ = changes.changed() => {}
            }
            if self.state.borrow().is_interrupted {
                return Ok(Vec::new());
            }
        }
    }

    /// Runs `receive.lua` once. The script searches for due entries only if there is a `cursor`.
    async fn poll(
        &self,
        request: ReceiveRequest,
        cursor: Option<String>,
    ) -> Result<Poll, CallError> {
        let limits = Limits::of(&self.stream);
        let mut script = RECEIVE.key(&self.stream.name);
        script.arg(&self.group).arg(request.max).arg(to_millis(request.lease));
        script.arg(limits.bytes).arg(limits.fields).arg(cursor.unwrap_or_default());

        // Our lease starts before the request, so that it ends before the server's.
        let lease = Lease::from(self.server.clock.mono(), request.lease);
        let client = &self.server.client;
        let timeout = client.timeouts.poll_margin.min(request.wait + RECEIVE_MARGIN);
        let added_before = self.losses.added_entries();
        let reply: Reply = client.run(&script, timeout).await?;
        let (entries, cursor, pending, deleted, last_id, added) = reply;

        self.losses.record_answer(deleted);
        if let Some(added) = added {
            self.losses.record_added_entries(added_before, added);
        }
        if !cursor.is_empty() {
            self.schedule.lock().continue_at(cursor);
        } else if let Some(pending) = pending {
            self.schedule.lock().finish(pending, Instant::now());
        }

        let mut deliveries = Vec::with_capacity(entries.len());
        for entry in entries {
            let (id, _, fields) = &entry;
            let mut undecodable = None;
            if fields.is_empty() {
                let added = Box::pin(self.archive.add(client, &self.stream, id)).await;
                let Some(explanation) = added else { continue };
                undecodable = Some(explanation);
            }
            deliveries.push(Delivery { undecodable, ..self.to_delivery(entry, lease) });
        }
        Ok(Poll { deliveries, last_id })
    }

    fn to_delivery(&self, (id, delivery_count, fields): Entry, lease: Lease) -> Delivery {
        let published_at = wire::time_in_id(&id, self.server.clock.wall());
        let message = wire::decode(fields, &self.stream.body_field);

        Delivery {
            receipt: format!("{id}/{delivery_count}").into(),
            message: Arc::new(Message { id, published_at, ..message }),
            undecodable: None,
            moved_from: None,
            position: None,
            broker_count: BrokerCount::approximate(delivery_count),
            first_received_at: None,
            lambda_metadata: None,
            lease,
        }
    }

    async fn recover_missing_group(&self) {
        self.losses.record_missing_group();
        if self.provision == Provision::Create {
            self.server.restore(&self.stream, &self.bookmark).await;
        }
    }

    /// Runs `settle.lua` for a batch. With `is_extension`, each release extends the lease instead,
    /// and its delay is the length of the new lease.
    async fn settle_all(
        &self,
        batch: Vec<Settlement>,
        is_extension: bool,
    ) -> Vec<Result<(), SettleError>> {
        let mut script = SETTLE.key(&self.stream.name);
        // The second argument makes an ack also delete the entry. No other group needs a dead
        // letter that was redriven or discarded.
        script.arg(&self.group).arg(self.stream.role == Role::DeadLetters);
        for Settlement { receipt, action } in &batch {
            let receipt = receipt.as_text();
            let (id, delivery_count) = receipt.split_once('/').unwrap_or_default();
            script.arg(id).arg(delivery_count);
            match action {
                Action::Remove => script.arg("ack").arg(0),
                Action::Release(lease) if is_extension => {
                    script.arg("extend").arg(to_millis(*lease))
                }
                Action::Release(delay) => script.arg("release").arg(to_millis(*delay)),
            };
        }

        let client = &self.server.settle_client;
        let reply: Result<Vec<String>, _> = client.run(&script, client.timeouts.settle).await;
        if let Ok(words) = &reply {
            self.losses.record_answer(words.iter().filter(|word| *word == "lost").count() as u64);
        }

        let to_result = |(index, settlement)| {
            let (kind, text) =
                match reply.as_ref().map(|words| words.get(index).map(String::as_str)) {
                    // "lost" means that somebody has deleted the entry. Report success anyway. An
                    // error would abort a running call, which is needless: no other host can get
                    // the entry now.
                    Ok(Some("settled" | "lost")) => return Ok(()),
                    Ok(_) => (ErrorKind::Gone, "the entry was acknowledged or delivered again"),
                    Err(error) => (error.kind, error.text.as_str()),
                };
            Err(SettleError { settlement, failure: kind.settle_failure(), text: text.into() })
        };
        batch.into_iter().enumerate().map(to_result).collect()
    }

    fn plan_searches(&self, delays: &[Duration]) {
        if delays.is_empty() {
            return;
        }
        let (mut schedule, now) = (self.schedule.lock(), Instant::now());
        let earlier_plan = schedule.next_search();
        delays.iter().for_each(|delay| schedule.add_delay(*delay, now));
        if schedule.next_search() < earlier_plan {
            // Wakes the receives that wait.
            self.state.send_modify(|_| {});
        }
    }
}

impl Source for GroupSource {
    fn capabilities(&self) -> &Capabilities {
        &CAPABILITIES
    }

    fn receive(
        &self,
        request: ReceiveRequest,
    ) -> BoxFuture<'_, Result<Vec<Delivery>, ReceiveError>> {
        Box::pin(async move {
            let result = self.long_poll(request).await;
            if result.as_ref().is_err_and(|error| error.kind == ErrorKind::Missing) {
                Box::pin(self.recover_missing_group()).await;
            }
            result.map_err(|error| error.into_receive_error(&self.stream.name))
        })
    }

    fn settle(&self, batch: Vec<Settlement>) -> BoxFuture<'_, Vec<Result<(), SettleError>>> {
        Box::pin(async move {
            let delays = Vec::from_iter(batch.iter().filter_map(|it| match it.action {
                Action::Remove => None,
                Action::Release(delay) => Some(delay),
            }));
            let results = self.settle_all(batch, false).await;
            self.plan_searches(&delays);
            results
        })
    }

    /// Unlike a release, an extension plans no search. The regular search finds leases that have
    /// ended.
    fn extend(&self, receipt: Receipt, lease: Duration) -> BoxFuture<'_, Result<(), SettleError>> {
        let extension = Settlement { receipt, action: Action::Release(lease) };
        Box::pin(async { self.settle_all(vec![extension], true).await.pop().unwrap_or(Ok(())) })
    }

    fn interrupt(&self) {
        self.state.send_modify(|state| state.is_interrupted = true);
    }

    fn set_paused(&self, is_paused: bool) {
        self.state.send_modify(|state| state.is_paused = is_paused);
    }

    fn lost(&self) -> u64 {
        self.losses.count()
    }

    fn problem(&self) -> Option<String> {
        self.archive.problem()
    }

    fn notice(&self) -> Option<String> {
        self.losses.last()
    }
}

/// Rounds up, so that neither a lease nor a delay ends early.
fn to_millis(time: Duration) -> u64 {
    time.min(MAX_DELAY).as_micros().div_ceil(1_000) as u64
}
