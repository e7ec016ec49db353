//! `pumphouse dead-letters discard`. After saving or confirming dead letters, it discards them by their ids, so that it
//! never removes any others.

use std::collections::{BTreeSet, HashSet};
use std::fs::File;
use std::io::{self, IsTerminal, Write, stdin};
use std::os::unix::fs::{FileExt, OpenOptionsExt};
use std::path::Path;

use anyhow::{Context, Result, bail, ensure};
use pumphouse_contract::Clock;
use pumphouse_contract::dead_letters::{Entry, EntryResult, Filter};
use pumphouse_pump::SystemClock;
use serde_json::{Value, json};

use super::job::{self, Results};
use super::{Selected, show};
use crate::args::dead_letters::DiscardOptions;
use crate::exit::{Exit, note};

/// Keeps a request below the host's size limit.
const MAX_IDS_PER_JOB: usize = 100_000;

impl Selected<'_> {
    pub(super) fn discard(&self, options: &DiscardOptions) -> Result<Exit> {
        match options {
            DiscardOptions { dry_run: true, .. } => {
                self.run_and_print("discard", &self.request(true))
            }
            DiscardOptions { save: Some(path), .. } => self.save_and_discard(path),
            DiscardOptions { yes: true, .. } => self.run_and_print("discard", &self.request(false)),
            DiscardOptions { .. } => self.confirm_and_discard(),
        }
    }

    fn request(&self, dry_run: bool) -> Value {
        json!({ "filter": self.filter, "all": self.all, "dry_run": dry_run })
    }

    fn request_for(&self, ids: BTreeSet<String>) -> Value {
        let filter = Filter { ids: Some(ids), missing: self.filter.missing, ..Filter::default() };
        json!({ "filter": filter })
    }

    fn confirm_and_discard(&self) -> Result<Exit> {
        ensure!(
            stdin().is_terminal(),
            "can't ask for confirmation without a terminal; add --yes or --save FILE"
        );
        let mut ids = BTreeSet::new();
        let plan =
            job::run(self.client, "discard", &self.request(true), |report| match report.result {
                EntryResult::Planned => _ = ids.insert(report.id),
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

        let discarded = self.run_and_print("discard", &self.request_for(ids))?;
        Ok(if planned == Exit::Done { discarded } else { planned })
    }

    /// Works in rounds, because an ordered destination shows a message only after the one before it is gone.
    fn save_and_discard(&self, path: &Path) -> Result<Exit> {
        let cannot_save = || format!("can't save dead letters in {}", path.display());
        let mut file = open_for_saving(path).with_context(cannot_save)?;
        let mut round = Selected { filter: self.filter.clone(), ..*self };
        let (mut results, mut saved) = (Results::new(self.as_json), HashSet::new());
        let mut exit = Exit::Done;

        let last_scan = 'rounds: loop {
            let scan = round.scan()?;
            ensure!(!scan.was_interrupted, "interrupted; it is safe to repeat the command");
            let mut entries = round.entries(usize::MAX)?.entries;
            self.check_ids(&entries)?;
            entries.retain(|entry| saved.insert(entry.id.clone()));
            // Later rounds ignore new rejections, which may never stop.
            round.filter.until.get_or_insert_with(|| SystemClock::new().wall());

            for batch in entries.chunks(MAX_IDS_PER_JOB) {
                self.save(batch, &mut file).with_context(cannot_save)?;
                let request = self.request_for(batch.iter().map(|it| it.id.clone()).collect());
                let job = job::run(self.client, "discard", &request, |it| results.print(&it))?;
                if job.report() != Exit::Done || job.was_interrupted {
                    exit = Exit::Failed;
                    break 'rounds scan;
                }
            }
            if scan.is_success() || entries.is_empty() || self.is_exact() {
                break scan;
            }
        };

        if last_scan.report() != Exit::Done {
            exit = Exit::Failed;
        }
        self.print_totals(&results, exit);
        Ok(exit)
    }

    /// Returns when the messages are on the disk.
    fn save(&self, entries: &[Entry], file: &mut File) -> Result<()> {
        for entry in entries {
            let line = serde_json::to_string(&self.letter(&entry.id)?.message)? + "\n";
            file.write_all(line.as_bytes())?;
        }
        Ok(file.sync_all()?)
    }
}

/// Appends, so that repeating the command keeps the messages that it has already discarded.
fn open_for_saving(path: &Path) -> io::Result<File> {
    let mut file = File::options().read(true).append(true).create(true).mode(0o600).open(path)?;
    let metadata = file.metadata()?;
    if !metadata.is_file() {
        return Err(io::Error::other("it is not a regular file"));
    }

    // An earlier command may have ended in the middle of a line.
    if let Some(last) = metadata.len().checked_sub(1) {
        let mut byte = [0];
        file.read_exact_at(&mut byte, last)?;
        if byte != *b"\n" {
            file.write_all(b"\n")?;
        }
    }

    // The file's name must survive a power failure, too.
    if let Some(directory) = path.canonicalize()?.parent() {
        File::open(directory)?.sync_all()?;
    }
    Ok(file)
}
