//! `pumphouse logs`: shows a handler's last lines from all hosts.

use std::time::Duration;

use anyhow::Result;
use pumphouse_admin::{LogEntry, LogPage};
use pumphouse_contract::names::short_digest;
use pumphouse_store::logs::MAX_LINES;
use pumphouse_telemetry::Escaped;

use crate::args::Logs;
use crate::exit::{Exit, note, try_print};
use crate::output::render::count;
use crate::remote::handler_name;

const POLL_INTERVAL: Duration = Duration::from_millis(500);

pub(crate) fn logs(arguments: &Logs) -> Result<Exit> {
    let (client, handler) = handler_name::connect(&arguments.handler)?;
    let path = format!("/v1/handlers/{handler}/logs");

    let is_wanted = |line: &LogEntry| arguments.since.is_none_or(|since| line.at >= since);

    let mut page: LogPage = client.get(&path)?;
    if page.lines.is_empty() {
        note(format!("{handler} has logged nothing yet"));
    } else if !page.lines.iter().any(is_wanted) {
        note(format!("{handler} has logged nothing since then"));
    } else if arguments.since.is_some()
        && page.lines.len() >= MAX_LINES
        && page.lines.iter().all(is_wanted)
    {
        note("earlier lines may be missing; only the hosts' own logs have them all");
    }

    loop {
        if page.skipped > 0 {
            note(format!("{} skipped: too many to show", count(page.skipped, "line")));
        }
        for line in page.lines.iter().filter(|line| is_wanted(line)) {
            let text = if arguments.json { serde_json::to_string(line)? } else { describe(line) };
            if !try_print(text) {
                return Ok(Exit::Done);
            }
        }

        if !arguments.follow {
            return Ok(Exit::Done);
        }
        std::thread::sleep(POLL_INTERVAL);
        page = client.get(&format!("{path}?after={}", page.next))?;
    }
}

fn describe(line: &LogEntry) -> String {
    let text = match (&line.fault, &line.context) {
        (Some(fault), _) => format!("handler failed ({fault}): {}", line.text),
        (None, Some(context)) => format!("{context}: {}", line.text),
        (None, None) => line.text.clone(),
    };

    let mut columns = vec![line.at.rfc3339(), format!("{:5}", line.level.to_uppercase())];
    columns.extend(line.version.as_deref().map(short_digest).map(str::to_owned));
    columns.extend(line.message_id.clone());
    columns.push(text);

    let mut lines = vec![Escaped(&columns.join("  ")).to_string()];
    lines.extend(line.backtrace.iter().map(|frame| format!("    {}", Escaped(frame))));
    lines.join("\n")
}
