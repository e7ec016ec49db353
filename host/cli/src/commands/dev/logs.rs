//! Shows the handler's log lines as it writes them, and the host's warnings.

use std::fmt::{self, Write as _};

use anyhow::Result;
use tracing::field::{Field, Visit};
use tracing::{Event, Level, Subscriber};
use tracing_subscriber::Layer;
use tracing_subscriber::filter::{LevelFilter, Targets};
use tracing_subscriber::layer::{Context, SubscriberExt};
use tracing_subscriber::util::SubscriberInitExt;

use super::screen;

const GUEST: &str = "pumphouse::handler";

pub(super) fn init() -> Result<()> {
    let filter = Targets::new()
        .with_default(Level::WARN)
        .with_target(GUEST, Level::DEBUG)
        // The pump logs the outcomes of deliveries, which `dev` already shows.
        .with_target("pumphouse_pump", LevelFilter::OFF);
    Ok(tracing_subscriber::registry().with(ToScreen).with(filter).try_init()?)
}

struct ToScreen;

impl<S: Subscriber> Layer<S> for ToScreen {
    fn on_event(&self, event: &Event<'_>, _: Context<'_, S>) {
        let mut fields = Fields::default();
        event.record(&mut fields);

        let metadata = event.metadata();
        match fields.text {
            Some(text) if metadata.target() == GUEST => screen::log(*metadata.level(), &text),
            _ => screen::log(*metadata.level(), &format!("pumphouse:{}", fields.others)),
        }
    }
}

#[derive(Default)]
struct Fields {
    /// The text of a handler's line.
    text: Option<String>,
    others: String,
}

impl Visit for Fields {
    fn record_str(&mut self, field: &Field, value: &str) {
        match field.name() {
            "text" => self.text = Some(value.to_owned()),
            _ => self.record_debug(field, &value),
        }
    }

    fn record_debug(&mut self, field: &Field, value: &dyn fmt::Debug) {
        // Writing to a string can't fail.
        let _ = match field.name() {
            "message" => write!(self.others, " {value:?}"),
            "handler" => Ok(()), // there is only one
            name => write!(self.others, " {name}={value:?}"),
        };
    }
}
