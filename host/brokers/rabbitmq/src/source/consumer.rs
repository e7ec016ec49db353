//! The deliveries of one connection.
//!
//! A released message waits in a timer, and then goes back in one of two ways. Usually we tell
//! RabbitMQ that its delivery failed. Or we *republish* it with its count and its id, and remove the
//! original when the copy is confirmed.

use std::collections::HashMap;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::Duration;

use bytes::Bytes;
use futures_util::future::join_all;
use parking_lot::Mutex;
use pumphouse_broker_common::timer::Timer;
use pumphouse_broker_common::{ErrorKind, with_timeout};
use pumphouse_contract::ports::{Action, ReceiveRequest, Settlement};
use pumphouse_contract::{BrokerCount, Count, Delivery, Lease, Receipt};
use tokio::sync::watch;
use tokio_util::sync::CancellationToken;

use crate::amqp::{Error, Links, Outcome, Session, Transfer, queue_address};
use crate::client::Client;
use crate::limit::Limit;
use crate::management;
use crate::settings::{Kind, Purpose, SourceSpec};
use crate::sink::Publisher;
use crate::wire::{self, Decoded};

/// The delay before another attempt to republish a message.
const REPUBLISH_RETRY: Duration = Duration::from_secs(5);

/// What a source shares with its consumers.
pub(super) struct Shared {
    pub(super) client: Arc<Client>,
    pub(super) spec: SourceSpec,
    pub(super) publisher: Publisher,
    pub(super) is_paused: watch::Sender<bool>,
    pub(super) closing: CancellationToken,
    pub(super) warned_missing_id: AtomicBool,
}

pub(super) struct Consumer {
    pub(super) session: Session,
    shared: Arc<Shared>,
    /// Starts our receipts. Each connection numbers its deliveries from 0, so without this an old
    /// receipt could settle another message.
    prefix: String,
    kind: Kind,
    limit: Limit,
    /// The deliveries that the host is working on, by their id in the session.
    unsettled: Mutex<HashMap<u32, Return>>,
    deferred: Timer<(u32, Return)>,
}

/// How a message goes back to its queue.
enum Return {
    /// With the id that we made for it, if it had none.
    Requeue {
        new_id: Option<String>,
    },
    Republish {
        payload: Bytes,
        id: String,
        count: u32,
    },
}

impl AsRef<Session> for Consumer {
    fn as_ref(&self) -> &Session {
        &self.session
    }
}

impl Consumer {
    pub(super) async fn start(shared: Arc<Shared>) -> Result<Arc<Self>, Error> {
        let Shared { client, spec, publisher, .. } = &*shared;

        // Somebody may have replaced the queue since the last connection.
        let queue = management::get_queue(client, &spec.queue).await?;
        let limit = Limit::of(&queue, spec);
        let refused = |problem| Error::new(ErrorKind::Refused, format!("{problem}"));
        limit.check(spec.purpose).map_err(refused)?;

        // Report a missing permission now, and not only in the log of the first deferral.
        if queue.kind == Kind::Classic && spec.republish {
            publisher.connect().await?;
        }

        let consumer = Arc::new(Self {
            session: client.connect(Links::Receiver(&queue_address(&spec.queue))).await?,
            shared,
            prefix: format!("{:016x}/", rand::random::<u64>()),
            kind: queue.kind,
            limit,
            unsettled: Mutex::default(),
            deferred: Timer::default(),
        });
        tokio::spawn(consumer.clone().run());
        Ok(consumer)
    }

    pub(super) fn is_full(&self) -> bool {
        self.deferred.is_full()
    }

    /// `None` if the receipt is from another connection.
    pub(super) fn delivery_id(&self, receipt: &Receipt) -> Option<u32> {
        receipt.as_text().strip_prefix(&self.prefix)?.parse().ok()
    }

    pub(super) async fn receive(
        &self,
        request: ReceiveRequest,
        deadline: impl Future<Output = ()>,
    ) -> Result<Vec<Delivery>, Error> {
        let transfers = self.session.receive(request.max, deadline).await?;
        let lease = Lease::from(self.shared.client.clock.mono(), request.lease);
        Ok(transfers.into_iter().filter_map(|transfer| self.admit(transfer, lease)).collect())
    }

    /// Returns `None` if the message must go back to its queue before a handler may get it.
    fn admit(&self, Transfer { id, payload }: Transfer, lease: Lease) -> Option<Delivery> {
        let Decoded { mut message, error, counters } = wire::decode(&payload);
        let new_id = message.id.is_empty().then(wire::new_id);
        if let Some(new_id) = &new_id {
            self.warn_about_missing_id();
            message.id.clone_from(new_id);
        }

        let count = counters.carried.saturating_add(counters.failed);
        let republish = |count| Return::Republish { payload, id: message.id.clone(), count };
        let (on_release, goes_back_first) = match self.kind {
            Kind::Quorum if self.limit.is_near(counters.returned.saturating_add(1)) => {
                (republish(count), true)
            }
            // A message that kills its host is never released, so it would never get a lasting id.
            // The crash guard needs one (C-17).
            Kind::Quorum => {
                let needs_id = new_id.is_some() && counters.failed > 0;
                (Return::Requeue { new_id }, needs_id)
            }
            // The queue has only a flag for a delivery that ended with its connection. Storing the
            // higher count first lets the next crash count too.
            Kind::Classic if self.shared.spec.republish => {
                (republish(count.saturating_add(1)), counters.is_redelivered)
            }
            Kind::Classic => (Return::Requeue { new_id: None }, false),
        };
        if goes_back_first {
            self.defer(id, on_release, Duration::ZERO);
            return None;
        }
        self.unsettled.lock().insert(id, on_release);

        let is_counted = self.kind == Kind::Quorum || self.shared.spec.republish;
        let count = BrokerCount::Approximate(Count(count));
        let receipt = format!("{}{id}", self.prefix);
        Some(Delivery {
            message: Arc::new(message),
            undecodable: error.map(str::to_owned),
            moved_from: None,
            position: Some(receipt.clone()),
            broker_count: if is_counted { count } else { BrokerCount::Unreported },
            first_received_at: None,
            lambda_metadata: None,
            lease,
            receipt: receipt.into(),
        })
    }

    fn warn_about_missing_id(&self) {
        let Shared { spec, warned_missing_id, .. } = &*self.shared;
        if let Purpose::Subscription { handlers, deduplicates_by_id, .. } = spec.purpose
            && (deduplicates_by_id || handlers > 1)
            && !warned_missing_id.swap(true, Ordering::Relaxed)
        {
            tracing::warn!(
                queue = spec.queue,
                "message has no id, so the host may not recognize it again; let its sender set `message_id`"
            );
        }
    }

    /// Defers the releases, and starts the removals. Returns for each settlement whether its
    /// delivery is ours and was unsettled, and a future for the removals' confirmation.
    pub(super) fn begin_settling(
        &self,
        batch: &[Settlement],
    ) -> (Vec<bool>, impl Future<Output = Result<(), Error>> + use<'_>) {
        let (mut are_known, mut removals) = (Vec::new(), Vec::new());
        for Settlement { receipt, action } in batch {
            let id = self.delivery_id(receipt);
            let delivery = id.and_then(|id| self.unsettled.lock().remove_entry(&id));
            are_known.push(delivery.is_some());

            match (delivery, *action) {
                (None, _) => {}
                (Some((id, _)), Action::Remove) => removals.push((id, Outcome::Accepted)),
                (Some((id, how)), Action::Release(delay)) => self.defer(id, how, delay),
            }
        }
        (are_known, self.session.settle(removals))
    }

    fn defer(&self, id: u32, how: Return, delay: Duration) {
        let bytes = if let Return::Republish { payload, .. } = &how { payload.len() } else { 0 };
        self.deferred.insert((id, how), bytes, delay);
    }

    /// Returns messages to the queue, until the source is closed or the connection ends.
    async fn run(self: Arc<Self>) {
        let Shared { is_paused, closing, client, .. } = &*self.shared;
        let mut is_paused = is_paused.subscribe();

        let work = async {
            loop {
                tokio::select! {
                    due = self.deferred.take_due() => self.return_all(due).await?,
                    Ok(()) = is_paused.changed() => {
                        if *is_paused.borrow() {
                            self.return_surplus().await?;
                        }
                    }
                    () = closing.cancelled() => break,
                }
            }

            // Closing the connection would return them too, but without their ids and counts. The
            // credit goes first, so that they don't come straight back.
            let finish = async {
                self.return_surplus().await?;
                self.return_all(self.deferred.take_all()).await
            };
            with_timeout(client.timeouts.publish, finish).await
        };

        // An error ends the session, which returns all its messages. The next receive reports it.
        self.session.ended().run_until_cancelled(work).await;
        self.session.ended().cancel();
    }

    /// Lets other hosts have the messages that came for unused credit.
    async fn return_surplus(&self) -> Result<(), Error> {
        let surplus = self.session.take_surplus().await?;
        self.session.settle(surplus.iter().map(|it| (it.id, Outcome::Unused)).collect()).await
    }

    async fn return_all(&self, messages: Vec<(u32, Return)>) -> Result<(), Error> {
        let results = join_all(messages.iter().map(|(_, how)| self.prepare_return(how))).await;

        let (mut outcomes, mut last_error) = (Vec::new(), None);
        for ((id, how), result) in messages.into_iter().zip(results) {
            match result {
                Ok(outcome) => outcomes.push((id, outcome)),
                Err(error) => {
                    self.defer(id, how, REPUBLISH_RETRY);
                    last_error = Some(error.text);
                }
            }
        }

        if let Some(error) = last_error {
            let queue = &self.shared.spec.queue;
            tracing::error!(
                queue,
                error,
                "message not republished; the host keeps it and tries again"
            );
        }
        self.session.settle(outcomes).await
    }

    /// Returns how to settle the delivery.
    async fn prepare_return(&self, how: &Return) -> Result<Outcome, Error> {
        match how {
            Return::Requeue { new_id } => {
                Ok(Outcome::Failed(new_id.clone().map(|id| (wire::ID_ANNOTATION, id))))
            }
            Return::Republish { payload, id, count } => {
                self.shared.publisher.publish(wire::encode_again(payload, id, *count)).await?;
                Ok(Outcome::Accepted)
            }
        }
    }
}
