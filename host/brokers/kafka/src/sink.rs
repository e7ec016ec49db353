//! Publishes to a topic.

use std::sync::Arc;

use pumphouse_broker_common::with_timeout;
use pumphouse_contract::ports::{BoxFuture, Depth, HeaderTypes, PublishError, Sink};
use pumphouse_contract::{Outgoing, TextError, text_error};
use rdkafka::message::{Header, OwnedHeaders};
use rdkafka::producer::FutureRecord;
use tokio_util::task::AbortOnDropHandle;

use crate::client::error::{Code, Error, from_code, from_kafka};
use crate::client::{Client, SharedClient};
use crate::settings::{Role, SYSTEM, TopicSpec};
use crate::wire::{Parts, message_id};
use crate::{dead_letters, source};

const NO_DELAY: &str = "Kafka can't delay messages";
/// The minimum number of bytes that Kafka adds to a record that is alone in its batch.
const BATCH_OVERHEAD: usize = 68;
/// The minimum number of bytes that Kafka adds to each header.
const HEADER_OVERHEAD: usize = 2;

pub(crate) struct TopicSink {
    client: Arc<Client>,
    spec: TopicSpec,
    max_message_bytes: Option<usize>,
    _renewal: Option<AbortOnDropHandle<()>>,
}

impl TopicSink {
    pub(crate) fn new(
        client: Arc<Client>,
        spec: TopicSpec,
        max_message_bytes: Option<usize>,
    ) -> Self {
        let renewal = (spec.role == Role::DeadLetters).then(|| {
            let renew = dead_letters::renew_regularly(client.clone(), spec.topic.clone());
            AbortOnDropHandle::new(tokio::spawn(renew))
        });
        Self { client, spec, max_message_bytes, _renewal: renewal }
    }

    async fn send(&self, producer: &SharedClient, message: &Outgoing) -> Result<String, Error> {
        let Parts { key, value, headers } = Parts::new(message);
        let add = |all: OwnedHeaders, (key, value): &(String, Option<Vec<u8>>)| {
            all.insert(Header { key, value: value.as_deref() })
        };
        let record = FutureRecord::<[u8], [u8]> {
            topic: &self.spec.topic,
            partition: None,
            payload: value.as_deref(),
            key: key.as_deref(),
            timestamp: self.client.clock.wall().0.try_into().ok(),
            headers: Some(headers.iter().fold(OwnedHeaders::new(), add)),
        };

        let report = producer.inner.send_result(record).map_err(|(error, _)| from_kafka(error))?;
        let report = report.await.map_err(|_| from_code(Code::BrokerDestroy))?;
        let stored = report.map_err(|(error, _)| from_kafka(error))?;
        Ok(message_id(
            &self.spec.topic,
            stored.partition,
            stored.offset,
            stored.timestamp.to_millis(),
        ))
    }

    async fn try_publish(&self, message: &Outgoing) -> Result<String, Error> {
        let producer = self.client.producer(&self.spec.role).await?;
        let result =
            with_timeout(self.client.timeouts.publish, self.send(&producer, message)).await;
        result.map_err(|error| self.client.handle_error(&producer, error))
    }

    /// Whether this message itself has caused the error.
    ///
    /// A record is invalid if it lacks a key in a compacted topic, or is too large after
    /// decompression. Kafka then refuses the other records of its batch with the same code,
    /// although they are valid.
    fn blames(&self, code: Code, message: &Outgoing) -> bool {
        match code {
            Code::MessageSizeTooLarge | Code::MessageBatchTooLarge => true,
            Code::InvalidRecord => message.ordering_key.is_none() || self.check(message).is_err(),
            _ => false,
        }
    }
}

impl Sink for TopicSink {
    fn name(&self) -> &str {
        &self.spec.topic
    }

    fn system(&self) -> &'static str {
        SYSTEM
    }

    fn header_types(&self) -> HeaderTypes {
        HeaderTypes::Bytes
    }

    fn publish(&self, message: Outgoing) -> BoxFuture<'_, Result<String, PublishError>> {
        Box::pin(async move {
            if message.delay.is_some() {
                return Err(PublishError::Refused(self.name().to_owned(), NO_DELAY.to_owned()));
            }

            self.try_publish(&message).await.map_err(|error| {
                // `refused_only_if` blames the message for an error without a code. But here such
                // an error is about the client, which may have a bad certificate. So give the error
                // a general code.
                let error = Error { status: error.status.or(Some(Code::Fail)), ..error };
                let can_shrink = message.rejection.is_some();
                error
                    .refused_only_if(|code| self.blames(*code, &message))
                    .into_publish_error(self.name(), can_shrink)
            })
        })
    }

    fn check(&self, message: &Outgoing) -> Result<(), TextError> {
        if message.delay.is_some() {
            return Err(NO_DELAY.into());
        }
        let Some(max) = self.max_message_bytes else { return Ok(()) };

        let parts = Parts::new(message);
        let bytes = BATCH_OVERHEAD + parts.size() + parts.headers.len() * HEADER_OVERHEAD;
        if bytes > max {
            return Err(text_error!("the record has {bytes} bytes, but the limit is {max}"));
        }
        Ok(())
    }

    fn depth(&self) -> BoxFuture<'_, Result<Depth, PublishError>> {
        Box::pin(async {
            let TopicSpec { topic, role } = self.spec.clone();
            let count = move |client: &Client| match role {
                Role::Events => Ok(None),
                Role::DeadLetters => dead_letters::depth(client, &topic).map(Some),
                Role::Source(spec) => source::depth(client, &spec).map(Some),
            };
            match self.client.run(count).await {
                Ok(messages) => Ok(Depth { messages, ..Depth::default() }),
                Err(error) => Err(error.into_publish_error(self.name(), false)),
            }
        })
    }

    fn max_message_bytes(&self) -> Option<usize> {
        self.max_message_bytes
    }
}
