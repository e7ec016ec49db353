//! Handles several messages in one call. The subscription needs `batch = { size = 100 }`.
//!
//! ```
//! use pumphouse_sdk::{Failure, Message, Outcome, OutgoingMessage, publish};
//!
//! pumphouse_sdk::batch_handler!(handle_batch);
//!
//! fn handle_batch(messages: &[Message]) -> Result<Outcome, Failure> {
//!     for message in messages {
//!         publish("audit", OutgoingMessage::new(message.body_str()?).caused_by(message))?;
//!     }
//!     Ok(Outcome::ack()) // or a `Vec`, with an outcome for each message
//! }
//! ```
//!
//! If the function fails or panics, it is called again with each message alone. That also happens
//! if it returns a single rejection for several messages, because the rejection is usually meant
//! for only one of them.

use std::fmt::Display;

use crate::{Failure, Outcome};

/// The types that a handler for batches may return: one [`Outcome`] for all messages, a `Vec` with
/// one for each, or a `Result` of either.
pub trait IntoOutcomes {
    /// Converts the value into what Pumphouse receives for this many messages: an outcome for each,
    /// or the text of an error.
    fn into_outcomes(self, messages: usize) -> Result<Vec<Outcome>, String>;
}

impl IntoOutcomes for Outcome {
    fn into_outcomes(self, messages: usize) -> Result<Vec<Outcome>, String> {
        match self {
            Self::Reject { description, .. } if messages > 1 => {
                Err(format!("the whole batch was rejected: {description}"))
            }
            outcome => Ok(vec![outcome; messages]),
        }
    }
}

impl IntoOutcomes for Vec<Outcome> {
    fn into_outcomes(self, messages: usize) -> Result<Vec<Outcome>, String> {
        if self.len() == messages {
            return Ok(self);
        }
        Err(format!(
            "the handler returned a list of the length {} instead of {messages}",
            self.len()
        ))
    }
}

impl<T: IntoOutcomes> IntoOutcomes for Result<T, Failure> {
    fn into_outcomes(self, messages: usize) -> Result<Vec<Outcome>, String> {
        match self {
            Ok(answer) => answer.into_outcomes(messages),
            Err(Failure::Error(text)) => Err(text),
            Err(Failure::Reject { reason, description }) => {
                Outcome::Reject { reason, description }.into_outcomes(messages)
            }
        }
    }
}

/// A handler may also return any other error. Unlike a `Failure`, that has no file and line.
impl<T: IntoOutcomes, E: Display> IntoOutcomes for Result<T, E> {
    fn into_outcomes(self, messages: usize) -> Result<Vec<Outcome>, String> {
        self.map_err(|error| format!("{error:#}"))?.into_outcomes(messages)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_single_rejection_counts_only_for_a_single_message() {
        let answer = || Err::<Outcome, _>(Failure::unacceptable("no"));
        assert_eq!(answer().into_outcomes(1), Ok(vec![Outcome::unacceptable("no")]));
        assert_eq!(answer().into_outcomes(2), Err("the whole batch was rejected: no".into()));
        assert_eq!(Outcome::defer().into_outcomes(2), Ok(vec![Outcome::defer(); 2]));
    }
}
