//! Writes the hosts' configuration file for a run of the random test. The subscription `orders` has
//! the run's features. The subscriptions `sibling` and `twin` of the same tenant, and `neighbour`
//! of another tenant, get only messages that succeed.

use rand::RngExt;
use rand::rngs::StdRng;

use crate::brokers::{Broker, Queue};
use crate::common::one_of;
use crate::features::{DedupKey, RetryLimit, SHORT_TTL};
use crate::plan::Plan;
use crate::sender::KEY_HEADER;
use crate::{customers, echo};

/// The highest `concurrency` of the orders.
pub(crate) const MAX_CONCURRENCY: usize = 48;
pub(crate) const RETRY_WINDOW_SECONDS: i64 = 3;
/// The tenant that a step adds and then erases. Its name is a prefix of `acme`, so that a host that
/// erased by prefix would damage the orders' tenant, and the run would fail.
pub(crate) const TEMPORARY_TENANT: &str = "acm";

/// What the test's steps have changed in the configuration file so far.
#[derive(Clone, Copy, Default)]
pub(crate) struct Revision {
    /// Counts the changes. It is the seed for the random limits, so each revision has different
    /// limits.
    pub(crate) number: u64,
    pub(crate) renames: usize,
    /// Whether the subscription of the orders has another name. That lasts for only one step.
    pub(crate) has_renamed_orders: bool,
    pub(crate) has_temporary_tenant: bool,
    /// Whether the orders' tenant may make only one call in a month.
    pub(crate) has_tiny_quota: bool,
}

impl Revision {
    /// A handler's current name, with its tenant. Only the first handler of the orders is renamed.
    pub(crate) fn name_of(self, handler: &str) -> String {
        match handler {
            "neighbour" => "globex/neighbour".to_owned(),
            "billing" if self.renames > 0 => format!("acme/billing-{}", self.renames),
            _ => format!("acme/{handler}"),
        }
    }
}

/// The opposite of [`Revision::name_of`]: turns `acme/billing-2` into `billing`. Also accepts a
/// dead letter's header `rejectedBy`.
pub(crate) fn original_name(name: &str) -> &str {
    name.rsplit('/').next().unwrap().split(['-', '@']).next().unwrap()
}

/// The file of one host, without the table `[host]`.
pub(crate) fn text(plan: &Plan, broker: &dyn Broker, revision: Revision, host: usize) -> String {
    let random = plan.random_for(&format!("revision {}", revision.number));
    let provision = if plan.features.has_existing_queues { "" } else { "provision = 'create'" };
    let lines = vec![broker.section(host, provision)];
    let mut file = File { plan, broker, revision, host, random, lines };

    file.add_tenants();
    for handler in plan.features.handlers {
        file.add_handler(handler);
        file.add_grants(handler);
    }
    file.add_orders();
    for source in [Queue::Sibling, Queue::Neighbour] {
        file.add_handler(source.handler());
    }
    for source in plan.features.other_sources() {
        file.add_plain_subscription(source);
    }
    if plan.features.has_customers {
        file.add_customers();
    }
    file.lines.join("\n")
}

struct File<'a> {
    plan: &'a Plan,
    broker: &'a dyn Broker,
    revision: Revision,
    host: usize,
    random: StdRng,
    lines: Vec<String>,
}

impl File<'_> {
    fn add(&mut self, line: impl Into<String>) {
        self.lines.push(line.into());
    }

    /// Sets a key to one of `values` at random, and returns that value. The first value must be the
    /// highest, because large runs always get that one.
    fn add_limit(&mut self, key: &str, values: &[usize]) -> usize {
        let value = if self.plan.is_large() { values[0] } else { one_of(&mut self.random, values) };
        self.add(format!("{key} = {value}"));
        value
    }

    fn add_tenants(&mut self) {
        let mib = if self.plan.features.has_short_memory { 48 } else { 16 };
        // `log_rate` is huge, because the test needs every line that a handler logs, and every
        // `handler failed`.
        for tenant in ["globex", "acme"] {
            self.add(format!("[tenants.{tenant}.limits]\nmemory = '{mib}MiB'\nlog_rate = '1GiB'"));
        }
        let calls = if self.revision.has_tiny_quota { 1 } else { 1_000_000_000 };
        self.add(format!("monthly.calls = {calls}"));
        self.add_limit("concurrency", &[MAX_CONCURRENCY, MAX_CONCURRENCY, 16, 8, 4, 2, 1]);
        self.add_limit("max_running", &[4, 2, 1]);
        if !self.plan.is_large() && self.random.random_bool(0.25) {
            self.add_limit("messages_rate", &[200, 80]);
        }
        // A small quota makes the host drop old versions from a handler's history. The large
        // components of `kill-during-deploy` wouldn't fit into it.
        if !self.plan.is_large() && !self.plan.has("kill-during-deploy") {
            self.add("storage = '2200KiB'");
        }

        if self.revision.has_temporary_tenant {
            self.add(format!("[tenants.{TEMPORARY_TENANT}.handlers.idle]"));
            self.add("limits.memory = '16MiB'");
        }
    }

    fn add_handler(&mut self, handler: &str) {
        let path = self.revision.name_of(handler).replace('/', ".handlers.");
        self.add(format!("[tenants.{path}]"));
        if !self.plan.features.takes_uploads {
            self.add(format!("component = '{{here}}/{handler}.wasm'"));
        }

        // Each revision shortens the deadline by a millisecond, so that each file differs from the
        // previous one. A longer deadline could be refused, because it must fit into the ack
        // deadline of an existing Pub/Sub subscription.
        let deadline = self.plan.deadline_seconds(handler) * 1_000 - self.revision.number;
        self.add(format!("limits.deadline = '{deadline}ms'\nlimits.cpu = '500ms'"));
        if self.random.random_bool(0.25) {
            self.add_limit("limits.concurrency", &[MAX_CONCURRENCY, 4, 2]);
        }

        let has_socket = self.plan.features.has_socket && handler == self.plan.features.handlers[0];
        let reuses = self.plan.is_large() || self.random.random_bool(0.5);
        self.add(format!("reuse_instances = {}", reuses || has_socket));
        if has_socket {
            let port = *echo::PORT;
            self.add(format!("grants.settings.ECHO_PORT = '{port}'"));
            self.add(format!("grants.tcp = [{{ host = '127.0.0.1:{port}', private = true }}]"));
        }
        if self.plan.features.has_short_memory && self.plan.features.handlers.contains(&handler) {
            self.add("grants.settings.FILLS_MEMORY = 'yes'");
        }
        if self.plan.features.has_sns_trigger {
            self.add("lambda_trigger = 'sns'\ngrants.settings.HAS_SNS_TRIGGER = 'yes'");
        }
        if self.plan.features.reads_cloud_event {
            self.add("grants.settings.READS_CLOUD_EVENT = 'yes'");
        }
        if self.plan.features.has_service_accounts {
            let account = format!("{handler}-handler@acme-shop.iam.gserviceaccount.com");
            self.add(format!("grants.google_service_account = '{account}'"));
            self.add("grants.settings.HAS_SERVICE_ACCOUNT = 'yes'");
        }
        self.add(format!("grants.settings.HANDLER = '{handler}'"));
        self.add(format!("grants.settings.CURRENT_NAME = '{}'", self.revision.name_of(handler)));
        self.add(format!("grants.settings.HOST = '{}'", self.host));
        self.add("grants.secrets.OPERATOR_SECRET = { file = '{here}/secret' }");
    }

    fn add_grants(&mut self, handler: &str) {
        let features = &self.plan.features;
        if features.handlers_with_database.contains(&handler) {
            self.add("grants.settings.HAS_DATABASE = 'yes'");
            self.add(format!("grants.database.url = {{ file = '{{here}}/{handler}.url' }}"));
            self.add(format!("grants.database.allow_store_server = {}", features.shares_store));
            if features.has_own_commits {
                self.add("grants.settings.HAS_OWN_COMMITS = 'yes'");
            }
            if features.charges {
                let url = format!("http://127.0.0.1:{}", *echo::PORT);
                self.add(format!("grants.settings.CHARGES_AT = '{url}/'"));
                self.add(format!(
                    "grants.http = [{{ host = '{url}', methods = ['POST'], private = true }}]"
                ));
            }
            if features.has_manual_transactions {
                self.add("grants.settings.HAS_MANUAL_TRANSACTIONS = 'yes'");
                self.add("grants.database.transactions = 'manual'");
            }
        }
        if features.publishes {
            self.add("grants.settings.PUBLISHES = 'yes'");
            self.add(format!("grants.publish.events.{}", self.broker.destination(Queue::Events)));
        }
        if features.deletes && handler == features.handlers[0] {
            let url = self.broker.orders_url();
            let host = url.rsplitn(3, '/').last().unwrap();
            self.add(format!("grants.settings.DELETES_FROM = '{url}'"));
            self.add(format!(
                "grants.http = [{{ host = '{host}', methods = ['POST'], private = true }}]"
            ));
        }
    }

    fn add_orders(&mut self) {
        let features = &self.plan.features;
        let names = Vec::from_iter(features.handlers.iter().map(|it| self.revision.name_of(it)));
        let name = if self.revision.has_renamed_orders { "purchases" } else { "orders" };
        self.add(format!("[subscriptions.{name}]\nhandlers = {names:?}"));
        self.add(self.broker.source(Queue::Orders));
        if features.has_defaults {
            return;
        }

        if !features.uses_store_queue {
            self.add(format!("dead_letter.{}", self.broker.destination(Queue::DeadLetters)));
        }
        // Without `concurrency`, the subscription finds its own, up to its tenant's.
        let mut concurrency = MAX_CONCURRENCY;
        if self.random.random_bool(0.6) {
            concurrency = self.add_limit("concurrency", &[MAX_CONCURRENCY, 16, 16, 8, 4, 1]);
        }
        if features.has_batches {
            self.add_limit("batch.size", &[10, 5, 2].map(|size| concurrency.min(size)));
            let wait = one_of(&mut self.random, &["0s", "20ms", "200ms"]);
            self.add(format!("batch.wait = '{wait}'"));
        }

        // With `retry.window`, a backoff of zero would allow thousands of calls.
        let backoff = match features.retry_limit {
            RetryLimit::Window => "1s",
            _ => one_of(&mut self.random, &["0s", "300ms", "1s"]),
        };
        self.add(format!("retry.backoff = '{backoff}'\nretry.max_backoff = '1s'"));
        match features.retry_limit {
            RetryLimit::Deliveries(limit) => self.add(format!("max_deliveries = {limit}")),
            RetryLimit::Window => self.add(format!("retry.window = '{RETRY_WINDOW_SECONDS}s'")),
            RetryLimit::None | RetryLimit::Native(_) => {}
        }
        if features.has_invalid_queue {
            self.add(format!("invalid_message.{}", self.broker.destination(Queue::Invalid)));
        }
        if features.rejects_faults {
            self.add("on_fault = 'reject'");
        }

        match features.key {
            DedupKey::None => {}
            DedupKey::Id => self.add("deduplicate.key = 'id'"),
            // The sender writes the name in lower case.
            DedupKey::Header => {
                self.add(format!("deduplicate.key = 'header:{}'", KEY_HEADER.to_uppercase()))
            }
        }
        if features.has_short_ttl {
            self.add(format!("deduplicate.ttl = '{}s'", SHORT_TTL.as_secs()));
        }
    }

    fn add_customers(&mut self) {
        let name = customers::NAME;
        for plan in customers::PLANS {
            // A short deadline gives a short lease in the backlogs.
            self.add(format!("[plans.{plan}.limits]\nmemory = '16MiB'\nlog_rate = '1GiB'"));
            self.add("deadline = '3s'\ncpu = '500ms'");
            self.add_limit("concurrency", &[4, 2, 1]);

            self.add(format!("[plans.{plan}.handlers.{name}.grants.settings]"));
            self.add(format!(
                "HANDLER = '{name}'\nCURRENT_NAME = '{plan}'\nHOST = '{}'",
                self.host
            ));
        }

        self.add(format!("[subscriptions.{name}]\ntenant = 'header:{KEY_HEADER}'"));
        self.add(format!("handler = '{name}'\nretry.backoff = '300ms'\nretry.max_backoff = '1s'"));
        self.add(self.broker.source(Queue::Customers));
    }

    fn add_plain_subscription(&mut self, source: Queue) {
        self.add(format!("[subscriptions.{}]", source.name()));
        self.add(format!("handler = '{}'", self.revision.name_of(source.handler())));
        self.add(self.broker.source(source));
        if !self.plan.features.has_defaults {
            self.add_limit("concurrency", &[8, 4, 2]);
            self.add("allow_test_messages = true");
        }
    }
}
