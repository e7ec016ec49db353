//! Lets a handler add messages to the outbox of its call.

use std::time::Duration;

use pumphouse_contract::Outgoing;
use pumphouse_contract::ports::OutboxError;
use wasmtime::component::HasSelf;

use super::{Capability, Versions, WIT_VERSION};
use crate::guest::Guest;
use crate::guest::bindings::pumphouse::handler::publisher::{self, OutgoingMessage};

pub(super) const CAPABILITY: Capability = Capability {
    names: &["pumphouse:handler/publisher"],
    versions: Versions::Release(WIT_VERSION),
    grant: Some("publish"),
    link: |linker| publisher::add_to_linker::<_, HasSelf<_>>(linker, Guest::count_host_call),
};

const NOT_GRANTED: &str =
    "the handler may not publish; add `grants.publish.NAME` to its configuration";

impl publisher::Host for Guest {
    fn publish(
        &mut self,
        destination: String,
        message: OutgoingMessage,
    ) -> wasmtime::Result<Result<(), String>> {
        if let Some(when) = self.without_message {
            return Ok(Err(format!("nothing can be published {when}")));
        }
        let Some(outbox) = &self.invocation.effects.outbox else {
            self.log.warn_missing_grant(NOT_GRANTED);
            return Ok(Err(NOT_GRANTED.to_owned()));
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
        let result = outbox.add(&destination, message);
        if let Err(OutboxError::NotGranted(_)) = result {
            let problem =
                format!("a destination is not granted; add `grants.publish.{destination}`");
            self.log.warn_missing_grant(&problem);
        }
        Ok(result.map_err(|error| error.to_string()))
    }
}
