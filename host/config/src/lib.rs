//! Reads the configuration: one TOML file into validated types. Reports all errors together.
//!
//! [`load`] reads a file, [`parse`] reads a text, and [`check`] also checks the component files. They return a
//! [`Loaded`] configuration with its warnings, or all [`Diagnostics`]. [`KEYS`] lists every key, and a test compares
//! the documentation with it.

mod address;
mod assemble;
mod changes;
mod diagnostic;
mod effective;
mod endpoint;
mod facts;
mod keys;
mod load;
mod native;
mod place;
mod report;
mod review;
mod section;
mod spelling;
mod subscription;
mod syntax;
mod table;
mod tenancy;
mod tenants;
mod terms;
pub mod timing;
mod types;
mod units;
mod values;
mod walk;
mod words;

pub use changes::{Changes, Delta};
pub use diagnostic::{Code, Diagnostic, Diagnostics};
pub use effective::Effective;
pub use endpoint::{HttpEndpoint, HttpEndpointError, HttpScheme};
pub use keys::{Given, KEYS, Key, Kind};
pub use load::{Build, Loaded, TransportFacts, check, load, parse};
pub use place::{
    Place, PubsubPlace, PubsubSource, QueueRef, ResourceRef, RocketmqPlace, RocketmqReader,
    SqsPlace, TopicRef,
};
pub use tenancy::{Grants, HandlerConfig, HttpGrant, Limits, Share, Tenant};
pub use types::{
    Access, Config, Deduplicate, DeduplicationKey, Embedded, Host, Log, Native, Pubsub, Rocketmq,
    Secret, SecretError, Setting, Sqs, Subscription, Tls, UNCOUNTED,
};
pub use units::{Readable, ReadableSize};
pub use words::{
    Envelope, LogFormat, LogLevel, Provision, PubsubMode, Semantics, Store, TopicKind,
};
