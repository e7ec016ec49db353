//! `pumphouse invoke`: calls a handler once, without a broker.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use anyhow::{Context, Result, bail};
use base64::Engine;
use base64::engine::general_purpose::STANDARD;
use bytes::Bytes;
use pumphouse_config::Secret;
use pumphouse_contract::ports::{Handler, Invocation};
use pumphouse_contract::{CallReport, Count, Message, Outcome, Timestamp};
use pumphouse_sandbox::{
    CompileMode, Grants, HandlerSpec, HttpGrant, HttpRule, Limits, Sandbox, SandboxSettings,
    SecretText,
};
use serde::Deserialize;
use serde_json::{Value, json};

use crate::args::Invoke;
use crate::commands::{read, split_pair};
use crate::exit::{Exit, print};
use crate::host;

/// The message file's format.
#[derive(Debug, Deserialize)]
#[serde(deny_unknown_fields)]
struct MessageFile {
    #[serde(default = "example_id")]
    id: String,
    #[serde(default)]
    source: String,
    #[serde(default)]
    delivery_count: u32,
    #[serde(default)]
    headers: BTreeMap<String, String>,
    content_type: Option<String>,
    ordering_key: Option<String>,
    published_at: Option<u64>,
    #[serde(default)]
    body: String,
    body_base64: Option<String>,
}

fn example_id() -> String {
    "invoke-1".to_owned()
}

pub(crate) fn invoke(arguments: &Invoke) -> Result<Exit> {
    let invocation = invocation(arguments)?;
    host::log_as_text()?;
    let runtime = tokio::runtime::Builder::new_current_thread().enable_all().build()?;
    let (report, digest) = runtime.block_on(call(arguments, invocation))?;
    let answer = describe(&report, &digest);
    if arguments.json {
        print(&answer);
    } else {
        print(serde_json::to_string_pretty(&answer)?);
    }
    Ok(if report.result.is_ok() { Exit::Done } else { Exit::Failed })
}

fn invocation(arguments: &Invoke) -> Result<Invocation> {
    let path = arguments.message.display();
    let file: MessageFile = serde_json::from_slice(&read(&arguments.message)?)
        .with_context(|| format!("{path} isn't a valid message"))?;
    let body = match &file.body_base64 {
        Some(text) => STANDARD.decode(text).with_context(|| format!("body_base64 of {path}"))?,
        None => file.body.into_bytes(),
    };
    Ok(Invocation {
        message: Arc::new(Message {
            id: file.id,
            headers: file.headers.into_iter().collect(),
            content_type: file.content_type,
            ordering_key: file.ordering_key,
            published_at: file.published_at.map(Timestamp),
            body: Bytes::from(body),
        }),
        source: file.source.into(),
        subscription: "invoke".into(),
        count: Count(file.delivery_count),
    })
}

async fn call(arguments: &Invoke, invocation: Invocation) -> Result<(CallReport, String)> {
    let settings: BTreeMap<String, String> =
        arguments.settings.iter().map(|text| split_pair(text)).collect::<Result<_>>()?;
    let memory = arguments.memory.saturating_mul(1 << 20);
    let spec = HandlerSpec {
        name: "invoke/handler".to_owned(),
        component: arguments.component.clone(),
        limits: Limits {
            memory,
            deadline: Duration::from_millis(arguments.deadline),
            ..Limits::default()
        },
        grants: Grants {
            config: (!settings.is_empty()).then_some(settings),
            secrets: secrets(&arguments.secrets)?,
            http: http(arguments)?,
            wasi_async: arguments.wasi_async,
            ..Grants::default()
        },
        watch: false,
        ..HandlerSpec::new("invoke/handler", arguments.component.clone())
    };
    let sandbox = Sandbox::new(SandboxSettings {
        max_instances: 2,
        max_memory: memory,
        compile_mode: CompileMode::Worker(host::compile_worker()),
        ..SandboxSettings::default()
    })?;
    let version = sandbox.load(spec).await?.version();
    Ok((version.call(invocation).await, version.digest().to_owned()))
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
    Ok(host::grants::allow_http(&grants, Duration::from_millis(arguments.deadline)))
}

fn describe(report: &CallReport, digest: &str) -> Value {
    let mut answer = match &report.result {
        Ok(Outcome::Ack) => json!({ "outcome": "ack" }),
        Ok(Outcome::Defer(after)) => {
            json!({ "outcome": "defer", "after_ms": after.map(|after| after.as_millis() as u64) })
        }
        Ok(Outcome::Reject(rejection)) => json!({
            "outcome": "reject",
            "reason": rejection.reason.label(),
            "description": rejection.description,
        }),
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
