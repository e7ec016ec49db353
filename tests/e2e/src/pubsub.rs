//! Accesses the topics and subscriptions of the Pub/Sub emulator directly, without a host.

mod requests;
mod tap;

use std::sync::OnceLock;
use std::time::Duration;

use base64::Engine;
use base64::engine::general_purpose::STANDARD;
use pumphouse_test_brokers::{PubsubEmulator, raw};
use serde_json::{Map, Value, json};

pub use requests::{Deadline, Published, acknowledged, deadline, published, subscription_of};
pub use tap::Tap;

use crate::scene::Scene;
use crate::servers::{block_on, unique};
use crate::wait::{LONG, poll, until};

/// A subscription counts as empty after this many empty pulls in a row.
const LOOKS: usize = 3;

/// The endpoint of an emulator that many tests share.
#[must_use]
pub fn emulator() -> String {
    static SERVER: OnceLock<PubsubEmulator> = OnceLock::new();
    SERVER.get_or_init(|| block_on(PubsubEmulator::start()).expect("the emulator")).endpoint()
}

/// A project of an emulator. The emulator accepts any name, so each test has a separate project.
#[derive(Debug, Clone)]
pub struct Project {
    endpoint: String,
    /// The project's id.
    pub name: String,
}

/// A message that a pull returned.
#[derive(Debug, Clone, PartialEq)]
pub struct Received {
    /// The message's id.
    pub id: String,
    /// The body.
    pub body: String,
    /// The attributes.
    pub attributes: Map<String, Value>,
    /// The ordering key, or an empty string.
    pub key: String,
    /// The delivery attempt, or 0 if the subscription doesn't count attempts.
    pub attempt: u64,
    ack_id: String,
}

impl Received {
    fn of(value: &Value) -> Self {
        let message = &value["message"];
        let text = |value: &Value| value.as_str().unwrap_or_default().to_owned();
        let body = STANDARD.decode(text(&message["data"])).expect("base64");
        Self {
            id: text(&message["messageId"]),
            body: String::from_utf8(body).expect("text"),
            attributes: message["attributes"].as_object().cloned().unwrap_or_default(),
            key: text(&message["orderingKey"]),
            attempt: value["deliveryAttempt"].as_u64().unwrap_or_default(),
            ack_id: text(&value["ackId"]),
        }
    }

    /// The text of an attribute.
    ///
    /// # Panics
    /// Panics if there is no attribute with this name.
    #[must_use]
    pub fn attribute(&self, name: &str) -> &str {
        self.attributes
            .get(name)
            .and_then(Value::as_str)
            .unwrap_or_else(|| panic!("{name}: {self:#?}"))
    }
}

impl Project {
    /// A new project of the shared emulator.
    #[must_use]
    pub fn new(name: &str) -> Self {
        Self::at(&emulator(), name)
    }

    /// A new project of the emulator at this endpoint.
    #[must_use]
    pub fn at(endpoint: &str, name: &str) -> Self {
        Self { endpoint: endpoint.to_owned(), name: unique(name) }
    }

    /// A scene whose hosts use this project and create missing topics and subscriptions. The endpoint is the emulator's
    /// or a proxy's.
    ///
    /// # Panics
    /// Panics if the scene can't be created.
    #[must_use]
    pub fn scene(&self, endpoint: &str, host: &str, text: &str) -> Scene {
        Scene::with_host(host, &(self.table(endpoint) + text))
    }

    /// The `[pubsub]` table of such a scene.
    #[must_use]
    pub fn table(&self, endpoint: &str) -> String {
        format!(
            "[pubsub]\nproject = \"{}\"\nendpoint = \"{endpoint}\"\nprovision = \"create\"\n\n",
            self.name
        )
    }

    /// Sends a request for a path below the project. Accepts any status.
    ///
    /// # Panics
    /// Panics if there is no response.
    #[must_use]
    pub fn ask(&self, method: &str, path: &str, input: &Value) -> raw::Answer {
        let path = format!("projects/{}/{path}", self.name);
        block_on(raw::pubsub(&self.endpoint, method, &path, input)).expect("an answer")
    }

    fn call(&self, method: &str, path: &str, input: &Value) -> Value {
        let answer = self.ask(method, path, input);
        assert_eq!(answer.status, 200, "{method} {path} of {}: {}", self.name, answer.body);
        answer.body
    }

    /// Creates a subscription with these settings, and its topic if necessary.
    ///
    /// # Panics
    /// Panics if the emulator refuses.
    pub fn create(&self, topic: &str, subscription: &str, settings: &Value) {
        let made = self.ask("PUT", &format!("topics/{topic}"), &Value::Null);
        assert!([200, 409].contains(&made.status), "{topic}: {}", made.body);
        let mut settings = settings.clone();
        settings["topic"] = format!("projects/{}/topics/{topic}", self.name).into();
        self.call("PUT", &format!("subscriptions/{subscription}"), &settings);
    }

    /// The settings of a subscription.
    ///
    /// # Panics
    /// Panics if the subscription doesn't exist.
    #[must_use]
    pub fn subscription(&self, name: &str) -> Value {
        self.call("GET", &format!("subscriptions/{name}"), &Value::Null)
    }

    /// Publishes a message and returns its id.
    ///
    /// # Panics
    /// Panics if the emulator refuses.
    #[must_use]
    pub fn publish(&self, topic: &str, body: &Value) -> String {
        self.publish_all(topic, std::slice::from_ref(body)).pop().expect("an id")
    }

    /// Publishes messages in one request and returns their ids.
    ///
    /// # Panics
    /// Panics if the emulator refuses.
    #[must_use]
    pub fn publish_all(&self, topic: &str, bodies: &[Value]) -> Vec<String> {
        let messages: Vec<Value> =
            bodies.iter().map(|body| message(body, "", &json!({}))).collect();
        self.publish_messages(topic, &messages)
    }

    /// Publishes messages with the same ordering key in one request and returns their ids.
    ///
    /// # Panics
    /// Panics if the emulator refuses.
    #[must_use]
    pub fn publish_keyed(&self, topic: &str, key: &str, bodies: &[Value]) -> Vec<String> {
        let messages: Vec<Value> =
            bodies.iter().map(|body| message(body, key, &json!({}))).collect();
        self.publish_messages(topic, &messages)
    }

    /// Publishes messages that [`message`] created in one request and returns their ids.
    ///
    /// # Panics
    /// Panics if the emulator refuses.
    #[must_use]
    pub fn publish_messages(&self, topic: &str, messages: &[Value]) -> Vec<String> {
        let answer =
            self.call("POST", &format!("topics/{topic}:publish"), &json!({ "messages": messages }));
        let ids = answer["messageIds"].as_array().expect("ids").iter();
        let ids: Vec<String> = ids.map(|id| id.as_str().expect("an id").to_owned()).collect();
        assert_eq!(ids.len(), messages.len());
        ids
    }

    /// Receives every available message without waiting. The messages stay leased and aren't acknowledged.
    ///
    /// # Panics
    /// Panics if the emulator refuses.
    #[must_use]
    pub fn visible(&self, subscription: &str) -> Vec<Received> {
        let mut found = Vec::new();
        let mut misses = 0;
        while misses < LOOKS {
            let input = json!({ "maxMessages": 1_000, "returnImmediately": true });
            let answer = self.call("POST", &format!("subscriptions/{subscription}:pull"), &input);
            let some = answer["receivedMessages"].as_array().cloned().unwrap_or_default();
            misses = if some.is_empty() { misses + 1 } else { 0 };
            found.extend(some.iter().map(Received::of));
        }
        found
    }

    /// Receives every message that isn't acknowledged, even if it is leased. Resets the delivery attempts. Call it only
    /// if nothing else receives from the subscription.
    ///
    /// # Panics
    /// Panics if the emulator refuses.
    #[must_use]
    pub fn left(&self, subscription: &str) -> Vec<Received> {
        let snapshot = unique("left");
        let own = format!("projects/{}/subscriptions/{subscription}", self.name);
        self.call("PUT", &format!("snapshots/{snapshot}"), &json!({ "subscription": own }));
        // Seeking to the snapshot ends all leases.
        let to = json!({ "snapshot": format!("projects/{}/snapshots/{snapshot}", self.name) });
        self.call("POST", &format!("subscriptions/{subscription}:seek"), &to);
        self.visible(subscription)
    }

    /// Checks that every message was acknowledged. Call it only if nothing else receives from the subscription.
    ///
    /// # Panics
    /// Panics if there is a message.
    pub fn assert_empty(&self, subscription: &str) {
        let left = self.left(subscription);
        assert!(left.is_empty(), "{subscription} still has {left:#?}");
    }

    /// Receives and acknowledges this many messages, and checks that there are no more.
    ///
    /// # Panics
    /// Panics if there are fewer or more messages.
    #[must_use]
    pub fn take(&self, subscription: &str, wanted: usize) -> Vec<Received> {
        self.take_within(LONG, subscription, wanted)
    }

    /// Like [`Project::take`], with another time limit.
    ///
    /// # Panics
    /// Panics if there are fewer or more messages.
    #[must_use]
    pub fn take_within(&self, limit: Duration, subscription: &str, wanted: usize) -> Vec<Received> {
        let mut taken: Vec<Received> = Vec::new();
        until(limit, &format!("{wanted} messages in {subscription}"), || {
            let found = self.visible(subscription);
            let ids: Vec<&str> = found.iter().map(|one| one.ack_id.as_str()).collect();
            if !ids.is_empty() {
                let input = json!({ "ackIds": ids });
                self.call("POST", &format!("subscriptions/{subscription}:acknowledge"), &input);
            }
            taken.extend(found);
            taken.len() >= wanted
        });
        taken.extend(self.visible(subscription));
        assert_eq!(taken.len(), wanted, "{subscription}: {taken:#?}");
        taken
    }

    /// Ends the leases of another subscriber.
    ///
    /// # Panics
    /// Panics if the emulator refuses.
    pub fn end_leases(&self, subscription: &str, ack_ids: &[String]) {
        let input = json!({ "ackIds": ack_ids, "ackDeadlineSeconds": 0 });
        self.call("POST", &format!("subscriptions/{subscription}:modifyAckDeadline"), &input);
    }

    /// Waits until a subscription exists.
    ///
    /// # Panics
    /// Panics if the subscription doesn't exist in time.
    pub fn wait_for(&self, limit: Duration, subscription: &str) {
        let path = format!("subscriptions/{subscription}");
        let there = poll(limit, Duration::from_millis(100), || {
            (self.ask("GET", &path, &Value::Null).status == 200).then_some(())
        });
        assert!(there.is_some(), "no subscription {subscription} in {}", self.name);
    }
}

/// A message for [`Project::publish_messages`].
#[must_use]
pub fn message(body: &Value, key: &str, attributes: &Value) -> Value {
    let body = body.as_str().map_or_else(|| body.to_string(), str::to_owned);
    json!({ "data": STANDARD.encode(body), "orderingKey": key, "attributes": attributes })
}
