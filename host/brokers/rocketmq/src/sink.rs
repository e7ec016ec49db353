//! Publishes messages to a topic.

use std::sync::Arc;
use std::sync::atomic::{AtomicUsize, Ordering};

use cheetah_string::CheetahString;
use pumphouse_broker_common::{ErrorKind, with_timeout};
use pumphouse_contract::ports::{BoxFuture, PublishError, Sink};
use pumphouse_contract::{Outgoing, TextError};
use rocketmq_model::common::message::message_client_id_setter::MessageClientIDSetter;
use rocketmq_protocol::protocol::header::message_operation_header::send_message_request_header_v2::SendMessageRequestHeaderV2;
use rocketmq_protocol::{RemotingCommand, RequestCode};

use crate::calls::CallError;
use crate::names::ID;
use crate::routing::write::{Queue, WriteRoute};
use crate::wire::compress::{MAX_SENT_BYTES, compress_if_large};
use crate::wire::outgoing::{DEFAULT_MAX_BODY_BYTES, WireMessage, check, encode};
use crate::{Kind, Rocketmq, SinkSpec, calls};

/// The producer group. RocketMQ only uses it for transactions.
const PRODUCER_GROUP: &str = "pumphouse";

/// With these codes, the broker has stored the message but not flushed or replicated it as
/// configured. That doesn't count as a confirmation (C-9), because the message could still be lost.
const FLUSH_DISK_TIMEOUT: i32 = 10;
const SLAVE_NOT_AVAILABLE: i32 = 11;
const FLUSH_SLAVE_TIMEOUT: i32 = 12;

/// The only response code that blames the message itself, and not the broker or the topic.
const MESSAGE_ILLEGAL: i32 = 13;

pub(crate) struct TopicSink {
    /// The name in the configuration.
    name: String,
    /// The name with its namespace.
    topic: CheetahString,
    kind: Kind,
    /// The brokers' `maxMessageSize`.
    size_limit: Arc<AtomicUsize>,
    rocketmq: Rocketmq,
    route: WriteRoute,
}

impl TopicSink {
    pub(crate) fn new(rocketmq: &Rocketmq, spec: &SinkSpec, max_body_bytes: Option<usize>) -> Self {
        let topic = CheetahString::from(rocketmq.namespaced(&spec.topic));
        Self {
            name: spec.topic.clone(),
            kind: spec.kind,
            size_limit: match max_body_bytes {
                Some(max_bytes) => rocketmq.size_limits.update(&spec.topic, max_bytes),
                None => Arc::new(DEFAULT_MAX_BODY_BYTES.into()),
            },
            rocketmq: rocketmq.clone(),
            route: WriteRoute::new(rocketmq, topic.clone()),
            topic,
        }
    }

    fn max_body_bytes(&self) -> usize {
        self.size_limit.load(Ordering::Relaxed).min(MAX_SENT_BYTES)
    }

    async fn send(&self, message: Outgoing) -> Result<String, PublishError> {
        let id = MessageClientIDSetter::create_uniq_id();
        let (is_copy, body_length) = (message.rejection.is_some(), message.body.len());
        let mut wire = encode(message, self.kind, &id).map_err(|text| {
            CallError::new(ErrorKind::Refused, text).into_publish_error(&self.name, is_copy)
        })?;
        // If the broker refuses a dead letter, the caller may try again with less metadata. The
        // broker's size limit applies only to the body. So less metadata helps only if `encode` had
        // no room for some headers, and appended them to the body.
        let can_shrink = is_copy && wire.body.len() > body_length;
        wire.properties.push((ID.to_owned(), id.clone()));
        let wire = compress_if_large(wire, self.max_body_bytes()).await.map_err(|text| {
            CallError::new(ErrorKind::Refused, text).into_publish_error(&self.name, can_shrink)
        })?;

        let result = with_timeout(self.rocketmq.timeouts.publish, self.send_to_queue(wire)).await;
        result.map(|()| id).map_err(|error| {
            let error = error.refused_only_if(|code| *code == MESSAGE_ILLEGAL);
            error.into_publish_error(&self.name, can_shrink)
        })
    }

    async fn send_to_queue(&self, wire: WireMessage) -> Result<(), CallError> {
        let queue = match (self.kind, &wire.group) {
            (Kind::Fifo, Some(group)) => self.route.queue_for_group(group).await?,
            _ => self.route.next().await?,
        };
        let guard = SendGuard { route: &self.route, queue: &queue, is_finished: false };
        let timeout = self.rocketmq.timeouts.publish;
        let response = match self.route.probe(&queue).await {
            Ok(()) => {
                let request = self.build_request(wire, &queue);
                calls::send(&self.rocketmq, &queue.address, request, timeout).await
            }
            Err(error) => Err(error),
        };
        guard.finish(response.as_ref().err());
        response.map(drop).map_err(explain_unconfirmed)
    }

    fn build_request(&self, wire: WireMessage, queue: &Queue) -> RemotingCommand {
        // The protocol names its fields with single letters: `a` is the producer group, `b` the
        // topic, `e` the queue, `f` the system flags, `g` the time, `h` the sender's flag, `i` the
        // properties and `n` the broker.
        let header = SendMessageRequestHeaderV2 {
            a: PRODUCER_GROUP.into(),
            b: self.topic.clone(),
            // The topic that a broker uses as the template for creating a missing topic. We name
            // the topic itself. If that is missing, so is the template, and the broker creates
            // nothing (C-13).
            c: self.topic.clone(),
            d: 0,
            e: queue.number,
            f: wire.sys_flag,
            g: i64::try_from(self.rocketmq.clock.wall().0).unwrap_or(i64::MAX),
            h: wire.flag,
            i: Some(wire.properties_text().into()),
            j: Some(0),
            k: Some(false),
            l: None,
            m: Some(false),
            n: Some(queue.broker.clone()),
            topic_request_header: None,
        };
        let code = RequestCode::SendMessageV2;
        RemotingCommand::create_request_command(code, header).set_body(wire.body)
    }
}

/// A request in progress. If it's dropped without a response, its broker counts as failed.
struct SendGuard<'a> {
    route: &'a WriteRoute,
    queue: &'a Queue,
    is_finished: bool,
}

impl SendGuard<'_> {
    fn finish(mut self, error: Option<&CallError>) {
        self.is_finished = true;
        match error {
            None => self.route.record_success(self.queue),
            Some(error) => self.route.record_failure(self.queue, error),
        }
    }
}

impl Drop for SendGuard<'_> {
    fn drop(&mut self) {
        if !self.is_finished {
            self.route.record_failure(self.queue, &CallError::unavailable("no answer"));
        }
    }
}

fn explain_unconfirmed(error: CallError) -> CallError {
    let reason = match error.status {
        Some(FLUSH_DISK_TIMEOUT) => "not flushed to disk in time",
        Some(SLAVE_NOT_AVAILABLE) => "not replicated because no replica is available",
        Some(FLUSH_SLAVE_TIMEOUT) => "not replicated in time",
        _ => return error,
    };
    CallError { text: format!("the message is stored but {reason}: {}", error.text), ..error }
}

impl Sink for TopicSink {
    fn name(&self) -> &str {
        &self.name
    }

    fn system(&self) -> &'static str {
        crate::capabilities::SYSTEM
    }

    fn publish(&self, message: Outgoing) -> BoxFuture<'_, Result<String, PublishError>> {
        Box::pin(self.send(message))
    }

    fn check(&self, message: &Outgoing) -> Result<(), TextError> {
        check(message, self.kind, &MessageClientIDSetter::create_uniq_id(), self.max_body_bytes())
    }
}
