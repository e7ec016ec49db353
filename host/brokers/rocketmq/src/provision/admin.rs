//! Requests that read and create topics and consumer groups.

use std::collections::BTreeSet;
use std::time::Duration;

use cheetah_string::CheetahString;
use pumphouse_broker_common::{ErrorKind, none_if_missing, saturating_i32};
use rocketmq_protocol::protocol::header::create_topic_request_header::CreateTopicRequestHeader;
use rocketmq_protocol::protocol::route::route_data_view::BrokerData;
use rocketmq_protocol::{RemotingCommand, RequestCode};
use serde_json::{Value, json};
use tokio::time::{Instant, sleep};

use super::topic;
use crate::calls::{CallError, fetch_brokers, fetch_route};
use crate::routing::MASTER_ID;
use crate::{Kind, ProvisionError, Rocketmq, calls, group_list};

/// How often to ask for a route that doesn't exist yet.
const ROUTE_POLL_INTERVAL: Duration = Duration::from_millis(50);

const GET_ROUTE: &str = "GET_ROUTEINFO_BY_TOPIC";
const GET_CLUSTERS: &str = "GET_BROKER_CLUSTER_INFO";

/// Response codes: QUERY_NOT_FOUND, CONSUMER_NOT_ONLINE.
const NOT_FOUND: [i32; 2] = [22, 206];

/// A request code, and its name for errors.
pub(super) type Call = (RequestCode, &'static str);

/// A master broker.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(super) struct BrokerNode {
    pub(super) name: CheetahString,
    /// `host:port`.
    address: CheetahString,
    cluster: String,
}

/// Makes the calls that provision one topic. Every error names that topic.
pub(super) struct Admin<'a> {
    pub(super) rocketmq: &'a Rocketmq,
    resource: &'a str,
    timeout: Duration,
}

impl<'a> Admin<'a> {
    pub(super) fn new(rocketmq: &'a Rocketmq, resource: &'a str) -> Self {
        Self { rocketmq, resource, timeout: rocketmq.timeouts.admin }
    }

    /// The masters that have the topic, sorted by name. `None` if the topic doesn't exist.
    pub(super) async fn find_route(
        &self,
        topic: &str,
    ) -> Result<Option<Vec<BrokerNode>>, ProvisionError> {
        let route = fetch_route(self.rocketmq, topic, self.timeout).await;
        let Some(route) = route.map_err(|error| self.error(GET_ROUTE, error))? else {
            // If no broker has registered with the name server, it has no route even for a topic
            // that exists. So check for brokers first: `list_masters` fails with a retryable error
            // if there are none.
            self.list_masters().await?;
            return Ok(None);
        };
        let masters = sorted_masters(route.broker_datas.iter());
        if masters.is_empty() {
            return Err(
                self.error(GET_ROUTE, CallError::unavailable("no master broker is available"))
            );
        }
        Ok(Some(masters))
    }

    /// All masters that the name server knows, sorted by name.
    pub(super) async fn list_masters(&self) -> Result<Vec<BrokerNode>, ProvisionError> {
        let brokers = fetch_brokers(self.rocketmq, self.timeout).await;
        let masters =
            sorted_masters(brokers.map_err(|error| self.error(GET_CLUSTERS, error))?.iter());
        if masters.is_empty() {
            return Err(self
                .error(GET_CLUSTERS, CallError::unavailable("the name server knows no brokers")));
        }
        Ok(masters)
    }

    /// The masters to create a topic on. Fails if they belong to several clusters.
    pub(super) async fn masters_of_single_cluster(
        &self,
    ) -> Result<Vec<BrokerNode>, ProvisionError> {
        let masters = self.list_masters().await?;
        let clusters: BTreeSet<&str> =
            masters.iter().map(|broker| broker.cluster.as_str()).collect();
        if clusters.len() > 1 {
            let clusters: Vec<&str> = clusters.into_iter().collect();
            let clusters = clusters.join(", ");
            let text =
                format!("there are several clusters ({clusters}): create the topic in one of them");
            return Err(self.error(GET_CLUSTERS, CallError::new(ErrorKind::Refused, text)));
        }
        Ok(masters)
    }

    /// Waits until the topic's route contains all these brokers.
    pub(super) async fn wait_for_route(
        &self,
        topic: &str,
        brokers: &[BrokerNode],
    ) -> Result<Vec<BrokerNode>, ProvisionError> {
        let deadline = Instant::now() + self.timeout;
        loop {
            let route = self.find_route(topic).await?.unwrap_or_default();
            if brokers.iter().all(|broker| route.iter().any(|other| other.name == broker.name)) {
                return Ok(route);
            }
            if Instant::now() >= deadline {
                let timeout = self.timeout;
                let text = format!("topic {topic} was created, but has no route after {timeout:?}");
                return Err(self.error(GET_ROUTE, CallError::unavailable(text)));
            }
            sleep(ROUTE_POLL_INTERVAL).await;
        }
    }

    /// The topic's settings on a broker.
    pub(super) async fn find_topic(
        &self,
        broker: &BrokerNode,
        topic: &str,
    ) -> Result<Option<Value>, ProvisionError> {
        let request = request_with_fields(RequestCode::GetTopicConfig, &[("topic", topic)]);
        self.read("GET_TOPIC_CONFIG", broker, request).await
    }

    pub(super) async fn create_topic(
        &self,
        broker: &BrokerNode,
        name: &str,
        kind: Kind,
        queues: u32,
    ) -> Result<(), ProvisionError> {
        let count = saturating_i32(queues);
        let header = CreateTopicRequestHeader {
            topic: name.into(),
            default_topic: name.into(),
            read_queue_nums: count,
            write_queue_nums: count,
            perm: topic::READ_WRITE,
            topic_filter_type: "SINGLE_TAG".into(),
            topic_sys_flag: Some(0),
            order: false,
            attributes: Some(topic::attributes(kind).into()),
            force: Some(false),
            topic_request_header: None,
        };
        let code = RequestCode::UpdateAndCreateTopic;
        let request = RemotingCommand::create_request_command(code, header);
        self.write("UPDATE_AND_CREATE_TOPIC", broker, request).await?;
        tracing::info!(topic = name, broker = %broker.name, queues, "topic created");
        Ok(())
    }

    /// The group's settings on a broker. A broker with `autoCreateSubscriptionGroup` creates the
    /// group if it's missing.
    pub(super) async fn find_group(
        &self,
        broker: &BrokerNode,
        group: &str,
    ) -> Result<Option<Value>, ProvisionError> {
        let request =
            request_with_fields(RequestCode::GetSubscriptionGroupConfig, &[("group", group)]);
        self.read("GET_SUBSCRIPTIONGROUP_CONFIG", broker, request).await
    }

    /// Looks the group up in the broker's list of all groups. Unlike `find_group`, this never
    /// creates the group. Returns the permissions that the group is denied, by topic, or `None` if
    /// the group isn't listed.
    pub(super) async fn find_in_group_list(
        &self,
        broker: &BrokerNode,
        group: &str,
    ) -> Result<Option<Value>, ProvisionError> {
        let request = request_with_fields(RequestCode::GetAllSubscriptionGroupConfig, &[]);
        let response = self.read("GET_ALL_SUBSCRIPTIONGROUP_CONFIG", broker, request).await?;
        let list = group_list::parse(&response.unwrap_or_default());
        let entry = list.get(group).cloned();
        self.rocketmq.group_lists.insert(broker.name.clone(), list);
        Ok(entry)
    }

    pub(super) async fn create_group(
        &self,
        broker: &BrokerNode,
        name: &str,
        kind: Kind,
    ) -> Result<(), ProvisionError> {
        let code = RequestCode::UpdateAndCreateSubscriptionGroup;
        let request = RemotingCommand::create_remoting_command(code);
        // The host's pops ignore `consumeMessageOrderly`, but other clients of the group follow it.
        let settings = json!({
            "groupName": name,
            "consumeEnable": true,
            "consumeMessageOrderly": kind == Kind::Fifo,
        });
        let request = request.set_body(settings.to_string());
        self.write("UPDATE_AND_CREATE_SUBSCRIPTIONGROUP", broker, request).await?;
        tracing::info!(group = name, broker = %broker.name, "consumer group created");
        Ok(())
    }

    /// The groups that are connected to a topic, or have a position in it.
    pub(super) async fn list_groups(
        &self,
        broker: &BrokerNode,
        topic: &str,
    ) -> Result<Vec<String>, ProvisionError> {
        let request = request_with_fields(RequestCode::QueryTopicConsumeByWho, &[("topic", topic)]);
        let response = self.read("QUERY_TOPIC_CONSUME_BY_WHO", broker, request).await?;
        let groups = response.as_ref().and_then(|response| response.get("groupList")?.as_array());
        Ok(groups.into_iter().flatten().filter_map(Value::as_str).map(str::to_owned).collect())
    }

    /// Sends a request that consists of these fields. `None` if the broker doesn't have the
    /// requested item.
    pub(super) async fn query(
        &self,
        (code, call): Call,
        broker: &BrokerNode,
        fields: &[(&str, &str)],
    ) -> Result<Option<RemotingCommand>, ProvisionError> {
        let request = request_with_fields(code, fields);
        match calls::send(self.rocketmq, &broker.address, request, self.timeout).await {
            Err(error) if error.status.is_some_and(|code| NOT_FOUND.contains(&code)) => Ok(None),
            response => none_if_missing(response).map_err(|it| self.broker_error(call, broker, it)),
        }
    }

    /// The JSON in the response. `None` if the broker doesn't have the resource.
    async fn read(
        &self,
        call: &'static str,
        broker: &BrokerNode,
        request: RemotingCommand,
    ) -> Result<Option<Value>, ProvisionError> {
        let response = calls::send(self.rocketmq, &broker.address, request, self.timeout).await;
        let response =
            none_if_missing(response).map_err(|error| self.broker_error(call, broker, error))?;
        let Some(response) = response else { return Ok(None) };
        let body = response.body().map(|body| serde_json::from_slice(body));
        body.transpose().map_err(|error| {
            let error = CallError::unavailable(format!("invalid response: {error}"));
            self.broker_error(call, broker, error)
        })
    }

    /// Sends a request that changes something.
    pub(super) async fn write(
        &self,
        call: &'static str,
        broker: &BrokerNode,
        request: RemotingCommand,
    ) -> Result<(), ProvisionError> {
        let response = calls::send(self.rocketmq, &broker.address, request, self.timeout).await;
        response.map(drop).map_err(|error| self.broker_error(call, broker, error))
    }

    pub(super) fn broker_error(
        &self,
        call: &'static str,
        broker: &BrokerNode,
        error: CallError,
    ) -> ProvisionError {
        let text = format!("broker {}: {}", broker.name, error.text);
        self.error(call, CallError { text, ..error })
    }

    fn error(&self, call: &'static str, error: CallError) -> ProvisionError {
        error.into_provision_error(self.resource, call)
    }
}

pub(super) fn request_with_fields(code: RequestCode, fields: &[(&str, &str)]) -> RemotingCommand {
    let mut request = RemotingCommand::create_remoting_command(code);
    for (name, value) in fields {
        request.add_ext_field(CheetahString::from_slice(name), CheetahString::from_slice(value));
    }
    request
}

fn sorted_masters<'a>(brokers: impl Iterator<Item = &'a BrokerData>) -> Vec<BrokerNode> {
    let mut masters: Vec<BrokerNode> = brokers
        .filter_map(|broker| {
            let address = broker.broker_addrs().get(&MASTER_ID)?.clone();
            let (name, cluster) = (broker.broker_name().clone(), broker.cluster().to_owned());
            Some(BrokerNode { name, address, cluster })
        })
        .collect();
    masters.sort_by(|a, b| a.name.cmp(&b.name));
    masters
}
