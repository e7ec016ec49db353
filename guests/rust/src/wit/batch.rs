//! The generated bindings for batches, and the conversion of a batch's messages and outcomes. Not a
//! public API: outside the SDK, only the `batch_handler!` macro uses it.

use super::{Message, Outcome};

#[allow(unsafe_code, unused_imports, clippy::all, clippy::restriction)]
#[rustfmt::skip]
pub mod bindings;

pub use bindings::export_batch_handler as export;
pub use bindings::exports::pumphouse::batch::batch_handler::Guest;

pub type Answer = Result<Vec<Outcome>, String>;
type Function = fn(&[crate::Message]) -> Result<Vec<crate::Outcome>, String>;

pub fn call(function: Function, messages: Vec<Message>) -> Answer {
    // The host sends an empty batch only to ask whether the component takes batches.
    if messages.is_empty() {
        return Ok(Vec::new());
    }

    let convert =
        |(message, position): (Message, u32)| crate::Message { position, ..message.into() };
    let messages: Vec<_> = messages.into_iter().zip(0..).map(convert).collect();
    Ok(function(&messages)?.into_iter().map(Into::into).collect())
}

pub fn call_alone(function: Function, message: Message) -> super::Answer {
    call(function, vec![message])?.pop().ok_or_else(|| "the handler returned no outcome".to_owned())
}
