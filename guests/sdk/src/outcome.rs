//! The answers that a handler can give.

use std::fmt::Display;
use std::time::Duration;

/// The handler's answer.
#[derive(Clone, Debug, PartialEq, Eq)]
#[must_use]
pub enum Outcome {
    /// Success: the message is removed.
    Ack,

    /// Try again later: after this delay, or after the subscription's `retry` delay.
    ///
    /// If the broker can't delay the message that long, it comes back earlier. When the message has used up its
    /// `max_deliveries`, it goes to `dead_letter` instead.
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
    /// The message is invalid. It goes to `invalid_message`, or to `dead_letter` if there is none.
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
/// `?` turns any other error into [`Failure::Defer`].
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Failure {
    /// A temporary problem: the text is printed to standard error, and the message is tried again after the
    /// subscription's `retry` delay.
    Defer(String),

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
    fn from(error: E) -> Self {
        Self::Defer(format!("{error:#}")) // `#` adds the causes of an anyhow error
    }
}

/// The types that a handler may return: [`Outcome`], or a `Result` of it.
pub trait IntoOutcome {
    /// Converts the value into an answer.
    fn into_outcome(self) -> Outcome;
}

impl IntoOutcome for Outcome {
    fn into_outcome(self) -> Outcome {
        self
    }
}

impl<E: Into<Failure>> IntoOutcome for Result<Outcome, E> {
    fn into_outcome(self) -> Outcome {
        match self.map_err(Into::into) {
            Ok(outcome) => outcome,
            Err(Failure::Reject { reason, description }) => Outcome::Reject { reason, description },
            Err(Failure::Defer(text)) => {
                eprintln!("deferred: {text}");
                Outcome::defer()
            }
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn outcome_of(result: impl IntoOutcome) -> Outcome {
        result.into_outcome()
    }

    #[test]
    fn an_outcome_stays_what_it_is() {
        assert_eq!(outcome_of(Outcome::ack()), Outcome::Ack);
        assert_eq!(outcome_of(Ok::<_, Failure>(Outcome::defer())), Outcome::Defer(None));
    }

    #[test]
    fn any_error_is_a_deferral_with_the_subscriptions_backoff() {
        let parse = "x".parse::<u8>().map(|_| Outcome::ack());
        assert_eq!(outcome_of(parse), Outcome::Defer(None));
        assert_eq!(outcome_of(Err::<Outcome, _>("text")), Outcome::Defer(None));
        let boxed: Box<dyn std::error::Error> = "boxed".into();
        assert_eq!(outcome_of(Err::<Outcome, _>(boxed)), Outcome::Defer(None));
    }

    #[test]
    fn a_failure_that_rejects_is_never_a_deferral() {
        let failure = Failure::unacceptable("no number");
        assert_eq!(outcome_of(Err(failure)), Outcome::unacceptable("no number"));
        let failure = Failure::delivery_error("gone");
        assert_eq!(outcome_of(Err(failure)), Outcome::delivery_error("gone"));
    }

    #[test]
    fn the_question_mark_keeps_the_three_failures_distinct() {
        fn handle(text: &str) -> Result<Outcome, Failure> {
            let seconds: u64 = text.parse().map_err(Failure::unacceptable)?;
            let factor: u64 = if seconds == 1 { "not a number".parse()? } else { 1 };
            Ok(Outcome::defer_for(Duration::from_secs(seconds * factor)))
        }
        assert!(matches!(
            outcome_of(handle("x")),
            Outcome::Reject { reason: Reason::Unacceptable, .. }
        ));
        assert_eq!(outcome_of(handle("1")), Outcome::Defer(None));
        assert_eq!(outcome_of(handle("2")), Outcome::Defer(Some(Duration::from_secs(2))));
    }
}
