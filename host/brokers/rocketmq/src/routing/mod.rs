//! Finds the brokers of a topic through the name server, and avoids those that have failed.
//!
//! Sources and sinks cache routes differently. A source ([`read`]) keeps a route that the name
//! server has lost, because it still has to acknowledge or release the messages that it has
//! received. A sink ([`write`](mod@write)) reports a deleted topic immediately (C-13).

mod failed;
pub(crate) mod read;
pub(crate) mod write;

use std::time::Duration;

/// Maximum age of a route before the name server is asked again.
const MAX_ROUTE_AGE: Duration = Duration::from_secs(30);

/// How soon the name server is asked again after a failure.
const RETRY_DELAY: Duration = Duration::from_secs(5);

/// How long a call waits for a new route if it has an old one.
const REFRESH_TIMEOUT: Duration = Duration::from_secs(2);

/// The id of a master broker. Replicas have higher ids.
pub(crate) const MASTER_ID: u64 = 0;
