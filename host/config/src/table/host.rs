//! The keys of the host and the brokers.

use super::{HOUR, PROVISION, SECOND, key};
use crate::keys::Given::{Absent, Default as Is, Required};
use crate::keys::{Key, Kind};
use crate::words::{LogFormat, LogLevel, Store};

pub(super) const KEYS: &[Key] = &[
    key(
        "host.state",
        Kind::Path,
        Is("\"state\""),
        "Directory of the embedded broker, the state store and the compiled handlers. Only one host can use it at a time.",
    ),
    key(
        "host.admin.listen",
        Kind::Listen,
        Is("\"127.0.0.1:9180\""),
        "Address for health checks, metrics and the commands. There is no authentication. Keep it on loopback or behind an authenticating proxy.",
    ),
    key(
        "host.shutdown_timeout",
        Kind::Duration { min: SECOND, max: HOUR },
        Is("\"30s\""),
        "How long running handlers may finish after SIGTERM. Keep it a few seconds shorter than the time after which your supervisor kills the process.",
    ),
    key(
        "host.log.format",
        Kind::Word(LogFormat::WORDS),
        Is("\"auto\""),
        "Log format. `auto` is text on a terminal and JSON elsewhere.",
    ),
    key(
        "host.log.level",
        Kind::Word(LogLevel::WORDS),
        Is("\"info\""),
        "Lowest severity that is logged. Libraries log at `info` or above; set `RUST_LOG` to see more of them.",
    ),
    key(
        "host.max_instances",
        Kind::Integer { min: 1, max: 10_000 },
        Is("512"),
        "Maximum number of handler instances, for all tenants together. Calls above it wait. Handlers that include an interpreter, such as Python, share an eighth of this number.",
    ),
    key(
        "host.http.ca_file",
        Kind::Path,
        Absent("none"),
        "PEM file with more certificate authorities for the handlers' outgoing HTTP. The system's own are always trusted.",
    ),
    key(
        "embedded.store",
        Kind::Word(Store::WORDS),
        Is("\"durable\""),
        "Whether the embedded broker keeps its messages on disk or only in memory.",
    ),
    key(
        "sqs.region",
        Kind::Text,
        Absent("as the AWS SDK finds it"),
        "Region of queues and topics that are given by name.",
    ),
    key("sqs.endpoint", Kind::Url, Absent("as the AWS SDK finds it"), "Endpoint of SQS and SNS."),
    key(
        "sqs.provision",
        PROVISION,
        Is("\"validate\""),
        "What to do about queues, topics and redrive policies at the start.",
    ),
    key(
        "pubsub.project",
        Kind::Project,
        Absent("as Google's tools find it"),
        "Project of topics and subscriptions that are given by id.",
    ),
    key(
        "pubsub.endpoint",
        Kind::Url,
        Absent("`PUBSUB_EMULATOR_HOST`, else Google's"),
        "Endpoint of Pub/Sub. `http://` means an emulator: no encryption and no credentials.",
    ),
    key(
        "pubsub.provision",
        PROVISION,
        Is("\"validate\""),
        "What to do about topics, subscriptions and dead-letter policies at the start.",
    ),
    key(
        "rocketmq.name_servers",
        Kind::NameServers,
        Required,
        "Addresses of the name servers. The host tries them in this order.",
    ),
    key(
        "rocketmq.namespace",
        Kind::RocketmqNamespace,
        Absent("none"),
        "Namespace of all topics and consumer groups. The broker knows them as `NAMESPACE%NAME`.",
    ),
    key(
        "rocketmq.access_key",
        Kind::Setting,
        Absent("requests aren't signed"),
        "Access key for signing requests. Needs `rocketmq.secret_key`.",
    ),
    key(
        "rocketmq.secret_key",
        Kind::Secret,
        Absent("requests aren't signed"),
        "Secret key for signing requests. It is never sent.",
    ),
    key(
        "rocketmq.tls.ca_file",
        Kind::Path,
        Absent("the system's certificates"),
        "PEM file with the certificate authorities to trust. `tls = {}` switches TLS on without it.",
    ),
    key(
        "rocketmq.tls.cert_file",
        Kind::Path,
        Absent("none"),
        "PEM file with the host's client certificate. Needs `rocketmq.tls.key_file`.",
    ),
    key(
        "rocketmq.tls.key_file",
        Kind::Path,
        Absent("none"),
        "PEM file with the private key of that certificate.",
    ),
    key(
        "rocketmq.provision",
        PROVISION,
        Is("\"validate\""),
        "What to do about topics and consumer groups at the start.",
    ),
];
