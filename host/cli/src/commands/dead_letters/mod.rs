//! `pumphouse dead-letters`: shows, redrives and discards the dead letters of a running host.

mod job;
mod show;

use std::io::{IsTerminal, stdin};

use anyhow::{Result, bail, ensure};
use base64::Engine;
use base64::engine::general_purpose::STANDARD;
use indicatif::ProgressBar;
use pumphouse_admin::JsonDeadLetter;
use pumphouse_contract::dead_letters::{Entry, EntryResult, Filter, Page, Summary};
use serde_json::{Value, json};

use crate::args::dead_letters::{DeadLetterCommand, DeadLetters, RedriveOptions};
use crate::commands::client::{Client, encode};
use crate::exit::{Exit, note, print, try_print};

const PAGE_SIZE: usize = 1_000;

pub(crate) fn dead_letters(arguments: &DeadLetters) -> Result<Exit> {
    use DeadLetterCommand::{Discard, Export, List, Redrive, Show};
    let selection = arguments.command.as_ref().map(|command| match command {
        List { selection, .. } | Show { selection, .. } | Discard { selection, .. } => selection,
        Redrive(RedriveOptions { selection, .. }) | Export(selection) => selection,
    });
    let filter = arguments.filter.with_ids(selection.map_or(&[], |selection| &selection.ids));
    let all = selection.is_some_and(|selection| selection.all);
    let needs_selection = !matches!(arguments.command, None | Some(List { .. }));
    if needs_selection && !all && filter == Filter::default() {
        note("error: select dead letters with ids, a filter such as --group, or --all");
        return Ok(Exit::Usage);
    }
    let must_scan = match arguments.command {
        Some(Redrive(_) | Discard { .. }) => false,
        // An export must be complete, because a discard often follows.
        Some(Export(_)) => arguments.scan || filter.ids.is_none(),
        None | Some(List { .. } | Show { .. }) => arguments.scan,
    };
    let client = Client::find(&arguments.host)?;
    let selected = Selected { client, filter, as_json: arguments.json };
    let exit = if must_scan { selected.scan()? } else { Exit::Done };
    let was_scanned = must_scan && exit == Exit::Done;
    match &arguments.command {
        Some(Redrive(options)) => return selected.redrive(options),
        Some(Discard { dry_run, yes, .. }) => return selected.discard(*dry_run, *yes),
        None => selected.summarize(was_scanned)?,
        Some(List { max, .. }) => {
            selected.list(if all { usize::MAX } else { *max }, was_scanned)?
        }
        Some(Export(_)) => {
            selected.print_each(|letter| Ok(serde_json::to_string(&letter.message)?))?
        }
        Some(Show { body, .. }) => selected.print_each(|letter| match arguments.json {
            true => Ok(serde_json::to_string(&letter)?),
            false => show::letter(letter, *body),
        })?,
    }
    Ok(exit)
}

/// The dead letters that the command line selects.
struct Selected {
    client: Client,
    filter: Filter,
    as_json: bool,
}

impl Selected {
    fn scan(&self) -> Result<Exit> {
        job::run(&self.client, "scan", &json!({ "filter": self.filter }), drop)
    }

    fn summarize(&self, was_scanned: bool) -> Result<()> {
        let summary: Summary =
            self.client.get(&format!("/v1/dead-letters/summary?{}", self.query()))?;
        if self.as_json {
            print(serde_json::to_string(&summary)?);
            return Ok(());
        }
        let hints = summary.destinations.iter().filter_map(|it| show::hint(it, was_scanned));
        let hints: Vec<_> = hints.collect();
        match summary.total {
            0 if self.filter != Filter::default() => print(show::NO_MATCH),
            0 => print(if hints.is_empty() { show::NONE } else { show::NONE_KNOWN }),
            _ => print(show::summary(&summary)),
        }
        hints.iter().for_each(note);
        Ok(())
    }

    fn list(&self, max: usize, was_scanned: bool) -> Result<()> {
        let Page { entries, next } = self.entries(max)?;
        if self.as_json {
            entries.iter().for_each(|entry| print(json!(entry)));
        } else if entries.is_empty() {
            // The summary says whether the index may be incomplete.
            self.summarize(was_scanned)?;
        } else {
            print(show::list(&entries));
        }
        if next.is_some() {
            note("there are more; --all lists them");
        }
        Ok(())
    }

    /// Fetches each message and prints it. Fails at the end if an id is unknown.
    fn print_each(&self, format: impl Fn(JsonDeadLetter) -> Result<String>) -> Result<()> {
        let entries = self.entries(usize::MAX)?.entries;
        let progress = ProgressBar::new(entries.len() as u64);
        let mut unknown = self.filter.ids.clone().unwrap_or_default();
        for Entry { id, message_id, .. } in progress.wrap_iter(entries.iter()) {
            unknown.retain(|wanted| wanted != id && wanted != message_id);
            let text = format(self.client.get(&format!("/v1/dead-letters/{id}"))?)?;
            if !progress.suspend(|| try_print(text)) {
                return Ok(());
            }
        }
        let unknown = Vec::from_iter(unknown).join(", ");
        ensure!(
            unknown.is_empty(),
            "this host knows no dead letter {unknown}; use --group for a group, or --scan to search"
        );
        if entries.is_empty() {
            note(show::NO_MATCH);
        }
        Ok(())
    }

    fn redrive(&self, options: &RedriveOptions) -> Result<Exit> {
        let RedriveOptions { dry_run, rate, with_body, via, to, .. } = options;
        let body = with_body.as_deref().map(super::read).transpose()?;
        let request = json!({
            "filter": self.filter, "dry_run": dry_run, "rate": rate, "via": via, "to": to,
            "body_base64": body.map(|body| STANDARD.encode(body)),
        });
        job::run_and_print(&self.client, "redrive", &request, self.as_json)
    }

    fn discard(&self, dry_run: bool, is_confirmed: bool) -> Result<Exit> {
        let filter = if dry_run || is_confirmed { self.filter.clone() } else { self.confirm()? };
        let request = json!({ "filter": filter, "dry_run": dry_run });
        job::run_and_print(&self.client, "discard", &request, self.as_json)
    }

    /// Asks before a discard. Returns a filter for exactly the dead letters that the user has agreed to.
    fn confirm(&self) -> Result<Filter> {
        ensure!(stdin().is_terminal(), "can't ask for confirmation without a terminal; add --yes");
        let (request, mut ids) = (json!({ "filter": self.filter, "dry_run": true }), Vec::new());
        job::run(&self.client, "discard", &request, |report| match report.result {
            EntryResult::Planned => ids.push(report.id),
            _ => note(job::line(&report)),
        })?;
        if !ids.is_empty() {
            self.summarize(true)?;
            note(format!("Discard {} permanently? [y/N]", show::count(ids.len() as u64)));
            let mut answer = String::new();
            stdin().read_line(&mut answer)?;
            if !matches!(&*answer.trim().to_lowercase(), "y" | "yes") {
                bail!("not confirmed; nothing was discarded");
            }
        }
        Ok(Filter { ids: Some(ids.into_iter().collect()), ..Filter::default() })
    }

    /// Reads pages until it has `max` entries, or all.
    fn entries(&self, max: usize) -> Result<Page> {
        let mut all = Page { entries: Vec::new(), next: Some(String::new()) };
        while let Some(after) = all.next.as_ref().filter(|_| all.entries.len() < max) {
            let limit = PAGE_SIZE.min(max - all.entries.len());
            let path = format!("/v1/dead-letters?{}limit={limit}&after={after}", self.query());
            let page: Page = self.client.get(&path)?;
            all.entries.extend(page.entries);
            all.next = page.next;
        }
        Ok(all)
    }

    /// The filter as the start of a URL's query.
    fn query(&self) -> String {
        let filter = json!(self.filter);
        let pairs = filter.as_object().into_iter().flatten().filter_map(|(name, value)| {
            let text = match value {
                Value::Array(ids) => Vec::from_iter(ids.iter().filter_map(Value::as_str)).join(","),
                _ => value.as_str()?.to_owned(),
            };
            Some(format!("{name}={}&", encode(&text)))
        });
        pairs.collect()
    }
}
