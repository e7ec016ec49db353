//! `pumphouse dead-letters`: shows, redrives and discards the dead letters of a running host.
//!
//! The host lists dead letters from its index, which may be incomplete until a scan updates it. The
//! `lib.rs` of `host/dead-letters` explains those words.
//!
//! The index keeps a copy of each dead letter's message, with its headers and body. The host
//! *withholds* that message in two cases. Either the index had no room for the copy, or a sender
//! may have forged the headers that name the dead letter's subscription and handler.

mod discard;
mod interrupt;
mod job;
mod jobs;
mod leftovers;
mod names;
mod new_body;
mod save_test;
mod show;

use std::collections::BTreeMap;

use anyhow::{Result, ensure};
use base64::Engine;
use base64::engine::general_purpose::STANDARD;
use indicatif::ProgressBar;
use pumphouse_admin::{JsonDeadLetter, JsonDeadLetters, MAX_READ_IDS, RedriveRequest, ScanRequest};
use pumphouse_store::dead_letters::{DestinationCount, Entry, Filter, Page, Summary, Via};
use pumphouse_telemetry::Escaped;
use serde::Serialize;
use serde_json::{Value, json};

use self::job::{Ending, Results};
use crate::args::dead_letters::{DeadLetterCommand, DeadLetters, DiscardOptions, RedriveOptions};
use crate::args::quote;
use crate::commands::status::describe_warnings;
use crate::exit::{Exit, note, print, suggest, try_print};
use crate::remote::client::{Client, encode};

const PAGE_SIZE: usize = 1_000;
const GONE: &str = "the host no longer has its message; another job may have removed it";

pub(crate) fn dead_letters(arguments: &DeadLetters) -> Result<Exit> {
    use DeadLetterCommand::{Discard, Export, Jobs, List, Redrive, SaveTest, Show};
    let (ids, all) = match &arguments.command {
        None => (&[][..], false),
        Some(Jobs { cancel }) => return jobs::run(arguments, cancel.as_deref()),
        Some(SaveTest(options)) => (std::slice::from_ref(&options.id), false),
        Some(
            List { selection, .. }
            | Show { selection, .. }
            | Discard(DiscardOptions { selection, .. })
            | Redrive(RedriveOptions { selection, .. })
            | Export(selection),
        ) => (selection.ids.as_slice(), selection.all),
    };
    let filter = arguments.filter.with_ids(ids)?;
    let needs_selection = !matches!(arguments.command, None | Some(List { .. }));
    if needs_selection && !all && filter.selects_all() {
        note("error: select dead letters with ids, a filter such as --group, or --all");
        return Ok(Exit::Usage);
    }

    let client = Client::find(&arguments.host)?;
    let mut selected = Selected { client: &client, filter, all, as_json: arguments.json };
    if arguments.scan || matches!(arguments.command, Some(Redrive(_) | Discard(_) | Export(_))) {
        selected.warn_before_reading();
    }
    selected.resolve_names(arguments.scan)?;

    let must_scan = match &arguments.command {
        Some(Redrive(options)) => return selected.redrive(options),
        Some(Discard(options)) => return selected.discard(options),
        Some(Export(_)) => arguments.scan || selected.filter.ids.is_none(),
        None | Some(List { .. } | Show { .. } | SaveTest(_) | Jobs { .. }) => arguments.scan,
    };
    let scan = if must_scan { Some(selected.scan()?.report()) } else { None };

    // The summary says how many dead letters each broker has, and how many the index has. Fetch it
    // before any list. In the other order, it could count a dead letter that arrived after the list
    // was read, and the incomplete list would look complete.
    // The other commands need no groups from it, so they spare the host a second search.
    let search = if arguments.command.is_none() { selected.filter.search.clone() } else { None };
    let filter = Filter { search, ..selected.filter.clone() };
    let summary = Selected { filter, ..selected }.summary()?;
    // `is_complete` decides the exit code. It is false only if there is a sign that the command
    // overlooks dead letters: the scan failed, or a broker counts more than the index has.
    let is_complete = match scan {
        Some(exit) => exit == Exit::Done,
        None => {
            selected.is_exact() || !summary.destinations.iter().any(DestinationCount::has_unknown)
        }
    };
    // `is_certain` decides whether an empty result is worded as "no dead letters found". That needs
    // proof: either a scan has succeeded, or every broker has reported a count that equals the
    // index's count.
    let is_known = |it: &DestinationCount| !it.is_configured || it.depth == Some(it.indexed);
    let is_certain = is_complete
        && !summary.has_hidden
        && (must_scan || summary.destinations.iter().all(is_known));
    match &arguments.command {
        None => selected.print_summary(&summary, is_certain)?,
        Some(List { max, .. }) => selected.list(if all { usize::MAX } else { *max }, is_certain)?,
        Some(Redrive(_) | Discard(_) | Jobs { .. }) => {}
        Some(SaveTest(options)) => selected.save_test(options)?,
        Some(Export(_)) => {
            selected.print_each(|letter| Ok(serde_json::to_string(&letter.message)?))?
        }
        Some(Show { format, .. }) => selected.print_each(|letter| match arguments.json {
            true => Ok(serde_json::to_string(&letter)?),
            false => show::letter(letter, *format),
        })?,
    }
    selected.print_hints(&summary, must_scan);
    // The summary groups dead letters by handler and cause. Suggest commands for the first group,
    // unless the user gave a filter. The suggested commands lack that filter, so they could select
    // more dead letters than the summary has shown.
    if let (None, false, Some(group)) = (&arguments.command, arguments.json, summary.groups.first())
        && selected.filter == Filter::default()
    {
        let line = |verb| {
            arguments
                .host
                .command_line(&format!("dead-letters {verb} --group {}", quote(&group.id)))
        };
        suggest([(line("show"), "read the first group"), (line("redrive"), "after the fix")]);
    }
    Ok(if is_complete { Exit::Done } else { Exit::Failed })
}

/// Fails if the host has withheld messages, and says why.
fn check_withheld(withheld: &BTreeMap<String, String>) -> Result<()> {
    for (id, why) in withheld {
        note(format!("{}  skipped: {}", Escaped(id), Escaped(why)));
    }
    ensure!(withheld.is_empty(), "skipped {}", show::count(withheld.len() as u64));
    Ok(())
}

/// A line of `list --json`.
#[derive(Serialize)]
struct Listed<'a> {
    #[serde(flatten)]
    entry: &'a Entry,
    body_start: Option<&'a String>,
}

/// The dead letters that the command line selects.
struct Selected<'a> {
    client: &'a Client,
    filter: Filter,
    /// `--all`, which allows a filter without any condition.
    all: bool,
    as_json: bool,
}

impl Selected<'_> {
    /// Whether the selection is complete even if a destination has dead letters that the index
    /// doesn't know. A filter that names ids is complete. So is `--missing`, which selects the dead
    /// letters that are gone from their destination, and remain only in the index.
    fn is_exact(&self) -> bool {
        self.filter.ids.is_some() || self.filter.missing
    }

    /// Prints the host's warnings about risky or unverified settings of the queues. Ignores a host
    /// that doesn't answer, because the command's next request reports that.
    fn warn_before_reading(&self) {
        let Ok(mut status) = self.client.local_status() else { return };
        if let Some(name) = &self.filter.subscription {
            status.subscriptions.retain(|subscription| subscription.name == *name);
        }
        describe_warnings(&status.subscriptions).into_iter().for_each(note);
    }

    /// Runs a scan. Fails if a signal interrupted it, so that the command doesn't go on with its
    /// next step.
    fn scan(&self) -> Result<Ending> {
        let request = ScanRequest { filter: self.filter.clone() };
        let scan = job::run(self.client, "scan", &request, drop)?;
        ensure!(!scan.was_interrupted, "interrupted; it is safe to repeat the command");
        Ok(scan)
    }

    fn summary(&self) -> Result<Summary> {
        self.client.get(&format!("/v1/dead-letters/summary?{}", self.query()))
    }

    /// Fetches the first of these dead letters with their messages, and removes them from `entries`.
    fn next_letters(&self, entries: &mut &[Entry]) -> Result<JsonDeadLetters> {
        let ids = Vec::from_iter(entries.iter().take(MAX_READ_IDS).map(|entry| &*entry.id));
        let answer: JsonDeadLetters =
            self.client.get(&format!("/v1/dead-letters/messages?ids={}", ids.join(",")))?;

        ensure!(answer.rest.len() < ids.len(), "the host has returned no dead letter");
        *entries = entries.get(ids.len() - answer.rest.len()..).unwrap_or_default();
        Ok(answer)
    }

    fn print_summary(&self, summary: &Summary, is_certain: bool) -> Result<()> {
        match summary.total {
            _ if self.as_json => print(serde_json::to_string(summary)?),
            0 => self.print_none(is_certain),
            _ => print(show::summary(summary)),
        }
        Ok(())
    }

    fn print_none(&self, is_certain: bool) {
        if self.filter != Filter::default() {
            print(show::NO_MATCH);
        } else {
            print(if is_certain { show::NONE } else { show::NONE_KNOWN });
        }
    }

    fn print_hints(&self, summary: &Summary, was_read: bool) {
        if !self.is_exact() {
            summary.destinations.iter().flat_map(|it| show::hints(it, was_read)).for_each(note);
            if summary.has_hidden {
                note(show::HIDDEN);
            }
        }
    }

    fn list(&self, max: usize, is_certain: bool) -> Result<()> {
        let Page { entries, next, mut withheld, body_starts } = self.entries(max)?;
        // A list can do without the message, so a dead letter counts as skipped only if the host
        // withholds its entry too.
        for entry in &entries {
            withheld.remove(&entry.id);
        }

        if self.as_json {
            for entry in &entries {
                print(json!(Listed { entry, body_start: body_starts.get(&entry.id) }));
            }
        } else if !entries.is_empty() {
            print(show::list(&entries, &body_starts));
        } else if withheld.is_empty() {
            self.print_none(is_certain);
        }

        if next.is_some() {
            note("there are more; --all lists them");
        } else {
            self.check_ids(&entries)?;
        }
        check_withheld(&withheld)
    }

    /// Fails if one of the filter's ids belongs to none of these dead letters.
    fn check_ids(&self, entries: &[Entry]) -> Result<()> {
        let mut unknown = self.filter.ids.clone().unwrap_or_default();
        for Entry { id, message_id, .. } in entries {
            unknown.remove(id);
            unknown.remove(message_id);
        }
        let unknown = Vec::from_iter(unknown).join(", ");
        ensure!(
            unknown.is_empty(),
            "this host knows no dead letter {unknown}; use --group for a group, or --scan to search"
        );
        Ok(())
    }

    /// Fetches each message and prints it. Fails at the end if an id is unknown, or a message is
    /// withheld.
    fn print_each(&self, format: impl Fn(JsonDeadLetter) -> Result<String>) -> Result<()> {
        let Page { mut entries, mut withheld, .. } = self.entries(usize::MAX)?;
        let are_ids_known = self.check_ids(&entries);
        entries.retain(|entry| !withheld.contains_key(&entry.id));

        let (progress, mut rest) = (ProgressBar::new(entries.len() as u64), &*entries);
        while !rest.is_empty() {
            let JsonDeadLetters { dead_letters, unknown, .. } = self.next_letters(&mut rest)?;
            withheld.extend(unknown.into_iter().map(|id| (id, GONE.to_owned())));
            let texts = dead_letters.into_iter().map(&format).collect::<Result<Vec<_>>>()?;
            progress.inc(texts.len() as u64);
            if !texts.is_empty() && !progress.suspend(|| try_print(texts.join("\n"))) {
                return Ok(());
            }
        }
        progress.finish_and_clear();

        are_ids_known?;
        if entries.is_empty() && withheld.is_empty() {
            note(show::NO_MATCH);
        }
        check_withheld(&withheld)
    }

    fn redrive(&self, options: &RedriveOptions) -> Result<Exit> {
        let body = options.with_body.as_deref().map(|path| self.read_new_body(path)).transpose()?;
        let request = RedriveRequest {
            filter: self.filter.clone(),
            all: self.all,
            dry_run: options.dry_run,
            rate: options.rate,
            via: Some(if options.via == "source" { Via::Source } else { Via::Handler }),
            to: options.to.clone(),
            to_handlers: options.to_handlers.iter().cloned().collect(),
            body_base64: body.map(|body| STANDARD.encode(body)),
            force: options.force,
        };
        self.run_and_print("redrive", &request)
    }

    fn run_and_print(&self, operation: &str, request: &impl Serialize) -> Result<Exit> {
        let mut results = Results::new(self.as_json);
        let ending = job::run(self.client, operation, request, |report| results.print(&report))?;
        let exit = ending.report();
        self.print_totals(&results, exit);
        Ok(exit)
    }

    fn print_totals(&self, results: &Results, exit: Exit) {
        // The hints are optional. Print the job's totals even if the host no longer answers.
        if !self.is_exact()
            && let Ok(summary) = self.summary()
        {
            self.print_hints(&summary, true);
        }
        results.print_totals(exit);
    }

    /// Reads pages until it has `max` dead letters, or all.
    fn entries(&self, max: usize) -> Result<Page> {
        let mut all = Page { next: Some(String::new()), ..Page::default() };
        while all.entries.len() < max
            && let Some(after) = &all.next
        {
            let limit = PAGE_SIZE.min(max - all.entries.len());
            let path = format!("/v1/dead-letters?{}limit={limit}&after={after}", self.query());
            let page: Page = self.client.get(&path)?;
            all.entries.extend(page.entries);
            all.withheld.extend(page.withheld);
            all.body_starts.extend(page.body_starts);
            all.next = page.next;
        }
        Ok(all)
    }

    /// The filter as the start of a URL's query.
    fn query(&self) -> String {
        let filter = json!(self.filter);
        let pairs = filter.as_object().into_iter().flatten().map(|(name, value)| {
            let text = match value {
                Value::Array(ids) => Vec::from_iter(ids.iter().filter_map(Value::as_str)).join(","),
                Value::String(text) => text.clone(),
                other => other.to_string(),
            };
            format!("{name}={}&", encode(&text))
        });
        pairs.collect()
    }
}
