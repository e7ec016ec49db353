//! Reads and creates queues, exchanges and bindings. RabbitMQ takes these requests as AMQP messages
//! that imitate HTTP, so they work without the management plugin. The host needs the plugin only
//! for what these requests can't show, such as policies.

use std::time::Duration;

use pumphouse_broker_common::{ErrorKind, with_timeout};

use crate::amqp::Field::{self, List, Long, Map, Null, Text};
use crate::amqp::{ALARM, Error, Links, Session, Value, escape, queue_address, section};
use crate::client::Client;
use crate::policy::{self, Policy};
use crate::settings::{Kind, NO_LIMIT, NewQueue, Route};
use crate::wire::Sections;

const CONFLICT: u16 = 409;
/// The host asks for the depths of up to this many queues concurrently, and each request needs a
/// separate session. Keeping that many idle sessions avoids reconnecting for each measurement.
const MAX_IDLE_SESSIONS: usize = 16;

/// The settings of a queue, as RabbitMQ reports them. They include the effects of its policy only
/// if `management_port` is set.
#[derive(Debug, Clone, Default)]
pub(crate) struct Queue {
    pub(crate) kind: Kind,
    /// How many times a message may return to the queue. Negative for no limit, and `None` for
    /// RabbitMQ's default.
    pub(crate) delivery_limit: Option<i64>,
    /// Where the queue sends a message that is rejected, or that exceeds `delivery_limit`.
    pub(crate) dead_letter_route: Option<Route>,
    pub(crate) consumer_timeout: Option<Duration>,
    /// Whether it has a length limit, and makes room by removing its oldest message.
    pub(crate) drops_oldest: bool,
    /// The time after which its messages expire.
    pub(crate) ttl: Option<Duration>,
    pub(crate) lifetime: Lifetime,
    /// Whether the queue keeps a dead letter until the dead-letter queue has confirmed it.
    /// Otherwise, a failure during the move can lose the message.
    pub(crate) confirms_moves: bool,
    pub(crate) has_single_consumer: bool,
    /// Whether the queue itself delays returned messages, which is possible since RabbitMQ 4.3.
    pub(crate) delays_returns: bool,
    /// Whether it fetches messages from a queue on another server.
    pub(crate) is_federated: bool,
    /// The queue's policy. The other fields already combine it with the queue's arguments.
    pub(crate) policy: Policy,
}

/// When RabbitMQ deletes a queue with its messages.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Default)]
pub(crate) enum Lifetime {
    /// Never.
    #[default]
    Durable,
    /// When its node restarts.
    Transient,
    /// After some time without a consumer.
    Expiring,
    /// When its last consumer leaves.
    AutoDelete,
    /// With the connection that has declared it.
    Exclusive,
}

/// The number of messages that wait in the queue. Excludes delivered messages that are unsettled.
pub(crate) async fn get_depth(client: &Client, name: &str) -> Result<Option<u64>, Error> {
    let read = |queue: Value<'_>| queue.get("message_count").integer();
    request(client, "GET", &queue_address(name), Null, read).await
}

pub(crate) async fn count_consumers(client: &Client, name: &str) -> Result<Option<usize>, Error> {
    let read = |queue: Value<'_>| queue.get("consumer_count").integer();
    request(client, "GET", &queue_address(name), Null, read).await
}

pub(crate) async fn get_queue(client: &Client, name: &str) -> Result<Queue, Error> {
    let copy = |queue: Value<'_>| queue.encoded.to_vec();
    let encoded = request(client, "GET", &queue_address(name), Null, copy).await?;
    let policy = Box::pin(policy::read(client, name)).await?;
    to_queue(Value::take(&mut encoded.as_slice()).unwrap_or_default(), &policy)
}

/// Like [`get_queue`], but uses the given policy, and so needs no request to the management plugin.
pub(crate) async fn get_queue_with(
    client: &Client,
    name: &str,
    policy: &Policy,
) -> Result<Queue, Error> {
    request(client, "GET", &queue_address(name), Null, |queue| to_queue(queue, policy)).await?
}

/// Reads a queue's type, arguments and policy from the management plugin. Unlike requests over
/// AMQP, this works during a memory or disk alarm. It doesn't read the flags `durable`, `exclusive`
/// and `auto_delete`, so the result's `lifetime` may be wrong.
pub(crate) async fn get_queue_over_http(client: &Client, name: &str) -> Result<Queue, Error> {
    let policy = policy::read(client, name).await?;
    let path = format!("{}?disable_stats=true", policy::queue_path(client, name));
    let queue = policy::request(client, &path).await?;

    let kind = queue.get("type").and_then(|kind| kind.as_str()).unwrap_or_default();
    let arguments = queue.get("arguments").and_then(|it| it.as_object()).into_iter().flatten();
    let arguments = Vec::from_iter(arguments.filter_map(|(key, value)| {
        Some((Text(key), value.as_i64().map(Long).or(value.as_str().map(Text))?))
    }));

    let mut encoded = Vec::new();
    Map(&[(Text("type"), Text(kind)), (Text("arguments"), Map(&arguments))]).write(&mut encoded);
    to_queue(Value::take(&mut encoded.as_slice()).unwrap_or_default(), &policy)
}

fn to_queue(queue: Value<'_>, policy: &Policy) -> Result<Queue, Error> {
    let kind = match queue.get("type").text().unwrap_or_default() {
        "quorum" => Kind::Quorum,
        "classic" => Kind::Classic,
        other => {
            let text = format!("its type is {other:?}; use a quorum queue or a classic queue");
            return Err(Error::new(ErrorKind::Refused, text));
        }
    };

    // If both an argument and the policy set a limit, the lower one applies, as in RabbitMQ. A
    // negative number means no limit. Comparing as unsigned makes it the largest.
    let argument = |key: &str| queue.get("arguments").get(&format!("x-{key}"));
    let limit = |key| {
        let limits = argument(key).integer().into_iter().chain(policy.integer(key));
        limits.min_by_key(|limit: &i64| limit.cast_unsigned())
    };
    let has = |key| limit(key).is_some();
    let duration = |key| limit(key)?.try_into().ok().map(Duration::from_millis);
    // For settings that aren't limits, the argument overrides the policy. The exception is a quorum
    // queue's `overflow`, for which the policy wins.
    let text = |key| argument(key).text().or(policy.text(key));
    let rejects_when_full = match kind {
        Kind::Classic => matches!(text("overflow"), Some("reject-publish" | "reject-publish-dlx")),
        // A quorum queue treats `reject-publish-dlx` like the default, which drops the oldest
        // message.
        Kind::Quorum => policy.text("overflow").or(text("overflow")) == Some("reject-publish"),
    };

    let lifetime = if queue.get("exclusive").is_true() {
        Lifetime::Exclusive
    } else if queue.get("auto_delete").is_true() {
        Lifetime::AutoDelete
    } else if has("expires") {
        Lifetime::Expiring
    } else if queue.get("durable").is_true() {
        Lifetime::Durable
    } else {
        Lifetime::Transient
    };

    Ok(Queue {
        kind,
        delivery_limit: limit("delivery-limit"),
        dead_letter_route: text("dead-letter-exchange").map(|exchange| Route {
            exchange: exchange.to_owned(),
            routing_key: text("dead-letter-routing-key").unwrap_or_default().to_owned(),
        }),
        consumer_timeout: duration("consumer-timeout"),
        drops_oldest: (has("max-length") || has("max-length-bytes")) && !rejects_when_full,
        ttl: duration("message-ttl"),
        lifetime,
        confirms_moves: kind == Kind::Quorum
            && rejects_when_full
            && text("dead-letter-strategy") == Some("at-least-once"),
        has_single_consumer: argument("single-active-consumer").is_true(),
        delays_returns: text("delayed-retry-type").is_some_and(|it| it != "disabled"),
        is_federated: policy.text("federation-upstream").is_some()
            || policy.text("federation-upstream-set").is_some(),
        policy: policy.clone(),
    })
}

/// Also succeeds if another client has just created the queue with other settings. That queue then
/// stays as it is.
pub(crate) async fn create_queue(
    client: &Client,
    name: &str,
    queue: &NewQueue,
) -> Result<(), Error> {
    let arguments = match queue {
        NewQueue::Classic => vec![("x-queue-type", Text("classic"))],
        NewQueue::Unlimited => {
            vec![("x-queue-type", Text("quorum")), ("x-delivery-limit", Long(NO_LIMIT))]
        }
        NewQueue::DeadLettering { limit, to } => vec![
            ("x-queue-type", Text("quorum")),
            ("x-delivery-limit", Long(*limit)),
            ("x-dead-letter-exchange", Text("")),
            ("x-dead-letter-routing-key", Text(to)),
            // By default, RabbitMQ can lose a message while moving it to the dead-letter queue.
            // `at-least-once` prevents that, but works only together with `reject-publish`.
            ("x-dead-letter-strategy", Text("at-least-once")),
            ("x-overflow", Text("reject-publish")),
        ],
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

/// Whether RabbitMQ has a memory or disk alarm. An alarm blocks all management requests over AMQP,
/// because each request is a message.
pub(crate) async fn has_alarm(client: &Client) -> Result<bool, Error> {
    let session = take_session(client).await?;
    let has_alarm = session.is_blocked() && !session.ended().is_cancelled();
    keep_session(client, session);
    Ok(has_alarm)
}

/// Takes an idle session or opens a new one, so that concurrent requests never share a session. A
/// queue that doesn't answer then delays no other tenant's request. And if a caller gives up, its
/// session is dropped, so a late response can't reach another caller.
async fn take_session(client: &Client) -> Result<Session, Error> {
    let idle = client.management.lock().pop();
    match idle.filter(|session| !session.ended().is_cancelled()) {
        Some(session) => Ok(session),
        None => client.connect(Links::Pair("/management")).await,
    }
}

fn keep_session(client: &Client, session: Session) {
    let mut idle = client.management.lock();
    idle.push(session);
    idle.truncate(MAX_IDLE_SESSIONS);
}

/// Sends a management request, and passes the body of a successful response to `read`.
async fn request<T>(
    client: &Client,
    method: &str,
    path: &str,
    body: Field<'_>,
    read: impl FnOnce(Value<'_>) -> T,
) -> Result<T, Error> {
    let mut payload = Vec::new();
    // The AMQP properties `message-id`, `user-id`, `to`, `subject` and `reply-to`.
    let properties = [Text("request"), Null, Text(path), Text(method), Text("$me")];
    List(&properties).write_as(section::PROPERTIES, &mut payload);
    body.write_as(section::VALUE, &mut payload);

    let session = take_session(client).await?;
    let response = match session.is_blocked() {
        true => Err(Error::new(ErrorKind::Throttled, ALARM)),
        false => Ok(with_timeout(client.timeouts.admin, session.request(payload.into())).await?),
    };
    keep_session(client, session);

    let response = response?;
    let sections = Sections::split(&response.payload);
    let [_, _, _, status] = sections.properties.fields();
    let status = status.text().and_then(|status| status.parse().ok());
    let body = sections.body().next().unwrap_or_default();
    let kind = match status {
        Some(200..300) => return Ok(read(body)),
        Some(404) => ErrorKind::Missing,
        // RabbitMQ answers a GET with 400 while the queue's node is down. That is temporary, so
        // only the other methods treat such a status as a refusal.
        Some(400..500) if method != "GET" => ErrorKind::Refused,
        _ => ErrorKind::Unavailable,
    };
    Err(Error { kind, text: body.text().unwrap_or("invalid response").to_owned(), status })
}
