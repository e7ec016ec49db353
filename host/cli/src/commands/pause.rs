//! `pumphouse pause` and `pumphouse resume`.

use anyhow::Result;
use ureq::http::Method;

use crate::args::Pause;
use crate::commands::check_name;
use crate::commands::client::Client;
use crate::exit::{Exit, print};

pub(crate) fn pause(arguments: &Pause) -> Result<Exit> {
    let name = request(arguments, Method::PUT)?;
    print(format!("{name} is paused on this host until `pumphouse resume {name}`"));
    Ok(Exit::Done)
}

pub(crate) fn resume(arguments: &Pause) -> Result<Exit> {
    print(format!("{} is resumed", request(arguments, Method::DELETE)?));
    Ok(Exit::Done)
}

fn request(Pause { subscription, host }: &Pause, method: Method) -> Result<&str> {
    check_name("subscription", subscription)?;
    Client::find(host)?.send(method, &format!("/v1/subscriptions/{subscription}/pause"))?;
    Ok(subscription)
}
