//! Runs test cases. Calls the component as `pumphouse invoke` does, but answers its HTTP requests
//! from the case, and uses no brokers and none of the user's secrets.

use std::path::PathBuf;
use std::sync::Arc;

use anyhow::{Context, Result};
use pumphouse_config::{HandlerConfig, Setting};
use pumphouse_contract::BatchReport;
use pumphouse_contract::ports::{Batch, Handler as _};
use pumphouse_runtime::to_spec;
use pumphouse_sandbox::{HandlerSpec, LoadedHandler, Sandbox, SandboxSettings, SecretText};

use super::case::{Case, Expected};
use super::difference;
use super::mock::{ExampleKeys, PreparedResponses};
use crate::args::Test;
use crate::commands::invoke;
use crate::local::sandbox::{HANDLER, create_sandbox, load_into, sandbox_settings};
use crate::local::{self, LocalCall, LocalEffects};
use crate::output::progress::ProgressLines;
use crate::remote::handler_name::read_project_config;

pub(super) struct Runner {
    sandbox: Sandbox,
    component: PathBuf,
    /// The limits and grants that all cases share.
    spec: HandlerSpec,
    /// Whether the project's configuration has the handler.
    is_configured: bool,
    responses: Arc<PreparedResponses>,
    effects: LocalEffects,
}

impl Runner {
    pub(super) async fn new(component: PathBuf, arguments: &Test) -> Result<Self> {
        let config = read_project_config(arguments.handler.as_deref())?;
        let name = arguments.handler.as_deref();
        let handler = config.as_ref().map(|it| invoke::find_handler(it, name, &component, &[]));
        let handler = handler.transpose()?;
        let spec = match handler {
            Some(handler) => to_spec(&without_references(handler))?,
            None => HandlerSpec::new(HANDLER, &component),
        };

        // Use only the database of `--database`. The one in `grants.database` may be the production
        // database.
        let url = arguments.database.url_reader();
        let database = local::open_database(url, handler, spec.limits.deadline, false).await?;
        let destinations = handler.map(local::unconnected);
        let effects = LocalEffects { destinations, database, commits: false };

        let responses = Arc::new(PreparedResponses::default());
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
        let sandbox = create_sandbox(settings, Some(responses.clone()))?;
        Ok(Self { sandbox, component, spec, is_configured: handler.is_some(), responses, effects })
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

    /// Returns the differences from what the case expects, and the report of its first call.
    pub(super) async fn call(
        &self,
        handler: &LoadedHandler,
        case: &Case,
    ) -> Result<(Vec<String>, BatchReport)> {
        self.responses.start_case(case.exchanges.clone());
        let invocations = case.messages.iter().map(|it| invoke::invocation(it.saved.clone(), true));
        let batch = Batch::new(invocations).context("the case has no message")?;

        let version = handler.version();
        let (report, mut calls) = self.effects.call_batch(&*version, batch.clone()).await?;
        // As on a host, each message of a failed batch gets a separate call, and only those calls
        // decide the outcomes (B-3).
        let batch_fault = if batch.size() > 1 { report.result.as_ref().err() } else { None };
        if batch_fault.is_some() {
            calls.clear();
            for invocation in batch.iter() {
                calls.push(self.effects.call(&*version, invocation.clone()).await?);
            }
        }
        // A handler may still send requests after it has returned its outcome. Wait for those,
        // because the case may expect them.
        self.sandbox.finish_background_work().await;

        // List the problems of requests first, because a wrong request often causes a wrong
        // outcome.
        let mut problems = self.responses.finish_case();
        for ((message, call), number) in case.messages.iter().zip(&calls).zip(1..) {
            let prefix = match (calls.len(), batch_fault) {
                (1, _) => String::new(),
                (_, None) => format!("message {number}:\n"),
                (_, Some(_)) => format!("message {number}, alone after its batch failed:\n"),
            };
            problems
                .extend(compare(&message.expected, call).iter().map(|it| format!("{prefix}{it}")));
        }
        if let Some(fault) = batch_fault
            && calls.iter().all(LocalCall::is_ack)
        {
            problems.push(difference::of_failed_batch(fault));
        }

        if calls.iter().any(|call| call.needs_database)
            && let Some(last) = problems.last_mut()
        {
            *last = format!("{last}\nhint: {}", local::DATABASE_HINT);
        }
        Ok((problems, report))
    }
}

fn compare(expected: &Expected, call: &LocalCall) -> Vec<String> {
    match difference::of_outcome(expected, &call.report) {
        Some(difference) => vec![difference],
        None => difference::of_published(expected, &call.published),
    }
}

/// The handler without the settings and secrets that come from environment variables or files, so
/// that a case gives the same result on any machine.
fn without_references(handler: &HandlerConfig) -> HandlerConfig {
    let mut handler = handler.clone();
    handler.grants.secrets.clear();
    handler.grants.config.retain(|_, setting| matches!(setting, Setting::Text(_)));
    handler
}
