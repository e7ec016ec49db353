//! Converts headers from and to the form in which `pumphouse:requests` passes them: one string with
//! a line `name:value` for each header. Each character stands for one byte, as in Latin-1.

use http::header::{
    EXPECT, HeaderMap, HeaderName, HeaderValue, PROXY_AUTHENTICATE, PROXY_AUTHORIZATION, TE,
};
use wasmtime_wasi_http::DEFAULT_FORBIDDEN_HEADERS;

use crate::errors::MAX_HEADER_BYTES;
use crate::traffic::header_size;

/// Maximum number of headers in a request. This is more than `wasi:http` allows, and far less than
/// the number at which a `HeaderMap` panics.
const MAX_HEADERS: usize = 1024;

/// Parses a request's headers. An error quotes neither values nor invalid names, which may be parts
/// of a secret. A valid name is quoted but shortened, because the error stays in memory until the
/// guest asks for the response.
pub(super) fn parse(lines: &str) -> Result<HeaderMap, String> {
    if lines.chars().count() > MAX_HEADER_BYTES {
        return Err(format!("the headers are larger than {}KiB", MAX_HEADER_BYTES / 1024));
    }

    let mut headers = HeaderMap::new();
    for line in lines.split_terminator('\n') {
        let (text, value) = line.split_once(':').ok_or("a header has no value")?;
        let Ok(name) = HeaderName::try_from(text) else {
            return Err("invalid header name; look for spaces and special characters".to_owned());
        };
        if name == PROXY_AUTHORIZATION || name == PROXY_AUTHENTICATE {
            return Err(format!("handlers can't set the header `{name}`; remove it"));
        }
        if name == EXPECT || name == TE || DEFAULT_FORBIDDEN_HEADERS.contains(&name) {
            continue;
        }

        let Some(value) = parse_value(value) else {
            return Err(format!(
                "the header `{text:.100}` contains a control character, or one outside Latin-1"
            ));
        };
        if headers.len() == MAX_HEADERS {
            return Err(format!("the request has more than {MAX_HEADERS} headers"));
        }
        headers.append(name, value);
    }
    Ok(headers)
}

fn parse_value(text: &str) -> Option<HeaderValue> {
    if text.is_ascii() {
        return HeaderValue::from_str(text).ok();
    }
    let bytes: Option<Vec<u8>> = text.chars().map(|c| u8::try_from(c).ok()).collect();
    HeaderValue::from_bytes(&bytes?).ok()
}

/// Formats a response's headers. Leaves out those that `wasi:http` also hides from guests.
pub(super) fn format(headers: &HeaderMap) -> String {
    let mut lines = String::with_capacity(header_size(headers));
    for (name, value) in headers {
        if !DEFAULT_FORBIDDEN_HEADERS.contains(name) {
            lines.push_str(name.as_str());
            lines.push(':');
            lines.extend(value.as_bytes().iter().copied().map(char::from));
            lines.push('\n');
        }
    }
    lines
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn an_invalid_name_is_not_quoted() {
        let error = parse("Bearer secret:rest\n").unwrap_err();
        assert!(!error.contains("secret"), "{error}");
    }

    #[test]
    fn each_character_is_one_byte() {
        let headers = parse("X-Name:é:ÿ\nx-name:\n").unwrap();
        assert_eq!(headers["x-name"].as_bytes(), b"\xe9:\xff");
        assert_eq!(format(&headers), "x-name:é:ÿ\nx-name:\n");
    }
}
