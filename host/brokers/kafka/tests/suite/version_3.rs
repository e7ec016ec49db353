//! Runs the default settings against Kafka 3, which lacks the new group protocol.

use pumphouse_test_brokers::{Kafka, KafkaRecord};
use pumphouse_test_support::{ack, eventually_some, outgoing};

use crate::common::{Setup, depth, next};

#[tokio::test]
async fn the_default_settings_receive_commit_and_keep_dead_letters() {
    let server = Kafka::start_version_3().await.unwrap();
    let forced = Setup { section: "group_protocol = 'consumer'".into(), ..Setup::new(&server) };
    let error = forced.connect().await.try_source().await.err().unwrap();
    assert!(error.message.contains("remove `group_protocol`"), "{error:?}");

    let setup = Setup::new(&server);
    let host = setup.connect().await;
    let opened = host.try_source().await.unwrap();
    assert!(!format!("{:?}", opened.info.warnings).contains("session"), "{:?}", opened.info);
    server.send(&setup.topic, &[KafkaRecord::new("a", "order")]).await.unwrap();

    let delivery = next(&*opened.source).await;
    assert_eq!(delivery.message.body, "order");
    ack(&*opened.source, &delivery).await;
    let is_committed =
        async || (server.lag(&setup.topic, &setup.topic).await.ok()? == 0).then_some(());
    eventually_some("the commit", is_committed).await;

    let dead_letters = host.dead_letter_sink().await.unwrap();
    dead_letters.publish(outgoing("rejected")).await.unwrap();
    let reader = host.dead_letter_reader().await;
    ack(&*reader, &next(&*reader).await).await;
    assert_eq!(depth(&*dead_letters).await, 0);
}
