//! Calls HTTP services. Needs `grants.http = [{ host = "api.example.com" }]`.
//!
//! ```
//! use pumphouse_sdk::{Failure, Request, Response, fetch, http, secret, secrets};
//!
//! fn price() -> Result<u64, Failure> {
//!     let token = format!("Bearer {}", secret("pricing")?);
//!     let response = fetch(Request::get("https://api.example.com/price").header("authorization", token))?;
//!     Ok(response.error_for_status()?.text()?.parse()?)
//! }
//!
//! // In tests, a function takes the place of the service.
//! secrets::set_for_test("pricing", "test-token");
//! http::set_for_test(|_request| Response::test(200, "250"));
//! assert_eq!(price(), Ok(250));
//! ```

use crate::Failure;

/// The host ends a handler that passes it more than this in one call.
const MAX_REQUEST_BYTES: usize = 1024 * 1024;
/// The bytes that each header adds to that size, apart from its name and value. Rounded up.
const HEADER_OVERHEAD: usize = 64;

/// Sends a request and waits for the whole response. Unpacks gzip. Doesn't follow redirects.
///
/// # Errors
///
/// Fails if there is no response, for example because the configuration doesn't grant the request,
/// or because the request has more than 1 MiB. A status such as 404 or 500 isn't an error; see
/// [`Response::error_for_status`].
#[track_caller]
pub fn fetch(request: Request) -> Result<Response, Failure> {
    if request.size() > MAX_REQUEST_BYTES {
        Err(
            "the request is too large for `fetch`; send up to 1 MiB, or use a client for wasi:http",
        )?;
    }
    Ok(imp::fetch(request)?)
}

/// A request for [`fetch`]. It may have up to 1 MiB.
#[derive(Clone, Debug, PartialEq, Eq)]
#[must_use]
pub struct Request {
    /// For example `GET` or `POST`.
    pub method: String,
    /// The absolute URL.
    pub url: String,
    /// Pairs of name and value.
    pub headers: Vec<(String, String)>,
    /// The whole body.
    pub body: Vec<u8>,
}

impl Request {
    /// Creates a request without headers and body.
    pub fn new(method: impl Into<String>, url: impl Into<String>) -> Self {
        Self { method: method.into(), url: url.into(), headers: Vec::new(), body: Vec::new() }
    }

    /// Creates a `GET` request.
    pub fn get(url: impl Into<String>) -> Self {
        Self::new("GET", url)
    }

    /// Creates a `POST` request.
    pub fn post(url: impl Into<String>) -> Self {
        Self::new("POST", url)
    }

    /// Adds a header.
    pub fn header(mut self, name: impl Into<String>, value: impl Into<String>) -> Self {
        self.headers.push((name.into(), value.into()));
        self
    }

    /// Sets the body.
    pub fn body(self, body: impl Into<Vec<u8>>) -> Self {
        Self { body: body.into(), ..self }
    }

    fn size(&self) -> usize {
        let headers = self.headers.iter().map(|(name, value)| name.len() + value.len());
        let headers = headers.sum::<usize>() + self.headers.len() * HEADER_OVERHEAD;
        self.method.len() + self.url.len() + headers + self.body.len()
    }

    /// Sets a JSON body and its `content-type`.
    ///
    /// # Errors
    ///
    /// Fails if the value can't be written as JSON.
    #[cfg(feature = "json")]
    #[track_caller]
    pub fn json(self, value: &impl serde::Serialize) -> Result<Self, Failure> {
        Ok(self.header("content-type", "application/json").body(serde_json::to_vec(value)?))
    }
}

/// A service's response.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Response {
    /// The status code, for example 200.
    pub status: u16,
    /// Pairs of name and value. The names are in lower case.
    pub headers: Vec<(String, String)>,
    /// The whole body.
    pub body: Vec<u8>,
}

impl Response {
    /// Creates a response for a test.
    pub fn test(status: u16, body: impl Into<Vec<u8>>) -> Self {
        Self { status, headers: Vec::new(), body: body.into() }
    }

    /// Returns the first header with this name, ignoring case.
    pub fn header(&self, name: &str) -> Option<&str> {
        let header = self.headers.iter().find(|(key, _)| key.eq_ignore_ascii_case(name));
        header.map(|(_, value)| value.as_str())
    }

    /// Returns the response if the request succeeded.
    ///
    /// # Errors
    ///
    /// Fails unless the status is between 200 and 299.
    #[track_caller]
    pub fn error_for_status(self) -> Result<Self, Failure> {
        match self.status {
            200..300 => Ok(self),
            status => Err(format!("the service answered with status {status}").into()),
        }
    }

    /// Returns the body as text.
    ///
    /// # Errors
    ///
    /// Fails if the body isn't UTF-8.
    #[track_caller]
    pub fn text(&self) -> Result<&str, Failure> {
        let text = std::str::from_utf8(&self.body);
        Ok(text.map_err(|error| format!("the response isn't UTF-8: {error}"))?)
    }

    /// Parses the body as JSON.
    ///
    /// # Errors
    ///
    /// Fails if the body isn't JSON or doesn't fit `T`.
    #[cfg(feature = "json")]
    #[track_caller]
    pub fn json<'a, T: serde::Deserialize<'a>>(&'a self) -> Result<T, Failure> {
        let value = crate::json::parse(&self.body);
        Ok(value.map_err(|error| format!("the response isn't the expected JSON: {error}"))?)
    }
}

#[cfg(target_family = "wasm")]
mod imp {
    use super::{Request, Response};
    use crate::wit::bindings::pumphouse::handler::http;

    pub(super) fn fetch(request: Request) -> Result<Response, String> {
        let Request { method, url, headers, body } = request;
        let response = http::fetch(&http::Request { method, url, headers, body })?;
        Ok(Response { status: response.status, headers: response.headers, body: response.body })
    }
}

#[cfg(not(target_family = "wasm"))]
pub use imp::set_for_test;

#[cfg(not(target_family = "wasm"))]
mod imp {
    use std::cell::RefCell;

    use super::{Request, Response};

    type Service = Box<dyn FnMut(Request) -> Response>;

    thread_local! {
        static SERVICE: RefCell<Option<Service>> = const { RefCell::new(None) };
    }

    /// Sets the function that answers the requests of the current test.
    pub fn set_for_test(service: impl FnMut(Request) -> Response + 'static) {
        SERVICE.set(Some(Box::new(service)));
    }

    pub(super) fn fetch(request: Request) -> Result<Response, &'static str> {
        let response = SERVICE.with_borrow_mut(|service| Some(service.as_mut()?(request)));
        response.ok_or("tests have no network; call `http::set_for_test` first")
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_bad_response_is_an_error_at_the_callers_line_and_never_a_rejection() {
        let response = Response::test(503, [0xff]);
        for (failure, line) in [
            (fetch(Request::get("https://example.com")).err(), line!()),
            (response.text().err(), line!()),
            #[cfg(feature = "json")]
            (response.json::<u8>().err(), line!()),
            (response.error_for_status().err(), line!()),
        ] {
            let place = format!("http.rs:{line})");
            assert!(
                matches!(&failure, Some(Failure::Error(text)) if text.ends_with(&place)),
                "{failure:?}"
            );
        }
    }
}
