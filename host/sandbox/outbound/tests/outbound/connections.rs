//! Tests the reuse of idle HTTP connections, and the limits on connections and requests. The path
//! of a request chooses how the test server behaves (see `server.rs`).

use std::time::Duration;

use pumphouse_net::NetworkSettings;
use pumphouse_protocol::network::HttpRule;
use wasmtime_wasi_http::RequestOptions;

use crate::client::{Handler, fetch_request, private, public, request, text, upload};
use crate::host::Host;
use crate::server::{LARGE, Server};

#[tokio::test]
async fn the_calls_of_a_handler_share_a_connection() {
    let server = Server::start();
    let handler = Handler::of(&server);

    for path in ["/", "/chunked", "/"] {
        assert_eq!(handler.send(request("POST", &server.url(path), "order")).await, "ok");
        let response =
            handler.call().state.fetch(fetch_request("GET", &server.url(path)), 100).await;
        assert_eq!(response.unwrap().body, b"ok");
    }
    assert_eq!(server.accepted(), 1);
}

#[tokio::test]
async fn handlers_share_neither_connections_nor_tls_sessions() {
    let folder = tempfile::tempdir().unwrap();
    let (server, ca) = Server::start_tls(folder.path());
    let host = Host::new(NetworkSettings { ca_files: vec![ca], ..Default::default() }, |_| None);
    let url = format!("https://localhost:{}", server.port);
    let [first, second] =
        ["acme/a", "acme/b"].map(|name| Handler::new(&host, name, &[private(&url)]));

    for handler in [&first, &second, &first, &second] {
        assert_eq!(handler.get(&url).await, "ok");
    }
    assert_eq!(server.accepted(), 2);
    assert_eq!(server.log.lock().resumed_sessions, 0);

    first.get(&format!("{url}/then-close")).await;
    assert_eq!(first.get(&url).await, "ok");
    assert_eq!(server.log.lock().resumed_sessions, 1);
}

#[tokio::test]
async fn a_versions_connections_close_with_it() {
    let server = Server::start();
    let host = Host::default();
    let handler = Handler::new(&host, "acme/orders", &[private(&server.url(""))]);
    handler.get(&server.url("/")).await;

    drop(handler);
    server.wait_until(|log| log.closed == 1).await;
}

#[tokio::test]
async fn an_idle_connection_closes_before_the_server_or_a_firewall_drops_it() {
    let server = Server::start();
    let host = Host::default();
    let handler = Handler::new(&host, "acme/orders", &[private(&server.url(""))]);

    // `/brief` announces that the server closes the connection after five idle seconds.
    for (path, seconds, connections) in [("/", 30, 1), ("/brief", 4, 2)] {
        handler.get(&server.url(path)).await;
        tokio::time::pause();
        tokio::time::advance(Duration::from_secs(seconds)).await;
        tokio::time::resume();

        host.close_expired();
        server.wait_until(|log| log.closed == connections).await;
    }
}

#[tokio::test]
async fn a_connection_to_a_private_address_serves_no_rule_without_private() {
    let server = Server::start();
    let reading = HttpRule { methods: vec!["GET".into()], ..private(&server.url("")) };
    let rules = [public(&format!("http://*:{}", server.port)), reading];
    let handler = Handler::new(&Host::default(), "acme/orders", &rules);

    assert_eq!(handler.get(&server.url("/")).await, "ok");
    assert_eq!(
        handler.send(request("POST", &server.url("/"), "")).await,
        "DestinationIpProhibited"
    );
    assert_eq!(server.requests(), 1);
}

#[tokio::test]
async fn a_connection_that_the_server_has_closed_or_written_to_fails_no_request() {
    for path in ["/then-close", "/twice"] {
        let server = Server::start();
        let handler = Handler::of(&server);
        assert_eq!(handler.get(&server.url(path)).await, "ok");
        server.wait_until(|log| log.closed == 1).await;

        assert_eq!(handler.send(request("POST", &server.url("/"), "order")).await, "ok");
        assert_eq!((server.accepted(), server.requests()), (2, 2), "{path}");
    }
}

#[tokio::test]
async fn only_an_idempotent_request_is_sent_again_if_a_kept_connection_closes_under_it() {
    for (method, answer, bodies) in [
        ("PUT", "ok", &[0, 5, 5][..]),
        ("GET", "ok", &[0, 5, 5]),
        ("POST", "ConnectionTerminated", &[0, 5]),
        ("PATCH", "ConnectionTerminated", &[0, 5]),
    ] {
        let server = Server::start();
        let handler = Handler::of(&server);
        // The server answers only the first request of a connection, and closes it at the second.
        let url = server.url("/only-first");
        handler.get(&url).await;

        assert_eq!(handler.send(request(method, &url, "order")).await, answer, "{method}");
        assert_eq!(server.log.lock().bodies, bodies, "{method}");
    }
}

#[tokio::test]
async fn a_connection_with_an_unfinished_body_is_not_reused() {
    let server = Server::start();
    let handler = Handler::of(&server);
    let mut call = handler.call();

    let _unread =
        call.start(request("GET", &server.url("/unfinished"), "")).await.unwrap().unwrap();
    let (early, sender) = upload(&server.url("/early"), Some(1_000_000));
    sender.send("start".into()).await.unwrap();
    assert_eq!(text(call.start(early).await.unwrap()).await, "ok");

    assert_eq!(handler.get(&server.url("/")).await, "ok");
    assert_eq!(server.accepted(), 3);
}

#[tokio::test]
async fn an_early_success_does_not_cut_off_the_upload() {
    let server = Server::start();
    let handler = Handler::of(&server);
    let (early, sender) = upload(&server.url("/early"), Some(LARGE));
    tokio::spawn(async move {
        for _ in 0..LARGE >> 16 {
            sender.send(vec![0; 1 << 16].into()).await.unwrap();
        }
    });

    assert_eq!(handler.send(early).await, "ok");
    server.wait_until(|log| log.bodies == [LARGE]).await;
}

#[tokio::test]
async fn requests_end_with_their_call_although_the_guest_keeps_them() {
    let server = Server::start();
    let handler = Handler::of(&server);
    let mut call = handler.call();
    let unread = call.start(request("GET", &server.url("/unfinished"), "")).await.unwrap();
    let unanswered = call.start(request("GET", &server.url("/silent"), ""));
    server.wait_until(|log| log.heads.len() == 2).await;

    drop(call);
    server.wait_until(|log| log.closed == 2).await;
    assert_eq!(text(unread).await, "HttpResponseIncomplete");
    assert_eq!(text(unanswered.await.unwrap()).await, "ConnectionTerminated");
}

#[tokio::test]
async fn a_call_sends_16_requests_at_a_time_and_the_others_wait() {
    let server = Server::start();
    let mut call = Handler::of(&server).call();
    let pending: Vec<_> =
        (0..50).map(|_| call.start(request("GET", &server.url("/gate"), ""))).collect();
    server.wait_until(|log| log.heads.len() >= 16).await;
    assert_eq!(server.accepted(), 16);

    server.gate.add_permits(50);
    for response in pending {
        assert_eq!(text(response.await.unwrap()).await, "ok");
    }
}

#[tokio::test]
async fn unread_responses_hold_back_no_request() {
    let server = Server::start();
    let mut call = Handler::of(&server).call();
    let mut unread = Vec::new();
    for _ in 0..50 {
        let response = call.start(request("GET", &server.url("/unfinished"), ""));
        unread.push(response.await.unwrap().unwrap());
    }
}

#[tokio::test]
async fn four_hundred_calls_keep_their_connections() {
    let server = Server::start();
    let handler = Handler::of(&server);

    for round in 1..=2 {
        let mut calls: Vec<_> = (0..400).map(|_| handler.call()).collect();
        let start =
            calls.iter_mut().map(|call| call.start(request("GET", &server.url("/gate"), "")));
        let pending: Vec<_> = start.collect();
        server.wait_until(|log| log.heads.len() == round * 400).await;

        server.gate.add_permits(400);
        for response in pending {
            assert_eq!(text(response.await.unwrap()).await, "ok");
        }
    }
    assert_eq!(server.accepted(), 400);
}

/// A host that may open 16 files. A tenant may then have two connections in use and two idle ones.
fn with_few_files() -> Host {
    Host::new(NetworkSettings { max_open_files: Some(16), ..Default::default() }, |_| None)
}

#[tokio::test]
async fn a_tenant_that_holds_all_its_connections_delays_only_itself() {
    let (server, host) = (Server::start(), with_few_files());
    let handler = |name| Handler::new(&host, name, &[private(&server.url(""))]);
    let get = |path| request("GET", &server.url(path), "");

    let mut greedy = handler("greedy/a").call();
    let mut held = Vec::new();
    for _ in 0..2 {
        held.push(greedy.start(get("/unfinished")).await.unwrap().unwrap());
    }

    let mut sibling = handler("greedy/b").call();
    let waiting = sibling.start(get("/"));
    let connect_timeout = Some(Duration::from_millis(20));
    let hasty =
        sibling.start_with(get("/"), RequestOptions { connect_timeout, ..Default::default() });
    assert_eq!(text(hasty.await.unwrap()).await, "ConnectionLimitReached");
    assert_eq!(handler("other/a").get(&server.url("/")).await, "ok");

    held.pop();
    assert_eq!(text(waiting.await.unwrap()).await, "ok");
}

#[tokio::test]
async fn a_small_response_frees_its_connection_before_it_is_read() {
    let server = Server::start();
    let mut call =
        Handler::new(&with_few_files(), "acme/orders", &[private(&server.url(""))]).call();
    let mut unread = Vec::new();
    for _ in 0..10 {
        unread.push(call.start(request("GET", &server.url("/chunked"), "")).await.unwrap());
    }

    for response in unread {
        assert_eq!(text(response).await, "ok");
    }
}

#[tokio::test]
async fn at_the_limit_of_idle_connections_the_oldest_is_closed() {
    let servers = [Server::start(), Server::start(), Server::start()];
    let rules = servers.each_ref().map(|server| private(&server.url("")));
    let handler = Handler::new(&with_few_files(), "acme/orders", &rules);

    for index in [0, 1, 2, 1, 2] {
        assert_eq!(handler.get(&servers[index].url("/")).await, "ok");
    }
    servers[0].wait_until(|log| log.closed == 1).await;
    assert_eq!(servers.each_ref().map(Server::accepted), [1, 1, 1]);
}

#[tokio::test]
async fn a_server_may_send_only_a_few_interim_responses() {
    let server = Server::start();
    let handler = Handler::of(&server);
    assert_eq!(handler.get(&server.url("/hints")).await, "ok");
    assert_eq!(handler.get(&server.url("/processing")).await, "HttpProtocolError");
    server.wait_until(|log| log.closed == 1).await;
}
