//! `pumphouse check --connect`: checks the host's state folder, store and secrets, tries the
//! handlers' grants, and asks the brokers about each subscription. The code calls this a
//! *rehearsal* of the host's start.

use std::collections::BTreeMap;

use anyhow::Result;
use pumphouse_config::{Config, EffectiveSubscription, Secret};
use pumphouse_contract::with_causes;
use pumphouse_reader::units::format_duration;
use pumphouse_runtime::{Inspection, Note, NoteKind, check_state_folder, rehearse};
use serde_json::{Value, json};

use super::grants;
use crate::exit::Exit;
use crate::output::render::{escape, size};
use crate::store;

/// The results of `--connect`. Empty without that flag.
#[derive(Default)]
pub(super) struct Rehearsal {
    /// The problems of `[host]` and of the handlers' grants.
    state: Vec<Note>,
    subscriptions: BTreeMap<String, Inspection>,
}

impl Rehearsal {
    pub(super) fn run(config: &Config) -> Result<Self> {
        pumphouse_sandbox::raise_open_files();
        let runtime = tokio::runtime::Builder::new_current_thread().enable_all().build()?;
        let mut state = runtime.block_on(check_state(config));
        state.extend(runtime.block_on(grants::check(config)));
        let inspections = runtime.block_on(rehearse(config));
        // Don't wait for the runtime's tasks, because one may still be waiting for a broker that
        // doesn't answer.
        runtime.shutdown_background();

        let names = config.subscriptions.iter().map(|subscription| subscription.name.clone());
        Ok(Self { state, subscriptions: names.zip(inspections).collect() })
    }

    /// The exit code. It differs between a mistake in the configuration and an unreachable server,
    /// so that a CI pipeline knows whether to try again.
    pub(super) fn exit(&self) -> Exit {
        if self.errors() > 0 {
            Exit::Configuration
        } else if self.unreachable() > 0 {
            Exit::Failed
        } else {
            Exit::Done
        }
    }

    pub(super) fn errors(&self) -> usize {
        self.count(NoteKind::Error)
    }

    pub(super) fn unreachable(&self) -> usize {
        self.count(NoteKind::Unreachable)
    }

    pub(super) fn warnings(&self) -> usize {
        self.count(NoteKind::Warning) + self.count(NoteKind::Unverified)
    }

    fn count(&self, kind: NoteKind) -> usize {
        let notes = self.subscriptions.values().flat_map(|it| &it.notes);
        notes.chain(&self.state).filter(|note| note.kind == kind).count()
    }

    pub(super) fn describe_state(&self) -> impl Iterator<Item = String> {
        self.state.iter().map(|it| escape(&format!("{}: {}", it.kind.label(), it.text)))
    }

    pub(super) fn state_to_json(&self) -> Value {
        notes_to_json(&self.state)
    }

    pub(super) fn describe(&self, effective: &EffectiveSubscription<'_>) -> Option<String> {
        let inspection = self.subscriptions.get(&effective.subscription.name)?;
        let mut lines = vec![summarize(effective, inspection)];
        lines.extend(describe_source(inspection).map(|found| format!("  found: {found}")));
        lines.extend(inspection.start.iter().map(|start| format!("  starts: {start}")));
        lines.extend(
            inspection.notes.iter().map(|it| format!("  {}: {}", it.kind.label(), it.text)),
        );
        Some(lines.iter().map(|line| escape(line) + "\n").collect())
    }

    pub(super) fn to_json(&self, effective: &EffectiveSubscription<'_>) -> Option<Value> {
        let inspection = self.subscriptions.get(&effective.subscription.name)?;
        Some(json!({
            "summary": summarize(effective, inspection),
            "found": describe_source(inspection),
            "starts": inspection.start,
            "notes": notes_to_json(&inspection.notes),
        }))
    }
}

async fn check_state(config: &Config) -> Vec<Note> {
    let mut notes = Vec::new();
    if let Err(error) = check_state_folder(&config.host.state) {
        notes.push(Note { kind: NoteKind::Error, text: error.to_string() });
    }
    // The check of the configuration has already reported the other secrets that can't be read.
    for (key, secret) in [
        ("host.admin.token", &config.host.admin_token),
        ("host.secrets_key", &config.host.secrets_key),
    ] {
        if let Some(Err(error)) = secret.as_ref().map(Secret::resolve) {
            let text = format!("{key}: {}", with_causes(&error));
            notes.push(Note { kind: NoteKind::Error, text });
        }
    }
    if let Some(url) = &config.host.store
        && url.resolve().is_ok()
    {
        notes.extend(store::rehearse(url).await);
    }
    notes
}

fn notes_to_json(notes: &[Note]) -> Value {
    notes.iter().map(|it| json!({ "kind": it.kind.label(), "text": it.text })).collect()
}

/// The sentence that says what happens to a failing message.
fn summarize(effective: &EffectiveSubscription<'_>, inspection: &Inspection) -> String {
    match &inspection.source {
        Some(info) => effective.describe_with(info),
        None => effective.to_string(),
    }
}

fn describe_source(inspection: &Inspection) -> Option<String> {
    let info = inspection.source.as_ref()?;
    let facts = [
        info.description.clone(),
        info.native_limit.map(|limit| format!("moves a message after {limit} deliveries")),
        info.retention.map(|time| format!("keeps a message for {}", format_duration(time))),
        info.max_message_bytes.map(|bytes| format!("takes messages up to {}", size(bytes as u64))),
    ];
    facts.into_iter().flatten().reduce(|first, second| format!("{first}; {second}"))
}
