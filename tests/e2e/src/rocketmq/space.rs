//! The topics and consumer groups of one test.

use std::sync::Mutex;
use std::thread::sleep;
use std::time::{Duration, Instant};

use pumphouse_test_brokers::RocketMq;
use pumphouse_test_brokers::remoting::{Answer, call, code};
use rand::RngExt;
use serde_json::{Value, json};

use super::message::{ID, Message, Stored, decoded, message};
use super::{READER, rocketmq};
use crate::scene::Scene;
use crate::servers::{block_on, unique};
use crate::wait::{LONG, poll, until};

/// The number of queues that a topic has on each broker.
pub const QUEUES: u32 = 8;
/// Maximum number of messages in a response.
const BATCH: &str = "32";

/// Response code: the queue has no message at this offset, or has deleted it.
const OFFSET_MOVED: i32 = 21;
/// Response code: the group hasn't read from the queue.
const NOT_FOUND: i32 = 22;
const GET_MAX_OFFSET: i32 = 30;

/// The topics that [`came_again`] checks, and when each was settled.
static SETTLED: Mutex<Vec<(Space, String, bool, Instant)>> = Mutex::new(Vec::new());

/// The addresses of a RocketMQ.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Where {
    /// The name server as `127.0.0.1:PORT`.
    pub namesrv: String,
    /// Every broker as `127.0.0.1:PORT`.
    pub brokers: Vec<String>,
}

impl Where {
    /// The addresses of this RocketMQ.
    #[must_use]
    pub fn of(server: &RocketMq) -> Self {
        Self { namesrv: server.namesrv(), brokers: server.brokers() }
    }

    fn ask(&self, broker: usize, code: i32, fields: &[(&str, &str)], body: &[u8]) -> Answer {
        block_on(call(&self.brokers[broker], code, fields, body)).expect("an answer")
    }
}

/// The topics and groups of one test. Their names start with a prefix that no other test uses. In a configuration,
/// `{space}-` stands for the prefix.
#[derive(Debug, Clone)]
pub struct Space {
    place: Where,
    prefix: String,
}

impl Space {
    /// Uses the shared RocketMQ.
    #[must_use]
    pub fn new(name: &str) -> Self {
        Self::at(&rocketmq(), name)
    }

    /// Uses this RocketMQ.
    #[must_use]
    pub fn at(place: &Where, name: &str) -> Self {
        Self { place: place.clone(), prefix: unique(name) + "-" }
    }

    /// Uses this RocketMQ without a prefix.
    #[must_use]
    pub fn bare(place: &Where) -> Self {
        Self { place: place.clone(), prefix: String::new() }
    }

    /// Uses a namespace of this RocketMQ without a further prefix.
    #[must_use]
    pub fn within(&self, namespace: &str) -> Self {
        Self { place: self.place.clone(), prefix: format!("{namespace}%") }
    }

    /// The full name of a topic or group.
    #[must_use]
    pub fn name(&self, name: &str) -> String {
        format!("{}{name}", self.prefix)
    }

    /// The addresses of this space's RocketMQ.
    #[must_use]
    pub fn place(&self) -> &Where {
        &self.place
    }

    /// A scene whose hosts use this name server, or a proxy's, and create missing topics and groups.
    ///
    /// # Panics
    /// Panics if the scene can't be created.
    #[must_use]
    pub fn scene(&self, namesrv: &str, host: &str, text: &str) -> Scene {
        Scene::with_host(host, &self.text(namesrv, "create", text))
    }

    /// The configuration of such a scene with another value for `provision`.
    #[must_use]
    pub fn text(&self, namesrv: &str, provision: &str, text: &str) -> String {
        let table =
            format!("[rocketmq]\nname_servers = [\"{namesrv}\"]\nprovision = \"{provision}\"\n\n");
        table + &text.replace("{space}-", &self.prefix)
    }

    /// Creates a topic with [`QUEUES`] queues and the consumer group `<topic>-work` on every broker.
    ///
    /// # Panics
    /// Panics if a broker refuses.
    pub fn create(&self, topic: &str, ordered: bool) {
        (0..self.place.brokers.len()).for_each(|broker| self.create_on(broker, topic, ordered));
    }

    /// Like [`Space::create`], but only on one broker.
    ///
    /// # Panics
    /// Panics if the broker refuses.
    pub fn create_on(&self, broker: usize, topic: &str, ordered: bool) {
        let kind = if ordered { "FIFO" } else { "NORMAL" };
        let (name, queues) = (self.name(topic), QUEUES.to_string());
        let attributes = format!("+message.type={kind}");
        let fields = [
            ("topic", name.as_str()),
            ("defaultTopic", "TBW102"),
            ("readQueueNums", &queues),
            ("writeQueueNums", &queues),
            ("perm", "6"),
            ("topicFilterType", "SINGLE_TAG"),
            ("topicSysFlag", "0"),
            ("order", "false"),
            ("attributes", &attributes),
        ];
        self.tell(broker, code::UPDATE_AND_CREATE_TOPIC, &fields, &[]);
        let group = json!({
            "groupName": self.name(&format!("{topic}-work")),
            "consumeEnable": true,
            "consumeMessageOrderly": ordered,
        });
        let group = group.to_string();
        self.tell(broker, code::UPDATE_AND_CREATE_SUBSCRIPTIONGROUP, &[], group.as_bytes());
    }

    fn tell(&self, broker: usize, code: i32, fields: &[(&str, &str)], body: &[u8]) {
        let answer = self.place.ask(broker, code, fields, body);
        assert_eq!(answer.code, code::SUCCESS, "{answer:?}");
    }

    /// Whether a topic exists.
    #[must_use]
    pub fn has_topic(&self, name: &str) -> bool {
        self.settings(name).code == code::SUCCESS
    }

    /// The settings of a topic in the broker's format.
    ///
    /// # Panics
    /// Panics if the topic doesn't exist.
    #[must_use]
    pub fn topic(&self, name: &str) -> String {
        let answer = self.settings(name);
        assert_eq!(answer.code, code::SUCCESS, "{name}: {answer:?}");
        String::from_utf8_lossy(&answer.body).into_owned()
    }

    fn settings(&self, name: &str) -> Answer {
        let topic = self.name(name);
        self.place.ask(0, code::GET_TOPIC_CONFIG, &[("topic", topic.as_str())], &[])
    }

    /// Sends a message without a group and returns its id.
    ///
    /// # Panics
    /// Panics if the broker refuses.
    #[must_use]
    pub fn send(&self, topic: &str, body: &Value) -> String {
        self.send_message(topic, message(body))
    }

    /// Sends messages without a group, one after another, and returns their ids.
    ///
    /// # Panics
    /// Panics if the broker refuses a message.
    #[must_use]
    pub fn send_all(&self, topic: &str, bodies: &[Value]) -> Vec<String> {
        bodies.iter().map(|body| self.send(topic, body)).collect()
    }

    /// Sends messages of the same group, one after another, and returns their ids.
    ///
    /// # Panics
    /// Panics if the broker refuses a message.
    #[must_use]
    pub fn send_group(&self, topic: &str, group: &str, bodies: &[Value]) -> Vec<String> {
        bodies.iter().map(|body| self.send_message(topic, message(body).of(group))).collect()
    }

    /// Sends a message to the queue that the Java client would choose, and returns its id.
    ///
    /// # Panics
    /// Panics if the broker refuses.
    #[must_use]
    pub fn send_message(&self, topic: &str, message: Message) -> String {
        let brokers = u32::try_from(self.place.brokers.len()).expect("few brokers");
        let (broker, queue) = match message.queue(QUEUES * brokers) {
            Some(queue) => (queue / QUEUES, (queue % QUEUES).to_string()),
            None => (rand::random_range(0..brokers), "-1".to_owned()),
        };
        self.send_to(broker as usize, &queue, topic, message)
    }

    /// Sends a message without a group to this broker and returns its id.
    ///
    /// # Panics
    /// Panics if the broker refuses.
    #[must_use]
    pub fn send_by(&self, broker: usize, topic: &str, body: &Value) -> String {
        self.send_to(broker, "-1", topic, message(body))
    }

    fn send_to(&self, broker: usize, queue: &str, topic: &str, message: Message) -> String {
        let id = format!("{:032X}", rand::rng().random::<u128>());
        let message =
            if message.properties.contains_key(ID) { message } else { message.with(ID, &id) };
        let (topic, properties) = (self.name(topic), message.packed_properties());
        let (now, flags) = (now(), message.flags.to_string());
        let fields = [
            ("producerGroup", "another-program"),
            ("topic", topic.as_str()),
            ("defaultTopic", "TBW102"),
            ("defaultTopicQueueNums", "4"),
            ("queueId", queue),
            ("sysFlag", flags.as_str()),
            ("bornTimestamp", now.as_str()),
            ("flag", "0"),
            ("properties", properties.as_str()),
            ("reconsumeTimes", "0"),
            ("unitMode", "false"),
            ("batch", "false"),
        ];
        // A broker on a busy machine may refuse a message for now.
        let answer = poll(LONG, Duration::from_millis(200), || {
            let answer = self.place.ask(broker, code::SEND_MESSAGE, &fields, &message.body);
            (answer.code != code::SYSTEM_BUSY).then_some(answer)
        });
        let answer = answer.expect("a broker that is not busy for ever");
        assert_eq!(answer.code, code::SUCCESS, "{topic}: {answer:?}");
        message.properties[ID].clone()
    }

    /// Every message that was ever sent to a topic, consumed or not. Empty if the topic doesn't exist.
    ///
    /// # Panics
    /// Panics if the broker refuses.
    #[must_use]
    pub fn stored(&self, topic: &str) -> Vec<Stored> {
        let topic = self.name(topic);
        let brokers = 0..self.place.brokers.len();
        let queues = brokers.flat_map(|broker| (0..QUEUES).map(move |queue| (broker, queue)));
        queues.flat_map(|(broker, queue)| self.queue(broker, &topic, queue)).collect()
    }

    fn queue(&self, broker: usize, topic: &str, queue: u32) -> Vec<Stored> {
        let (queue, mut from, mut found) = (queue.to_string(), "0".to_owned(), Vec::new());
        loop {
            let fields = [
                ("consumerGroup", READER),
                ("topic", topic),
                ("queueId", &queue),
                ("queueOffset", &from),
                ("maxMsgNums", BATCH),
                ("sysFlag", "4"),
                ("commitOffset", "0"),
                ("suspendTimeoutMillis", "0"),
                ("subscription", "*"),
                ("subVersion", "0"),
                ("expressionType", "TAG"),
            ];
            let answer = self.place.ask(broker, code::PULL_MESSAGE, &fields, &[]);
            match answer.code {
                code::SUCCESS => found.extend(decoded(&answer.body)),
                code::PULL_NOT_FOUND | OFFSET_MOVED | code::TOPIC_NOT_EXIST => return found,
                _ => panic!("{topic}, queue {queue}: {answer:?}"),
            }
            from = answer.fields["nextBeginOffset"].clone();
        }
    }

    /// Waits until a topic has this many messages and returns them.
    ///
    /// # Panics
    /// Panics if there are fewer or more messages.
    #[must_use]
    pub fn copies(&self, limit: Duration, topic: &str, wanted: usize) -> Vec<Stored> {
        let mut found = Vec::new();
        let came = poll(limit, Duration::from_millis(200), || {
            found = self.stored(topic);
            (found.len() >= wanted).then_some(())
        });
        assert!(came.is_some(), "{topic} has {} of {wanted}: {found:#?}", found.len());
        assert_eq!(found.len(), wanted, "{topic}: {found:#?}");
        found
    }

    /// The offset up to which a group has settled a queue, and the queue's end. They are equal if everything is
    /// settled.
    fn progress(&self, broker: usize, group: &str, topic: &str, queue: u32) -> (u64, u64) {
        let queue = queue.to_string();
        let fields = [("consumerGroup", group), ("topic", topic), ("queueId", queue.as_str())];
        let number = |answer: &Answer| {
            answer.fields.get("offset").and_then(|text| text.parse().ok()).unwrap_or_default()
        };
        let settled = self.place.ask(broker, code::QUERY_CONSUMER_OFFSET, &fields, &[]);
        assert!([code::SUCCESS, NOT_FOUND].contains(&settled.code), "{topic}: {settled:?}");
        let end = self.place.ask(broker, GET_MAX_OFFSET, &fields[1..], &[]);
        (number(&settled), number(&end))
    }

    /// The queues in which the group `<topic>-work` still has unsettled messages, including the queue for redeliveries.
    #[must_use]
    pub fn unsettled(&self, topic: &str) -> Vec<String> {
        let (topic, group) = (self.name(topic), self.name(&format!("{topic}-work")));
        let again = format!("%RETRY%{group}_{topic}");
        let mut open = Vec::new();
        for broker in 0..self.place.brokers.len() {
            let own = (0..QUEUES).map(|queue| (topic.as_str(), queue));
            for (topic, queue) in own.chain([(again.as_str(), 0)]) {
                let (settled, end) = self.progress(broker, &group, topic, queue);
                if settled < end {
                    open.push(format!(
                        "broker {broker}, {topic}, queue {queue}: {settled} of {end}"
                    ));
                }
            }
        }
        open
    }

    /// Checks that the group `<topic>-work` has acknowledged every message of a topic. Call it only if nothing receives
    /// from the topic. On the shared RocketMQ, [`came_again`] checks later that no message is redelivered.
    ///
    /// # Panics
    /// Panics if a message isn't settled.
    pub fn assert_settled(&self, topic: &str, ordered: bool) {
        let mut open = Vec::new();
        // A broker records acknowledgements with a delay.
        let settled = poll(LONG, Duration::from_millis(200), || {
            open = self.unsettled(topic);
            open.is_empty().then_some(())
        });
        assert!(settled.is_some(), "{} is not settled: {open:#?}", self.name(topic));
        if self.place == rocketmq() {
            let note = (self.clone(), topic.to_owned(), ordered, Instant::now());
            SETTLED.lock().expect("the list").push(note);
        }
    }

    /// Receives every message available to the group `<topic>-work`, without waiting. The messages stay leased and
    /// aren't acknowledged.
    ///
    /// # Panics
    /// Panics if a broker refuses.
    #[must_use]
    pub fn visible(&self, topic: &str, ordered: bool) -> Vec<Stored> {
        let mut found = Vec::new();
        for broker in 0..self.place.brokers.len() {
            loop {
                let some = self.pop(broker, topic, ordered);
                if some.is_empty() {
                    break;
                }
                found.extend(some);
            }
        }
        found
    }

    /// Waits until this many messages were received.
    ///
    /// # Panics
    /// Panics if there are fewer messages.
    #[must_use]
    pub fn visible_within(
        &self,
        limit: Duration,
        topic: &str,
        ordered: bool,
        wanted: usize,
    ) -> Vec<Stored> {
        let mut found = Vec::new();
        until(limit, &format!("{wanted} messages of {topic}"), || {
            found.extend(self.visible(topic, ordered));
            found.len() >= wanted
        });
        found
    }

    fn pop(&self, broker: usize, topic: &str, ordered: bool) -> Vec<Stored> {
        let (group, topic) = (self.name(&format!("{topic}-work")), self.name(topic));
        let now = now();
        let fields = [
            ("consumerGroup", group.as_str()),
            ("topic", topic.as_str()),
            ("queueId", "-1"),
            ("maxMsgNums", BATCH),
            ("invisibleTime", "300000"),
            ("pollTime", "0"),
            ("bornTime", now.as_str()),
            ("initMode", "0"),
            ("expType", "TAG"),
            ("exp", "*"),
            ("order", if ordered { "true" } else { "false" }),
            ("attemptId", now.as_str()),
        ];
        let answer = self.place.ask(broker, code::POP_MESSAGE, &fields, &[]);
        match answer.code {
            code::SUCCESS => decoded(&answer.body),
            code::POLLING_TIMEOUT | code::PULL_NOT_FOUND => Vec::new(),
            _ => panic!("{topic}: {answer:?}"),
        }
    }
}

/// Waits until `lease` has passed since the last topic was settled, then returns every message that is redelivered.
/// There should be none.
///
/// # Panics
/// Panics if a broker refuses.
#[must_use]
pub fn came_again(lease: Duration) -> Vec<(String, Stored)> {
    let settled = std::mem::take(&mut *SETTLED.lock().expect("the list"));
    let Some(last) = settled.iter().map(|(.., since)| *since).max() else { return Vec::new() };
    sleep((last + lease).saturating_duration_since(Instant::now()));
    let each = settled.iter().flat_map(|(space, topic, ordered, _)| {
        let again = space.visible(topic, *ordered).into_iter();
        again.map(|one| (space.name(topic), one))
    });
    each.collect()
}

fn now() -> String {
    jiff::Timestamp::now().as_millisecond().to_string()
}
