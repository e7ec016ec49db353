//! Runs test cases. Calls the component as `pumphouse invoke` does, but answers its HTTP requests
//! from the case, and uses no brokers and none of the user's secrets.

use std::collections::BTreeSet;
use std::path::PathBuf;
use std::sync::Arc;

use anyhow::{Context, Result, ensure};
use pumphouse_config::{HandlerConfig, Setting};
use pumphouse_contract::ports::{Batch, Handler as _};
use pumphouse_runtime::to_spec;
use pumphouse_sandbox::{HandlerSpec, LoadedHandler, Sandbox, SandboxSettings, SecretText};

use super::case::{Case, Expected};
use super::difference;
use super::mock::{ExampleKeys, TestNetwork};
use super::servers::TestServers;
use crate::args::Test;
use crate::commands::invoke;
use crate::local::sandbox::{HANDLER, create_sandbox, load_into, sandbox_settings};
use crate::local::{self, LocalBatch, LocalCall, LocalEffects};
use crate::output::progress::ProgressLines;
use crate::remote::handler_name::read_project_config;

pub(super) struct Runner {
    sandbox: Sandbox,
    component: PathBuf,
    /// The limits and grants that all cases share.
    spec: HandlerSpec,
    /// Whether the project's configuration has the handler.
    is_configured: bool,
    /// The names of its secrets and settings whose values a test doesn't read.
    unread_values: BTreeSet<String>,
    network: Arc<TestNetwork>,
    effects: LocalEffects,
}

impl Runner {
    pub(super) async fn new(component: PathBuf, arguments: &Test) -> Result<Self> {
        let config = read_project_config(arguments.handler.as_deref())?;
        let name = arguments.handler.as_deref();
        let handler = config.as_ref().map(|it| invoke::find_handler(it, name, &component, &[]));
        let handler = handler.transpose()?;
        let mut spec = match handler {
            Some(handler) => to_spec(&without_references(handler))?,
            None => HandlerSpec::new(HANDLER, &component),
        };

        // Use only the database of `--database`. The one in `grants.database` may be the production
        // database.
        let url = arguments.database.url_reader();
        let database = local::open_database(url, handler, spec.limits.deadline, false).await?;
        let destinations = handler.map(local::unconnected);
        let effects = LocalEffects { destinations, database, commits: false };

        let servers = TestServers::open(&arguments.servers, &spec.grants.tcp)?;
        spec.grants.tcp.extend(servers.rules());
        let network = Arc::new(TestNetwork::new(servers));
        let host = config.as_ref().map(|config| &config.host);
        let settings = SandboxSettings {
            sts: Some(Arc::new(ExampleKeys)),
            google_iam: Some(Arc::new(ExampleKeys)),
            // Run the handler in this process instead of a confined worker, because the HTTP mock
            // is here. Confinement would add little: building the project has already run the
            // project's code unconfined.
            workers: None,
            ..sandbox_settings(host)
        };
        let sandbox = create_sandbox(settings, Some(network.clone()))?;
        let unread_values = handler.map(list_references).unwrap_or_default();
        let is_configured = handler.is_some();
        Ok(Self { sandbox, component, spec, is_configured, unread_values, network, effects })
    }

    /// Loads the handler with the case's settings and secrets. Each case gets a newly loaded
    /// handler, so that it doesn't depend on the cases before it.
    pub(super) async fn load(&self, case: &Case) -> Result<Arc<LoadedHandler>> {
        let mut spec = self.spec.clone();
        if !self.is_configured
            && let Some(first) = case.messages.first()
        {
            spec.lambda_trigger = first.saved.trigger;
        }
        spec.needs_batches |= case.messages.len() > 1;
        if !case.settings.is_empty() {
            spec.grants.config.get_or_insert_default().extend(case.settings.clone());
        }
        let secrets = case.secrets.iter();
        spec.grants.secrets =
            secrets.map(|(name, value)| (name.clone(), SecretText::new(&**value))).collect();

        let _progress = ProgressLines::start("compiling");
        load_into(&self.sandbox, &self.component, spec).await
    }

    /// Returns the differences from what the case expects, and the log of its first call.
    pub(super) async fn run(
        &self,
        handler: &LoadedHandler,
        case: &Case,
    ) -> (Vec<String>, Vec<String>) {
        self.network.start_case(case.exchanges.clone());
        // Abort the call if a server is missing, because many clients retry until the deadline.
        let result = tokio::select! {
            biased;
            () = self.network.wait_for_missing_server() => None,
            result = self.call(handler, case) => Some(result),
        };
        // A handler may still send requests after it has returned its outcome. Wait for those,
        // because the case may expect them.
        self.sandbox.finish_background_work().await;
        let background = handler.current().map(|version| version.take_background_failures());

        // List the problems of requests first, because a wrong request often causes a wrong
        // outcome.
        let mut problems = self.network.finish_case(matches!(result, Some(Ok(_))));
        match result {
            Some(Ok((differences, log))) => {
                problems.extend(differences.into_iter().chain(background.unwrap_or_default()));
                return (problems, log);
            }
            Some(Err(error)) => problems.push(format!("{error:#}")),
            // A client that lacks its address often connects to a default one.
            None => problems.extend(self.explain_missing_values(case)),
        }
        (problems, Vec::new())
    }

    fn explain_missing_values(&self, case: &Case) -> Option<String> {
        let has =
            |name: &String| case.secrets.contains_key(name) || case.settings.contains_key(name);
        let names = Vec::from_iter(self.unread_values.iter().filter(|name| !has(name)).cloned());
        (!names.is_empty()).then(|| {
            format!(
                "hint: the case has no value for {}; if the handler needs one for the address, \
                 add it to [secrets] or [settings]",
                names.join(", ")
            )
        })
    }

    async fn call(
        &self,
        handler: &LoadedHandler,
        case: &Case,
    ) -> Result<(Vec<String>, Vec<String>)> {
        ensure!(
            self.effects.database.is_some() || !case.database.is_used(),
            "the case has [database]; add `--database URL`"
        );
        let invocations = case.messages.iter().map(|it| invoke::invocation(it.saved.clone(), true));
        let batch = Batch::new(invocations).context("the case has no message")?;

        let (version, statements) = (handler.version(), &case.database.statements);
        let LocalBatch { report, mut calls, results, is_partial, .. } =
            self.effects.call_batch(&*version, batch.clone(), statements).await?;
        // As on a host, each message of a failed batch gets a separate call, and only those calls
        // decide the outcomes (B-3).
        let batch_fault = if batch.size() > 1 { report.result.as_ref().err() } else { None };
        if batch_fault.is_some() {
            calls.clear();
            for invocation in batch.iter() {
                let alone =
                    self.effects.call_batch(&*version, invocation.clone().into(), statements);
                calls.extend(alone.await?.calls);
            }
        }

        let mut problems = Vec::new();
        for ((message, call), number) in case.messages.iter().zip(&calls).zip(1..) {
            let prefix = match (calls.len(), batch_fault) {
                (1, _) => String::new(),
                (_, None) => format!("message {number}:\n"),
                (_, Some(_)) => format!("message {number}, alone after its batch failed:\n"),
            };
            problems
                .extend(compare(&message.expected, call).iter().map(|it| format!("{prefix}{it}")));
        }
        if let Some(fault) = batch_fault {
            let has_only_acks = calls.iter().all(LocalCall::is_ack);
            let is_explained = case.messages.iter().zip(&calls).any(|(message, call)| {
                difference::explains_fault(&message.expected, &call.report, fault)
            });
            if has_only_acks || !(is_explained || is_partial) {
                problems.push(difference::of_failed_batch(fault, has_only_acks));
            }
        }
        problems.extend(case.database.differences(&results));

        if calls.iter().any(|call| call.needs_database) {
            problems.push(format!("the handler runs SQL\nhint: {}", local::DATABASE_HINT));
        }
        Ok((problems, report.result.err().map_or(report.output, |fault| fault.last_logs)))
    }
}

fn compare(expected: &Expected, call: &LocalCall) -> Vec<String> {
    match difference::of_outcome(expected, &call.report) {
        Some(difference) => vec![difference],
        None => difference::of_published(expected, &call.published),
    }
}

fn list_references(handler: &HandlerConfig) -> BTreeSet<String> {
    let settings = handler.grants.config.iter().filter(|(_, it)| !matches!(it, Setting::Text(_)));
    handler.grants.secrets.keys().chain(settings.map(|(name, _)| name)).cloned().collect()
}

/// The handler without the settings and secrets that come from environment variables or files, so
/// that a case gives the same result on any machine.
fn without_references(handler: &HandlerConfig) -> HandlerConfig {
    let mut handler = handler.clone();
    handler.grants.secrets.clear();
    handler.grants.config.retain(|_, setting| matches!(setting, Setting::Text(_)));
    handler
}
