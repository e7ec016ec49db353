//! Remembers brokers that failed, and checks whether they are reachable again.

use std::collections::HashMap;
use std::time::Duration;

use cheetah_string::CheetahString;
use tokio::net::TcpStream;
use tokio::time::Instant;

use crate::calls::CallError;

/// How long requests avoid a broker after a failure.
const AVOID_FOR: Duration = Duration::from_secs(5);

/// Timeout for connecting to a broker that failed.
const CONNECT_TIMEOUT: Duration = Duration::from_secs(2);

/// Brokers that have failed and not answered since, and until when requests avoid them.
#[derive(Debug, Default)]
pub(crate) struct FailedBrokers(HashMap<CheetahString, Instant>);

impl FailedBrokers {
    /// Records a failure. Returns true if the broker was working before.
    pub(crate) fn add(&mut self, broker: &CheetahString) -> bool {
        self.0.insert(broker.clone(), Instant::now() + AVOID_FOR).is_none()
    }

    /// Records a response. Returns true if the broker had failed.
    pub(crate) fn remove(&mut self, broker: &CheetahString) -> bool {
        self.0.remove(broker).is_some()
    }

    /// Whether the broker has failed and not answered since.
    pub(crate) fn contains(&self, broker: &CheetahString) -> bool {
        self.0.contains_key(broker)
    }

    /// Whether requests should avoid the broker for now.
    pub(crate) fn is_avoided(&self, broker: &CheetahString) -> bool {
        self.0.get(broker).is_some_and(|until| *until > Instant::now())
    }

    /// The items whose brokers needn't be avoided. All items if every broker failed.
    pub(crate) fn usable<'a, T>(
        &self,
        all: &'a [T],
        broker: impl Fn(&T) -> &CheetahString,
    ) -> Vec<&'a T> {
        let usable: Vec<&T> = all.iter().filter(|item| !self.is_avoided(broker(item))).collect();
        if usable.is_empty() { all.iter().collect() } else { usable }
    }
}

/// Checks with a plain TCP connection whether a broker that failed is reachable again. We don't try
/// through the client library, because after five failed connections it would stop trying for 30
/// seconds.
///
/// # Errors
/// The broker at `host:port` doesn't accept a connection within 2 seconds.
pub(crate) async fn probe(address: &CheetahString) -> Result<(), CallError> {
    let reason =
        match tokio::time::timeout(CONNECT_TIMEOUT, TcpStream::connect(address.as_str())).await {
            Ok(Ok(_)) => return Ok(()),
            Ok(Err(error)) => error.to_string(),
            Err(_) => format!("no answer within {CONNECT_TIMEOUT:?}"),
        };
    Err(CallError::unavailable(format!("can't connect to broker {address}: {reason}")))
}

#[cfg(test)]
mod tests {
    use pumphouse_broker_common::ErrorKind;
    use tokio::net::TcpListener;

    use super::*;

    static ALL: [CheetahString; 2] =
        [CheetahString::from_static_str("a"), CheetahString::from_static_str("b")];

    fn usable(failed_brokers: &FailedBrokers) -> Vec<&'static str> {
        failed_brokers.usable(&ALL, |name| name).into_iter().map(CheetahString::as_str).collect()
    }

    /// Requests avoid the broker for five seconds. The failure is remembered until it answers.
    #[tokio::test(start_paused = true)]
    async fn a_failed_broker_is_avoided_and_remembered() {
        let [a, b] = &ALL;
        let mut failed_brokers = FailedBrokers::default();
        assert!(
            !failed_brokers.contains(a)
                && !failed_brokers.is_avoided(a)
                && !failed_brokers.remove(a)
        );
        assert!(failed_brokers.add(a) && !failed_brokers.add(a));
        assert!(
            failed_brokers.contains(a)
                && failed_brokers.is_avoided(a)
                && !failed_brokers.contains(b)
        );
        assert_eq!(usable(&failed_brokers), ["b"]);
        tokio::time::advance(AVOID_FOR).await;
        assert!(failed_brokers.contains(a) && !failed_brokers.is_avoided(a));
        assert_eq!(usable(&failed_brokers), ["a", "b"]);
        assert!(!failed_brokers.add(a) && failed_brokers.is_avoided(a), "it failed again");
        assert!(
            failed_brokers.remove(a)
                && !failed_brokers.contains(a)
                && !failed_brokers.is_avoided(a)
        );
    }

    #[tokio::test(start_paused = true)]
    async fn a_broker_is_avoided_from_its_last_failure_on() {
        let [a, _] = &ALL;
        let mut failed_brokers = FailedBrokers::default();
        failed_brokers.add(a);
        tokio::time::advance(AVOID_FOR - Duration::from_millis(1)).await;
        failed_brokers.add(a);
        tokio::time::advance(Duration::from_millis(2)).await;
        assert!(failed_brokers.is_avoided(a));
        tokio::time::advance(AVOID_FOR).await;
        assert!(!failed_brokers.is_avoided(a));
    }

    /// Trying is better than failing, because one of the brokers may be back.
    #[tokio::test(start_paused = true)]
    async fn all_brokers_are_used_if_all_have_failed() {
        let mut failed_brokers = FailedBrokers::default();
        ALL.iter().for_each(|name| assert!(failed_brokers.add(name)));
        assert_eq!(usable(&failed_brokers), ["a", "b"]);
        assert_eq!(
            failed_brokers.usable(&[] as &[CheetahString], |name| name),
            Vec::<&CheetahString>::new()
        );
    }

    #[tokio::test]
    async fn a_probe_succeeds_only_if_the_port_is_open() {
        let listener = TcpListener::bind("127.0.0.1:0").await.expect("a port");
        let address: CheetahString = listener.local_addr().expect("bound").to_string().into();
        assert_eq!(probe(&address).await, Ok(()));
        drop(listener);
        let error = probe(&address).await.expect_err("nobody listens");
        assert_eq!((error.kind, error.status), (ErrorKind::Unavailable, None));
        assert!(error.text.contains(address.as_str()), "{}", error.text);
    }
}
