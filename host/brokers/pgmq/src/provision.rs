//! Creates and checks queues.

use pumphouse_broker_common::{Difference, Provision, ProvisionError};
use tokio_postgres::Row;
use tokio_postgres::types::Type;

use crate::pool::{CallError, column};
use crate::queue::Queue;

const UNTRUSTED_OWNER: &str = include_str!("sql/untrusted_owner.sql");

/// What the host does with a queue.
#[derive(Clone, Copy)]
pub(crate) enum Access {
    Receive,
    Send,
}

impl Access {
    fn table_privileges(self) -> &'static [&'static str] {
        match self {
            Self::Receive => &["SELECT", "UPDATE", "DELETE"],
            Self::Send => &["SELECT", "INSERT"],
        }
    }

    fn archive_privileges(self) -> &'static [&'static str] {
        match self {
            Self::Receive => &["SELECT", "INSERT"],
            Self::Send => &[],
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
        let created = queue.query(&create_sql(), &[], queue.timeouts.admin).await;
        created.map_err(|error| error.into_provision_error(&queue.name, "creating the queue"))?;
        differences = compare(queue, access).await?;
        if differences.is_empty() {
            tracing::info!(queue = queue.name, "queue created");
        }
    }
    ProvisionError::check_differences(&queue.name, differences)
}

fn create_sql() -> String {
    include_str!("sql/create.sql")
        .replace("{untrusted_owner}", UNTRUSTED_OWNER)
        .replace("{install}", include_str!("sql/install.sql"))
}

async fn compare(queue: &Queue, access: Access) -> Result<Vec<Difference>, ProvisionError> {
    let sql = include_str!("sql/check.sql").replace("{untrusted_owner}", UNTRUSTED_OWNER);
    let (table, archive) = (access.table_privileges(), access.archive_privileges());
    let parameters = [(&table as _, Type::TEXT_ARRAY), (&archive as _, Type::TEXT_ARRAY)];
    let rows = queue.query(&sql, &parameters, queue.timeouts.admin).await;

    rows.and_then(|rows| {
        let row = rows.first().ok_or_else(|| CallError::unavailable("the answer is empty"))?;
        Ok([compare_database(row)?, compare_tables(row, &queue.name, access)?].concat())
    })
    .map_err(|error| error.into_provision_error(&queue.name, "checking the queue"))
}

fn compare_database(row: &Row) -> Result<Vec<Difference>, CallError> {
    let (role, encoding): (&str, &str) = (column(row, "role")?, column(row, "encoding")?);
    let mut differences = Vec::new();

    // Another encoding refuses some characters, or accepts bytes that the host can't receive.
    if encoding != "UTF8" {
        differences.push(Difference::Other(format!(
            "the database has the encoding {encoding}: use a database with UTF8"
        )));
    }
    if let Some(owner) = column::<Option<&str>>(row, "untrusted_owner")? {
        differences.push(Difference::Other(format!(
            "the schema pgmq belongs to {owner}, which could run code with the host's role: \
             if you trust it, run `GRANT {owner} TO {role}`"
        )));
    }
    Ok(differences)
}

fn compare_tables(row: &Row, name: &str, access: Access) -> Result<Vec<Difference>, CallError> {
    if !column::<bool>(row, "has_table")? {
        return Ok(vec![Difference::missing("queue", name)]);
    }

    let (table, archive) = (format!("pgmq.\"q_{name}\""), format!("pgmq.\"a_{name}\""));
    let role = column::<&str>(row, "role")?;
    let grant = |privileges: &[&str], object: &str| {
        let privileges = privileges.join(", ");
        format!("the role lacks a privilege: run `GRANT {privileges} ON {object} TO {role}`")
    };
    let requirements = [
        ("may_use_schema", grant(&["USAGE"], "SCHEMA pgmq")),
        ("may_use_table", grant(access.table_privileges(), &table)),
        ("has_archive", format!("the queue has no archive: run `SELECT pgmq.create('{name}')`")),
        ("may_use_archive", grant(access.archive_privileges(), &archive)),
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
