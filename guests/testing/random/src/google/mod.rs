//! Does what a Cloud Run function does: reads Google's event, and asks for a token.

mod bindings;

use pumphouse_sdk::{Failure, Request, fetch};
use serde_json::Value;

use bindings::pumphouse::google::events;

const BASE64: &str = "ABCDEFGHIJKLMNOPQRSTUVWXYZabcdefghijklmnopqrstuvwxyz0123456789+/";
const TOKEN_URL: &str =
    "http://metadata.google.internal/computeMetadata/v1/instance/service-accounts/default/token";

/// The message's body, from its CloudEvent.
pub(crate) fn read_data() -> Result<Vec<u8>, Failure> {
    let event: Value = serde_json::from_str(&events::cloud_event())?;
    Ok(decode_base64(event["data"]["message"]["data"].as_str().unwrap_or_default()))
}

/// Fails unless the handler gets a token for its own account. In the test, a fake of Google's
/// services issues the tokens, and puts the account's name into each.
pub(crate) fn check_token(handler: &str) -> Result<(), Failure> {
    let response = fetch(Request::get(TOKEN_URL).header("metadata-flavor", "Google"))?;
    let answer: Value = serde_json::from_slice(&response.error_for_status()?.body)?;
    let token = answer["access_token"].as_str().unwrap_or_default();
    assert!(token.starts_with(&format!("ya29.{handler}-handler.")), "another account's token");
    Ok(())
}

fn decode_base64(text: &str) -> Vec<u8> {
    let (mut bytes, mut buffer, mut bits) = (Vec::new(), 0_usize, 0_u32);
    for digit in text.chars().filter_map(|character| BASE64.find(character)) {
        buffer = (buffer << 6) | digit;
        bits += 6;
        if bits >= 8 {
            bits -= 8;
            bytes.push((buffer >> bits) as u8);
        }
    }
    bytes
}
