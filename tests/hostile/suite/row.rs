//! Describes one attack: the guest, its limits and grants, and the expected result.

use std::path::PathBuf;
use std::time::Duration;

use anyhow::Result;
use pumphouse_contract::{FaultKind, Outgoing};
use pumphouse_sandbox::{Grants, Limits};

use crate::effects::Attack;

/// The deadline of guests that are expected to exceed it.
pub(crate) const SHORT_DEADLINE: Duration = Duration::from_secs(1);

pub(crate) struct Row {
    /// The name in the table.
    pub(crate) name: &'static str,
    /// A description for the table.
    pub(crate) description: &'static str,
    /// Creates the variants of the guest. All must have the same result. Only the first is used to
    /// measure calls.
    pub(crate) components: fn() -> Result<Vec<Component>>,
    pub(crate) limits: Limits,
    pub(crate) grants: Grants,
    /// The message that makes the guest misbehave.
    pub(crate) message: Box<dyn Fn() -> Outgoing + Send + Sync>,
    pub(crate) expected: Expected,
    /// A text that the fault's detail must contain.
    pub(crate) detail: &'static str,
    /// How the test gets the handler to succeed again after the attack.
    pub(crate) recovery: Recovery,
}

pub(crate) enum Component {
    /// The path of a component that `cargo xtask guests` built.
    Built(PathBuf),
    /// The bytes of a component that this suite generated.
    Generated(Vec<u8>),
}

/// The expected result.
pub(crate) enum Expected {
    /// The call ends with this fault.
    Fault(FaultKind),
    /// The call for a batch ends with this fault. Each of its messages then succeeds in a separate
    /// call.
    FailedBatch(FaultKind),
    /// The host refuses to deploy it, with an error that contains these words.
    Refused(&'static [&'static str]),
    /// The guest answers without having gained anything. The fields are the result's text in the
    /// table, and the expected answer.
    Harmless(&'static str, Answer),
    /// The host may deploy or refuse it.
    AcceptedOrRefused,
    /// The host notices that its cache was changed. This row has a separate test.
    Recompiled,
    /// The guest gains nothing from `grants.publish` or `grants.database`. The fields are the
    /// result's text in the table, and the steps of the attack.
    Contained(&'static str, Attack),
}

/// The expected answer of a harmless guest.
#[derive(Clone, Copy)]
pub(crate) enum Answer {
    Ack,
    /// The guest acknowledges. Its last call fails with an error that contains this text.
    AckAndFailedLastCall(&'static str),
    /// The guest rejects the message, with a description that passes this check.
    Rejects(fn(&str) -> bool),
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Recovery {
    /// The guest behaves well on the next message.
    Message,
    /// The guest never behaves well, so the test replaces it with an honest version.
    Swap,
}

impl Row {
    /// Creates a row with default limits, no grants, and a deadline that the guest never reaches.
    pub(crate) fn new(
        name: &'static str,
        description: &'static str,
        components: fn() -> Result<Vec<Component>>,
        expected: Expected,
    ) -> Self {
        let limits = Limits { deadline: Duration::from_secs(60), ..Limits::default() };
        Self {
            name,
            description,
            components,
            limits,
            grants: Grants::default(),
            message: Box::new(|| body("bad")),
            expected,
            detail: "",
            recovery: Recovery::Message,
        }
    }

    /// The name of the row's test. If it needs PostgreSQL, the prefix `postgres::` puts it into
    /// that group of `cargo xtask test`.
    pub(crate) fn trial_name(&self) -> String {
        match self.expected {
            Expected::Contained(_, Attack { role: Some(_), .. }) => {
                format!("postgres::{}", self.name)
            }
            _ => self.name.to_owned(),
        }
    }

    /// The name of the row's own tenant.
    pub(crate) fn tenant(&self) -> String {
        self.name.replace(' ', "-")
    }

    /// Sets a short deadline, for guests that are expected to exceed it.
    pub(crate) fn with_short_deadline(mut self) -> Self {
        self.limits.deadline = SHORT_DEADLINE;
        self
    }

    pub(crate) fn with_limits(mut self, limits: impl FnOnce(&mut Limits)) -> Self {
        limits(&mut self.limits);
        self
    }

    pub(crate) fn with_detail(mut self, detail: &'static str) -> Self {
        self.detail = detail;
        self
    }

    pub(crate) fn with_grants(mut self, grants: impl FnOnce(&mut Grants)) -> Self {
        grants(&mut self.grants);
        self
    }

    pub(crate) fn needs_swap(mut self) -> Self {
        self.recovery = Recovery::Swap;
        self
    }

    pub(crate) fn with_message(
        mut self,
        message: impl Fn() -> Outgoing + Send + Sync + 'static,
    ) -> Self {
        self.message = Box::new(message);
        self
    }
}

pub(crate) fn body(text: &str) -> Outgoing {
    Outgoing { body: text.to_owned().into(), ..Outgoing::default() }
}
