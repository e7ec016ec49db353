//! Creates and checks queues.

use pumphouse_broker_common::{Difference, Provision, ProvisionError, Warning};
use tokio_postgres::Row;
use tokio_postgres::types::Type;

use crate::key_index;
use crate::pool::{CallError, MAX_CONNECTIONS, column};
use crate::queue::Queue;

const UNTRUSTED_OWNER: &str = include_str!("sql/untrusted_owner.sql");

/// What the host does with a queue.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(crate) enum Access {
    Receive,
    ReceiveInOrder,
    Send,
}

impl Access {
    fn table_privileges(self) -> &'static [&'static str] {
        match self {
            Self::Receive | Self::ReceiveInOrder => &["SELECT", "UPDATE", "DELETE"],
            Self::Send => &["SELECT", "INSERT"],
        }
    }

    fn archive_privileges(self) -> &'static [&'static str] {
        match self {
            Self::Receive | Self::ReceiveInOrder => &["SELECT", "INSERT"],
            Self::Send => &[],
        }
    }
}

pub(crate) async fn provision(
    queue: &Queue,
    access: Access,
    mode: Provision,
) -> Result<Vec<Warning>, ProvisionError> {
    if mode == Provision::Assume {
        return Ok(Vec::new());
    }
    let failed = |call| move |error: CallError| error.into_provision_error(&queue.name, call);
    let check_failed = failed("checking the queue");

    // Check first, and create only a missing queue. Creating a queue that exists would lock its
    // table, which only the table's owner may do.
    let (mut differences, mut warnings) = compare(queue, access).await.map_err(check_failed)?;
    if mode == Provision::Create && matches!(*differences, [Difference::Missing(_)]) {
        let created = queue.query(&create_sql(), &[], queue.timeouts.admin).await;
        created.map_err(failed("creating the queue"))?;
        (differences, warnings) = compare(queue, access).await.map_err(check_failed)?;
        if differences.is_empty() {
            tracing::info!(queue = queue.name, "queue created");
        }
    }
    ProvisionError::check_differences(&queue.name, differences)?;

    if access == Access::ReceiveInOrder {
        if mode == Provision::Create {
            key_index::create_if_possible(queue).await.map_err(failed("creating its index"))?;
        }
        warnings.extend(key_index::check(queue).await.map_err(check_failed)?);
    }
    Ok(warnings)
}

fn create_sql() -> String {
    include_str!("sql/create.sql")
        .replace("{untrusted_owner}", UNTRUSTED_OWNER)
        .replace("{install}", include_str!("sql/install.sql"))
}

async fn compare(
    queue: &Queue,
    access: Access,
) -> Result<(Vec<Difference>, Vec<Warning>), CallError> {
    let sql = include_str!("sql/check.sql").replace("{untrusted_owner}", UNTRUSTED_OWNER);
    let (table, archive) = (access.table_privileges(), access.archive_privileges());
    let (is_ordered, connections) = (access == Access::ReceiveInOrder, MAX_CONNECTIONS as i32);
    let parameters = [
        (&table as _, Type::TEXT_ARRAY),
        (&archive as _, Type::TEXT_ARRAY),
        (&is_ordered as _, Type::BOOL),
        (&connections as _, Type::INT4),
    ];
    let row = queue.describe(&sql, &parameters).await?;
    let mut differences =
        [compare_database(&row)?, compare_tables(&row, &queue.name, access)?].concat();

    let settings = queue.describe(include_str!("sql/settings.sql"), &parameters).await?;
    let texts = |name| column::<Vec<String>>(&settings, name).map(Vec::into_iter);
    differences.extend(texts("refusals")?.map(Difference::Other));
    let mut warnings = Vec::from_iter(texts("warnings")?.map(Warning::Setting));
    warnings.extend(texts("unverified")?.map(Warning::Unverified));
    Ok((differences, warnings))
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
             make a superuser its owner, or if you trust it, run `GRANT {owner} TO {role}`, which \
             gives the host all its rights"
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
    ];

    let mut differences = Vec::new();
    for (requirement, problem) in requirements {
        if !column::<bool>(row, requirement)? {
            differences.push(Difference::Other(problem));
        }
    }
    Ok(differences)
}
