//! The programs and shared libraries that the image takes from the build machine's Debian or Ubuntu packages.
//!
//! All are copied unchanged, with their copyright files, and a file without a package or a copyright file is refused.
//! glibc is among them, because a statically linked one would still load libraries from the host for DNS lookups.

use super::tree::Tree;
use super::{Failure, read};
use crate::steps;
use std::collections::BTreeSet;
use std::path::Path;
use std::process::Command;

const INSTALL: &str = "apt-get install git openssh-client curl busybox-static libnss-wrapper";
const BUSYBOX: &str = "/bin/busybox";

/// The path of each program on the build machine and in the image. Workflows need them for `content`.
const PROGRAMS: [(&str, &str); 5] = [
    ("/usr/bin/git", "usr/bin/git"),
    ("/usr/lib/git-core/git-remote-http", "usr/lib/git-core/git-remote-http"),
    ("/usr/bin/ssh", "usr/lib/openssh/ssh"),
    ("/usr/bin/curl", "usr/bin/curl"),
    (BUSYBOX, "bin/busybox"),
];

/// Symbolic links and their targets.
const LINKS: [(&str, &str); 3] = [
    ("usr/lib/git-core/git", "../../bin/git"),
    ("usr/lib/git-core/git-upload-pack", "../../bin/git"),
    ("usr/lib/git-core/git-remote-https", "git-remote-http"),
];

/// Libraries beside libc that `ldd` does not list. GPU driver libraries that are mounted into the container link to
/// the first three, and `ssh.sh` preloads the last.
const UNLISTED: [&str; 4] = ["libdl.so.2", "libpthread.so.0", "librt.so.1", "libnss_wrapper.so"];

/// The license texts that copyright files refer to.
const COMMON_LICENSES: &str = "/usr/share/common-licenses";

/// The fields of a package that vulnerability scanners read from `/var/lib/dpkg/status.d`.
const STATUS_FORMAT: &str = "Package: ${Package}\nVersion: ${Version}\nArchitecture: ${Architecture}\n\
    Source: ${source:Package} (${source:Version})\nBuilt-Using: ${Built-Using}\n\n";

/// The files that the image takes from the build machine.
#[derive(Default)]
pub(super) struct System {
    pub files: Tree,
    /// The source packages, as `apt-get source` takes them: `NAME=VERSION`.
    pub sources: BTreeSet<String>,
}

/// Collects the programs of the image, and the libraries that they and `seaworthy` need.
pub(super) fn collect(seaworthy: &Path) -> Result<System, Failure> {
    let mut system = System::default();
    let mut libraries = libraries_of(seaworthy)?;
    for (path, in_image) in PROGRAMS {
        system.files.file(in_image, 0o755, read_installed(path)?);
        let needed = libraries_of(Path::new(path))?;
        // Workflow steps run BusyBox in other images, which lack these libraries.
        if path == BUSYBOX && !needed.is_empty() {
            return Err(Failure::new(format!("{BUSYBOX} is not statically linked"), INSTALL));
        }
        libraries.extend(needed);
    }

    let libc = libraries.iter().find(|path| path.contains("/libc.")).cloned().unwrap_or_default();
    libraries.extend(UNLISTED.map(|name| Path::new(&libc).with_file_name(name).display().to_string()));
    for path in &libraries {
        // The dynamic loader must be executable.
        let mode = if path.contains("/ld-linux") { 0o755 } else { 0o644 };
        system.files.file(path.trim_start_matches('/'), mode, read_installed(path)?);
    }

    system.files.file("usr/bin/ssh", 0o755, include_str!("ssh.sh"));
    // Without this directory, git warns in every new repository.
    system.files.file("usr/share/git-core/templates/info/", 0o755, []);
    for (link, target) in LINKS {
        system.files.link(link, target);
    }
    let applets = steps::capture(Command::new(BUSYBOX).arg("--list"))?;
    for applet in applets.lines().filter(|applet| *applet != "busybox") {
        system.files.link(&format!("bin/{applet}"), "busybox");
    }

    system.add_notices(libraries.iter().map(String::as_str).chain(PROGRAMS.map(|(path, _)| path)))?;
    Ok(system)
}

impl System {
    /// Adds the name, version and copyright file of each package that owns one of the paths.
    fn add_notices<'a>(&mut self, paths: impl Iterator<Item = &'a str>) -> Result<(), Failure> {
        let mut query = Command::new("dpkg-query");
        query.args(["--show", "--showformat", STATUS_FORMAT]).args(owners(paths)?);
        for status in steps::capture(&mut query)?.split_terminator("\n\n") {
            self.add_package(status)?;
        }

        let unreadable = |error| super::unreadable(Path::new(COMMON_LICENSES), &error);
        for entry in std::fs::read_dir(COMMON_LICENSES).map_err(unreadable)? {
            self.copy(&entry.map_err(unreadable)?.path())?;
        }
        self.copy(Path::new("/etc/os-release"))
    }

    /// Adds the notices of one package, whose `status` has the fields of [`STATUS_FORMAT`].
    fn add_package(&mut self, status: &str) -> Result<(), Failure> {
        let field = |name: &str| status.lines().find_map(|line| line.strip_prefix(name)).unwrap_or_default();
        let package = field("Package: ");

        // A static program also contains the code of the packages in `Built-Using`.
        let sources = field("Built-Using: ").split_terminator(", ").chain([field("Source: ")]);
        self.sources.extend(sources.map(|source| source.replace(['=', ' ', ')'], "").replace('(', "=")));

        self.files.file(&format!("var/lib/dpkg/status.d/{package}"), 0o644, format!("{status}\n"));
        self.copy(Path::new(&format!("/usr/share/doc/{package}/copyright")))
    }

    fn copy(&mut self, path: &Path) -> Result<(), Failure> {
        self.files.file(path.display().to_string().trim_start_matches('/'), 0o644, read(path)?);
        Ok(())
    }
}

fn read_installed(path: &str) -> Result<Vec<u8>, Failure> {
    read(Path::new(path)).map_err(|failure| Failure::new(failure.message, INSTALL))
}

/// Returns the packages that own the paths.
fn owners<'a>(paths: impl Iterator<Item = &'a str>) -> Result<BTreeSet<String>, Failure> {
    // `/lib` and `/bin` are links into `/usr`, and dpkg knows a file by only one of its two paths.
    let spellings = |path: &str| {
        let real = Path::new(path)
            .canonicalize()
            .map_or_else(|_| path.to_owned(), |real| real.display().to_string());
        [real.trim_start_matches("/usr").to_owned(), real]
    };
    let paths: Vec<[String; 2]> = paths.map(spellings).collect();

    let mut search = Command::new("dpkg-query");
    let found = steps::output(search.env("LC_ALL", "C").arg("--search").args(paths.iter().flatten()))?;
    let found = String::from_utf8_lossy(&found.stdout);

    let owner = |spellings: &[String; 2]| {
        let mut lines = found.lines().filter_map(|line| line.split_once(": "));
        let line =
            lines.find(|(package, path)| !package.contains(' ') && spellings.iter().any(|own| own == path));
        line.map(|(package, _)| package.to_owned()).ok_or_else(|| {
            let message = format!("{} belongs to no package, so its license is unknown", spellings[1]);
            Failure::new(message, "build the image on Debian or Ubuntu, without LD_LIBRARY_PATH")
        })
    };
    paths.iter().map(owner).collect()
}

/// Returns the paths of a program's shared libraries. A static program has none.
fn libraries_of(program: &Path) -> Result<BTreeSet<String>, Failure> {
    let output = steps::output(Command::new("ldd").env("LC_ALL", "C").arg(program))?;
    let text = String::from_utf8_lossy(&[output.stdout, output.stderr].concat()).into_owned();
    parse_ldd(&text).map_err(|message| Failure::new(format!("ldd {}: {message}", program.display()), ""))
}

fn parse_ldd(text: &str) -> Result<BTreeSet<String>, String> {
    if ["not a dynamic executable", "statically linked"].iter().any(|none| text.contains(none)) {
        return Ok(BTreeSet::new());
    }
    if text.is_empty() {
        return Err("no output".to_owned());
    }
    let path = |line: &str| {
        let path = line.split_whitespace().find(|word| word.starts_with('/'));
        path.map(str::to_owned).ok_or_else(|| format!("no path in the line {line:?}"))
    };
    text.lines().filter(|line| !line.contains("linux-vdso")).map(path).collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn ldd_output_yields_library_paths() {
        let text = "\tlinux-vdso.so.1 (0x00007ffd)\n\tlibc.so.6 => /lib/x86_64-linux-gnu/libc.so.6 (0x00007f0a)\n\
                    \t/lib64/ld-linux-x86-64.so.2 (0x00007f0b)\n";
        let files = ["/lib/x86_64-linux-gnu/libc.so.6", "/lib64/ld-linux-x86-64.so.2"].map(str::to_owned);
        assert_eq!(parse_ldd(text), Ok(BTreeSet::from(files)));
        assert_eq!(parse_ldd("\tnot a dynamic executable\n"), Ok(BTreeSet::new()));
    }

    #[test]
    fn missing_libraries_and_empty_ldd_output_are_errors() {
        let refused = |text| parse_ldd(text).expect_err("it is refused");
        assert!(refused("\tlibm.so.6 => not found\n").contains("libm.so.6 => not found"));
        assert!(refused("").contains("no output"));
    }

    #[test]
    fn a_package_without_a_copyright_file_is_refused() {
        let failure =
            System::default().add_package("Package: no-such-package\nSource: none (1)").unwrap_err();
        assert!(failure.message.contains("/usr/share/doc/no-such-package/copyright"), "{}", failure.message);
    }
}
