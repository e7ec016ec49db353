//! Errors that are only shown to people.

use std::error::Error;

use serde::{Deserialize, Serialize};

/// An error that is one sentence for a person, such as why a name is invalid.
///
/// It deliberately has no methods such as `contains`, so that no code branches on its text. If a
/// caller must tell two failures apart, use an enum.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, thiserror::Error)]
#[error("{0}")]
pub struct TextError(String);

impl TextError {
    /// Takes a sentence, or the text of another error.
    pub fn new(text: impl ToString) -> Self {
        Self(text.to_string())
    }
}

impl From<&str> for TextError {
    fn from(text: &str) -> Self {
        Self::new(text)
    }
}

impl From<TextError> for String {
    fn from(error: TextError) -> Self {
        error.0
    }
}

/// Creates a [`TextError`] from the arguments of `format!`.
#[macro_export]
macro_rules! text_error {
    ($($arguments:tt)*) => {
        $crate::TextError::new(format!($($arguments)*))
    };
}

/// Returns an error and its causes in one line. Leaves out causes that an earlier part already
/// contains, because some libraries repeat them.
#[must_use]
pub fn with_causes(error: &dyn Error) -> String {
    let mut parts: Vec<String> = Vec::new();
    let mut next = Some(error);
    while let Some(error) = next {
        let text = error.to_string();
        if !parts.iter().any(|part| part.contains(&text)) {
            parts.push(text);
        }
        next = error.source();
    }

    parts.join(": ")
}

#[cfg(test)]
mod tests {
    use super::*;

    #[derive(Debug, thiserror::Error)]
    #[error("{text}")]
    struct Says {
        text: &'static str,
        source: Option<Box<Says>>,
    }

    fn line(texts: &[&'static str]) -> String {
        let mut source = None;
        for text in texts.iter().rev() {
            source = Some(Box::new(Says { text, source }));
        }
        with_causes(&*source.expect("one at least"))
    }

    #[test]
    fn each_cause_appears_once() {
        assert_eq!(line(&["not sent"]), "not sent");
        assert_eq!(line(&["not sent", "no route", "refused"]), "not sent: no route: refused");
        assert_eq!(line(&["not sent", "not sent", "refused", "refused"]), "not sent: refused");
        assert_eq!(line(&["not sent: refused", "refused"]), "not sent: refused");
        assert_eq!(line(&["no", "not sent"]), "no: not sent");
    }
}
