//! The ledger's database, as its administrator sees it.

use pumphouse_e2e::wait_until;
use pumphouse_test_brokers::Postgres;

use super::transfer::{ACCOUNTS, Transfer};
use crate::common::{RECOVERY_TIMEOUT, block_on};

const ROLE: &str = "
    CREATE ROLE ledger LOGIN PASSWORD 'secret';
    ALTER ROLE ledger SET deadlock_timeout = '50ms';
    CREATE SCHEMA AUTHORIZATION ledger;
    SET ROLE ledger;";
const SCHEMA: &str = include_str!("../../../../../guests/examples/ledger/schema.sql");
const FAULTS: &str = include_str!("faults.sql");

/// Connects for each request, because the server crashes.
pub(super) struct Ledger {
    admin_url: String,
}

impl Ledger {
    pub(super) fn create(server: &Postgres) -> Self {
        let ledger = Self { admin_url: block_on(server.create_database()).unwrap() };
        let accounts = format!("INSERT INTO accounts (id) SELECT generate_series(1, {ACCOUNTS})");
        ledger.execute(&[ROLE, SCHEMA, FAULTS, &accounts].concat());
        ledger
    }

    pub(super) fn handler_url(&self) -> String {
        self.admin_url.replace("postgres@", "ledger:secret@")
    }

    /// Lets the transfers with lower ids succeed.
    pub(super) fn repair_below(&self, id: usize) {
        self.execute(&format!("UPDATE ledger.repairs SET fixed_below = {id}"));
    }

    /// Whether a host has written something that it hasn't committed.
    pub(super) fn has_open_transaction(&self, host: &str) -> bool {
        let query = format!(
            "SELECT FROM pg_stat_activity
            WHERE usename = 'ledger' AND application_name = '{host}' AND backend_xid IS NOT NULL"
        );
        !self.rows::<0>(&query).is_empty()
    }

    /// Ends connections after their commit, before its answer. They wait between the two for a
    /// replica that doesn't exist. Returns their number.
    pub(super) fn lose_commit_answers(&self, mut send_transfers: impl FnMut()) -> usize {
        const TERMINATE: &str = "
            SELECT pg_terminate_backend(pid) FROM pg_stat_activity
            WHERE usename = 'ledger' AND wait_event = 'SyncRep'";

        self.require_replica("missing");
        let mut lost = 0;
        wait_until(RECOVERY_TIMEOUT, "a commit", || {
            send_transfers();
            lost = self.rows::<0>(TERMINATE).len();
            lost > 0
        });

        self.require_replica("");
        lost
    }

    /// Pairs of account and balance.
    pub(super) fn balances(&self) -> Vec<[i64; 2]> {
        self.rows("SELECT id, balance FROM ledger.accounts")
    }

    pub(super) fn entries(&self) -> Vec<Transfer> {
        let query = "SELECT transfer::bigint, from_account, to_account, amount FROM ledger.entries";
        let entry =
            |[id, from, to, amount]: [i64; 4]| Transfer { id: id.to_string(), from, to, amount };
        self.rows(query).into_iter().map(entry).collect()
    }

    fn require_replica(&self, name: &str) {
        self.execute(&format!("ALTER SYSTEM SET synchronous_standby_names = '{name}'"));
        self.execute("SELECT pg_reload_conf()");
    }

    fn execute(&self, statements: &str) {
        let client = block_on(Postgres::connect(&self.admin_url)).unwrap();
        block_on(client.batch_execute(statements)).unwrap();
    }

    /// The first `N` columns of each row.
    fn rows<const N: usize>(&self, query: &str) -> Vec<[i64; N]> {
        let client = block_on(Postgres::connect(&self.admin_url)).unwrap();
        let rows = block_on(client.query(query, &[])).unwrap();
        rows.iter().map(|row| std::array::from_fn(|column| row.get(column))).collect()
    }
}
