//! Controls the broker that delivers the orders, and the service to which handlers send the orders'
//! sums. Each is driven by a Node script in the folder `servers`.

use std::any::Any;
use std::ffi::OsStr;
use std::fs::File;
use std::io::{BufRead, BufReader, Write};
use std::process::{ChildStdin, ChildStdout, Command, Stdio};

use anyhow::{Context, Result};
use pumphouse_test_brokers::{Kafka, Postgres, RabbitMq, Redis};
use serde_json::{Value, json};
use tokio::runtime::Runtime;

use crate::process::Process;
use crate::rows::{Broker, JS_REDIS, Load, Service};
use crate::setup::{Setup, sources};

const MAX_BATCH: u32 = 1_000;

/// What the service has seen since the last reset.
#[derive(Debug, Clone, Copy)]
pub(crate) struct Counts {
    /// The service's clock.
    pub(crate) seconds: f64,
    /// The number of answered requests. An open request counts by the fraction of its delay that
    /// has passed.
    pub(crate) progress: f64,
    /// The number of distinct orders that have arrived with the right sum.
    pub(crate) orders: f64,
    pub(crate) invalid: f64,
    pub(crate) connections: f64,
    /// Maximum number of concurrent requests.
    pub(crate) max_open: f64,
}

pub(crate) struct Servers {
    kind: Broker,
    broker: Server,
    service: Server,
    /// The Redis server, while handlers write to it instead of the HTTPS service.
    redis: Option<Redis>,
    queues: usize,
    /// The orders that were sent since the last reset.
    sent: u32,
}

impl Servers {
    pub(crate) fn start(setup: &Setup) -> Result<Self> {
        Ok(Self {
            kind: Broker::Sqs,
            broker: start_broker(setup, Broker::Sqs)?,
            service: start_https_service(setup)?,
            redis: None,
            queues: 0,
            sent: 0,
        })
    }

    /// Replaces the broker or the service, if the load needs another. An old broker's queues are
    /// lost.
    pub(crate) fn prepare(&mut self, setup: &Setup, load: Load) -> Result<()> {
        if load.broker != self.kind {
            (self.kind, self.broker) = (load.broker, start_broker(setup, load.broker)?);
        }

        match load.service {
            Service::Https if self.redis.is_some() => {
                self.service = start_https_service(setup)?;
                self.redis = None;
            }
            Service::Redis if self.redis.is_none() => {
                let redis = Runtime::new()?.block_on(Redis::start())?;
                let url = format!("redis://127.0.0.1:{}", redis.service.port());
                // The script imports ioredis from the handler's packages.
                let client = setup.node_project(JS_REDIS)?;
                self.service = Server::start(setup, "redis", &[client.as_os_str(), url.as_ref()])?;
                self.redis = Some(redis);
            }
            Service::Https | Service::Redis => {}
        }
        Ok(())
    }

    pub(crate) fn broker_endpoint(&self) -> &str {
        &self.broker.endpoint
    }

    pub(crate) fn service_endpoint(&self) -> &str {
        &self.service.endpoint
    }

    pub(crate) fn broker_cpu_seconds(&self) -> Result<f64> {
        match &self.broker.backend {
            Some(backend) => {
                pumphouse_e2e::cpu_seconds(backend.process).context("the broker has ended")
            }
            None => self.broker.process.cpu_seconds(),
        }
    }

    /// Returns the name of a new queue.
    pub(crate) fn create_queue(&mut self) -> Result<String> {
        self.queues += 1;
        let name = format!("orders-{}", self.queues);
        self.broker.call("create", json!(name))?;
        Ok(name)
    }

    /// Empties all queues, sets all counts to zero, and sets the service's delay.
    pub(crate) fn reset(&mut self, load: Load) -> Result<()> {
        self.sent = 0;
        self.broker.call("reset", Value::Null)?;
        self.service.call("reset", json!([load.delay_millis, load.delay_varies])).map(drop)
    }

    /// Sends orders. Returns when it began, in milliseconds on the clock of [`Self::arrivals`].
    pub(crate) fn send(&mut self, queue: &str, count: u32) -> Result<f64> {
        self.sent += count;
        Ok(serde_json::from_value(self.broker.call("send", json!([queue, count]))?)?)
    }

    /// When each order reached the service, in the order of sending.
    pub(crate) fn arrivals(&mut self) -> Result<Vec<f64>> {
        Ok(serde_json::from_value(self.service.call("arrivals", Value::Null)?)?)
    }

    /// The orders that haven't reached the service yet.
    pub(crate) fn backlog(&mut self) -> Result<u32> {
        let arrived = self.counts()?.orders as u32;
        Ok(self.sent.saturating_sub(arrived))
    }

    /// Sends as many orders as it takes to bring the backlog up to `backlog`.
    pub(crate) fn fill(&mut self, queue: &str, backlog: u32) -> Result<()> {
        let mut missing = backlog.saturating_sub(self.backlog()?);
        while missing > 0 {
            let count = missing.min(MAX_BATCH);
            self.send(queue, count)?;
            missing -= count;
        }
        Ok(())
    }

    /// Removes all waiting messages. Returns how many messages the consumer has deleted since the
    /// last reset, or `None` while some are still in flight.
    pub(crate) fn drain(&mut self) -> Result<Option<f64>> {
        Ok(self.broker.call("drain", Value::Null)?.as_f64())
    }

    pub(crate) fn counts(&mut self) -> Result<Counts> {
        let counts = self.service.call("counts", Value::Null)?;
        let number = |name: &str| {
            counts
                .get(name)
                .and_then(Value::as_f64)
                .with_context(|| format!("no {name} in {counts}"))
        };
        Ok(Counts {
            seconds: number("seconds")?,
            progress: number("progress")?,
            orders: number("orders")?,
            invalid: number("invalid")?,
            connections: number("connections")?,
            max_open: number("maxOpen")?,
        })
    }

    /// An error with the end of the service's log.
    pub(crate) fn service_error(&self, problem: &str) -> anyhow::Error {
        self.service.process.error(problem)
    }
}

pub(crate) fn start_https_service(setup: &Setup) -> Result<Server> {
    let files = [&setup.certificate.certificate, &setup.certificate.key].map(OsStr::new);
    Server::start(setup, "service", &files)
}

fn start_broker(setup: &Setup, kind: Broker) -> Result<Server> {
    let (addresses, backend) = match kind {
        Broker::Sqs => return Server::start(setup, kind.key(), &[setup.fauxqs.as_os_str()]),
        Broker::Pgmq => Runtime::new()?.block_on(start_postgres())?,
        Broker::Rabbitmq => Runtime::new()?.block_on(start_rabbitmq())?,
        Broker::Kafka => Runtime::new()?.block_on(start_kafka())?,
        Broker::Redis => Runtime::new()?.block_on(start_redis())?,
    };

    // The script imports the broker's client library from the Node worker's packages.
    let worker = setup.node_worker(kind)?;
    let arguments = [worker.as_os_str()].into_iter().chain(addresses.iter().map(OsStr::new));
    let script = Server::start(setup, kind.script(), &Vec::from_iter(arguments))?;
    Ok(Server { backend: Some(backend), ..script })
}

/// Returns the URL of a database with pgmq, and its server.
async fn start_postgres() -> Result<(Vec<String>, Backend)> {
    let server = Postgres::start_with_fsync().await?;
    let url = server.create_database().await?;
    Postgres::install_pgmq(&url).await?;
    let process = server.process_id().context("PostgreSQL has ended")?;
    Ok((vec![url], Backend { process, _server: Box::new(server) }))
}

/// Returns the address and the control socket of a server, and the server.
async fn start_rabbitmq() -> Result<(Vec<String>, Backend)> {
    let server = RabbitMq::start().await?;
    let process = server.eval("list_to_integer(os:getpid())").await?.parse()?;
    Ok((
        vec![server.address(), server.control_socket().display().to_string()],
        Backend { process, _server: Box::new(server) },
    ))
}

/// Returns the address and the control address of a server, and the server.
async fn start_kafka() -> Result<(Vec<String>, Backend)> {
    let server = Kafka::start().await?;
    let process = server.process_id().context("Kafka has ended")?;
    Ok((
        vec![server.address(), server.control_address()],
        Backend { process, _server: Box::new(server) },
    ))
}

/// Returns the URL of a server with an append-only file, and the server.
async fn start_redis() -> Result<(Vec<String>, Backend)> {
    let server = pumphouse_test_brokers::Service::start_from_broker_folder("redis", &[]).await?;
    let process = server.process_id().context("Redis has ended")?;
    let url = format!("redis://127.0.0.1:{}", server.port());
    Ok((vec![url], Backend { process, _server: Box::new(server) }))
}

/// A broker's server. It stops when dropped.
struct Backend {
    process: u32,
    _server: Box<dyn Any>,
}

/// A script that takes commands on its standard input.
pub(crate) struct Server {
    process: Process,
    input: ChildStdin,
    output: BufReader<ChildStdout>,
    pub(crate) endpoint: String,
    /// The server that the script controls, if that is another process.
    backend: Option<Backend>,
}

impl Server {
    pub(crate) fn start(setup: &Setup, name: &str, arguments: &[&OsStr]) -> Result<Self> {
        let log = setup.log(name);
        let mut command = Command::new(&setup.node);
        command.arg(sources().join(format!("servers/{name}.mjs"))).args(arguments);
        command.stdin(Stdio::piped()).stdout(Stdio::piped()).stderr(File::create(&log)?);
        let mut process = Process::spawn(&mut command, &log)?;

        let input = process.child.stdin.take().context("no pipe to the server")?;
        let output = process.child.stdout.take().context("no pipe from the server")?;
        let mut server = Self {
            process,
            input,
            output: BufReader::new(output),
            endpoint: String::new(),
            backend: None,
        };
        server.endpoint = serde_json::from_value(server.call("endpoint", Value::Null)?)?;
        Ok(server)
    }

    pub(crate) fn call(&mut self, command: &str, argument: Value) -> Result<Value> {
        let request = format!("{}\n", Value::from(vec![command.into(), argument]));
        let mut line = String::new();
        let written = self.input.write_all(request.as_bytes());
        let answer = written.and_then(|()| self.output.read_line(&mut line));

        let answer = answer.ok().and_then(|_| serde_json::from_str(&line).ok());
        answer.ok_or_else(|| self.process.error(&format!("a server didn't answer `{command}`")))
    }
}
