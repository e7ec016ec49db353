//! Five tenants that try to exhaust the host's memory. Four fill the memory of their instances. The
//! fifth publishes large messages, which the host keeps in memory until the call ends.

use std::thread::sleep;
use std::time::{Duration, Instant};

use pumphouse_e2e::{Host, TestEnv, publish_to};
use serde_json::{Value, json};

pub(crate) const CONCURRENCY: usize = 64;

pub(crate) const ATTACKERS: [Attacker; 5] = [
    Attacker { name: "brief", keys: "", small_calls: 0, large_call: || fill(55, 200) },
    Attacker { name: "slow", keys: "", small_calls: 50, large_call: || fill(30, 20_000) },
    Attacker { name: "sudden", keys: "", small_calls: 200, large_call: || fill(55, 500) },
    Attacker {
        name: "reusing",
        keys: "reuse_instances = true",
        small_calls: 50,
        large_call: || fill(55, 500),
    },
    Attacker {
        name: "publishing",
        keys: "limits.memory = '2MiB'\ngrants.publish.out.embedded.queue = 'out'",
        small_calls: 50,
        large_call: publish,
    },
];

pub(crate) struct Attacker {
    pub(crate) name: &'static str,
    /// Additional lines for the configuration of its handler.
    pub(crate) keys: &'static str,
    /// The number of calls with little memory before each burst of large ones. The host expects a
    /// call to need as much memory as earlier ones, so it then reserves too little for the large
    /// calls.
    small_calls: usize,
    large_call: fn() -> Value,
}

fn fill(mib: u64, sleep_ms: u64) -> Value {
    json!({ "do": "fill", "mib": mib, "then": { "do": "sleep", "ms": sleep_ms } })
}

/// A script that publishes 10 MB. It sleeps first, so that all calls of a burst have started before
/// any of them needs memory. It rejects in the end, because an ack would send the messages, and
/// they would fill the disk.
fn publish() -> Value {
    let keep = json!({ "do": "sleep", "ms": 3_000, "then": { "do": "reject" } });
    let publish =
        json!({ "do": "publish", "to": "out", "bytes": 250_000, "times": 40, "then": keep });
    json!({ "do": "sleep", "ms": 1_500, "then": publish })
}

impl Attacker {
    pub(crate) fn send_bursts(&self, env: &TestEnv, host: &Host, end: Instant) {
        let burst =
            [vec![json!("small"); self.small_calls], vec![(self.large_call)(); CONCURRENCY]];
        let burst = burst.concat();

        let mut sent = 0;
        while Instant::now() < end {
            let labels = [("subscription", self.name)];
            let ended = host.metrics().sum("pumphouse_deliveries_total", &labels) as usize;
            if sent < ended + CONCURRENCY / 2 {
                for body in &burst {
                    let _id = publish_to(&env.admin(), self.name, body);
                }
                sent += burst.len();
            }
            sleep(Duration::from_secs(1));
        }
    }
}
