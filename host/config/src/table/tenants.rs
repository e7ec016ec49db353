//! The keys of tenants and their handlers.

use super::{GIB, HOUR, KIB, SHARE, key};
use crate::keys::Given::{Absent, Default as Is, Required};
use crate::keys::{Key, Kind};

const MEMORY: Kind = Kind::Size { min: 64 * KIB, max: 4 * GIB };
const TIME: Kind = Kind::Duration { min: 1, max: 12 * HOUR };

pub(super) const KEYS: &[Key] = &[
    key("tenants.<tenant>.limits.memory", MEMORY, Is("\"64MiB\""), "Maximum memory of one call."),
    key(
        "tenants.<tenant>.limits.cpu",
        TIME,
        Absent("the deadline"),
        "Maximum processor time of one call. Time spent waiting doesn't count.",
    ),
    key(
        "tenants.<tenant>.limits.deadline",
        TIME,
        Is("\"30s\""),
        "Maximum duration of one call. The lease of a message follows from it.",
    ),
    key(
        "tenants.<tenant>.limits.concurrency",
        SHARE,
        Absent("a quarter of `host.max_instances`"),
        "Maximum number of concurrent calls, for all handlers of the tenant together.",
    ),
    key(
        "tenants.<tenant>.limits.weight",
        SHARE,
        Is("100"),
        "Share of the processors when they are busy, relative to the other tenants' weights.",
    ),
    key(
        "tenants.<tenant>.limits.max_running",
        SHARE,
        Is("4"),
        "Maximum number of calls that use a processor at the same time. Others wait for their turn.",
    ),
    key(
        "tenants.<tenant>.limits.log_rate",
        Kind::Size { min: KIB, max: GIB },
        Is("\"256KiB\""),
        "Maximum log output per second, for all handlers of the tenant together, averaged over 30 seconds. A line counts as its text and 400 bytes. Lines above the limit are dropped and counted.",
    ),
    key(
        "tenants.<tenant>.limits.messages_rate",
        Kind::Integer { min: 1, max: 1_000_000 },
        Absent("no limit"),
        "Maximum number of messages received per second, for all subscriptions of the tenant together. The others stay at the broker.",
    ),
    key(
        "tenants.<tenant>.handlers.<handler>.component",
        Kind::Path,
        Required,
        "The handler's component file. When it changes, the new version takes over.",
    ),
    key(
        "tenants.<tenant>.handlers.<handler>.reuse_instances",
        Kind::Flag,
        Absent("`true` if the component includes an interpreter"),
        "Whether an instance handles many messages. Otherwise, each message gets a fresh one.",
    ),
    key(
        "tenants.<tenant>.handlers.<handler>.limits.memory",
        MEMORY,
        Absent("the tenant's"),
        "Maximum memory of one call of this handler.",
    ),
    key(
        "tenants.<tenant>.handlers.<handler>.limits.cpu",
        TIME,
        Absent("the tenant's"),
        "Maximum processor time of one call of this handler.",
    ),
    key(
        "tenants.<tenant>.handlers.<handler>.limits.deadline",
        TIME,
        Absent("the tenant's"),
        "Maximum duration of one call of this handler.",
    ),
    key(
        "tenants.<tenant>.handlers.<handler>.limits.concurrency",
        SHARE,
        Absent("the tenant's limit alone"),
        "Maximum number of concurrent calls of this handler, within the tenant's limit.",
    ),
    key(
        "tenants.<tenant>.handlers.<handler>.grants.logging",
        Kind::Flag,
        Is("false"),
        "Whether the handler may log.",
    ),
    key(
        "tenants.<tenant>.handlers.<handler>.grants.config.<setting>",
        Kind::Setting,
        Absent("not granted"),
        "A setting that the handler can read by this name.",
    ),
    key(
        "tenants.<tenant>.handlers.<handler>.grants.secrets.<secret>",
        Kind::Secret,
        Absent("not granted"),
        "A secret that the handler can read by this name. Pumphouse never shows its value.",
    ),
    key(
        "tenants.<tenant>.handlers.<handler>.grants.http[].host",
        Kind::HttpEndpoint,
        Required,
        "A host that the handler may call, such as `api.example.com`, `*.example.com` or `http://internal:8080`. Without a scheme it is `https`.",
    ),
    key(
        "tenants.<tenant>.handlers.<handler>.grants.http[].methods",
        Kind::Methods,
        Is("[\"GET\", \"HEAD\"]"),
        "The allowed methods.",
    ),
    key(
        "tenants.<tenant>.handlers.<handler>.grants.http[].private",
        Kind::Flag,
        Is("false"),
        "Whether the host may have a private, link-local or loopback address.",
    ),
];
