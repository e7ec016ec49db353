//! `pumphouse deploy` and `pumphouse rollback`.

use std::io::{self, Read};

use anyhow::Result;
use indicatif::{HumanBytes, ProgressBar};
use pumphouse_admin::RollbackRequest;
use pumphouse_contract::versions::{Digest, History, HistoryEntry};

use super::canary::wait_for_verdict;
use super::rollout::wait_for_hosts;
use super::spinner;
use crate::args::Build;
use crate::args::versions::{Deploy, Rollback};
use crate::commands::build::build_component;
use crate::commands::handler_name::connect;
use crate::commands::read;
use crate::exit::{Exit, note, print};

const CHECKING: &str = "the host compiles and checks the version";

pub(crate) fn deploy(arguments: &Deploy) -> Result<Exit> {
    let (client, handler) = connect(&arguments.handler)?;
    let path = format!("/v1/handlers/{handler}/versions");
    // Fails before a long build if the handler takes no uploads.
    let history: History = client.get(&path)?;

    let project = Build { folder: ".".into(), entry: arguments.entry.clone(), output: None };
    let file = arguments.file.clone().map_or_else(|| build_component(&project), Ok)?;
    let component = read(&file)?;

    let path = format!("{path}?{}", query(&Digest::of(&component), arguments));
    let size = component.len();
    if history.entries.is_empty() {
        note("the host compiles a handler's first version completely, which can take a minute");
    }
    let mut body = Progress { rest: &component, size, spinner: spinner("uploading") };
    let entry: HistoryEntry =
        client.post_slowly(&path, "application/octet-stream", size, &mut body)?;
    drop(body);

    let (version, number) = (entry.digest.short(), entry.number);
    if arguments.canary.percent.is_some() {
        print(format!(
            "deployed version {version} of {handler} as a canary (history entry {number})"
        ));
        wait_for_verdict(&client, &handler, &entry, arguments.wait.timeout)
    } else {
        print(format!("deployed version {version} of {handler} (history entry {number})"));
        wait_for_hosts(&client, &handler, &entry, arguments.wait.timeout)
    }
}

fn query(digest: &Digest, Deploy { canary, force, .. }: &Deploy) -> String {
    let parameters = [
        Some(format!("digest={digest}")),
        force.then(|| "force=true".to_owned()),
        canary.percent.map(|percent| format!("canary={percent}")),
        canary.min_time.map(|time| format!("min_seconds={}", time.as_secs())),
        canary.min_messages.map(|messages| format!("min_messages={messages}")),
    ];
    parameters.into_iter().flatten().collect::<Vec<_>>().join("&")
}

pub(crate) fn rollback(arguments: &Rollback) -> Result<Exit> {
    let (client, handler) = connect(&arguments.handler)?;
    let path = format!("/v1/handlers/{handler}/rollback");
    let request = RollbackRequest { version: arguments.to.clone(), force: arguments.force };
    let request = serde_json::to_vec(&request)?;

    let spinner = spinner(CHECKING);
    let entry: HistoryEntry =
        client.post_slowly(&path, "application/json", request.len(), &mut request.as_slice())?;
    drop(spinner);

    print(format!(
        "rolled {handler} back to version {} (history entry {})",
        entry.digest.short(),
        entry.number
    ));
    wait_for_hosts(&client, &handler, &entry, arguments.wait.timeout)
}

/// Shows how much of a component has been read.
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
