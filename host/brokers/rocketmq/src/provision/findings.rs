//! Collects what the checks of one topic find on all its brokers.

use pumphouse_broker_common::{Difference, SourceInfo, Warning};

use super::admin::BrokerNode;
use crate::ProvisionError;

#[derive(Default)]
pub(super) struct Findings {
    pub(super) differences: Vec<Difference>,
    /// Each limit is the lowest of all brokers.
    pub(super) info: SourceInfo,
}

impl Findings {
    pub(super) fn refuse(&mut self, broker: &BrokerNode, text: &str) {
        self.differences.push(Difference::Other(on_broker(broker, text)));
    }

    pub(super) fn add_missing(&mut self, broker: &BrokerNode, resource: &str) {
        self.differences.push(Difference::Missing(on_broker(broker, resource)));
    }

    pub(super) fn warn(&mut self, broker: &BrokerNode, text: &str) {
        self.info.warnings.push(Warning::Setting(on_broker(broker, text)));
    }

    pub(super) fn add_unverified(&mut self, broker: &BrokerNode, text: &str) {
        self.info.warnings.push(Warning::Unverified(on_broker(broker, text)));
    }

    pub(super) fn into_result(self, topic: &str) -> Result<SourceInfo, ProvisionError> {
        ProvisionError::check_differences(topic, self.differences)?;
        Ok(self.info)
    }
}

fn on_broker(broker: &BrokerNode, text: &str) -> String {
    format!("broker {}: {text}", broker.name)
}

/// Sets `limit` to the lower of the two limits. `None` means unknown, so a known limit replaces it.
pub(super) fn lower<T: Ord>(limit: &mut Option<T>, other: Option<T>) {
    *limit = limit.take().into_iter().chain(other).min();
}
