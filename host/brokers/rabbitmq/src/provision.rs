//! Checks and creates what a source or a destination needs. Never changes an existing queue.

use pumphouse_broker_common::{Difference, ErrorKind, Provision, ProvisionError, none_if_missing};

use crate::amqp::Error;
use crate::client::Client;
use crate::limit::{self, Limit};
use crate::management::{self, Queue};
use crate::publisher::Publisher;
use crate::settings::{Native, NewQueue, Route, SinkSpec, SourceSpec};

/// Checks or creates a source's queue and bindings, and returns the queue's settings.
///
/// Reads the queue even with `provision = "assume"`, because its delivery limit could drop
/// messages. With `assume`, a missing queue isn't an error, and the result is `None`.
pub(crate) async fn source(
    client: &Client,
    spec: &SourceSpec,
    provision: Provision,
) -> Result<Option<Queue>, ProvisionError> {
    let (name, resource) = (&spec.queue, format!("queue {}", spec.queue));
    // Create the dead-letter queue that `native` names, even if the source's queue already exists.
    if let (Some(Native { dead_letter: Some(to), .. }), Provision::Create) =
        (&spec.native, provision)
    {
        let reader = SourceSpec { queue: to.clone(), ..SourceSpec::default() };
        ensure_queue(client, to, &reader.new_queue(), provision).await?;
    }
    let queue = ensure_queue(client, name, &spec.new_queue(), provision).await?;
    if let Some(Err(problem)) = queue.as_ref().map(|queue| limit::check_queue(queue, spec)) {
        return Err(ProvisionError::invalid(&resource, problem.to_string()));
    }

    let mut differences = Vec::new();
    if provision != Provision::Assume {
        match &queue {
            Some(queue) => differences.extend(check_move(client, queue, spec).await?),
            None => differences.push(Difference::missing("queue", name)),
        }
        for route in &spec.bindings {
            differences.extend(ensure_binding(client, name, route, provision).await?);
        }
    }

    ProvisionError::check_differences(&resource, differences)?;
    Ok(queue)
}

/// Fails unless the source can safely start during a memory or disk alarm, when RabbitMQ delivers
/// messages but accepts none.
///
/// Each restart of the host counts as a delivery for the messages that it holds. Near the queue's
/// delivery limit, the host normally resets a message's count by replacing it with a copy. During
/// an alarm, it can't publish that copy. So the source starts only if no limit can drop a message.
pub(crate) async fn check_during_alarm(client: &Client, spec: &SourceSpec) -> Result<(), Error> {
    let wait = |why: &str| {
        Error::unavailable(format!(
            "the server has a memory or disk alarm, and {why}; receiving starts when the alarm ends"
        ))
    };
    if client.settings.management_port.is_none() {
        return Err(wait("shows the queue's limits only through `management_port`"));
    }

    let queue = Box::pin(management::get_queue_over_http(client, &spec.queue)).await?;
    let moves_safely = queue.confirms_moves && queue.dead_letter_route.is_some();
    if queue.drops_oldest || !(Limit::of(&queue, spec) == Limit::None || moves_safely) {
        return Err(wait("the queue's delivery limit or length limit could drop messages"));
    }
    limit::check_queue(&queue, spec)
        .map_err(|problem| Error::new(ErrorKind::Refused, problem.to_string()))
}

/// Checks that a message over the delivery limit has somewhere to go. Otherwise, RabbitMQ drops it.
async fn check_move(
    client: &Client,
    queue: &Queue,
    spec: &SourceSpec,
) -> Result<Option<Difference>, ProvisionError> {
    let (Limit::Moves(_), Some(to)) = (Limit::of(queue, spec), limit::moves_to(queue, spec)) else {
        return Ok(None);
    };

    let exists = find_queue(client, to).await?.is_some();
    let is_native = spec.native.as_ref().is_some_and(|it| it.dead_letter.as_deref() == Some(to));
    let is_reached = match &queue.dead_letter_route {
        Some(route) if !route.exchange.is_empty() => {
            exists && ensure_binding(client, to, route, Provision::Validate).await?.is_none()
        }
        _ if is_native && !exists => return Ok(Some(Difference::missing("queue", to))),
        _ => exists,
    };
    if is_reached {
        return Ok(None);
    }
    let problem = format!(
        "its delivery limit would drop messages; queue {to} must exist, and be bound to the dead-letter exchange with exactly its routing key"
    );
    Err(ProvisionError::invalid(&format!("queue {}", spec.queue), problem))
}

/// Checks or creates a destination, and returns its queue. `None` if the destination is an
/// exchange.
pub(crate) async fn sink(
    publisher: &Publisher,
    spec: &SinkSpec,
    provision: Provision,
) -> Result<Option<Queue>, ProvisionError> {
    let queue = sink_queue(&publisher.client, spec, provision).await?;
    connect_publisher(&publisher.client, publisher, spec, provision).await?;
    Ok(queue)
}

/// Checks or creates a destination's queue and its binding. `None` if the destination is an
/// exchange.
///
/// If the destination has a route, its queue must be bound to that exchange with exactly that
/// routing key. RabbitMQ confirms a message that reaches any queue, so a confirmed publish doesn't
/// prove that the message has reached the destination's queue.
async fn sink_queue(
    client: &Client,
    spec: &SinkSpec,
    provision: Provision,
) -> Result<Option<Queue>, ProvisionError> {
    let SinkSpec::Queue { name, route, reader, as_source } = spec else { return Ok(None) };
    let to_be_read = as_source.get().cloned().or_else(|| Some(reader.as_ref()?.new_queue()));
    let new_queue = to_be_read.unwrap_or(NewQueue::Unlimited);
    let Some(queue) = ensure_queue(client, name, &new_queue, provision).await? else {
        return Err(ProvisionError::missing("queue", name));
    };
    if let Some(route) = route {
        let missing = ensure_binding(client, name, route, provision).await?;
        ProvisionError::check_differences(&format!("queue {name}"), Vec::from_iter(missing))?;
    }
    Ok(Some(queue))
}

/// Connects a publisher. That shows whether its exchange exists, and whether we may write to it.
async fn connect_publisher(
    client: &Client,
    publisher: &Publisher,
    spec: &SinkSpec,
    provision: Provision,
) -> Result<(), ProvisionError> {
    let failed = |error: Error| error.into_provision_error(&spec.name(), "connecting to publish");
    if none_if_missing(publisher.connect().await).map_err(failed)?.is_some() {
        return Ok(());
    }

    match (spec.route(), provision) {
        (None, _) => Err(ProvisionError::missing("queue", &spec.name())),
        (Some(route), Provision::Create) => {
            create_exchange(client, route).await?;
            publisher.connect().await.map(drop).map_err(failed)
        }
        (Some(route), _) => Err(ProvisionError::missing("exchange", &route.exchange)),
    }
}

/// Creates the queue if `provision` allows that. `None` if it's still missing.
async fn ensure_queue(
    client: &Client,
    name: &str,
    new_queue: &NewQueue,
    provision: Provision,
) -> Result<Option<Queue>, ProvisionError> {
    let found = find_queue(client, name).await?;
    if found.is_some() || provision != Provision::Create {
        return Ok(found);
    }

    if let NewQueue::DeadLettering { to, .. } = new_queue
        && find_queue(client, to).await?.is_none()
    {
        create_queue(client, to, &NewQueue::Unlimited).await?;
    }
    create_queue(client, name, new_queue).await?;
    find_queue(client, name).await
}

async fn find_queue(client: &Client, name: &str) -> Result<Option<Queue>, ProvisionError> {
    none_if_missing(management::get_queue(client, name).await).map_err(|error| {
        error.into_provision_error(&format!("queue {name}"), "reading its settings")
    })
}

async fn create_queue(client: &Client, name: &str, queue: &NewQueue) -> Result<(), ProvisionError> {
    let created = management::create_queue(client, name, queue).await;
    created.map_err(|error| error.into_provision_error(&format!("queue {name}"), "creating it"))?;

    match queue {
        NewQueue::DeadLettering { to, .. } => tracing::info!(
            queue = name,
            dead_letter_queue = to,
            "queue created with a dead-letter exchange, which overrides that of a policy"
        ),
        NewQueue::Classic | NewQueue::Unlimited => tracing::info!(queue = name, "queue created"),
    }
    Ok(())
}

/// Creates the binding if `provision` allows that. Returns a difference if it's still missing.
async fn ensure_binding(
    client: &Client,
    queue: &str,
    route: &Route,
    provision: Provision,
) -> Result<Option<Difference>, ProvisionError> {
    let failed =
        |call| move |error: Error| error.into_provision_error(&format!("queue {queue}"), call);

    let is_bound = management::is_bound(client, queue, route).await;
    let is_bound = is_bound.map_err(failed("reading its bindings"))?;
    if is_bound || provision != Provision::Create {
        let binding = format!("{:?} from exchange {}", route.routing_key, route.exchange);
        return Ok((!is_bound).then(|| Difference::missing("the binding", &binding)));
    }

    // Try to bind first, and declare the exchange only if that fails. Declaring needs the
    // `configure` permission, even if the exchange already exists.
    let mut result = management::bind(client, queue, route).await;
    if matches!(result, Err(Error { kind: ErrorKind::Missing | ErrorKind::Refused, .. })) {
        create_exchange(client, route).await?;
        result = management::bind(client, queue, route).await;
    }
    result.map(|()| None).map_err(failed("binding it"))
}

async fn create_exchange(client: &Client, route: &Route) -> Result<(), ProvisionError> {
    let resource = format!("exchange {}", route.exchange);
    let result = management::create_exchange(client, &route.exchange).await;
    result.map_err(|error| error.into_provision_error(&resource, "creating it"))
}
