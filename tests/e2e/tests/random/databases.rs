//! The PostgreSQL server of one run of the random test. It has two databases: the hosts' shared
//! store, and the ledger, in which each call of a handler writes a row.

use parking_lot::Mutex;
use pumphouse_test_brokers::Postgres;

use crate::common::{RECOVERY_TIMEOUT, block_on, happens_within};
use crate::features::Features;

pub(crate) struct Databases {
    pub(crate) server: Mutex<Postgres>,
    pub(crate) store: Database,
    pub(crate) ledger: Database,
}

impl Databases {
    /// Starts the server. Each handler gets two database roles, so that a step can switch it from
    /// one to the other.
    pub(crate) fn start(features: &Features) -> Self {
        let server = block_on(Postgres::start()).unwrap();
        let create = || Database { url: block_on(server.create_database()).unwrap() };
        let (store, ledger) = (create(), create());

        ledger.execute(include_str!("ledger.sql"));
        for handler in features.handlers_with_database {
            for role in [format!("{handler}_0"), format!("{handler}_1")] {
                ledger.execute(&format!(
                    "CREATE ROLE {role} LOGIN PASSWORD 'secret';
                     ALTER ROLE {role} SET deadlock_timeout = '50ms';
                     CREATE SCHEMA AUTHORIZATION {role}"
                ));
            }
            ledger.execute(&format!("GRANT {handler}_0 TO {handler}_1"));
        }
        Self { server: Mutex::new(server), store, ledger }
    }

    pub(crate) fn handler_url(&self, handler: &str, rotations: usize) -> String {
        self.ledger.url.replace("postgres@", &format!("{handler}_{}:secret@", rotations % 2))
    }

    /// Adds a trigger to the store that records whenever a host leases a deduplication key or marks
    /// it as handled. The checker then needn't trust the hosts' own logs.
    pub(crate) fn record_key_history(&self) {
        let query =
            "SELECT '' FROM pg_tables WHERE schemaname = 'pumphouse' AND tablename = 'keys'";
        assert!(happens_within(RECOVERY_TIMEOUT, || !self.store.texts(query).is_empty()));
        self.store.execute(include_str!("key_history.sql"));
    }
}

/// A database that the test uses as the administrator. It connects again for each request, because
/// the server may have crashed.
pub(crate) struct Database {
    pub(crate) url: String,
}

impl Database {
    pub(crate) fn execute(&self, statements: &str) {
        self.try_execute(statements).unwrap();
    }

    pub(crate) fn try_execute(&self, statements: &str) -> Result<(), String> {
        let client = block_on(Postgres::connect(&self.url)).map_err(|error| error.to_string())?;
        block_on(client.batch_execute(statements)).map_err(|error| format!("{error:?}"))
    }

    /// The first column of each row.
    pub(crate) fn texts(&self, query: &str) -> Vec<String> {
        let client = block_on(Postgres::connect(&self.url)).unwrap();
        block_on(client.query(query, &[])).unwrap().iter().map(|row| row.get(0)).collect()
    }
}
