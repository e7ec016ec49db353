//! Repairs the messages that RabbitMQ can't deliver over AMQP 1.0.
//!
//! RabbitMQ accepts some messages over AMQP 0-9-1 that it can't convert to AMQP 1.0, such as a
//! message with a decimal header. Delivering such a *faulty* message crashes the session. RabbitMQ
//! then puts the message back at the head of its queue, where it would crash the next session too.
//! So before the next session starts, a *pass* reads the requeued messages over AMQP 0-9-1, and
//! replaces each faulty message with a copy that RabbitMQ can convert.

pub(crate) mod channel;
pub(crate) mod properties;

use std::sync::Arc;

use pumphouse_broker_common::delay_queue::MAX_MESSAGES;
use tokio::sync::OwnedMutexGuard;

use self::channel::Channel;
use crate::amqp::{Error, INTERNAL_ERROR};
use crate::client::Client;
use crate::limit::Limit;

/// The most messages that a pass reads. This is more than a session holds unsettled, so a pass
/// reaches all messages that a crash has requeued.
const MAX_READS: usize = 3 * MAX_MESSAGES;
/// Each pass counts as a delivery for every message that it reads. If the queue's delivery limit
/// drops messages, we give up after this many failed passes, so that the passes don't push messages
/// over that limit.
const MAX_FAILED_PASSES: usize = 2;
const ADVICE: &str = "remove the message with a client of AMQP 0-9-1";

/// The state of a source's repairs, which is kept from one session to the next.
#[derive(Default)]
pub(crate) struct Repair {
    /// The error of the last session, if a repair is due.
    crash: Option<Error>,
    /// The errors of the passes over the queue since that crash.
    failed_passes: Vec<Error>,
    /// Whether the last pass found no faulty message.
    is_unexplained: bool,
}

/// Repairs the queue if the last session has crashed. If this returns an error, the caller must not
/// start a session.
pub(crate) async fn run_if_due(
    mut repair: OwnedMutexGuard<Repair>,
    client: Arc<Client>,
    queue: String,
    limit: Limit,
) -> Result<OwnedMutexGuard<Repair>, Error> {
    let Some(crash) = repair.crash.clone() else { return Ok(repair) };

    // Run the pass in a separate task. Our caller is a receive, which is dropped when it times out,
    // so a long pass would otherwise never finish.
    let task = tokio::spawn(async move {
        repair.run(&client, &queue, limit).await.map(|()| repair).map_err(|problem| {
            let cause = "the server probably can't convert one of the first messages to AMQP 1.0";
            Error::unavailable(format!("{cause}, and {problem} (session error: {})", crash.text))
        })
    });
    task.await.map_err(|error| Error::unavailable(error.to_string()))?
}

impl Repair {
    pub(crate) fn on_session_end(&mut self, error: Error, has_delivered: bool) {
        // `is_unexplained` makes the next pass replace more messages on suspicion. Clear it if this
        // session has delivered a message, because the queue has then got past whatever caused the
        // earlier crash.
        self.is_unexplained &= !has_delivered;
        self.crash = if error.status == Some(INTERNAL_ERROR) { Some(error) } else { None };
        self.failed_passes.clear();
    }

    async fn run(&mut self, client: &Client, queue: &str, limit: Limit) -> Result<(), String> {
        if !matches!(limit, Limit::Drops(_)) {
            // This queue's limit drops no messages, so another crash loses nothing. The next
            // session may therefore start even if this pass fails.
            self.crash = None;
        } else if let Some(Error { text, .. }) = self.failed_passes.get(MAX_FAILED_PASSES - 1) {
            return Err(format!(
                "repairing it failed: {text}; the host has stopped receiving so that the delivery limit drops nothing; {ADVICE}, then restart the host"
            ));
        }

        let failed = |error: &Error| {
            format!("repairing it failed: {}; correct that, or {ADVICE}", error.text)
        };
        let channel = Channel::open(client).await.map_err(|error| failed(&error))?;
        let result = replace_messages(channel, queue, limit, self.is_unexplained).await;
        let messages = result
            .inspect_err(|error| self.failed_passes.push(error.clone()))
            .map_err(|error| failed(&error))?;

        // The pass has replaced the messages near the delivery limit with copies, whose counts
        // start from zero. So the next session may start: even if it crashes too, RabbitMQ drops no
        // message.
        self.crash = None;
        self.is_unexplained = messages == 0;
        if self.is_unexplained {
            return Err(format!(
                "the host found none that it can repair; if this repeats, {ADVICE}"
            ));
        }
        tracing::warn!(
            queue,
            messages,
            "messages repaired that RabbitMQ can't convert to AMQP 1.0"
        );
        Ok(())
    }
}

/// Runs one pass, and returns the number of faulty messages that it has replaced. With
/// `distrusts_bodies`, a message also counts as faulty just because its body claims to be in AMQP
/// 1.0's encoding.
async fn replace_messages(
    mut channel: Channel,
    queue: &str,
    limit: Limit,
    distrusts_bodies: bool,
) -> Result<usize, Error> {
    // Treat a limit that moves messages like one that drops them. Valid messages near the limit are
    // then replaced too, so the crashes don't push them into the dead-letter queue.
    let limit = if let Limit::Moves(max) = limit { Limit::Drops(max) } else { limit };

    let mut faulty = 0;
    for _ in 0..MAX_READS {
        let Some(message) = channel.get(queue).await? else { break };
        let copy = properties::rewrite(&message, distrusts_bodies).ok_or_else(channel::invalid)?;
        // RabbitMQ delivers requeued messages first. This message wasn't requeued, so the crashed
        // session never got it or the messages behind it, and the pass can stop.
        if !copy.was_faulty && !message.is_redelivered {
            break;
        }

        // The crash and this read count as deliveries of valid messages too. So replace a valid
        // message as well if it is near the limit, because a copy starts with a new count.
        if copy.was_faulty || limit.is_near(copy.returns.saturating_add(1)) {
            channel.replace(&message, queue, &copy.properties).await?;
            faulty += usize::from(copy.was_faulty);
        }
    }
    channel.close().await.map(|()| faulty)
}
