//! `cargo xtask dist`: builds the files of a release.
//!
//! The output is reproducible: files are sorted by name, owned by root and dated with the commit time, and
//! the binary contains no build paths. docs/project/releasing.md describes the release process.

mod binary;
mod chart;
mod downloads;
mod homebrew;
mod image;
mod installer;
mod krew;
mod notes;
mod notices;
mod system;
mod tree;

use crate::{Failure, root, steps};
use downloads::Downloads;
use object::Time;
use std::path::{Path, PathBuf};
use std::process::Command;
use tree::{Tree, digest, zipped};

const USAGE: &str = "\
usage: cargo xtask dist [OPTION]...

Builds seaworthy for this machine's target, and writes a tarball with completions and man pages, its checksum, an
installer and a krew manifest. On Linux it also writes a container image and the Helm chart.

  --binary PATH     package a stripped copy of this binary instead of building one
  --out DIRECTORY   write to this directory [default: target/dist]
  --repository URL  the repository on GitHub; adds the home page, the release notes and a default for --url
  --url URL         the directory from which users download the tarballs; adds the Homebrew formula
  --assemble        package nothing, and write the other files for the tarballs that are already in the directory
  --check REF       only check that a Git reference such as refs/tags/v1.2.3 and the changelog match the version";

/// xtask has the version of the workspace.
const VERSION: &str = env!("CARGO_PKG_VERSION");

const SUMMARY: &str = "Find what is broken and rehearse upgrades";

#[derive(Default)]
struct Options {
    binary: Option<PathBuf>,
    out: PathBuf,
    repository: Option<String>,
    url: Option<String>,
    is_assemble_only: bool,
    reference_to_check: Option<String>,
}

struct Release {
    version: String,
    /// The image that the binary uses by default, without the tag, which is the version.
    image_repository: String,
    /// The Rust target triple.
    target: String,
    /// The commit, with `-dirty` if there are uncommitted changes.
    revision: String,
    /// The commit time, or `SOURCE_DATE_EPOCH`: <https://reproducible-builds.org/specs/source-date-epoch/>.
    time: Time,
}

impl Release {
    /// Returns the common prefix of the release's file names.
    fn name(&self) -> String {
        format!("seaworthy-{}-{}", self.version, self.target)
    }
}

pub(crate) fn run(arguments: &[String]) -> Result<(), Failure> {
    let options = parse(arguments)?;
    if let Some(reference) = &options.reference_to_check {
        check_tag(reference, VERSION)?;
        notes::top_section(&read_text(&root().join(notes::CHANGELOG))?, VERSION)?;
        println!("{VERSION}");
        return Ok(());
    }

    if options.is_assemble_only {
        return assemble(VERSION, &options);
    }
    let release = package(options.binary.as_deref(), &options.out)?;
    assemble(&release.version, &options)
}

fn parse(arguments: &[String]) -> Result<Options, Failure> {
    let mut options = Options { out: root().join("target/dist"), ..Options::default() };

    let usage = || Failure::new(USAGE, "");
    let mut arguments = arguments.iter().map(String::as_str);
    while let Some(argument) = arguments.next() {
        match argument {
            "--binary" => options.binary = Some(arguments.next().ok_or_else(usage)?.into()),
            "--out" => options.out = arguments.next().ok_or_else(usage)?.into(),
            "--repository" => options.repository = Some(parse_url(arguments.next().ok_or_else(usage)?)?),
            "--url" => options.url = Some(parse_url(arguments.next().ok_or_else(usage)?)?),
            "--assemble" | "--krew-only" => options.is_assemble_only = true,
            "--check" => options.reference_to_check = Some(arguments.next().ok_or_else(usage)?.into()),
            _ => return Err(usage()),
        }
    }

    if options.is_assemble_only && options.binary.is_some() {
        return Err(Failure::new("--assemble packages no binary", "remove --binary"));
    }
    Ok(options)
}

/// Removes a trailing slash, and rejects characters that would need escaping in a string of the shell or of Ruby.
fn parse_url(text: &str) -> Result<String, Failure> {
    let is_plain = text.chars().all(|letter| letter.is_ascii_alphanumeric() || ":/.-_~%+[]".contains(letter));
    if !is_plain || !text.contains("://") {
        let help = "write it as https://HOST/PATH, and percent-encode special characters";
        return Err(Failure::new(format!("{text:?} is not the URL of a directory"), help));
    }
    Ok(text.trim_end_matches('/').to_owned())
}

/// Rejects a tag of another version. A dry run may start from any branch.
fn check_tag(reference: &str, version: &str) -> Result<(), Failure> {
    if reference.starts_with("refs/heads/") || reference == format!("refs/tags/v{version}") {
        return Ok(());
    }
    let message = format!("{reference} is not refs/tags/v{version}");
    Err(Failure::new(message, "change the tag, or the version in Cargo.toml"))
}

/// Writes the files that cover all platforms.
fn assemble(version: &str, options: &Options) -> Result<(), Failure> {
    let out = &options.out;
    let downloads = Downloads::find(version, options)?;

    write_with_checksum(out, "install.sh", installer::script(&downloads).as_bytes())?;
    write(&out.join("seaworthy.krew.yaml"), krew::manifest(&downloads).as_bytes())?;
    if downloads.base_url.is_some() {
        write(&out.join("seaworthy.rb"), homebrew::formula(&downloads).as_bytes())?;
    }

    if let Some(repository) = &options.repository {
        let changelog = read_text(&root().join(notes::CHANGELOG))?;
        write(&out.join("release-notes.md"), notes::render(&changelog, repository, &downloads)?.as_bytes())?;
    }
    Ok(())
}

/// Writes the files of this machine's target to `out`. Without a `prebuilt` binary, it builds one.
fn package(prebuilt: Option<&Path>, out: &Path) -> Result<Release, Failure> {
    let original = match prebuilt {
        Some(path) => path.canonicalize().map_err(|error| unreadable(path, &error))?,
        None => binary::build(&out.join("build"))?,
    };
    let release = binary::describe(&original)?;
    let name = release.name();

    let staging = out.join("stripped");
    std::fs::create_dir_all(&staging).map_err(|error| unwritable(&staging, &error))?;
    let binary = staging.join("seaworthy");
    binary::strip(&original, &binary, &out.join(format!("{name}.debug")))?;

    let documents = [
        ("LICENSE", read(&root().join("LICENSE"))?),
        ("README.md", read(&root().join("README.md"))?),
        ("THIRD-PARTY.txt", notices::of(&release)?.into_bytes()),
    ];
    write_with_checksum(out, &format!("{name}.tar.gz"), &tarball(&release, &binary, &documents, out)?)?;

    if release.target.contains("-linux-") {
        let system = system::collect(&binary)?;
        let sources: String = system.sources.iter().map(|source| format!("{source}\n")).collect();
        write(&out.join(format!("{name}.sources.txt")), sources.as_bytes())?;

        let image = image::archive(&release, read(&binary)?, &documents, system.files)?;
        write_with_checksum(out, &format!("{name}.oci.tar"), &image)?;
        write_with_checksum(out, &format!("seaworthy-{}.tgz", release.version), &chart::archive(&release)?)?;
    }

    drop(std::fs::remove_file(&binary));
    drop(std::fs::remove_dir(&staging));
    Ok(release)
}

/// Each shell, and the file name of its completion script.
const COMPLETIONS: [(&str, &str); 4] = [
    ("bash", "seaworthy.bash"),
    ("zsh", "_seaworthy"),
    ("fish", "seaworthy.fish"),
    ("powershell", "seaworthy.ps1"),
];

/// File names and contents of the documents that ship with the binary.
type Documents = [(&'static str, Vec<u8>)];

/// Packs the binary with the completions and man pages that it generates.
fn tarball(release: &Release, binary: &Path, documents: &Documents, out: &Path) -> Result<Vec<u8>, Failure> {
    let name = release.name();
    let mut tree = Tree::default();
    tree.file(&format!("{name}/seaworthy"), 0o755, read(binary)?);
    for (document, text) in documents {
        tree.file(&format!("{name}/{document}"), 0o644, text.as_slice());
    }

    for (shell, file) in COMPLETIONS {
        let script = steps::capture(Command::new(binary).args(["completions", shell]))?;
        tree.file(&format!("{name}/completions/{file}"), 0o644, script);
    }

    let pages = out.join("man1");
    // Pages of an earlier version may be left over.
    drop(std::fs::remove_dir_all(&pages));
    steps::capture(Command::new(binary).arg("man").arg(&pages))?;
    for page in std::fs::read_dir(&pages).map_err(|error| unreadable(&pages, &error))? {
        let page = page.map_err(|error| unreadable(&pages, &error))?;
        let file = page.file_name().to_string_lossy().into_owned();
        tree.file(&format!("{name}/man/man1/{file}"), 0o644, read(&page.path())?);
    }
    drop(std::fs::remove_dir_all(&pages));

    zipped(&tree.tar(release.time))
}

fn read(path: &Path) -> Result<Vec<u8>, Failure> {
    std::fs::read(path).map_err(|error| unreadable(path, &error))
}

fn read_text(path: &Path) -> Result<String, Failure> {
    std::fs::read_to_string(path).map_err(|error| unreadable(path, &error))
}

fn write(path: &Path, bytes: &[u8]) -> Result<(), Failure> {
    std::fs::write(path, bytes).map_err(|error| unwritable(path, &error))?;
    println!("    {}", path.display());
    Ok(())
}

/// Writes a file, and next to it a file for `sha256sum --check`.
fn write_with_checksum(directory: &Path, name: &str, bytes: &[u8]) -> Result<(), Failure> {
    write(&directory.join(name), bytes)?;
    write(&directory.join(format!("{name}.sha256")), format!("{}  {name}\n", digest(bytes)?).as_bytes())
}

fn unreadable(path: &Path, error: &std::io::Error) -> Failure {
    Failure::new(format!("{} could not be read: {error}", path.display()), "")
}

fn unwritable(path: &Path, error: &std::io::Error) -> Failure {
    Failure::new(
        format!("{} could not be written: {error}", path.display()),
        "choose another directory with --out",
    )
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_tag_must_match_the_version() {
        assert!(check_tag("refs/tags/v1.2.3", "1.2.3").is_ok());
        assert!(check_tag("refs/heads/main", "1.2.3").is_ok());
        assert!(check_tag("refs/tags/v1.2.30", "1.2.3").is_err());
        assert!(check_tag("v1.2.4", "1.2.3").is_err());
    }

    #[test]
    fn urls_that_need_quoting_are_rejected() {
        assert_eq!(parse_url("http://127.0.0.1:80/a%20b/").unwrap(), "http://127.0.0.1:80/a%20b");
        for url in ["owner/name", "https://example.com/it's", "https://example.com/#top"] {
            assert!(parse_url(url).is_err(), "{url}");
        }
    }
}
