//! The programs and shared libraries that the image takes from the build machine's Debian or Ubuntu packages.
//!
//! All are copied unchanged, with their copyright files. A statically linked glibc would still load libraries from
//! the host for DNS lookups.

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

/// The source packages whose licences were read, with the main licence of the files that the image takes. Where a
/// package offers a choice, this is the chosen licence.
const LICENCES: [(&str, &[&str]); 14] = [
    ("Apache-2.0", &["openssl"]),
    ("BSD-3-Clause", &["libssh2", "libzstd", "nss-wrapper", "p11-kit", "pcre2"]),
    ("BSD-4-Clause", &["cyrus-sasl2"]),
    ("GPL-2.0-only", &["busybox", "e2fsprogs", "git"]),
    ("GPL-2.0-or-later", &["gmp", "libidn2", "libunistring", "nettle"]),
    ("GPL-3.0-or-later WITH GCC-exception-3.1", &["gcc-12", "gcc-13", "gcc-14"]),
    ("LGPL-2.1-only", &["libssh"]),
    ("LGPL-2.1-or-later", &["glibc", "gnutls28", "keyutils", "libtasn1-6", "rtmpdump"]),
    ("LicenseRef-public-domain", &["libselinux"]),
    ("MIT", &["brotli", "krb5", "libffi", "libpsl", "nghttp2", "nghttp3", "ngtcp2"]),
    ("OLDAP-2.8", &["openldap"]),
    ("SSH-OpenSSH", &["openssh"]),
    ("Zlib", &["zlib"]),
    ("curl", &["curl"]),
];

/// The licence texts that copyright files refer to.
const COMMON_LICENCES: &str = "/usr/share/common-licenses";

/// The fields of a package that vulnerability scanners read from `/var/lib/dpkg/status.d`.
const STATUS_FORMAT: &str = "Package: ${Package}\nVersion: ${Version}\nArchitecture: ${Architecture}\n\
    Source: ${source:Package} (${source:Version})\nBuilt-Using: ${Built-Using}\n\n";

/// The files that the image takes from the build machine.
#[derive(Default)]
pub(super) struct System {
    pub files: Tree,
    /// SPDX expressions.
    pub licences: BTreeSet<&'static str>,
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
            let field =
                |name: &str| status.lines().find_map(|line| line.strip_prefix(name)).unwrap_or_default();
            let package = field("Package: ");
            let source = field("Source: ");
            self.licences.insert(licence_of(source.split(' ').next().unwrap_or_default())?);
            // A static program also contains the code of the packages in `Built-Using`.
            let sources = field("Built-Using: ").split_terminator(", ").chain([source]);
            self.sources.extend(sources.map(|source| source.replace(['=', ' ', ')'], "").replace('(', "=")));
            self.files.file(&format!("var/lib/dpkg/status.d/{package}"), 0o644, format!("{status}\n"));
            self.copy(Path::new(&format!("/usr/share/doc/{package}/copyright")))?;
        }
        let unreadable = |error| super::unreadable(Path::new(COMMON_LICENCES), &error);
        for entry in std::fs::read_dir(COMMON_LICENCES).map_err(unreadable)? {
            self.copy(&entry.map_err(unreadable)?.path())?;
        }
        self.copy(Path::new("/etc/os-release"))
    }

    fn copy(&mut self, path: &Path) -> Result<(), Failure> {
        self.files.file(path.display().to_string().trim_start_matches('/'), 0o644, read(path)?);
        Ok(())
    }
}

fn read_installed(path: &str) -> Result<Vec<u8>, Failure> {
    read(Path::new(path)).map_err(|failure| Failure::new(failure.message, INSTALL))
}

fn licence_of(source: &str) -> Result<&'static str, Failure> {
    let known = LICENCES.iter().find(|(_, sources)| sources.contains(&source));
    known.map(|(licence, _)| *licence).ok_or_else(|| {
        Failure::new(
            format!("the image needs files of the package {source}, whose licence has not been reviewed"),
            "read its copyright file, and add it to LICENCES in xtask/src/dist/system.rs",
        )
    })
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
            let message = format!("{} belongs to no package, so its licence is unknown", spellings[1]);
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
    use super::{BTreeSet, Path, collect, licence_of, parse_ldd};

    /// Building the image takes a minute, so this test shows sooner that a package update added a library.
    #[test]
    fn the_licences_of_this_machines_packages_are_reviewed() {
        let system = match collect(&std::env::current_exe().expect("a path")) {
            Ok(system) => system,
            Err(failure) => {
                assert!(!Path::new("/usr/share/doc/libnss-wrapper").exists(), "{}", failure.message);
                return;
            }
        };
        for source in ["git=1:", "openssh=1:", "busybox=1:", "glibc=2."] {
            assert!(system.sources.iter().any(|known| known.starts_with(source)), "{:?}", system.sources);
        }
        let packed = system.files.tar(object::Time::from_unix_seconds(0));
        let mut archive = tar::Archive::new(packed.as_slice());
        let entries = archive.entries().expect("an archive").map(|entry| {
            let entry = entry.expect("an entry");
            [entry.path_bytes(), entry.link_name_bytes().unwrap_or_default()].join(&b' ')
        });
        let entries: Vec<Vec<u8>> = entries.collect();
        for entry in
            ["bin/sh busybox", "usr/share/doc/git/copyright ", "usr/share/doc/busybox-static/copyright "]
        {
            assert!(entries.contains(&entry.into()), "{entry}");
        }
    }

    #[test]
    fn finds_what_a_program_needs() {
        let text = "\tlinux-vdso.so.1 (0x00007ffd)\n\tlibc.so.6 => /lib/x86_64-linux-gnu/libc.so.6 (0x00007f0a)\n\
                    \t/lib64/ld-linux-x86-64.so.2 (0x00007f0b)\n";
        let files = ["/lib/x86_64-linux-gnu/libc.so.6", "/lib64/ld-linux-x86-64.so.2"].map(str::to_owned);
        assert_eq!(parse_ldd(text), Ok(BTreeSet::from(files)));
        assert_eq!(parse_ldd("\tnot a dynamic executable\n"), Ok(BTreeSet::new()));
    }

    #[test]
    fn refuses_what_is_not_known() {
        let refused = |text| parse_ldd(text).expect_err("it is refused");
        assert!(refused("\tlibm.so.6 => not found\n").contains("libm.so.6 => not found"));
        assert!(refused("").contains("no output"));
        assert!(licence_of("readline").is_err_and(|failure| failure.message.contains("readline")));
    }
}
