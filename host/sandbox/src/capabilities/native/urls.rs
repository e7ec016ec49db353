//! Parses and changes URLs, as JavaScript's class `URL` does.

use url::{Url, quirks};

use super::check_sizes;
use super::wit::urls::{Host, Part};
use crate::guest::Guest;

/// Less than for other input, because international host names take long.
const MAX_URL_BYTES: usize = 32 * 1024;

impl Host for Guest {
    fn parse(&mut self, url: String, base: Option<String>) -> wasmtime::Result<Option<String>> {
        let base_bytes = base.as_deref().unwrap_or_default().as_bytes();
        check_sizes(&[url.as_bytes(), base_bytes], MAX_URL_BYTES)?;

        let url = match base {
            Some(base) => Url::parse(&base).and_then(|base| base.join(&url)),
            None => Url::parse(&url),
        };
        Ok(url.ok().as_ref().map(parts))
    }

    fn set(&mut self, url: String, part: Part, value: String) -> wasmtime::Result<Option<String>> {
        check_sizes(&[url.as_bytes(), value.as_bytes()], MAX_URL_BYTES)?;
        let Ok(mut url) = Url::parse(&url) else { return Ok(None) };

        // The standard ignores invalid values.
        match part {
            Part::Protocol => quirks::set_protocol(&mut url, &value).unwrap_or_default(),
            Part::Username => quirks::set_username(&mut url, &value).unwrap_or_default(),
            Part::Password => quirks::set_password(&mut url, &value).unwrap_or_default(),
            Part::Host => quirks::set_host(&mut url, &value).unwrap_or_default(),
            Part::Hostname => quirks::set_hostname(&mut url, &value).unwrap_or_default(),
            Part::Port => quirks::set_port(&mut url, &value).unwrap_or_default(),
            Part::Pathname => quirks::set_pathname(&mut url, &value),
            Part::Search => quirks::set_search(&mut url, &value),
            Part::Hash => quirks::set_hash(&mut url, &value),
        }
        Ok(Some(parts(&url)))
    }
}

/// One text is much cheaper to pass to an interpreter than a record.
fn parts(url: &Url) -> String {
    // The origin of a `blob:` URL is that of the URL inside it, which the library finds by recursion.
    let is_nested = url.scheme() == "blob" && !url.path().starts_with("http");
    let origin = if is_nested { "null".to_owned() } else { quirks::origin(url) };

    [
        quirks::href(url),
        &origin,
        quirks::protocol(url),
        quirks::username(url),
        quirks::password(url),
        quirks::host(url),
        quirks::hostname(url),
        quirks::port(url),
        quirks::pathname(url),
        quirks::search(url),
        quirks::hash(url),
    ]
    .join("\n")
}
