//! Tests the configuration of queues in PostgreSQL.

use pumphouse_config::Code;

use crate::common::{at_key, errors, parse_invalid, parse_valid};

const SECTION: &str = "[pgmq]\nurl.env = 'A'\n";

fn subscription(keys: &str) -> String {
    format!(
        "[tenants.acme.handlers.orders]\n\
         [subscriptions.orders]\nhandler = 'acme/orders'\nmax_deliveries = 3\n{keys}\n"
    )
}

#[test]
fn a_queue_name_has_one_spelling_and_no_sql() {
    let with_name =
        |name: &str| SECTION.to_owned() + &subscription(&format!("source.pgmq.queue = {name:?}"));
    parse_valid(&with_name(&"a.-_1".repeat(9)));

    for name in ["Orders", "a\"b", "a'b", "a$b", "a--b", "{queue}", &"a".repeat(48)] {
        let expected = at_key("source.pgmq.queue", Code::WrongValue);
        assert_eq!(errors(&with_name(name)), expected, "{name}");
    }
}

#[test]
fn the_url_is_required_and_secret() {
    let source = subscription("source.pgmq.queue = 'orders'");
    for section in ["", "[pgmq]\nurl = 'postgres://me:hunter2@db/shop'\n"] {
        let report = parse_invalid(&(section.to_owned() + &source));
        assert!(report.iter().any(|it| it.key == "pgmq.url"), "{report}");
        assert!(!report.render(false).contains("hunter2"));
    }
}

#[test]
fn s_1_order_by_key_is_the_default() {
    let text = SECTION.to_owned() + &subscription("ordering = 'key'\nsource.pgmq.queue = 'orders'");
    parse_valid(&text);
    let report = parse_invalid(&(text + "source.pgmq.ordered = false\n"));
    assert!(report.to_string().contains("remove `source.pgmq.ordered = false`"));
}

#[test]
fn f_5_connections_with_the_same_url_reach_the_same_queues() {
    let keys = "source.pgmq.queue = 'q'\ndead_letter.pgmq = { connection = 'other', queue = 'q' }";
    let with_variable = |name: &str| {
        format!("{SECTION}connections.other.url.env = '{name}'\n{}", subscription(keys))
    };
    parse_valid(&with_variable("B"));
    assert!(parse_invalid(&with_variable("A")).to_string().contains("error[F-5]"));
}
