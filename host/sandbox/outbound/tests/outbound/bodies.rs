//! The bodies of requests and responses.

use std::time::Duration;

use bytes::Bytes;
use http_body_util::BodyExt as _;
use wasmtime_wasi_http::RequestOptions;

use crate::client::{Handler, fetch_request, request, text, upload};
use crate::server::{self, LARGE, Server};

#[tokio::test]
async fn large_bodies_are_streamed_in_both_directions() {
    let server = Server::start();
    let mut call = Handler::of(&server).call();

    for length in [Some(LARGE), None] {
        let (request, sender) = upload(&server.url("/large"), length);
        let response = call.start(request);
        let chunk = Bytes::from(vec![0; 1 << 16]);
        for _ in 0..LARGE >> 16 {
            sender.send(chunk.clone()).await.unwrap();
        }
        drop(sender);

        let (mut response, mut received) = (response.await.unwrap().unwrap(), 0);
        while let Some(frame) = response.body.frame().await {
            received += frame.unwrap().into_data().unwrap().len() as u64;
        }
        assert_eq!(received, LARGE);
    }

    assert_eq!(server.log.lock().bodies, [LARGE; 2]);
    assert_eq!(server.accepted(), 1);
    assert!(call.state.bytes_sent() > 2 * LARGE && call.state.bytes_received() > 2 * LARGE);
}

#[tokio::test]
async fn a_body_with_a_false_length_never_arrives_and_spoils_no_other_request() {
    let server = Server::start();
    let handler = Handler::of(&server);
    let smuggled = Bytes::from("DELETE /smuggled HTTP/1.1\r\n\r\n");
    let start = Bytes::from(vec![b'x'; 100_000]);

    for (length, parts) in [
        (1, vec![&smuggled]),
        (1_000, vec![&smuggled]),
        (1_000, vec![]),
        (100_001, vec![&start, &smuggled]),
        (200_000, vec![&start, &smuggled]),
    ] {
        assert_eq!(handler.get(&server.url("/")).await, "ok");
        let (request, sender) = upload(&server.url("/"), Some(length));
        for part in parts {
            sender.send(part.clone()).await.unwrap();
        }
        drop(sender);
        let answer = handler.send(request).await;
        assert!(answer.starts_with("HttpRequestBodySize"), "{length}: {answer}");
    }

    assert_eq!(handler.get(&server.url("/")).await, "ok");
    let log = server.log.lock();
    assert_eq!(log.bodies, [0; 6]);
    assert!(!log.heads.concat().contains("smuggled"));
}

#[tokio::test]
async fn a_small_body_arrives_whole_and_is_not_announced_with_expect() {
    let server = Server::start();
    let (mut request, sender) = upload(&server.url("/"), Some(6));
    request.headers_mut().insert("expect", "100-continue".parse().unwrap());
    let mut call = Handler::of(&server).call();
    let response = call.start(request);

    for part in ["ab", "", "cd", "ef"] {
        sender.send(part.into()).await.unwrap();
    }
    assert_eq!(text(response.await.unwrap()).await, "ok");
    let log = server.log.lock();
    assert_eq!(log.bodies, [6]);
    assert!(!log.heads[0].contains("expect"), "{}", log.heads[0]);
}

#[tokio::test]
async fn an_empty_post_announces_its_length() {
    let server = Server::start();
    Handler::of(&server).send(request("POST", &server.url("/"), "")).await;
    assert!(server.log.lock().heads[0].contains("content-length: 0\r\n"));
}

#[tokio::test]
async fn the_first_byte_timeout_starts_when_the_upload_pauses() {
    let server = Server::start();
    let mut call = Handler::of(&server).call();
    let timeout = Duration::from_secs(20);
    let options = RequestOptions { first_byte_timeout: Some(timeout), ..Default::default() };
    let (request, sender) = upload(&server.url("/silent"), None);
    let response = call.start_with(request, options);
    sender.send("start".into()).await.unwrap();
    server.wait_until(|log| log.heads.len() == 1).await;

    tokio::time::pause();
    for _ in 0..3 {
        sender.send("more".into()).await.unwrap();
        tokio::time::sleep(timeout / 2).await;
    }
    assert!(!response.is_finished());
    assert_eq!(text(response.await.unwrap()).await, "ConnectionReadTimeout");
}

#[tokio::test]
async fn only_fetch_unpacks_gzip() {
    let server = Server::start();
    let (handler, url) = (Handler::of(&server), server.url("/gzip"));
    assert_eq!(handler.get(&url).await, String::from_utf8_lossy(&server::gzip()));

    let response = handler.call().state.fetch(fetch_request("GET", &url), 100).await.unwrap();
    assert_eq!((response.body, response.headers), (b"unpacked".to_vec(), Vec::new()));

    let response = handler.call().state.fetch(fetch_request("HEAD", &url), 100).await.unwrap();
    assert_eq!((response.body.len(), response.headers.len()), (0, 2));
}

#[tokio::test]
async fn the_packed_and_the_unpacked_body_share_the_limit() {
    let server = Server::start();
    let (call, url) = (Handler::of(&server).call(), server.url("/gzip"));
    let both = (server::gzip().len() + "unpacked".len()) as u64;

    assert!(call.state.fetch(fetch_request("GET", &url), both).await.is_ok());
    assert!(call.state.fetch(fetch_request("GET", &url), both - 1).await.is_err());
}
