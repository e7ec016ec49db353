//! The message that a handler receives.

use std::time::SystemTime;

use crate::Failure;

/// A message, as the broker delivered it this time.
#[derive(Clone, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub struct Message {
    /// The broker's ID for the message. It stays the same when the message is delivered again.
    pub id: String,

    /// The queue or subscription that the message came from, by its name in the configuration.
    pub source: String,

    /// How often the message was delivered before: 0 the first time.
    ///
    /// The count comes from the broker. With Amazon SQS, it is sometimes too high, but never too
    /// low.
    pub delivery_count: u32,

    /// The sender's headers, as pairs of name and value. Binary values are in base64, numbers are
    /// in decimal.
    pub headers: Vec<(String, String)>,

    /// The body's media type, if the sender named one.
    pub content_type: Option<String>,

    /// Messages with the same key are handled in order, one after another, if the source supports
    /// it.
    pub ordering_key: Option<String>,

    /// When the broker accepted the message, if the broker says so.
    pub published_at: Option<SystemTime>,

    /// The body, unchanged.
    pub body: Vec<u8>,

    /// The message's position in its batch.
    pub(crate) position: u32,
}

impl Message {
    /// Returns the body as text.
    ///
    /// # Errors
    ///
    /// Fails if the body isn't UTF-8. With `?`, the message is rejected as invalid.
    pub fn body_str(&self) -> Result<&str, Failure> {
        std::str::from_utf8(&self.body)
            .map_err(|error| Failure::unacceptable(format_args!("the body isn't UTF-8: {error}")))
    }

    /// Parses the body as JSON.
    ///
    /// # Errors
    ///
    /// Fails if the body isn't JSON or doesn't fit `T`. With `?`, the message is rejected as
    /// invalid.
    #[cfg(feature = "json")]
    pub fn json<'a, T: serde::Deserialize<'a>>(&'a self) -> Result<T, Failure> {
        crate::json::parse(&self.body).map_err(|error| {
            Failure::unacceptable(format_args!("the body isn't the expected JSON: {error}"))
        })
    }

    /// Returns the first header with this name. The name is case-sensitive.
    pub fn header(&self, name: &str) -> Option<&str> {
        self.headers.iter().find(|(key, _)| key == name).map(|(_, value)| value.as_str())
    }
}

/// Messages for tests.
impl Message {
    /// Creates a message with this body that is delivered for the first time.
    pub fn test(body: impl Into<Vec<u8>>) -> Self {
        Self {
            id: "test-message".into(),
            source: "test".into(),
            delivery_count: 0,
            headers: Vec::new(),
            content_type: None,
            ordering_key: None,
            published_at: None,
            body: body.into(),
            position: 0,
        }
    }

    /// Sets the ID.
    #[must_use]
    pub fn with_id(mut self, id: impl Into<String>) -> Self {
        self.id = id.into();
        self
    }

    /// Sets the source.
    #[must_use]
    pub fn with_source(mut self, source: impl Into<String>) -> Self {
        self.source = source.into();
        self
    }

    /// Sets how often the message was delivered before.
    #[must_use]
    pub fn with_delivery_count(mut self, earlier: u32) -> Self {
        self.delivery_count = earlier;
        self
    }

    /// Adds a header.
    #[must_use]
    pub fn with_header(mut self, name: impl Into<String>, value: impl Into<String>) -> Self {
        self.headers.push((name.into(), value.into()));
        self
    }

    /// Sets the media type.
    #[must_use]
    pub fn with_content_type(mut self, content_type: impl Into<String>) -> Self {
        self.content_type = Some(content_type.into());
        self
    }

    /// Sets the ordering key.
    #[must_use]
    pub fn with_ordering_key(mut self, key: impl Into<String>) -> Self {
        self.ordering_key = Some(key.into());
        self
    }

    /// Sets the time of publication.
    #[must_use]
    pub fn with_published_at(mut self, time: SystemTime) -> Self {
        self.published_at = Some(time);
        self
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::Reason;

    #[test]
    fn a_test_message_is_a_first_delivery() {
        let message = Message::test("hello");
        assert_eq!(message.delivery_count, 0);
        assert_eq!(message.body_str(), Ok("hello"));
        assert_eq!(message.headers, []);
    }

    #[test]
    fn the_builder_sets_every_field() {
        let message = Message::test(*b"x")
            .with_id("m-1")
            .with_source("orders")
            .with_delivery_count(3)
            .with_content_type("text/plain")
            .with_ordering_key("customer-7")
            .with_published_at(SystemTime::UNIX_EPOCH);
        assert_eq!(message.id, "m-1");
        assert_eq!(message.source, "orders");
        assert_eq!(message.delivery_count, 3);
        assert_eq!(message.content_type.as_deref(), Some("text/plain"));
        assert_eq!(message.ordering_key.as_deref(), Some("customer-7"));
        assert_eq!(message.published_at, Some(SystemTime::UNIX_EPOCH));
    }

    #[test]
    fn the_first_header_of_a_name_wins_and_case_matters() {
        let message = Message::test("").with_header("a", "1").with_header("a", "2");
        assert_eq!(message.header("a"), Some("1"));
        assert_eq!(message.header("A"), None);
    }

    #[test]
    fn a_body_that_is_not_text_is_unacceptable() {
        let failure = Message::test([0xff, 0xfe]).body_str().map(str::to_owned).unwrap_err();
        assert!(matches!(failure, Failure::Reject { reason: Reason::Unacceptable, .. }));
    }

    #[cfg(feature = "json")]
    #[test]
    fn a_body_of_another_shape_is_unacceptable() {
        assert_eq!(Message::test("[1, 2]").json::<Vec<u8>>(), Ok(vec![1, 2]));
        for body in ["[1, 2", "{}"] {
            let failure = Message::test(body).json::<Vec<u8>>().unwrap_err();
            assert!(matches!(failure, Failure::Reject { reason: Reason::Unacceptable, .. }));
        }
    }

    #[cfg(feature = "json")]
    #[test]
    fn an_error_says_what_was_expected_and_where_but_not_what_was_found() {
        let failure = Message::test(r#"["Passw0rd"]"#).json::<Vec<u8>>().unwrap_err();
        let text = format!("{failure:?}");
        assert!(text.contains("JSON: invalid type, expected u8 at line 1 column 11"), "{text}");
    }
}
