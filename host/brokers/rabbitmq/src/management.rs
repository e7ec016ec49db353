//! Reads and creates queues, exchanges and bindings. RabbitMQ takes these requests as AMQP messages
//! that imitate HTTP, so the host needs neither its management plugin nor a second port.

use std::time::Duration;

use pumphouse_broker_common::{ErrorKind, with_timeout};

use crate::amqp::Field::{self, List, Long, Map, Null, Text};
use crate::amqp::{ALARM, Error, Links, Value, escape, queue_address, section};
use crate::client::Client;
use crate::settings::{Kind, Native, Route};
use crate::wire::Sections;

const DELIVERY_LIMIT: &str = "x-delivery-limit";
const DEAD_LETTER_EXCHANGE: &str = "x-dead-letter-exchange";
const DEAD_LETTER_KEY: &str = "x-dead-letter-routing-key";
const OVERFLOW: &str = "x-overflow";
const CONFLICT: u16 = 409;
/// The host asks for this many depths concurrently.
const MAX_IDLE_SESSIONS: usize = 16;

/// What RabbitMQ reports about a queue. It includes the queue's arguments, but not its policies.
#[derive(Debug, Clone, Default)]
pub(crate) struct Queue {
    pub(crate) kind: Kind,
    /// The messages that wait, without those that are delivered and unsettled.
    pub(crate) messages: Option<u64>,
    pub(crate) delivery_limit: Option<i64>,
    /// Where it sends a message that is over that limit.
    pub(crate) dead_letter_route: Option<Route>,
    pub(crate) consumer_timeout: Option<Duration>,
    /// Whether it has a length limit, and makes room by removing its oldest message.
    pub(crate) drops_oldest: bool,
    /// Whether the queue or its messages disappear after some time, or after its last consumer.
    pub(crate) expires: bool,
}

pub(crate) async fn get_queue(client: &Client, name: &str) -> Result<Queue, Error> {
    let read = |queue: Value<'_>| {
        let kind = match queue.get("type").text().unwrap_or_default() {
            "quorum" => Kind::Quorum,
            "classic" => Kind::Classic,
            other => {
                let text = format!("its type is {other:?}; use a quorum queue or a classic queue");
                return Err(Error::new(ErrorKind::Refused, text));
            }
        };
        let arguments = queue.get("arguments");
        let has = |name| !arguments.get(name).is_null();
        let text = |name| arguments.get(name).text().unwrap_or_default().to_owned();
        let route =
            Route { exchange: text(DEAD_LETTER_EXCHANGE), routing_key: text(DEAD_LETTER_KEY) };
        // A quorum queue treats `reject-publish-dlx` like the default.
        let rejects_when_full = matches!(
            (&*text(OVERFLOW), kind),
            ("reject-publish", _) | ("reject-publish-dlx", Kind::Classic)
        );

        Ok(Queue {
            kind,
            messages: queue.get("message_count").integer(),
            delivery_limit: arguments.get(DELIVERY_LIMIT).integer(),
            dead_letter_route: has(DEAD_LETTER_EXCHANGE).then_some(route),
            consumer_timeout: arguments
                .get("x-consumer-timeout")
                .integer()
                .map(Duration::from_millis),
            drops_oldest: (has("x-max-length") || has("x-max-length-bytes")) && !rejects_when_full,
            expires: has("x-message-ttl") || has("x-expires") || queue.get("auto_delete").is_true(),
        })
    };
    request(client, "GET", &queue_address(name), Null, read).await?
}

/// Creates a durable queue that drops no message. If somebody else was first, their queue stays.
pub(crate) async fn create_queue(
    client: &Client,
    name: &str,
    kind: Kind,
    native: Option<&Native>,
) -> Result<(), Error> {
    let arguments = match (kind, native) {
        (Kind::Classic, _) => vec![("x-queue-type", Text("classic"))],
        (Kind::Quorum, Some(Native { limit, dead_letter: Some(dead_letter) })) => vec![
            ("x-queue-type", Text("quorum")),
            (DELIVERY_LIMIT, Long(*limit)),
            (DEAD_LETTER_EXCHANGE, Text("")),
            (DEAD_LETTER_KEY, Text(dead_letter)),
            // By default, a move can lose the message. The safe way needs both of these.
            ("x-dead-letter-strategy", Text("at-least-once")),
            (OVERFLOW, Text("reject-publish")),
        ],
        (Kind::Quorum, _) => vec![("x-queue-type", Text("quorum")), (DELIVERY_LIMIT, Long(-1))],
    };
    let arguments = Vec::from_iter(arguments.into_iter().map(|(key, value)| (Text(key), value)));
    create(client, &queue_address(name), Map(&[(Text("arguments"), Map(&arguments))])).await
}

/// Creates a durable topic exchange, unless there is an exchange of this name.
pub(crate) async fn create_exchange(client: &Client, name: &str) -> Result<(), Error> {
    let path = format!("/exchanges/{}", escape(name));
    create(client, &path, Map(&[(Text("type"), Text("topic"))])).await
}

async fn create(client: &Client, path: &str, settings: Field<'_>) -> Result<(), Error> {
    match request(client, "PUT", path, settings, |_| ()).await {
        Err(error) if error.status == Some(CONFLICT) => Ok(()),
        result => result,
    }
}

pub(crate) async fn is_bound(client: &Client, queue: &str, route: &Route) -> Result<bool, Error> {
    let [exchange, queue, key] = [&route.exchange, queue, &route.routing_key].map(escape);
    let path = format!("/bindings?src={exchange}&dstq={queue}&key={key}");
    request(client, "GET", &path, Null, |bindings| bindings.items().next().is_some()).await
}

pub(crate) async fn bind(client: &Client, queue: &str, route: &Route) -> Result<(), Error> {
    let binding = [
        (Text("source"), Text(&route.exchange)),
        (Text("destination_queue"), Text(queue)),
        (Text("binding_key"), Text(&route.routing_key)),
        (Text("arguments"), Map(&[])),
    ];
    request(client, "POST", "/bindings", Map(&binding), |_| ()).await
}

/// Passes the body of a successful response to `read`.
async fn request<T>(
    client: &Client,
    method: &str,
    path: &str,
    body: Field<'_>,
    read: impl FnOnce(Value<'_>) -> T,
) -> Result<T, Error> {
    let mut payload = Vec::new();
    // The message's id, user, address, subject and address for the reply.
    let properties = [Text("request"), Null, Text(path), Text(method), Text("$me")];
    List(&properties).write_as(section::PROPERTIES, &mut payload);
    body.write_as(section::VALUE, &mut payload);

    // Each request has a session to itself. So a queue that doesn't answer delays no other tenant,
    // and the response to a dropped call can't reach another call.
    let idle = client.management.lock().pop();
    let session = match idle.filter(|session| !session.ended().is_cancelled()) {
        Some(session) => session,
        None => client.connect(Links::Pair("/management")).await?,
    };
    let response = match session.is_blocked() {
        true => Err(Error::new(ErrorKind::Throttled, ALARM)),
        false => Ok(with_timeout(client.timeouts.admin, session.request(payload.into())).await?),
    };
    let mut idle = client.management.lock();
    idle.push(session);
    idle.truncate(MAX_IDLE_SESSIONS);
    drop(idle);

    let response = response?;
    let sections = Sections::split(&response.payload);
    let [_, _, _, status] = sections.properties.fields();
    let status = status.text().and_then(|status| status.parse().ok());
    let body = sections.body().next().unwrap_or_default();
    let kind = match status {
        Some(200..300) => return Ok(read(body)),
        Some(404) => ErrorKind::Missing,
        // A GET gets 400 while the queue's node is down.
        Some(400..500) if method != "GET" => ErrorKind::Refused,
        _ => ErrorKind::Unavailable,
    };
    Err(Error { kind, text: body.text().unwrap_or("invalid response").to_owned(), status })
}
