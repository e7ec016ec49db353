//! Reads and checks the settings of a broker, which apply to all its topics.

use std::str::FromStr;
use std::time::Duration;

use rocketmq_protocol::RequestCode;

use super::admin::{Admin, BrokerNode, Call};
use super::findings::{Findings, lower};
use super::topic::{Permission, READABLE, WRITABLE};
use crate::capabilities::MAX_DELAY;

const GET_CONFIG: Call = (RequestCode::GetBrokerConfig, "GET_BROKER_CONFIG");

/// With a shorter retention, an outage overnight would lose messages.
const MIN_RETENTION_HOURS: u32 = 24;

/// Lines of `name=value`, which can contain secrets. `None` if the broker doesn't show them.
pub(super) struct BrokerConfig(Option<String>);

impl BrokerConfig {
    /// Asks the broker for its settings. Never fails, because the host can use a topic even if it
    /// may not read those settings.
    pub(super) async fn read(admin: &Admin<'_>, broker: &BrokerNode) -> Self {
        let response = admin.query(GET_CONFIG, broker, &[]).await.ok().flatten();
        Self(response.and_then(|it| Some(String::from_utf8_lossy(it.body()?).into_owned())))
    }

    fn get<T: FromStr>(&self, name: &str) -> Option<T> {
        let mut lines = self.0.as_ref()?.lines();
        lines.find_map(|line| line.strip_prefix(name)?.strip_prefix('='))?.parse().ok()
    }

    /// Whether the broker may create a missing group when a client asks for that group's settings.
    /// True if the setting is unknown.
    pub(super) fn may_create_groups(&self) -> bool {
        self.get("autoCreateSubscriptionGroup").unwrap_or(true)
    }

    pub(super) fn check(
        &self,
        broker: &BrokerNode,
        permission: Permission,
        findings: &mut Findings,
    ) {
        if self.0.is_none() {
            let text = "GET_BROKER_CONFIG failed, so its retention, its timer and whether it creates missing groups are unknown: allow GET on the cluster";
            return findings.add_unverified(broker, text);
        }

        let hours = self.get::<u32>("fileReservedTime");
        lower(&mut findings.info.retention, hours.map(|it| Duration::from_hours(it.into())));
        lower(&mut findings.info.max_message_bytes, self.get("maxMessageSize"));
        if let Some(hours @ ..MIN_RETENTION_HOURS) = hours {
            let text = format!(
                "fileReservedTime is {hours} h, so it deletes messages that wait longer: raise it to at least {MIN_RETENTION_HOURS}"
            );
            findings.warn(broker, &text);
        }

        // A missing permission only causes a warning, because operators use `brokerPermission` to
        // take one broker out of service.
        let (bit, action) = match permission {
            Permission::Read => (READABLE, "read"),
            Permission::Write => (WRITABLE, "written to"),
        };
        if let Some(value) = self.get::<u64>("brokerPermission").filter(|it| it & bit == 0) {
            let text = format!(
                "brokerPermission is {value}, so its queues can't be {action}: set it to 6"
            );
            findings.warn(broker, &text);
        }
        if permission == Permission::Read {
            self.check_timer(broker, findings);
        }
    }

    /// Checks the broker's timer, which it needs to end leases and delays.
    fn check_timer(&self, broker: &BrokerNode, findings: &mut Findings) {
        if self.get("timerWheelEnable") == Some(false) {
            findings.refuse(broker, "timerWheelEnable is false, so it refuses POP: set it to true");
        }
        if self.get("timerStopEnqueue") == Some(true) {
            let text = "timerStopEnqueue is true, so deferred messages may stall: set it to false";
            findings.warn(broker, text);
        }
        let needed = MAX_DELAY.as_secs();
        if let Some(seconds) = self.get::<u64>("timerMaxDelaySec").filter(|it| *it < needed) {
            let text = format!(
                "timerMaxDelaySec is {seconds}, so it can't store longer leases and delays: raise it to {needed}"
            );
            findings.warn(broker, &text);
        }
    }
}
