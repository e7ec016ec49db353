//! `pumphouse invoke`: calls a handler without a broker.

use std::collections::BTreeMap;
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::time::Duration;

use anyhow::{Context, Result, bail};
use pumphouse_admin::outcome_json;
use pumphouse_config::{Config, Secret};
use pumphouse_contract::CallReport;
use pumphouse_contract::copy::{count_in_copy, for_handler, is_rejected_copy};
use pumphouse_contract::ports::{Handler, Invocation, Version};
use pumphouse_sandbox::{
    CompileMode, CompileWorker, Grants, HandlerSpec, HttpGrant, HttpRule, Limits, Sandbox,
    SandboxError, SandboxSettings, SecretText,
};
use pumphouse_telemetry::Escaped;
use serde_json::{Value, json};

use crate::args::Invoke;
use crate::commands::messages::{self, SavedMessage};
use crate::commands::render::{indented, result};
use crate::commands::split_pair;
use crate::exit::{Exit, print};
use crate::host;

const HANDLER: &str = "invoke/handler";

pub(crate) fn invoke(arguments: &Invoke) -> Result<Exit> {
    let messages = input(arguments)?;
    pumphouse_telemetry::init_command_logs()?;
    let runtime = tokio::runtime::Builder::new_current_thread().enable_all().build()?;
    runtime.block_on(async {
        let (_sandbox, version) = load(arguments).await?;
        let (mut exit, has_several) = (Exit::Done, messages.len() > 1);
        for saved in messages {
            let invocation = invocation(saved, arguments.keep_rejection);
            if has_several && !arguments.json {
                print(format!("message {}", Escaped(&invocation.message.id)));
            }
            let report = version.call(invocation).await;
            let answer = describe(&report, version.digest());
            if arguments.json {
                print(&answer);
            } else {
                print(result(&answer) + &indented(&answer, "backtrace"));
            }
            if let Err(fault) = &report.result {
if arguments.grants.is_none() && fault.detail.contains("grants.") {
tracing::warn!("invoke uses the grants of a configuration only with `--grants pumphouse.toml`");
}
                exit = Exit::Failed;
            }
        }
        Ok(exit)
    })
}

fn input(arguments: &Invoke) -> Result<Vec<SavedMessage>> {
    if let Some(path) = &arguments.message {
        return messages::read(path);
    }
    let mut saved = SavedMessage::default();
    saved.message.body = arguments.body.clone().unwrap_or_default().into();
    Ok(vec![saved])
}

fn invocation(saved: SavedMessage, keep_rejection: bool) -> Invocation {
    let SavedMessage { mut message, source, count } =
        if keep_rejection { saved } else { saved.into_original() };
    if message.id.is_empty() {
        message.id = "invoke-1".to_owned();
    }
    Invocation {
        count: if is_rejected_copy(&message.headers) {
            count_in_copy(&message.headers)
        } else {
            count
        },
        message: for_handler(&Arc::new(message), keep_rejection),
        source: source.into(),
        subscription: "invoke".into(),
    }
}

async fn load(arguments: &Invoke) -> Result<(Sandbox, Arc<dyn Version>)> {
    let (spec, http_ca_file) = match &arguments.grants {
        Some(path) => {
            let config = host::load(path)?.config;
            (spec_from_config(&config, &arguments.component)?, config.host.http_ca_file)
        }
        None => (spec_from_options(arguments)?, None),
    };
    let sandbox = create_sandbox(spec.limits.memory, http_ca_file)?;
    let spec = HandlerSpec {
        name: HANDLER.to_owned(),
        component: arguments.component.clone(),
        watch: false,
        ..spec
    };
    let version = sandbox.load(spec).await?.version();
    Ok((sandbox, version))
}

/// Uses the configuration's only handler, or the one with this component.
fn spec_from_config(config: &Config, component: &Path) -> Result<HandlerSpec> {
    let component =
        component.canonicalize().with_context(|| format!("can't read {}", component.display()))?;
    let mut handlers: Vec<_> = config.handlers.values().collect();
    if handlers.len() > 1 {
        handlers
            .retain(|handler| handler.component.canonicalize().is_ok_and(|path| path == component));
    }
    match handlers.as_slice() {
        [handler] => host::to_spec(handler),
        all => bail!(
            "--grants needs exactly one handler with the component {}, but the file has {}",
            component.display(),
            all.len()
        ),
    }
}

fn spec_from_options(arguments: &Invoke) -> Result<HandlerSpec> {
    let settings: BTreeMap<String, String> =
        arguments.settings.iter().map(|text| split_pair(text)).collect::<Result<_>>()?;
    let memory = arguments.memory;
    Ok(HandlerSpec {
        limits: Limits { memory, deadline: arguments.deadline, ..Limits::default() },
        grants: Grants {
            config: (!settings.is_empty()).then_some(settings),
            secrets: secrets(&arguments.secrets)?,
            http: http(arguments)?,
            wasi_async: arguments.wasi_async,
            ..Grants::default()
        },
        ..HandlerSpec::new(HANDLER, &arguments.component)
    })
}

fn create_sandbox(max_memory: u64, http_ca_file: Option<PathBuf>) -> Result<Sandbox, SandboxError> {
    // The compiler's limits protect other tenants. Here there are none, and the user can press Ctrl-C.
    let day = Duration::from_secs(86_400);
    let worker = CompileWorker {
        max_memory: 1 << 40,
        max_cpu_time: day,
        timeout: day,
        ..host::compile_worker()
    };
    let settings = SandboxSettings {
        http_ca_files: http_ca_file.into_iter().collect(),
        max_instances: 2,
        max_heavy_instances: 2,
        max_memory,
        compile_mode: CompileMode::Worker(worker),
        ..SandboxSettings::default()
    };
    match Sandbox::new(SandboxSettings { cache: user_cache(), ..settings.clone() }) {
        Err(error @ SandboxError::Cache(..)) => {
            tracing::warn!(%error, "compiled component not cached");
            Sandbox::new(settings)
        }
        result => result,
    }
}

fn user_cache() -> Option<PathBuf> {
    let configured =
        std::env::var_os("XDG_CACHE_HOME").map(PathBuf::from).filter(|path| path.is_absolute());
    Some(configured.or_else(|| Some(std::env::home_dir()?.join(".cache")))?.join("pumphouse"))
}

/// Parses `NAME=env:VARIABLE` and `NAME=file:PATH`.
fn secrets(arguments: &[String]) -> Result<BTreeMap<String, SecretText>> {
    let references = arguments.iter().map(|text| {
        let (name, from) = split_pair(text)?;
        let secret = match from.split_once(':') {
            Some(("env", variable)) => Secret::Env(variable.to_owned()),
            Some(("file", path)) => Secret::File(path.into()),
            // Don't print the value, because it may be the secret itself.
            _ => bail!(
                "--secret {name}=… isn't a reference to a secret; write env:VARIABLE or file:PATH"
            ),
        };
        Ok((name, secret))
    });
    host::grants::resolve_secrets(&references.collect::<Result<_>>()?)
}

/// The hosts that the handler may call. All allow the same methods.
fn http(arguments: &Invoke) -> Result<Option<HttpGrant>> {
    let methods: Vec<String> =
        arguments.methods.iter().map(|method| method.to_ascii_uppercase()).collect();
    let grant = |host: &String| {
        let rule = HttpRule::parse(host).with_context(|| format!("--http {host}"))?;
        let methods = methods.clone();
        Ok(HttpRule { methods, private: arguments.private, ..rule })
    };
    let grants: Vec<_> = arguments.http.iter().map(grant).collect::<Result<_>>()?;
    Ok(host::grants::allow_http(&grants, arguments.deadline))
}

fn describe(report: &CallReport, digest: &str) -> Value {
    let mut answer = match &report.result {
        Ok(outcome) => outcome_json(outcome),
        Err(fault) => json!({
            "fault": fault.kind.label(),
            "detail": fault.detail,
            "backtrace": fault.backtrace,
            "last_logs": fault.last_logs,
        }),
    };
    if let Some(object) = answer.as_object_mut() {
        object.insert("version".to_owned(), digest.into());
        object.insert("cpu_us".to_owned(), (report.usage.cpu.as_micros() as u64).into());
        object.insert("memory_peak".to_owned(), report.usage.memory_peak.into());
        object.insert("host_calls".to_owned(), report.usage.host_calls.into());
        object.insert("bytes_in".to_owned(), report.usage.bytes_in.into());
        object.insert("bytes_out".to_owned(), report.usage.bytes_out.into());
    }
    answer
}
