//! `pumphouse check`: shows the errors and warnings of a configuration, and its effective settings.

use anyhow::Result;
use pumphouse_config::{Config, Diagnostic, Effective};
use pumphouse_contract::effective_limits::{EffectiveHandler, EffectiveTenant, Limit};
use serde_json::{Value, json};

use crate::args::Check;
use crate::exit::{Exit, print};
use crate::host;

pub(crate) fn check(arguments: &Check) -> Result<Exit> {
    let build = host::build();
    let (findings, config) = match pumphouse_config::check(&arguments.config, &build) {
        Ok(loaded) => (loaded.warnings, Some(loaded.config)),
        Err(findings) => (findings, None),
    };
    let exit = if config.is_some() { Exit::Done } else { Exit::Configuration };
    let settings = config.as_ref().map(|config| EffectiveSettings::of(config, &build));
    let settings = settings.unwrap_or_default();
    if arguments.json {
        print(settings.json(findings.iter().map(diagnostic).collect()));
        return Ok(exit);
    }
    if !findings.is_empty() {
        print(findings.render(host::is_terminal()));
    }
    if arguments.verbose {
        settings.tenants.iter().for_each(print);
        settings.handlers.iter().for_each(print);
    }
    for one in &settings.subscriptions {
        print(one);
        let rows = one.rows().into_iter().filter(|_| arguments.verbose);
        rows.for_each(|(name, value)| print(format!("  {name:<22}{value}")));
    }
    print(format!("{} errors, {} warnings", findings.errors(), findings.warnings()));
    Ok(exit)
}

/// All settings of a valid configuration, including defaults.
#[derive(Default)]
struct EffectiveSettings<'a> {
    tenants: Vec<EffectiveTenant>,
    handlers: Vec<EffectiveHandler>,
    subscriptions: Vec<Effective<'a>>,
}

impl<'a> EffectiveSettings<'a> {
    fn of(config: &'a Config, build: &'a pumphouse_config::Build) -> Self {
        let (tenants, handlers) = (config.tenants.keys(), config.handlers.keys());
        Self {
            tenants: tenants.filter_map(|name| config.tenant_terms(name)).collect(),
            handlers: handlers.filter_map(|name| config.handler_terms(name)).collect(),
            subscriptions: config.effective(build),
        }
    }

    fn json(&self, findings: Vec<Value>) -> Value {
        json!({
            "findings": findings,
            "tenants": self.tenants.iter().map(tenant).collect::<Vec<_>>(),
            "handlers": self.handlers.iter().map(handler).collect::<Vec<_>>(),
            "subscriptions": self.subscriptions.iter().map(subscription).collect::<Vec<_>>(),
        })
    }
}

fn tenant(one: &EffectiveTenant) -> Value {
    json!({ "tenant": one.name, "handlers": one.handlers, "limits": limits(&one.limits) })
}

fn handler(one: &EffectiveHandler) -> Value {
    json!({
        "handler": one.name,
        "component": one.component,
        "instances": one.instances,
        "limits": limits(&one.limits),
        "grants": one.grants,
    })
}

fn limits(limits: &[Limit]) -> Value {
    Value::Object(limits.iter().map(|(name, value)| ((*name).to_owned(), json!(value))).collect())
}

fn diagnostic(one: &Diagnostic) -> Value {
    Value::Object(
        one.fields().into_iter().map(|(name, value)| (name.to_owned(), json!(value))).collect(),
    )
}

fn subscription(one: &Effective<'_>) -> Value {
    let mut fields: serde_json::Map<String, Value> =
        one.rows().into_iter().map(|(name, value)| (name.to_owned(), value.into())).collect();
    fields.insert("subscription".to_owned(), one.subscription.name.clone().into());
    Value::Object(fields)
}
