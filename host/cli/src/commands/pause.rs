//! `pumphouse pause` and `pumphouse resume`.

use anyhow::{Result, bail};
use pumphouse_admin::UnconfirmedPause;
use ureq::http::Method;

use crate::args::Pause;
use crate::exit::{Exit, note, print};
use crate::input::check_name;
use crate::remote::client::Client;
use crate::remote::hosts::{describe_unconfirmed, is_shared};

pub(crate) fn pause(Pause { subscription: name, host }: &Pause) -> Result<Exit> {
    check_name("subscription", name)?;
    let client = Client::find(host)?;
    let hosts = if is_shared(&client)? { "all hosts" } else { "this host" };

    if let Some(problem) = send(&client, Method::PUT, name)? {
        bail!(problem);
    }
    print(format!("{name} is paused on {hosts} until `pumphouse resume {name}`"));
    Ok(Exit::Done)
}

pub(crate) fn resume(Pause { subscription: name, host }: &Pause) -> Result<Exit> {
    check_name("subscription", name)?;
    if let Some(problem) = send(&Client::find(host)?, Method::DELETE, name)? {
        note(format!("warning: {problem}"));
    }
    print(format!("{name} is resumed"));
    Ok(Exit::Done)
}

/// Returns the problem if some hosts haven't confirmed the change.
fn send(client: &Client, method: Method, subscription: &str) -> Result<Option<String>> {
    let path = format!("/v1/subscriptions/{subscription}/pause");
    let answer: Option<UnconfirmedPause> = client.send_for_optional(method, &path)?;
    Ok(answer.map(|it| describe_unconfirmed(&it.unconfirmed_hosts)))
}
