//! Gives JSON texts with equal values the same form, for a diff.

use std::collections::BTreeMap;

use serde_json::Value;
use serde_json::value::RawValue;

/// A number that needs more zeros than this is written with an exponent.
const MAX_ZEROS: u64 = 30;

/// Sorts the keys, and puts each value on a line. `None` if the text isn't JSON.
pub(super) fn normalize(json: &[u8]) -> Option<String> {
    // Unlike `RawValue`, this limits the depth, and so the recursion of `format`.
    serde_json::from_slice::<Value>(json).ok()?;
    Some(format(serde_json::from_slice(json).ok()?)? + "\n")
}

fn format(json: &RawValue) -> Option<String> {
    let text = json.get();
    let (brackets, items): (_, Option<Vec<_>>) = match text.chars().next()? {
        '{' => {
            let fields: BTreeMap<String, &RawValue> = serde_json::from_str(text).ok()?;
            let field = |(key, value)| Some(format!("{}: {}", Value::String(key), format(value)?));
            (['{', '}'], fields.into_iter().map(field).collect())
        }
        '[' => {
            let items: Vec<&RawValue> = serde_json::from_str(text).ok()?;
            (['[', ']'], items.into_iter().map(format).collect())
        }
        '-' | '0'..='9' => return format_number(text),
        _ => return Some(serde_json::from_str::<Value>(text).ok()?.to_string()),
    };

    let ([open, close], items) = (brackets, items?);
    if items.is_empty() {
        return Some(format!("{open}{close}"));
    }
    Some(format!("{open}\n  {}\n{close}", items.join(",\n").replace('\n', "\n  ")))
}

/// `1.10` and `11e-1` are `1.1`. This works on the digits, because a float would round a long number.
fn format_number(text: &str) -> Option<String> {
    let (sign, text) = text.strip_prefix('-').map_or(("", text), |rest| ("-", rest));
    let (decimal, exponent) = text.split_once(['e', 'E']).unwrap_or((text, "0"));
    let (whole, fraction) = decimal.split_once('.').unwrap_or((decimal, ""));

    let padded = format!("{whole}{fraction}");
    let digits = padded.trim_matches('0');
    if digits.is_empty() {
        return Some("0".to_owned());
    }
    let last_zeros = padded.len() - padded.trim_end_matches('0').len();
    let shift = i64::try_from(last_zeros).ok()? - i64::try_from(fraction.len()).ok()?;
    let exponent = exponent.parse::<i64>().ok()?.checked_add(shift)?;
    if exponent.unsigned_abs() > MAX_ZEROS {
        return Some(format!("{sign}{digits}e{exponent}"));
    }

    let places = usize::try_from(exponent.unsigned_abs()).ok()?;
    if exponent >= 0 {
        return Some(format!("{sign}{digits}{}", "0".repeat(places)));
    }
    let digits = format!("{digits:0>width$}", width = places + 1);
    let (whole, fraction) = digits.split_at_checked(digits.len() - places)?;
    Some(format!("{sign}{whole}.{fraction}"))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_equal_values_get_the_same_text() {
        for (one, other, is_equal) in [
            (r#"{"b":[1.10,{}],"a":"\u0041"}"#, r#" { "a": "A", "b": [1.1, { }] }"#, true),
            ("[12345678901234567.01]", "[12345678901234567.010]", true),
            ("[12345678901234567.01]", "[12345678901234567.02]", false),
            ("123456789012345678901", "123456789012345678902", false),
            ("[0.000000123456789, 1e21, 1.0]", "[1.23456789E-7, 1000000000000000000000, 1]", true),
            ("[-0.5, 1e40]", "[0.5, 1e40]", false),
            ("[1, 2]", "[2, 1]", false),
        ] {
            let [one, other] = [one, other].map(|it| normalize(it.as_bytes()).unwrap());
            assert_eq!(one == other, is_equal, "{one} {other}");
        }
    }
}
