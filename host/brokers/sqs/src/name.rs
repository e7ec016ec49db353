//! Helpers for the three ways to configure a queue: by name, URL or ARN. The configuration has
//! already checked their syntax.

use std::time::Duration;

use crate::calls::{CallError, call_aws};
pub(crate) use crate::settings::short_name;

/// The parts of `arn:PARTITION:SERVICE:REGION:ACCOUNT:NAME`.
pub(crate) struct Arn<'a> {
    pub(crate) partition: &'a str,
    pub(crate) region: &'a str,
    pub(crate) account: &'a str,
}

impl<'a> Arn<'a> {
    pub(crate) fn parse(text: &'a str) -> Option<Self> {
        match text.split(':').collect::<Vec<_>>()[..] {
            ["arn", partition, _, region, account, _] => Some(Self { partition, region, account }),
            _ => None,
        }
    }
}

pub(crate) fn is_fifo(queue_or_topic: &str) -> bool {
    short_name(queue_or_topic).ends_with(".fifo")
}

/// The ARN of a topic. If `topic` is only a name, it gets the queue's partition, region and
/// account. It stays a name if `queue_arn` is empty.
pub(crate) fn topic_arn(queue_arn: &str, topic: &str) -> String {
    match (Arn::parse(queue_arn), Arn::parse(topic)) {
        (Some(Arn { partition, region, account }), None) => {
            format!("arn:{partition}:sns:{region}:{account}:{topic}")
        }
        _ => topic.to_owned(),
    }
}

/// Asks SQS for a queue's URL, unless it is configured by its URL.
pub(crate) async fn resolve_url(
    client: &aws_sdk_sqs::Client,
    queue: &str,
    timeout: Duration,
) -> Result<String, CallError> {
    if queue.contains("://") {
        return Ok(queue.to_owned());
    }
    let account = Arn::parse(queue).map(|arn| arn.account.to_owned());
    let request = client.get_queue_url().queue_name(short_name(queue));
    let response =
        call_aws(timeout, request.set_queue_owner_aws_account_id(account).send()).await?;
    Ok(response.queue_url.unwrap_or_default())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_topic_name_gets_the_region_and_account_of_its_queue() {
        let arn = topic_arn("arn:aws-cn:sqs:cn-north-1:123456789012:orders", "events.fifo");
        assert_eq!(arn, "arn:aws-cn:sns:cn-north-1:123456789012:events.fifo");
        assert_eq!(topic_arn("arn:aws:sqs:eu-west-1:1:orders", &arn), arn);
    }

    #[test]
    fn name_url_and_arn_have_the_same_short_name() {
        for spelling in [
            "orders.fifo",
            "https://sqs.eu-west-1.amazonaws.com/123456789012/orders.fifo",
            "http://127.0.0.1:9324/000000000000/orders.fifo/",
            "arn:aws:sqs:eu-west-1:123456789012:orders.fifo",
        ] {
            assert_eq!(short_name(spelling), "orders.fifo");
            assert!(is_fifo(spelling));
        }
    }
}
