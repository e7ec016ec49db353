//! Follows the guide to queues in PostgreSQL, with three hosts.

use std::fs;

use pumphouse_e2e::{Host, TIMEOUT, TestEnv, guest};
use pumphouse_test_brokers::Postgres;
use tokio::runtime::Runtime;

use crate::support::terminal::{Terminal, code_blocks, read_page};

pumphouse_e2e::tests! {
    three_hosts_need_nothing_but_the_applications_server: pgmq,
}

const PASSWORD: &str = "secret";

fn three_hosts_need_nothing_but_the_applications_server() {
    let runtime = Runtime::new().unwrap();
    let server = runtime.block_on(Postgres::start()).unwrap();
    let url =
        |role, database| format!("postgres://{role}:{PASSWORD}@{}/{database}", server.address());
    // Like psql, sends one statement at a time.
    let psql = |role, database, statements: &str| {
        let client = runtime.block_on(Postgres::connect(&url(role, database))).unwrap();
        for statement in statements.replace('…', PASSWORD).split(';') {
            runtime.block_on(client.batch_execute(statement)).unwrap();
        }
    };
    psql("postgres", "postgres", "CREATE USER shop PASSWORD '…'; CREATE DATABASE shop OWNER shop");
    psql("shop", "shop", "CREATE TABLE orders (id integer, amount integer)");

    // A prebuilt handler with the same bug replaces the page's JavaScript.
    let page = read_page("docs/brokers/postgres.md")
        .replace("$ pumphouse deploy\n", "$ pumphouse deploy billing.wasm --handler billing\n")
        .replace("Error: no currency (handler.js:6)", "missing key 'currency' …");
    let block = |text: &str| code_blocks(&page).find(|it| it.1.contains(text)).unwrap();
    let [deploy, repair] = ["$ pumphouse deploy", "$ pumphouse dead-letters"].map(block);
    let [grants, good_order, bad_order] = ["GRANT USAGE", "(1, 120)", "(2, 80)"].map(block);
    psql("postgres", "shop", block("CREATE USER pumphouse").1);
    psql("postgres", "shop", block("CREATE DATABASE pumphouse").1);

    let host_keys = block("[host]").1.strip_prefix("[host]").unwrap();
    let config = block("[pgmq]").1;
    let machines = [(); 3].map(|()| {
        let mut env = TestEnv::with_host(host_keys, config);
        // The host reads the first file, and the test the second.
        for name in ["admin-token", "admin.token"] {
            fs::write(env.path(name), "0123456789abcdef".repeat(4)).unwrap();
        }
        env.set_var("STORE_URL", &url("pumphouse", "pumphouse"));
        env.set_var("QUEUES_URL", &url("pumphouse", "shop"));
        env
    });
    let mut hosts = machines.each_ref().map(TestEnv::spawn);
    hosts.iter().for_each(|host| host.wait_until(TIMEOUT, "ready", || host.readiness() == 200));

    machines[0].deploy("billing.wasm", &guest("billing"));
    Terminal::new(&machines[0]).follow(deploy);
    hosts.iter_mut().for_each(Host::wait_ready);
    psql("pumphouse", "shop", grants.1);

    // Orders come until each host has had one. Those of a rolled back transaction never arrive.
    psql("shop", "shop", &bad_order.1.replace("COMMIT", "ROLLBACK"));
    let count =
        |host: &Host, name| host.status_of("subscriptions", "billing")[name].as_u64().unwrap();
    let total = |name| hosts.iter().map(|host| count(host, name)).sum::<u64>();
    let mut sent = 0;
    hosts[0].wait_until(TIMEOUT, "an order on each host", || {
        psql("shop", "shop", good_order.1);
        sent += 1;
        hosts.iter().all(|host| count(host, "handled") > 0)
    });
    psql("shop", "shop", bad_order.1);

    machines[1].deploy("billing.wasm", &guest("bench"));
    Terminal::new(&machines[1]).follow(repair);
    hosts[0].wait_until(TIMEOUT, "each order once", || total("handled") == sent + 1);
    assert_eq!((total("failed"), total("rejected")), (3, 1));
    assert_eq!(machines[2].dead_letters(&["--scan"]).ok().stdout, "no dead letters found\n");
}
