//! Notices if a program's connections are meant for different databases. All of them reach the
//! granted one, so its rows would silently come from the wrong place, or go there.
//!
//! All instances of a version share the addresses, because a program may choose a database for each
//! message, and a retry gets a new instance.

use std::sync::{Arc, Mutex, MutexGuard, PoisonError};

use crate::errors::{NOT_SUPPORTED, Result, error};

const ADVICE: &str = "use one handler for each, or connect through `grants.tcp`; the first name may \
    be from an earlier message, and counts until the host restarts or gets another version";

/// The servers and the database that a version's connections have named. Clones share them.
#[derive(Clone, Default)]
pub struct Addresses(Arc<Mutex<Names>>);

#[derive(Default)]
struct Names {
    database: Option<String>,
    server: Option<String>,
    has_several_servers: bool,
    /// Other servers may be its replicas.
    writing_server: Option<String>,
}

impl Addresses {
    /// An empty name agrees with any other.
    pub(crate) fn add(&self, server: &str, database: &str) -> Result<()> {
        let names = &mut *self.names();
        names.has_several_servers |= find_other(&mut names.server, server).is_some();
        let Some(first) = find_other(&mut names.database, database) else { return Ok(()) };
        let problem =
            format!("a handler has one database, but its connections name {first} and {database}");
        Err(error(NOT_SUPPORTED, format!("{problem}; {ADVICE}")))
    }

    pub(crate) fn add_write(&self, server: &str) -> Result<()> {
        let names = &mut *self.names();
        let Some(first) = find_other(&mut names.writing_server, server) else { return Ok(()) };
        let problem = format!(
            "a handler has one database, but its connections write to {first} and {server}"
        );
        Err(error(NOT_SUPPORTED, format!("{problem}; {ADVICE}")))
    }

    pub(crate) fn has_several_servers(&self) -> bool {
        self.names().has_several_servers
    }

    fn names(&self) -> MutexGuard<'_, Names> {
        self.0.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

/// Remembers the first name, and returns it if `name` differs.
fn find_other<'a>(first: &'a mut Option<String>, name: &str) -> Option<&'a str> {
    if name.is_empty() {
        return None;
    }
    Some(first.get_or_insert_with(|| name.to_owned()).as_str()).filter(|first| *first != name)
}
