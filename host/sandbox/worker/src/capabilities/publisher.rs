//! Lets a handler publish messages. They go into an outbox, and the host sends them later.
//!
//! Each incoming message of the call has its own outbox. In a batch, the handler must therefore
//! name the incoming message that is the *cause* of each outgoing one.

use std::time::Duration;

use pumphouse_contract::Outgoing;
use pumphouse_contract::ports::OutboxError;
use wasmtime::component::{HasSelf, Linker};

use super::{Capability, Versions, WIT_VERSION};
use crate::guest::Guest;
use crate::guest::bindings::pumphouse::handler::publisher::{self, OutgoingMessage};

pub(super) const CAPABILITY: Capability = Capability {
    names: &["pumphouse:handler/publisher"],
    versions: Versions::Release(WIT_VERSION),
    grant: Some("publish"),
    link: |linker| publisher::add_to_linker::<_, HasSelf<_>>(linker, Guest::count_host_call),
};

pub(super) const FOR_BATCHES: Capability = Capability {
    names: &["pumphouse:batch/batch-publisher"],
    versions: Versions::Release("1.0.0"),
    grant: Some("publish"),
    link: link_for_batches,
};

/// The error for a handler that uses the plain `publish`, which names no cause, in a batch.
pub(crate) const MISSING_CAUSE: &str = "a message that is published in a batch must name the message that has caused it, as with \
    `causedBy` in JavaScript; see docs/guides/batches.md";

const NOT_GRANTED: &str =
    "the handler may not publish; add `grants.publish.NAME` to its configuration";

fn link_for_batches(linker: &mut Linker<Guest>) -> wasmtime::Result<()> {
    linker.instance("pumphouse:batch/batch-publisher@1.0.0")?.func_wrap_async(
        "publish",
        |mut store, (cause, destination, message): (u32, String, OutgoingMessage)| {
            Box::new(async move {
                let guest = store.data_mut().count_host_call();
                Ok((guest.add_to_outbox(cause.try_into()?, &destination, message).await,))
            })
        },
    )
}

impl publisher::Host for Guest {
    async fn publish(
        &mut self,
        destination: String,
        message: OutgoingMessage,
    ) -> wasmtime::Result<Result<(), String>> {
        if self.batch.size() > 1 {
            // The call fails even if the guest catches the error. The host then gives each of the
            // messages a separate call, in which the plain `publish` works.
            self.has_published_without_cause = true;
            return Ok(Err(MISSING_CAUSE.to_owned()));
        }
        Ok(self.add_to_outbox(0, &destination, message).await)
    }
}

impl Guest {
    /// Adds a message to the outbox of the incoming message at the position `cause` in the call's
    /// batch.
    async fn add_to_outbox(
        &mut self,
        cause: usize,
        destination: &str,
        message: OutgoingMessage,
    ) -> Result<(), String> {
        if let Some(when) = self.without_message {
            return Err(format!("nothing can be published {when}"));
        }
        let Some(invocation) = self.batch.get(cause) else {
            return Err(format!("the call has no message at the position {cause}"));
        };
        let Some(outbox) = &invocation.effects.outbox else {
            self.log.warn_missing_grant(NOT_GRANTED);
            return Err(NOT_GRANTED.to_owned());
        };

        self.bytes_written += message.body.len();
        let message = Outgoing {
            headers: message.headers.into_iter().collect(),
            content_type: message.content_type,
            ordering_key: message.ordering_key,
            delay: message.delay.filter(|delay| *delay > 0).map(Duration::from_millis),
            body: message.body.into(),
            ..Outgoing::default()
        };
        let result = outbox.add(destination, message).await;
        if let Err(OutboxError::NotGranted(_)) = result {
            let problem =
                format!("a destination is not granted; add `grants.publish.{destination}`");
            self.log.warn_missing_grant(&problem);
        }
        result.map_err(|error| error.to_string())
    }
}
