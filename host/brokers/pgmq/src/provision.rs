//! Installs pgmq, and creates and checks queues.

use pumphouse_broker_common::{Difference, Provision, ProvisionError};
use tokio_postgres::Row;
use tokio_postgres::types::Type;

use crate::pool::{CallError, column};
use crate::queue::Queue;

/// Installs pgmq unless the database has it, and creates the queue.
const CREATE: &str = concat!(
    "DO $create$ BEGIN
        -- pgmq's own installer takes the same lock.
        PERFORM pg_advisory_xact_lock(-9223372036854771659);
        IF NOT EXISTS (SELECT FROM pg_tables WHERE schemaname = 'pgmq' AND tablename = 'meta') THEN
            EXECUTE $install$",
    include_str!(concat!(env!("PGMQ_FOLDER"), "/src/install/embedded/sql/pgmq.sql")),
    "$install$;
            COMMENT ON SCHEMA pgmq IS $license$pgmq 1.13.0, installed by Pumphouse.\n\n",
    include_str!(concat!(env!("PGMQ_FOLDER"), "/LICENSE")),
    "$license$;
        END IF;
        PERFORM pgmq.create('{queue}');
    END $create$"
);

/// What the host does with a queue.
#[derive(Clone, Copy)]
pub(crate) enum Access {
    Receive,
    Send,
}

impl Access {
    fn privileges(self) -> &'static [&'static str] {
        match self {
            Self::Receive => &["SELECT", "UPDATE", "DELETE"],
            Self::Send => &["SELECT", "INSERT"],
        }
    }
}

pub(crate) async fn provision(
    queue: &Queue,
    access: Access,
    mode: Provision,
) -> Result<(), ProvisionError> {
    if mode == Provision::Assume {
        return Ok(());
    }

    // Creating a queue that exists would lock its table, and only its owner may do that.
    let mut differences = compare(queue, access).await?;
    if mode == Provision::Create && matches!(*differences, [Difference::Missing(_)]) {
        let created = queue.query(CREATE, &[], queue.timeouts.admin).await;
        created.map_err(|error| error.into_provision_error(&queue.name, "creating the queue"))?;
        differences = compare(queue, access).await?;
    }
    ProvisionError::check_differences(&queue.name, differences)
}

async fn compare(queue: &Queue, access: Access) -> Result<Vec<Difference>, ProvisionError> {
    let privileges = access.privileges();
    let parameters = [(&privileges as _, Type::TEXT_ARRAY)];
    let rows = queue.query(include_str!("sql/check.sql"), &parameters, queue.timeouts.admin).await;

    rows.and_then(|rows| match rows.first() {
        Some(table) => list_differences(&queue.name, table, privileges),
        None => Ok(vec![Difference::missing("queue", &queue.name)]),
    })
    .map_err(|error| error.into_provision_error(&queue.name, "checking the queue"))
}

fn list_differences(
    name: &str,
    row: &Row,
    privileges: &[&str],
) -> Result<Vec<Difference>, CallError> {
    let (table, role) = (format!("pgmq.\"q_{name}\""), column::<&str>(row, "role")?);
    let privileges = privileges.join(", ");
    let requirements = [
        (
            "may_use_schema",
            format!("the role lacks a privilege: run `GRANT USAGE ON SCHEMA pgmq TO {role}`"),
        ),
        (
            "may_use_table",
            format!("the role lacks a privilege: run `GRANT {privileges} ON {table} TO {role}`"),
        ),
        ("has_headers", "the queue has no headers: upgrade pgmq to 1.5 or later".to_owned()),
        (
            "is_logged",
            format!("a crash would empty the queue: run `ALTER TABLE {table} SET LOGGED`"),
        ),
    ];

    let mut differences = Vec::new();
    for (requirement, problem) in requirements {
        if !column::<bool>(row, requirement)? {
            differences.push(Difference::Other(problem));
        }
    }
    Ok(differences)
}

#[cfg(test)]
mod tests {
    #[test]
    fn the_comment_on_the_schema_names_the_installed_version() {
        let control =
            include_str!(concat!(env!("PGMQ_FOLDER"), "/src/install/embedded/pgmq.control"));
        let version = control.lines().find_map(|line| line.strip_prefix("default_version = "));
        assert!(super::CREATE.contains(&format!("pgmq {},", version.unwrap().trim_matches('\''))));
    }
}
