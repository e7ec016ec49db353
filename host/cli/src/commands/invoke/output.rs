//! Shows the result of one call of `invoke`: the outcome, the messages that the handler has
//! published, whether they were sent, and how its transaction ended.

use pumphouse_admin::CallResult;
use pumphouse_contract::CallReport;
use serde_json::{Value, json};

use crate::args::Invoke;
use crate::exit::print;
use crate::local::show::{as_json, in_full};
use crate::local::{DATABASE_HINT, LocalCall, TransactionStatus};
use crate::output::render::{backtrace, count, result};

const GRANTS_HINT: &str =
    "invoke uses the grants of a configuration only with `--config pumphouse.toml`";

/// `is_sent` says whether all messages were published. It's `None` if that wasn't tried.
pub(super) fn show(arguments: &Invoke, call: &LocalCall, digest: &str, is_sent: Option<bool>) {
    if arguments.json {
        let mut answer = describe(&call.report, digest);
        let mut set = |name: &str, value| answer.as_object_mut()?.insert(name.to_owned(), value);
        set("published", call.published.iter().map(as_json).collect());
        set("dropped", call.dropped.iter().map(as_json).collect());
        set("sent", (is_sent == Some(true)).into());
        set("transaction", json!(call.transaction));
        print(&answer);
    } else {
        print(result(&CallResult::from(&call.report)) + &backtrace(&call.report));
        call.published.iter().chain(&call.dropped).map(in_full).for_each(print);
        describe_messages(call, is_sent).into_iter().for_each(print);
        describe_transaction(call).into_iter().for_each(print);
    }

    if call.needs_database {
        tracing::warn!("{DATABASE_HINT}");
    } else if let Err(fault) = &call.report.result
        && arguments.config.is_none()
        && fault.missing_grant.is_some()
    {
        tracing::warn!("{GRANTS_HINT}");
    }
}

fn describe_messages(call: &LocalCall, is_sent: Option<bool>) -> Option<String> {
    let fate = match is_sent {
        _ if !call.dropped.is_empty() => "dropped, because the outcome isn't ack",
        _ if call.published.is_empty() => return None,
        Some(true) => "published",
        // The command's error says which messages weren't published.
        Some(false) => return None,
        None => "not published; that needs --commit and --config",
    };

    let messages = call.published.len() + call.dropped.len();
    Some(format!("{} {fate}", count(messages as u64, "message")))
}

fn describe_transaction(call: &LocalCall) -> Option<&'static str> {
    Some(match call.transaction? {
        TransactionStatus::Committed => "transaction committed",
        TransactionStatus::RolledBack if call.is_ack() => {
            "transaction rolled back; add --commit to keep its changes"
        }
        TransactionStatus::RolledBack => "transaction rolled back",
        TransactionStatus::Unknown => "the transaction may have been committed; check the database",
        TransactionStatus::Manual => "manual transactions: only the handler's own commits stay",
    })
}

fn describe(report: &CallReport, digest: &str) -> Value {
    let mut answer = json!(CallResult::from(report));

    if let Some(object) = answer.as_object_mut() {
        if let Err(fault) = &report.result {
            object.insert("backtrace".to_owned(), json!(fault.frames_to_show()));
            object.insert("last_logs".to_owned(), json!(fault.last_logs));
        }
        object.insert("version".to_owned(), digest.into());
        object.insert("cpu_us".to_owned(), (report.usage.cpu.as_micros() as u64).into());
        object.insert("memory_peak".to_owned(), report.usage.memory_peak.into());
        object.insert("host_calls".to_owned(), report.usage.host_calls.into());
        object.insert("bytes_in".to_owned(), report.usage.bytes_in.into());
        object.insert("bytes_out".to_owned(), report.usage.bytes_out.into());
    }

    answer
}
