//! Converts between the generated bindings and the SDK's types. Not a public API: only the
//! `handler!` macro uses it.

#![allow(missing_docs, unreachable_pub)]

use std::time::{Duration, SystemTime};

use crate::{Reason, log::Level};

#[allow(unsafe_code, clippy::all, clippy::restriction)]
pub mod bindings {
    wit_bindgen::generate!({
        path: "wit",
        world: "handler",
        generate_all,
        pub_export_macro: true,
        export_macro_name: "export_handler",
        runtime_path: "::pumphouse_sdk::wit::runtime",
    });
}

pub use bindings::export_handler as export;
pub use bindings::exports::pumphouse::handler::incoming_handler::Guest;
pub use bindings::pumphouse::handler::types::{Message, Outcome};
pub use wit_bindgen::rt as runtime;

use bindings::pumphouse::handler::types::{Rejection, RejectionReason};
use bindings::pumphouse::handler::{http, publisher};
use bindings::wasi::{config::store, logging::logging};

pub type Answer = Result<Outcome, String>;

impl From<Message> for crate::Message {
    fn from(message: Message) -> Self {
        Self {
            id: message.id,
            source: message.source,
            delivery_count: message.delivery_count,
            headers: message.headers,
            content_type: message.content_type,
            ordering_key: message.ordering_key,
            published_at: message.published_at.and_then(time),
            body: message.body,
        }
    }
}

fn time(millis: u64) -> Option<SystemTime> {
    SystemTime::UNIX_EPOCH.checked_add(Duration::from_millis(millis))
}

impl From<crate::Outcome> for Outcome {
    fn from(outcome: crate::Outcome) -> Self {
        match outcome {
            crate::Outcome::Ack => Self::Ack,
            crate::Outcome::Defer(delay) => Self::Defer(delay.map(millis)),
            crate::Outcome::Reject { reason, description } => {
                Self::Reject(Rejection { reason: reason.into(), description })
            }
        }
    }
}

/// Rounds up, so that a message never comes back too early.
fn millis(delay: Duration) -> u64 {
    delay.as_nanos().div_ceil(1_000_000).try_into().unwrap_or(u64::MAX)
}

impl From<Reason> for RejectionReason {
    fn from(reason: Reason) -> Self {
        match reason {
            Reason::Unacceptable => Self::Unacceptable,
            Reason::DeliveryError => Self::DeliveryError,
            Reason::None => Self::None,
        }
    }
}

pub(crate) fn log(level: Level, context: &str, text: &str) {
    let level = match level {
        Level::Trace => logging::Level::Trace,
        Level::Debug => logging::Level::Debug,
        Level::Info => logging::Level::Info,
        Level::Warn => logging::Level::Warn,
        Level::Error => logging::Level::Error,
        Level::Critical => logging::Level::Critical,
    };
    logging::log(level, context, text);
}

pub(crate) fn fetch(request: crate::Request) -> Result<crate::Response, String> {
    let crate::Request { method, url, headers, body } = request;
    let response = http::fetch(&http::Request { method, url, headers, body })?;
    Ok(crate::Response { status: response.status, headers: response.headers, body: response.body })
}

pub(crate) fn publish(destination: &str, message: crate::OutgoingMessage) -> Result<(), String> {
    let crate::OutgoingMessage { body, headers, content_type, ordering_key, delay } = message;
    let delay = delay.map(millis);
    let message = publisher::OutgoingMessage { body, headers, content_type, ordering_key, delay };
    publisher::publish(destination, &message)
}

pub(crate) fn hold(time: Duration) {
    bindings::pumphouse::handler::subscription::hold(millis(time));
}

pub(crate) use bindings::pumphouse::handler::secrets;

pub(crate) mod sql {
    use std::sync::Arc;

    use super::bindings::pumphouse::handler::sql;
    use crate::sql::{Error, Row, Value};

    pub(crate) fn query(statement: &str, parameters: Vec<Value>) -> Result<(Vec<Row>, u64), Error> {
        let parameters: Vec<_> = parameters.into_iter().map(parameter).collect();
        let result = sql::query(statement, &parameters).map_err(error)?;

        let columns: Arc<[String]> = result.columns.into_iter().map(|column| column.name).collect();
        let rows = result.rows.into_iter().map(|values| Row { columns: columns.clone(), values });
        Ok((rows.collect(), result.row_count))
    }

    fn parameter(value: Value) -> sql::Parameter {
        sql::Parameter { type_oid: value.type_oid(), value: value.into_text() }
    }

    fn error(error: sql::QueryError) -> Error {
        let sql::QueryError { code, message, detail, hint, constraint } = error;
        Error { code, message, detail, hint, constraint }
    }
}

pub(crate) mod config {
    use super::store;
    use crate::config::Error;

    pub(crate) fn get(name: &str) -> Result<Option<String>, Error> {
        store::get(name).map_err(error)
    }

    pub(crate) fn all() -> Result<Vec<(String, String)>, Error> {
        store::get_all().map_err(error)
    }

    fn error(error: store::Error) -> Error {
        match error {
            store::Error::Upstream(text) => Error::Upstream(text),
            store::Error::Io(text) => Error::Io(text),
        }
    }
}
