//! `pumphouse history`.

use anyhow::Result;
use pumphouse_store::versions::{ChangeKind, History, HistoryEntry};
use pumphouse_telemetry::Escaped;

use crate::args::versions;
use crate::exit::{Exit, print};
use crate::output::table::Column::{Left, Right};
use crate::output::table::table;
use crate::remote::handler_name::connect;

pub(crate) fn history(arguments: &versions::History) -> Result<Exit> {
    let (client, handler) = connect(&arguments.handler)?;
    let history: History = client.get(&format!("/v1/handlers/{handler}/versions"))?;

    if arguments.json {
        print(serde_json::to_string(&history)?);
    } else if history.entries.is_empty() {
        print(format!("{handler} has no versions yet; create one with `pumphouse deploy`"));
    } else {
        let columns = [
            Right("NUMBER"),
            Left("VERSION"),
            Left("COMMIT"),
            Left("TIME"),
            Left("AUTHOR"),
            Left("CHANGE"),
            Left("NOTE"),
        ];
        let rows: Vec<_> = history.entries.iter().rev().map(|it| row(it, &history)).collect();
        print(table(&columns, &rows));
    }
    Ok(Exit::Done)
}

fn row(entry: &HistoryEntry, history: &History) -> Vec<String> {
    let is_latest = history.latest_entry(&entry.digest) == Some(entry);
    let note = match (&entry.error, &history.desired.canary) {
        (Some(error), _) => Escaped(error.lines().next().unwrap_or_default()).to_string(),
        (None, Some(canary)) if entry.number == history.desired.number => {
            format!("gets {}% of the messages", canary.plan.percent)
        }
        _ if history.last_activation() == Some(entry) => "active".to_owned(),
        _ if entry.is_rolled_back => "rolled back".to_owned(),
        _ if is_latest && entry.kind == ChangeKind::CanaryStarted => "not promoted".to_owned(),
        _ => String::new(),
    };
    let commit = match &entry.commit {
        Some(commit) => commit.short(),
        None => "-".to_owned(),
    };

    vec![
        entry.number.to_string(),
        entry.digest.short().to_owned(),
        commit,
        entry.at.rfc3339(),
        Escaped(&entry.author).to_string(),
        entry.kind.label().to_owned(),
        note,
    ]
}
