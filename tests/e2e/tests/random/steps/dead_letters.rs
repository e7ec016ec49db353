//! Steps of the random test in which the operator redrives, corrects and discards dead letters.

use std::fs;

use jiff::Timestamp;
use pumphouse_e2e::Output;
use rand::RngExt;
use rand::rngs::StdRng;
use rand::seq::IndexedRandom;
use serde_json::Value;

use crate::brokers::{Stored, text_fields};
use crate::config::original_name;
use crate::customers;
use crate::journal::{Period, Redriven};
use crate::machine::Machine;
use crate::protocol::{Body, PERMANENT, TEMPORARY};
use crate::run::Run;

/// Redrives with random options. Some options are unsafe with some of the run's features, and the
/// host must refuse those.
pub(super) fn redrive(run: &Run<'_>, random: &mut StdRng) {
    let mut arguments = match random.random_bool(0.5) {
        true => vec!["--all", "--to", "orders"],
        false => vec!["--text", TEMPORARY, "--search", TEMPORARY],
    };
    if random.random_bool(0.3) {
        arguments.extend(["--via", "source"]);
        run.journal.lock().first_redrive_via_source.get_or_insert_with(Timestamp::now);
    }
    run_redrive(run, run.any_machine(random), &arguments);
}

/// Redrives all dead letters at the end of a run. The checker expects that afterwards none is left
/// that a redrive could repair.
pub(super) fn redrive_the_rest(run: &Run<'_>, random: &mut StdRng) {
    run_redrive(run, run.any_machine(random), &["--all", "--to", "orders"]);
}

/// Redrives one dead letter with a body that succeeds.
pub(super) fn correct(run: &Run<'_>, random: &mut StdRng) {
    let machine = run.any_machine(random);
    let ids = list(run, machine);
    let Some(id) = ids.choose(random) else { return };

    let (number, _) = run.operator.lock().dead_letters[id];
    let body = serde_json::to_string(&Body { number, ..Body::default() }).unwrap();
    fs::write(machine.env.path("corrected.json"), body).unwrap();
    run_redrive(run, machine, &[id, "--with-body", "corrected.json"]);
}

pub(super) fn discard(run: &Run<'_>, random: &mut StdRng) {
    let machine = run.any_machine(random);
    let file = machine.env.path("saved.json");
    let began = Timestamp::now();
    let search = if random.random_bool(0.5) { &["--search", PERMANENT][..] } else { &[] };
    run_job(machine, &[&["discard", "--text", PERMANENT, "--save", "saved.json"], search].concat());
    run.journal.lock().discards.push(Period::since(began));

    // Without a host, the command may fail before it creates the file.
    let Ok(text) = fs::read_to_string(&file) else { return };
    fs::remove_file(file).unwrap();
    run.journal.lock().saved.extend(json_lines(&text).map(|message| to_stored(&message)));
}

/// Reads the dead letters that are left in the store at the end of a run. The export may be
/// incomplete for a broker's ordered queue, but the test reads those queues itself.
pub(crate) fn export(run: &Run<'_>) -> Vec<Stored> {
    let output = run_job(&run.machines[0], &["export", "--all"]);
    let is_in_store = |message: &Value| message["source"].as_str().unwrap().starts_with("store ");
    let stored = json_lines(&output.stdout).filter(is_in_store).map(|message| to_stored(&message));
    let number_of = |it: &Stored| serde_json::from_str::<Body>(&it.body).unwrap().number;
    stored.filter(|it| !customers::has_number(number_of(it))).collect()
}

fn run_redrive(run: &Run<'_>, machine: &Machine, arguments: &[&str]) {
    list(run, machine);
    let began = Timestamp::now();
    let output = run_job(machine, &[&["redrive", "--json"], arguments].concat());
    run.journal.lock().redrives.push(Period::since(began));

    for result in json_lines(&output.stdout).filter(|line| line["result"] == "handled") {
        let known = run.operator.lock().dead_letters.get(result["id"].as_str().unwrap()).cloned();
        if let Some((number, Some(handler))) = known {
            run.journal.lock().redriven.push(Redriven { number, handler });
        }
    }
}

/// Runs `pumphouse dead-letters`. Exit code 1 is accepted, because the command fails if a handler
/// fails again, or if it can't see all dead letters.
fn run_job(machine: &Machine, arguments: &[&str]) -> Output {
    let output = machine.command(&[&["dead-letters"], arguments].concat(), "");
    assert!(output.code <= 1, "{output:#?}");
    output
}

/// Returns the ids of the first 1,000 dead letters that the host knows, without the customers'. Also
/// remembers the message and the handler of each, so that a redrive's results can be matched to them.
fn list(run: &Run<'_>, machine: &Machine) -> Vec<String> {
    let page = machine.get("/v1/dead-letters?limit=1000");
    let known = &mut run.operator.lock().dead_letters;

    let mut ids = Vec::new();
    for entry in page["entries"].as_array().into_iter().flatten() {
        if entry["subscription"].as_str().is_some_and(|it| it.starts_with(customers::NAME)) {
            continue;
        }
        let id = entry["id"].as_str().unwrap().to_owned();
        if !known.contains_key(&id) {
            let dead_letter = machine.get(&format!("/v1/dead-letters/{id}"));
            let Some(body) = dead_letter["message"]["body"].as_str() else { break };
            let body: Body = serde_json::from_str(body).unwrap();
            let handler = entry["handler"].as_str().map(|name| original_name(name).to_owned());
            known.insert(id.clone(), (body.number, handler));
        }
        ids.push(id);
    }
    ids
}

fn json_lines(text: &str) -> impl Iterator<Item = Value> {
    text.lines().map(|line| serde_json::from_str(line).unwrap())
}

fn to_stored(message: &Value) -> Stored {
    Stored::new(message["body"].as_str().unwrap().as_bytes(), text_fields(&message["headers"]))
}
