//! Serves the files of runs and of `--pages`: reports, bug reports and artifacts. Workflow steps write some
//! of them, so they get a sandbox CSP, and symlinks may not leave their directory.

use super::page::{Block, Item, ROWS, text};
use super::{ErrorResponse, HTML, RequestContext, TEXT, WebResult, body, not_found, runs};
use crate::queue::Run;
use crate::runner::{FILES, OUTPUT, REPORT, read_report};
use http::header::CONTENT_SECURITY_POLICY;
use http::{HeaderValue, StatusCode};
use http_body_util::BodyExt;
use std::fs::File;
use std::io::{Read, Seek, SeekFrom};
use std::path::Path;
use tokio::sync::Mutex;

const ENTRIES_MAX: usize = 2_000;
const FILE_BYTES_MAX: u64 = 128 << 20;
const TAIL_BYTES: u64 = 64 << 10;

const MEDIA_TYPES: [(&str, &str); 6] = [
    ("html", HTML),
    ("json", "application/json"),
    ("png", "image/png"),
    ("jpg", "image/jpeg"),
    ("gz", "application/gzip"),
    ("zip", "application/zip"),
];

/// Returns the end of a text file.
pub(super) fn tail(path: &Path) -> std::io::Result<String> {
    let mut file = File::open(path)?;
    let mut bytes = Vec::new();
    file.seek(SeekFrom::Start(file.metadata()?.len().saturating_sub(TAIL_BYTES)))?;
    file.take(TAIL_BYTES).read_to_end(&mut bytes)?;
    Ok(String::from_utf8_lossy(&bytes).into_owned())
}

/// Returns the relative paths of all files below a directory.
pub(super) fn below(directory: &Path) -> Vec<String> {
    let mut directories = vec![String::new()];
    let mut files = Vec::new();
    let mut left = ENTRIES_MAX;
    while let Some(parent) = directories.pop() {
        for entry in directory.join(&parent).read_dir().into_iter().flatten().flatten().take(left) {
            left -= 1;
            let path = format!("{parent}{}", entry.file_name().to_string_lossy());
            match entry.file_type() {
                Ok(kind) if kind.is_dir() => directories.push(path + "/"),
                Ok(kind) if kind.is_file() => files.push(path),
                _ => {}
            }
        }
    }
    files.sort();
    files
}

pub(super) fn link(root: &str, path: &str) -> Item {
    text(path).link(
        path.split('/').fold(root.to_owned(), |link, part| format!("{link}/{}", host::url::escape(part))),
    )
}

fn is_page(path: &str) -> bool {
    Path::new(path).extension().is_some_and(|extension| extension == "html")
}

/// The hash of the script in the stored reports of earlier releases, whose search must keep working.
const EARLIER_SCRIPT: &str = "sha256-RX77LNYVz6Fua5Jvt2E0zjzjudq7hDknEYRfVQiS6rQ=";

/// Who wrote a file, which decides whether it may run the script of HTML reports.
#[derive(Clone, Copy)]
enum Author {
    Seaworthy,
    WorkflowStep,
}

fn sandboxed(media_type: &'static str, bytes: Vec<u8>, author: Author) -> WebResult {
    let mut response = body(media_type, bytes)?;
    let sandbox = match author {
        Author::Seaworthy => {
            format!("sandbox allow-scripts; script-src '{}' '{EARLIER_SCRIPT}'", report::write::script_hash())
        }
        Author::WorkflowStep => "sandbox".to_owned(),
    };
    let policy = format!("{sandbox}; default-src 'none'; style-src 'unsafe-inline'; img-src data:");
    response.headers_mut().insert(CONTENT_SECURITY_POLICY, HeaderValue::from_str(&policy)?);
    Ok(response)
}

fn file(directory: &Path, path: &str, author: Author) -> WebResult {
    let found =
        directory.canonicalize().and_then(|directory| Ok((directory.join(path).canonicalize()?, directory)));
    let (path, _) = found
        .ok()
        .filter(|(path, directory)| path.starts_with(directory) && path.is_file())
        .ok_or_else(|| not_found("file"))?;
    if path.metadata()?.len() > FILE_BYTES_MAX {
        return Err(ErrorResponse(
            StatusCode::FORBIDDEN,
            format!("This file is larger than {} MiB. Copy it from the server's disk.", FILE_BYTES_MAX >> 20),
        ));
    }
    let known =
        MEDIA_TYPES.iter().find(|(extension, _)| path.extension().is_some_and(|own| own == *extension));
    sandboxed(known.map_or(TEXT, |(_, media_type)| media_type), std::fs::read(path)?, author)
}

impl RequestContext<'_> {
    pub(super) async fn file_of_run(&self, id: &str, path: &[&str]) -> WebResult {
        /// Only one report is rendered at a time, to limit memory use.
        static WRITING: Mutex<()> = Mutex::const_new(());
        let run = self.find_run(id)?;
        let directory = self.server.runs.join(run.id.to_string());
        let has_artifacts = ["workflow", "catalog"].contains(&run.command.as_str());
        let author = if has_artifacts { Author::WorkflowStep } else { Author::Seaworthy };
        match path {
            [REPORT] => file(&directory, REPORT, author),
            [OUTPUT] => {
                let bytes = file(&directory, OUTPUT, author)?.into_body().collect().await?.to_bytes();
                // The stored output has color codes.
                let plain = move || redact::printable(&String::from_utf8_lossy(&bytes)).into_owned();
                sandboxed(TEXT, tokio::task::spawn_blocking(plain).await?.into_bytes(), author)
            }
            [FILES, path @ ..] => file(&directory.join(FILES), &path.join("/"), author),
            // The page that a trial wrote has the runbook, which the JSON report lacks.
            ["report.html"]
                if run.command == "trial" && directory.join(FILES).join("report.html").is_file() =>
            {
                file(&directory.join(FILES), "report.html", author)
            }
            ["report.html"] => {
                let turn = WRITING.lock().await;
                let write =
                    move || (read_report(&directory).map(|report| report::write::html(&report)), turn).0;
                sandboxed(
                    HTML,
                    tokio::task::spawn_blocking(write).await?.map_err(|_| not_found("report"))??.into_bytes(),
                    Author::Seaworthy,
                )
            }
            _ => Err(not_found("file")),
        }
    }

    pub(super) fn file_of_pages(&self, at: &str, path: &[&str]) -> WebResult {
        let directory = at.parse().ok().and_then(|at: usize| self.server.pages.get(at));
        let path = path.join("/");
        file(directory.filter(|_| is_page(&path)).ok_or_else(|| not_found("file"))?, &path, Author::Seaworthy)
    }

    pub(super) fn rehearsals(&self) -> WebResult {
        let sql = "SELECT * FROM runs WHERE command IN ('rehearse', 'trial', 'simulate', 'explore') ORDER BY id DESC LIMIT ?";
        let made = self.server.engine.store.rows::<Run>(sql, &[&ROWS])?;
        let searches = made.iter().filter(|run| run.command == "explore").map(|Run { id, task, .. }| {
            let from = text(format!("{task} #{id}")).link(format!("/runs/{id}"));
            (self.server.runs.join(id.to_string()).join(FILES), format!("/runs/{id}/{FILES}"), from)
        });
        let given =
            self.server.pages.iter().enumerate().map(|(at, directory)| {
                (directory.clone(), format!("/pages/{at}"), text(directory.display()))
            });
        let mut rows = Vec::new();
        for (directory, root, from) in searches.chain(given) {
            let pages = below(&directory)
                .into_iter()
                .filter(|path| is_page(path) && (path.contains('/') || from.link.is_empty()));
            rows.extend(pages.map(|path| {
                vec![Item { text: path.replace("/report.html", ""), ..link(&root, &path) }, from.clone()]
            }));
        }
        let pages = Block::table(
            &["Report", "Source"],
            rows,
            "No reports yet. Tasks that run seaworthy explore and the directories of --pages appear here.",
        );
        self.page(
            "Rehearsals and bugs",
            &[("Rehearsals and simulations", vec![runs::table(&made)]), ("Bugs and reports", vec![pages])],
        )
    }
}
