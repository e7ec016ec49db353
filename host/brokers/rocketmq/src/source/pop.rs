//! Pops messages from one broker.

use std::time::Duration;

use cheetah_string::CheetahString;
use pumphouse_contract::ports::ReceiveRequest;
use pumphouse_contract::{Delivery, Lease};
use rocketmq_protocol::code::request_code::RequestCode;
use rocketmq_protocol::protocol::header::pop_message_request_header::PopMessageRequestHeader;
use rocketmq_protocol::protocol::remoting_command::RemotingCommand;

use crate::calls::{CallError, SUCCESS, from_response, millis, send_raw};
use crate::routing::read::BrokerNode;
use crate::source::attempts::{ALL_QUEUES, LostAttempts, PopGuard, new_attempt_id};
use crate::wire::response::{Header, PopResponse};
use crate::{Kind, Rocketmq};

/// Response codes for "no messages": PULL_NOT_FOUND, POLLING_TIMEOUT.
const NO_MESSAGES: [i32; 2] = [19, 210];

/// Pops messages of one topic for one consumer group.
pub(crate) struct Popper {
    pub(crate) rocketmq: Rocketmq,
    /// The names of the topic and the group include the namespace.
    pub(crate) topic: CheetahString,
    pub(crate) group: CheetahString,
    /// `*` for all tags.
    pub(crate) tags: CheetahString,
    pub(crate) kind: Kind,
    pub(crate) lost: LostAttempts,
}

impl Popper {
    /// Receives up to `request.max` messages from one broker, and waits up to `request.wait` for
    /// the first. If the response is lost, the messages on a normal topic stay leased. On a FIFO
    /// topic, the next pop gets them.
    pub(crate) async fn pop(
        &self,
        broker: &BrokerNode,
        request: ReceiveRequest,
    ) -> Result<Vec<Delivery>, CallError> {
        if self.kind == Kind::Normal {
            return self.send_pop(broker, request, ALL_QUEUES, new_attempt_id()).await;
        }
        while let Some(lost) = self.lost.next_retry(broker) {
            let request = ReceiveRequest { wait: Duration::ZERO, ..request };
            let deliveries = self.pop_fifo(broker, request, lost).await?;
            if !deliveries.is_empty() {
                return Ok(deliveries);
            }
        }
        self.pop_fifo(broker, request, self.lost.start(broker, request)).await
    }

    async fn pop_fifo(
        &self,
        broker: &BrokerNode,
        request: ReceiveRequest,
        pop: PopGuard<'_>,
    ) -> Result<Vec<Delivery>, CallError> {
        let response = self.send_pop(broker, request, pop.queue, pop.id()).await;
        match &response {
            Ok(deliveries) => pop.finish(!deliveries.is_empty()),
            Err(error) if error.status.is_some() => pop.finish(false),
            Err(_) => drop(pop),
        }
        response
    }

    async fn send_pop(
        &self,
        broker: &BrokerNode,
        request: ReceiveRequest,
        queue: i32,
        attempt_id: CheetahString,
    ) -> Result<Vec<Delivery>, CallError> {
        let header = self.request_header(request, queue, attempt_id);
        let command = RemotingCommand::create_request_command(RequestCode::PopMessage, header);
        let timeout = request.wait + self.rocketmq.timeouts.poll_margin;
        let mut response = send_raw(&self.rocketmq, &broker.address, command, timeout).await?;
        match response.code() {
            SUCCESS => {}
            code if NO_MESSAGES.contains(&code) => return Ok(Vec::new()),
            _ => return Err(from_response(&response)),
        }
        let header = response
            .decode_command_custom_header::<Header>()
            .map_err(|error| CallError::unavailable(format!("invalid pop response: {error}")))?;
        let body = response.take_body().unwrap_or_default();
        let lease = Lease::from(self.rocketmq.clock.mono(), request.lease);
        Ok(PopResponse { header, broker: &broker.name, lease, kind: self.kind }.deliveries(body))
    }

    fn request_header(
        &self,
        request: ReceiveRequest,
        queue_id: i32,
        attempt_id: CheetahString,
    ) -> PopMessageRequestHeader {
        PopMessageRequestHeader {
            consumer_group: self.group.clone(),
            topic: self.topic.clone(),
            queue_id,
            max_msg_nums: u32::try_from(request.max).unwrap_or(u32::MAX),
            invisible_time: millis(request.lease),
            poll_time: millis(request.wait),
            // The time of the request. The broker replaces 0 by its own time. If we sent ours and
            // the clocks differed by half a second, the broker could take the pop for expired, and
            // return nothing.
            born_time: 0,
            // With 0, a queue that the group has never read starts with its oldest message.
            // RocketMQ's mode for the newest message doesn't reliably skip old ones. So for
            // `start = "latest"`, provisioning stores the group's offsets instead.
            init_mode: 0,
            exp_type: Some(CheetahString::from_static_str("TAG")),
            exp: Some(self.tags.clone()),
            order: Some(self.kind == Kind::Fifo),
            attempt_id: Some(attempt_id),
            topic_request_header: None,
        }
    }
}
