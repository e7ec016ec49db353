//! Adds advice to a failed call's fault if the error shows a typical mistake.
//!
//! Most advice depends on the error texts of the handler's language, because the handler's calls of
//! imported functions don't show these mistakes. Standard libraries fetch all environment variables
//! together, so the missing one is never asked for. A missing file is often expected. And Go
//! simulates sockets inside the handler.

use pumphouse_contract::lambda::LambdaTrigger;
use pumphouse_contract::{Fault, FaultKind, MissingGrant};
use pumphouse_protocol::common::escape;
use pumphouse_protocol::{VersionGrants, VersionSpec};

use crate::guest::{EventFormat, MissingValue};

const MAX_NAMES_BYTES: usize = 200;

const MISSING_FILE: &str = "a handler has only /tmp and its bundled files, which in Rust, Go and C \
                            are the project's folder `assets`, as /assets";
const READ_ONLY: &str = "a handler can write only to /tmp";
const NO_SPACE: &str = "files in /tmp count towards `limits.memory`";
const MISSING_VARIABLE: &str =
    "add `grants.settings.NAME` or `grants.secrets.NAME` to the handler's configuration";
const MISSING_VARIABLE_OF_UPLOAD: &str =
    "run `pumphouse settings set NAME VALUE` or `pumphouse secrets set NAME`";
const NO_SOCKETS_IN_GO: &str =
    "Go's packages net and net/http work only if you build with `pumphouse build`";

/// Errors of standard libraries, as they are spelled on WASI, each with its advice.
const KNOWN_ERRORS: [(&str, &str); 12] = [
    // Python
    ("[Errno 51] No space left", NO_SPACE),
    // C and Go
    (": No such file or directory", MISSING_FILE),
    (": Read-only file system", READ_ONLY),
    // Go
    ("unknown time zone", "if the name is right, add `import _ \"time/tzdata\"`"),
    ("connect: Connection refused", NO_SOCKETS_IN_GO),
    (":53: write: Connection reset by peer", NO_SOCKETS_IN_GO),
    // Rust, with `?` and with `unwrap`
    ("(os error 44)", MISSING_FILE),
    ("Os { code: 44,", MISSING_FILE),
    ("(os error 69)", READ_ONLY),
    ("(os error 51)", NO_SPACE),
    ("Os { code: 51,", NO_SPACE),
    (
        "address information: Non-recoverable error",
        "std::net can't connect, so use fetch() or the SDK's `tcp::TcpStream`",
    ),
];

/// Parts of the errors of Google's libraries that find no credentials.
const MISSING_GOOGLE_CREDENTIALS: [&str; 6] = [
    // Python
    "Your default credentials were not found",
    "Could not automatically determine credentials",
    "Neither metadata server or valid service account credentials",
    // JavaScript
    "Could not load the default credentials",
    "Unable to detect a Project Id",
    // Go
    "could not find default credentials",
];
const GRANT_SERVICE_ACCOUNT: &str =
    "Google's libraries need `grants.google_service_account` in the handler's configuration";

/// Rust's errors for a missing variable, with `?` and with `unwrap`.
const MISSING_VARIABLE_ERRORS: [&str; 2] = ["environment variable not found", ": NotPresent"];

/// A missing file has the number 2 on Linux, but 44 on WASI. So an error with this text was quoted
/// from a server, and isn't about the handler's own files.
const MISSING_FILE_ELSEWHERE: &str = "(os error 2)";

/// Parts of the errors of a function for SNS that gets the event of SQS.
const MISSING_SNS_RECORD: [&str; 9] = [
    // Python
    "KeyError: 'Sns'",
    // JavaScript
    "property 'Message' of undefined",
    "property 'MessageAttributes' of undefined",
    "property 'MessageId' of undefined",
    "property 'Subject' of undefined",
    "property 'TopicArn' of undefined",
    // Powertools' parsers. Pydantic's error is so long that it is cut before `Records.0.Sns`, so
    // `Records.0.EventSource` is listed too.
    "Records.0.EventSource",
    "Records.0.Sns",
    "aws:sns",
];
const SET_SNS_TRIGGER: &str =
    "if this is a Lambda function for SNS, its configuration needs `lambda_trigger = \"sns\"`";

/// Parts of the errors of a Cloud Run function that gets Lambda's event.
const MISSING_GOOGLE_EVENT: [&str; 7] = [
    // Python
    "KeyError: 'data'",
    "KeyError: 'attributes'",
    "'dict' object has no attribute 'data'",
    "has no attribute 'event_id'",
    "has no attribute 'event_type'",
    // JavaScript, for `event.data.message` and `Buffer.from(event.data, "base64")`
    "property 'message' of undefined",
    "Array-like Object. Received type undefined",
];
const USE_GOOGLE_ENTRY: &str =
    "if this is a Cloud Run function, build it with `--entry FUNCTION`, without a module";

/// Parts of the errors of a Lambda function that gets Google's event.
const MISSING_LAMBDA_EVENT: [&str; 8] = [
    // Python
    "KeyError: 'Records'",
    "has no attribute 'aws_request_id'",
    "has no attribute 'function_name'",
    "has no attribute 'get_remaining_time_in_millis'",
    // JavaScript, whose errors don't name `Records`
    "property 'Symbol.iterator' of undefined",
    "property '0' of undefined",
    "property 'forEach' of undefined",
    "property 'map' of undefined",
];
const USE_LAMBDA_ENTRY: &str =
    "if this is a Lambda function, build it with `--entry MODULE.FUNCTION`";

pub(super) fn add_advice(
    mut fault: Fault,
    spec: &VersionSpec,
    missing: Option<&MissingValue>,
) -> Fault {
    let text = match fault.last_logs.last() {
        Some(line) if fault.kind == FaultKind::Exit => line,
        _ => &fault.detail,
    };

    let mut advice = advise_value(text, spec, missing);
    if advice.is_some() {
        fault.missing_grant = Some(MissingGrant::SettingOrSecret);
    } else {
        advice = find_advice(text).or_else(|| advise_trigger(text, spec));
    }

    if let Some(advice) = advice {
        fault.detail = format!("{}; {advice}", fault.detail);
    }
    fault
}

/// Returns advice if the error text shows a missing setting or secret. A tenant that uploads its
/// component can't edit the configuration, so it gets a command to run instead of a key to add.
fn advise_value(text: &str, spec: &VersionSpec, missing: Option<&MissingValue>) -> Option<String> {
    // The value may be optional, so it counts as the cause only if the guest's error names it.
    if let Some(value) = missing
        && has_quoted(text, value.name())
    {
        let advice = if spec.takes_uploads {
            format!("run `{}`", value.command())
        } else {
            format!("add `{}` to the handler's configuration", value.grant())
        };
        return match granted_names(&spec.grants) {
            Some(names) => Some(format!("{advice}; {names}")),
            None => Some(advice),
        };
    }

    if !MISSING_VARIABLE_ERRORS.iter().any(|error| text.contains(error)) {
        return None;
    }
    let advice = if spec.takes_uploads { MISSING_VARIABLE_OF_UPLOAD } else { MISSING_VARIABLE };
    Some(advice.to_owned())
}

/// Whether the text has the name between any quotes, which may be escaped.
fn has_quoted(text: &str, name: &str) -> bool {
    text.split(['"', '\'', '`', '\\']).any(|part| part == name)
}

/// Adds why the host refused a request, unless the fault says so already. With `wasi:http`, the
/// handler gets only an error code, so its own error can't explain that.
pub(super) fn add_refusal(mut fault: Fault, refusal: Option<String>) -> Fault {
    if let Some(refusal) = refusal.filter(|refusal| !fault.detail.contains(refusal)) {
        // For a missed deadline, put the refusal first. Clients retry a refused request until the
        // deadline, so the usual advice to raise the deadline rarely helps.
        fault.detail = if fault.kind == FaultKind::Deadline {
            format!("the host refused a request: {refusal}; after that, {}", fault.detail)
        } else {
            format!("{}; before that, the host refused a request: {refusal}", fault.detail)
        };
    }
    fault
}

fn find_advice(text: &str) -> Option<String> {
    if text.contains(MISSING_FILE_ELSEWHERE) {
        return None;
    }
    if MISSING_GOOGLE_CREDENTIALS.iter().any(|error| text.contains(error))
        && !text.contains("grants.google_service_account")
    {
        return Some(GRANT_SERVICE_ACCOUNT.to_owned());
    }

    // Go's error names the file. Require a path in `/tmp`, because an error that was quoted from a
    // server can have the same words.
    if text.contains(" /tmp/") && text.contains(": No space left on device") {
        return Some(NO_SPACE.to_owned());
    }

    let (_, advice) = KNOWN_ERRORS.iter().find(|(error, _)| text.contains(error))?;
    Some((*advice).to_owned())
}

fn advise_trigger(text: &str, spec: &VersionSpec) -> Option<String> {
    let expects_sns = MISSING_SNS_RECORD.iter().any(|error| text.contains(error));
    (expects_sns && spec.lambda_trigger != LambdaTrigger::Sns).then(|| SET_SNS_TRIGGER.to_owned())
}

/// Adds advice if a function has got Lambda's event but seems to expect Google's, or the other way
/// round.
pub(super) fn add_event_advice(mut fault: Fault, received: Option<EventFormat>) -> Fault {
    let (errors, advice) = match received {
        Some(EventFormat::Lambda) => (MISSING_GOOGLE_EVENT.as_slice(), USE_GOOGLE_ENTRY),
        Some(EventFormat::Google) => (MISSING_LAMBDA_EVENT.as_slice(), USE_LAMBDA_ENTRY),
        None => return fault,
    };
    if errors.iter().any(|error| fault.detail.contains(error)) {
        fault.detail = format!("{}; {advice}", fault.detail);
    }
    fault
}

/// Lists the names of the handler's secrets and settings, or returns `None` if it has none.
/// Includes both kinds, because they are easy to confuse.
fn granted_names(grants: &VersionGrants) -> Option<String> {
    let secrets = grants.secrets.keys().map(|name| format!("secrets.{name}"));
    let settings = grants.config.iter().flatten().map(|(name, _)| format!("settings.{name}"));
    let names = secrets.chain(settings).collect::<Vec<_>>().join(", ");
    (!names.is_empty()).then(|| format!("granted: {}", escape(&names, MAX_NAMES_BYTES)))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn errors_from_the_sandbox_get_advice_and_errors_from_a_server_do_not() {
        for (text, advice) in [
            ("dial tcp 127.0.0.1:80: connect: Connection refused", Some(NO_SOCKETS_IN_GO)),
            ("502: dial tcp 127.0.0.1:80: connect: connection refused", None),
            (
                "write udp 127.0.0.1:8->[::1]:53: write: Connection reset by peer",
                Some(NO_SOCKETS_IN_GO),
            ),
            ("No such file or directory (os error 44)", Some(MISSING_FILE)),
            ("500: No such file or directory (os error 2)", None),
            ("OSError: [Errno 51] No space left on device (app.py:3)", Some(NO_SPACE)),
            ("write /tmp/order.pdf: No space left on device", Some(NO_SPACE)),
            ("could not extend file \"base/1\": No space left on device", None),
            ("dialing: google: could not find default credentials", Some(GRANT_SERVICE_ACCOUNT)),
        ] {
            assert_eq!(find_advice(text).as_deref(), advice, "{text}");
        }
    }

    #[test]
    fn a_refusal_comes_before_a_missed_deadline_and_after_an_error() {
        let detail = |kind| add_refusal(Fault::new(kind, "failed"), Some("no rule".into())).detail;
        assert!(detail(FaultKind::Deadline).ends_with("no rule; after that, failed"));
        assert!(detail(FaultKind::Error).starts_with("failed; before that"));
    }

    #[test]
    fn the_last_line_before_an_exit_gets_advice() {
        let last_logs = vec!["open a.json: No such file or directory".to_owned()];
        let fault = Fault { last_logs, ..Fault::new(FaultKind::Exit, "ended") };
        let spec = VersionSpec::default();
        assert!(add_advice(fault, &spec, None).detail.contains(MISSING_FILE));
    }

    #[test]
    fn a_function_for_sns_is_told_to_set_its_trigger_unless_it_has() {
        for text in [
            "KeyError: 'Sns' (app.py:3)",
            "ValidationError: 4 validation errors for SnsModel Records.0.EventSource Field required…",
        ] {
            let fault = Fault::new(FaultKind::Error, text);
            let mut spec = VersionSpec::default();
            assert!(
                add_advice(fault.clone(), &spec, None).detail.ends_with(SET_SNS_TRIGGER),
                "{text}"
            );

            spec.lambda_trigger = LambdaTrigger::Sns;
            assert_eq!(add_advice(fault.clone(), &spec, None), fault);
        }
    }

    #[test]
    fn only_a_function_with_the_other_event_gets_advice_about_its_entry_point() {
        use EventFormat::{Google, Lambda};

        for (text, wrong, right, advice) in [
            ("KeyError: 'data' (main.py:3)", Lambda, Google, USE_GOOGLE_ENTRY),
            ("cannot read property 'message' of undefined", Lambda, Google, USE_GOOGLE_ENTRY),
            ("KeyError: 'Records' (main.py:3)", Google, Lambda, USE_LAMBDA_ENTRY),
            ("cannot read property 'map' of undefined", Google, Lambda, USE_LAMBDA_ENTRY),
        ] {
            let detail = |event| add_event_advice(Fault::new(FaultKind::Error, text), event).detail;
            assert_eq!(detail(Some(wrong)), format!("{text}; {advice}"));
            assert_eq!(detail(Some(right)), text);
            assert_eq!(detail(None), text);
        }
    }

    #[test]
    fn a_missing_value_gets_a_grant_or_a_command() {
        let missing = MissingValue::Setting("a.b".to_owned());
        let grant = "add `grants.settings.\"a.b\" = \"value\"` to the handler's configuration";
        for (text, takes_uploads, advice) in [
            ("no setting \"a.b\"", false, grant),
            ("KeyError: 'a.b'", true, "run `pumphouse settings set a.b VALUE`"),
            ("environment variable not found", false, MISSING_VARIABLE),
            ("environment variable not found", true, MISSING_VARIABLE_OF_UPLOAD),
        ] {
            let spec = VersionSpec { takes_uploads, ..VersionSpec::default() };
            let fault = add_advice(Fault::new(FaultKind::Error, text), &spec, Some(&missing));
            assert_eq!(fault.detail, format!("{text}; {advice}"));
            assert_eq!(fault.missing_grant, Some(MissingGrant::SettingOrSecret));
        }
    }

    #[test]
    fn neither_an_optional_value_nor_our_own_words_cause_advice() {
        let spec = VersionSpec { takes_uploads: true, ..VersionSpec::default() };
        let optional = MissingValue::Setting("timeout".to_owned());
        for text in ["timeout after 5s", "no setting 'a'; add `grants.settings.a = 1`"] {
            let fault = Fault::new(FaultKind::Error, text);
            assert_eq!(add_advice(fault.clone(), &spec, Some(&optional)), fault);
        }
    }
}
