//! `pumphouse invoke`: calls a handler without a broker.

mod output;

use std::collections::{BTreeMap, BTreeSet};
use std::path::Path;
use std::sync::Arc;
use std::time::Duration;

use anyhow::{Context, Result, ensure};
use pumphouse_config::{Config, HandlerConfig};
use pumphouse_contract::copy::{count_in_copy, for_handler, is_dead_letter};
use pumphouse_contract::ports::{Effects, Handler, Invocation, Version};
use pumphouse_pump::NamedSinks;
use pumphouse_runtime::{Connections, grants, to_spec, url_reader};
use pumphouse_sandbox::{Grants, HandlerSpec, HttpGrant, HttpRule, Limits, SecretText};
use pumphouse_telemetry::Escaped;

use crate::args::{Invoke, parse_secret};
use crate::exit::{Exit, note, print};
use crate::host;
use crate::input::split_pair;
use crate::local::sandbox::{HANDLER, load_component};
use crate::local::{self, LocalEffects};
use crate::messages::{self, SavedMessage};
use crate::remote::handler_name::{find_configured, folder_name};

pub(crate) fn invoke(arguments: &Invoke) -> Result<Exit> {
    let messages = input(arguments)?;
    pumphouse_telemetry::init_command_logs()?;
    pumphouse_sandbox::raise_open_files();

    let config = arguments.config.as_deref().map(host::load).transpose()?;
    let config = config.map(|loaded| loaded.config);
    let runtime = tokio::runtime::Builder::new_current_thread().enable_all().build()?;

    runtime.block_on(async {
        let connections = match &config {
            Some(config) if arguments.commit => Some(Connections::new(config)),
            _ => None,
        };
        let exit = call_each(arguments, config.as_ref(), connections.as_ref(), messages).await;

        // Close the connections even after an error, because some brokers' clients run threads that
        // must be stopped.
        if let Some(connections) = connections {
            connections.close().await;
        }
        exit
    })
}

/// Loads the handler, and calls it with each message. The messages that it publishes are really
/// sent only if there are `connections`.
async fn call_each(
    arguments: &Invoke,
    config: Option<&Config>,
    connections: Option<&Connections>,
    messages: Vec<SavedMessage>,
) -> Result<Exit> {
    let name = arguments.handler.as_deref();
    let handler = config.map(|config| find_handler(config, name, &arguments.component, &messages));
    let handler = handler.transpose()?;
    let spec = match handler {
        Some(handler) => to_spec(handler)?,
        None => spec_from_options(arguments, &messages)?,
    };

    let effects = open_effects(arguments, handler, connections, spec.limits.deadline).await?;
    let host = config.map(|config| &config.host);
    let (sandbox, loaded) = load_component(&arguments.component, spec, host).await?;
    let version = loaded.version();
    let sinks = if connections.is_some() { effects.destinations.as_deref() } else { None };

    let exit = call_in_order(arguments, &effects, version.as_ref(), sinks, messages).await;
    sandbox.finish_background_work().await;

    let failures = loaded.current().map(|it| it.take_background_failures()).unwrap_or_default();
    ensure!(failures.is_empty() || exit.is_err(), "{}", failures.join("; "));
    exit
}

async fn call_in_order(
    arguments: &Invoke,
    effects: &LocalEffects,
    version: &dyn Version,
    sinks: Option<&NamedSinks>,
    messages: Vec<SavedMessage>,
) -> Result<Exit> {
    let mut exit = Exit::Done;
    let has_several = messages.len() > 1;
    for saved in messages {
        let invocation = invocation(saved, arguments.keep_rejection);
        if has_several && !arguments.json {
            print(format!("message {}", Escaped(&invocation.message.id)));
        }

        let call = effects.call(version, invocation).await?;
        let sent = match sinks {
            Some(sinks) => Some(local::publish(sinks, &call.published).await),
            None => None,
        };
        output::show(arguments, &call, version.digest(), sent.as_ref().map(Result::is_ok));

        sent.transpose()?;
        if call.report.result.is_err() {
            exit = Exit::Failed;
        }
    }
    Ok(exit)
}

async fn open_effects(
    arguments: &Invoke,
    handler: Option<&HandlerConfig>,
    connections: Option<&Connections>,
    deadline: Duration,
) -> Result<LocalEffects> {
    let granted = handler.and_then(|handler| handler.grants.database.as_ref());
    let url = arguments.database.url_reader().or_else(|| Some(url_reader(&granted?.url)));
    ensure!(
        !arguments.commit || url.is_some() || handler.is_some(),
        "--commit needs a database or destinations; add --database URL or --config pumphouse.toml"
    );

    let database = local::open_database(url, handler, deadline, arguments.commit).await?;
    let destinations = match (handler, connections, &arguments.config) {
        (Some(handler), Some(connections), Some(config)) => {
            Some(local::connect(handler, connections, config).await?)
        }
        _ => handler.map(local::unconnected),
    };
    Ok(LocalEffects { destinations, database, commits: arguments.commit })
}

fn input(arguments: &Invoke) -> Result<Vec<SavedMessage>> {
    if let Some(path) = &arguments.message {
        return messages::read(path);
    }
    let mut saved = SavedMessage::default();
    saved.message.body = arguments.body.clone().unwrap_or_default().into();
    Ok(vec![saved])
}

pub(super) fn invocation(saved: SavedMessage, keep_rejection: bool) -> Invocation {
    let SavedMessage { mut message, source, count, lambda_metadata, .. } =
        if keep_rejection { saved } else { saved.into_original() };
    if message.id.is_empty() {
        message.id = "invoke-1".to_owned();
    }

    Invocation {
        count: if is_dead_letter(&message.headers) {
            count_in_copy(&message.headers)
        } else {
            count
        },
        message: for_handler(&Arc::new(message), &source, keep_rejection),
        source: source.into(),
        subscription: "invoke".into(),
        event_source: None,
        lambda_metadata,
        may_start_late: false,
        effects: Effects::default(),
    }
}

/// Finds the handler whose grants and limits apply. `name` comes from `--handler`. Without it, this
/// takes the configuration's only handler, or else the only one that has this component. If that
/// doesn't decide it and the messages are dead letters, it takes the handler that rejected them.
/// For other messages, it takes the handler with the current folder's name.
pub(super) fn find_handler<'a>(
    config: &'a Config,
    name: Option<&str>,
    component: &Path,
    messages: &[SavedMessage],
) -> Result<&'a HandlerConfig> {
    let names = config.handlers.keys().map(String::as_str).collect::<Vec<_>>().join(", ");
    if let Some(name) = name {
        return find_configured(config, name);
    }

    let component =
        component.canonicalize().with_context(|| format!("can't read {}", component.display()))?;
    let has_component = |handler: &&HandlerConfig| {
        handler.component.iter().any(|path| path.canonicalize().is_ok_and(|path| path == component))
    };
    let all = || config.handlers.values();
    if let Some(handler) = only(all()).or_else(|| only(all().filter(has_component))) {
        return Ok(handler);
    }

    let rejecters: BTreeSet<_> = messages.iter().map(SavedMessage::rejecting_handler).collect();
    let rejecter = only(rejecters.into_iter()).flatten().and_then(|name| config.handlers.get(name));
    if messages.iter().all(|message| message.rejecting_handler().is_none())
        && let Ok(handler) = find_configured(config, &folder_name()?)
    {
        note(format!("using the grants of {}, which has the folder's name", handler.name));
        return Ok(handler);
    }
    let handler = rejecter.with_context(|| {
        format!("can't tell whose grants to use; add --handler with one of: {names}")
    })?;
    note(format!("using the grants of {}, which rejected the message", handler.name));
    Ok(handler)
}

pub(super) fn only<T>(mut items: impl Iterator<Item = T>) -> Option<T> {
    let first = items.next()?;
    items.next().is_none().then_some(first)
}

fn spec_from_options(arguments: &Invoke, messages: &[SavedMessage]) -> Result<HandlerSpec> {
    let settings: BTreeMap<String, String> =
        arguments.settings.iter().map(|text| split_pair(text)).collect::<Result<_>>()?;
    let memory = arguments.memory;

    Ok(HandlerSpec {
        limits: Limits { memory, deadline: arguments.deadline, ..Limits::default() },
        grants: Grants {
            config: (!settings.is_empty()).then_some(settings),
            secrets: secrets(&arguments.secrets)?,
            http: http(arguments)?,
            ..Grants::default()
        },
        lambda_trigger: messages.first().map(|saved| saved.trigger).unwrap_or_default(),
        ..HandlerSpec::new(HANDLER, &arguments.component)
    })
}

/// Parses `NAME=env:VARIABLE` and `NAME=file:PATH`.
fn secrets(arguments: &[String]) -> Result<BTreeMap<String, SecretText>> {
    let references = arguments.iter().map(|text| {
        // Don't print the value, because it may be the secret itself.
        let (name, from) =
            text.split_once('=').context("--secret needs NAME=env:VARIABLE or NAME=file:PATH")?;
        let secret = parse_secret(from).with_context(|| {
            format!(
                "--secret {name}=… isn't a reference to a secret; write env:VARIABLE or file:PATH"
            )
        })?;
        Ok((name.to_owned(), secret))
    });
    Ok(grants::resolve_secrets(&references.collect::<Result<_>>()?)?)
}

/// The grant for the servers in `--http`. `--http-methods` applies to all of them.
fn http(arguments: &Invoke) -> Result<Option<HttpGrant>> {
    let methods: Vec<String> = if arguments.methods == ["*"] {
        HttpRule::ALL_METHODS.map(str::to_owned).to_vec()
    } else {
        arguments.methods.iter().map(|method| method.to_ascii_uppercase()).collect()
    };
    let grant = |host: &String| {
        let rule = HttpRule::parse(host).with_context(|| format!("--http {host}"))?;
        let methods = methods.clone();
        Ok(HttpRule { methods, private: arguments.private, ..rule })
    };
    let grants: Vec<_> = arguments.http.iter().map(grant).collect::<Result<_>>()?;
    Ok(grants::allow_http(&grants))
}
