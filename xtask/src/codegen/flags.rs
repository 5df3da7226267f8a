//! The flags and admission plugins that each release removes, found by asking its binaries.
//!
//! `--help` omits most deprecated flags, so comparing it would report them too early and miss their removal. It only
//! supplies candidates, as does the source that hides flags. A flag is removed when the binary starts to reject it.

use std::collections::{BTreeMap, BTreeSet};
use std::fs;
use std::path::{Path, PathBuf};
use std::process::Command;

use regex::Regex;

use super::releases::Release;
use super::{Outcome, table};
use crate::steps;

/// A release whose binaries are on conda-forge.
pub struct Build {
    pub minor: u8,
    patch: u8,
    /// The date of the package.
    date: &'static str,
}

/// One build of each minor version, oldest first and without gaps.
pub const BUILDS: [Build; 6] = [
    Build { minor: 29, patch: 4, date: "2024-04-17" },
    Build { minor: 30, patch: 3, date: "2024-07-18" },
    Build { minor: 31, patch: 4, date: "2024-12-11" },
    Build { minor: 32, patch: 3, date: "2025-03-12" },
    Build { minor: 33, patch: 4, date: "2025-08-14" },
    Build { minor: 34, patch: 3, date: "2025-12-11" },
];

/// Each component, with the directories of `k8s.io/kubernetes` that declare its flags.
const COMPONENTS: [(&str, &[&str]); 5] = [
    ("kube-apiserver", &["cmd/kube-apiserver", "pkg/controlplane/apiserver", "pkg/kubeapiserver"]),
    ("kube-controller-manager", &["cmd/kube-controller-manager"]),
    ("kube-proxy", &["cmd/kube-proxy"]),
    ("kube-scheduler", &["cmd/kube-scheduler"]),
    ("kubelet", &["cmd/kubelet"]),
];

/// The name of a row is part of its findings' identities, so these flags keep their released rows: the name that the row
/// would get, a part of the flag, and the released name.
const RELEASED_NAMES: [(&str, &str, &str); 6] = [
    ("kube-apiserver-1.30", "=SecurityContextDeny", "security-context-deny"),
    ("kube-apiserver-1.31", "=PersistentVolumeLabel", "persistent-volume-label"),
    ("kube-apiserver-1.33", "--cloud-", "cloud-provider"),
    ("kube-controller-manager-1.31", "--horizontal-pod-autoscaler-", "autoscaler-delays"),
    ("kube-controller-manager-1.31", "--volume-host-", "volume-hosts"),
    ("kube-proxy-1.31", "--proxy-port-range", "proxy-port-range"),
];

/// Ends each command line that tests a flag, so that the component never starts.
const UNKNOWN_FLAG: &str = "--no-such-flag";

pub fn table(releases: &[Release]) -> Outcome<String> {
    let mut content = "apiVersion: seaworthy.dev/v1alpha1\nkind: UpgradeData\nremovedFlags:\n".to_owned();

    for (old, new) in BUILDS.iter().zip(&BUILDS[1..]) {
        let source = releases.iter().find(|release| release.minor == old.minor && new.minor == old.minor + 1);
        let source = source
            .ok_or_else(|| format!("BUILDS or modules.txt lacks the release before 1.{}", new.minor))?;
        let old_programs = old.install()?;
        let new_programs = new.install()?;

        for (component, directories) in COMPONENTS {
            let mut hidden = BTreeSet::new();
            for directory in directories {
                hidden.extend(hidden_flags(&go_source(source, directory)?));
            }

            let flags = removed(&old_programs.join(component), &new_programs.join(component), hidden)?;
            content += &rows(component, new, &flags);
        }
    }

    Ok(table::with_head("Removed flags.", &["the binaries of conda-forge"], &content))
}

impl Build {
    fn version(&self) -> String {
        format!("1.{}.{}", self.minor, self.patch)
    }

    /// Downloads the binaries, unless they are cached, and returns their directory.
    fn install(&self) -> Outcome<PathBuf> {
        let version = self.version();
        let prefix = crate::test::cache_directory().join("tools").join(format!("kubernetes-{version}"));
        let complete = prefix.join("complete");

        if !complete.exists() {
            let mut command = Command::new("micromamba");
            command.args(["create", "--yes", "--quiet", "--override-channels", "--channel", "conda-forge"]);
            command.arg("--prefix").arg(&prefix);
            command.args(["server", "node"].map(|package| format!("kubernetes-{package}=={version}")));

            steps::run(&mut command, "").map_err(|failure| failure.message)?;
            fs::write(&complete, "").map_err(|error| format!("{}: {error}", complete.display()))?;
        }
        Ok(prefix.join("bin"))
    }
}

/// Returns the flags that the program `old` accepts and `new` rejects.
fn removed(old: &Path, new: &Path, mut candidates: BTreeSet<String>) -> Outcome<Vec<String>> {
    candidates.extend(shown_flags(old)?);

    let mut flags = Vec::new();
    for flag in candidates.difference(&shown_flags(new)?) {
        // The list of admission plugins hides none.
        let is_plugin = flag.contains('=');
        if is_plugin || rejects(new, flag)? && !rejects(old, flag)? {
            flags.push(flag.clone());
        }
    }
    Ok(flags)
}

fn shown_flags(program: &Path) -> Outcome<BTreeSet<String>> {
    let flags = parse_help(&output(program, &["--help"])?);

    let lacks_plugins = flags.contains("--enable-admission-plugins")
        && !flags.contains("--enable-admission-plugins=ServiceAccount");
    if !flags.contains("--help") || lacks_plugins || !rejects(program, UNKNOWN_FLAG)? {
        return Err(format!("{}: its help or its errors have an unknown format", program.display()));
    }
    Ok(flags)
}

fn rejects(program: &Path, flag: &str) -> Outcome<bool> {
    let printed = output(program, &[&format!("{flag}=1"), UNKNOWN_FLAG])?;
    Ok(printed.contains(&format!("unknown flag: {flag}")))
}

fn output(program: &Path, arguments: &[&str]) -> Outcome<String> {
    let output = steps::output(Command::new(program).args(arguments)).map_err(|failure| failure.message)?;
    Ok(String::from_utf8_lossy(&[output.stdout, output.stderr].concat()).into_owned())
}

/// Returns the flags of a help text, and `--flag=PLUGIN` for each admission plugin.
fn parse_help(help: &str) -> BTreeSet<String> {
    let pattern = r"(?m)^  (?:-\w, |    )(--[\w-]+)(?:.*list of admission plugins: ([\w, ]+))?";

    let mut flags = BTreeSet::new();
    for line in Regex::new(pattern).expect("a valid pattern").captures_iter(help) {
        let flag = &line[1];
        flags.insert(flag.to_owned());

        // The deprecated --admission-control has the list too.
        if let Some(plugins) = line.get(2).filter(|_| flag.ends_with("-admission-plugins")) {
            flags.extend(plugins.as_str().split(", ").map(|plugin| format!("{flag}={plugin}")));
        }
    }
    flags
}

fn hidden_flags(source: &str) -> Vec<String> {
    let call = Regex::new(r#"\.Mark(?:Deprecated|Hidden)\(\s*"([\w-]+)""#).expect("a valid pattern");
    call.captures_iter(source).map(|call| format!("--{}", &call[1])).collect()
}

/// Returns the text of all Go files under a directory.
fn go_source(release: &Release, directory: &str) -> Outcome<String> {
    let mut source = String::new();
    for name in release.files(directory)? {
        if Path::new(&name).extension().is_some_and(|extension| extension == "go") {
            source += &release.text(&format!("{directory}/{name}"))?;
        }
    }
    for name in release.directories(directory)? {
        source += &go_source(release, &format!("{directory}/{name}"))?;
    }
    Ok(source)
}

fn rows(component: &str, build: &Build, flags: &[String]) -> String {
    let Build { minor, date, .. } = build;
    let default_name = format!("{component}-1.{minor}");

    let mut by_name: BTreeMap<&str, Vec<&str>> = BTreeMap::new();
    for flag in flags {
        let released =
            RELEASED_NAMES.iter().find(|(row, part, _)| *row == default_name && flag.contains(*part));
        by_name.entry(released.map_or(default_name.as_str(), |(_, _, name)| *name)).or_default().push(flag);
    }

    let source =
        format!("https://github.com/kubernetes/kubernetes/tree/v{}/cmd/{component}", build.version());
    let mut text = String::new();
    for (name, flags) in by_name {
        text += &format!("  - name: {name}\n    component: {component}\n    kubernetes: \"1.{minor}\"\n");
        text += &format!("    flags:\n      - {}\n", flags.join("\n      - "));
        text += &format!("    source: {source}\n    checked: {date}\n");
    }
    text
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_flag_is_removed_when_it_is_rejected_and_not_when_it_is_hidden() {
        let directory = testkit::TestDir::new();
        let program = |name: &str, help: &str, accepted: &str| {
            let script = format!(
                "#!/bin/sh\ncase ${{1%=*}} in\n--help) echo '  -h, --help\n{help}';;\n{accepted}) ;;\n\
                 *) echo \"unknown flag: ${{1%=*}}\" >&2;;\nesac\n"
            );

            // A file that this process has written may still be open in the child of another test, and cannot run then.
            let text = directory.write("script", script);
            let path = text.with_file_name(name);
            steps::capture(Command::new("install").arg(&text).arg(&path)).unwrap();
            path
        };

        let plugins = "      --enable-admission-plugins strings  list of admission plugins: ServiceAccount";
        let help = format!("      --deprecated\n      --shown\n{plugins}, Old.");
        let old = program("old", &help, "--deprecated|--shown|--hidden");
        let new = program("new", plugins, "--deprecated");
        let hidden = hidden_flags(r#"fs.MarkHidden("hidden"); fs.MarkDeprecated("windows-only", "")"#);

        let flags = removed(&old, &new, hidden.into_iter().collect()).unwrap();
        assert_eq!(flags, ["--enable-admission-plugins=Old", "--hidden", "--shown"]);
    }
}
