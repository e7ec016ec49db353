//! `pumphouse check`: shows the errors and warnings of a configuration, and its effective settings.

mod grants;
mod rehearsal;

use anyhow::Result;
use pumphouse_config::{Code, Config, EffectiveSubscription, HandlerConfig};
use pumphouse_contract::TextError;
use pumphouse_contract::effective_limits::{EffectiveHandler, EffectiveTenant};
use serde_json::{Value, json};

use self::rehearsal::Rehearsal;
use crate::args::Check;
use crate::exit::{Exit, print};
use crate::output::render::count;
use crate::remote::hosts::LIMITS_NOTE;
use crate::{brokers, host, store};

pub(crate) fn check(arguments: &Check) -> Result<Exit> {
    let (path, brokers) = (arguments.config.path(), brokers::all());
    let result = pumphouse_config::check(path, &brokers, store::CHECK_URL, |handler| {
        if handler.grants.aws_role.is_some() && brokers::sts().is_none() {
            return Err(pumphouse_sandbox::NO_STS.into());
        }
        if handler.grants.google_service_account.is_some() && brokers::google_iam().is_none() {
            return Err(pumphouse_sandbox::NO_GOOGLE_IAM.into());
        }
        let HandlerConfig { component: Some(component), limits, .. } = handler else {
            return Ok([].into());
        };
        pumphouse_sandbox::check_component(component, limits.memory).map_err(TextError::new)
    });

    let (mut findings, config) = match result {
        Ok(loaded) => (loaded.warnings, Some(loaded.config)),
        Err(findings) => (findings, None),
    };
    let rehearsal = match &config {
        Some(config) if arguments.connect => Rehearsal::run(config)?,
        _ => Rehearsal::default(),
    };
    if arguments.connect {
        // `--connect` is meant to run with the host's secrets, so a secret that can't be read here
        // would be missing on the host too.
        findings.promote_to_errors(Code::Unreadable);
    }
    let exit = if findings.errors() == 0 { rehearsal.exit() } else { Exit::Configuration };
    let settings = config.as_ref().map(EffectiveSettings::new);
    let settings = settings.unwrap_or_default();
    if arguments.json {
        let findings = findings.iter().map(|it| Value::from_iter(it.fields())).collect();
        print(settings.to_json(findings, &rehearsal));
        return Ok(exit);
    }

    if !findings.is_empty() {
        print(findings.render(host::is_terminal()));
    }

    if arguments.verbose {
        settings.tenants.iter().for_each(print);
        settings.handlers.iter().for_each(print);
    }

    for subscription in &settings.subscriptions {
        print(rehearsal.describe(subscription).unwrap_or_else(|| subscription.to_string()));
        if arguments.verbose {
            for (name, value) in subscription.rows() {
                print(format!("  {name:<22}{value}"));
            }
        }
    }

    // Show each TCP grant with its maximum number of connections. The operator must make sure that
    // the server accepts that many from each host.
    for (name, handler) in config.iter().flat_map(|config| &config.handlers) {
        handler.grants.tcp.iter().for_each(|rule| print(format!("{name} connects to {rule}")));
    }

    if config.as_ref().is_some_and(|config| config.host.store.is_some()) {
        print(format!("\n{LIMITS_NOTE}\n"));
    }

    rehearsal.describe_state().for_each(print);

    let errors = (findings.errors() + rehearsal.errors()) as u64;
    let warnings = (findings.warnings() + rehearsal.warnings()) as u64;
    let totals = format!("{}, {}", count(errors, "error"), count(warnings, "warning"));
    match rehearsal.unreachable() {
        0 => print(totals),
        unreachable => print(format!("{totals}, {unreachable} unreachable")),
    }
    Ok(exit)
}

/// All settings of a valid configuration, including defaults.
#[derive(Default)]
struct EffectiveSettings<'a> {
    tenants: Vec<EffectiveTenant>,
    handlers: Vec<EffectiveHandler>,
    subscriptions: Vec<EffectiveSubscription<'a>>,
}

impl<'a> EffectiveSettings<'a> {
    fn new(config: &'a Config) -> Self {
        let tenants = config.tenants.keys();
        let handlers = config.handlers.keys();
        Self {
            tenants: tenants.filter_map(|name| config.effective_tenant(name)).collect(),
            handlers: handlers.filter_map(|name| config.effective_handler(name)).collect(),
            subscriptions: config.effective_subscriptions(),
        }
    }

    fn to_json(&self, findings: Vec<Value>, rehearsal: &Rehearsal) -> Value {
        let subscriptions = self.subscriptions.iter().map(|it| subscription_to_json(it, rehearsal));
        json!({
            "findings": findings,
            "state": rehearsal.state_to_json(),
            "tenants": self.tenants.iter().map(tenant_to_json).collect::<Vec<_>>(),
            "handlers": self.handlers.iter().map(handler_to_json).collect::<Vec<_>>(),
            "subscriptions": subscriptions.collect::<Vec<_>>(),
        })
    }
}

fn tenant_to_json(tenant: &EffectiveTenant) -> Value {
    let limits = Value::from_iter(tenant.limits.clone());
    json!({ "tenant": tenant.name, "handlers": tenant.handlers, "limits": limits })
}

fn handler_to_json(handler: &EffectiveHandler) -> Value {
    json!({
        "handler": handler.name,
        "component": handler.component,
        "instances": handler.instances,
        "limits": Value::from_iter(handler.limits.clone()),
        "grants": handler.grants,
    })
}

fn subscription_to_json(effective: &EffectiveSubscription<'_>, rehearsal: &Rehearsal) -> Value {
    let name = ("subscription", effective.subscription.name.clone());
    let rows = effective.rows().into_iter().chain([name]).map(|(key, text)| (key, json!(text)));
    rows.chain(rehearsal.to_json(effective).map(|json| ("broker", json))).collect()
}
