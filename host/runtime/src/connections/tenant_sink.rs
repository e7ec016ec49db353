//! Keeps a tenant on a plan from publishing a message in another tenant's name (M-5).

use std::sync::Arc;

use pumphouse_contract::ports::{BoxFuture, HeaderTypes, PublishError, Sink};
use pumphouse_contract::{Outgoing, TextError, text_error};

/// A destination that all tenants on a plan share.
pub(super) struct TenantSink {
    pub(super) sink: Arc<dyn Sink>,
    pub(super) tenant: String,
    /// The headers in which shared subscriptions look for a tenant's name.
    pub(super) headers: Vec<String>,
}

impl TenantSink {
    /// Sets each of the headers to the tenant's name, so that readers know who has sent it.
    fn sign(&self, mut message: Outgoing) -> Outgoing {
        for header in &self.headers {
            message.headers.retain(|name| !name.eq_ignore_ascii_case(header));
            message.headers.set(header.clone(), self.tenant.clone());
        }
        message
    }
}

impl Sink for TenantSink {
    fn name(&self) -> &str {
        self.sink.name()
    }

    fn system(&self) -> &'static str {
        self.sink.system()
    }

    fn header_types(&self) -> HeaderTypes {
        self.sink.header_types()
    }

    fn publish(&self, message: Outgoing) -> BoxFuture<'_, Result<String, PublishError>> {
        self.sink.publish(self.sign(message))
    }

    fn check(&self, message: &Outgoing) -> Result<(), TextError> {
        for (name, value) in message.headers.iter() {
            let names_tenant = self.headers.iter().any(|it| it.eq_ignore_ascii_case(name));
            if names_tenant && value.as_bytes() != self.tenant.as_bytes() {
                return Err(text_error!(
                    "the header {name} names another tenant; leave it out, and the host sets it"
                ));
            }
        }
        self.sink.check(&self.sign(message.clone()))
    }

    fn max_message_bytes(&self) -> Option<usize> {
        self.sink.max_message_bytes()
    }
}
