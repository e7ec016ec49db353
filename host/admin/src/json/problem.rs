//! The body of every response that reports an error.

use std::collections::BTreeMap;

use serde::{Deserialize, Serialize};
use utoipa::ToSchema;
use utoipa::openapi::{self, Content, Ref, RefOr, ResponseBuilder};

pub(crate) const PROBLEM_JSON: &str = "application/problem+json";

/// An error, as in RFC 9457.
#[derive(Debug, Default, Serialize, Deserialize, ToSchema)]
pub struct Problem {
    /// The HTTP status.
    pub status: u16,
    /// The name of that status.
    pub title: String,
    /// What is wrong, and what to do.
    pub detail: String,
}

impl utoipa::IntoResponses for Problem {
    fn responses() -> BTreeMap<String, RefOr<openapi::Response>> {
        let content = Content::new(Some(Ref::from_schema_name(Self::name())));
        let response =
            ResponseBuilder::new().description("An error").content(PROBLEM_JSON, content);
        [("default".to_owned(), response.build().into())].into()
    }
}
