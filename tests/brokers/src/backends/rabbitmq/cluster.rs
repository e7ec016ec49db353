//! Starts a cluster of RabbitMQ nodes for tests of failover. The nodes replicate their quorum
//! queues.

use std::fs;
use std::hash::{BuildHasher, RandomState};
use std::os::unix::fs::PermissionsExt;
use std::str::FromStr;

use rustix::process::{Signal, kill_process};
use tokio::time::{Instant, sleep};

use super::{PortMapper, RabbitMq, START_POLL, START_TIMEOUT, node_name, write};
use crate::Error;
use crate::port::Port;
use crate::process::Process;

/// The file with the secret that the nodes share.
const COOKIE: &str = ".erlang.cookie";

/// Running nodes with the management plugin, numbered from 0. Killed when dropped.
///
/// The methods fail if no node answers within three minutes.
#[derive(Debug)]
pub struct RabbitMqCluster {
    nodes: Vec<RabbitMq>,
}

impl RabbitMqCluster {
    /// Starts this many nodes, and returns when all have joined.
    pub async fn start(size: usize) -> Result<Self, Error> {
        // On a busy machine, a node must wait longer for the others than it does by default.
        let mut settings = "cluster_formation.discovery_retry_limit = 180\n".to_owned();
        for number in 0..size {
            let name = node_name(number);
            settings += &format!("cluster_formation.classic_config.nodes.{number} = {name}\n");
        }

        let (mapper, mut nodes) = (PortMapper::start().await?, Vec::new());
        for number in 0..size {
            let management_port = Some(Port::reserve()?);
            nodes.push(RabbitMq::prepare(number, &mapper, management_port, &settings).await?);
        }
        share_cookie(&nodes)?;

        let mut cluster = Self { nodes };
        cluster.restart().await?;
        Ok(cluster)
    }

    /// All nodes, including those that are down.
    #[must_use]
    pub fn nodes(&self) -> &[RabbitMq] {
        &self.nodes
    }

    /// The first node that is running.
    pub fn running_node(&self) -> Result<&RabbitMq, Error> {
        self.nodes.iter().find(|node| node.process.is_some()).ok_or_else(no_such_node)
    }

    /// The node that leads a quorum queue. Waits for an election.
    pub async fn leader(&self, queue: &str) -> Result<usize, Error> {
        let query = format!("{{ok, _, {{_, Node}}}} = ra:members({}), Node", replica(queue));
        let name: String = self.wait_for_value(&query).await?;
        (0..self.nodes.len()).find(|number| node_name(*number) == name).ok_or_else(no_such_node)
    }

    /// Like [`RabbitMq::depth`]. With several nodes, it must be a quorum queue.
    pub async fn depth(&self, queue: &str) -> Result<u64, Error> {
        if let [node] = self.nodes.as_slice() {
            return node.depth(queue).await;
        }
        // Uses a consistent query, because the local replica may be out of date, as on a former
        // leader.
        let count = "fun rabbit_fifo:query_messages_total/1";
        let query = format!("{{ok, N, _}} = ra:consistent_query({}, {count}), N", replica(queue));
        self.wait_for_value(&query).await
    }

    /// Sends SIGKILL to a node, and returns when it has ended.
    pub async fn kill(&mut self, number: usize) -> Result<(), Error> {
        self.nodes.get_mut(number).ok_or_else(no_such_node)?.kill().await
    }

    /// Shuts a node down as for an upgrade. If `drains` is true, the node first closes its clients'
    /// connections and hands its queues over, as with `rabbitmq-upgrade drain`.
    pub async fn stop(&mut self, number: usize, drains: bool) -> Result<(), Error> {
        let node = self.nodes.get_mut(number).ok_or_else(no_such_node)?;
        if drains {
            node.eval("ok = rabbit_maintenance:drain()").await?;
        }

        // Dropping the process kills it, if it hasn't ended by the deadline.
        let mut process = node.process.take().ok_or_else(no_such_node)?;
        let _ = kill_process(process.id(), Signal::TERM);
        let deadline = Instant::now() + START_TIMEOUT;
        while !process.has_ended() && Instant::now() < deadline {
            sleep(START_POLL).await;
        }
        Ok(())
    }

    /// Starts the nodes that are down, and waits until they have joined.
    pub async fn restart(&mut self) -> Result<(), Error> {
        // Starts all nodes before waiting for any, because they wait for each other.
        let mut starting = Vec::new();
        for node in self.nodes.iter_mut().filter(|node| node.process.is_none()) {
            starting.push((Process::spawn(&node.launch)?, node));
        }
        for (process, node) in starting {
            node.wait_until_running(process).await?;
        }

        let is_complete = format!("{} = length(rabbit_nodes:list_serving())", self.nodes.len());
        self.wait_for_value::<usize>(&is_complete).await.map(drop)
    }

    /// Evaluates Erlang expressions until they succeed.
    async fn wait_for_value<T: FromStr>(&self, expressions: &str) -> Result<T, Error> {
        let (node, deadline) = (self.running_node()?, Instant::now() + START_TIMEOUT);
        let value = loop {
            match node.eval(expressions).await {
                Err(_) if Instant::now() < deadline => sleep(START_POLL).await,
                result => break result?,
            }
        };
        value.parse().map_err(|_| Error::Call { endpoint: node.address(), detail: value })
    }
}

/// Gives all nodes the same Erlang cookie. It is random, because any program that knows it can run
/// code in the nodes.
fn share_cookie(nodes: &[RabbitMq]) -> Result<(), Error> {
    let cookie = format!("{:x}", RandomState::new().hash_one(COOKIE));
    for node in nodes {
        write(node.folder.path(), COOKIE, &cookie)?;
        let path = node.folder.path().join(COOKIE);
        let only_owner = PermissionsExt::from_mode(0o400);
        fs::set_permissions(&path, only_owner).map_err(Error::path("protecting", &path))?;
    }
    Ok(())
}

/// An Erlang expression for a node's replica of a quorum queue.
fn replica(queue: &str) -> String {
    format!("{{'%2F_{queue}', node()}}")
}

fn no_such_node() -> Error {
    Error::Call { endpoint: "the cluster".into(), detail: "no such node is running".into() }
}
