//! A handler that makes an HTTP request with the crate `wstd`. `docs/guides/compiled.md` links to
//! this example.

use pumphouse_sdk::{Failure, Message, Outcome};

pumphouse_sdk::handler!(handle);

fn handle(_: Message) -> Result<Outcome, Failure> {
    let url = std::env::var("HTTPBIN_URL")? + "/post";
    let echo = post(&url, "two orders")?;
    if !echo.contains("two orders") {
        Err(format!("unexpected answer: {echo}"))?;
    }
    Ok(Outcome::ack())
}

fn post(url: &str, text: &str) -> Result<String, wstd::http::Error> {
    wstd::runtime::block_on(async {
        let request = wstd::http::Request::post(url).header("content-length", text.len());
        let request = request.body(text.to_owned())?;
        let mut response = wstd::http::Client::new().send(request).await?;
        Ok(response.body_mut().str_contents().await?.to_owned())
    })
}
