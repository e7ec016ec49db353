//! Reads a queue's policy from the HTTP API of the management plugin. AMQP doesn't show policies.

use base64::Engine;
use base64::engine::general_purpose::STANDARD;
use bytes::Bytes;
use http_body_util::{BodyExt, Empty, Limited};
use hyper::header::{AUTHORIZATION, HOST};
use hyper::{Request, StatusCode};
use hyper_util::rt::TokioIo;
use pumphouse_broker_common::{ErrorKind, with_timeout};
use serde_json::Value as Json;

use crate::amqp::{Error, Login, escape};
use crate::client::Client;

const MAX_RESPONSE_BYTES: usize = 4 << 20;

/// The combined settings of a queue's policy and its operator policy. Each key has the name of the
/// matching queue argument, without the `x-`.
#[derive(Debug, Clone, Default)]
pub(crate) struct Policy(Json);

impl Policy {
    pub(crate) fn integer(&self, key: &str) -> Option<i64> {
        self.0.get(key)?.as_i64()
    }

    pub(crate) fn text(&self, key: &str) -> Option<&str> {
        self.0.get(key)?.as_str()
    }
}

/// Reads the policy of a queue that exists. Without `management_port`, returns an empty policy.
pub(crate) async fn read(client: &Client, queue: &str) -> Result<Policy, Error> {
    if client.settings.management_port.is_none() {
        return Ok(Policy::default());
    }
    let failed = |error: Error| {
        let text = format!("can't read the policy through `management_port`: {}", error.text);
        // The queue exists, but the node that we asked may not know a new queue yet. So report "not
        // found" as a temporary error.
        let is_missing = error.kind == ErrorKind::Missing;
        Error::new(if is_missing { ErrorKind::Unavailable } else { error.kind }, text)
    };
    let path = queue_path(client, queue);

    // The second query reads the policy from the queue's statistics, which lag by seconds. So we
    // use it only if the response to the first query has no policy.
    for query in ["disable_stats=true", "columns=effective_policy_definition"] {
        let mut queue = request(client, &format!("{path}?{query}")).await.map_err(failed)?;
        if let Some(policy) = queue.get_mut("effective_policy_definition") {
            return Ok(Policy(policy.take()));
        }
    }
    Err(failed(Error::unavailable("the response has no policy")))
}

pub(crate) fn queue_path(client: &Client, queue: &str) -> String {
    format!("/api/queues/{}/{}", escape(client.virtual_host()), escape(queue))
}

/// Asks each node in turn, until one answers.
pub(crate) async fn request(client: &Client, path: &str) -> Result<Json, Error> {
    let Some(port) = client.settings.management_port else {
        return Err(Error::new(ErrorKind::Refused, "`management_port` isn't set"));
    };

    let (mut problems, mut kind) = (Vec::new(), ErrorKind::Unavailable);
    for address in Vec::from_iter(client.addresses()) {
        let (host, _) = address.rsplit_once(':').unwrap_or_default();
        let address = format!("{host}:{port}");
        match with_timeout(client.timeouts.admin, get(client, &address, path)).await {
            Ok(json) => return Ok(json),
            Err(error) => {
                problems.push(format!("{address}: {}", error.text));
                kind = error.kind;
            }
        }
        if kind == ErrorKind::Denied {
            break;
        }
    }
    Err(Error::new(kind, problems.join("; ")))
}

async fn get(client: &Client, address: &str, path: &str) -> Result<Json, Error> {
    let (stream, login) = client.connect_stream_to(address).await?;
    let mut request = Request::get(path).header(HOST, address);
    if let Login::Password { username, password } = login {
        let credentials = STANDARD.encode(format!("{username}:{password}"));
        request = request.header(AUTHORIZATION, format!("Basic {credentials}"));
    }
    let request = request.body(Empty::<Bytes>::new()).map_err(unavailable)?;

    let handshake = hyper::client::conn::http1::handshake(TokioIo::new(stream)).await;
    let (mut sender, connection) = handshake.map_err(unavailable)?;
    let round_trip = async move {
        let response = sender.send_request(request).await.map_err(unavailable)?;
        check_status(response.status())?;
        let body = Limited::new(response.into_body(), MAX_RESPONSE_BYTES).collect().await;
        serde_json::from_slice(&body.map_err(unavailable)?.to_bytes()).map_err(unavailable)
    };

    // `round_trip` drops `sender` when it finishes. That ends `connection`, so the join returns.
    let (json, _) = tokio::join!(round_trip, connection);
    json
}

fn check_status(status: StatusCode) -> Result<(), Error> {
    match status {
        StatusCode::OK => Ok(()),
        StatusCode::UNAUTHORIZED | StatusCode::FORBIDDEN => Err(Error::new(
            ErrorKind::Denied,
            "access denied; give the user the tag `management` with `rabbitmqctl set_user_tags`",
        )),
        StatusCode::NOT_FOUND => Err(Error::new(ErrorKind::Missing, status.to_string())),
        _ => Err(unavailable(status)),
    }
}

fn unavailable(error: impl ToString) -> Error {
    Error::unavailable(error.to_string())
}
