//! Requests through the host's proxy.

use std::sync::Arc;

use parking_lot::Mutex;
use pumphouse_net::NetworkSettings;
use tokio::io::{AsyncWriteExt, BufReader, copy_bidirectional};
use tokio::net::{TcpListener, TcpStream};

use crate::client::{Handler, private, public};
use crate::host::Host;
use crate::server::{Server, read_head};

/// The header for `user:hunter2`, in Base64.
const CREDENTIALS: &str = "proxy-authorization: Basic dXNlcjpodW50ZXIy\r\n";

/// Starts a proxy whose tunnels all lead to `server`. Returns its port and its requests.
async fn start_proxy(server: &Server) -> (u16, Arc<Mutex<Vec<String>>>) {
    let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
    let (port, server_port) = (listener.local_addr().unwrap().port(), server.port);
    let requests: Arc<Mutex<Vec<String>>> = Arc::default();

    let recorded = requests.clone();
    tokio::spawn(async move {
        while let Ok((stream, _)) = listener.accept().await {
            let mut client = BufReader::new(stream);
            let head = read_head(&mut client).await.unwrap();
            recorded.lock().push(head.lines().next().unwrap().to_owned());
            if !head.contains(CREDENTIALS) {
                client.write_all(b"HTTP/1.1 407 No\r\ncontent-length: 2\r\n\r\nno").await.unwrap();
                continue;
            }

            client.write_all(b"HTTP/1.0 200 Connection established\r\n\r\n").await.unwrap();
            let mut server = TcpStream::connect(("127.0.0.1", server_port)).await.unwrap();
            tokio::spawn(async move { copy_bidirectional(&mut client, &mut server).await });
        }
    });
    (port, requests)
}

fn webhook_sender(proxy: &str) -> Handler {
    let variables = |name: &str| (name == "HTTP_PROXY").then(|| proxy.to_owned());
    let host = Host::new(NetworkSettings::default(), variables);
    Handler::new(&host, "acme/hooks", &[public("http://*"), private("http://169.254.169.254")])
}

#[tokio::test]
async fn the_proxy_gets_checked_addresses_and_the_server_gets_no_credentials() {
    let server = Server::start();
    let (port, requests) = start_proxy(&server).await;
    let handler = webhook_sender(&format!("http://user:hunter2@localhost:{port}"));

    for host in ["1.1.1.1", "1.1.1.1", "[2606:4700::1111]"] {
        assert_eq!(handler.get(&format!("http://{host}/hook")).await, "ok");
    }
    for host in ["10.0.0.1", "localhost", "169.254.169.254"] {
        assert_eq!(handler.get(&format!("http://{host}/")).await, "DestinationIpProhibited");
    }

    let tunnels = ["CONNECT 1.1.1.1:80 HTTP/1.1", "CONNECT [2606:4700::1111]:80 HTTP/1.1"];
    assert_eq!(*requests.lock(), tunnels);
    assert_eq!(server.log.lock().heads[0], "GET /hook HTTP/1.1\r\nhost: 1.1.1.1\r\n\r\n");
}

#[tokio::test]
async fn a_failure_of_the_proxy_is_explained_without_its_credentials() {
    let server = Server::start();
    let (port, _) = start_proxy(&server).await;

    for (proxy, problem) in [
        (
            format!("http://user:wrong@127.0.0.1:{port}"),
            "answered 407 Proxy Authentication Required when asked for a tunnel to an IP address",
        ),
        ("http://user:hunter2@127.0.0.1:1".into(), "can't be reached: connection refused"),
        (
            format!("socks5://user:hunter2@127.0.0.1:{port}"),
            "isn't supported; its URL must begin with http://",
        ),
    ] {
        let error = webhook_sender(&proxy).explain("GET", "http://1.1.1.1/").await;
        assert_eq!(error, format!("GET http://1.1.1.1 failed: the host's proxy {problem}"));
    }
}
