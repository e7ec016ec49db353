//! The endpoint at which a handler gets the keys of its AWS role.

use std::sync::Arc;
use std::time::{Duration, UNIX_EPOCH};

use pumphouse_contract::ports::AwsKeys;
use pumphouse_outbound::AwsEndpoint;
use pumphouse_protocol::network::HttpGrant;
use serde_json::{Value, json};

use crate::client::{Handler, private, request};
use crate::host::Host;

fn handler(endpoint: Option<&Arc<AwsEndpoint>>) -> Handler {
    let grant = HttpGrant { rules: vec![private("http://169.254.170.2")] };
    let client = Host::default().create_client("acme/orders", &grant);
    Handler(Arc::new(client.with_aws(endpoint.cloned())))
}

fn keys(id: &str) -> AwsKeys {
    AwsKeys {
        access_key_id: id.into(),
        secret_access_key: "secret".into(),
        session_token: "session".into(),
        expires: UNIX_EPOCH + Duration::from_millis(1_800_000_000_500),
        region: "eu-west-1".into(),
    }
}

/// Asks for the keys like an AWS SDK, with the URL and token from the endpoint's environment
/// variables.
async fn ask(handler: &Handler, endpoint: &AwsEndpoint) -> String {
    let [(_, url), (_, token)] = endpoint.variables();
    let mut request = request("GET", url, "");
    request.headers_mut().insert("authorization", token.parse().unwrap());
    handler.send(request).await
}

#[tokio::test]
async fn a_handler_gets_the_latest_keys_in_the_format_of_ecs() {
    let endpoint = Arc::new(AwsEndpoint::with_token("token".into()));
    let handler = handler(Some(&endpoint));
    assert!(ask(&handler, &endpoint).await.contains("no keys yet"));

    for id in ["first", "second"] {
        endpoint.set_keys(&keys(id));
        let answer: Value = serde_json::from_str(&ask(&handler, &endpoint).await).unwrap();
        let expected = json!({
            "AccessKeyId": id,
            "SecretAccessKey": "secret",
            "Token": "session",
            "Expiration": "2027-01-15T08:00:00Z",
        });
        assert_eq!(answer, expected);
    }
}

#[tokio::test]
async fn neither_the_url_alone_nor_another_handlers_token_yields_keys() {
    let [own, other] =
        ["own", "other"].map(|token| Arc::new(AwsEndpoint::with_token(token.into())));
    own.set_keys(&keys("own"));
    other.set_keys(&keys("other"));
    let [(_, url), _] = own.variables();

    for answer in [
        handler(Some(&own)).get(url).await,
        ask(&handler(Some(&own)), &other).await,
        ask(&handler(None), &other).await,
    ] {
        assert_eq!(answer, "DestinationIpProhibited");
    }
}
