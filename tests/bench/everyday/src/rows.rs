//! Defines the rows of the benchmark's tables: which contestants each row compares, and the result
//! that we aim for.

use std::fmt;

use pumphouse_test_brokers::Kafka;

/// The broker of a row that measures a backlog.
#[derive(Debug, Clone, Copy)]
pub(crate) enum Kind {
    Embedded,
    Pgmq,
    Rabbitmq,
    Kafka,
    Redis,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Language {
    JavaScript,
    Python,
    Rust,
}

/// A project in the folder `handlers`.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) struct Handler {
    pub(crate) folder: &'static str,
    pub(crate) language: Language,
    /// The value of `VARIANT`, with which `js-fetch` chooses its requests.
    pub(crate) variant: &'static str,
    /// `batch.size`, if a host gives it batches.
    pub(crate) batch_size: Option<u32>,
    /// Describes the handler's requests in labels.
    client: &'static str,
}

impl Handler {
    const fn new(folder: &'static str, language: Language, client: &'static str) -> Self {
        Self { folder, language, variant: "default", batch_size: None, client }
    }
}

pub(crate) const JS_FETCH: Handler = Handler::new("js-fetch", Language::JavaScript, "`fetch`");
const JS_PLAIN: Handler = Handler { variant: "plain", client: "no timeout", ..JS_FETCH };
const JS_GET: Handler = Handler { variant: "get", client: "GET", ..JS_FETCH };
const JS_TWO: Handler = Handler { variant: "two", client: "two requests", ..JS_FETCH };
/// The batch sizes divide the concurrency evenly. [`FAST`] has room for five batches of 10, and
/// [`SLOW`] for eight batches of 50.
const JS_BATCHES: Handler =
    Handler { variant: "batch", batch_size: Some(10), client: "batches of 10", ..JS_FETCH };
const JS_LARGE_BATCHES: Handler =
    Handler { batch_size: Some(50), client: "batches of 50", ..JS_BATCHES };
const JS_UNDICI: Handler = Handler::new("js-undici", Language::JavaScript, "`undici.request`");
const JS_S3: Handler = Handler::new("js-s3", Language::JavaScript, "AWS SDK");
pub(crate) const JS_REDIS: Handler = Handler::new("js-redis", Language::JavaScript, "ioredis");
pub(crate) const PYTHON_FETCH: Handler =
    Handler::new("python-fetch", Language::Python, "our `fetch`");
const PYTHON_REQUESTS: Handler = Handler::new("python-requests", Language::Python, "`requests`");
const PYTHON_S3: Handler = Handler::new("python-s3", Language::Python, "boto3");
const PYTHON_REDIS: Handler = Handler::new("python-redis", Language::Python, "redis-py");
/// Our library for Rust can't set a timeout for a request.
pub(crate) const RUST_FETCH: Handler = Handler::new("rust-fetch", Language::Rust, "no timeout");
pub(crate) const RUST_PARSE: Handler = Handler::new("rust-parse", Language::Rust, "parsing");
pub(crate) const RUST_PUBLISH: Handler = Handler::new("rust-publish", Language::Rust, "publishing");
pub(crate) const RUST_EMPTY: Handler = Handler::new("rust-empty", Language::Rust, "empty");

/// The program that receives the messages and calls the handler.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Runner {
    Pumphouse,
    /// The program in `PUMPHOUSE_BASELINE`.
    Baseline,
    /// Pumphouse with `host.isolation = "none"`.
    WithoutIsolation,
    /// The program in the folder `workers` for the handler's language.
    Worker,
    /// The plain worker for Kafka, limited to one call at a time for each partition.
    OrderedWorker,
    /// Cloudflare's runtime workerd, which polls SQS with `fetch`.
    Workerd,
}

impl Runner {
    pub(crate) fn is_worker(self) -> bool {
        matches!(self, Self::Worker | Self::OrderedWorker | Self::Workerd)
    }
}

/// Where the orders come from. Each broker has a script in the folder `servers`.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Broker {
    Sqs,
    Pgmq,
    Rabbitmq,
    Kafka,
    Redis,
}

impl Broker {
    /// The broker's key in a host's configuration.
    pub(crate) fn key(self) -> &'static str {
        match self {
            Self::Sqs => "sqs",
            Self::Pgmq => "pgmq",
            Self::Rabbitmq => "rabbitmq",
            Self::Kafka => "kafka",
            Self::Redis => "redis",
        }
    }

    /// The name of the broker's script in `servers`. For Redis, it isn't `redis.mjs`, because that
    /// script is the service that handlers call.
    pub(crate) fn script(self) -> &'static str {
        if self == Self::Redis { "redis-streams" } else { self.key() }
    }

    /// The TOML for the broker's section in a host's configuration. The host also gets the endpoint
    /// in the environment variable `BROKER_URL`.
    pub(crate) fn section(self, endpoint: &str) -> String {
        match self {
            Self::Sqs => format!("endpoint = {endpoint:?}"),
            Self::Pgmq | Self::Redis => r#"url.env = "BROKER_URL""#.to_owned(),
            Self::Rabbitmq => format!("addresses = [{endpoint:?}]"),
            Self::Kafka => {
                format!("bootstrap_servers = [{endpoint:?}]\n{}", Kafka::SESSION_TIMEOUT)
            }
        }
    }

    /// The value of a subscription's `source`.
    pub(crate) fn source(self, queue: &str) -> String {
        match self {
            Self::Kafka => format!(
                "{{ kafka = {{ topic = {queue:?}, group = {queue:?}, start = \"earliest\" }} }}"
            ),
            Self::Redis => format!(
                "{{ redis = {{ stream = {queue:?}, group = {queue:?}, start = \"earliest\" }} }}"
            ),
            other => format!("{{ {}.queue = {queue:?} }}", other.key()),
        }
    }

    /// Extra TOML for a subscription. On RabbitMQ, it must state the delivery limit of the queue
    /// that the broker's script has created.
    pub(crate) fn native_keys(self) -> &'static str {
        if matches!(self, Self::Rabbitmq) { "native.delivery_limit = 20" } else { "" }
    }

    /// The subfolder of `workers` that has the Node worker for this broker.
    pub(crate) fn node_worker(self) -> &'static str {
        if self == Self::Sqs { "node" } else { self.key() }
    }
}

/// Where the handlers send their sums.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Service {
    Https,
    Redis,
}

impl Service {
    /// The line of TOML that lets a handler reach the service.
    pub(crate) fn grant(self, endpoint: &str) -> String {
        match self {
            Self::Https => format!(
                "grants.http = [{{ host = {endpoint:?}, methods = ['GET', 'POST', 'PUT'], private = true }}]"
            ),
            Self::Redis => {
                let host = endpoint.trim_start_matches("redis://");
                format!("grants.tcp = [{{ host = {host:?}, private = true }}]")
            }
        }
    }
}

/// Where the messages come from, how slow the service is, and how many messages may be in flight.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) struct Load {
    pub(crate) broker: Broker,
    pub(crate) service: Service,
    pub(crate) delay_millis: u32,
    /// Whether each delay is random, with an exponential distribution whose mean is `delay_millis`.
    pub(crate) delay_varies: bool,
    pub(crate) concurrency: u32,
}

/// A host's default. For a load with this concurrency, the host's configuration sets no limits.
pub(crate) const DEFAULT_CONCURRENCY: u32 = 16;

pub(crate) const FAST: Load = Load {
    broker: Broker::Sqs,
    service: Service::Https,
    delay_millis: 20,
    delay_varies: false,
    concurrency: 50,
};
const SLOW: Load = Load { delay_millis: 500, concurrency: 400, ..FAST };
const VARYING: Load = Load { delay_varies: true, ..FAST };
const REDIS: Load = Load { service: Service::Redis, delay_millis: 0, ..FAST };
const PGMQ: Load = Load { broker: Broker::Pgmq, ..FAST };
const RABBITMQ: Load = Load { broker: Broker::Rabbitmq, ..FAST };
const KAFKA: Load = Load { broker: Broker::Kafka, ..FAST };
const REDIS_STREAMS: Load = Load { broker: Broker::Redis, ..FAST };

impl Load {
    /// The messages per second if nothing but the service took time.
    pub(crate) fn possible_rate(self) -> f64 {
        f64::from(self.concurrency) * 1_000.0 / f64::from(self.delay_millis)
    }
}

/// The description of a contestant, from which a `Contestant` is started.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) struct Entrant {
    pub(crate) runner: Runner,
    pub(crate) handler: Handler,
    pub(crate) load: Load,
}

impl Entrant {
    /// The same contestant with the baseline program. `None` unless this one is Pumphouse with the
    /// default isolation.
    pub(crate) fn baseline(self) -> Option<Self> {
        match self.runner {
            Runner::Pumphouse => Some(Self { runner: Runner::Baseline, ..self }),
            _ => None,
        }
    }
}

impl fmt::Display for Entrant {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let language = self.handler.language;
        match self.runner {
            Runner::Pumphouse => write!(f, "Pumphouse, {language:?}"),
            Runner::Baseline => write!(f, "baseline Pumphouse, {language:?}"),
            Runner::WithoutIsolation => write!(f, "without isolation, {language:?}"),
            Runner::Worker if language == Language::Python => write!(f, "Python worker"),
            Runner::Worker => write!(f, "Node worker"),
            Runner::OrderedWorker => write!(f, "Node worker that keeps order"),
            Runner::Workerd => write!(f, "workerd"),
        }?;
        write!(f, ", {}, {} ms", self.handler.client, self.load.delay_millis)?;
        if self.load.delay_varies {
            write!(f, " on average")?;
        }
        match self.load.broker {
            Broker::Sqs => Ok(()),
            other => write!(f, ", {}", other.key()),
        }
    }
}

/// The result that we aim for in a row. Ratios divide our rate by the other contestant's.
#[derive(Debug, Clone, Copy)]
pub(crate) enum Target {
    None,
    /// Minimum ratio of the messages per second.
    Ratio(f64),
    /// Like `Ratio`, but we must also need less processor time per message than the worker.
    RatioWithLessCpu(f64),
    /// Minimum percentage of the possible messages per second.
    PercentOfPossible(f64),
}

#[derive(Debug, Clone, Copy)]
pub(crate) enum Test {
    Throughput {
        ours: Entrant,
        theirs: Entrant,
        target: Target,
    },
    /// Compares the processor time with that of a POST without a timeout.
    RequestCost {
        ours: Entrant,
        plain: Entrant,
    },
    Delay(Broker),
    NewHost,
    Tenants,
    Google,
    Embedded,
    FirstMessage,
    Backlog(Kind),
}

/// A row of the table of results.
#[derive(Debug)]
pub(crate) struct Row {
    /// Selects the row on the command line.
    pub(crate) name: &'static str,
    /// The row's first cell.
    pub(crate) label: &'static str,
    pub(crate) test: Test,
}

impl Row {
    /// The contestants whose throughput must be measured for this row.
    pub(crate) fn entrants(&self) -> Vec<Entrant> {
        match self.test {
            Test::Throughput { ours, theirs, .. } => vec![ours, theirs],
            Test::RequestCost { ours, plain } => vec![ours, plain],
            _ => Vec::new(),
        }
    }

    pub(crate) fn groups(&self) -> &'static [&'static str] {
        match self.test {
            Test::Throughput { theirs, .. } if theirs.runner.is_worker() => &["everyday"],
            Test::Throughput { .. } | Test::Embedded | Test::FirstMessage => &["isolation"],
            Test::Backlog(_) => &["backlog"],
            Test::RequestCost { .. } | Test::Google => &["everyday"],
            Test::Delay(_) => &["everyday", "delay"],
            Test::NewHost => &["everyday-long"],
            Test::Tenants => &["everyday-long", "isolation"],
        }
    }
}

const fn with_and_without_isolation(handler: Handler) -> Test {
    Test::Throughput {
        ours: Entrant { runner: Runner::Pumphouse, handler, load: FAST },
        theirs: Entrant { runner: Runner::WithoutIsolation, handler, load: FAST },
        target: Target::Ratio(0.9),
    }
}

const fn versus(ours: Handler, theirs: Handler, load: Load, target: Target) -> Test {
    Test::Throughput {
        ours: Entrant { runner: Runner::Pumphouse, handler: ours, load },
        theirs: Entrant { runner: Runner::Worker, handler: theirs, load },
        target,
    }
}

const fn versus_runner(runner: Runner, load: Load, target: Target) -> Test {
    let ours = Entrant { runner: Runner::Pumphouse, handler: JS_FETCH, load };
    Test::Throughput { ours, theirs: Entrant { runner, ..ours }, target }
}

const fn request_cost(handler: Handler) -> Test {
    let ours = Entrant { runner: Runner::Pumphouse, handler, load: FAST };
    Test::RequestCost { ours, plain: Entrant { handler: JS_PLAIN, ..ours } }
}

pub(crate) static ROWS: &[Row] = &[
    Row {
        name: "js",
        label: "JavaScript",
        test: versus(JS_FETCH, JS_FETCH, FAST, Target::RatioWithLessCpu(1.2)),
    },
    Row {
        name: "js-plain",
        label: "JavaScript, no timeout",
        test: versus(JS_PLAIN, JS_PLAIN, FAST, Target::None),
    },
    Row {
        name: "js-get",
        label: "JavaScript, GET",
        test: versus(JS_GET, JS_GET, FAST, Target::None),
    },
    Row {
        name: "js-two",
        label: "JavaScript, two concurrent requests",
        test: versus(JS_TWO, JS_TWO, FAST, Target::None),
    },
    Row {
        name: "js-workerd",
        label: "JavaScript, against workerd polling with `aws4fetch`",
        test: versus_runner(Runner::Workerd, FAST, Target::None),
    },
    Row {
        name: "cost-timeout",
        label: "CPU with a timeout, against a plain POST",
        test: request_cost(JS_FETCH),
    },
    Row {
        name: "cost-get",
        label: "CPU with a GET, against a plain POST",
        test: request_cost(JS_GET),
    },
    Row {
        name: "python-fetch",
        label: "Python, our `fetch`",
        test: versus(PYTHON_FETCH, PYTHON_REQUESTS, FAST, Target::Ratio(2.0)),
    },
    Row {
        name: "python-requests",
        label: "Python, `requests`",
        test: versus(PYTHON_REQUESTS, PYTHON_REQUESTS, FAST, Target::Ratio(1.0)),
    },
    Row {
        name: "js-slow",
        label: "JavaScript, slow service",
        test: versus(JS_FETCH, JS_FETCH, SLOW, Target::PercentOfPossible(90.0)),
    },
    Row {
        name: "python-slow",
        label: "Python, slow service",
        test: versus(PYTHON_FETCH, PYTHON_REQUESTS, SLOW, Target::PercentOfPossible(90.0)),
    },
    Row {
        name: "js-sdk",
        label: "JavaScript, AWS SDK",
        test: versus(JS_S3, JS_S3, FAST, Target::None),
    },
    Row {
        name: "python-sdk",
        label: "Python, boto3",
        test: versus(PYTHON_S3, PYTHON_S3, FAST, Target::None),
    },
    Row {
        name: "js-redis",
        label: "JavaScript, two Redis commands",
        test: versus(JS_REDIS, JS_REDIS, REDIS, Target::Ratio(1.0)),
    },
    Row {
        name: "python-redis",
        label: "Python, two Redis commands",
        test: versus(PYTHON_REDIS, PYTHON_REDIS, REDIS, Target::Ratio(1.0)),
    },
    Row {
        name: "js-pgmq",
        label: "JavaScript, PostgreSQL",
        test: versus(JS_FETCH, JS_FETCH, PGMQ, Target::Ratio(1.0)),
    },
    Row {
        name: "js-pgmq-plain",
        label: "JavaScript, PostgreSQL, no timeout",
        test: versus(JS_PLAIN, JS_PLAIN, PGMQ, Target::Ratio(1.0)),
    },
    Row {
        name: "js-rabbitmq",
        label: "JavaScript, RabbitMQ",
        test: versus(JS_FETCH, JS_FETCH, RABBITMQ, Target::Ratio(1.0)),
    },
    Row {
        name: "js-rabbitmq-plain",
        label: "JavaScript, RabbitMQ, no timeout",
        test: versus(JS_PLAIN, JS_PLAIN, RABBITMQ, Target::Ratio(1.0)),
    },
    Row {
        name: "js-kafka",
        label: "JavaScript, Kafka",
        test: versus(JS_FETCH, JS_FETCH, KAFKA, Target::Ratio(1.15)),
    },
    Row {
        name: "js-kafka-plain",
        label: "JavaScript, Kafka, no timeout",
        test: versus(JS_PLAIN, JS_PLAIN, KAFKA, Target::Ratio(1.15)),
    },
    Row {
        name: "js-kafka-ordered",
        label: "JavaScript, Kafka, against Node keeping order",
        test: versus_runner(Runner::OrderedWorker, KAFKA, Target::Ratio(5.0)),
    },
    Row {
        name: "js-kafka-undici",
        label: "JavaScript, Kafka, against `undici.request`",
        test: versus(JS_FETCH, JS_UNDICI, KAFKA, Target::None),
    },
    Row {
        name: "js-redis-streams",
        label: "JavaScript, Redis Streams",
        test: versus(JS_FETCH, JS_FETCH, REDIS_STREAMS, Target::Ratio(0.8)),
    },
    Row {
        name: "js-varying",
        label: "JavaScript, varying delay",
        test: versus(JS_FETCH, JS_FETCH, VARYING, Target::None),
    },
    Row {
        name: "batches-varying",
        label: "JavaScript, varying delay, batches of 10",
        test: versus(JS_BATCHES, JS_FETCH, VARYING, Target::None),
    },
    Row {
        name: "batches-slow",
        label: "JavaScript, slow service, batches of 50",
        test: versus(JS_LARGE_BATCHES, JS_FETCH, SLOW, Target::PercentOfPossible(90.0)),
    },
    Row {
        name: "batches-pgmq",
        label: "JavaScript, PostgreSQL, batches of 10",
        test: versus(JS_BATCHES, JS_FETCH, PGMQ, Target::Ratio(1.0)),
    },
    Row {
        name: "batches-rabbitmq",
        label: "JavaScript, RabbitMQ, batches of 10",
        test: versus(JS_BATCHES, JS_FETCH, RABBITMQ, Target::Ratio(1.0)),
    },
    Row {
        name: "batches-kafka",
        label: "JavaScript, Kafka, batches of 10",
        test: versus(JS_BATCHES, JS_FETCH, KAFKA, Target::Ratio(1.15)),
    },
    Row {
        name: "batches-redis-streams",
        label: "JavaScript, Redis Streams, batches of 10",
        test: versus(JS_BATCHES, JS_FETCH, REDIS_STREAMS, Target::Ratio(1.0)),
    },
    Row {
        name: "rust-kafka",
        label: "Rust, Kafka, no timeout, against Node",
        test: versus(RUST_FETCH, JS_PLAIN, KAFKA, Target::None),
    },
    Row {
        name: "python-google",
        label: "a Cloud Run function with three Google clients, against plain Python",
        test: Test::Google,
    },
    Row { name: "delay-sqs", label: "delay on SQS", test: Test::Delay(Broker::Sqs) },
    Row { name: "delay-pgmq", label: "delay on PostgreSQL", test: Test::Delay(Broker::Pgmq) },
    Row { name: "delay-rabbitmq", label: "delay on RabbitMQ", test: Test::Delay(Broker::Rabbitmq) },
    Row { name: "delay-kafka", label: "delay on Kafka", test: Test::Delay(Broker::Kafka) },
    Row { name: "delay-redis", label: "delay on Redis", test: Test::Delay(Broker::Redis) },
    Row { name: "new-host", label: "ten Python handlers", test: Test::NewHost },
    Row { name: "tenants", label: "memory for 50 tenants with JavaScript", test: Test::Tenants },
    Row {
        name: "js-isolation",
        label: "the everyday job in JavaScript",
        test: with_and_without_isolation(JS_FETCH),
    },
    Row {
        name: "python-isolation",
        label: "the everyday job in Python",
        test: with_and_without_isolation(PYTHON_FETCH),
    },
    Row { name: "embedded", label: "an empty Rust handler", test: Test::Embedded },
    Row { name: "first-message", label: "a tenant's first message", test: Test::FirstMessage },
    Row {
        name: "backlog-embedded",
        label: "embedded, on disk, hot key and 10 others",
        test: Test::Backlog(Kind::Embedded),
    },
    Row {
        name: "backlog-pgmq",
        label: "PostgreSQL, ordered, hot key and 10 others",
        test: Test::Backlog(Kind::Pgmq),
    },
    Row {
        name: "backlog-rabbitmq",
        label: "RabbitMQ, quorum queue without keys",
        test: Test::Backlog(Kind::Rabbitmq),
    },
    Row {
        name: "backlog-kafka",
        label: "Kafka, 100 partitions, hot key and 1,000 others",
        test: Test::Backlog(Kind::Kafka),
    },
    Row {
        name: "backlog-redis",
        label: "Redis, a tenth of the messages deferred",
        test: Test::Backlog(Kind::Redis),
    },
];

/// The rows with these names or in these groups. `None` if there is no name, or one is unknown.
pub(crate) fn select(names: &[String]) -> Option<Vec<&'static Row>> {
    let matches = |row: &Row, name: &String| {
        name == row.name || row.groups().iter().any(|group| name == group)
    };
    let are_known = names.iter().all(|name| ROWS.iter().any(|row| matches(row, name)));

    let rows = ROWS.iter().filter(|row| names.iter().any(|name| matches(row, name)));
    (are_known && !names.is_empty()).then(|| rows.collect())
}

/// Divides the rows' contestants into *heats*. All members of a heat run at the same time, and take
/// turns at getting messages. Heats are kept small, because the waiting members poll the broker and
/// so add load. Rows share a heat only if they share a contestant.
pub(crate) fn heats(rows: &[&Row], has_baseline: bool) -> Vec<Vec<Entrant>> {
    let mut heats: Vec<Vec<Entrant>> = Vec::new();
    for row in rows {
        let entrants = row.entrants();
        let related = heats.extract_if(.., |heat| heat.iter().any(|it| entrants.contains(it)));
        let mut heat: Vec<_> = related.flatten().collect();
        for entrant in entrants {
            if heat.contains(&entrant) {
                continue;
            }
            if has_baseline {
                heat.extend(entrant.baseline());
            }
            heat.push(entrant);
        }
        if !heat.is_empty() {
            heats.push(heat);
        }
    }
    heats
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn rows_that_share_a_contestant_share_its_turns() {
        let sizes = |names: &str, has_baseline| {
            let rows = select(&Vec::from_iter(names.split(' ').map(str::to_owned))).unwrap();
            Vec::from_iter(heats(&rows, has_baseline).iter().map(Vec::len))
        };
        assert_eq!(sizes("js js-plain delay", false), [2, 2]);
        assert_eq!(sizes("js js-plain cost-timeout", false), [4]);
        assert_eq!(sizes("js js-plain cost-timeout js-kafka", true), [6, 3]);
    }
}
