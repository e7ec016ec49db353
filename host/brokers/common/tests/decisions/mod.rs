//! Helpers for table-driven tests of how the host reacts to a setting at the broker: it works,
//! warns or refuses to start. The tests of several brokers include this file.

use std::path::Path;

use pumphouse_broker_common::{
    Broker, Brokers, Connection, Difference, Endpoint, ProvisionError, SinkInfo, SourceConfig,
    SourceInfo, Warning,
};

/// How the host reacts to a setting. `T` is the text of the warning or error. A test's expectation
/// needs to give only a part of that text.
#[derive(Debug, Clone, Copy)]
pub(crate) enum Decision<T = &'static str> {
    Warns(T),
    /// The host warns that it can't read the setting.
    Unverified(T),
    Refuses(T),
    /// A resource is missing, so the host refuses to start unless `provision` is `create`.
    Missing(T),
}

use Decision::{Missing, Refuses, Unverified, Warns};

/// Expects no warning and no error.
pub(crate) const WORKS: &[Decision] = &[];

/// The subject of a test: a subscription with a `dead_letter`, and its connection to the broker.
pub(crate) struct Subject {
    connection: Box<dyn Connection>,
    source: SourceConfig,
    sink: Endpoint,
}

impl Subject {
    pub(crate) fn new(
        broker: impl Broker + 'static,
        connection: impl Connection + 'static,
        section: &str,
        keys: &str,
    ) -> Self {
        let text = format!(
            "{section}\n[tenants.acme.handlers.orders]\ncomponent = 'orders.wasm'\n\
             [subscriptions.orders]\nhandler = 'acme/orders'\nmax_deliveries = 3\n{keys}"
        );
        let brokers = Brokers::new().with(pumphouse_embedded::EmbeddedBroker::default());
        let loaded =
            pumphouse_config::parse(&text, Path::new("pumphouse.toml"), &brokers.with(broker));
        let config = loaded.unwrap_or_else(|report| panic!("{report}")).config;
        let subscription = &config.subscriptions[0];
        let source = subscription.source.clone();
        let sink = subscription.dead_letter.as_ref().expect("a destination").endpoint.clone();
        Self { connection: Box::new(connection), source, sink }
    }

    /// Opens the source and the destination, as a start does.
    pub(crate) async fn open(&self) -> Result<SourceInfo, String> {
        let opened = self.connection.open_source(&self.source).await.map_err(|it| it.message)?;
        self.connection.open_sink(&self.sink).await.map_err(|it| it.message)?;
        Ok(opened.info)
    }

    pub(crate) async fn validate(&self) -> Result<(SourceInfo, SinkInfo), ProvisionError> {
        let source = self.connection.validate_source(&self.source).await?;
        Ok((source, self.connection.validate_sink(&self.sink).await?))
    }

    /// Checks the source and the destination, and asserts that the warnings or errors match
    /// `expected`. Also asserts that opening them, as a start does, has the same result. `row`
    /// names the case in a failure.
    pub(crate) async fn assert_decides(&self, row: &str, expected: &[Decision]) {
        let checked = self.validate().await;
        let info = checked.as_ref().map(|(source, _)| source).map_err(ToString::to_string);
        assert_eq!(format!("{info:?}"), format!("{:?}", self.open().await), "{row}");

        let found: Vec<_> = match checked {
            Ok((source, sink)) => {
                source.warnings.into_iter().chain(sink.warnings).map(from_warning).collect()
            }
            Err(ProvisionError::Differs { differences, .. }) => {
                differences.into_iter().map(from_difference).collect()
            }
            Err(error) => panic!("{row}: {error}"),
        };
        let fits = found.len() == expected.len() && found.iter().zip(expected).all(is_match);
        assert!(fits, "{row}: {found:#?}, expected {expected:?}");
    }
}

fn from_warning(warning: Warning) -> Decision<String> {
    match warning {
        Warning::Setting(text) | Warning::Denied(text) => Warns(text),
        Warning::Unverified(text) => Unverified(text),
    }
}

fn from_difference(difference: Difference) -> Decision<String> {
    match difference {
        Difference::Missing(text) => Missing(text),
        other => Refuses(other.to_string()),
    }
}

fn is_match(pair: (&Decision<String>, &Decision)) -> bool {
    match pair {
        (Warns(text), Warns(part))
        | (Unverified(text), Unverified(part))
        | (Refuses(text), Refuses(part))
        | (Missing(text), Missing(part)) => text.contains(part),
        _ => false,
    }
}
