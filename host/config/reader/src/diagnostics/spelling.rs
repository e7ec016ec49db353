//! Suggests a known name for a misspelled one.

/// The known name that is most similar to `input`. None if no name is similar enough.
pub fn nearest<'a>(input: &str, known: impl IntoIterator<Item = &'a str>) -> Option<&'a str> {
    let max_distance = (input.chars().count() / 3).clamp(1, 3);
    known
        .into_iter()
        .map(|name| (strsim::osa_distance(&normalize(input), &normalize(name)), name))
        .filter(|(distance, _)| *distance <= max_distance)
        .min()
        .map(|(_, name)| name)
}

/// Ignores case, and treats `-` and `_` as equal.
fn normalize(name: &str) -> String {
    name.to_lowercase().replace('-', "_")
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_near_name_is_found_and_a_far_one_is_not() {
        let known = ["backoff", "max_backoff", "jitter", "window"];
        for (input, expected) in [
            ("backof", Some("backoff")),
            ("max-backoff", Some("max_backoff")),
            ("Jitter", Some("jitter")),
            ("widnow", Some("window")),
            ("timeout", None),
            ("w", None),
        ] {
            assert_eq!(nearest(input, known), expected, "{input}");
        }
    }
}
