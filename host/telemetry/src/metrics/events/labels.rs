//! The labels that the metrics of a subscription share.

use crate::metrics::series::{Families, Scope, Timer};

/// The value of the label `destination` for messages that the broker's own dead-letter policy
/// moves.
pub(crate) const NATIVE: &str = "native";

/// The labels of a subscription's metrics.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Subscription<'a> {
    /// Its name.
    pub name: &'a str,
    /// The tenant of its handler.
    pub tenant: &'a str,
    /// Its handler: `tenant/name`, or `tenant/*` for the series that all its handlers share.
    pub handler: &'a str,
    /// OpenTelemetry's `messaging.system` for its source.
    pub system: &'a str,
    /// Its source, as configured.
    pub source: &'a str,
}

impl Subscription<'_> {
    pub(super) fn scope(self, families: &Families) -> Scope<'_> {
        let Self { name, tenant, handler, .. } = self;
        Scope::new(families).with([
            ("subscription", name),
            ("tenant", tenant),
            ("handler", handler),
        ])
    }

    /// Adds the labels of OpenTelemetry's conventions.
    pub(super) fn operation<'f>(self, scope: &Scope<'f>, name: &str) -> Scope<'f> {
        scope.with([
            ("messaging_system", self.system),
            ("messaging_destination_name", self.source),
            ("messaging_operation_name", name),
        ])
    }

    pub(super) fn request_timer(
        self,
        scope: &Scope<'_>,
        name: &str,
        error_types: &[&'static str],
    ) -> Timer {
        self.operation(scope, name).timer(
            "messaging_client_operation_duration_seconds",
            "Duration of requests to the broker, including the time spent waiting for messages",
            error_types,
        )
    }
}
