//! Requests to brokers and name servers.

use std::time::Duration;

use cheetah_string::CheetahString;
use rocketmq_protocol::RemotingCommand;
use rocketmq_protocol::protocol::route::topic_route_data::TopicRouteData;

use pumphouse_transport::ErrorKind;

use crate::Rocketmq;
use crate::calls::{Fault, SUCCESS, bounded, exchange, millis};

/// Sends a request to a broker at `host:port`. An answer with an error code is a fault.
pub(crate) async fn ask(
    rocketmq: &Rocketmq,
    broker: &CheetahString,
    request: RemotingCommand,
    limit: Duration,
) -> Result<RemotingCommand, Fault> {
    let answer = exchange(rocketmq, broker, request, limit).await?;
    if answer.code() == SUCCESS { Ok(answer) } else { Err(Fault::of(&answer)) }
}

/// Asks the name server for a topic's route. `None` if it has none.
pub(crate) async fn route(
    rocketmq: &Rocketmq,
    topic: &CheetahString,
    limit: Duration,
) -> Result<Option<TopicRouteData>, Fault> {
    let handle = rocketmq.lease()?;
    match bounded(limit, handle.topic_route(topic, millis(limit))).await {
        Err(fault) if fault.kind == ErrorKind::Missing => Ok(None),
        answer => answer,
    }
}
