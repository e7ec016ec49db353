//! What is compared with what, and the targets.

use std::fmt;

use pumphouse_test_brokers::Kafka;

use crate::backlog::Kind;

/// A project in the folder `handlers`.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) struct Handler {
    pub(crate) folder: &'static str,
    pub(crate) is_python: bool,
    client: &'static str,
}

pub(crate) const JS_FETCH: Handler =
    Handler { folder: "js-fetch", is_python: false, client: "`fetch`" };
const JS_S3: Handler = Handler { folder: "js-s3", is_python: false, client: "AWS SDK" };
const PYTHON_FETCH: Handler =
    Handler { folder: "python-fetch", is_python: true, client: "our `fetch`" };
const PYTHON_REQUESTS: Handler =
    Handler { folder: "python-requests", is_python: true, client: "`requests`" };
pub(crate) const PYTHON_S3: Handler =
    Handler { folder: "python-s3", is_python: true, client: "boto3" };

/// What calls the handler.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Runner {
    Pumphouse,
    /// Pumphouse with `host.isolation = "none"`.
    WithoutIsolation,
    /// The program in the folder `workers` for the handler's language.
    Worker,
    /// The same for Kafka, with one call at a time for each partition.
    OrderedWorker,
}

impl Runner {
    pub(crate) fn is_worker(self) -> bool {
        matches!(self, Self::Worker | Self::OrderedWorker)
    }
}

/// Where the orders come from. Each broker has a script in the folder `servers`.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Broker {
    Sqs,
    Pgmq,
    Rabbitmq,
    Kafka,
}

impl Broker {
    /// Its key in the configuration, and the name of its script.
    pub(crate) fn key(self) -> &'static str {
        match self {
            Self::Sqs => "sqs",
            Self::Pgmq => "pgmq",
            Self::Rabbitmq => "rabbitmq",
            Self::Kafka => "kafka",
        }
    }

    /// Its section's keys. The variable `BROKER_URL` has its endpoint too.
    pub(crate) fn section(self, endpoint: &str) -> String {
        match self {
            Self::Sqs => format!("endpoint = {endpoint:?}"),
            Self::Pgmq => r#"url.env = "BROKER_URL""#.to_owned(),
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
            other => format!("{{ {}.queue = {queue:?} }}", other.key()),
        }
    }

    /// The folder of its worker for Node, in `workers`.
    pub(crate) fn node_worker(self) -> &'static str {
        if self == Self::Sqs { "node" } else { self.key() }
    }
}

/// Where the messages come from, how slow the service is, and how many messages may be in flight.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) struct Load {
    pub(crate) broker: Broker,
    pub(crate) delay_millis: u32,
    pub(crate) concurrency: u32,
}

pub(crate) const FAST: Load = Load { broker: Broker::Sqs, delay_millis: 20, concurrency: 50 };
const SLOW: Load = Load { delay_millis: 500, concurrency: 400, ..FAST };
const KAFKA: Load = Load { broker: Broker::Kafka, ..FAST };

impl Load {
    /// The messages per second if nothing but the service took time.
    pub(crate) fn possible_rate(self) -> f64 {
        f64::from(self.concurrency) * 1_000.0 / f64::from(self.delay_millis)
    }
}

/// Describes a contestant.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) struct Entrant {
    pub(crate) runner: Runner,
    pub(crate) handler: Handler,
    pub(crate) load: Load,
}

impl fmt::Display for Entrant {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let runner = match (self.runner, self.handler.is_python) {
            (Runner::Pumphouse, false) => "Pumphouse, JavaScript",
            (Runner::Pumphouse, true) => "Pumphouse, Python",
            (Runner::WithoutIsolation, false) => "without isolation, JavaScript",
            (Runner::WithoutIsolation, true) => "without isolation, Python",
            (Runner::Worker, false) => "Node worker",
            (Runner::Worker, true) => "Python worker",
            (Runner::OrderedWorker, _) => "Node worker that keeps order",
        };
        write!(f, "{runner}, {}, {} ms", self.handler.client, self.load.delay_millis)?;
        match self.load.broker {
            Broker::Sqs => Ok(()),
            other => write!(f, ", {}", other.key()),
        }
    }
}

#[derive(Debug, Clone, Copy)]
pub(crate) enum Target {
    None,
    /// Minimum ratio of the messages per second.
    Ratio(f64),
    /// The same, with less processor time for each message than the worker.
    RatioWithLessCpu(f64),
    /// Minimum percentage of the possible messages per second.
    PercentOfPossible(f64),
}

#[derive(Debug, Clone, Copy)]
pub(crate) enum Test {
    Throughput { ours: Entrant, theirs: Entrant, target: Target },
    Starting,
    Tenants,
    Embedded,
    FirstMessage,
    Backlog(Kind),
}

/// A row of the table of results.
#[derive(Debug)]
pub(crate) struct Row {
    /// Selects it on the command line.
    pub(crate) name: &'static str,
    /// Its first cell.
    pub(crate) label: &'static str,
    pub(crate) test: Test,
}

impl Row {
    pub(crate) fn groups(&self) -> &'static [&'static str] {
        match self.test {
            Test::Throughput { theirs, .. } if theirs.runner.is_worker() => &["everyday"],
            Test::Throughput { .. } | Test::Embedded | Test::FirstMessage => &["isolation"],
            Test::Backlog(_) => &["backlog"],
            Test::Starting => &["everyday-long"],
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

pub(crate) static ROWS: [Row; 21] = [
    Row {
        name: "js",
        label: "JavaScript with `fetch`",
        test: versus(JS_FETCH, JS_FETCH, FAST, Target::RatioWithLessCpu(1.2)),
    },
    Row {
        name: "python-fetch",
        label: "Python with our `fetch`",
        test: versus(PYTHON_FETCH, PYTHON_REQUESTS, FAST, Target::Ratio(2.0)),
    },
    Row {
        name: "python-requests",
        label: "Python with `requests`",
        test: versus(PYTHON_REQUESTS, PYTHON_REQUESTS, FAST, Target::Ratio(1.0)),
    },
    Row {
        name: "js-slow",
        label: "JavaScript with `fetch`, slow service",
        test: versus(JS_FETCH, JS_FETCH, SLOW, Target::PercentOfPossible(90.0)),
    },
    Row {
        name: "python-slow",
        label: "Python with our `fetch`, slow service",
        test: versus(PYTHON_FETCH, PYTHON_REQUESTS, SLOW, Target::PercentOfPossible(90.0)),
    },
    Row {
        name: "js-sdk",
        label: "JavaScript with the AWS SDK",
        test: versus(JS_S3, JS_S3, FAST, Target::None),
    },
    Row {
        name: "python-sdk",
        label: "Python with boto3",
        test: versus(PYTHON_S3, PYTHON_S3, FAST, Target::None),
    },
    Row {
        name: "js-pgmq",
        label: "JavaScript with `fetch`, from PostgreSQL",
        test: versus(JS_FETCH, JS_FETCH, Load { broker: Broker::Pgmq, ..FAST }, Target::Ratio(1.0)),
    },
    Row {
        name: "js-rabbitmq",
        label: "JavaScript with `fetch`, from RabbitMQ",
        test: versus(
            JS_FETCH,
            JS_FETCH,
            Load { broker: Broker::Rabbitmq, ..FAST },
            Target::Ratio(1.0),
        ),
    },
    Row {
        name: "js-kafka-ordered",
        label: "JavaScript with `fetch`, from Kafka, against a worker that keeps order",
        test: Test::Throughput {
            ours: Entrant { runner: Runner::Pumphouse, handler: JS_FETCH, load: KAFKA },
            theirs: Entrant { runner: Runner::OrderedWorker, handler: JS_FETCH, load: KAFKA },
            target: Target::Ratio(5.0),
        },
    },
    Row {
        name: "js-kafka",
        label: "JavaScript with `fetch`, from Kafka, against a worker without order",
        test: versus(JS_FETCH, JS_FETCH, KAFKA, Target::Ratio(1.0)),
    },
    Row {
        name: "starting",
        label: "Python with boto3 for five minutes: CPU for starting instances",
        test: Test::Starting,
    },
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

/// The contestants whose throughput these rows need, each once.
pub(crate) fn entrants(rows: &[&Row]) -> Vec<Entrant> {
    let mut entrants = Vec::new();
    for row in rows {
        let Test::Throughput { ours, theirs, .. } = row.test else { continue };
        for entrant in [ours, theirs] {
            if !entrants.contains(&entrant) {
                entrants.push(entrant);
            }
        }
    }
    entrants
}
