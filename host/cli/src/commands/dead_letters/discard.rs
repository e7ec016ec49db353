//! `pumphouse dead-letters discard`. If the command first saves the selected dead letters, or asks
//! the user to confirm them, it then discards exactly their ids. So it never removes a dead letter
//! that has arrived in between.

use std::collections::{BTreeSet, HashSet};
use std::fs::{File, TryLockError};
use std::io::{self, BufRead, BufReader, IsTerminal, Write, stdin};
use std::os::unix::fs::OpenOptionsExt;
use std::path::Path;

use anyhow::{Context, Result, bail, ensure};
use pumphouse_admin::DiscardRequest;
use pumphouse_contract::{Clock, DeadLetterResult};
use pumphouse_pump::SystemClock;
use pumphouse_store::dead_letters::{Entry, Filter, MAX_IDS_PER_JOB, Page};
use pumphouse_telemetry::escape_invisible;
use serde_json::Value;

use super::job::{self, Results};
use super::leftovers::Leftovers;
use super::{Selected, check_withheld, show};
use crate::args::dead_letters::DiscardOptions;
use crate::exit::{Exit, note};

impl Selected<'_> {
    pub(super) fn discard(&self, options: &DiscardOptions) -> Result<Exit> {
        let run = || self.run_and_print("discard", &self.request(options.dry_run));
        match options {
            DiscardOptions { dry_run: true, .. } => run(),
            DiscardOptions { save: Some(path), .. } => self.save_and_discard(path),
            DiscardOptions { unsaved: true, .. } => run(),
            DiscardOptions { yes: true, .. } if self.filter.ids.is_some() => run(),
            DiscardOptions { yes: true, .. } => {
                note(
                    "error: --yes needs ids; with a filter or --all, use --save FILE or --unsaved",
                );
                Ok(Exit::Usage)
            }
            DiscardOptions { .. } => self.confirm_and_discard(),
        }
    }

    fn request(&self, dry_run: bool) -> DiscardRequest {
        DiscardRequest { filter: self.filter.clone(), all: self.all, dry_run, unsaved: true }
    }

    fn request_for(&self, ids: BTreeSet<String>) -> DiscardRequest {
        let filter = Filter { ids: Some(ids), missing: self.filter.missing, ..Filter::default() };
        DiscardRequest { filter, ..DiscardRequest::default() }
    }

    fn confirm_and_discard(&self) -> Result<Exit> {
        let flag = if self.filter.ids.is_some() { "--yes" } else { "--unsaved" };
        ensure!(
            stdin().is_terminal(),
            "can't ask for confirmation without a terminal; add --save FILE or {flag}"
        );
        let mut ids = Vec::new();
        let plan =
            job::run(self.client, "discard", &self.request(true), |report| match report.result {
                DeadLetterResult::Planned => ids.push(report.id),
                _ => note(job::line(&report)),
            })?;
        let planned = plan.report();
        if ids.is_empty() || plan.was_interrupted {
            self.print_totals(&Results::new(self.as_json), planned);
            return Ok(planned);
        }

        self.print_summary(&self.summary()?, true)?;
        note(format!("Discard {} permanently? [y/N]", show::count(ids.len() as u64)));
        let mut answer = String::new();
        stdin().read_line(&mut answer)?;
        if !matches!(&*answer.trim().to_lowercase(), "y" | "yes") {
            bail!("not confirmed; nothing was discarded");
        }

        let (mut results, mut leftovers) = (Results::new(self.as_json), Leftovers::default());
        let is_complete = self.discard_ids(ids, &mut leftovers, &mut results)?;
        leftovers.into_reports().for_each(|report| results.print(&report));

        let exit = if is_complete && !results.has_failures() { planned } else { Exit::Failed };
        self.print_totals(&results, exit);
        Ok(exit)
    }

    /// Saves the selected dead letters in a file, and then discards them.
    ///
    /// One pass may not reach them all, so this works in rounds. An ordered queue reveals a message
    /// only after the one before it is gone. Also, the host can give us a message only from its own
    /// copy, and has limited room for copies. It withholds the other messages until a round has
    /// made room.
    fn save_and_discard(&self, path: &Path) -> Result<Exit> {
        let cannot_save = || format!("can't save dead letters in {}", path.display());
        let mut file = open_for_saving(path).with_context(cannot_save)?;
        if pumphouse_build::keep_out_of_git(path).with_context(cannot_save)? {
            note(format!("added {} to .gitignore", path.display()));
        }

        let mut round = Selected { filter: self.filter.clone(), ..*self };
        let (mut results, mut saved) = (Results::new(self.as_json), HashSet::new());
        let mut leftovers = Leftovers::default();

        let (scan, withheld, was_cut_short) = loop {
            let scan = round.scan()?;
            let Page { mut entries, withheld, .. } = round.entries(usize::MAX)?;
            if saved.is_empty() {
                self.check_ids(&entries)?;
            }
            entries.retain(|it| !withheld.contains_key(&it.id) && saved.insert(it.id.clone()));
            // Later rounds ignore messages that are rejected from now on. Otherwise, a steady flow
            // of rejections would keep the loop running forever.
            round.filter.until.get_or_insert_with(|| SystemClock::new().wall());

            self.save(&entries, &mut file).with_context(cannot_save)?;
            let before = leftovers.len();
            let ids = entries.iter().map(|entry| entry.id.clone()).chain(leftovers.ids()).collect();
            let was_cut_short = !self.discard_ids(ids, &mut leftovers, &mut results)?;

            let has_seen_all = withheld.is_empty() && (scan.is_success() || self.is_exact());
            let has_progressed = !entries.is_empty() || leftovers.len() < before;
            if was_cut_short || !has_progressed || (has_seen_all && leftovers.is_empty()) {
                break (scan, withheld, was_cut_short);
            }
        };

        leftovers.into_reports().for_each(|report| results.print(&report));
        let has_seen_all = scan.report() == Exit::Done && withheld.is_empty();
        let is_done = has_seen_all && !was_cut_short && !results.has_failures();
        let exit = if is_done { Exit::Done } else { Exit::Failed };

        self.print_totals(&results, exit);
        check_withheld(&withheld)?;
        Ok(exit)
    }

    /// Discards these ids in one or more jobs. Returns false if a job was interrupted or lost its
    /// broker. The failure of a single dead letter doesn't stop the remaining jobs, because the
    /// user has saved or confirmed every id.
    fn discard_ids(
        &self,
        ids: Vec<String>,
        leftovers: &mut Leftovers,
        results: &mut Results,
    ) -> Result<bool> {
        for batch in ids.chunks(MAX_IDS_PER_JOB) {
            let request = self.request_for(batch.iter().cloned().collect());
            let ending = job::run(self.client, "discard", &request, |report| {
                if let Some(report) = leftovers.add(report) {
                    results.print(&report);
                }
            })?;

            if !ending.is_complete() {
                ending.report();
                return Ok(false);
            }
        }
        Ok(true)
    }

    /// Appends the messages of these dead letters to the file, and returns when they are on the
    /// disk.
    fn save(&self, mut entries: &[Entry], file: &mut File) -> Result<()> {
        while !entries.is_empty() {
            let answer = self.next_letters(&mut entries)?;
            if let Some(id) = answer.unknown.first() {
                anyhow::bail!("can't save {id}: {}", super::GONE);
            }
            for letter in answer.dead_letters {
                let line = serde_json::to_string(&letter.message)? + "\n";
                file.write_all(escape_invisible(&line).as_bytes())?;
            }
        }
        Ok(file.sync_all()?)
    }
}

/// Opens and locks the file of `--save`. Opens it for appending, because it may hold the only
/// copies of messages that an earlier run has discarded.
fn open_for_saving(path: &Path) -> io::Result<File> {
    let mut file = File::options().read(true).append(true).create(true).mode(0o600).open(path)?;
    if !file.metadata()?.is_file() {
        return Err(io::Error::other("it is not a regular file"));
    }

    match file.try_lock() {
        Err(TryLockError::WouldBlock) => {
            note(format!("waiting for another command that saves in {}", path.display()));
            file.lock()?;
        }
        result => result?,
    }
    end_last_line(&mut file)?;

    // Sync the directory too, or a power failure could lose a newly created file.
    if let Some(directory) = path.canonicalize()?.parent() {
        File::open(directory)?.sync_all()?;
    }
    Ok(file)
}

/// Makes the file end with a complete line. If an earlier run was killed while it wrote a message,
/// removes the partial line. That is safe, because a message is discarded only after it is saved
/// completely.
fn end_last_line(file: &mut File) -> io::Result<()> {
    let (mut reader, mut line, mut start) = (BufReader::new(&*file), Vec::new(), 0);
    while reader.read_until(b'\n', &mut line)? > 0 && line.ends_with(b"\n") {
        start += line.len() as u64;
        line.clear();
    }
    let is_cut = serde_json::from_slice::<Value>(&line).is_err_and(|error| error.is_eof());
    match line.first() {
        None => Ok(()),
        Some(b'{') if is_cut => file.set_len(start),
        Some(_) => file.write_all(b"\n"),
    }
}
