//! Kills a host while a tenant's command runs. For the other tenants, the moment is random.

use std::ops::Range;
use std::thread::sleep;
use std::time::Duration;

use pumphouse_test_brokers::Postgres;
use rand::RngExt;
use rand::rngs::StdRng;

use super::component::LARGE_BYTES;
use super::machine::Machine;
use super::{Cluster, HOSTS};
use crate::common::block_on;

const POLL_INTERVAL: Duration = Duration::from_millis(10);
/// Most commands take longer.
const MAX_DELAY_MS: u64 = 1_000;
/// More than a whole small version, and less than a large one.
const PARTIAL_SIZES: Range<u64> = 512 << 10..LARGE_BYTES as u64;

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Moment {
    /// The host has received a part of the component.
    Upload,
    /// The host compiles the version, before or after it has become active.
    Compilation,
    Random,
}

#[derive(Debug, Clone, Copy)]
pub(super) struct Kill {
    pub(super) moment: Moment,
    pub(super) wipes_disk: bool,
    /// It is due after this many of the tenant's changes.
    pub(super) after: usize,
    /// Only for a random moment.
    delay: Duration,
    /// The index of the machine.
    pub(super) victim: usize,
}

impl Kill {
    /// Six consecutive numbers give all combinations of moment and disk.
    pub(super) fn new(number: usize, last_kill: usize, random: &mut StdRng) -> Self {
        Self {
            moment: [Moment::Upload, Moment::Compilation, Moment::Random][number % 3],
            wipes_disk: number % 2 == 1,
            after: random.random_range(1..=last_kill),
            delay: Duration::from_millis(random.random_range(0..MAX_DELAY_MS)),
            victim: random.random_range(0..HOSTS),
        }
    }

    /// Waits for the moment, and kills the host. Returns what has happened: nothing if the command
    /// ended first, and a kill at a random moment if it came too late.
    pub(super) fn attempt(
        self,
        cluster: &Cluster,
        handler: &str,
        has_command_ended: impl Fn() -> bool,
    ) -> Option<Self> {
        let machine = &cluster.machines[self.victim];
        if self.moment == Moment::Random {
            sleep(self.delay);
        }
        while !self.is_moment(machine, handler) {
            if has_command_ended() {
                return None;
            }
            sleep(POLL_INTERVAL);
        }

        machine.restart(|| {
            let is_late = self.moment == Moment::Upload && !has_partial_upload(machine, handler);
            if self.wipes_disk {
                machine.wipe_disk();
            }
            if cluster.plan.deletes_heartbeats {
                delete_heartbeat(&cluster.database_url, machine);
            }
            Some(if is_late { Self { moment: Moment::Random, ..self } } else { self })
        })
    }

    fn is_moment(self, machine: &Machine, handler: &str) -> bool {
        match self.moment {
            Moment::Upload => has_partial_upload(machine, handler),
            Moment::Compilation => machine.status_of(handler)["compiling"].is_string(),
            Moment::Random => true,
        }
    }
}

fn has_partial_upload(machine: &Machine, handler: &str) -> bool {
    let files = machine.files(&format!("components/{handler}"));
    files.iter().any(|(_, size)| PARTIAL_SIZES.contains(size))
}

/// A host's name ends with its port.
fn delete_heartbeat(database_url: &str, machine: &Machine) {
    let port = machine.env.port();
    let sql = format!("DELETE FROM pumphouse.hosts WHERE report::json->>'name' LIKE '%:{port}'");
    let database = block_on(Postgres::connect(database_url)).unwrap();
    block_on(database.batch_execute(&sql)).unwrap();
}
