//! Tests how the listener serves the web UI.

use std::fs;
use std::io::Read;

use flate2::read::GzDecoder;

use crate::{Admin, Response};

const FOLDER: &str = concat!(env!("CARGO_MANIFEST_DIR"), "/ui/public");

async fn get_without_token(admin: &Admin, path: &str, headers: &str) -> Response {
    admin.send(format!("GET {path} HTTP/1.1\r\nhost: localhost\r\n{headers}\r\n").as_bytes()).await
}

#[tokio::test]
async fn the_files_for_browsers_are_served_and_have_less_than_100_kb_compressed() {
    let admin = Admin::start().await;

    let mut total = 0;
    for entry in fs::read_dir(FOLDER).unwrap() {
        let file = entry.unwrap().path();
        let path = format!("/ui/{}", file.strip_prefix(FOLDER).unwrap().display());
        let response = get_without_token(&admin, &path, "accept-encoding: br, gzip\r\n").await;
        assert_eq!(response.header("content-encoding"), Some("gzip"), "{path}");
        total += response.bytes.len();

        let mut plain = Vec::new();
        GzDecoder::new(&*response.bytes).read_to_end(&mut plain).unwrap();
        assert!(plain == fs::read(&file).unwrap(), "{path}");

        let media_type = match file.extension().and_then(|it| it.to_str()) {
            Some("html") => "text/html",
            Some("js") => "text/javascript",
            Some("css") => "text/css",
            Some("svg") => "image/svg+xml",
            Some("txt") => "text/plain",
            _ => "a type that `media_type` doesn't know yet",
        };
        assert_eq!(response.header("content-type").unwrap().split(';').next(), Some(media_type));
    }
    assert!(total < 100_000, "{total} bytes");
}

#[tokio::test]
async fn a_file_is_sent_again_only_if_the_browser_has_another_version() {
    let admin = Admin::start().await;
    let page = get_without_token(&admin, "/", "").await;
    assert_eq!(page.body, fs::read_to_string(format!("{FOLDER}/index.html")).unwrap());
    assert_eq!(page.header("cache-control"), Some("no-cache"));

    let etag = page.header("etag").unwrap().replace("w/", "W/");
    for (known, status) in [(&*etag, 304), ("W/\"0\"", 200)] {
        let response = get_without_token(&admin, "/", &format!("if-none-match: {known}\r\n")).await;
        assert_eq!((response.status, response.body.is_empty()), (status, status == 304));
    }
}

#[tokio::test]
async fn what_a_browser_guesses_is_not_found_instead_of_refused() {
    let admin = Admin::start().await;
    for path in ["/favicon.ico", "/apple-touch-icon.png", "/ui/../status", "/ui/%2e%2e/build.rs"] {
        assert_eq!(get_without_token(&admin, path, "").await.status, 404, "{path}");
    }
}

#[tokio::test]
async fn no_response_lets_another_site_use_it() {
    let admin = Admin::start().await;
    let origin = "origin: https://example.com\r\n";
    let preflight = format!(
        "OPTIONS /v1/sign-in HTTP/1.1\r\n{origin}access-control-request-method: POST\r\n\r\n"
    );

    for (response, caching) in [
        (get_without_token(&admin, "/", origin).await, "no-cache"),
        (get_without_token(&admin, "/status", origin).await, "no-store"),
        (admin.send(preflight.as_bytes()).await, "no-store"),
        (admin.get("/openapi.json").await, "no-store"),
    ] {
        let policy = response.header("content-security-policy").unwrap();
        assert!(policy.starts_with("default-src 'none'; script-src 'self';"), "{policy}");
        assert!(policy.contains("frame-ancestors 'none'") && !policy.contains("unsafe"));
        assert_eq!(response.header("x-content-type-options"), Some("nosniff"));
        assert_eq!(response.header("cross-origin-resource-policy"), Some("same-origin"));
        assert_eq!(response.header("cache-control"), Some(caching));
        assert!(!response.head.contains("access-control-"), "{}", response.head);
    }
}

#[tokio::test]
async fn a_client_without_a_token_can_send_only_a_small_body() {
    let admin = Admin::start().await;
    let length = 16 * 1024 + 1;
    let request = format!(
        "POST /v1/sign-in HTTP/1.1\r\ncontent-type: application/json\r\n\
         content-length: {length}\r\n\r\n"
    );
    assert_eq!(admin.send(request.as_bytes()).await.status, 413);
}
