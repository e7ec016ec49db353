//! The answers that a handler can give.

use std::fmt::Display;
use std::panic::Location;
use std::time::Duration;

/// The handler's answer.
#[derive(Clone, Debug, PartialEq, Eq)]
#[must_use]
pub enum Outcome {
    /// Success: the message is removed.
    Ack,

    /// Try again later: after this delay, or after the subscription's `retry` delay.
    ///
    /// If the broker can't delay the message that long, it comes back earlier. When the message has
    /// used up its `max_deliveries`, it goes to `dead_letter` instead.
    Defer(Option<Duration>),

    /// Give up: the message moves to another destination, which depends on the reason.
    Reject {
        /// Decides where the message goes.
        reason: Reason,
        /// An explanation for the person who looks at the rejected message.
        description: String,
    },
}

/// Why a message is rejected.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub enum Reason {
    /// The message is invalid. It goes to the subscription's `invalid_message`, or to `dead_letter`
    /// if that isn't set.
    Unacceptable,

    /// Handling the message failed and another try won't help. It goes to `dead_letter`.
    DeliveryError,

    /// No reason. It goes to `dead_letter`.
    None,
}

impl Outcome {
    /// Success: the message is removed.
    pub fn ack() -> Self {
        Self::Ack
    }

    /// Try again after the subscription's `retry` delay.
    pub fn defer() -> Self {
        Self::Defer(None)
    }

    /// Try again after this delay.
    pub fn defer_for(delay: Duration) -> Self {
        Self::Defer(Some(delay))
    }

    /// Give up.
    pub fn reject(reason: Reason, description: impl Display) -> Self {
        Self::Reject { reason, description: description.to_string() }
    }

    /// Give up because the message is invalid.
    pub fn unacceptable(description: impl Display) -> Self {
        Self::reject(Reason::Unacceptable, description)
    }

    /// Give up because handling the message failed and another try won't help.
    pub fn delivery_error(description: impl Display) -> Self {
        Self::reject(Reason::DeliveryError, description)
    }
}

/// An error that decides what happens to the message.
///
/// `?` turns any other error into [`Failure::Error`], and adds the file and line of the `?`.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Failure {
    /// The handler failed. Pumphouse logs the text and tries the message again later, unless the
    /// subscription says `on_fault = "reject"`.
    Error(String),

    /// The message is rejected.
    Reject {
        /// Decides where the message goes.
        reason: Reason,
        /// An explanation for the person who looks at the rejected message.
        description: String,
    },
}

impl Failure {
    /// The message is invalid. For `map_err`.
    pub fn unacceptable(description: impl Display) -> Self {
        Self::Reject { reason: Reason::Unacceptable, description: description.to_string() }
    }

    /// Handling the message failed and another try won't help. For `map_err`.
    pub fn delivery_error(description: impl Display) -> Self {
        Self::Reject { reason: Reason::DeliveryError, description: description.to_string() }
    }
}

impl<E: Display> From<E> for Failure {
    #[track_caller]
    fn from(error: E) -> Self {
        let mut text = format!("{error:#}"); // `#` adds the causes of an anyhow error
        let caller = Location::caller();
        let end_of_line = text.find(['\r', '\n']).unwrap_or(text.len());
        text.insert_str(end_of_line, &format!(" ({}:{})", caller.file(), caller.line()));
        Self::Error(text)
    }
}

/// The types that a handler may return: [`Outcome`], or a `Result` of it.
pub trait IntoOutcome {
    /// Converts the value into what Pumphouse receives: an outcome, or the text of an error.
    fn into_outcome(self) -> Result<Outcome, String>;
}

impl IntoOutcome for Outcome {
    fn into_outcome(self) -> Result<Outcome, String> {
        Ok(self)
    }
}

impl IntoOutcome for Result<Outcome, Failure> {
    fn into_outcome(self) -> Result<Outcome, String> {
        self.or_else(|failure| match failure {
            Failure::Reject { reason, description } => Ok(Outcome::Reject { reason, description }),
            Failure::Error(text) => Err(text),
        })
    }
}

/// A handler may also return any other error. Unlike a `Failure`, that has no file and line.
impl<E: Display> IntoOutcome for Result<Outcome, E> {
    fn into_outcome(self) -> Result<Outcome, String> {
        self.map_err(|error| format!("{error:#}"))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_question_mark_adds_its_place_to_the_first_line() {
        let handle = || -> Result<Outcome, Failure> { Err("boom\nmore")? };
        let expected = format!("boom ({}:{})\nmore", file!(), line!() - 1);
        assert_eq!(handle().into_outcome(), Err(expected));
    }

    #[test]
    fn an_error_of_another_type_keeps_its_text() {
        let boxed: Box<dyn std::error::Error> = "boxed".into();
        assert_eq!(Err(boxed).into_outcome(), Err("boxed".into()));
    }

    #[test]
    fn a_failure_that_rejects_is_an_outcome() {
        let failure = Failure::unacceptable("no number");
        assert_eq!(Err(failure).into_outcome(), Ok(Outcome::unacceptable("no number")));
        let failure = Failure::delivery_error("gone");
        assert_eq!(Err(failure).into_outcome(), Ok(Outcome::delivery_error("gone")));
    }
}
