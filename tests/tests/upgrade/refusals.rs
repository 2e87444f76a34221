//! What is checked before a binary runs, and the states in which a server refuses an upgrade.

use super::fixture::*;
use simurgh_tests::kit::*;
use simurgh_tests::server::Server;
use std::process::Command;

fn shell(server: &Server, line: &str) -> String {
    let output = Command::new("sh").args(["-ec", line]).current_dir(server.folder()).output().unwrap();
    assert!(output.status.success(), "{line}: {output:?}");
    String::from_utf8(output.stdout).unwrap()
}

#[test]
fn the_verified_bytes_run_even_if_the_file_changes_afterwards() {
    let server = start(&[]);
    let (file, old) = (server.folder().join("new"), serving_process(&server));
    std::fs::copy(our_binary(), &file).unwrap();
    let (sum, executable) = (shell(&server, "sha256sum new"), info(&mut connect(&server), "executable"));
    signal("STOP", &old);
    let mut run = UpgradeRun::start(&server, file.clone(), &format!("--sha256={} {SHORT}", &sum[..64]));
    run.reach("has the SHA-256 sum");
    std::fs::write(file, "#!/bin/sh\n").unwrap();
    signal("CONT", &old);
    assert!(!run.succeeds("has passed").contains("The next start"));
    assert_eq!(info(&mut connect(&server), "executable"), executable);
}

#[test]
fn a_server_from_before_the_previous_release_is_told_to_go_step_by_step() {
    let server = start(&[]);
    // A copy of this build whose `--version` names an old release.
    let edit = "s/bits=64 Simurgh ..../bits=64 Simurgh 0.4./";
    shell(&server, &format!("LC_ALL=C sed '{edit}' '{}' >old", our_binary().display()));
    let file = server.folder().join("old");
    let options = format!("--no-verify {SHORT}");
    UpgradeRun::start(&server, file, &options).succeeds("has passed");

    let old = serving_process(&server);
    let report = UpgradeRun::start(&server, our_binary(), &options).fails("is older than 0.5");
    assert_has(&report, "Go one release at a time");
    assert_eq!(serving_process(&server), old);
}

#[test]
#[ignore = "needs the program `openssl`"]
fn a_binary_with_a_wrong_sum_or_signature_never_runs() {
    let server = start(&[]);
    let file = script(&server, &format!("touch ran; {REAL}"));
    shell(
        &server,
        "for k in a b; do openssl genpkey -algorithm ed25519 -out $k; openssl pkey -in $k -pubout -out $k.pub; done",
    );
    shell(&server, "openssl pkeyutl -sign -rawin -inkey a -in candidate -out sig");
    for (options, message) in [
        ("", "choose how"),
        ("--signature sig", "choose how"),
        ("--no-verify --sha256 00", "choose how"),
        ("--no-verify --probation nan", "invalid value 'nan'"),
        ("--sha256=", "Fetch it again"),
        ("--signature sig --key b.pub", "is not a signature"),
        ("--signature sig --key a", "not an Ed25519 public key"),
        ("--signature sig --key a.pub --sha256 00", "Fetch it again"),
    ] {
        UpgradeRun::start(&server, file.clone(), options).fails(message);
    }
    assert!(!server.folder().join("ran").exists());
    UpgradeRun::start(&server, file, &format!("--signature sig --key a.pub {SHORT}")).succeeds("The next start runs");
    assert!(server.folder().join("ran").exists());
}

#[test]
fn a_folder_without_a_server_is_left_as_it_was() {
    let server = start(&[]);
    shell(&server, "mkdir empty");
    UpgradeRun::of_script(&server, REAL, "--dir empty --timeout 1").fails("no server has answered in empty");
    shell(&server, "rmdir empty");
}

#[test]
fn a_file_that_is_no_program_and_a_wrapper_that_forks_are_refused() {
    let server = start(&[]);
    shell(&server, r"printf '\177ELF\0\0' > cut");
    UpgradeRun::start(&server, "cut".into(), &format!("--no-verify {SHORT}")).fails("Not upgraded");
    UpgradeRun::of_script(&server, r#""$real" "$@"; exit"#, SHORT).fails("let the wrapper use exec");
}

#[test]
fn a_paused_server_refuses_and_a_saving_one_finishes_first() {
    let server = start(&[]);
    let mut client = connect(&server);
    ask_ok(&mut client, "CLIENT PAUSE 600000 WRITE");
    UpgradeRun::of_script(&server, REAL, SHORT).fails("CLIENT PAUSE");
    for request in ["CLIENT UNPAUSE", "SET k v", "CONFIG SET rdb-key-save-delay 600000000", "BGSAVE"] {
        ask_ok(&mut client, request);
    }
    let mut run = UpgradeRun::of_script(&server, REAL, SHORT);
    run.reach("Waiting for the snapshot");
    ask_ok(&mut client, "CONFIG SET rdb-key-save-delay 0");
    run.succeeds("has passed");
    assert!(server.folder().join("dump.rdb").exists());
}

#[test]
#[ignore = "needs root, to run the tool as another user"]
fn another_user_cannot_upgrade_even_if_the_folder_is_open() {
    let server = start(&[]);
    script(&server, "touch ran");
    // A file that this process writes can stay open in another test's new process, and cannot be run meanwhile.
    shell(&server, &format!("cp '{}' tool; chmod 777 . tool candidate", our_binary().display()));
    let mut command = Command::new("./tool");
    command.args(["upgrade", "candidate", "--no-verify", "--timeout", "60"]).current_dir(server.folder());
    std::os::unix::process::CommandExt::uid(&mut command, 65534);
    UpgradeRun::of_command(command).fails("user 65534 may not upgrade");
    assert!(!server.folder().join("ran").exists());
}
