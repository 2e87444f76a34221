//! The words that follow `simurgh`: help, mistakes, and every form that the tools take.

use super::site::Site;
use simurgh_tests::kit::{ask, assert_has, failing_tool, start, tool};

#[test]
fn help_the_manual_and_the_completions_describe_the_same_commands() {
    let (general, page) = (tool(&["help"]), tool(&["manual", "simurgh"]).replace(r"\-", "-"));
    assert_eq!(general, tool(&["--help"]));
    let scripts = ["bash", "zsh", "fish"].map(|shell| tool(&["completions", shell]));
    let commands =
        general.split_once("Commands").unwrap().1.lines().skip(1).map_while(|line| line.split_whitespace().next());
    let mut options = 0;
    for name in commands {
        let help = tool(&["help", name]);
        assert_eq!(help, tool(&[name, "-h"]));
        for option in help.lines().filter_map(|line| line.trim().strip_prefix("--")?.split(' ').next()) {
            options += 1;
            for text in scripts.iter().chain([&page]) {
                assert_has(text, option);
            }
        }
    }
    assert!(options > 10);
}

#[test]
fn a_mistyped_command_or_option_gets_a_suggestion() {
    for (words, suggestion) in [
        (&["bakup", "a", "b"][..], "backup"),
        (&["check-conf"], "check-config"),
        (&["frobnicate"], "simurgh help"),
        (&["help", "restor"], "restore"),
        (&["check-aof", "--fixx", "a"], "--fix"),
        (&["restore", "a", "b"], "--to <MOMENT>"),
    ] {
        let text = failing_tool(words);
        assert!(text.contains(suggestion) && !text.contains("FATAL"), "{words:?}: {text}");
    }
    assert_has(&failing_tool(&["missing.conf"]), "can't open config file");
}

#[test]
fn a_configuration_file_may_have_a_name_like_a_command() {
    let mut site = Site::new("ours");
    for name in ["help", "bakup"] {
        site.write(name, "timeout 77\n");
        assert_eq!(ask(&mut site.start(name), "CONFIG GET timeout"), "timeout 77");
    }
}

#[test]
fn options_stand_anywhere_and_a_moment_needs_no_quotes() {
    let mut server = start(&[]);
    server.terminate().unwrap();
    let folder = server.folder().display();
    for (number, form) in [
        "restore --to 0 seconds ago FOLDER TARGET",
        "restore --to=0 seconds ago FOLDER TARGET",
        "restore FOLDER TARGET --to 0 seconds ago",
        "restore FOLDER TARGET --to=now --allow-outdated",
        "restore FOLDER --to now TARGET",
        "convert --rdb-version 9 FOLDER TARGET",
        "convert FOLDER TARGET --rdb-version=9",
        "check-aof FOLDER --fix",
    ]
    .iter()
    .enumerate()
    {
        let line = form.replace("FOLDER", &folder.to_string()).replace("TARGET", &format!("{folder}/{number}"));
        tool(&line.split(' ').collect::<Vec<_>>());
    }
    let repeated =
        ["upgrade", "--probation", "1", "/missing", "--probation=2", "--no-verify", "--no-verify", "--dir", "-d"];
    assert_has(&failing_tool(&repeated), "/missing");
}

#[test]
fn an_error_in_the_configuration_has_the_format_of_the_log() {
    let mut site = Site::new("ours");
    site.write("redis.conf", "maxclients many\nlog-format json\n");
    let output = site.refusal("redis.conf");
    assert!(output.starts_with('{') && output.lines().count() == 1, "{output}");
    assert_has(&output, "maxclients many");
}
