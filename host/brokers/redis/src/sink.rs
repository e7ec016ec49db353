//! Publishes messages to a stream.
//!
//! Each message is one `XADD`. Concurrent ones share packets, because the connection doesn't wait
//! for an answer before it sends the next command.

use std::sync::Arc;

use pumphouse_broker_common::{ErrorKind, Provision};
use pumphouse_contract::ports::{BoxFuture, Depth, HeaderTypes, PublishError, Sink};
use pumphouse_contract::{Outgoing, TextError};
use redis::cmd;

use crate::client::CallError;
use crate::scripts::DEPTH;
use crate::server::Server;
use crate::settings::Stream;
use crate::source::CAPABILITIES;
use crate::wire::{self, Limits};

/// The status with which a full server refuses a write.
const OUT_OF_MEMORY: &str = "OOM";

pub(crate) struct StreamSink {
    pub(crate) server: Arc<Server>,
    pub(crate) stream: Stream,
    pub(crate) provision: Provision,
}

impl StreamSink {
    async fn add(&self, message: &Outgoing) -> Result<String, CallError> {
        let fields = wire::encode(message, &self.stream);
        let fields = fields.map_err(|text| CallError::new(ErrorKind::Refused, text))?;

        let mut command = cmd("XADD");
        command.arg(&self.stream.name);
        // With `create`, XADD restores a stream that a restart of the server has lost.
        if self.provision != Provision::Create {
            command.arg("NOMKSTREAM");
        }
        command.arg("*");
        for (name, value) in fields {
            command.arg(&*name).arg(&*value);
        }

        let client = &self.server.client;
        let id: Option<String> = client.query(&command, client.timeouts.publish).await?;
        id.ok_or_else(|| CallError::new(ErrorKind::Missing, "no such stream"))
    }

    async fn read_depth(&self) -> Result<Depth, CallError> {
        let mut script = DEPTH.key(&self.stream.name);
        script.arg(self.stream.group()).arg(self.stream.starts_at_end());
        let client = &self.server.client;
        let (messages, available, oldest_id): (Option<u64>, Option<u64>, Option<String>) =
            client.run(&script, client.timeouts.admin).await?;

        let now = self.server.clock.wall();
        let oldest = oldest_id.and_then(|id| wire::time_in_id(&id, now));
        Ok(Depth { messages, available, oldest_age: oldest.map(|time| now.since(time)) })
    }
}

impl Sink for StreamSink {
    fn name(&self) -> &str {
        &self.stream.name
    }

    fn system(&self) -> &'static str {
        CAPABILITIES.system
    }

    fn header_types(&self) -> HeaderTypes {
        HeaderTypes::Bytes
    }

    fn publish(&self, message: Outgoing) -> BoxFuture<'_, Result<String, PublishError>> {
        Box::pin(async move {
            self.add(&message).await.map_err(|error| match error.status.as_deref() {
                Some(OUT_OF_MEMORY) => PublishError::Full(self.name().to_owned(), error.text),
                // Redis never refuses an entry for its content, so treat a refusal by the server as
                // an outage, and don't blame the message.
                _ => error
                    .refused_only_if(|_| false)
                    .into_publish_error(self.name(), message.rejection.is_some()),
            })
        })
    }

    fn check(&self, message: &Outgoing) -> Result<(), TextError> {
        wire::encode(message, &self.stream).map(drop)
    }

    fn depth(&self) -> BoxFuture<'_, Result<Depth, PublishError>> {
        Box::pin(async {
            self.read_depth().await.map_err(|error| match error.kind {
                // Report a missing permission as a refusal, so that the host warns about it.
                // `into_publish_error` would report it as an outage.
                ErrorKind::Denied => PublishError::Refused(self.name().to_owned(), error.text),
                _ => error.into_publish_error(self.name(), false),
            })
        })
    }

    fn max_message_bytes(&self) -> Option<usize> {
        Some(Limits::of(&self.stream).bytes)
    }
}
