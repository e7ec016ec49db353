//! The servers and programs that some tests need in addition to Rust.

use anyhow::Result;

use self::Installer::{Function, Servers};
use crate::brokers::Broker;
use crate::install;
use crate::run::map_concurrently;
use crate::{browser, languages};

/// Installations mostly wait for downloads, or use only one core.
const CONCURRENT_INSTALLATIONS: usize = 3;

/// Something that may be missing on a contributor's machine.
#[derive(Debug)]
pub(crate) struct Tool {
    pub(crate) name: &'static str,
    /// What to do if `install` fails.
    pub(crate) advice: &'static str,
    install: Installer,
}

/// Finds a tool, or installs it without root.
#[derive(Debug)]
enum Installer {
    /// Installs the servers with these names, through the program in `tests/brokers`.
    Servers(&'static [&'static str]),
    Function(fn() -> Result<()>),
}

impl Tool {
    /// The servers in a broker's folder.
    pub(crate) fn servers_of(broker: &'static Broker) -> Self {
        Self {
            name: format!("the servers for {}", broker.name).leak(),
            advice: "install micromamba, which gets them from conda-forge, and Python 3.10 or later with pip",
            install: Servers(&broker.servers),
        }
    }

    fn install(&self) -> Result<()> {
        match self.install {
            Servers(names) => install::servers(names),
            Function(install) => install(),
        }
    }
}

/// A tool that can't be found or installed.
#[derive(Debug)]
pub(crate) struct Missing {
    pub(crate) tool: &'static Tool,
    pub(crate) cause: String,
}

/// Installs these tools, with programs from the minimal build. Returns those that are missing.
pub(crate) fn install(mut tools: Vec<&'static Tool>) -> Vec<Missing> {
    tools.sort_by_key(|tool| tool.name);
    tools.dedup_by_key(|tool| tool.name);

    let missing = map_concurrently(CONCURRENT_INSTALLATIONS, tools, |tool| {
        println!("preparing {}", tool.name);
        let cause = format!("{:#}", tool.install().err()?);
        println!("can't prepare {}: {cause}", tool.name);
        Some(Missing { tool, cause })
    });
    missing.into_iter().flatten().collect()
}

const PYTHON_ADVICE: &str = "install Python 3.10 or later, with pip and venv";
const JAVA_ADVICE: &str = "install Maven and a JDK 17 or later";

pub(crate) const SQS: Tool = Tool {
    name: "the SQS servers",
    advice: "install npm, Maven and Java 17 or later",
    install: Servers(&["fauxqs", "elasticmq"]),
};

pub(crate) const PUBSUB: Tool = Tool {
    name: "the Pub/Sub emulator",
    advice: "install Java 17 or later, and curl; if the download fails, run \
             `gcloud components install pubsub-emulator`",
    install: Servers(&["pubsub"]),
};

pub(crate) const ROCKETMQ: Tool =
    Tool { name: "RocketMQ", advice: JAVA_ADVICE, install: Servers(&["rocketmq"]) };

pub(crate) const RABBITMQ: Tool = Tool {
    name: "RabbitMQ",
    advice: "install micromamba, which gets RabbitMQ 4 from conda-forge, and Python 3.10 or \
             later, with pip and venv",
    install: Servers(&["rabbitmq"]),
};

pub(crate) const KAFKA: Tool =
    Tool { name: "Kafka", advice: JAVA_ADVICE, install: Servers(&["kafka"]) };

pub(crate) const POSTGRES: Tool = Tool {
    name: "PostgreSQL",
    advice: "install PostgreSQL's server, and put its `initdb` on the search path",
    install: Servers(&["postgres"]),
};

pub(crate) const PGMQ_TOOLS: Tool = Tool {
    name: "PgBouncer and pgmq's client",
    advice: "install PgBouncer, and Python 3.10 or later with pip",
    install: Servers(&["pgbouncer", "pgmq-client"]),
};

pub(crate) const MOTO: Tool =
    Tool { name: "moto", advice: PYTHON_ADVICE, install: Servers(&["moto"]) };

pub(crate) const GOOGLE: Tool =
    Tool { name: "the stand-in for Google", advice: PYTHON_ADVICE, install: Servers(&["google"]) };

pub(crate) const REDIS_AND_SMTP: Tool = Tool {
    name: "Redis and the SMTP server",
    advice: "install micromamba, which gets Redis from conda-forge, and Python 3.10 or later with pip",
    install: Servers(&["redis", "smtp"]),
};

pub(crate) const PROMTOOL: Tool = Tool {
    name: "promtool",
    advice: "put `promtool` from https://prometheus.io/download/ on the search path",
    install: Function(install::promtool),
};

pub(crate) const WAC: Tool = Tool {
    name: "wac",
    advice: "check that cargo can reach its registry",
    install: Function(install::wac),
};

pub(crate) const OPENAPI: Tool = Tool {
    name: "schemathesis and openapi-spec-validator",
    advice: PYTHON_ADVICE,
    install: Function(install::openapi_tools),
};

pub(crate) const BROWSER: Tool = Tool {
    name: "Chromium and Playwright",
    advice: browser::ADVICE,
    install: Function(browser::install),
};

pub(crate) const NAMESPACES: Tool = Tool {
    name: "Linux namespaces",
    advice: "install util-linux, and allow unprivileged user namespaces",
    install: Function(install::check_namespaces),
};

pub(crate) const C: Tool = Tool {
    name: "the handlers in C",
    advice: PYTHON_ADVICE,
    install: Function(|| languages::C.build()),
};

pub(crate) const GO: Tool = Tool {
    name: "the handlers in Go",
    advice: "install Go 1.25 or later",
    install: Function(|| languages::GO.build()),
};

pub(crate) const JAVASCRIPT: Tool = Tool {
    name: "the handlers in JavaScript",
    advice: "install Node.js 20 or later, with npm",
    install: Function(|| languages::JAVASCRIPT.build()),
};

pub(crate) const PYTHON: Tool = Tool {
    name: "the handlers in Python",
    advice: PYTHON_ADVICE,
    install: Function(|| languages::PYTHON.build()),
};
