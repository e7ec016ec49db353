//! Compares what the tenants did with the hosts' logs and disks, and with the database.

use std::collections::{BTreeSet, HashMap, HashSet};

use jiff::Timestamp;
use pumphouse_e2e::{Line, wait_until};
use pumphouse_test_brokers::Postgres;
use serde_json::Value;

use super::Cluster;
use super::component::called_code;
use super::kill::{Kill, Moment};
use crate::common::{RECOVERY_TIMEOUT, block_on};
use crate::postgres_soak::running_calls;

const MAX_ENTRIES: usize = 50;
const MAX_COMPONENTS: usize = 10;

const SELECT_HISTORY: &str = "
    SELECT desired::json->>'active', entries,
        ARRAY(SELECT digest FROM pumphouse.component_chunks WHERE handler = $1)
    FROM pumphouse.histories WHERE handler = $1";

/// What one tenant did.
#[derive(Default)]
pub(super) struct Evidence {
    pub(super) handler: String,
    pub(super) changes: Vec<Change>,
    pub(super) kills: Vec<Kill>,
    /// When each message was sent, by id.
    pub(super) messages: HashMap<String, Timestamp>,
}

/// A run of `deploy` or `rollback`.
#[derive(Debug)]
pub(super) struct Change {
    pub(super) is_rollback: bool,
    /// The number of the version's code.
    pub(super) code: usize,
    pub(super) digest: String,
    pub(super) began_at: Timestamp,
    /// When it exited with 0. `None` if it failed.
    pub(super) confirmed_at: Option<Timestamp>,
}

/// Prints the figures, and panics if a rule was broken.
pub(super) fn check(cluster: &Cluster, tenants: &[Evidence]) {
    let logs = cluster.machines.iter().flat_map(|machine| machine.env.logs());
    let logs: Vec<Vec<Line>> = logs.map(|log| log.lines()).collect();
    print_figures(cluster, tenants, &logs);

    let lines: Vec<Line> = logs.into_iter().flatten().filter(Line::is_from_guest).collect();
    for tenant in tenants {
        tenant.check_nothing_is_lost(&lines);
        tenant.check_versions_of_calls(&lines);
        tenant.check_store(&cluster.database_url);
        tenant.check_hosts(cluster);
    }
}

impl Evidence {
    /// The number of commands that exited with 0.
    pub(super) fn confirmed(&self) -> usize {
        self.changes.iter().filter(|change| change.confirmed_at.is_some()).count()
    }

    fn last_digest(&self) -> &str {
        &self.changes.last().unwrap().digest
    }

    fn check_nothing_is_lost(&self, lines: &[Line]) {
        let ends = lines.iter().filter(|line| line.field("text") == "done");
        let done: HashSet<&str> = ends.map(|line| line.field("message_id")).collect();

        let lost: Vec<_> = self.messages.keys().filter(|id| !done.contains(id.as_str())).collect();
        assert!(lost.is_empty(), "{} has lost {} messages: {lost:?}", self.handler, lost.len());
    }

    /// A message that is sent after an exit code 0 never gets earlier code. Unlike a host's
    /// status, this is what the handler itself says.
    fn check_versions_of_calls(&self, lines: &[Line]) {
        let mut checked = 0;
        for line in lines {
            let sent_at = self.messages.get(line.field("message_id"));
            let (Some(&sent_at), Some(code)) = (sent_at, called_code(line)) else { continue };

            let is_confirmed = |change: &Change| change.confirmed_at.is_some_and(|at| at < sent_at);
            let oldest = self.changes.iter().rposition(is_confirmed).unwrap_or(0);
            let called_at = line.at();
            let possible = self.changes[oldest..].iter().take_while(|it| it.began_at < called_at);
            let possible: Vec<_> = possible.collect();

            let is_possible = possible.iter().any(|change| change.code == code);
            assert!(is_possible, "wrong version: {}\nexpected one of {possible:#?}", line.text);
            checked += 1;
        }
        assert!(checked >= self.messages.len(), "the logs lack calls of {}", self.handler);
    }

    /// The last version is active, and the store keeps only the components of a short history.
    fn check_store(&self, database_url: &str) {
        let database = block_on(Postgres::connect(database_url)).unwrap();
        let row = block_on(database.query_one(SELECT_HISTORY, &[&self.handler])).unwrap();
        assert_eq!(row.get::<_, &str>(0), self.last_digest(), "{}", self.handler);

        let entries: Vec<Value> = serde_json::from_str(row.get(1)).unwrap();
        let named: BTreeSet<_> = entries.iter().map(|it| it["digest"].as_str().unwrap()).collect();
        assert!(entries.len() <= MAX_ENTRIES && named.len() <= MAX_COMPONENTS, "{entries:#?}");
        assert_eq!(BTreeSet::from_iter(row.get::<_, Vec<&str>>(2)), named, "{}", self.handler);
    }

    /// Every host runs the last version, and has no other file, not even a part of an upload.
    fn check_hosts(&self, cluster: &Cluster) {
        let (handler, digest) = (&self.handler, self.last_digest());
        let expected = [format!("{digest}.wasm"), "last-run".to_owned()];

        for machine in &cluster.machines {
            let what = format!("only {digest} of {handler} on {}", machine.env.admin());
            wait_until(RECOVERY_TIMEOUT, &what, || {
                let files = machine.files(&format!("components/{handler}"));
                machine.status_of(handler)["digest"] == digest
                    && files.iter().map(|(name, _)| name).eq(&expected)
            });
        }
    }
}

fn print_figures(cluster: &Cluster, tenants: &[Evidence], logs: &[Vec<Line>]) {
    let changes = || tenants.iter().flat_map(|tenant| &tenant.changes);
    let confirmed = || changes().filter(|change| change.confirmed_at.is_some());
    println!(
        "soak: {} deployments and {} rollbacks exited with 0; {} commands failed",
        confirmed().filter(|change| !change.is_rollback).count(),
        confirmed().filter(|change| change.is_rollback).count(),
        changes().count() - confirmed().count(),
    );

    let kills = || tenants.iter().flat_map(|tenant| &tenant.kills);
    println!(
        "soak: {} kills: {} during uploads, {} during compilations, {} with wiped disks",
        kills().count(),
        kills().filter(|kill| kill.moment == Moment::Upload).count(),
        kills().filter(|kill| kill.moment == Moment::Compilation).count(),
        kills().filter(|kill| kill.wipes_disk).count(),
    );

    println!(
        "soak: {} messages, {} calls that a kill interrupted",
        tenants.iter().map(|tenant| tenant.messages.len()).sum::<usize>(),
        logs.iter().map(|lines| running_calls(lines).len()).sum::<usize>(),
    );

    // The cache may keep 4 GiB, so this test doesn't reach its limit.
    let caches = cluster.machines.iter().map(|machine| machine.files("cache"));
    let largest = caches.map(|files| files.iter().map(|(_, size)| size).sum::<u64>()).max();
    println!("soak: the largest cache of compiled code has {} MiB", largest.unwrap() >> 20);
}
