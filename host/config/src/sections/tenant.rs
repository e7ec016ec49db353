//! `[tenants]`: tenants, their handlers, limits and grants.

use std::collections::BTreeMap;
use std::path::PathBuf;

use pumphouse_broker_common::Endpoint;
use pumphouse_contract::TextError;
use pumphouse_contract::http_rule::{HttpHost, HttpRule};
use pumphouse_contract::lambda::LambdaTrigger;
use pumphouse_contract::metering::{Metered, micros};
use pumphouse_contract::network::is_metadata_host;
use pumphouse_contract::ports::TransactionMode;
use pumphouse_contract::settings::{Limits, Rate, TenantLimits};
use pumphouse_contract::tcp_rule::TcpRule;
use pumphouse_reader::parser::{
    as_strings, boolean, duration, integer, one_of, path, rate, size, string,
};
use pumphouse_reader::units::{DAY, GIB, HOUR, KIB, MILLISECOND, SECOND, format_duration};
use pumphouse_reader::{Code, Problem, Report, join, nearest};
use pumphouse_reader::{Parser, Table};
use pumphouse_reader::{Secret, Setting};

use super::connection::BrokerSection;
use super::endpoint::read_publish_grants;

const PLANNED_GRANTS: [&str; 1] = ["key_value"];

/// `[tenants.<tenant>.limits]`.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Tenant {
    /// The limits that each handler inherits.
    pub handler_defaults: Limits,
    /// The limits for all handlers of the tenant together.
    pub limits: TenantLimits,
    /// `messages_rate`: the limit for all subscriptions of the tenant together.
    pub messages_rate: Option<Rate>,
    /// `storage`: the bytes that the uploaded versions of all its handlers may take in the store.
    pub storage: u64,
    /// `monthly`: its quota, for all hosts together.
    pub monthly: Metered,
    /// Whether these are the limits of a plan.
    pub(crate) is_on_plan: bool,
}

impl Tenant {
    pub(super) fn read(table: &Table<'_>) -> Self {
        let limits = read_limits(table, Limits::default());
        let defaults = TenantLimits::default();
        Self {
            is_on_plan: false,
            handler_defaults: Limits { concurrency: None, ..limits },
            limits: TenantLimits {
                instances: limits.concurrency,
                weight: table.optional("weight", integer(1..=10_000)).unwrap_or(defaults.weight),
                max_running: table
                    .optional("max_running", integer(1..=10_000))
                    .unwrap_or(defaults.max_running),
                log_bytes_per_second: table
                    .optional("log_rate", size(KIB..=GIB))
                    .unwrap_or(defaults.log_bytes_per_second),
            },
            messages_rate: table.optional("messages_rate", rate()),
            storage: table.optional("storage", size(KIB..=1024 * GIB)).unwrap_or(GIB),
            monthly: read_quota(&table.table("monthly")),
        }
    }
}

fn read_quota(table: &Table<'_>) -> Metered {
    let count = |key| table.optional(key, integer(1..=1_000_000_000_000));
    let bytes = |key| table.optional(key, size(KIB..=1_000_000 * GIB));
    let cpu = |key| table.optional(key, duration(SECOND..=100_000 * DAY)).map(micros);

    let limits = [count("calls"), cpu("cpu"), count("requests"), bytes("sent"), bytes("published")];
    Metered::from_array(limits.map(|limit| limit.unwrap_or(u64::MAX)))
}

/// Reads the limits that both tenants and handlers have.
fn read_limits(table: &Table<'_>, defaults: Limits) -> Limits {
    let time = || duration(MILLISECOND..=12 * HOUR);
    let limits = Limits {
        memory: table.optional("memory", size(64 * KIB..=4 * GIB)).unwrap_or(defaults.memory),
        cpu: table.optional("cpu", time()).or(defaults.cpu),
        deadline: table.optional("deadline", time()).unwrap_or(defaults.deadline),
        concurrency: table.optional("concurrency", integer(1..=10_000)),
    };
    // Report this only if the table sets one of the two keys. If a handler inherits both values,
    // its tenant already has this error.
    if let Some(cpu) = limits.cpu.filter(|cpu| *cpu > limits.deadline)
        && let Some(key) = ["cpu", "deadline"].into_iter().find(|key| table.has(key))
    {
        let (cpu, deadline) = (format_duration(cpu), format_duration(limits.deadline));
        let message = format!("limits.cpu = {cpu} is longer than limits.deadline = {deadline}");
        let problem = Problem::new(Code::Contradiction, message);
        table.error(key, problem.with_allowed(format!("duration up to {deadline}")));
    }
    limits
}

/// `[tenants.<tenant>.handlers.<handler>]`.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct HandlerConfig {
    /// `tenant/handler`.
    pub name: String,
    /// The tenant's name.
    pub tenant: String,
    /// The component's file. `None` if versions are uploaded with `pumphouse deploy` instead.
    pub component: Option<PathBuf>,
    /// Whether an instance handles many messages. `None`: only if the component includes an
    /// interpreter.
    pub reuse_instances: Option<bool>,
    /// The kind of event that the handler gets if it's a function for AWS Lambda.
    pub lambda_trigger: LambdaTrigger,
    /// Whether one of its subscriptions has `batch`.
    pub needs_batches: bool,
    /// Its limits, including those inherited from the tenant.
    pub limits: Limits,
    /// What it can use in addition to its message.
    pub grants: Grants,
}

impl HandlerConfig {
    pub(super) fn read(
        tenant: &str,
        name: &str,
        table: &Table<'_>,
        defaults: Limits,
        sections: &[BrokerSection<'_>],
    ) -> Self {
        let triggers = one_of(LambdaTrigger::BY_NAME);
        Self {
            name: format!("{tenant}/{name}"),
            tenant: tenant.to_owned(),
            component: table.optional("component", path(table.directory())),
            reuse_instances: table.optional("reuse_instances", boolean()),
            lambda_trigger: table.optional("lambda_trigger", triggers).unwrap_or_default(),
            needs_batches: false, // set when the subscriptions are read
            limits: read_limits(&table.table("limits"), defaults),
            grants: Grants::read(&table.table("grants"), sections),
        }
    }

    /// Whether the handler commits its own transactions. Its commits then stay even if the call
    /// fails, so features that rely on a rollback don't work.
    #[must_use]
    pub fn has_manual_transactions(&self) -> bool {
        self.grants.database.as_ref().is_some_and(|it| it.transactions == TransactionMode::Manual)
    }

    /// Warns about entries of `grants.http` that can never allow a request.
    pub(crate) fn warn_about_private_hosts(&self, report: &Report<'_>) {
        for HttpRule { host, private, .. } in &self.grants.http {
            let why = if is_metadata_host(&host.to_string()) {
                "it is a cloud's metadata service; remove the rule, and use `grants.aws_role` or `grants.google_service_account`"
            } else if host.is_private() && !private {
                "its address is private; add `private = true`, and for plain HTTP write the host as `http://NAME:PORT`"
            } else {
                continue;
            };
            let message = format!("every request to {host} will be denied, because {why}");
            report.warn(&self.key_path("grants.http"), Problem::new(Code::Grant, message));
        }
    }

    /// Warns about entries of `grants.tcp` that can never allow a connection, or that let the
    /// handler bypass the restrictions of `grants.http`.
    pub(crate) fn warn_about_tcp_rules(&self, report: &Report<'_>) {
        for rule @ TcpRule { host, port, private, .. } in &self.grants.tcp {
            let is_bypassed = |http: &HttpRule| {
                http.port == *port && (http.host == *host || host.matches(&http.host.to_string()))
            };
            let problem = if is_metadata_host(&host.to_string()) {
                "will be denied, because it is a cloud's metadata service; remove the rule"
            } else if host.is_private() && !private {
                "will be denied, because its address is private; add `private = true`"
            } else if self.grants.http.iter().any(is_bypassed) {
                "can send any HTTP request, whatever `grants.http` allows; keep only one of the rules"
            } else {
                continue;
            };
            let message = format!("connections to {} {problem}", rule.server());
            report.warn(&self.key_path("grants.tcp"), Problem::new(Code::Grant, message));
        }
    }

    /// The full path of one of its keys.
    pub(crate) fn key_path(&self, key: &str) -> String {
        handler_key_path(&self.name, key)
    }
}

/// The full path of a key of the handler with this full name.
pub(crate) fn handler_key_path(handler: &str, key: &str) -> String {
    let (tenant, name) = handler.split_once('/').unwrap_or_default();
    format!("{}.{}.{key}", tenant_path(tenant), join("handlers", name))
}

/// The name that stands for any tenant on a plan while the file is checked. No tenant can have it.
pub(crate) fn stand_in(plan: &str) -> String {
    join("plans", plan)
}

/// The full path of a tenant's section, or of the plan of a [`stand_in`].
pub(crate) fn tenant_path(tenant: &str) -> String {
    if tenant.starts_with("plans.") { tenant.to_owned() } else { join("tenants", tenant) }
}

/// `grants`. Contains references to secrets, not their values. Only logging is granted by default.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Grants {
    /// Whether the handler may print and log.
    pub logging: bool,
    /// Settings by name.
    pub config: BTreeMap<String, Setting>,
    /// Secrets by name.
    pub secrets: BTreeMap<String, Secret>,
    /// The allowed outgoing requests.
    pub http: Vec<HttpRule>,
    /// The allowed TCP connections.
    pub tcp: Vec<TcpRule>,
    /// The queues and topics that it may publish to, by the names that it uses for them.
    pub publish: BTreeMap<String, Endpoint>,
    /// Its PostgreSQL database.
    pub database: Option<DatabaseConfig>,
    /// The ARN of the AWS role whose keys the handler gets.
    pub aws_role: Option<String>,
    /// The address of the Google service account whose tokens the handler gets.
    pub google_service_account: Option<String>,
}

impl Grants {
    fn read(table: &Table<'_>, sections: &[BrokerSection<'_>]) -> Self {
        let grants = Self {
            logging: table.optional("logging", boolean()).unwrap_or(true),
            config: table.named_values("settings", Setting::parser(table.directory())),
            secrets: table.named_values("secrets", Secret::parser(table.directory())),
            http: read_http_rules(table),
            tcp: read_tcp_rules(table),
            publish: read_publish_grants(table, sections),
            database: DatabaseConfig::read(&table.table("database")),
            aws_role: table.optional("aws_role", string("the ARN of an IAM role", parse_role_arn)),
            google_service_account: table
                .optional("google_service_account", string("email address", parse_service_account)),
        };
        for key in table.keys() {
            if let Some(planned) = nearest(key, PLANNED_GRANTS) {
                let message = format!("`grants.{planned}` doesn't exist yet");
                table.reject_key(key, Problem::new(Code::Unsupported, message));
            }
        }
        grants
    }
}

/// `grants.database`.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct DatabaseConfig {
    /// Where to find the database's URL. The host reads the URL, and the handler never sees it.
    pub url: Secret,
    /// Maximum number of connections of one host.
    pub max_connections: usize,
    /// Whether the database may be on the server of `host.store`.
    pub allow_store_server: bool,
    /// Whether the host or the handler begins and ends transactions.
    pub transactions: TransactionMode,
    /// Whether the file says `transactions = "per_call"`, which accepts repeated writes (T-9).
    pub repeats_writes: bool,
}

impl DatabaseConfig {
    fn read(table: &Table<'_>) -> Option<Self> {
        let url = table.required("url", Secret::parser(table.directory()));
        let max_connections = table.optional("max_connections", integer(1..=1_000)).unwrap_or(10);
        let allow_store_server = table.optional("allow_store_server", boolean()).unwrap_or(false);
        let modes =
            one_of([("per_call", TransactionMode::PerCall), ("manual", TransactionMode::Manual)]);
        let written = table.optional("transactions", modes);
        Some(Self {
            url: url?,
            max_connections,
            allow_store_server,
            transactions: written.unwrap_or_default(),
            repeats_writes: written == Some(TransactionMode::PerCall),
        })
    }
}

fn parse_role_arn(text: &str) -> Result<String, TextError> {
    let is_valid = match text.splitn(6, ':').collect::<Vec<_>>()[..] {
        ["arn", partition, "iam", "", account, resource] => {
            partition.starts_with("aws")
                && account.len() == 12
                && account.bytes().all(|byte| byte.is_ascii_digit())
                && resource.strip_prefix("role/").is_some_and(|name| !name.is_empty())
                && text.bytes().all(|byte| byte.is_ascii_graphic())
        }
        _ => false,
    };
    // Don't quote the text in the error, because the user may have pasted a secret key.
    let expected = "expected a role's ARN, such as \"arn:aws:iam::123456789012:role/orders\"";
    if is_valid { Ok(text.to_owned()) } else { Err(expected.into()) }
}

/// Checks a service account's email address. The check is strict, because the address becomes a
/// part of a URL. It accepts only lowercase, so that two accounts can be compared as text.
fn parse_service_account(text: &str) -> Result<String, TextError> {
    let is_name = |part: &str| {
        !part.is_empty() && part.chars().all(|c| matches!(c, 'a'..='z' | '0'..='9' | '-' | '.'))
    };
    let parts = text.strip_suffix(".gserviceaccount.com").and_then(|rest| rest.split_once('@'));
    let is_valid = parts.is_some_and(|(name, domain)| is_name(name) && is_name(domain));
    // Don't quote the text in the error, because the user may have pasted a secret key.
    let expected = "expected a service account, such as \"orders@shop.iam.gserviceaccount.com\"";
    if is_valid { Ok(text.to_owned()) } else { Err(expected.into()) }
}

fn read_http_rules(grants: &Table<'_>) -> Vec<HttpRule> {
    let mut rules: Vec<HttpRule> = Vec::new();
    grants.table_list("http", |table| {
        let Some(rule) = read_http_rule(table) else { return };
        let origin = rule.origin();
        if rules.iter().any(|earlier| earlier.origin() == origin) {
            let message = format!("{origin} is granted twice: put all its methods into one entry");
            grants.error("http", Problem::new(Code::Contradiction, message));
        }
        rules.push(rule);
    });
    rules
}

fn read_http_rule(table: &Table<'_>) -> Option<HttpRule> {
    let parse = |text: &str| HttpRule::parse(text).map_err(TextError::new);
    let rule = table.required("host", string("`\"[SCHEME://]HOST[:PORT]\"`", parse));
    let methods = table.optional("methods", http_methods());
    let private = read_private(table, rule.as_ref().map(|rule| &rule.host));
    rule.map(|rule| HttpRule { methods: methods.unwrap_or(rule.methods), private, ..rule })
}

fn read_tcp_rules(grants: &Table<'_>) -> Vec<TcpRule> {
    let mut rules: Vec<TcpRule> = Vec::new();
    grants.table_list("tcp", |table| {
        let Some(rule) = read_tcp_rule(table) else { return };
        let server = rule.server();
        if rules.iter().any(|earlier| earlier.server() == server) {
            let message = format!("{server} is granted twice: remove one entry");
            grants.error("tcp", Problem::new(Code::Contradiction, message));
        }
        rules.push(rule);
    });
    rules
}

fn read_tcp_rule(table: &Table<'_>) -> Option<TcpRule> {
    let parse = |text: &str| TcpRule::parse(text).map_err(TextError::new);
    let rule = table.required("host", string("`\"HOST:PORT\"`", parse));
    let private = read_private(table, rule.as_ref().map(|rule| &rule.host));
    let max_connections = table
        .optional("max_connections", integer(1..=1_000))
        .unwrap_or(TcpRule::DEFAULT_MAX_CONNECTIONS);
    Some(TcpRule { private, max_connections, ..rule? })
}

fn read_private(rule: &Table<'_>, host: Option<&HttpHost>) -> bool {
    let private = rule.optional("private", boolean()).unwrap_or(false);
    match host {
        Some(host) if private && host.is_any() => {
            let message = "`*` allows only public hosts; name each private host in a separate rule";
            rule.error("private", Problem::new(Code::Contradiction, message));
        }
        Some(host) if private && host.is_wildcard() => {
            let message = format!(
                "anybody who can create a name in {host} can point it at any server of your private network; name each private host in a separate rule"
            );
            rule.warn("private", Problem::new(Code::Exposed, message));
        }
        _ => {}
    }
    private
}

fn http_methods() -> Parser<Vec<String>> {
    Parser::new("list of methods, such as `[\"GET\", \"POST\"]`", |value| {
        let listed = as_strings(value)?;
        if listed == ["*"] {
            return Ok(HttpRule::ALL_METHODS.map(str::to_owned).to_vec());
        }

        let mut methods = Vec::new();
        for method in listed {
            if !HttpRule::ALL_METHODS.contains(&method.as_str()) {
                let expected = HttpRule::ALL_METHODS.join(", ");
                let message =
                    format!("unknown method {method:?}; expected one of {expected}, or only \"*\"");
                let nearest = nearest(&method, HttpRule::ALL_METHODS);
                return Err(Problem::wrong_value(message).with_nearest(nearest));
            }
            if methods.contains(&method) {
                return Err(Problem::wrong_value(format!("{method} is listed twice")));
            }
            methods.push(method);
        }
        Ok(methods)
    })
}
