//! `pumphouse dead-letters jobs`: lists the running jobs, or cancels one.

use anyhow::Result;
use pumphouse_admin::{JobList, RunningJob};
use pumphouse_store::dead_letters::Filter;
use pumphouse_telemetry::Escaped;
use serde_json::json;

use super::job;
use crate::args::dead_letters::DeadLetters;
use crate::exit::{Exit, note, print};
use crate::output::table::Column::{Left, Right};
use crate::output::table::table;
use crate::remote::client::Client;

pub(super) fn run(arguments: &DeadLetters, cancel: Option<&str>) -> Result<Exit> {
    if arguments.scan || arguments.filter.with_ids(&[])? != Filter::default() {
        note("error: filters and --scan don't apply to jobs; remove them");
        return Ok(Exit::Usage);
    }

    let client = Client::find(&arguments.host)?;
    if let Some(id) = cancel {
        job::cancel(&client, id)?;
        note(format!(
            "job {id} is cancelled, unless it had ended; messages in progress will finish"
        ));
        return Ok(Exit::Done);
    }

    let JobList { jobs } = client.get("/v1/jobs")?;
    if arguments.json {
        jobs.iter().for_each(|job| print(json!(job)));
    } else if jobs.is_empty() {
        print("no jobs are running");
    } else {
        print(list(&jobs));
    }
    Ok(Exit::Done)
}

fn list(jobs: &[RunningJob]) -> String {
    let columns = [
        Left("ID"),
        Left("OPERATION"),
        Right("SELECTED"),
        Right("FINISHED"),
        Right("FAILURES"),
        Left("STARTED BY"),
    ];
    let rows = jobs.iter().map(|job| {
        let dry_run = if job.dry_run { " (dry run)" } else { "" };
        vec![
            job.id.clone(),
            format!("{}{dry_run}", job.operation.label()),
            job.selected.to_string(),
            job.finished.to_string(),
            job.failures.to_string(),
            Escaped(&job.started_by).to_string(),
        ]
    });
    table(&columns, &rows.collect::<Vec<_>>())
}
