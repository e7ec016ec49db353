//! Durations and sizes. Each needs a unit.

use std::time::Duration;

/// One millisecond.
pub const MILLISECOND: Duration = Duration::from_millis(1);
/// One second.
pub const SECOND: Duration = Duration::from_secs(1);
/// One hour.
pub const HOUR: Duration = Duration::from_secs(3_600);
/// 24 hours.
pub const DAY: Duration = Duration::from_secs(86_400);
/// 1,024 bytes.
pub const KIB: u64 = 1 << 10;
/// 1,024 MiB.
pub const GIB: u64 = 1 << 30;

/// Each unit with its length in milliseconds, the longest first.
const TIME_UNITS: [(&str, u64); 5] =
    [("d", 86_400_000), ("h", 3_600_000), ("m", 60_000), ("s", 1_000), ("ms", 1)];
const BINARY_UNITS: [(&str, u64); 4] = [("GiB", GIB), ("MiB", 1 << 20), ("KiB", KIB), ("B", 1)];
const DECIMAL_UNITS: [(&str, u64); 3] = [("GB", 1_000_000_000), ("MB", 1_000_000), ("KB", 1_000)];

/// Parses a duration such as `500ms`, `30s`, `15m`, `12h`, `7d` or `1h30m`.
pub fn parse_duration(text: &str) -> Option<Duration> {
    let mut rest = text;
    let mut millis: u64 = 0;
    // Each search continues after the previous unit, so the units must be in descending order.
    let mut units = TIME_UNITS.into_iter();
    while !rest.is_empty() {
        let (number, tail) = split_number(rest)?;
        rest = tail.trim_start_matches(|c: char| c.is_ascii_alphabetic());
        let unit = tail.strip_suffix(rest)?;
        let (_, factor) = units.find(|(name, _)| *name == unit)?;
        millis = millis.checked_add(number.checked_mul(factor)?)?;
    }
    (!text.is_empty()).then(|| Duration::from_millis(millis))
}

/// Parses a size such as `512B`, `64KiB`, `1MiB` or `2GB` into bytes.
pub fn parse_size(text: &str) -> Option<u64> {
    let (number, unit) = split_number(text)?;
    let (_, factor) = BINARY_UNITS.iter().chain(&DECIMAL_UNITS).find(|(name, _)| *name == unit)?;
    Some(number.saturating_mul(*factor))
}

fn split_number(text: &str) -> Option<(u64, &str)> {
    let (digits, rest) = text.split_at(text.find(|c: char| !c.is_ascii_digit())?);
    Some((digits.parse().ok()?, rest))
}

/// Formats a duration as in the configuration: `1h30m`, `58s5ms`.
pub fn format_duration(duration: Duration) -> String {
    let mut millis = u64::try_from(duration.as_millis()).unwrap_or(u64::MAX);
    let mut text = String::new();
    for (unit, factor) in TIME_UNITS {
        if millis >= factor {
            text += &format!("{}{unit}", millis / factor);
            millis %= factor;
        }
    }
    if text.is_empty() { "0s".to_owned() } else { text }
}

/// Formats a size as in the configuration, with the largest unit that gives a whole number.
pub fn format_size(bytes: u64) -> String {
    match BINARY_UNITS.into_iter().find(|(_, factor)| bytes > 0 && bytes.is_multiple_of(*factor)) {
        Some((unit, factor)) => format!("{}{unit}", bytes / factor),
        None => "0B".to_owned(),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_duration_has_a_unit() {
        let table = [
            ("500ms", Some(500)),
            ("30s", Some(30_000)),
            ("15m", Some(900_000)),
            ("12h", Some(43_200_000)),
            ("7d", Some(604_800_000)),
            ("1h30m", Some(5_400_000)),
            ("0s", Some(0)),
            ("", None),
            ("30", None),
            ("s", None),
            ("-1s", None),
            ("1.5s", None),
            ("30 s", None),
            ("30S", None),
            ("30sec", None),
            ("30m1h", None),
            ("1s1s", None),
            ("1h30", None),
            ("99999999999999999999s", None),
            ("18446744073709551615d", None),
        ];
        for (text, millis) in table {
            assert_eq!(parse_duration(text), millis.map(Duration::from_millis), "{text:?}");
        }
    }

    #[test]
    fn a_size_has_a_unit() {
        let table = [
            ("0B", Some(0)),
            ("64KiB", Some(65_536)),
            ("64MiB", Some(67_108_864)),
            ("2GiB", Some(2_147_483_648)),
            ("1MB", Some(1_000_000)),
            ("64", None),
            ("64M", None),
            ("64 MiB", None),
            ("1.5MiB", None),
            ("-1B", None),
            ("MiB", None),
            ("", None),
        ];
        for (text, bytes) in table {
            assert_eq!(parse_size(text), bytes, "{text:?}");
        }
    }

    #[test]
    fn formatting_reverses_parsing() {
        for text in ["500ms", "30s", "1h30m", "1m", "7d", "58s5ms", "0s"] {
            let parsed = parse_duration(text).expect("a duration");
            assert_eq!(format_duration(parsed), text);
        }
        for text in ["64MiB", "3KiB", "1000B", "4GiB", "0B"] {
            let parsed = parse_size(text).expect("a size");
            assert_eq!(format_size(parsed), text);
        }
    }
}
