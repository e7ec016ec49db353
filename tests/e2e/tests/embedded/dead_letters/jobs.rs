//! Checks which events end a dead-letter job, and which don't. The job runs in the host. The
//! command only starts it and follows its progress.

use std::fs::{self, File};
use std::process::{Child, Stdio};

use pumphouse_e2e::script::{done, done_after, reject_until_redriven};
use pumphouse_e2e::{Host, Signal, TIMEOUT, TestEnv, get, get_with_token, request, wait_until};
use rustix::process::{Pid, kill_process};
use serde_json::{Value, json};

use crate::dead_letters::redrive::{DEAD_LETTER, poison};
use crate::support::common::work;
use crate::tenants::tokens::create_token;

pumphouse_e2e::tests! {
    d_6_a_job_outlives_its_command_and_another_command_cancels_it,
    a_termination_or_a_closed_pipe_cancels_the_job,
    a_second_ctrl_c_does_not_wait_for_the_call_in_progress,
    a_signal_during_its_scan_ends_an_export,
    a_job_takes_a_limited_number_of_ids,
    a_command_that_loses_contact_says_how_to_stop_its_job,
    a_tenants_job_stops_with_its_token_or_its_destination,
}

/// The configuration of another tenant, whose dead letters go to this queue.
fn other_tenant(queue: &str) -> String {
    let config = work(&format!("dead_letter.embedded.queue = \"{queue}\""));
    config.replace("acme", "globex").replace("work", "other")
}

/// Starts a host with 100 dead letters. That is enough for a redrive of one per second to outlast
/// any wait in these tests.
fn start_with_dead_letters() -> (TestEnv, Host) {
    let env = TestEnv::new(&(work(DEAD_LETTER) + &other_tenant("separate")));
    let host = env.start();
    poison(&env, &host, &vec![reject_until_redriven(&done()); 100]);
    (env, host)
}

/// Starts a redrive of one dead letter per second, and waits until its job runs. Returns the
/// command's process and the job's id.
fn spawn_slow_redrive(env: &TestEnv, host: &Host, token: &str) -> (Child, String) {
    let mut command = env.pumphouse(&["dead-letters", "redrive", "--all", "--rate", "1"]);
    command.env("PUMPHOUSE_URL", env.admin()).env("PUMPHOUSE_TOKEN", token);
    let command = command.stdout(Stdio::piped()).stderr(Stdio::piped()).spawn().unwrap();

    let job = host.wait_for(TIMEOUT, "the job", || running_jobs(env, token).pop());
    (command, job["id"].as_str().unwrap().to_owned())
}

fn running_jobs(env: &TestEnv, token: &str) -> Vec<Value> {
    let list = get_with_token(&(env.admin() + "/v1/jobs"), token).unwrap().json();
    list["jobs"].as_array().unwrap().clone()
}

fn wait_for_end(env: &TestEnv, host: &Host, job: &str) -> Value {
    host.wait_for(TIMEOUT, "the job's end", || {
        let status = get(&format!("{}/v1/jobs/{job}", env.admin()))?.json();
        (status["done"] == true).then_some(status)
    })
}

fn send(command: &Child, signal: Signal) {
    kill_process(Pid::from_child(command), signal).unwrap();
}

/// Waits for the command to end. Returns its exit code and its standard error.
fn finish(mut command: Child) -> (Option<i32>, String) {
    wait_until(TIMEOUT, "the command's end", || command.try_wait().unwrap().is_some());
    let output = command.wait_with_output().unwrap();
    (output.status.code(), String::from_utf8(output.stderr).unwrap())
}

fn revoke(env: &TestEnv, name: &str) {
    let url = format!("{}/v1/tokens/{name}", env.admin());
    assert_eq!(request("DELETE", &url, &env.token(), &Value::Null).status, 204);
}

fn d_6_a_job_outlives_its_command_and_another_command_cancels_it() {
    let (env, host) = start_with_dead_letters();
    let token = create_token(&env, "acme/laptop", "operate");
    let (command, job) = spawn_slow_redrive(&env, &host, &token);

    send(&command, Signal::KILL);
    finish(command);
    let before = env.done_ids().len();
    host.wait_until(TIMEOUT, "two more calls", || env.done_ids().len() >= before + 2);

    let list = env.dead_letters(&["jobs"]).ok().stdout;
    assert!([&job, "redrive", "token acme/laptop"].iter().all(|it| list.contains(it)), "{list}");
    assert!(running_jobs(&env, &create_token(&env, "globex/curious", "read")).is_empty());

    let _ = env.dead_letters(&["jobs", "--cancel", &job]).ok();
    let status = wait_for_end(&env, &host, &job);
    assert_eq!(status["cancelled"], true);
    assert_eq!(status["finished"], env.done_ids().len());
    assert_eq!(env.dead_letters(&["jobs"]).ok().stdout, "no jobs are running\n");
}

fn a_termination_or_a_closed_pipe_cancels_the_job() {
    let (env, host) = start_with_dead_letters();
    let terminate = |command: &mut Child| send(command, Signal::TERM);
    let close_pipe = |command: &mut Child| drop(command.stdout.take());

    for interrupt in [terminate, close_pipe] {
        let (mut command, job) = spawn_slow_redrive(&env, &host, &env.token());
        interrupt(&mut command);

        let (code, stderr) = finish(command);
        assert!(code == Some(1) && stderr.contains("it was cancelled"), "{code:?} {stderr}");
        assert_eq!(wait_for_end(&env, &host, &job)["cancelled"], true);
    }
}

/// Starts a redrive whose only call takes ten minutes, and waits until that call has begun. Other
/// jobs on the same dead-letter queue must wait for this job.
fn start_with_endless_redrive() -> (TestEnv, Host, Child) {
    let env = TestEnv::new(&work(DEAD_LETTER).replace(r#"deadline = "2s""#, r#"deadline = "10m""#));
    let host = env.start();
    poison(&env, &host, &[reject_until_redriven(&done_after(600_000))]);
    let (command, _) = spawn_slow_redrive(&env, &host, &env.token());
    host.wait_until(TIMEOUT, "the second call", || env.calls().len() == 2);
    (env, host, command)
}

fn a_second_ctrl_c_does_not_wait_for_the_call_in_progress() {
    let (_env, host, command) = start_with_endless_redrive();

    send(&command, Signal::INT);
    host.wait_for_line("dead-letter job cancelled");
    send(&command, Signal::INT);

    let (code, stderr) = finish(command);
    assert!(code == Some(130) && stderr.contains("may continue"), "{code:?} {stderr}");
    host.kill();
}

fn a_signal_during_its_scan_ends_an_export() {
    let (env, host, _redrive) = start_with_endless_redrive();
    let mut export = env.pumphouse(&["dead-letters", "export", "--all"]);
    let output = File::create(env.path("export.json")).unwrap();
    let export = export.stdout(output).stderr(Stdio::piped()).spawn().unwrap();
    host.wait_until(TIMEOUT, "the scan", || running_jobs(&env, &env.token()).len() == 2);

    send(&export, Signal::TERM);

    let (code, stderr) = finish(export);
    assert!(code == Some(1) && stderr.contains("interrupted"), "{code:?} {stderr}");
    assert_eq!(fs::read_to_string(env.path("export.json")).unwrap(), "");
    host.kill();
}

fn a_job_takes_a_limited_number_of_ids() {
    let env = TestEnv::new(&work(DEAD_LETTER));
    let _host = env.start();
    let body = json!({ "filter": { "ids": vec!["a"; 100_001] } });

    for operation in ["scan", "redrive", "discard"] {
        let url = format!("{}/v1/dead-letters/{operation}", env.admin());
        assert_eq!(request("POST", &url, &env.token(), &body).status, 400, "{operation}");
    }
}

fn a_command_that_loses_contact_says_how_to_stop_its_job() {
    let (env, host) = start_with_dead_letters();
    let token = create_token(&env, "acme/laptop", "operate");
    let (mut command, job) = spawn_slow_redrive(&env, &host, &token);
    // Wait for the command's first output. By then it knows the job's id.
    std::io::Read::read_exact(command.stdout.as_mut().unwrap(), &mut [0]).unwrap();

    host.kill();

    let (code, stderr) = finish(command);
    assert!(code == Some(1) && stderr.contains(&format!("--cancel {job}")), "{code:?} {stderr}");
}

fn a_tenants_job_stops_with_its_token_or_its_destination() {
    let (env, host) = start_with_dead_letters();
    let error_after = |name: &str, change: &dyn Fn()| {
        let (url, token) = (env.admin(), create_token(&env, name, "operate"));
        let (url, body) = (url + "/v1/dead-letters/redrive", json!({ "all": true, "rate": 1 }));
        let before = env.done_ids().len();
        let job = request("POST", &(url + "?wait_ms=0"), &token, &body).json();
        host.wait_until(TIMEOUT, "a call", || env.done_ids().len() > before);

        change();
        wait_for_end(&env, &host, job["id"].as_str().unwrap())["errors"].to_string()
    };

    let error = error_after("acme/first", &|| revoke(&env, "acme/first"));
    assert!(error.contains("its token was revoked"), "{error}");

    let shared = work(DEAD_LETTER) + &other_tenant("dead");
    let error = error_after("acme/second", &|| env.configure(&shared));
    assert!(error.contains("is now shared"), "{error}");
}
