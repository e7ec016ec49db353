//! A row of the table: a guest, its limits and grants, and the expected result.

use std::path::PathBuf;
use std::time::Duration;

use anyhow::Result;
use pumphouse_contract::{FaultKind, Outgoing};
use pumphouse_sandbox::{Grants, Limits};

/// The deadline of guests that are expected to exceed it.
pub(crate) const SHORT: Duration = Duration::from_secs(1);

pub(crate) struct Row {
    /// The name of the row and of its trial.
    pub(crate) name: &'static str,
    /// A description for the table.
    pub(crate) does: &'static str,
    /// All components must have the same result. Calls are measured with the first one.
    pub(crate) components: fn() -> Result<Vec<Component>>,
    pub(crate) limits: Limits,
    pub(crate) grants: Grants,
    /// The message that makes the guest misbehave.
    pub(crate) message: Box<dyn Fn() -> Outgoing + Send + Sync>,
    pub(crate) expected: Expected,
    /// How the handler gets to a message that succeeds.
    pub(crate) next: Next,
}

pub(crate) enum Component {
    /// The path of a component that `cargo xtask guests` built.
    Built(PathBuf),
    /// The bytes of a component that this suite generated.
    Made(Vec<u8>),
}

/// The expected result.
pub(crate) enum Expected {
    /// The call ends with this fault.
    Fault(FaultKind),
    /// The host refuses to deploy it, with an error that contains these words.
    Refused(&'static [&'static str]),
    /// The guest answers without having gained anything. Contains the table's text and the expected answer.
    Harmless(&'static str, Answer),
    /// The host may deploy or refuse it.
    Either,
    /// The row has its own test. Contains the table's text and the test.
    Own(&'static str, Own),
}

/// The expected answer of a harmless guest.
#[derive(Clone, Copy)]
pub(crate) enum Answer {
    Ack,
    /// It rejects with a description that passes this check.
    Says(fn(&str) -> bool),
}

/// A row with its own test.
#[derive(Clone, Copy)]
pub(crate) enum Own {
    PoisonedCache,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Next {
    /// The guest behaves well on the next message.
    Message,
    /// The guest never behaves well, so the test replaces it with an honest version.
    Swap,
}

impl Row {
    /// Creates a row with default limits, no grants, and a deadline that the guest never reaches.
    pub(crate) fn new(
        name: &'static str,
        does: &'static str,
        components: fn() -> Result<Vec<Component>>,
        expected: Expected,
    ) -> Self {
        let limits = Limits { deadline: Duration::from_secs(60), ..Limits::default() };
        Self {
            name,
            does,
            components,
            limits,
            grants: Grants::default(),
            message: Box::new(|| body("bad")),
            expected,
            next: Next::Message,
        }
    }

    /// Sets a short deadline, for guests that are expected to exceed it.
    pub(crate) fn short(mut self) -> Self {
        self.limits.deadline = SHORT;
        self
    }

    pub(crate) fn limited(mut self, limits: impl FnOnce(&mut Limits)) -> Self {
        limits(&mut self.limits);
        self
    }

    pub(crate) fn logging(mut self) -> Self {
        self.grants.logging = true;
        self
    }

    pub(crate) fn granted(mut self, grants: impl FnOnce(&mut Grants)) -> Self {
        grants(&mut self.grants);
        self
    }

    pub(crate) fn swapped(mut self) -> Self {
        self.next = Next::Swap;
        self
    }

    pub(crate) fn with(mut self, message: impl Fn() -> Outgoing + Send + Sync + 'static) -> Self {
        self.message = Box::new(message);
        self
    }
}

pub(crate) fn body(text: &str) -> Outgoing {
    Outgoing { body: text.to_owned().into(), ..Outgoing::default() }
}
