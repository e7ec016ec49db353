//! PostgreSQL's text format for arrays, such as `{{1,NULL},{"a \"b\"",c}}`.

pub(super) fn quote(text: &str) -> String {
    format!("\"{}\"", text.replace('\\', "\\\\").replace('"', "\\\""))
}

/// Returns the items of the outermost dimension, or `None` if the text is malformed. An item of
/// `None` is `NULL`, and an inner array stays text.
pub(super) fn split(text: &str) -> Option<Vec<Option<String>>> {
    // An array that doesn't start at 1 has its bounds in front: `[0:1]={7,8}`.
    let text = if text.starts_with('[') { text.split_once('=')?.1 } else { text };
    let mut rest = text.strip_prefix('{')?.strip_suffix('}')?;

    let mut items = Vec::new();
    while !rest.is_empty() {
        let (item, after) = rest.split_at(item_length(rest));
        items.push(if item == "NULL" { None } else { Some(unquote(item)?) });
        rest = after.strip_prefix(',').unwrap_or(after);
    }
    Some(items)
}

/// Finds the first comma that is outside of quotes and braces.
fn item_length(text: &str) -> usize {
    let mut depth = 0;
    let mut is_quoted = false;

    let mut bytes = text.bytes().enumerate();
    while let Some((position, byte)) = bytes.next() {
        match byte {
            b'\\' => _ = bytes.next(),
            b'"' => is_quoted = !is_quoted,
            b'{' if !is_quoted => depth += 1,
            b'}' if !is_quoted => depth -= 1,
            b',' if !is_quoted && depth == 0 => return position,
            _ => {}
        }
    }
    text.len()
}

fn unquote(item: &str) -> Option<String> {
    let Some(quoted) = item.strip_prefix('"') else { return Some(item.to_owned()) };

    let mut text = String::new();
    let mut characters = quoted.strip_suffix('"')?.chars();
    while let Some(character) = characters.next() {
        text.push(if character == '\\' { characters.next()? } else { character });
    }
    Some(text)
}
