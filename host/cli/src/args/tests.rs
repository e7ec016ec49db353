//! Keeps the command line uniform.

use std::collections::BTreeMap;

use clap::{Arg, Parser};

use super::help::{GROUPS, RARE, command, suggest_flag};
use super::{Arguments, Command};

/// All commands and subcommands, with the global flags that they inherit.
fn all_commands() -> Vec<clap::Command> {
    let mut root = command();
    root.build();
    let with_children = |parent| [parent].into_iter().chain(clap::Command::get_subcommands(parent));
    root.get_subcommands().flat_map(with_children).cloned().collect()
}

fn value_name(argument: &Arg) -> &str {
    argument.get_value_names().map_or("", |names| names[0].as_str())
}

#[test]
fn every_visible_command_is_in_one_group_and_hidden_ones_are_named() {
    let root = command();
    let names = |is_hidden| {
        let commands = root.get_subcommands().filter(|it| it.is_hide_set() == is_hidden);
        Vec::from_iter(commands.map(clap::Command::get_name))
    };
    assert_eq!(names(false), GROUPS.map(|(_, names)| names).concat());
    assert_eq!(names(true), [&RARE[..], &["worker"]].concat());

    let help = command().render_long_help().to_string();
    assert!(names(false).iter().all(|name| help.contains(&format!("\n  {name} "))), "{help}");
    assert!(help.lines().all(|line| line.len() <= 100), "{help}");
}

#[test]
fn a_flag_has_the_same_form_in_every_command() {
    let commands = all_commands();
    let (mut forms, mut letters) = (BTreeMap::new(), BTreeMap::new());
    for flag in commands.iter().flat_map(clap::Command::get_arguments) {
        let Some(long) = flag.get_long() else { continue };
        let form = (flag.get_short(), value_name(flag), flag.get_value_parser().type_id());
        assert_eq!(*forms.entry(long).or_insert(form), form, "--{long}");
        assert_eq!(flag.get_all_aliases(), None, "--{long}");
        if let Some(letter) = flag.get_short() {
            assert_eq!(*letters.entry(letter).or_insert(long), long, "-{letter}");
        }
    }
}

#[test]
fn there_is_one_way_to_name_a_folder_a_configuration_a_handler_and_a_time() {
    for command in all_commands() {
        let name = command.get_name();
        let has = |long| command.get_arguments().any(|it| it.get_long() == Some(long));
        assert!(has("folder") && (has("config") || !has("url")), "{name}");

        for argument in command.get_arguments() {
            let id = argument.get_id().as_str();
            let allowed: &[&str] = match (id, value_name(argument)) {
                (_, "FOLDER" | "DIRECTORY" | "DIR" | "PROJECT") => &["folder"],
                (_, "TIME") | ("since" | "until", _) => &["since", "until"],
                _ if id.contains("config") => &["config"],
                _ if id.contains("handler") => &["handler", "to-handler"],
                _ => continue,
            };
            assert!(argument.get_long().is_some_and(|it| allowed.contains(&it)), "{name}: {id}");
        }
    }
}

#[test]
fn a_suggested_command_reaches_the_same_host_and_handler() {
    let line = "pumphouse -C it's deploy -c a.toml --url localhost:1 --handler orders";
    let Command::Deploy(deploy) = Arguments::parse_from(line.split(' ')).command else { panic!() };
    assert_eq!(
        deploy.handler.command_line("rollback"),
        r"pumphouse rollback -C 'it'\''s' --config a.toml --url http://localhost:1 --handler orders"
    );
}

#[test]
fn a_file_or_folder_without_its_flag_gets_a_tip() {
    for (name, word, tip) in [("run", "a.toml", "use --config a.toml"), ("dev", ".", "use -C .")] {
        let error = command().try_get_matches_from(["pumphouse", name, word]).unwrap_err();
        let error = suggest_flag(error).to_string();
        assert!(error.contains(tip), "{error}");
    }
}
