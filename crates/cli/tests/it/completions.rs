//! `seaworthy completion`.

use testkit::Cli;

#[test]
#[ignore = "needs bash"]
fn bash_completes_commands_and_their_options() {
    let cli = Cli::new(testkit::binary("seaworthy"));
    let script = cli.run(["completion", "bash"]).exits(0).to_owned();
    assert_eq!(cli.run(["completions", "bash"]).exits(0), script, "the former name still works");
    let bash = Cli::new("/bin/bash");
    bash.write("seaworthy.bash", script);
    let completes = |words: &[&str]| {
        let line = words.join(" ");
        let last = words.last().expect("a word");
        let ask = format!(
            "source seaworthy.bash; COMP_WORDS=({line}); COMP_CWORD={}; _seaworthy seaworthy '{last}' ''; \
             echo ${{COMPREPLY[@]}}",
            words.len() - 1
        );
        bash.run(["-c", &ask]).exits(0).trim().to_owned()
    };
    assert_eq!(completes(&["seaworthy", "tri"]), "trial");
    assert_eq!(completes(&["seaworthy", "check", "--mani"]), "--manifests");
}
