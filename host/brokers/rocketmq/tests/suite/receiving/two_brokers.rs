use std::collections::BTreeSet;
use std::time::{Duration, Instant};

use pumphouse_contract::ports::{Action, Settlement};
use pumphouse_rocketmq::Kind;
use pumphouse_test_brokers::Setup;

use super::common::{Fixture, LONG_LEASE, body, request, settle, start_server};

const SECOND: Duration = Duration::from_secs(1);

/// Both brokers get their turn, and one that is down doesn't delay the other's messages.
#[tokio::test]
async fn a_topic_on_two_brokers_is_read_from_both() {
    let mut server = start_server(Setup::default().two_brokers().save_timers()).await;
    let namesrv = server.namesrv();
    let fixture = Fixture::on(&server, &namesrv, Kind::Normal).await;
    for number in 0..20 {
        fixture.send_to(number % 2, &format!("{}-{number}", number % 2)).await;
    }
    let mut seen = BTreeSet::new();
    let mut all = Vec::new();
    let mut calls = 0;
    while all.len() < 20 && calls < 60 {
        let got = fixture.source.receive(request(4, SECOND, LONG_LEASE)).await.expect("a receive");
        assert!(got.len() <= 4, "{}", got.len());
        seen.extend(got.iter().map(|it| body(it).to_owned()));
        all.extend(got);
        calls += 1;
    }
    assert_eq!((seen.len(), all.len()), (20, 20));
    let settlements = all
        .iter()
        .map(|it| Settlement { receipt: it.receipt.clone(), action: Action::Remove })
        .collect();
    assert_eq!(fixture.source.settle(settlements).await, vec![Ok(()); 20]);
    assert!(fixture.is_empty_for(3 * SECOND).await);

    // Receives of one message alternate between the brokers.
    for broker in [0, 1] {
        for number in 0..4 {
            fixture.send_to(broker, &format!("{broker}-{number}")).await;
        }
    }
    let mut brokers = Vec::new();
    for _ in 0..4 {
        let got = fixture.receive_one().await;
        brokers.push(body(&got)[..1].to_owned());
        fixture.ack(&got).await;
    }
    brokers.sort();
    assert_eq!(brokers, ["0", "0", "1", "1"]);
    for _ in 0..4 {
        let got = fixture.receive_one().await;
        fixture.ack(&got).await;
    }

    // A receive that is already waiting gets a new message from either broker.
    for broker in [0, 1] {
        let waits = fixture.source.receive(request(1, 3 * SECOND, LONG_LEASE));
        let sends = async {
            tokio::time::sleep(SECOND / 2).await;
            fixture.send_to(broker, "late").await;
        };
        let (got, ()) = tokio::join!(waits, sends);
        let got = got.expect("a receive");
        assert_eq!(got.len(), 1, "at broker {broker}");
        fixture.ack(&got[0]).await;
    }

    // If one broker is down, the other's messages are still received and settled.
    fixture.send_to(1, "there").await;
    let leased = fixture.receive_one().await;
    server.kill_broker(0);
    fixture.send_to(1, "other").await;
    let start = Instant::now();
    let got = fixture.receive_one().await;
    assert!(body(&got) == "other" && start.elapsed() < 5 * SECOND, "{:?}", start.elapsed());
    for one in [&leased, &got] {
        settle(fixture.source.as_ref(), one, Action::Remove).await.expect("settled");
    }
    assert!(fixture.is_empty_for(SECOND).await);
    server.restart_broker(0).await.expect("it starts");
    fixture.send_to(0, "back").await;
    // Old messages may come first, because a killed broker forgets the acknowledgements of its last
    // seconds.
    loop {
        let got = fixture.receive_one().await;
        fixture.ack(&got).await;
        if body(&got) == "back" {
            break;
        }
    }
}
