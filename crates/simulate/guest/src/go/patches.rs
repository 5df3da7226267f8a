//! Hand-written changes to Go's standard library and to other modules. `guests/go/README.md` explains each one.

use super::go_file;
use object::CollectMap;
use std::collections::BTreeMap;
use std::fs;
use std::path::Path;

/// Patches to Go's standard library: file, original text, replacement.
pub(super) const STDLIB_PATCHES: &[(&str, &str, &str)] = &[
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
    // Route the requests of every HTTP client into the simulation, except those to the program's own servers.
    (
        "net/http/transport.go",
        "func (t *Transport) roundTrip(req *Request) (_ *Response, err error) {\n",
        "var Simulated func(*Request) (*Response, error)\n\n\
         func (t *Transport) roundTrip(req *Request) (_ *Response, err error) {\n\
         \tif Simulated != nil && req.URL != nil {\n\
         \t\tif answer, err := Simulated(req); answer != nil || err != nil {\n\t\t\treturn answer, err\n\t\t}\n\t}\n",
    ),
    // On WASI a program has its own fake network, which lists its servers.
    (
        "net/net_fake.go",
        "const defaultBuffer = 65535\n",
        "const defaultBuffer = 65535\n\n\
         func Listening() []string {\n\tvar found []string\n\tsockets.Range(func(_, fd any) bool {\n\
         \t\tif fd := fd.(*netFD); fd.fakeNetFD != nil && fd.incoming != nil {\n\
         \t\t\tfound = append(found, fd.laddr.String())\n\t\t}\n\t\treturn true\n\t})\n\treturn found\n}\n",
    ),
    // Replicas identify themselves by their pod names.
    (
        "syscall/syscall_wasip1.go",
        "return \"wasip1\", nil",
        "if name, ok := Getenv(\"HOSTNAME\"); ok {\n\t\t\treturn name, nil\n\t\t}\n\t\treturn \"wasip1\", nil",
    ),
    // The signal loop would poll forever, so the guest would never become idle.
    ("os/signal/signal_unix.go", "process(syscall.Signal(signal_recv()))", "select {}"),
];

/// Further patches for users' programs, which call the functions in [`USERS_STDLIB_FILES`].
pub(super) const USERS_STDLIB_PATCHES: &[(&str, &str, &str)] = &[
    (
        "net/http/transport.go",
        "var Simulated func(*Request) (*Response, error)\n",
        "var Simulated func(*Request) (*Response, error)\nvar Direct = func(*Request) bool { return false }\n",
    ),
    (
        "net/http/transport.go",
        "if Simulated != nil && req.URL != nil {",
        "if Simulated != nil && req.URL != nil && !Direct(req) {",
    ),
    (
        "net/tcpsock_posix.go",
        "dialTCP(ctx context.Context, laddr, raddr *TCPAddr) (*TCPConn, error) {\n",
        "dialTCP(ctx context.Context, laddr, raddr *TCPAddr) (*TCPConn, error) { \
         if conn, err := SimulatedDial(ctx, raddr); conn != nil || err != nil { return conn, err }\n",
    ),
    (
        "net/tcpsock_posix.go",
        "listenTCP(ctx context.Context, laddr *TCPAddr) (*TCPListener, error) {\n",
        "listenTCP(ctx context.Context, laddr *TCPAddr) (*TCPListener, error) { laddr = simulatedListenAddress(laddr)\n",
    ),
    (
        "net/lookup_unix.go",
        "lookupHost(ctx context.Context, host string) (addrs []string, err error) {\n",
        "lookupHost(ctx context.Context, host string) (addrs []string, err error) { return simulatedHost(ctx, host)\n",
    ),
    (
        "net/lookup_unix.go",
        "lookupIP(ctx context.Context, network, host string) (addrs []IPAddr, err error) {\n",
        "lookupIP(ctx context.Context, network, host string) (addrs []IPAddr, err error) { return simulatedIP(ctx, host)\n",
    ),
    ("net/sockopt_fake.go", "return syscall.ENOPROTOOPT", "return simulatedOption(syscall.ENOPROTOOPT)"),
    ("net/tcpsockopt_stub.go", "return syscall.ENOPROTOOPT", "return simulatedOption(syscall.ENOPROTOOPT)"),
    (
        "crypto/rsa/rsa.go",
        "func GenerateKey(random io.Reader, bits int) (*PrivateKey, error) {\n",
        "func GenerateKey(random io.Reader, bits int) (*PrivateKey, error) { \
         if key := simulatedKey(bits); key != nil { return key, nil }\n",
    ),
];

/// Files that are added to Go's standard library for users' programs.
pub(super) const USERS_STDLIB_FILES: &[(&str, &str)] = &[
    go_file!(nested "_overlay/std/", "crypto/rsa/simulated_wasip1.go"),
    go_file!(nested "_overlay/std/", "net/simulated_wasip1.go"),
    go_file!(nested "_overlay/std/", "runtime/simulated_wasip1.go"),
];

/// Files that are added to other modules, by import path.
const ADDED_FILES: &[(&str, &str)] = &[
    go_file!(nested "_overlay/", "k8s.io/client-go/tools/remotecommand/simulated_wasip1.go"),
    go_file!(nested "_overlay/", "sigs.k8s.io/controller-runtime/pkg/metrics/server/simulated_wasip1.go"),
];

/// The import paths of fsnotify.
const FSNOTIFY: [&str; 2] = ["github.com/fsnotify/fsnotify", "gopkg.in/fsnotify.v1"];
/// The watcher for fsnotify before 1.7, which has none for WASI, or one without channels.
const OLD_FSNOTIFY: (&str, &str) =
    go_file!(nested "_overlay/github.com/fsnotify/fsnotify/", "backend_other.go");

/// Patches to other modules, applied if their version contains the text: file, original text, replacement.
const MODULE_PATCHES: &[(&str, &str, &str)] = &[
    // Nothing else changes a program's files, so a watcher never fires. Versions differ in where they report
    // WASI as unsupported.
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
    // There is no terminal. A repair would do, but it would change the code of Kubernetes's components, and so their runs.
    ("github.com/sirupsen/logrus/terminal_check_notappengine.go", "isTerminal(int(v.Fd()))", "v == nil"),
    // envtest uses the simulated cluster. Unless the suite asks for an existing cluster, envtest behaves as with its own
    // API server: it ignores the suite's `Config`, and allows 1,000 requests per second (`Environment.Start`).
    (
        "sigs.k8s.io/controller-runtime/pkg/envtest/server.go",
        "func (te *Environment) useExistingCluster() bool {",
        "func (te *Environment) useExistingCluster() bool { return true }; \
         func (te *Environment) ownsCluster() bool { return te.UseExistingCluster == nil || !*te.UseExistingCluster }; \
         func (te *Environment) _() bool {",
    ),
    (
        "sigs.k8s.io/controller-runtime/pkg/envtest/server.go",
        "log.V(1).Info(\"using existing cluster\")",
        "log.V(1).Info(\"using existing cluster\"); if te.ownsCluster() { te.Config = nil }",
    ),
    (
        "sigs.k8s.io/controller-runtime/pkg/envtest/server.go",
        "log.V(1).Info(\"installing CRDs\")",
        "log.V(1).Info(\"installing CRDs\"); if te.ownsCluster() { te.Config.QPS, te.Config.Burst = 1000, 2000 }",
    ),
    // Exec is a single request here, because SPDY and WebSocket need a connection.
    (
        "k8s.io/client-go/tools/remotecommand/spdy.go",
        "func (e *spdyStreamExecutor) StreamWithContext(ctx context.Context, options StreamOptions) error {\n",
        "func (e *spdyStreamExecutor) StreamWithContext(ctx context.Context, options StreamOptions) error {\n\
         \tif http.Simulated != nil {\n\t\treturn simulated(ctx, e.method, e.url.String(), options, nil)\n\t}\n",
    ),
    // client-go 0.26 to 0.28.
    (
        "k8s.io/client-go/tools/remotecommand/remotecommand.go",
        "func (e *streamExecutor) StreamWithContext(ctx context.Context, options StreamOptions) error {\n",
        "func (e *streamExecutor) StreamWithContext(ctx context.Context, options StreamOptions) error {\n\
         \tif http.Simulated != nil {\n\t\treturn simulated(ctx, e.method, e.url.String(), options, nil)\n\t}\n",
    ),
    // client-go 0.28 and earlier.
    (
        "k8s.io/client-go/tools/remotecommand/remotecommand.go",
        "func (e *streamExecutor) Stream(options StreamOptions) error {\n",
        "func (e *streamExecutor) Stream(options StreamOptions) error {\n\
         \tif http.Simulated != nil {\n\t\treturn simulatedStream(e.method, e.url.String(), options)\n\t}\n",
    ),
    // A fallback executor tries SPDY only after an `UpgradeFailureError`.
    (
        "k8s.io/client-go/tools/remotecommand/websocket.go",
        "func (e *wsStreamExecutor) StreamWithContext(ctx context.Context, options StreamOptions) error {\n",
        "func (e *wsStreamExecutor) StreamWithContext(ctx context.Context, options StreamOptions) error {\n\
         \tif http.Simulated != nil {\n\t\treturn simulated(ctx, e.method, e.url, options, \
         func(err error) error { return &httpstream.UpgradeFailureError{Cause: err} })\n\t}\n",
    ),
];

pub(super) fn is_patched(package: &str) -> bool {
    let mut files = ADDED_FILES.iter().map(|it| it.0).chain(MODULE_PATCHES.iter().map(|it| it.0));
    FSNOTIFY.contains(&package)
        || files.any(|file| file.rsplit_once('/').is_some_and(|(of, _)| of == package))
}

/// Returns the patched files of a package by name. `replaced` has more files, by import path.
pub(super) fn changed_files(
    package: &str,
    directory: &Path,
    replaced: &[(&'static str, &'static str)],
) -> BTreeMap<&'static str, String> {
    let name =
        |file: &'static str| file.rsplit_once('/').filter(|(of, _)| *of == package).map(|(_, name)| name);
    let read = |name: &str| fs::read_to_string(directory.join(name)).ok();
    let whole = ADDED_FILES.iter().chain(replaced);
    let mut files: BTreeMap<_, _> =
        whole.filter_map(|(file, text)| Some((name(file)?, (*text).to_owned()))).collect_map();
    let (backend, watcher) = OLD_FSNOTIFY;
    if FSNOTIFY.contains(&package) && !read(backend).is_some_and(|text| text.contains("Events chan Event")) {
        // The file has another name in 1.5.
        let name = Some("fsnotify_unsupported.go").filter(|name| directory.join(name).is_file());
        return BTreeMap::from([(name.unwrap_or(backend), watcher.to_owned())]);
    }
    for (file, before, after) in MODULE_PATCHES {
        let Some(name) = name(file) else { continue };
        let text = files.get(name).cloned().or_else(|| read(name));
        files.extend(
            text.filter(|text| text.contains(before)).map(|text| (name, text.replace(before, after))),
        );
    }
    files
}
