//! Formats sizes and untrusted text for errors and logs.

use pumphouse_contract::text::shorten;

/// Formats a size as in the configuration.
pub fn format_size(bytes: u64) -> String {
    const KIB: u64 = 1024;
    const MIB: u64 = 1024 * KIB;
    match bytes {
        _ if bytes >= MIB && bytes.is_multiple_of(MIB) => format!("{}MiB", bytes / MIB),
        _ if bytes >= KIB && bytes.is_multiple_of(KIB) => format!("{}KiB", bytes / KIB),
        _ => format!("{bytes} bytes"),
    }
}

/// Makes one line of an error, by escaping its control characters. The result has at most
/// `max_bytes` bytes.
pub fn escape(text: &str, max_bytes: usize) -> String {
    let short = shorten(text, max_bytes);
    if !short.chars().any(char::is_control) {
        return short;
    }

    let mut safe = String::with_capacity(short.len() + 16);
    for c in short.chars() {
        if c.is_control() {
            safe.extend(c.escape_default());
        } else {
            safe.push(c);
        }
    }

    shorten(&safe, max_bytes)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn control_characters_are_escaped() {
        for (text, safe) in [
            ("fine\nFORGED", "fine\\nFORGED"),
            ("\r\nFORGED", "\\r\\nFORGED"),
            ("\u{1b}[2KFORGED", "\\u{1b}[2KFORGED"),
            ("\u{0}\u{8}\u{85}", "\\u{0}\\u{8}\\u{85}"),
            ("👩\u{200d}💻 می\u{200c}روم", "👩\u{200d}💻 می\u{200c}روم"),
            ("größer → 日本語 🦀", "größer → 日本語 🦀"),
        ] {
            assert_eq!(escape(text, 100), safe);
        }
    }

    #[test]
    fn a_long_text_is_shortened() {
        assert_eq!(escape(&"x".repeat(50), 10), "xxxxxxx…");
        assert_eq!(escape(&"\n".repeat(9), 9), "\\n\\n\\n…");
    }
}
