//! Helpers for threads, digests and untrusted text.

use std::fs::File;
use std::io;
use std::os::unix::fs::FileExt as _;
use std::thread::{self, JoinHandle};
use std::time::Duration;

use pumphouse_contract::copy::shorten;
use rustix::time::{ClockId, clock_gettime};
use sha2::{Digest, Sha256};

use crate::errors::SandboxError;

pub(crate) fn spawn_thread(
    name: &'static str,
    run: impl FnOnce() + Send + 'static,
) -> Result<JoinHandle<()>, SandboxError> {
    let builder = thread::Builder::new().name(name.to_owned());
    builder.spawn(run).map_err(|error| SandboxError::Thread(name, error))
}

/// The processor time that this thread has used.
pub(crate) fn thread_cpu_time() -> Duration {
    clock_gettime(ClockId::ThreadCPUTime).try_into().unwrap_or_default()
}

/// The time on a clock that the host and its workers share.
pub(crate) fn monotonic_time() -> Duration {
    clock_gettime(ClockId::Monotonic).try_into().unwrap_or_default()
}

/// Doesn't use the file's position, which other processes may share.
pub(crate) fn read_whole(file: &File) -> io::Result<Vec<u8>> {
    let mut bytes = vec![0; file.metadata()?.len().try_into().map_err(io::Error::other)?];
    file.read_exact_at(&mut bytes, 0)?;
    Ok(bytes)
}

pub(crate) fn truncate_to_millis(time: Duration) -> Duration {
    Duration::from_millis(u64::try_from(time.as_millis()).unwrap_or(u64::MAX))
}

pub(crate) fn as_nanos(time: Duration) -> u64 {
    u64::try_from(time.as_nanos()).unwrap_or(u64::MAX)
}

/// Formats a size as in the configuration.
pub(crate) fn format_size(bytes: u64) -> String {
    const KIB: u64 = 1024;
    const MIB: u64 = 1024 * KIB;
    match bytes {
        _ if bytes >= MIB && bytes.is_multiple_of(MIB) => format!("{}MiB", bytes / MIB),
        _ if bytes >= KIB && bytes.is_multiple_of(KIB) => format!("{}KiB", bytes / KIB),
        _ => format!("{bytes} bytes"),
    }
}

/// Returns the SHA-256 digest as hexadecimal text.
pub(crate) fn sha256(bytes: impl AsRef<[u8]>) -> String {
    hex::encode(Sha256::digest(bytes))
}

/// Escapes characters that could start a new line, control a terminal or change the reading
/// direction. The result has at most `max_bytes` bytes.
pub(crate) fn escape(text: &str, max_bytes: usize) -> String {
    let short = shorten(text, max_bytes);
    if !short.chars().any(needs_escaping) {
        return short;
    }

    let mut safe = String::with_capacity(short.len() + 16);
    for c in short.chars() {
        if needs_escaping(c) {
            safe.extend(c.escape_default());
        } else {
            safe.push(c);
        }
    }

    shorten(&safe, max_bytes)
}

/// Whether a character has an effect other than being displayed.
fn needs_escaping(c: char) -> bool {
    c.is_control()
        || matches!(c,
            '\u{200b}'..='\u{200f}' | '\u{2028}'..='\u{202e}' | '\u{2060}'..='\u{206f}' | '\u{feff}'
            | '\u{61c}' | '\u{180e}' | '\u{fff9}'..='\u{fffb}' | '\u{e0000}'..='\u{e007f}')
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
            ("a\u{2028}b\u{85}c\u{202e}d", "a\\u{2028}b\\u{85}c\\u{202e}d"),
            ("\u{0}\u{8}\u{feff}", "\\u{0}\\u{8}\\u{feff}"),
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

    #[test]
    fn a_digest_is_lowercase_hexadecimal() {
        let expected = "ba7816bf8f01cfea414140de5dae2223b00361a396177a9cb410ff61f20015ad";
        assert_eq!(sha256("abc"), expected);
    }
}
