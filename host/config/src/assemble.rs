//! Converts the file's tables to a [`Config`].

use std::path::Path;

use crate::changes::places;
use crate::diagnostic::Code;
use crate::place;
use crate::report::{At, Note};
use crate::section::Section;
use crate::subscription;
use crate::tenants;
use crate::types::{Access, Config, Embedded, Host, Log, Pubsub, Rocketmq, Sqs, Subscription, Tls};
use crate::values;
use crate::words::{LogFormat, LogLevel, Provision, Store};

/// The configuration, as far as it can be read. It's used only if there were no errors.
pub(crate) fn assemble(root: &Section<'_>, directory: &Path) -> Config {
    let (tenants, handlers) = tenants::read(&root.below("tenants"), directory);
    let subscriptions = subscription::read(&root.below("subscriptions"));
    // Read the sections of unused brokers too, so that all errors are reported. RocketMQ's is an exception, because it
    // has a required key.
    let uses =
        |transport| root.has(transport) || subscriptions.iter().any(|one| on(one, transport));
    let (sqs, pubsub) = (sqs(&root.below("sqs")), pubsub(&root.below("pubsub")));
    let mut config = Config {
        host: host(&root.below("host"), directory),
        embedded: Embedded {
            store: root.below("embedded").word("store").unwrap_or(Store::Durable),
        },
        sqs: uses("sqs").then_some(sqs),
        pubsub: uses("pubsub").then_some(pubsub),
        rocketmq: uses("rocketmq").then(|| rocketmq(&root.below("rocketmq"), directory)),
        tenants,
        handlers,
        subscriptions,
    };
    config.find_dead_letter_readers();
    config
}

fn on(one: &Subscription, transport: &str) -> bool {
    places(one).any(|place| place.transport() == transport)
}

fn host(section: &Section<'_>, directory: &Path) -> Host {
    let log = section.below("log");
    Host {
        state: directory.join(section.path_value("state").unwrap_or_default()),
        admin_listen: section.below("admin").listen("listen"),
        shutdown_timeout: section.duration("shutdown_timeout").unwrap_or_default(),
        log: Log {
            format: log.word("format").unwrap_or(LogFormat::Auto),
            level: log.word("level").unwrap_or(LogLevel::Info),
        },
        max_instances: section.count("max_instances").unwrap_or_default(),
        http_ca_file: section.below("http").path_value("ca_file").map(|path| directory.join(path)),
    }
}

fn sqs(section: &Section<'_>) -> Sqs {
    Sqs {
        region: section.text("region"),
        endpoint: section.url("endpoint"),
        provision: section.word("provision").unwrap_or(Provision::Validate),
    }
}

fn pubsub(section: &Section<'_>) -> Pubsub {
    Pubsub {
        project: section.read("project", place::project),
        endpoint: section.url("endpoint"),
        provision: section.word("provision").unwrap_or(Provision::Validate),
    }
}

fn rocketmq(section: &Section<'_>, directory: &Path) -> Rocketmq {
    Rocketmq {
        name_servers: section.read("name_servers", place::name_servers).unwrap_or_default(),
        namespace: section.read("namespace", place::namespace),
        access: access(section, directory),
        tls: tls(&section.below("tls"), directory),
        provision: section.word("provision").unwrap_or(Provision::Validate),
    }
}

fn access(section: &Section<'_>, directory: &Path) -> Option<Access> {
    together(section, ["access_key", "secret_key"]);
    let key = section.read("access_key", values::setting);
    let secret = section.secret("secret_key").map(|secret| secret.relative_to(directory));
    Some(Access { key: key?.relative_to(directory), secret: secret? })
}

fn tls(section: &Section<'_>, directory: &Path) -> Option<Tls> {
    if !section.is_present() {
        return None;
    }
    together(section, ["cert_file", "key_file"]);
    let path = |name| section.path_value(name).map(|path| directory.join(path));
    Some(Tls { ca_file: path("ca_file"), cert_file: path("cert_file"), key_file: path("key_file") })
}

/// Reports one of two keys that is missing although the other is set.
fn together(section: &Section<'_>, names: [&str; 2]) {
    for (missing, other) in [(names[0], names[1]), (names[1], names[0])] {
        if section.has(other) && !section.has(missing) {
            let message = format!("`{missing}` is missing: `{other}` needs it");
            section.error(missing, At::Key, Note::new(Code::Missing, message));
        }
    }
}
