//! `pumphouse settings` and `pumphouse secrets`: the values that a tenant gives its handler.

use std::io::{IsTerminal, stdin};

use anyhow::{Context, Result, ensure};
use console::Term;
use pumphouse_admin::{ValueInfo, ValueKind, ValueList, ValueRequest};
use pumphouse_contract::text;
use pumphouse_telemetry::Escaped;
use ureq::http::Method;

use crate::args::HandlerOptions;
use crate::args::values::{SecretAction, Secrets, SettingAction, Settings};
use crate::exit::{Exit, print};
use crate::input::{check_name, read};
use crate::output::table::Column::Left;
use crate::output::table::table;
use crate::remote::client::Client;
use crate::remote::handler_name;

/// More than a host takes, even in UTF-16.
const MAX_INPUT_BYTES: u64 = 64 << 10;

pub(crate) fn settings(Settings { action, handler }: &Settings) -> Result<Exit> {
    let settings = Values::connect(handler, ValueKind::Setting)?;
    match action {
        SettingAction::Set { name, value, force } => {
            settings.checked(*force).set(name, value.clone())?
        }
        SettingAction::List { json } => settings.list(*json)?,
        SettingAction::Unset { name, force } => settings.checked(*force).unset(name)?,
    }
    Ok(Exit::Done)
}

pub(crate) fn secrets(Secrets { action, handler }: &Secrets) -> Result<Exit> {
    let secrets = Values::connect(handler, ValueKind::Secret)?;
    match action {
        SecretAction::Set { name, value } => {
            ensure!(
                value.is_empty() && !name.contains('='),
                "a secret's value can't be an argument, because other users and your shell's \
                 history would see it; give only the name, and type or pipe the value"
            );
            secrets.set(name, read_secret(name)?)?;
        }
        SecretAction::List { json } => secrets.list(*json)?,
        SecretAction::Unset { name } => secrets.unset(name)?,
    }
    Ok(Exit::Done)
}

fn read_secret(name: &str) -> Result<String> {
    if !stdin().is_terminal() {
        let text = text::read(&*read("-".as_ref(), MAX_INPUT_BYTES)?)
            .context("the value isn't text; encode a binary value, for example with base64")?;
        return Ok(text.trim_end_matches(['\r', '\n']).to_owned());
    }

    let terminal = Term::stderr();
    ensure!(terminal.is_term(), "can't ask for the value; pipe it to standard input");
    terminal.write_str(&format!("value of {name} (one line, not shown): "))?;
    terminal.read_secure_line().context("can't read the value")
}

/// The settings or the secrets of one handler.
struct Values {
    client: Client,
    handler: String,
    kind: ValueKind,
    /// The query that is appended to the URL of a change: `?force=true`, or nothing.
    query: &'static str,
}

impl Values {
    fn connect(options: &HandlerOptions, kind: ValueKind) -> Result<Self> {
        let (client, handler) = handler_name::connect(options)?;
        Ok(Self { client, handler, kind, query: "" })
    }

    /// Prepares for changing a setting. Without `force`, the host first checks that the handler
    /// starts with the change. That can take minutes, so the client gets a longer timeout.
    fn checked(self, force: bool) -> Self {
        let query = if force { "?force=true" } else { "" };
        Self { client: self.client.with_deployment_timeout(), query, ..self }
    }

    fn set(&self, name: &str, value: String) -> Result<()> {
        self.client.put(&self.path_of(name)?, &ValueRequest { value })?;
        print(format!("{name} is set; {} gets it within a few seconds", self.handler));
        Ok(())
    }

    fn unset(&self, name: &str) -> Result<()> {
        self.client.send(Method::DELETE, &self.path_of(name)?)?;
        print(format!("{name} is unset; {} loses it within a few seconds", self.handler));
        Ok(())
    }

    fn list(&self, json: bool) -> Result<()> {
        let list: ValueList = self.client.get(&self.path())?;
        print(if json { serde_json::to_string(&list)? } else { self.describe(&list.values) });
        Ok(())
    }

    fn describe(&self, values: &[ValueInfo]) -> String {
        let (handler, kind) = (&self.handler, self.kind.label());
        if values.is_empty() {
            return format!("{handler} has no {kind}s; add one with `pumphouse {kind}s set`");
        }

        let rows: Vec<_> = values.iter().map(to_row).collect();
        table(&[Left("NAME"), Left("UPDATED"), Left("BY"), Left("VALUE")], &rows)
    }

    fn path(&self) -> String {
        format!("/v1/handlers/{}/{}s", self.handler, self.kind.label())
    }

    fn path_of(&self, name: &str) -> Result<String> {
        check_name(self.kind.label(), name)?;
        Ok(format!("{}/{name}{}", self.path(), self.query))
    }
}

fn to_row(info: &ValueInfo) -> Vec<String> {
    let mut value = info.value.as_deref().unwrap_or("[secret]").to_owned();
    if let Some(problem) = &info.problem {
        value = format!("{value} ({problem})");
    }

    let cells = [&info.name, &info.updated_at.rfc3339(), &info.updated_by, &value];
    cells.iter().map(|cell| Escaped(cell).to_string()).collect()
}
