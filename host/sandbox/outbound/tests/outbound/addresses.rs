//! Tests the servers that a handler can't reach even if a rule of its grant matches them: private
//! addresses, metadata services and the host's own admin address.

use pumphouse_net::NetworkSettings;
use pumphouse_protocol::network::HttpRule;

use crate::client::{Handler, private, public};
use crate::host::Host;
use crate::server::Server;

const PROHIBITED: &str = "DestinationIpProhibited";

#[tokio::test]
async fn a_rule_for_any_host_allows_no_private_address_and_only_its_own_port() {
    let server = Server::start();
    let port = server.port;
    // The configuration refuses `private` here, but a program that embeds the host can set it.
    let rules = [private(&format!("http://*:{port}"))];
    let handler = Handler::new(&Host::default(), "acme/hooks", &rules);

    for host in ["127.0.0.1", "LOCALHOST", "0.0.0.0", "[::1]", "[::ffff:7f00:1]", "10.0.0.1"] {
        assert_eq!(handler.get(&format!("http://{host}:{port}")).await, PROHIBITED, "{host}");
    }
    // The first two are other spellings of 127.0.0.1. The third has a port that isn't granted.
    for server in [format!("2130706433:{port}"), format!("0X7F.1:{port}"), "1.1.1.1:25".into()] {
        assert_eq!(handler.get(&format!("http://{server}")).await, "HttpRequestDenied");
    }
    assert_eq!(server.accepted(), 0);

    let advice = format!(r#"add `{{ host = "{}", private = true }}`"#, server.url(""));
    assert!(handler.explain("GET", &server.url("/")).await.contains(&advice));
}

#[tokio::test]
async fn no_rule_allows_a_metadata_service() {
    for host in ["169.254.169.254", "169.254.170.23", "[fd00:ec2::254]", "[::ffff:a9fe:a9fe]"] {
        let url = format!("http://{host}");
        let handler = Handler::new(&Host::default(), "acme/orders", &[private(&url)]);
        assert_eq!(handler.get(&url).await, PROHIBITED, "{host}");
        assert!(handler.explain("PUT", &url).await.contains("metadata service, which no rule"));
    }
}

#[tokio::test]
async fn no_rule_is_advised_for_a_metadata_service() {
    let handler = Handler::new(&Host::default(), "acme/orders", &[]);
    for url in ["http://169.254.169.254", "http://metadata.google.internal"] {
        assert!(handler.explain("GET", url).await.contains("which no rule can allow"), "{url}");
    }
}

#[tokio::test]
async fn no_rule_allows_the_server_that_has_the_hosts_credentials() {
    let (credentials, other) = (Server::start(), Server::start());
    let port = credentials.port;

    for (variable, value) in [
        ("AWS_CONTAINER_CREDENTIALS_FULL_URI", format!("http://localhost:{port}/keys")),
        ("AWS_EC2_METADATA_SERVICE_ENDPOINT", credentials.url("")),
        ("GCE_METADATA_HOST", format!("127.0.0.1:{port}")),
    ] {
        let variables = |name: &str| (name == variable).then(|| value.clone());
        let host = Host::new(NetworkSettings::default(), variables);
        let get = async |url: &str| Handler::new(&host, "a/b", &[private(url)]).get(url).await;

        for host in ["localhost", "127.0.0.1", "127.0.0.2", "0.0.0.0", "[::ffff:7f00:1]"] {
            assert_eq!(
                get(&format!("http://{host}:{port}")).await,
                PROHIBITED,
                "{variable} {host}"
            );
        }
        assert_eq!(get(&other.url("")).await, "ok");
    }
    assert_eq!(credentials.accepted(), 0);
}

#[tokio::test]
async fn a_grant_is_advised_for_a_private_address_unless_it_is_the_admin_address() {
    let admin_addresses = vec!["127.0.0.1:9180".parse().unwrap()];
    let host = Host::new(NetworkSettings { admin_addresses, ..Default::default() }, |_| None);
    let explain = async |url: &str, rule: Option<HttpRule>| {
        Handler::new(&host, "acme/orders", rule.as_slice()).explain("GET", url).await
    };

    for url in ["http://127.0.0.1:9180", "http://localhost:9180"] {
        for rule in [None, Some(public(url)), Some(private(url))] {
            let text = "goes to the host's admin address, which no rule can allow";
            assert_eq!(explain(url, rule).await, format!("GET {url} {text}"));
        }
    }
    for url in ["http://127.0.0.1:8080", "http://10.0.0.1:9180"] {
        for rule in [None, Some(public(url))] {
            assert!(explain(url, rule).await.contains("private = true"), "{url}");
        }
    }
}
