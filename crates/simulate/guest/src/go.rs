//! Building Go programs for the simulation, with the Go that is installed.
//!
//! A program's source stays as it is. What differs in the simulation is laid over it while it is built (`go build
//! -overlay`): the package `seaworthy`, which the program then imports; a few lines of Go's own library; and the few files
//! of other modules that do not compile for WASI. `guests/go/README.md` gives the reason of each.

use std::collections::{BTreeMap, BTreeSet};
use std::fs;
use std::io;
use std::path::{Path, PathBuf};
use std::process::Command;

/// Names a file of `guests/go` and gives its text.
macro_rules! file {
    ($folder:literal, $path:literal) => {
        ($path, include_str!(concat!("../../../../guests/go/", $folder, $path)))
    };
}

/// The package `seaworthy`.
const PACKAGE: &[(&str, &str)] = &[
    file!("seaworthy/", "doc.go"),
    file!("seaworthy/", "files.go"),
    file!("seaworthy/", "frames.go"),
    file!("seaworthy/", "questions.go"),
    file!("seaworthy/", "step.go"),
    file!("seaworthy/", "transport.go"),
];

/// Lines of Go's library that are other ones in the simulation: the file, what stands there, what is to stand there.
const LIBRARY: &[(&str, &str, &str)] = &[
    // Goroutines that become ready together run in an order that follows the seed, as under Go's race detector.
    ("runtime/proc.go", "const randomizeScheduler = raceenabled", "const randomizeScheduler = true"),
    // The same for those that become ready one after the other. The constant alone does nothing for them where there is
    // but one thread: `runqput` puts each at the end of the queue then, and here to a place that is drawn.
    (
        "runtime/proc.go",
        "if t-h < uint32(len(pp.runq)) {\n\t\tpp.runq[t%uint32(len(pp.runq))].set(gp)\n",
        "if t-h < uint32(len(pp.runq)) {\n\t\tdrawn := (h + randn(t-h+1)) % uint32(len(pp.runq))\n\t\t\
         pp.runq[t%uint32(len(pp.runq))] = pp.runq[drawn]\n\t\tpp.runq[drawn].set(gp)\n",
    ),
    // Whatever client a program makes, its requests go into the simulation, but for those to servers of its own.
    (
        "net/http/transport.go",
        "func (t *Transport) roundTrip(req *Request) (_ *Response, err error) {\n",
        "var Simulated func(*Request) (*Response, error)\n\n\
         func (t *Transport) roundTrip(req *Request) (_ *Response, err error) {\n\
         \tif Simulated != nil && req.URL != nil {\n\
         \t\tif answer, err := Simulated(req); answer != nil || err != nil {\n\t\t\treturn answer, err\n\t\t}\n\t}\n",
    ),
    // On WASI a program has a network of its own, in which it finds its servers.
    (
        "net/net_fake.go",
        "const defaultBuffer = 65535\n",
        "const defaultBuffer = 65535\n\n\
         func Listening() []string {\n\tvar found []string\n\tsockets.Range(func(_, fd any) bool {\n\
         \t\tif fd := fd.(*netFD); fd.fakeNetFD != nil && fd.incoming != nil {\n\
         \t\t\tfound = append(found, fd.laddr.String())\n\t\t}\n\t\treturn true\n\t})\n\treturn found\n}\n",
    ),
    // Replicas tell each other apart by the names of their pods.
    (
        "syscall/syscall_wasip1.go",
        "return \"wasip1\", nil",
        "if name, ok := Getenv(\"HOSTNAME\"); ok {\n\t\t\treturn name, nil\n\t\t}\n\t\treturn \"wasip1\", nil",
    ),
    // Whoever waits for signals would look for them for ever, and never rest.
    ("os/signal/signal_unix.go", "process(syscall.Signal(signal_recv()))", "select {}"),
];

/// Files of other modules that do not compile for WASI, and what stands in their place; and files that are added.
const GAPS: &[(&str, &str)] = &[
    file!("_overlay/", "github.com/coreos/go-systemd/v22/journal/journal_unix.go"),
    file!("_overlay/", "github.com/moby/term/term_unix.go"),
    file!("_overlay/", "github.com/moby/term/termios_nonbsd.go"),
    file!("_overlay/", "github.com/moby/term/termios_unix.go"),
    file!("_overlay/", "go.etcd.io/etcd/client/pkg/v3/fileutil/lock_flock.go"),
    file!("_overlay/", "go.etcd.io/etcd/client/pkg/v3/transport/sockopt_unix.go"),
    file!("_overlay/", "go.etcd.io/etcd/client/pkg/v3/transport/sockopt_wasm.go"),
    file!("_overlay/", "k8s.io/apiserver/pkg/server/options/serving_unix.go"),
    file!("_overlay/", "k8s.io/client-go/tools/remotecommand/simulated_wasip1.go"),
    file!("_overlay/", "k8s.io/kubernetes/pkg/probe/dialer_others.go"),
    file!("_overlay/", "k8s.io/kubernetes/pkg/securitycontext/util_wasip1.go"),
    file!("_overlay/", "k8s.io/kubernetes/pkg/util/filesystem/util_wasip1.go"),
    file!("_overlay/", "k8s.io/mount-utils/mount_helper_unix.go"),
    file!("_overlay/", "sigs.k8s.io/controller-runtime/pkg/metrics/server/simulated_wasip1.go"),
];

/// Lines of other modules that are other ones in the simulation, where a release has them: the file, what stands there, what is
/// to stand there.
const LINES: &[(&str, &str, &str)] = &[
    // Nobody else changes a program's files, so whoever waits for that waits in peace. Releases differ in where they say no.
    (
        "github.com/fsnotify/fsnotify/backend_other.go",
        "func newBackend(ev chan Event, errs chan error) (backend, error) {\n",
        "func newBackend(ev chan Event, errs chan error) (backend, error) {\n\
         \tif ev != nil {\n\t\treturn &other{Events: ev, Errors: errs}, nil\n\t}\n",
    ),
    (
        "github.com/fsnotify/fsnotify/backend_other.go",
        "func NewWatcher() (*Watcher, error) {\n",
        "func NewWatcher() (*Watcher, error) {\n\tif events := make(chan Event); events != nil {\n\
         \t\treturn &Watcher{Events: events, Errors: make(chan error)}, nil\n\t}\n",
    ),
    // Libraries that operators often have, and that do not know WASI: there is no terminal, no user and no table of routes.
    ("github.com/sirupsen/logrus/terminal_check_notappengine.go", "isTerminal(int(v.Fd()))", "v == nil"),
    ("github.com/lib/pq/user_other.go", "//go:build js || android || hurd || zos\n", "//go:build wasip1\n"),
    ("github.com/hashicorp/go-sockaddr/route_info_default.go", "//go:build ", "//go:build wasip1 || "),
    // A command in a pod is run by one request; the protocols that carry it elsewhere need a connection.
    (
        "k8s.io/client-go/tools/remotecommand/spdy.go",
        "func (e *spdyStreamExecutor) StreamWithContext(ctx context.Context, options StreamOptions) error {\n",
        "func (e *spdyStreamExecutor) StreamWithContext(ctx context.Context, options StreamOptions) error {\n\
         \tif http.Simulated != nil {\n\t\treturn simulated(ctx, e.url.String(), options)\n\t}\n",
    ),
    (
        "k8s.io/client-go/tools/remotecommand/websocket.go",
        "func (e *wsStreamExecutor) StreamWithContext(ctx context.Context, options StreamOptions) error {\n",
        "func (e *wsStreamExecutor) StreamWithContext(ctx context.Context, options StreamOptions) error {\n\
         \tif http.Simulated != nil {\n\t\treturn simulated(ctx, e.url, options)\n\t}\n",
    ),
];

/// The folder that holds the package `seaworthy` in the module of a program, as far as the compiler sees it.
const PACKAGE_FOLDER: &str = "seaworthyguest";
/// The same for modules that differ from their source. Go writes this path into the program, so it must be the same everywhere.
const MIRRORS_FOLDER: &str = "seaworthymodules";

/// What is built.
#[derive(Clone, Debug)]
pub struct Program<'a> {
    /// The folder in which `go` runs; it lies in the program's module.
    pub folder: &'a Path,
    /// The package, as `go build` takes it.
    pub package: &'a str,
    /// Whether its tests are built and not the program itself.
    pub tests: bool,
    /// Flags of the linker.
    pub linker_flags: &'a str,
    /// Where the module is written.
    pub output: &'a Path,
    /// A folder for files that are only needed meanwhile; what is in it may be lost.
    pub scratch: &'a Path,
}

/// A program could not be built.
#[derive(Debug, thiserror::Error)]
pub enum BuildError {
    /// There is no Go.
    #[error(
        "building Go programs needs Go 1.24 or newer (Kubernetes 1.36: 1.26), and there is no command go"
    )]
    NoGo,
    /// The installed Go is not known.
    #[error(
        "{version} cannot build programs for the simulation: its {file} is not the one that was expected"
    )]
    UnknownGo {
        /// Its version.
        version: String,
        /// The file of its library that differs.
        file: &'static str,
    },
    /// A package has no tests.
    #[error("the package {0} has no tests; name one that has, such as ./internal/controller")]
    NoTests(String),
    /// Go refused.
    #[error("go {command} failed:\n{output}")]
    Go {
        /// What it was asked.
        command: String,
        /// What it said.
        output: String,
    },
    /// A file could not be written.
    #[error("{}: {source}", path.display())]
    File {
        /// The file.
        path: PathBuf,
        /// What went wrong.
        source: io::Error,
    },
}

/// Building Kubernetes takes ten minutes on two cores.
const GO_TIME_MAX: std::time::Duration = std::time::Duration::from_hours(2);

/// Runs `go` for WASI and gives what it writes.
pub(crate) fn go(folder: &Path, arguments: &[&str]) -> Result<String, BuildError> {
    tracing::debug!(?arguments, directory = %folder.display(), "running go");
    let mut command = Command::new("go");
    command.args(arguments).current_dir(folder);
    // Whatever the user's own settings are: there is one target, and no C.
    command.env("GOOS", "wasip1").env("GOARCH", "wasm").env("CGO_ENABLED", "0").env_remove("GOFLAGS");
    let output = host::process::output(&mut command, GO_TIME_MAX).map_err(|error| match error.kind() {
        io::ErrorKind::NotFound => BuildError::NoGo,
        _ => BuildError::File { path: folder.to_owned(), source: error },
    })?;
    if output.status.success() {
        return Ok(String::from_utf8_lossy(&output.stdout).into_owned());
    }
    let command = arguments.first().copied().unwrap_or_default().to_owned();
    let said = [output.stderr, output.stdout].concat();
    Err(BuildError::Go { command, output: String::from_utf8_lossy(&said).trim_end().to_owned() })
}

pub(crate) fn write(path: &Path, text: &str) -> Result<(), BuildError> {
    let wrong = |source| BuildError::File { path: path.to_owned(), source };
    path.parent().map_or(Ok(()), fs::create_dir_all).map_err(wrong)?;
    fs::write(path, text).map_err(wrong)
}

impl Program<'_> {
    /// Builds it.
    ///
    /// # Errors
    /// [`BuildError`]; nothing was written to the output then.
    pub fn build(&self) -> Result<(), BuildError> {
        let about = go(self.folder, &["env", "GOROOT", "GOVERSION"])?;
        let (root, version) = about.trim_end().split_once('\n').unwrap_or((&about, ""));
        let mut overlay = self.library(Path::new(root), version)?;
        overlay.extend(self.package()?);
        overlay.extend(self.closed_gaps()?);
        let replaced = serde_json::json!({ "Replace": overlay });
        let listed = self.scratch.join("overlay.json");
        write(&listed, &replaced.to_string())?;
        let unfinished = self.output.with_extension("wasm.tmp");
        let (listed, out) = (listed.to_string_lossy(), unfinished.to_string_lossy());
        // Images have the time zones as files.
        let flags =
            ["-trimpath", "-tags=timetzdata", "-buildvcs=false", "-buildmode=c-shared", "-overlay", &listed];
        let verb: &[&str] = if self.tests { &["test", "-c", "-vet=off"] } else { &["build"] };
        let last = ["-ldflags", self.linker_flags, "-o", &out, self.package];
        go(self.folder, &[verb, &flags, &last].concat())?;
        if self.tests && !unfinished.exists() {
            return Err(BuildError::NoTests(self.package.to_owned()));
        }
        fs::rename(&unfinished, self.output)
            .map_err(|source| BuildError::File { path: self.output.to_owned(), source })
    }

    /// Writes the changed files of Go's library; gives what they replace.
    fn library(&self, root: &Path, version: &str) -> Result<BTreeMap<PathBuf, PathBuf>, BuildError> {
        let mut overlay = BTreeMap::new();
        for (file, before, after) in LIBRARY {
            let path = root.join("src").join(file);
            // Several lines of one file may differ.
            let text = fs::read_to_string(overlay.get(&path).unwrap_or(&path)).unwrap_or_default();
            if !text.contains(before) {
                return Err(BuildError::UnknownGo { version: version.to_owned(), file });
            }
            let changed = self.scratch.join("library").join(file);
            write(&changed, &text.replace(before, after))?;
            overlay.insert(path, changed);
        }
        Ok(overlay)
    }

    /// Writes the package `seaworthy` and what imports it; gives where they seem to lie.
    fn package(&self) -> Result<BTreeMap<PathBuf, PathBuf>, BuildError> {
        let form = "{{.Dir}}\n{{.Name}}\n{{.Module.Path}}\n{{.Module.Dir}}";
        let found = go(self.folder, &["list", "-f", form, self.package])?;
        let mut lines = found.lines().map(ToOwned::to_owned);
        let mut next = || lines.next().unwrap_or_default();
        let (folder, name, module, module_folder) = (next(), next(), next(), next());
        let mut overlay = BTreeMap::new();
        for (file, text) in PACKAGE {
            let path = self.scratch.join(PACKAGE_FOLDER).join(file);
            write(&path, text)?;
            overlay.insert(Path::new(&module_folder).join(PACKAGE_FOLDER).join(file), path);
        }
        let import = self.scratch.join("import.go");
        write(&import, &format!("package {name}\n\nimport _ \"{module}/{PACKAGE_FOLDER}\"\n"))?;
        overlay.insert(Path::new(&folder).join("seaworthy_guest.go"), import);
        Ok(overlay)
    }

    /// Closes the gaps of the modules that the program uses; gives the files that are replaced. Go reads the modules in its cache
    /// as they are, so of these a mirror is changed, and named in a `go.mod` or `go.work` that lies over the user's own.
    fn closed_gaps(&self) -> Result<BTreeMap<PathBuf, PathBuf>, BuildError> {
        let tests: &[&str] = if self.tests { &["-test"] } else { &[] };
        let form = "{{with .Module}}{{$.ImportPath}}\t{{$.Dir}}\t{{.Path}}\t{{.Dir}}{{end}}";
        let used = go(self.folder, &[&["list", "-deps", "-e", "-f", form], tests, &[self.package]].concat())?;
        let about = go(self.folder, &["env", "GOMODCACHE", "GOMOD", "GOWORK"])?;
        let [cache, module_file, work_file] =
            [0, 1, 2].map(|n| Path::new(about.lines().nth(n).unwrap_or_default()));
        let (verb, own) = if work_file.is_file() { ("work", work_file) } else { ("mod", module_file) };
        let changed = self.scratch.join("go").with_extension(verb);
        write(
            &changed,
            &fs::read_to_string(own).map_err(|source| BuildError::File { path: own.to_owned(), source })?,
        )?;
        let (mut overlay, mut mirrored) = (BTreeMap::new(), BTreeSet::new());
        let mirrors = own.with_file_name(MIRRORS_FOLDER);
        for line in used.lines() {
            let [package, folder, module, source] = line.split('\t').collect::<Vec<_>>()[..] else {
                continue;
            };
            let is_cached = Path::new(folder).starts_with(cache);
            for (name, text) in changed_files(package, Path::new(folder)) {
                if is_cached && mirrored.insert(module) {
                    mirror(Path::new(source), &mirrors.join(module), &mut overlay)
                        .map_err(|error| BuildError::File { path: source.into(), source: error })?;
                    let replace = format!("-replace={module}=./{MIRRORS_FOLDER}/{module}");
                    go(self.folder, &[verb, "edit", &replace, &changed.to_string_lossy()])?;
                }
                let place = self.scratch.join("modules").join(package).join(name);
                write(&place, &text)?;
                overlay
                    .insert(if is_cached { mirrors.join(package) } else { folder.into() }.join(name), place);
            }
        }
        overlay.insert(own.to_owned(), changed);
        Ok(overlay)
    }
}

/// Gives the files of a package that are other ones in the simulation, by their names.
fn changed_files(package: &str, folder: &Path) -> BTreeMap<&'static str, String> {
    let name =
        |file: &'static str| file.rsplit_once('/').filter(|(of, _)| *of == package).map(|(_, name)| name);
    let mut files: BTreeMap<_, _> =
        GAPS.iter().filter_map(|(file, text)| Some((name(file)?, (*text).to_owned()))).collect();
    for (file, before, after) in LINES {
        let Some(name) = name(file) else { continue };
        let text = files.get(name).cloned().or_else(|| fs::read_to_string(folder.join(name)).ok());
        files.extend(
            text.filter(|text| text.contains(before)).map(|text| (name, text.replace(before, after))),
        );
    }
    files
}

/// Has the files of a module seem to lie in another folder, too.
fn mirror(from: &Path, to: &Path, overlay: &mut BTreeMap<PathBuf, PathBuf>) -> io::Result<()> {
    for entry in fs::read_dir(from)? {
        let entry = entry?;
        let (path, name) = (entry.path(), entry.file_name());
        if !entry.file_type()?.is_dir() {
            overlay.insert(to.join(name), path);
        } else if name != "testdata" && name != "vendor" {
            mirror(&path, &to.join(name), overlay)?;
        }
    }
    Ok(())
}
