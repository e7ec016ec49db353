//! Calls a component as `invoke` does, but without HTTP, brokers and the user's secrets.

use std::path::PathBuf;
use std::sync::Arc;

use anyhow::Result;
use pumphouse_config::{HandlerConfig, Setting};
use pumphouse_contract::CallReport;
use pumphouse_contract::ports::Handler as _;
use pumphouse_runtime::to_spec;
use pumphouse_sandbox::{HandlerSpec, LoadedHandler, Sandbox, SandboxSettings, SecretText};

use super::case::Case;
use super::difference;
use super::mock::{ExampleKeys, PreparedResponses};
use crate::args::Test;
use crate::commands::invoke;
use crate::local::sandbox::{HANDLER, create_sandbox, load_into, sandbox_settings};
use crate::local::{self, LocalEffects};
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

        // Never the one in `grants.database`, which may be the real one.
        let url = arguments.database.url_reader();
        let database = local::open_database(url, handler, spec.limits.deadline, false).await?;
        let destinations = handler.map(local::unconnected);
        let effects = LocalEffects { destinations, database, commits: false };

        let responses = Arc::new(PreparedResponses::default());
        let host = config.as_ref().map(|config| &config.host);
        let settings = SandboxSettings {
            sts: Some(Arc::new(ExampleKeys)),
            google_iam: Some(Arc::new(ExampleKeys)),
            // The mock is in this process. Building the project has already run its code.
            workers: None,
            ..sandbox_settings(host)
        };
        let sandbox = create_sandbox(settings, Some(responses.clone()))?;
        Ok(Self { sandbox, component, spec, is_configured: handler.is_some(), responses, effects })
    }

    /// Each case gets a new handler, so that it doesn't depend on the cases before it.
    pub(super) async fn load(&self, case: &Case) -> Result<Arc<LoadedHandler>> {
        let mut spec = self.spec.clone();
        if !self.is_configured {
            spec.lambda_trigger = case.message.trigger;
        }
        if !case.settings.is_empty() {
            spec.grants.config.get_or_insert_default().extend(case.settings.clone());
        }
        let secrets = case.secrets.iter();
        spec.grants.secrets =
            secrets.map(|(name, value)| (name.clone(), SecretText::new(&**value))).collect();

        let _progress = ProgressLines::start("compiling");
        load_into(&self.sandbox, &self.component, spec).await
    }

    /// Also returns the differences from what the case expects.
    pub(super) async fn call(
        &self,
        handler: &LoadedHandler,
        case: &Case,
    ) -> Result<(Vec<String>, CallReport)> {
        self.responses.start_case(case.exchanges.clone());
        let invocation = invoke::invocation(case.message.clone(), true);
        let call = self.effects.call(handler.version().as_ref(), invocation).await?;
        // The case also expects the requests that follow the answer.
        self.sandbox.finish_background_work().await;

        // A wrong request often causes a wrong outcome, so it comes first.
        let mut problems = self.responses.finish_case();
        match difference::of_outcome(&case.expected, &call.report) {
            Some(difference) => problems.push(difference),
            None => problems.extend(difference::of_published(&case.expected, &call.published)),
        }
        if call.needs_database
            && let Some(last) = problems.last_mut()
        {
            *last = format!("{last}\nhint: {}", local::DATABASE_HINT);
        }
        Ok((problems, call.report))
    }
}

/// Leaves out the values in variables and files, so that a case passes on any machine.
fn without_references(handler: &HandlerConfig) -> HandlerConfig {
    let mut handler = handler.clone();
    handler.grants.secrets.clear();
    handler.grants.config.retain(|_, setting| matches!(setting, Setting::Text(_)));
    handler
}
