//! `pumphouse pause` and `pumphouse resume`.

use anyhow::Result;
use ureq::http::Method;

use crate::args::Pause;
use crate::commands::check_name;
use crate::commands::client::Client;
use crate::commands::hosts::is_shared;
use crate::exit::{Exit, print};

pub(crate) fn pause(Pause { subscription: name, host }: &Pause) -> Result<Exit> {
    check_name("subscription", name)?;
    let client = Client::find(host)?;
    let hosts = if is_shared(&client)? { "all hosts" } else { "this host" };

    client.send(Method::PUT, &path(name))?;
    print(format!("{name} is paused on {hosts} until `pumphouse resume {name}`"));
    Ok(Exit::Done)
}

pub(crate) fn resume(Pause { subscription: name, host }: &Pause) -> Result<Exit> {
    check_name("subscription", name)?;
    Client::find(host)?.send(Method::DELETE, &path(name))?;
    print(format!("{name} is resumed"));
    Ok(Exit::Done)
}

fn path(subscription: &str) -> String {
    format!("/v1/subscriptions/{subscription}/pause")
}
