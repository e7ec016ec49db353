//! Parses JSON without quoting it in errors, which end up in logs.

/// How those of serde's errors begin that quote the input.
const QUOTING_ERRORS: [&str; 4] =
    ["invalid type", "invalid value", "unknown variant", "unknown field"];

/// Skips a byte order mark, as a subscription's `when` does.
pub(crate) fn parse<'a, T: serde::Deserialize<'a>>(json: &'a [u8]) -> Result<T, String> {
    let json = json.strip_prefix("\u{feff}".as_bytes()).unwrap_or(json);
    serde_json::from_slice(json).map_err(|error| describe(&error))
}

fn describe(error: &serde_json::Error) -> String {
    let text = error.to_string();
    let Some(kind) = QUOTING_ERRORS.iter().find(|kind| text.starts_with(**kind)) else {
        return text;
    };
    match text.rsplit_once(", expected ") {
        Some((_, expected)) => format!("{kind}, expected {expected}"),
        None => format!("{kind} at line {} column {}", error.line(), error.column()),
    }
}
