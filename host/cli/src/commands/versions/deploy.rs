//! `pumphouse deploy` and `pumphouse rollback`.

use std::io::{self, Read};
use std::path::Path;

use anyhow::{Result, bail};
use indicatif::{HumanBytes, ProgressBar};
use pumphouse_admin::{RollbackRequest, RollbackResult};
use pumphouse_sandbox::SandboxSettings;
use pumphouse_store::versions::{ChangeKind, Digest, GitCommit, History, HistoryEntry};
use pumphouse_telemetry::Escaped;

use super::canary::wait_for_verdict;
use super::git::with_commit;
use super::rollout::{spinner, wait_for_hosts};
use crate::args::versions::{Deploy, Rollback};
use crate::args::{Build, HostOptions, quote};
use crate::commands::build::{build_component, refuse_other_entry};
use crate::exit::{Exit, note, print, suggest};
use crate::host;
use crate::input::read;
use crate::output::progress::ProgressLines;
use crate::remote::client::Client;
use crate::remote::handler_name::{connect, find_handler};

/// `pumphouse new` writes this file.
const EXAMPLE_MESSAGE: &str = "message.json";
const CHECKING: &str = "the host compiles and checks the version";
const ALREADY_ACTIVE: &str =
    "warning: this version was already active; to activate another version, give its number";

pub(crate) fn deploy(arguments: &Deploy) -> Result<Exit> {
    let (client, handler) = connect(&arguments.handler)?;
    if let (Some(file), None) = (&arguments.file, &arguments.handler.handler) {
        refuse_file_of_other_handler(&client, file, &handler)?;
    }

    let path = format!("/v1/handlers/{handler}/versions");
    // Fails before a long build if the handler takes no uploads.
    let history: History = client.get(&path)?;

    note(format!("deploying {handler} to {}", client.url()));
    let (file, commit) = match &arguments.file {
        // Record no Git commit, because the file may have been built from any commit.
        Some(file) => (file.clone(), None),
        None => {
            refuse_other_entry(arguments.handler.host.config.path())?;
            let (built, commit) =
                with_commit(Path::new("."), || build_component(&Build::default()));
            let commit = commit.unwrap_or_else(|error| {
                note(format!("note: no Git commit is recorded, because Git failed: {error}"));
                None
            });
            (built?, commit)
        }
    };
    let component = read(&file, SandboxSettings::default().max_component_bytes)?;

    let path = format!("{path}?{}", query(&Digest::of(&component), commit.as_ref(), arguments));
    let size = component.len();
    if history.entries.is_empty() {
        note("compiling on the host; the first time can take a minute");
    }
    let mut body = Progress { rest: &component, size, spinner: spinner("uploading") };
    let lines = ProgressLines::start_if_hidden(&body.spinner, "deploying");
    let entry: HistoryEntry =
        client.post_version_change(&path, "application/octet-stream", size, &mut body)?;
    drop((body, lines));

    let (version, number) = (entry.digest.short(), entry.number);
    if arguments.canary.percent.is_some() {
        print(format!(
            "deployed version {version} of {handler} as a canary (history entry {number})"
        ));
        wait_for_verdict(&client, &handler, &entry, arguments)
    } else {
        print(format!("deployed version {version} of {handler} (history entry {number})"));
        let exit = wait_for_hosts(&client, &handler, &entry, arguments.wait.timeout)?;

        if history.entries.is_empty() {
            suggest_first_steps(&client, arguments, &handler);
        } else if history.desired.active.is_some_and(|old| old != entry.digest) {
            note(format!("to undo this, run `{}`", arguments.handler.command_line("rollback")));
        }
        Ok(exit)
    }
}

/// Without `--handler`, the current folder's name chooses the handler. If the file is named after
/// another handler, the user probably means that one, and the wrong code would get real messages.
fn refuse_file_of_other_handler(client: &Client, file: &Path, handler: &str) -> Result<()> {
    let name = file.file_stem().unwrap_or_default().to_string_lossy();
    match find_handler(client, Some(&name)) {
        Ok(other) if other != handler => bail!(
            "the file is named after the handler {other}, but the current folder after {handler}; \
             choose one with --handler"
        ),
        _ => Ok(()),
    }
}

fn suggest_first_steps(client: &Client, arguments: &Deploy, handler: &str) {
    let options = &arguments.handler;
    let publish = local_subscription(client, &options.host, handler).map(|name| {
        let command = format!("publish {} --message {EXAMPLE_MESSAGE}", quote(&name));
        (options.host.command_line(&command), "send it a message")
    });
    let status = (options.host.command_line("status"), "see how it is doing");
    let logs = (options.command_line("logs"), "read its log");
    suggest(publish.into_iter().chain([status, logs]));
}

/// The subscription to which we suggest publishing the example message. A made-up message could do
/// harm in a real queue. So this is `None` unless the subscription is in the project's own
/// configuration and reads from the embedded broker.
fn local_subscription(client: &Client, options: &HostOptions, handler: &str) -> Option<String> {
    if !client.is_configured() || options.config.is_given() || !Path::new(EXAMPLE_MESSAGE).exists()
    {
        return None;
    }
    let subscriptions = host::load(options.config.path()).ok()?.config.subscriptions;
    let found = subscriptions.into_iter().find(|it| it.handlers().any(|name| name == handler))?;
    found.source.endpoint.connection.is_embedded().then_some(found.name)
}

fn query(
    digest: &Digest,
    commit: Option<&GitCommit>,
    Deploy { canary, force, .. }: &Deploy,
) -> String {
    let parameters = [
        Some(format!("digest={digest}")),
        commit.map(|commit| format!("commit={commit}")),
        force.then(|| "force=true".to_owned()),
        canary.percent.map(|percent| format!("canary={percent}")),
        canary.min_time.map(|time| format!("min_seconds={}", time.as_secs())),
        canary.min_messages.map(|messages| format!("min_messages={messages}")),
    ];
    parameters.into_iter().flatten().collect::<Vec<_>>().join("&")
}

pub(crate) fn rollback(arguments: &Rollback) -> Result<Exit> {
    let (client, handler) = connect(&arguments.handler)?;
    // Only the warning `ALREADY_ACTIVE` needs the history, so a failure to read it must not prevent
    // the rollback.
    let before: Option<History> = client.get(&format!("/v1/handlers/{handler}/versions")).ok();
    let path = format!("/v1/handlers/{handler}/rollback");
    let request = RollbackRequest {
        version: arguments.to.clone(),
        expected_number: None,
        force: arguments.force,
    };
    let request = serde_json::to_vec(&request)?;

    if !client.is_configured() {
        note(format!("rolling back {handler} on {}", client.url()));
    }
    let spinner = spinner(CHECKING);
    let lines = ProgressLines::start_if_hidden(&spinner, "rolling back");
    let RollbackResult { entry, settings, warnings } = client.post_version_change(
        &path,
        "application/json",
        request.len(),
        &mut request.as_slice(),
    )?;
    drop((spinner, lines));

    let (version, number) = (entry.digest.short(), entry.number);
    if entry.kind == ChangeKind::Rollback {
        print(format!("rolled {handler} back to version {version} (history entry {number})"));
    } else {
        print(format!("activated version {version} of {handler} (history entry {number})"));
    }
    for (name, value) in &settings {
        match value {
            Some(value) => print(format!("  setting {name} is back to \"{}\"", Escaped(value))),
            None => print(format!("  setting {name} is unset, as it was then")),
        }
    }
    for warning in &warnings {
        note(format!("warning: {}", Escaped(warning)));
    }
    // Rolling back to the active version gets only a warning, so that the command is safe to
    // repeat.
    if let Some(before) = before
        && before.desired.canary.is_none()
        && before.desired.active.as_ref() == Some(&entry.digest)
    {
        note(ALREADY_ACTIVE);
    }
    let exit = wait_for_hosts(&client, &handler, &entry, arguments.wait.timeout)?;
    suggest([
        (arguments.handler.host.command_line("dead-letters"), "see what was rejected meanwhile"),
        (arguments.handler.command_line("history"), "list the versions"),
    ]);
    Ok(exit)
}

/// The body of an upload. Shows how much of the component the HTTP client has read from it.
struct Progress<'a> {
    rest: &'a [u8],
    size: usize,
    spinner: ProgressBar,
}

impl Read for Progress<'_> {
    fn read(&mut self, buffer: &mut [u8]) -> io::Result<usize> {
        let count = self.rest.read(buffer)?;

        if self.rest.is_empty() {
            self.spinner.set_message(CHECKING);
        } else {
            let [sent, size] =
                [self.size - self.rest.len(), self.size].map(|n| HumanBytes(n as u64));
            self.spinner.set_message(format!("uploading: {sent} of {size}"));
        }
        Ok(count)
    }
}
