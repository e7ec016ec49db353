//! Tests `pumphouse test` and `pumphouse dead-letters save-test` with prebuilt components.
//! `new_project.rs` runs `pumphouse test` with a build.

use std::collections::BTreeMap;
use std::fs;
use std::io::ErrorKind;
use std::net::TcpListener;
use std::os::unix::fs::DirEntryExt as _;
use std::path::PathBuf;

use pumphouse_e2e::{Output, TIMEOUT, TestEnv, guest, run};
use serde_json::{Value, json};

use crate::develop::effects::publishing;
use crate::support::common::work;

pumphouse_e2e::tests! {
    prepared_responses_replace_the_network_and_the_rules_still_apply,
    a_case_never_gets_the_real_secrets,
    outcomes_are_compared_and_reported_with_the_code_that_invoke_compiled,
    published_messages_are_compared,
    a_denial_that_the_handler_ignores_is_shown,
    a_test_event_for_sns_needs_no_configuration: features,
    all_mistakes_are_reported_before_the_build,
    a_dead_letter_becomes_a_case_with_the_same_message,
}

const HTTP_HANDLER: &str = r#"
[tenants.acme.handlers.client]
component = "{guests}/http.wasm"
grants.settings.REGION = "eu"
grants.settings.COLOR = "red"
grants.secrets.TOKEN = { env = "A_VARIABLE_THAT_IS_NOT_SET" }
grants.aws_role = "arn:aws:iam::123456789012:role/client"
grants.google_service_account = "client@shop.iam.gserviceaccount.com"
grants.http = [
    { host = "api.example.com", methods = ["GET", "POST"] },
    { host = "https://10.0.0.1" },
    { host = "http://SERVER", private = true },
]
"#;

fn write_case(env: &TestEnv, name: &str, text: &str) {
    let path = env.path(&format!("test-cases/{name}.toml"));
    fs::create_dir_all(path.parent().unwrap()).unwrap();
    fs::write(path, text).unwrap();
}

fn test(env: &TestEnv, component: &str, extra: &[&str]) -> Output {
    let component = guest(component);
    let arguments = [&["test", "--component", component.to_str().unwrap()], extra].concat();
    run(&mut env.pumphouse(&arguments), "")
}

/// The line of a case in the output, and the indented lines below it.
fn section(output: &Output, name: &str) -> String {
    let mut lines =
        output.stdout.lines().skip_while(|it| it.split_whitespace().nth(1) != Some(name));
    let first = lines.next().unwrap_or_else(|| panic!("{name} in {output:#?}"));
    lines.take_while(|line| line.starts_with(' ')).fold(first.to_owned(), |all, it| all + "\n" + it)
}

/// Writes and runs these cases. Each is a name, the text of the case's file, and a text that the
/// case's output must contain.
fn check_cases(env: &TestEnv, component: &str, cases: &[(&str, String, &str)]) -> Output {
    cases.iter().for_each(|(name, text, _)| write_case(env, name, text));
    let output = test(env, component, &["--junit", "reports/junit.xml"]);
    for (name, _, part) in cases {
        let section = section(&output, name);
        assert!(section.contains(part), "{part} in {section}");
        assert_eq!(section.starts_with("ok"), *part == "ok  ", "{section}");
    }
    output
}

/// The text of a case for the guest `http`. That guest sends the requests in `plan`, and rejects
/// the message with the responses as its error.
fn http_case(plan: &Value, rest: &str) -> String {
    format!("message.body = '{plan}'\nexpect.outcome = 'reject'\n{rest}")
}

fn prepared_responses_replace_the_network_and_the_rules_still_apply() {
    let server = TcpListener::bind("127.0.0.1:0").unwrap();
    let address = server.local_addr().unwrap().to_string();
    let env = TestEnv::new(&HTTP_HANDLER.replace("SERVER", &address));

    let request = |method: &str, authority: &str, body: usize| {
        let headers = [["token", "$TOKEN"], ["region", "$REGION"], ["color", "$COLOR"]];
        json!({
            "method": method, "scheme": "https", "authority": authority, "path": "/price?n=2",
            "headers": headers, "body": body,
        })
    };
    let send = |request: Value, rest: &str| http_case(&json!({ "requests": [request] }), rest);
    let get = request("GET", "api.example.com", 0);
    let post = request("POST", "API.example.com:443", 3);
    let price = "[[http]]\nurl = 'https://api.example.com/price'\n";
    let values = "expect.error_contains = '\"status\":201,\"body\":\"cheap\"'
        settings.COLOR = 'blue'
        secrets.TOKEN = 'test-token'";
    let details = "method = 'POST'
        request = { headers = { token = 'test-token', region = 'eu', color = 'blue' }, body = 'xxx' }
        response = { status = 201, body = 'cheap' }";
    let fetched = format!(
        "expect.error_contains = '200 text/plain hi'\n{price}\
         response = {{ headers.content-type = 'text/plain', body_base64 = 'aGk=' }}"
    );

    let cases = [
        ("matches", send(post.clone(), &format!("{values}\n{price}{details}")), "ok  "),
        ("fetch", http_case(&json!({ "requests": [get], "fetch": true }), &fetched), "ok  "),
        (
            "unprepared",
            send(json!({ "authority": address }), ""),
            "/ has no prepared response; add an [[http]] table",
        ),
        ("twice", http_case(&json!({ "requests": [get, get] }), price), "each is used once"),
        (
            "unused",
            send(get.clone(), &price.repeat(2)),
            "the response for GET https://api.example.com/price was never used",
        ),
        (
            "query",
            send(get.clone(), &price.replace("/price", "/price?n=3")),
            "GET https://api.example.com/price?n=2 has no prepared response",
        ),
        (
            "header",
            send(get, &format!("{price}request.headers.color = 'blue'")),
            "header `color`\n      expected: \"blue\"\n      actual:   \"red\"",
        ),
        (
            "body",
            send(post, &format!("{price}method = 'POST'\nrequest.body = 'xx'")),
            "\n      -xx\n      +xxx",
        ),
        (
            "method",
            send(request("PUT", "api.example.com", 0), &format!("{price}method = 'PUT'")),
            "PUT https://api.example.com is not granted",
        ),
        (
            "private",
            send(request("GET", "10.0.0.1", 0), &price.replace("api.example.com", "10.0.0.1")),
            "goes to a private address",
        ),
    ];
    let output = check_cases(&env, "http", &cases);
    assert!(output.stdout.ends_with("\n2 passed, 8 failed\n") && output.code == 1, "{output:#?}");

    server.set_nonblocking(true).unwrap();
    assert_eq!(server.accept().unwrap_err().kind(), ErrorKind::WouldBlock);
}

fn a_case_never_gets_the_real_secrets() {
    let handler = "[tenants.acme.handlers.length]
        component = '{guests}/secrets.wasm'
        grants.secrets.token.env = 'TOKEN'";
    let mut env = TestEnv::new(handler);
    env.set_var("TOKEN", "the real token");

    // The guest rejects the message with the length of its secret.
    let case = "message.body = 'length'\nexpect = { outcome = 'reject', error_contains = '14' }\n";
    let cases = [
        ("given", format!("{case}secrets.token = 'invented token'"), "ok  "),
        ("missing", case.to_owned(), "add the value to [secrets]"),
    ];
    assert_eq!(check_cases(&env, "secrets", &cases).code, 1);
}

fn a_denial_that_the_handler_ignores_is_shown() {
    let env = TestEnv::new("[tenants.acme.handlers.cache]\ncomponent = '{guests}/tcp.wasm'");
    let case = "message.body = 'try redis.internal:6379'\nexpect.outcome = 'reject'".to_owned();
    let warning = "warning: the connection to redis.internal:6379 is not granted; add `grants.tcp";
    let output = check_cases(&env, "tcp", &[("denied", case, "ok  ")]);
    assert!(section(&output, "denied").contains(warning), "{output:#?}");
}

/// The compiled components in the user's cache, each with its inode. A file that is written again
/// gets another inode.
fn list_compiled(env: &TestEnv) -> BTreeMap<PathBuf, u64> {
    let files = fs::read_dir(env.path("user-cache/pumphouse")).unwrap().map(Result::unwrap);
    let files = files.map(|file| (file.path(), file.ino()));
    files.filter(|(path, _)| path.extension().is_some_and(|it| it == "cwasm")).collect()
}

fn outcomes_are_compared_and_reported_with_the_code_that_invoke_compiled() {
    let env = TestEnv::new(&work(""));
    let component = guest("conformance");
    let invoke = ["invoke", component.to_str().unwrap(), "--body", r#"{"do": "ack"}"#];
    assert_eq!(run(&mut env.pumphouse(&invoke), "").stdout, "ack\n");
    let compiled = list_compiled(&env);
    assert!(!compiled.is_empty());

    let case = |body: &Value, expect: &str| format!("message.body = '{body}'\n[expect]\n{expect}");
    let reject = json!({ "do": "reject", "reason": "delivery-error", "text": "no <stock>" });
    let panic = json!({ "do": "log", "text": "about to fail", "then": { "do": "trap" } });
    let steps = json!({ "do": "sequence", "steps": [{ "do": "ack" }, reject] });
    let cases = [
        (
            "good/rejection",
            case(
                &reject,
                "outcome = 'reject'\nreason = 'delivery-error'\nerror_contains = 'stock'",
            ),
            "ok  ",
        ),
        ("good/fault", case(&panic, "outcome = 'fault'"), "ok  "),
        (
            "good/count",
            "message.delivery_count = 1\n".to_owned() + &case(&steps, "outcome = 'reject'"),
            "ok  ",
        ),
        (
            "reason",
            case(&reject, "outcome = 'reject'\nreason = 'none'"),
            "expected: reject (none)\n      actual:   reject (delivery-error): no <stock>",
        ),
        ("text", case(&reject, "outcome = 'reject'\nerror_contains = 'price'"), "with \"price\""),
        ("fault", case(&panic, "outcome = 'ack'"), "about to fail"),
    ];
    let output = check_cases(&env, "conformance", &cases);
    assert_eq!(output.code, 1);
    assert!(section(&output, "fault").contains(".rs:"), "{output:#?}");
    assert_eq!(list_compiled(&env), compiled);

    let junit = fs::read_to_string(env.path("reports/junit.xml")).unwrap();
    for part in [r#"tests="6""#, r#"failures="3""#, "no &lt;stock&gt;", "about to fail"] {
        assert!(junit.contains(part), "{part} in {junit}");
    }

    let filtered = test(&env, "conformance", &["good/"]).ok();
    assert!(filtered.stdout.ends_with("\n3 passed, 0 failed\n"), "{filtered:#?}");
    let none = test(&env, "conformance", &["unknown"]);
    assert!(none.code == 1 && none.stderr.contains("no case in test-cases has"), "{none:#?}");
}

fn published_messages_are_compared() {
    let env = TestEnv::new(&publishing());
    let case = |to: &str, rest: &str| {
        let script = json!({
            "do": "publish", "to": to, "body": { "a": 1, "b": 2 }, "headers": { "type": "parcel" },
            "key": "k", "delay_ms": 5000, "then": { "do": "ack" },
        });
        format!("message.body = '{script}'\nexpect.outcome = 'ack'\n{rest}")
    };
    let expect =
        |keys: &str| case("next", &format!("[[expect.published]]\ndestination = 'next'\n{keys}"));
    let all =
        "body = '{\"b\":2, \"a\":1}'\nheaders.type = 'parcel'\nordering_key = 'k'\ndelay = '5s'";
    let sql =
        "message.body = '{\"do\":\"sql\",\"statement\":\"SELECT\",\"then\":{\"do\":\"ack\"}}'";

    check_cases(
        &env,
        "conformance",
        &[
            ("all", expect(all), "ok  "),
            ("any", case("next", ""), "ok  "),
            (
                "none",
                case("next", "expect.published = []"),
                "expected: none\n      actual:   to next",
            ),
            ("body", expect("body = '{\"a\":1,\"b\":3}'"), "-  \"b\": 3\n      +  \"b\": 2"),
            ("header", expect("headers.type = 'x'"), "1 (to next) has a wrong or missing header"),
            ("key", expect("ordering_key = 'x'"), "expected: \"x\"\n      actual:   \"k\""),
            ("delay", expect("delay = '0s'"), "actual:   \"5s\""),
            ("grant", case("other", ""), "`other` isn't granted"),
            ("sql", format!("{sql}\nexpect.outcome = 'ack'"), "add `--database URL`"),
        ],
    );
}

fn a_test_event_for_sns_needs_no_configuration() {
    let env = TestEnv::new("");
    fs::remove_file(env.config()).unwrap();
    let script = json!({ "do": "lambda-event", "then": "trap" });
    let event =
        json!({ "Records": [{ "Sns": { "Message": script.to_string(), "Subject": "paid" } }] });
    write_case(&env, "sns", "message.file = 'event.json'\nexpect.outcome = 'ack'");
    fs::write(env.path("test-cases/event.json"), event.to_string()).unwrap();

    // The guest logs its event and then fails, because `test` shows a log only for a failed case.
    let mut invoke = env.pumphouse(&["invoke"]);
    invoke.arg(guest("conformance")).arg("test-cases/event.json");
    for output in [test(&env, "conformance", &[]), run(&mut invoke, "")] {
        let text = (output.stdout.clone() + &output.stderr).replace('\\', "");
        assert!(text.contains(r#""EventSource":"aws:sns""#), "{output:#?}");
    }
}

fn all_mistakes_are_reported_before_the_build() {
    let env = TestEnv::new("");
    let test = || run(&mut env.pumphouse(&["test", "--junit", "junit.xml"]), "");
    let empty = test();
    assert!(empty.code == 1 && empty.stderr.contains("has no test cases"), "{empty:#?}");

    write_case(&env, "a", "message.bdoy = ''\nexpect.outcome = 'ack'\nexpect.reason = 'none'");
    write_case(&env, "b", "expect.outcome = 'akc'\n[[http]]\nurl = 'x'\nrequest.body = { a = 1 }");
    write_case(&env, "c", "\n[message");
    write_case(&env, "d", "message = { body = '', body_base64 = 'aGk=' }");
    write_case(&env, "e", "message = { file = 'two.json', id = 'm' }\nexpect.outcome = 'ack'");
    fs::write(env.path("test-cases/two.json"), r#"{"body": "a"} {"body": "b"}"#).unwrap();
    let output = test();
    assert_eq!(output.code, 78, "{output:#?}");
    for (place, part) in [
        ("a.toml:1:", "did you mean `body`?"),
        ("a.toml:3:", "needs the outcome \"reject\""),
        ("b.toml:1:", "unknown value \"akc\""),
        ("b.toml:3:", "invalid URL"),
        ("b.toml:4:", "put the value in quotes"),
        ("c.toml:2:", "syntax"),
        ("d.toml:1:", "`body` is set too"),
        ("d.toml:1:", "`outcome` is missing"),
        ("e.toml:1:", "has 2 messages"),
        ("e.toml:1:", "remove the other keys"),
    ] {
        let is_reported = output.stderr.lines().any(|it| it.contains(place) && it.contains(part));
        assert!(is_reported, "{place} {part} in {}", output.stderr);
    }

    let junit = fs::read_to_string(env.path("junit.xml")).unwrap();
    assert!(junit.contains(r#"errors="1""#) && junit.contains("a.toml:1:"), "{junit}");
}

fn a_dead_letter_becomes_a_case_with_the_same_message() {
    // The guest `http` rejects any body that isn't a list of requests, so both messages become dead
    // letters.
    let config = work("dead_letter.embedded.queue = 'dead'").replace("conformance", "http");
    let env = TestEnv::new(&config);
    let host = env.start();

    // A sender controls the body and the headers, so these have characters that could break the
    // saved TOML file.
    let text = "\"\"\"'\\ \r\n[expect]\n\0\u{1b}\u{7f}é";
    let messages = [
        json!({ "body": text, "headers": { "a.b \"c\"": "it's" }, "ordering_key": "k" }),
        json!({ "body_base64": "/wA=" }),
    ];
    let lines = messages.map(|message| message.to_string()).join("\n");
    fs::write(env.path("messages.json"), lines).unwrap();
    let published = env.command("publish", &["work", "--message", "messages.json", "--json"]);
    let ids = published.ok().published_ids();
    host.wait_until(TIMEOUT, "two dead letters", || {
        env.dead_letters(&["list", "--json"]).stdout.lines().count() == 2
    });

    let save = |id: &str, name: &str| env.dead_letters(&["save-test", id, "--name", name]);
    let read =
        |name: &str| fs::read_to_string(env.path(&format!("test-cases/{name}.toml"))).unwrap();
    assert!(save(&ids[0], "text").ok().stderr.contains("private data"));
    assert_eq!(save(&ids[1], "binary").code, 0);

    let again = save(&ids[0], "binary");
    assert!(again.code == 1 && again.stderr.contains("already exists"), "{again:#?}");
    assert!(read("binary").contains(r#"body_base64 = "/wA=""#));
    assert_eq!(save("unknown", "other").code, 1);
    assert_eq!(host.stop(), 0);

    let unfixed = test(&env, "http", &[]);
    let difference = "expected: ack\n      actual:   reject (unacceptable)";
    assert!(section(&unfixed, "text").contains(difference), "{unfixed:#?}");

    // The guest `conformance` acknowledges both messages. Its log says which message it got, but
    // `test` shows the log only for a failed case. So afterwards, make each case fail.
    assert!(test(&env, "conformance", &[]).ok().stdout.ends_with("\n2 passed, 0 failed\n"));
    for (name, id, bytes) in [("text", &ids[0], text.len()), ("binary", &ids[1], 2)] {
        write_case(&env, name, &read(name).replace("\"ack\"", "\"defer\""));
        let output = test(&env, "conformance", &[name]);
        let seen = format!("id={id} count=0 source=work bytes={bytes}\n");
        assert!(output.stdout.contains(&seen), "{seen} in {output:#?}");
    }
    let case = read("text");
    let fields = [r#"ordering_key = "k""#, r#"headers.'a.b "c"' = "it's""#];
    assert!(fields.iter().all(|it| case.contains(it)) && !case.contains("rejectedBy"), "{case}");
}
