//! Tests which handlers get a redriven dead letter, if the subscription has several handlers or
//! `when` conditions. Only the handler that failed may get it. That is rule D-3 in
//! `docs/how-it-works/rules.md`, hence the prefix of the tests' names.
//!
//! A dead letter's `rejectedBy` has the form `SUBSCRIPTION/TENANT/HANDLER@VERSION`, or
//! `SUBSCRIPTION/TENANT/*` if the host rejected it for all handlers. A *moved* message has no such
//! metadata, because the broker's own policy put it in the dead-letter queue.

use std::sync::Arc;

use parking_lot::Mutex;
use pumphouse_contract::DeadLetterResult::{Failed, Handled, Published};
use pumphouse_contract::Message;
use pumphouse_contract::ports::{Event, Observer};
use pumphouse_contract::routing::{BindingState, Field, MessageCondition, MessageKey};
use pumphouse_pump::BindingSettings;
use pumphouse_store::dead_letters::{Filter, JobRequest, Operation, Redrive, Via};

use crate::host::{Host, TestHandler, job};
use crate::redrive;

/// A `when` condition that matches the bodies `{"for": NAME}` and `{"for": "all"}`.
fn condition(name: &str) -> MessageCondition {
    let values = vec![name.to_owned(), "all".to_owned()];
    MessageCondition([(Field::Body(vec!["for".into()]), values)].into())
}

const FOR_ALL: &str = r#"{"for": "all"}"#;
const FOR_WORK: &str = r#"{"for": "work"}"#;

/// A host whose subscription `work` has the handlers `acme/work` and `acme/stock`, in that order.
struct TwoHandlers {
    host: Host,
    stock: TestHandler,
    stock_redrives: Arc<Redrives>,
}

impl TwoHandlers {
    async fn start() -> Self {
        let (stock, stock_redrives) = (TestHandler::new("acme/stock"), Arc::<Redrives>::default());
        let host = Host::start_with(|subscription| {
            let work = &mut subscription.bindings[0];
            work.condition = condition("work");
            let stock = BindingSettings {
                condition: condition("stock"),
                ..BindingSettings::new(
                    Arc::new(stock.clone()),
                    work.deadline,
                    stock_redrives.clone(),
                )
            };
            subscription.bindings.push(stock);
        });
        Self { host: host.await, stock, stock_redrives }
    }

    /// The number of calls of `acme/work`, and of `acme/stock`.
    fn calls(&self) -> [usize; 2] {
        [self.host.handler.calls().len(), self.stock.calls().len()]
    }
}

/// Counts the redrive results in one handler's metrics.
#[derive(Default)]
struct Redrives(Mutex<usize>);

impl Observer for Redrives {
    fn record(&self, event: Event<'_>) {
        *self.0.lock() += usize::from(matches!(event, Event::Redriven { .. }));
    }
}

/// Runs a job, and returns the text of each result.
async fn details(host: &Host, request: JobRequest) -> Vec<String> {
    host.run(request).await.results.into_iter().map(|report| report.detail).collect()
}

/// A job that redrives all dead letters with `--to work`, and with `--to-handler` for each name.
fn redrive_to(handlers: &[&str]) -> JobRequest {
    let to_handlers = handlers.iter().map(|name| (*name).to_owned()).collect();
    let options = Redrive { to: Some("work".into()), to_handlers, ..Redrive::default() };
    job(Operation::Redrive(options), &[])
}

fn dry_run() -> JobRequest {
    JobRequest { dry_run: true, ..job(redrive(), &[]) }
}

#[tokio::test]
async fn d_3_a_message_id_needs_a_handler_if_two_have_rejected_the_message() {
    let two = TwoHandlers::start().await;
    for rejected_by in ["work/acme/work@0", "work/acme/stock@0"] {
        two.host.reject_by(rejected_by, "m-1").await;
    }
    let by_id = Filter { ids: Some(["m-1".to_owned()].into()), ..Filter::default() };
    assert_eq!(details(&two.host, dry_run()).await, ["to call acme/work", "to call acme/stock"]);

    let status = two.host.run(JobRequest { filter: by_id.clone(), ..job(redrive(), &[]) }).await;
    assert!(status.errors[0].contains("add --handler"), "{status:?}");
    assert_eq!(two.calls(), [0, 0]);

    // The handler that rejected the message gets it, although the body doesn't match its `when`.
    let filter = Filter { handler: Some("acme/stock".into()), ..by_id };
    assert_eq!(two.host.results(JobRequest { filter, ..job(redrive(), &[]) }).await, [Handled]);
    assert_eq!((two.calls(), *two.stock_redrives.0.lock()), ([0, 1], 1));
    assert_eq!(two.host.entries().await[0].handler.as_deref(), Some("acme/work"));
}

#[tokio::test]
async fn d_3_a_message_that_no_handler_got_goes_to_those_that_match() {
    let two = TwoHandlers::start().await;
    for body in [FOR_ALL, FOR_WORK, "for nobody"] {
        two.host.reject_by("work/acme/*", body).await;
    }

    let planned = details(&two.host, dry_run()).await;
    assert_eq!(planned[..2], ["to call acme/work, acme/stock", "to call acme/work"]);
    assert!(planned[2].contains("`when` of no handler"), "{planned:?}");

    let filter = Filter { handler: Some("acme/*".into()), ..Filter::default() };
    let results = two.host.results(JobRequest { filter, ..job(redrive(), &[]) }).await;
    // Results come in the order in which they finish. `Failed` is that of "for nobody".
    assert_eq!((results, two.calls()), (vec![Handled, Failed, Handled], [2, 1]));
}

#[tokio::test]
async fn d_3_a_second_redrive_skips_the_handlers_that_acknowledged_the_first() {
    let two = TwoHandlers::start().await;
    two.host.reject_by("work/acme/*", FOR_ALL).await;

    two.stock.set_deferring(true);
    let failures = details(&two.host, job(redrive(), &[])).await;
    assert!(failures[0].contains("acme/stock"), "{failures:?}");
    assert_eq!(two.calls(), [1, 1]);

    two.stock.set_deferring(false);
    assert_eq!(two.host.results(job(redrive(), &[])).await, [Handled]);
    assert_eq!(two.calls(), [1, 2]);
}

#[tokio::test]
async fn d_3_a_copy_without_room_for_its_handler_reaches_the_one_that_rejected_it() {
    let two = TwoHandlers::start().await;
    two.host.reject_with_less_metadata(FOR_ALL).await;
    // `acme/work` rejected the message, so the store lists it as done with the original. That
    // record still exists, because the original waits for `acme/stock`. The redrive must not skip
    // `acme/work` because of it.
    let original = Message { body: FOR_ALL.into(), ..Message::default() };
    let original = MessageKey::new("acme/work".into(), FOR_ALL, &original);
    two.host.binding_states.save(&original, "acme/work", BindingState::Done).await.unwrap();

    assert_eq!(two.host.results(redrive_to(&[])).await, [Failed]);

    two.stock.set_deferring(true);
    assert_eq!(two.host.results(redrive_to(&["work", "stock"])).await, [Failed]);
    two.stock.set_deferring(false);
    assert_eq!(two.host.results(redrive_to(&["work", "stock"])).await, [Handled]);
    assert_eq!(two.calls(), [1, 2]);
}

#[tokio::test]
async fn d_3_a_moved_message_goes_only_to_the_handlers_that_the_operator_names() {
    let two = TwoHandlers::start().await;
    two.host.move_message(FOR_ALL).await;

    for (handlers, error) in [(&[][..], "add --to-handler"), (&["stock", "x"], "no handler x")] {
        for dry_run in [true, false] {
            let failures = details(&two.host, JobRequest { dry_run, ..redrive_to(handlers) }).await;
            assert!(failures[0].contains(error), "{failures:?}");
        }
    }

    two.host.move_message(FOR_WORK).await;
    assert_eq!(two.host.results(redrive_to(&["acme/stock"])).await, [Handled, Failed]);
    assert_eq!(two.calls(), [0, 1]);
}

#[tokio::test]
async fn d_3_a_moved_message_skips_a_named_handler_that_is_known_to_be_done() {
    let two = TwoHandlers::start().await;
    let id = two.host.move_message(FOR_ALL).await;
    let original = Message { body: FOR_ALL.into(), ..Message::default() };
    let original = MessageKey::new("acme/work".into(), &id, &original);
    two.host.binding_states.save(&original, "acme/work", BindingState::Done).await.unwrap();

    assert_eq!(two.host.results(redrive_to(&["work", "stock"])).await, [Handled]);
    assert_eq!(two.calls(), [0, 1]);
}

#[tokio::test]
async fn d_3_new_names_replace_only_those_that_no_longer_exist() {
    // The operator always names the subscription `work` and the handler `stock`. `old` stands for a
    // name that the configuration no longer has, and `other` for another tenant.
    for (rejected_by, result, calls) in [
        ("work/acme/old@0", Handled, [0, 1]),
        ("old/acme/old@0", Handled, [0, 1]),
        ("old/acme/work@0", Handled, [1, 0]),
        ("work/acme/work@0", Handled, [1, 0]),
        ("old/other/stock@0", Failed, [0, 0]),
    ] {
        let two = TwoHandlers::start().await;
        let entry = two.host.reject_by(rejected_by, FOR_ALL).await;

        let filter = Filter { handler: entry.handler, ..Filter::default() };
        let results = two.host.results(JobRequest { filter, ..redrive_to(&["stock"]) }).await;
        assert_eq!((results, two.calls()), (vec![result], calls), "{rejected_by}");
    }
}

#[tokio::test]
async fn d_3_a_removed_handler_and_another_tenant_are_refused() {
    let two = TwoHandlers::start().await;
    for rejected_by in ["work/acme/removed@0", "work/other/*"] {
        let entry = two.host.reject_by(rejected_by, FOR_ALL).await;

        let failures = details(&two.host, job(redrive(), &[&entry])).await;
        assert!(failures[0].contains("no longer exists in subscription work"), "{failures:?}");
    }
    assert_eq!(two.calls(), [0, 0]);
}

#[tokio::test]
async fn d_3_a_redrive_publishes_only_what_reaches_exactly_its_handler() {
    let publish =
        || job(Operation::Redrive(Redrive { via: Via::Source, ..Redrive::default() }), &[]);

    let two = TwoHandlers::start().await;
    two.host.reject(None, FOR_WORK).await;
    assert!(details(&two.host, publish()).await[0].contains("several handlers"));

    let one = Host::start_with(|it| it.bindings[0].condition = condition("work")).await;
    one.reject(None, FOR_WORK).await;
    one.reject(None, "for nobody").await;
    assert_eq!(one.results(publish()).await, [Published, Failed]);
    assert_eq!((one.depth("work"), one.entries().await[0].message_id.as_str()), (1, "for nobody"));
}

#[tokio::test]
async fn d_3_a_renamed_handler_needs_its_old_name_and_one_new_name() {
    let two = TwoHandlers::start().await;
    let entry = two.host.reject_by("work/acme/old@0", FOR_ALL).await;

    let filter = Filter { handler: entry.handler, ..Filter::default() };
    for request in [redrive_to(&["stock"]), JobRequest { filter, ..redrive_to(&["work", "stock"]) }]
    {
        assert!(details(&two.host, request).await[0].contains("--handler acme/old"));
    }
    assert_eq!(two.calls(), [0, 0]);
}
