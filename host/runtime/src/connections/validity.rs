//! The result of checking a source or a destination again.

use std::collections::HashMap;
use std::sync::Arc;

use parking_lot::Mutex;
use pumphouse_broker_common::{ConnectionConfig, Difference, Provision, ProvisionError};
use pumphouse_config::Endpoint;
use tokio::time::Instant;

/// The result of a check. A worse result is greater.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum Validity {
    /// Nothing is wrong, as far as the host may look.
    Valid,
    /// The broker didn't answer.
    Unknown,
    /// Something differs from the configuration.
    Invalid(String),
}

impl Validity {
    pub(super) fn new(
        result: Result<(), ProvisionError>,
        provision: Provision,
        connection: &ConnectionConfig,
    ) -> Self {
        let mut error = match result {
            // Receiving and settling report the permissions that they lack.
            Ok(()) | Err(ProvisionError::Denied { .. }) => return Self::Valid,
            Err(ProvisionError::Unavailable { .. } | ProvisionError::Refused { .. }) => {
                return Self::Unknown;
            }
            Err(error) => error,
        };

        if provision == Provision::Create
            && let ProvisionError::Differs { differences, .. } = &mut error
        {
            for difference in differences {
                if let Difference::Missing(resource) = difference {
                    *difference = Difference::Deleted(resource.clone());
                }
            }
        }
        Self::Invalid(connection.prefix_problem(error.to_string()))
    }
}

type LastResult = tokio::sync::Mutex<Option<(Instant, Validity)>>;

/// The last result of each destination, so that the broker isn't asked for each of its
/// subscriptions.
#[derive(Default)]
pub(super) struct SinkResults(Mutex<HashMap<Endpoint, Arc<LastResult>>>);

impl SinkResults {
    pub(super) fn of(&self, sink: &Endpoint) -> Arc<LastResult> {
        let mut results = self.0.lock();
        results.entry(sink.clone()).or_default().clone()
    }
}

#[cfg(test)]
mod tests {
    use pumphouse_broker_common::{BrokerInfo, CallError, ErrorKind, Section};

    use super::*;

    #[test]
    fn only_a_difference_is_a_problem() {
        let connection = ConnectionConfig {
            broker: BrokerInfo::new("acme"),
            name: Some("us".to_owned()),
            provision: Provision::Create,
            section: Section::default(),
        };
        let failed = |kind| {
            let error = CallError::<()>::new(kind, "why").into_provision_error("orders", "Get");
            Validity::new(Err(error), Provision::Validate, &connection)
        };
        assert_eq!(failed(ErrorKind::Denied), Validity::Valid);
        assert_eq!(failed(ErrorKind::Throttled), Validity::Unknown);

        let missing = Err(ProvisionError::missing("queue", "dead"));
        let missing = Validity::new(missing, Provision::Create, &connection);
        let Validity::Invalid(problem) = missing.max(Validity::Unknown) else {
            panic!("no problem")
        };
        assert!(problem.starts_with("connection us: "), "{problem}");
        assert!(
            problem.ends_with("queue dead does not exist: create it, or restart the host"),
            "{problem}"
        );
    }
}
