//! Signs in to hosts that share PostgreSQL, as behind a load balancer.

use pumphouse_e2e::{TestEnv, sign_in};
use pumphouse_test_brokers::Postgres;
use serde_json::json;

use crate::common::block_on;

pumphouse_e2e::tests! {
    a_link_works_on_any_host_and_during_an_outage_on_its_own: postgres,
}

const TOKEN: &str = "the-token-of-both-hosts";

fn a_link_works_on_any_host_and_during_an_outage_on_its_own() {
    let mut postgres = block_on(Postgres::start()).unwrap();
    let url = block_on(postgres.create_database()).unwrap();
    let [a, b] = [(); 2].map(|()| {
        let mut env = TestEnv::with_host("store.env = 'URL'\nadmin.token.file = 'admin.token'", "");
        env.set_var("URL", &url);
        std::fs::write(env.path("admin.token"), TOKEN).unwrap();
        env
    });
    let _hosts = [&a, &b].map(TestEnv::start);
    let create_link = || a.command("ui", &[]).ok().stdout.trim().to_owned();
    let on_b = |link: &str| link.replace(&a.admin(), &b.admin());

    let link = create_link();
    let table = read_table(&url);
    assert!(table.contains("operator"), "{table}");
    assert!(!table.contains(TOKEN) && !table.contains(link.rsplit('=').next().unwrap()), "{table}");
    assert_eq!(sign_in(&on_b(&link)).json(), json!({ "token": TOKEN }));
    assert_eq!(sign_in(&link).status, 401);

    postgres.crash();
    let link = create_link();
    assert_eq!(sign_in(&on_b(&link)).status, 503);
    assert_eq!(sign_in(&link).json(), json!({ "token": TOKEN }));
}

/// The only row of the codes' table, with printable bytes as text.
fn read_table(url: &str) -> String {
    block_on(async {
        let client = Postgres::connect(url).await.unwrap();
        client.batch_execute("SET bytea_output = 'escape'").await.unwrap();
        let row =
            client.query_one("SELECT code::text FROM pumphouse.sign_in_codes code", &[]).await;
        row.unwrap().get(0)
    })
}
