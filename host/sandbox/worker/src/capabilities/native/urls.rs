//! Parses and changes URLs, as JavaScript's class `URL` does.

use url::{Url, quirks};

use super::check_sizes;
use super::wit::urls::{Host, Part};
use crate::guest::Guest;

/// Maximum size of a URL. The host can't interrupt these functions at a call's deadline, so their
/// input must be small.
const MAX_URL_BYTES: usize = 32 * 1024;

/// Maximum size of the scheme and the authority. The library reads them again for each `../`, and
/// needs quadratic time for an international host name.
const MAX_AUTHORITY_BYTES: usize = 2 * 1024;

/// URLs with these schemes have an authority even without `//`.
const SPECIAL_SCHEMES: [&str; 6] = ["http", "https", "ws", "wss", "ftp", "file"];

impl Host for Guest {
    fn parse(&mut self, url: String, base: Option<String>) -> wasmtime::Result<Option<String>> {
        let base_bytes = base.as_deref().unwrap_or_default().as_bytes();
        check_sizes(&[url.as_bytes(), base_bytes], MAX_URL_BYTES)?;
        if has_long_authority(&url) || base.as_deref().is_some_and(has_long_authority) {
            return Ok(None);
        }

        let url = match base {
            Some(base) => Url::parse(&base).and_then(|base| base.join(&url)),
            None => Url::parse(&url),
        };
        Ok(url.ok().as_ref().map(parts))
    }

    fn set(&mut self, url: String, part: Part, value: String) -> wasmtime::Result<Option<String>> {
        check_sizes(&[url.as_bytes(), value.as_bytes()], MAX_URL_BYTES)?;
        if !matches!(part, Part::Pathname | Part::Search | Part::Hash) {
            check_sizes(&[value.as_bytes()], MAX_AUTHORITY_BYTES)?;
        }
        if has_long_authority(&url) {
            return Ok(None);
        }
        let Ok(mut url) = Url::parse(&url) else { return Ok(None) };

        // The URL standard says to ignore an invalid value, so errors are dropped.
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

/// Whether the URL's scheme and authority exceed `MAX_AUTHORITY_BYTES`. Decides without parsing,
/// because parsing is the slow step. In odd URLs, it may count the start of the path too.
fn has_long_authority(url: &str) -> bool {
    if url.len() <= MAX_AUTHORITY_BYTES {
        return false;
    }

    // The parser ignores these characters, and also parses the URL inside a `blob:` URL.
    let url =
        url.trim_start_matches(|c| c <= ' ').replace(['\t', '\n', '\r'], "").to_ascii_lowercase();
    let url = url.strip_prefix("blob:").unwrap_or(&url);

    let is_scheme =
        |text: &str| text.chars().all(|c| c.is_ascii_alphanumeric() || "+-.".contains(c));
    let (scheme, rest) =
        url.split_once(':').filter(|(scheme, _)| is_scheme(scheme)).unwrap_or(("", url));
    let after_slashes = rest.trim_start_matches(['/', '\\']);
    let slashes = rest.len() - after_slashes.len();

    let mut length = scheme.len();
    if slashes >= 2 || SPECIAL_SCHEMES.contains(&scheme) {
        length += slashes + after_slashes.find(['/', '?', '#']).unwrap_or(after_slashes.len());
    }
    length > MAX_AUTHORITY_BYTES
}

/// Returns all parts of a URL, one on each line. One string is much cheaper to pass to an
/// interpreter than a record.
fn parts(url: &Url) -> String {
    // The origin of a `blob:` URL is that of the URL inside it. The library finds it by recursion,
    // which many nested `blob:` prefixes would make too deep. So only an inner HTTP or HTTPS URL
    // gives an origin.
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

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_the_scheme_and_the_authority_must_be_short() {
        // Each `*` stands for 3,000 letters.
        let is_refused = |url: &str| has_long_authority(&url.replace('*', &"a".repeat(3_000)));

        for url in ["https://*/", "x://*@b", " HT\tTP:*", "/\n\\*", "blob:http://*", "*:/../"] {
            assert!(is_refused(url), "{url:?}");
        }
        for url in ["https://a/*", "https://a?*", "https://a#*", "data:,*", "/*", "*", "?a=b://*"] {
            assert!(!is_refused(url), "{url:?}");
        }
    }
}
