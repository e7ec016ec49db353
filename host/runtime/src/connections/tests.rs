//! When connections are created, kept and dropped.

use std::path::Path;
use std::time::Duration;

use parking_lot::Mutex;
use pumphouse_broker_common::{Broker, BrokerInfo, Brokers, Provision, Section};
use pumphouse_contract::ports::BoxFuture;
use pumphouse_contract::{Rule, review};
use pumphouse_reader::Table;
use pumphouse_reader::parser::string;

use super::inspect::Inspector;
use super::open::with_broker_info;
use super::*;
use crate::state_folder::last_known::LastKnownFile;
use crate::subscriptions::active::ActiveConfig;
use crate::subscriptions::depths;
use crate::subscriptions::membership::Membership;
use crate::tenant_data::TenantData;

/// A made-up kind of broker. Each of its connections is a separate embedded broker in memory.
#[derive(Clone, Default)]
struct Acme {
    /// Connections to these servers fail.
    broken: Arc<Mutex<Vec<String>>>,
}

impl Broker for Acme {
    fn info(&self) -> BrokerInfo {
        BrokerInfo { reports_depth: true, ..BrokerInfo::new("acme") }
    }

    fn read_section(&self, section: &Table<'_>) -> Section {
        let server = section.optional("server", string("text", |text| Ok(text.to_owned())));
        Section { servers: server.into_iter().collect(), is_volatile: true, ..Section::default() }
    }

    fn read_source(
        &self,
        keys: &Table<'_>,
        connection: &Arc<ConnectionConfig>,
    ) -> Option<SourceConfig> {
        EmbeddedBroker::default().read_source(keys, connection)
    }

    fn connect<'a>(
        &'a self,
        config: &'a ConnectionConfig,
        context: &'a ConnectContext,
    ) -> BoxFuture<'a, Result<Arc<dyn Connection>, OpenError>> {
        Box::pin(async {
            if *self.broken.lock() == config.section.servers {
                return Err(OpenError::fatal("no secret"));
            }
            if config.section.servers == ["silent"] {
                std::future::pending::<()>().await;
            }
            EmbeddedBroker::default().connect(config, context).await
        })
    }
}

/// The subscription `a` uses the default connection, and `b` the named one.
fn config(acme: &Acme, named_server: &str) -> Config {
    let text = format!(
        r#"
        acme.server = "first"
        acme.connections.other.server = "{named_server}"
        tenants.shop.handlers.orders.component = "orders.wasm"

        [subscriptions.a]
        source.acme.queue = "orders"
        dead_letter.acme.queue = "dead"
        handler = "shop/orders"
        max_deliveries = 3

        [subscriptions.b]
        source.acme = {{ connection = "other", queue = "orders" }}
        dead_letter.acme = {{ connection = "other", queue = "dead" }}
        handler = "shop/orders"
        "#
    );
    let brokers = Brokers::new().with(acme.clone());
    pumphouse_config::parse(&text, Path::new("p.toml"), &brokers).unwrap().config
}

async fn connect_both(connections: &Connections, config: &Config) -> Vec<Arc<dyn Connection>> {
    let sources = config.subscriptions.iter().map(|it| connections.connect(&it.source.endpoint));
    join_all(sources).await.into_iter().map(Result::unwrap).collect()
}

#[tokio::test]
async fn a_reload_keeps_unchanged_connections_and_drops_the_others() {
    let (old_config, new_config) =
        (config(&Acme::default(), "second"), config(&Acme::default(), "third"));
    let old = Connections::new(&old_config);
    let before: Vec<_> = connect_both(&old, &old_config).await.iter().map(Arc::downgrade).collect();

    let new = old.reopen(&new_config).await.unwrap();
    let after = connect_both(&new, &new_config).await;
    assert!(before[1].upgrade().is_some(), "the reload may still fail");

    old.release_unused(&new);
    assert!(Arc::ptr_eq(&before[0].upgrade().unwrap(), &after[0]));
    assert!(before[1].upgrade().is_none());
}

#[tokio::test(start_paused = true)]
async fn a_connection_that_fails_affects_only_its_subscriptions_and_is_tried_again() {
    let acme = Acme::default();
    acme.broken.lock().push("second".to_owned());
    let config = config(&acme, "second");
    let connections = Connections::new(&config);
    let open = async |index: usize| {
        let shared = SharedSinks::default();
        connections.open_endpoints(&config.subscriptions[index], &shared).await.map(drop)
    };

    assert_eq!(open(0).await, Ok(()));
    assert_eq!(open(1).await, Err(OpenError::fatal("connection other: no secret")));

    acme.broken.lock().clear();
    tokio::time::advance(Duration::from_secs(1)).await;
    assert_eq!(open(1).await, Ok(()));
}

#[tokio::test]
async fn equal_names_on_two_connections_are_two_destinations() {
    let config = config(&Acme::default(), "second");
    let (connections, shared) = (Connections::new(&config), SharedSinks::default());
    let mut sinks = Vec::new();
    for subscription in &config.subscriptions {
        let endpoints = connections.open_endpoints(subscription, &shared).await.unwrap();
        sinks.extend(endpoints.sinks.dead_letter);
    }

    sinks[1].publish(pumphouse_contract::Message::default().into()).await.unwrap();
    assert_eq!(sinks[0].depth().await.unwrap().messages, Some(0));
    assert_eq!(sinks[1].depth().await.unwrap().messages, Some(1));
}

#[tokio::test(start_paused = true)]
async fn a_silent_connection_does_not_hide_the_depths_of_the_others() {
    let mut config = config(&Acme::default(), "silent");
    let connections = Connections::new(&config);
    connections.open_endpoints(&config.subscriptions[0], &SharedSinks::default()).await.unwrap();

    let silent = config.subscriptions[1].clone();
    config.subscriptions.splice(..0, vec![silent; 100]);
    let state = tempfile::tempdir().unwrap();
    let store = pumphouse_sqlite::open_temporary(state.path()).unwrap();
    let known = Arc::new(LastKnownFile::load(state.path()));
    let data = Arc::new(TenantData::load(&config, &store, &known).await.unwrap());
    let active =
        ActiveConfig::new(config, connections, BTreeMap::new(), data, &Membership::default(), None);
    assert_eq!(depths::of_sources(&active, None).await, [("a".to_owned(), 0)].into());
}

/// The warning that `max_deliveries` has no effect (F-3) depends on whether deliveries are counted.
/// What the open source reports about that takes precedence over the configuration.
#[tokio::test]
async fn f_3_the_source_says_whether_deliveries_are_counted() {
    let mut config = config(&Acme::default(), "second");
    config.subscriptions[0].source.capabilities.count_advances = false;
    let (configured, subscription) = (config.facts().remove(0), &config.subscriptions[0]);
    let rules = |info| review(&[info]).iter().map(|finding| finding.rule).collect::<Vec<_>>();
    assert_eq!(rules(configured.clone()), [Rule::F3]);

    let connections = Connections::new(&config);
    let endpoints =
        connections.open_endpoints(subscription, &SharedSinks::default()).await.unwrap();
    let mut info = endpoints.broker_info;
    let configured = pumphouse_contract::SubscriptionInfo { native_limit: Some(9), ..configured };
    let counted = with_broker_info(&configured, subscription, &info);
    assert_eq!((counted.native_limit, rules(counted.clone())), (Some(9), vec![]));

    info.counts_deliveries = Some(false);
    let uncounted = with_broker_info(&counted, subscription, &info);
    assert_eq!((uncounted.native_limit, rules(uncounted)), (None, vec![Rule::F3]));
}

#[tokio::test]
async fn a_small_destination_is_reported_even_if_the_host_does_not_check_the_queues() {
    let mut config = config(&Acme::default(), "second");
    let connections = Connections::new(&config);
    let subscription = &mut config.subscriptions[0];
    subscription.source.endpoint.provision = Provision::Assume;
    subscription.dead_letter.as_mut().unwrap().endpoint.provision = Provision::Assume;
    let mut endpoints =
        connections.open_endpoints(subscription, &SharedSinks::default()).await.unwrap();
    endpoints.broker_info.max_message_bytes = Some(usize::MAX);

    let mut inspector = Inspector::after_opening(&connections, subscription, &endpoints);
    assert_eq!(inspector.read_source().await, []);
    assert_eq!(inspector.read_destinations(Duration::ZERO).await, []);

    let [size, assumed] = inspector.warnings().try_into().unwrap();
    assert!(size.text.contains("takes smaller messages"), "{size:?}");
    assert!(assumed.text.contains("check --connect"), "{assumed:?}");
}
