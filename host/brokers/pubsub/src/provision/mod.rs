//! Creates and checks topics and subscriptions before they are used. Existing settings are never
//! changed.

mod admin;
mod destination;
mod iam;
pub(crate) mod subscription;
pub(crate) mod warnings;

use pumphouse_broker_common::{Difference, Warning};

pub(crate) use self::admin::Admin;
pub(crate) use self::destination::keeps_messages;
use self::subscription::{compare, from_spec};
use crate::{Provision, ProvisionError, Pubsub, SinkSpec, SourceSpec, SubscriptionProperties};

/// Creates or checks a subscription, and returns its properties and warnings. With
/// `Provision::Assume`, makes no call, and takes the properties from `spec`.
pub(crate) async fn source(
    pubsub: &Pubsub,
    spec: &SourceSpec,
) -> Result<(SubscriptionProperties, Vec<Warning>), ProvisionError> {
    let spec = with_full_names(pubsub, spec.clone());
    let name = &spec.subscription;
    let dead_letter_topic = spec.native.as_ref().map(|native| &native.dead_letter);
    if dead_letter_topic.is_some() && dead_letter_topic == spec.topic.as_ref() {
        let problem = "the subscription would dead-letter to its own topic: use another one";
        return Err(ProvisionError::invalid(name, problem.to_owned()));
    }
    if spec.provision == Provision::Assume {
        let warning = dead_letter_topic.map(|topic| warnings::unknown_depth(name, topic));
        let properties = SubscriptionProperties {
            native_limit: spec.native.as_ref().map(|native| native.max_delivery_attempts),
            native_dead_letter: dead_letter_topic.cloned(),
            retention: None,
            ack_deadline: spec.lease,
            topic: spec.topic,
        };
        return Ok((properties, Vec::from_iter(warning)));
    }

    let admin = Admin::new(pubsub, name);
    let mut actual = admin.find_subscription(name).await?;
    let mut differences: Vec<_> =
        actual.iter().flat_map(|actual| compare(actual, &spec)).map(Difference::Other).collect();
    // If the subscription exists but differs from the configuration, create nothing until somebody
    // has fixed that.
    let may_create = spec.provision == Provision::Create && differences.is_empty();
    // If the subscription reports the configured topic as its own, that topic exists. Look it up
    // only otherwise.
    if let Some(topic) = &spec.topic
        && actual.as_ref().is_none_or(|actual| actual.topic != *topic)
        && admin.find_topic(topic).await?.is_none()
    {
        match may_create {
            true => admin.create_topic(topic).await?,
            false => differences.push(Difference::missing("topic", topic)),
        }
    }
    if let Some(topic) = dead_letter_topic {
        let problem =
            destination::ensure(pubsub, &admin, &SinkSpec::new(topic, spec.provision), may_create)
                .await?;
        differences.extend(problem.map(|problem| problem.with_prefix("dead-letter ")));
    }
    if may_create
        && actual.is_none()
        && let Some(topic) = &spec.topic
    {
        actual = admin.create_subscription(from_spec(&spec, topic)).await?;
        differences
            .extend(actual.iter().flat_map(|actual| compare(actual, &spec)).map(Difference::Other));
    }
    let Some(actual) = actual else {
        differences.push(Difference::missing("subscription", name));
        return Err(ProvisionError::Differs { resource: name.clone(), differences });
    };
    ProvisionError::check_differences(name, differences)?;
    if may_create && let Some(native) = &spec.native {
        iam::grant_roles(pubsub, name, native).await?;
    }
    Ok((subscription::properties(&actual), warnings::of_source(pubsub, &actual).await?))
}

pub(crate) async fn sink(pubsub: &Pubsub, spec: &SinkSpec) -> Result<(), ProvisionError> {
    if spec.provision == Provision::Assume {
        return Ok(());
    }
    let topic = pubsub.topic_name(&spec.topic);
    let admin = Admin::new(pubsub, &topic);
    let is_create = spec.provision == Provision::Create;
    // For a topic that handlers publish to, create only the topic. A subscription that the host
    // created there would have no reader.
    if is_create && spec.is_for_handlers && admin.find_topic(&topic).await?.is_none() {
        admin.create_topic(&topic).await?;
    }

    let may_create = is_create && !spec.is_for_handlers;
    let problem = destination::ensure(pubsub, &admin, spec, may_create).await?;
    ProvisionError::check_differences(&topic, problem.into_iter().collect())
}

fn with_full_names(pubsub: &Pubsub, mut spec: SourceSpec) -> SourceSpec {
    spec.subscription = pubsub.subscription_name(&spec.subscription);
    spec.topic = spec.topic.map(|topic| pubsub.topic_name(&topic));
    if let Some(native) = &mut spec.native {
        native.dead_letter = pubsub.topic_name(&native.dead_letter);
    }
    spec
}
