//! Imitates a client that sends in the background. It keeps one log line in a buffer until the
//! instance's next call, or until the last call that the host makes before it stops the instance.

mod bindings;

use std::cell::Cell;

use pumphouse_sdk::log;

use bindings::exports::pumphouse::background::last_call;
use bindings::pumphouse::background::work;

thread_local! {
    static BUFFER: Cell<Option<String>> = const { Cell::new(None) };
}

/// Logs the text as `buffered`. The instance's next call logs it as `flushed`.
pub(crate) fn log_later(text: String) {
    log::line(log::Level::Info, "buffered", &text);
    BUFFER.set(Some(text));
    work::set_next_due(Some(0));
}

pub(crate) fn flush() {
    if let Some(text) = BUFFER.take() {
        log::line(log::Level::Info, "flushed", &text);
        work::set_next_due(None);
    }
}

struct LastCall;

impl last_call::Guest for LastCall {
    fn run(_time_limit: u32) -> Result<(), String> {
        flush();
        Ok(())
    }
}

bindings::export!(LastCall with_types_in bindings);
