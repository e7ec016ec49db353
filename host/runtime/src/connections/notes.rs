//! What a broker's answer about a source or a destination means for an operator.

use pumphouse_broker_common::{
    Difference, Endpoint, OpenError, Provision, ProvisionError, Warning,
};
use pumphouse_contract::Finding;

/// When the host checks a source or a destination. The same answer can mean different things: a
/// missing queue may still be created before the start, but was deleted if it is missing later.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum CheckTime {
    /// Before a host starts, in `check --connect`.
    BeforeStart,
    /// After the subscription has opened its source and destinations.
    AfterStart,
}

/// One thing to know about a source or a destination.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord)]
pub struct Note {
    /// How serious it is.
    pub kind: NoteKind,
    /// One line, with the remedy if there is one. It may quote the broker.
    pub text: String,
}

/// The kinds of notes, the most serious first.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub enum NoteKind {
    /// The subscription can't work until an operator acts.
    Error,
    /// The broker didn't answer.
    Unreachable,
    /// A setting can drop, hide, reorder or refuse messages.
    Warning,
    /// The host can't see a setting.
    Unverified,
    /// The resource is missing, and the start will create it.
    WillCreate,
}

impl NoteKind {
    /// The name in the output of `check --connect`.
    #[must_use]
    pub fn label(self) -> &'static str {
        match self {
            Self::Error => "error",
            Self::Unreachable => "unreachable",
            Self::Warning => "warning",
            Self::Unverified => "unverified",
            Self::WillCreate => "will-create",
        }
    }

    pub(super) fn with(self, text: impl Into<String>) -> Note {
        Note { kind: self, text: text.into() }
    }
}

impl Note {
    pub(super) fn from_warnings(
        warnings: &[Warning],
        endpoint: &Endpoint,
        when: CheckTime,
    ) -> Vec<Self> {
        let to_note = |warning: &Warning| {
            let kind = match warning {
                Warning::Denied(_) if when == CheckTime::BeforeStart => NoteKind::Error,
                Warning::Setting(_) | Warning::Denied(_) => NoteKind::Warning,
                Warning::Unverified(_) => NoteKind::Unverified,
            };
            kind.with(endpoint.connection.prefix_problem(warning.to_string()))
        };
        warnings.iter().map(to_note).collect()
    }

    pub(super) fn from_error(
        error: ProvisionError,
        endpoint: &Endpoint,
        when: CheckTime,
    ) -> Vec<Self> {
        let note =
            |(kind, text): (NoteKind, _)| kind.with(endpoint.connection.prefix_problem(text));
        let is_assumed = endpoint.provision == Provision::Assume;

        let kind = match error {
            ProvisionError::Differs { differences, .. } => {
                let notes = differences.into_iter().map(|it| classify(it, endpoint, when));
                return notes.map(note).collect();
            }
            ProvisionError::Unavailable { .. } => NoteKind::Unreachable,
            // The broker has only refused to show the settings. Receiving and settling may work
            // without that request, so this isn't an error.
            ProvisionError::Denied { .. } | ProvisionError::Refused { .. }
                if when == CheckTime::AfterStart || is_assumed =>
            {
                NoteKind::Unverified
            }
            _ => NoteKind::Error,
        };
        vec![note((kind, error.to_string()))]
    }
}

/// With `provision = "create"`, a missing resource is no error before the start, because the host
/// will create it. If it is missing after the start, somebody has deleted it.
fn classify(difference: Difference, endpoint: &Endpoint, when: CheckTime) -> (NoteKind, String) {
    match (difference, when) {
        (missing @ Difference::Missing(_), _) if endpoint.provision != Provision::Create => {
            (NoteKind::Error, missing.to_string())
        }
        (Difference::Missing(resource), CheckTime::BeforeStart) => (NoteKind::WillCreate, resource),
        (Difference::Missing(resource), CheckTime::AfterStart) => {
            (NoteKind::Error, Difference::Deleted(resource).to_string())
        }
        (other, _) => (NoteKind::Error, format!("{}: {other}", endpoint.short_name)),
    }
}

impl From<OpenError> for Note {
    fn from(error: OpenError) -> Self {
        let kind = if error.is_retryable { NoteKind::Unreachable } else { NoteKind::Error };
        kind.with(error.message)
    }
}

impl From<&Finding> for Note {
    fn from(finding: &Finding) -> Self {
        NoteKind::Warning.with(format!("{} ({})", finding.text, finding.rule))
    }
}

#[cfg(test)]
mod tests {
    use std::sync::Arc;

    use pumphouse_broker_common::{BrokerInfo, CallError, ConnectionConfig, ErrorKind, Section};

    use super::CheckTime::{AfterStart, BeforeStart};
    use super::NoteKind::{Error, Unreachable, Unverified, WillCreate};
    use super::Provision::{Assume, Create, Validate};
    use super::*;

    #[test]
    fn the_meaning_of_an_error_depends_on_provision_and_on_the_time_of_the_check() {
        let failed = |kind| CallError::<()>::new(kind, "why").into_provision_error("dead", "Get");
        let (denied, throttled) = (failed(ErrorKind::Denied), failed(ErrorKind::Throttled));
        let missing = ProvisionError::missing("queue", "dead");

        for (error, provision, when, kind, end) in [
            (&missing, Create, BeforeStart, WillCreate, "queue dead"),
            (&missing, Create, AfterStart, Error, "create it, or restart the host"),
            (&missing, Validate, BeforeStart, Error, "set provision = \"create\""),
            (&missing, Assume, BeforeStart, Error, "set provision = \"create\""),
            (&denied, Validate, BeforeStart, Error, "why"),
            (&denied, Assume, BeforeStart, Unverified, "why"),
            (&denied, Validate, AfterStart, Unverified, "why"),
            (&throttled, Validate, AfterStart, Unreachable, "why"),
        ] {
            let connection = Arc::new(ConnectionConfig {
                broker: BrokerInfo::new("acme"),
                name: Some("us".to_owned()),
                provision,
                section: Section::default(),
            });
            let endpoint = Endpoint::new(&connection, "dead");
            let note = Note::from_error(error.clone(), &endpoint, when).remove(0);
            assert_eq!(note.kind, kind, "{error} with {provision} in {when:?}");
            assert!(
                note.text.starts_with("connection us: ") && note.text.ends_with(end),
                "{note:?}"
            );
        }
    }
}
