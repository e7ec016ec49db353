//! Checks and creates what a source or a destination needs. Never changes an existing queue.

use pumphouse_broker_common::{Difference, ErrorKind, Provision, ProvisionError, none_if_missing};

use crate::amqp::Error;
use crate::client::Client;
use crate::limit::Limit;
use crate::management::{self, Queue};
use crate::settings::{Kind, Native, Route, SinkSpec, SourceSpec};
use crate::sink::Publisher;

/// Returns the queue. Even `assume` reads it, because its limit could destroy messages. `None` if
/// it's only assumed to exist.
pub(crate) async fn source(
    client: &Client,
    spec: &SourceSpec,
    provision: Provision,
) -> Result<Option<Queue>, ProvisionError> {
    let SourceSpec { queue: name, kind, native, .. } = spec;
    let mut differences = Vec::new();

    let mut has_queue = async |name: &str, kind, native| {
        let queue = find_queue(client, name, kind, native, provision).await?;
        differences.extend(queue.is_none().then(|| Difference::missing("queue", name)));
        Ok::<_, ProvisionError>(queue)
    };
    if let Some(Native { dead_letter: Some(dead_letter), .. }) = native {
        has_queue(dead_letter, Kind::Quorum, None).await?;
    }
    let queue = has_queue(name, *kind, native.as_ref()).await?;

    if provision == Provision::Assume {
        differences.clear();
    } else {
        for route in &spec.bindings {
            if !find_binding(client, name, route, provision).await? {
                let Route { exchange, routing_key } = route;
                let binding = format!("{routing_key:?} from exchange {exchange}");
                differences.push(Difference::missing("the binding", &binding));
            }
        }
    }

    if let Some(Err(problem)) = queue.map(|queue| Limit::of(&queue, spec).check(spec.purpose)) {
        differences.push(Difference::Other(problem.to_string()));
    }
    ProvisionError::check_differences(&format!("queue {name}"), differences)?;
    Ok(queue)
}

/// Checks only the queue. Another binding than the configured one may lead to it, and a publish
/// reports if none does.
pub(crate) async fn sink_queue(
    client: &Client,
    spec: &SinkSpec,
    provision: Provision,
) -> Result<(), ProvisionError> {
    let SinkSpec::Queue(name, route) = spec else { return Ok(()) };
    if find_queue(client, name, Kind::Quorum, None, provision).await?.is_none() {
        return Err(ProvisionError::missing("queue", name));
    }
    if let (Some(route), Provision::Create) = (route, provision) {
        find_binding(client, name, route, provision).await?;
    }
    Ok(())
}

/// Connects a publisher. That shows whether its exchange exists, and whether we may write to it.
pub(crate) async fn connect_publisher(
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

async fn find_queue(
    client: &Client,
    name: &str,
    kind: Kind,
    native: Option<&Native>,
    provision: Provision,
) -> Result<Option<Queue>, ProvisionError> {
    let failed =
        |call| move |error: Error| error.into_provision_error(&format!("queue {name}"), call);

    let found = none_if_missing(management::get_queue(client, name).await);
    let found = found.map_err(failed("reading its settings"))?;
    if found.is_some() || provision != Provision::Create {
        return Ok(found);
    }

    management::create_queue(client, name, kind, native).await.map_err(failed("creating it"))?;
    management::get_queue(client, name).await.map(Some).map_err(failed("reading its settings"))
}

/// Returns whether the binding exists afterwards.
async fn find_binding(
    client: &Client,
    queue: &str,
    route: &Route,
    provision: Provision,
) -> Result<bool, ProvisionError> {
    let failed =
        |call| move |error: Error| error.into_provision_error(&format!("queue {queue}"), call);

    let is_bound = management::is_bound(client, queue, route).await;
    let is_bound = is_bound.map_err(failed("reading its bindings"))?;
    if is_bound || provision != Provision::Create {
        return Ok(is_bound);
    }

    // Bind first. Declaring an exchange needs another permission, even if the exchange exists.
    let mut result = management::bind(client, queue, route).await;
    if matches!(result, Err(Error { kind: ErrorKind::Missing | ErrorKind::Refused, .. })) {
        create_exchange(client, route).await?;
        result = management::bind(client, queue, route).await;
    }
    result.map(|()| true).map_err(failed("binding it"))
}

async fn create_exchange(client: &Client, route: &Route) -> Result<(), ProvisionError> {
    let resource = format!("exchange {}", route.exchange);
    let result = management::create_exchange(client, &route.exchange).await;
    result.map_err(|error| error.into_provision_error(&resource, "creating it"))
}
