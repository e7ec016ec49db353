//! Reads and checks what the user gives to a command.

use std::borrow::Cow;
use std::fs::File;
use std::io::{self, BufRead, BufReader, Read, stdin};
use std::path::Path;

use anyhow::{Context, Result, ensure};
use pumphouse_config::format_size;
use pumphouse_contract::text;

/// More than any broker takes by default.
pub(crate) const MAX_MESSAGE_BYTES: u64 = 32 << 20;

/// Checks a name before it becomes part of a URL.
pub(crate) fn check_name(what: &str, name: &str) -> Result<()> {
    let is_valid = |c: char| c.is_ascii_alphanumeric() || matches!(c, '-' | '_' | '.' | '@');
    ensure!(
        !name.is_empty() && name.chars().all(is_valid),
        "invalid {what} name {name:?}; use letters, digits, `-`, `_` and `.`"
    );
    Ok(())
}

/// Splits `NAME=VALUE`.
pub(crate) fn split_pair(text: &str) -> Result<(String, String)> {
    let (name, value) =
        text.split_once('=').with_context(|| format!("{text:?} is not NAME=VALUE"))?;
    Ok((name.to_owned(), value.to_owned()))
}

/// Opens a file, or standard input for `-`.
pub(crate) fn open(path: &Path) -> Result<Box<dyn BufRead>> {
    if path.as_os_str() == "-" {
        return Ok(Box::new(stdin().lock()));
    }
    let file = File::open(path).with_context(|| format!("can't read {}", name_of(path)))?;
    Ok(Box::new(BufReader::new(file)))
}

/// Reads the exact bytes of a file, or of standard input for `-`. Stops as soon as it has too many.
pub(crate) fn read(path: &Path, max_bytes: u64) -> Result<Vec<u8>> {
    let (mut bytes, name) = (Vec::new(), name_of(path));
    let result = open(path)?.take(max_bytes + 1).read_to_end(&mut bytes);
    result.with_context(|| format!("can't read {name}"))?;

    let limit = format_size(max_bytes);
    ensure!(bytes.len() as u64 <= max_bytes, "{name} is too large; the limit is {limit}");
    Ok(bytes)
}

/// The lines that aren't blank, without `\n` or `\r\n`. Text has no zero bytes, but UTF-16 without
/// its byte order mark does, and would otherwise pass as UTF-8.
pub(crate) fn lines(input: impl BufRead) -> impl Iterator<Item = io::Result<String>> {
    let mut input = text::decode(input);
    let all = std::iter::from_fn(move || {
        let line = input.by_ref().take(MAX_MESSAGE_BYTES + 1).lines().next()?;
        Some(line.and_then(|line| match line {
            _ if line.contains('\0') => {
                Err(io::Error::other("it has a zero byte, so it isn't text; save it as UTF-8"))
            }
            _ if line.len() as u64 > MAX_MESSAGE_BYTES => Err(io::Error::other(format!(
                "a line is too long; the limit is {}",
                format_size(MAX_MESSAGE_BYTES)
            ))),
            _ => Ok(line),
        }))
    });
    all.filter(|line| !line.as_ref().is_ok_and(|it| it.trim_ascii().is_empty()))
}

/// How errors name a path that may be `-`.
pub(crate) fn name_of(path: &Path) -> Cow<'_, str> {
    if path.as_os_str() == "-" { "standard input".into() } else { path.to_string_lossy() }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn lines_lose_their_line_breaks_and_blank_ones_are_skipped() {
        let input = &b"a\r\n\r\nb\r\n\n \t\n c\rd "[..];
        let bodies: Vec<_> = lines(input).map(Result::unwrap).collect();
        assert_eq!(bodies, ["a", "b", " c\rd "]);
        assert!(lines(&b"a\0\n\0"[..]).all(|line| line.is_err()));
    }

    #[test]
    fn endless_input_is_refused() {
        let error = read("/dev/zero".as_ref(), 1024).unwrap_err();
        assert_eq!(error.to_string(), "/dev/zero is too large; the limit is 1KiB");
        let error = lines(BufReader::new(io::repeat(b'x'))).next().unwrap().unwrap_err();
        assert_eq!(error.to_string(), "a line is too long; the limit is 32MiB");
    }
}
