//! The forms that the usual libraries give a secret, so that the redactor finds those too.
//!
//! The redactor ignores the case of ASCII letters, so `%2f` needs no spelling next to `%2F`.

use std::collections::BTreeSet;

use base64::Engine as _;
use base64::engine::general_purpose::{STANDARD_NO_PAD, URL_SAFE_NO_PAD};

/// For each way of encoding a URL, the punctuation that it leaves as it is.
const URL_PUNCTUATION: [&str; 15] = [
    "",                             // Rust's `NON_ALPHANUMERIC`
    "-._~",                         // Python's `urlencode`, Go's `QueryEscape`, AWS
    "-._~/",                        // Python's `quote`
    "-._*",                         // `URLSearchParams`, reqwest's queries and forms
    "-._~!*'()",                    // `encodeURIComponent`
    "-._~!*()",                     // the same, after `new URL`
    "-._~!*'():$,",                 // axios
    "-._~!*'():$,[]",               // older versions of axios
    "-._~!*'();/?:@&=+$,#",         // `encodeURI`
    "-._~!*'();/?:@&=+$,#[]",       // the URLs of Python's requests
    "-._~!*'()$%&+,",               // `URL.password`
    r"-._~!*();/?:@&=+$,%[]\^`{|}", // `URL.search`
    "-._~!*'();/:@&=+$,%[]|",       // `URL.pathname`
    "-._~$&+=:@",                   // Go's `PathEscape`
    "-._~$&+,;=",                   // Go's `UserPassword`
];

/// What escaping HTML makes of `"` and `'`, in Python, Go and lodash.
const HTML_QUOTES: [[&str; 2]; 3] = [["&quot;", "&#x27;"], ["&#34;", "&#39;"], ["&quot;", "&#39;"]];

/// The secret itself, and how it is escaped in URLs, JSON, HTML and printed strings.
pub(super) fn escaped(secret: &str) -> BTreeSet<String> {
    let printed = secret.replace('\\', r"\\").replace('\t', r"\t");
    let json = printed.replace('"', r#"\""#);
    let python_bytes = secret.as_bytes().escape_ascii().to_string().replace(r#"\""#, "\"");
    let mut all = BTreeSet::from([
        secret.to_owned(),
        printed.replace('\'', r"\'"),
        python_bytes.replace(r"\'", "'"),
        python_bytes,
        json_with_escapes(&json, |c| !c.is_ascii()), // Python
        json_with_escapes(&json, |c| "<>&".contains(c)), // Go
        json.replace('/', r"\/"),                    // the answers of servers in PHP
        json.replace('\\', r"\\").replace('"', r#"\""#), // JSON in a string of JSON
        printed,
        json,
    ]);

    for punctuation in URL_PUNCTUATION {
        let url = percent_encode(secret, punctuation);
        // The last one is a URL in another URL's query.
        all.extend([url.replace("%20", "+"), url.replace('%', "%25"), url]);
    }

    let html = secret.replace('&', "&amp;").replace('<', "&lt;").replace('>', "&gt;");
    all.extend(HTML_QUOTES.map(|[double, single]| html.replace('"', double).replace('\'', single)));
    all.insert(html);
    all
}

/// The secret in hexadecimal and in base64, also as a part of a longer value, such as the
/// `user:password` of a header `Authorization`.
pub(super) fn encoded(secret: &str) -> BTreeSet<String> {
    let mut all = BTreeSet::from([hex::encode(secret)]);
    // Base64 encodes groups of three bytes, and the secret may start at any of them.
    for before in 0..3 {
        let bytes = [&vec![0; before], secret.as_bytes()].concat();
        // The first and the last character may have bits of the neighbours, so leave those out.
        let own = (before * 8).div_ceil(6)..bytes.len() * 8 / 6;
        for engine in [STANDARD_NO_PAD, URL_SAFE_NO_PAD] {
            all.extend(engine.encode(&bytes).get(own.clone()).map(str::to_owned));
        }
    }
    all
}

fn json_with_escapes(json: &str, needs_escape: fn(char) -> bool) -> String {
    let escape = |c: char| match needs_escape(c) {
        true => c.encode_utf16(&mut [0; 2]).iter().map(|unit| format!(r"\u{unit:04x}")).collect(),
        false => c.to_string(),
    };
    json.chars().map(escape).collect()
}

fn percent_encode(secret: &str, punctuation: &str) -> String {
    let mut url = String::new();
    for byte in secret.bytes() {
        if byte.is_ascii_alphanumeric() || punctuation.as_bytes().contains(&byte) {
            url.push(byte.into());
        } else {
            url += &format!("%{byte:02X}");
        }
    }
    url
}
