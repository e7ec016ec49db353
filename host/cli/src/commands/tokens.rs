//! `pumphouse tokens`: creates, lists and revokes the tokens of tenants.

use anyhow::{Context, Result};
use pumphouse_admin::{JsonToken, TokenList, TokenRequest};
use pumphouse_contract::Timestamp;
use ureq::http::Method;

use crate::args::tokens::{Action, Tokens};
use crate::exit::{Exit, print};
use crate::output::table::Column::Left;
use crate::output::table::table;
use crate::remote::client::Client;

pub(crate) fn tokens(Tokens { action, host }: &Tokens) -> Result<Exit> {
    let client = Client::find(host)?;
    match action {
        Action::Create { name, role, expires_in } => {
            let request = TokenRequest { role: *role, expires_in_seconds: *expires_in };
            let token: JsonToken = client.post(&path(name), &request)?;
            print(token.secret.context("the host sent no token")?);
        }
        Action::List { json } => {
            let list: TokenList = client.get("/v1/tokens")?;
            print(if *json { serde_json::to_string(&list)? } else { describe(&list.tokens) });
        }
        Action::Revoke { name } => {
            client.send(Method::DELETE, &path(name))?;
            print(format!("{name} is revoked"));
        }
    }
    Ok(Exit::Done)
}

fn describe(tokens: &[JsonToken]) -> String {
    if tokens.is_empty() {
        return "no tokens; create one with `pumphouse tokens create TENANT/NAME --role ROLE`"
            .into();
    }

    let to_row = |token: &JsonToken| {
        let expires = token.expires_at.map_or_else(|| "never".to_owned(), Timestamp::rfc3339);
        vec![token.name.clone(), token.role.label().to_owned(), token.created_at.rfc3339(), expires]
    };
    let rows: Vec<_> = tokens.iter().map(to_row).collect();
    table(&[Left("TOKEN"), Left("ROLE"), Left("CREATED"), Left("EXPIRES")], &rows)
}

fn path(name: &str) -> String {
    format!("/v1/tokens/{name}")
}
