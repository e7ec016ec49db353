//! Logs a greeting for the name in the message. The setting `greeting` changes the greeting.

use pumphouse_sdk::{Failure, Message, Outcome, config, log};

pumphouse_sdk::handler!(handle);

fn handle(message: Message) -> Result<Outcome, Failure> {
    let greeting = config::get("greeting")?.unwrap_or_else(|| "Hello".into());
    log::info(format!("{greeting}, {}!", message.body_str()?));
    Ok(Outcome::ack())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_text_is_accepted() {
        config::set_for_test("greeting", "Good morning");
        assert_eq!(handle(Message::test("Ada")), Ok(Outcome::ack()));
    }

    #[test]
    fn binary_data_is_rejected() {
        assert!(matches!(handle(Message::test([0xff])), Err(Failure::Reject { .. })));
    }
}
