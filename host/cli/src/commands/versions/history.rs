//! `pumphouse history`.

use anyhow::Result;
use pumphouse_store::versions::{ChangeKind, History, HistoryEntry, SettingChange};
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
        print(table(&columns, &rows(&history)));
    }
    Ok(Exit::Done)
}

/// The rows for versions and for changes of settings, newest first. A change of a setting has no
/// number, because a rollback can't return to it.
fn rows(history: &History) -> Vec<Vec<String>> {
    let versions = history.entries.iter().map(|it| (it.number, version_row(it, history)));
    let settings = history.setting_changes.iter().map(|it| (it.after_entry, setting_row(it)));

    // A change of a setting is sorted by the number of the version entry before it. The sort is
    // stable, so the change stays after that entry.
    let mut rows = Vec::from_iter(versions.chain(settings));
    rows.sort_by_key(|(number, _)| *number);
    rows.into_iter().rev().map(|(_, row)| row).collect()
}

fn setting_row(SettingChange { name, is_set, at, author, .. }: &SettingChange) -> Vec<String> {
    let change = if *is_set { "setting set" } else { "setting unset" };
    let cells = ["-", "-", "-", &at.rfc3339(), author, change, name];
    cells.iter().map(|cell| Escaped(cell).to_string()).collect()
}

fn version_row(entry: &HistoryEntry, history: &History) -> Vec<String> {
    let is_latest = history.latest_entry(&entry.digest) == Some(entry);
    let mut note = match (&entry.error, &history.desired.canary) {
        (Some(error), _) => Escaped(error.lines().next().unwrap_or_default()).to_string(),
        (None, Some(canary)) if entry.number == history.desired.number => {
            format!("gets {}% of the messages", canary.plan.percent)
        }
        _ if history.last_activation() == Some(entry) => "active".to_owned(),
        _ if entry.is_rolled_back => "rolled back".to_owned(),
        _ if is_latest && entry.kind == ChangeKind::CanaryStarted => "not promoted".to_owned(),
        _ => String::new(),
    };
    if !entry.restored_settings.is_empty() {
        let separator = if note.is_empty() { "" } else { "; " };
        note = format!("{note}{separator}restored {}", entry.restored_settings.join(", "));
    }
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
