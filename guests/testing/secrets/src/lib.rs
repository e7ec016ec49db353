//! A handler for tests. It reads the secret `token`, and tries to leak it in the way that its
//! message names, so that a test can check that the host masks it.

use pumphouse_sdk::{Failure, Message, Outcome, config, log, secret, secrets};

pumphouse_sdk::handler!(handle);

fn handle(message: Message) -> Result<Outcome, Failure> {
    let token = secret("token")?;
    match message.body_str()? {
        "length" => return Ok(Outcome::delivery_error(token.len().to_string())),
        "other" => {
            let other = secrets::get("other").unwrap_or_else(|| "none".to_owned());
            return Ok(Outcome::delivery_error(other));
        }
        "guess" => (0..100).for_each(|number| drop(secrets::get(&format!("guess.{number}")))),
        "log" => log::info(format!("the token is {token}!")),
        "context" => log::line(log::Level::Warn, &token, "the token is there"),
        "setting" => {
            let url = config::get("url").map_err(Failure::unacceptable)?.unwrap_or_default();
            log::info(format!("the url is {url}!"));
        }
        "print" => {
            // Without a line break, the host must log the line when the call ends.
            print!("printed {token}");
            std::io::Write::flush(&mut std::io::stdout())?;
        }
        "long" => println!("{}{token}", "x".repeat(1020)),
        "error" => Err(format!("failed with {token}\n{}{token}", "x".repeat(190)))?,
        "panic" => panic!("panicked with {token}"),
        "exit" => {
            eprintln!("left with {token}");
            std::process::exit(1);
        }
        "reject" => return Ok(Outcome::unacceptable(format!("rejected with {token}"))),
        other => return Err(Failure::unacceptable(format!("unknown: {other}"))),
    }
    Ok(Outcome::ack())
}
