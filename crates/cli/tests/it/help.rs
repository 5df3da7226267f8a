//! Snapshots of every `--help` page. Commands and flags are a released interface.

use testkit::Cli;

fn pages(cli: &Cli, command: &[&str]) -> String {
    let help = cli.run(command.iter().chain(&["--help"])).exits(0).to_owned();
    let list = help.split_once("Commands:\n").map_or("", |(_, list)| list);
    let rows = list.lines().take_while(|row| !row.is_empty()).filter(|row| !row.starts_with("   "));
    let subcommands = rows.filter_map(|row| row.split_whitespace().next()).filter(|name| *name != "help");
    let below: String = subcommands.map(|name| pages(cli, &[command, &[name]].concat())).collect();
    format!("$ {} --help\n{help}\n{below}", [&["seaworthy"], command].concat().join(" "))
}

#[test]
fn every_help_page_matches_its_snapshot() {
    let pages = pages(&Cli::new(env!("CARGO_BIN_EXE_seaworthy")), &[]);
    testkit::expect_file(env!("CARGO_MANIFEST_DIR"), "tests/fixtures/help.txt", &pages);
}
