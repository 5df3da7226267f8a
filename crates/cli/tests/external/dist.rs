//! Tests the tarball and the image that `cargo xtask dist` builds, outside the checkout.

mod installer;

use crate::external::git::{GitServers, TOKEN};
use crate::external::tools::{conda_program, debian_program};
use serde_json::json;
use std::os::unix::fs::PermissionsExt;
use std::path::{Path, PathBuf};
use std::process::Command;
use testkit::{TestDir, Unavailable, with_tools};

const USER: &str = "65532:65532";
const VERSION: &str = env!("CARGO_PKG_VERSION");

/// Runs a command that must succeed, and returns its standard output.
#[track_caller]
fn tool(directory: &Path, words: &[&str]) -> String {
    let output = Command::new(words[0]).args(&words[1..]).current_dir(directory).output();
    let output = output.unwrap_or_else(|error| panic!("{words:?}: {error}"));
    assert!(output.status.success(), "{words:?}: {}", String::from_utf8_lossy(&output.stderr));
    String::from_utf8(output.stdout).expect("tools write text")
}

/// Returns `cargo xtask`, or records a skip.
fn xtask() -> Option<Command> {
    let Ok(path) = std::env::var("SEAWORTHY_TEST_XTASK") else {
        testkit::skip("needs the xtask binary: run it through `cargo xtask test`");
        return None;
    };

    // xtask finds the checkout through this variable, which is set to the package under test.
    let mut xtask = Command::new(path);
    xtask.env("CARGO_MANIFEST_DIR", testkit::in_crate("../../xtask"));
    // The default level of compression would take most of the time of these tests.
    xtask.env("GZIP", "-1");
    Some(xtask)
}

#[track_caller]
fn succeed(command: &mut Command) {
    let output = command.output().expect("xtask starts");
    assert!(output.status.success(), "{}", String::from_utf8_lossy(&output.stderr));
}

/// Packages the binary under test into a new directory.
fn pack(mut xtask: Command, directory: &Path) {
    std::fs::create_dir(directory).expect("a new directory");
    succeed(xtask.args(["dist", "--out"]).arg(directory).arg("--binary").arg(testkit::binary("seaworthy")));
}

/// Returns the files of a directory whose names end with `suffix`.
fn files(directory: &Path, suffix: &str) -> Vec<PathBuf> {
    let paths = std::fs::read_dir(directory).expect("it exists").map(|file| file.expect("a file").path());
    paths.filter(|path| path.display().to_string().ends_with(suffix)).collect()
}

fn krew_manifest(directory: &Path) -> object::Value {
    let text = std::fs::read_to_string(directory.join("seaworthy.krew.yaml")).expect("a manifest");
    object::yaml::parse(&text).expect("YAML")
}

#[test]
#[ignore = "needs packaging tools"]
fn a_release_is_complete_and_runs_without_the_checkout() {
    let Some(xtask) = xtask() else { return };
    if !Path::new("/usr/share/doc/libnss-wrapper").exists() {
        return crate::external::tools::missing_debian_package("libnss-wrapper").skip();
    }

    let test_dir = TestDir::new();
    let release = test_dir.path().join("release");
    pack(xtask, &release);
    let [tarball, image] = [".tar.gz", ".oci.tar"].map(|suffix| files(&release, suffix).pop().expect(suffix));
    for packed in [&tarball, &image] {
        tool(&release, &["sha256sum", "--check", &format!("{}.sha256", packed.display())]);
    }

    std::thread::scope(|scope| {
        scope.spawn(|| from_the_tarball(&test_dir, &tarball));
        scope.spawn(|| from_the_image(&test_dir, &image));
    });
    with_tools(|| clones_and_filters_as_any_user(&test_dir));
    with_tools(|| the_chart_and_the_image_match_the_binary(&release, &image));
}

fn the_chart_and_the_image_match_the_binary(release: &Path, image: &Path) -> Result<(), Unavailable> {
    let version = tool(release, &[testkit::binary("seaworthy"), "version"]);
    let name = version.split_whitespace().skip_while(|word| *word != "image:").nth(1).expect("an image");

    let index = tool(release, &["tar", "-xOf", &image.display().to_string(), "index.json"]);
    assert!(index.contains(&format!("\"{name}\"")), "{index}");

    let helm = conda_program("helm", "kubernetes-helm")?.display().to_string();
    let rendered = tool(release, &[&helm, "template", &format!("seaworthy-{VERSION}.tgz")]);
    assert!(rendered.replace('"', "").contains(&format!("image: {name}\n")), "{rendered}");
    Ok(())
}

#[test]
#[ignore = "needs packaging tools"]
fn a_macos_release_has_a_tarball_and_no_image() {
    let Some(mut xtask) = xtask() else { return };
    let test_dir = TestDir::new();

    // xtask asks the rustc on PATH for the target. Cargo keeps the real one.
    let rustc = test_dir.write("bin/rustc", "#!/bin/sh\necho host: aarch64-apple-darwin\n");
    std::fs::set_permissions(&rustc, PermissionsExt::from_mode(0o755)).unwrap();
    xtask.env("PATH", format!("{}/bin:{}", test_dir.path().display(), std::env::var("PATH").unwrap()));
    xtask.env("RUSTC", testkit::find_tool("rustc").expect("the tests were compiled"));

    let release = test_dir.path().join("release");
    pack(xtask, &release);
    let name = format!("seaworthy-{VERSION}-aarch64-apple-darwin");
    tool(&release, &["sha256sum", "--check", &format!("{name}.tar.gz.sha256")]);
    assert!(files(&release, ".oci.tar").is_empty() && files(&release, ".sources.txt").is_empty());

    let notices =
        tool(&release, &["tar", "-xzOf", &format!("{name}.tar.gz"), &format!("{name}/THIRD-PARTY.txt")]);
    assert!(notices.contains("\nsecurity-framework "), "the notices are those of the target's dependencies");
}

#[test]
#[ignore = "needs packaging tools"]
fn the_krew_manifest_has_a_platform_for_each_tarball() {
    let Some(mut xtask) = xtask() else { return };
    let release = TestDir::new();
    xtask
        .args(["dist", "--krew-only", "--url", "https://example.com/download/", "--out"])
        .arg(release.path());

    release.write("seaworthy-0.0.0-x86_64-apple-darwin.tar.gz", "an earlier version");
    let refused = xtask.output().expect("xtask starts");
    assert!(!refused.status.success() && String::from_utf8_lossy(&refused.stderr).contains("has no tarball"));

    let expected = [
        ("linux", "amd64", "x86_64-unknown-linux-gnu"),
        ("linux", "arm64", "aarch64-unknown-linux-gnu"),
        ("darwin", "amd64", "x86_64-apple-darwin"),
        ("darwin", "arm64", "aarch64-apple-darwin"),
    ];
    for (_, _, target) in expected {
        release.write(&format!("seaworthy-{VERSION}-{target}.tar.gz"), target);
    }
    succeed(&mut xtask);

    let manifest = krew_manifest(release.path());
    let platforms = manifest["spec"]["platforms"].items();
    assert_eq!(manifest["spec"]["version"].str(), format!("v{VERSION}"));
    assert_eq!(platforms.len(), expected.len());
    for (platform, (os, architecture, target)) in platforms.iter().zip(expected) {
        let name = format!("seaworthy-{VERSION}-{target}");
        let checksum = tool(release.path(), &["sha256sum", &format!("{name}.tar.gz")]);
        assert_eq!(platform["selector"]["matchLabels"], object::value!({"os": os, "arch": architecture}));
        assert_eq!(platform["uri"].str(), format!("https://example.com/download/{name}.tar.gz"));
        assert_eq!(checksum.split(' ').next(), platform["sha256"].as_str());
        assert_eq!(platform["files"].items()[0]["from"].str(), format!("{name}/seaworthy"));
    }
}

#[test]
#[ignore = "needs packaging tools"]
fn a_partial_release_names_only_the_platforms_that_were_built() {
    let Some(mut xtask) = xtask() else { return };
    let release = TestDir::new();
    let tarball = format!("seaworthy-{VERSION}-x86_64-unknown-linux-gnu.tar.gz");
    release.write(&tarball, "content");

    let repository = "https://example.com/team/seaworthy";
    succeed(xtask.args(["dist", "--assemble", "--repository", repository, "--out"]).arg(release.path()));
    assert_eq!(krew_manifest(release.path())["spec"]["homepage"].str(), repository);

    let checksum = tool(release.path(), &["sha256sum", &tarball]);
    for file in ["install.sh", "seaworthy.rb", "seaworthy.krew.yaml", "release-notes.md"] {
        let text = std::fs::read_to_string(release.path().join(file)).expect(file);
        assert!(text.contains(&format!("{repository}/releases/download/v{VERSION}")), "{text}");
        assert!(text.contains(&checksum[..64]), "{text}");
        assert!(!text.contains("aarch64") && !text.contains("darwin"), "{text}");
    }
}

fn from_the_tarball(test_dir: &TestDir, tarball: &Path) {
    let here = test_dir.path().join("unpacked");
    std::fs::create_dir(&here).expect("a folder");
    tool(&here, &["tar", "-xzf", &tarball.display().to_string(), "--strip-components=1"]);
    for file in
        ["LICENSE", "README.md", "THIRD-PARTY.txt", "man/man1/seaworthy-trial.1", "completions/_seaworthy"]
    {
        assert!(here.join(file).is_file(), "{file} is missing");
    }

    assert!(!tool(&here, &["readelf", "--sections", "seaworthy"]).contains(".symtab"));
    assert!(tool(&here, &["env", "-i", "./seaworthy", "trial"]).contains("13 of 13 injected problems"));
    assert!(tool(&here, &["env", "-i", "./seaworthy", "explain", "OOMKilled"]).contains("How to fix:"));

    let release = tarball.parent().expect("a directory");
    let manifest = krew_manifest(release);
    let platform = &manifest["spec"]["platforms"].items()[0];
    assert!(
        tool(release, &["sha256sum", platform["uri"].str()])
            .starts_with(platform["sha256"].as_str().unwrap())
    );
    let listing = tool(release, &["tar", "-tzf", platform["uri"].str()]);
    for file in platform["files"].items() {
        assert!(listing.lines().any(|path| path == file["from"].str()), "{file:?} is not in the tarball");
    }
}

fn from_the_image(test_dir: &TestDir, image: &Path) {
    let layout = test_dir.path().join("layout");
    let root = test_dir.path().join("root");
    std::fs::create_dir_all(&layout).and_then(|()| std::fs::create_dir(&root)).expect("folders");
    tool(&layout, &["tar", "-xf", &image.display().to_string()]);

    let read = |path: &str| -> serde_json::Value {
        let text =
            std::fs::read_to_string(layout.join(path)).unwrap_or_else(|error| panic!("{path}: {error}"));
        serde_json::from_str(&text).expect("JSON")
    };
    let blob = |descriptor: &serde_json::Value| {
        let digest = descriptor["digest"].as_str().and_then(|digest| digest.strip_prefix("sha256:"));
        let path = format!("blobs/sha256/{}", digest.expect("a digest"));
        let line = tool(&layout, &["sha256sum", &path]);
        assert!(path.ends_with(line.split(' ').next().expect("a digest")), "{line}");
        path
    };

    let manifest = read(&blob(&read("index.json")["manifests"][0]));
    let config = read(&blob(&manifest["config"]));
    assert_eq!(config["config"]["User"], USER);
    let entry = config["config"]["Entrypoint"][0].as_str().expect("a program");
    let directory = config["config"]["WorkingDir"].as_str().expect("a folder");

    tool(&root, &["tar", "-xpzf", &layout.join(blob(&manifest["layers"][0])).display().to_string()]);
    assert!(root.join(entry.trim_start_matches('/')).is_file(), "{entry} is missing");
    assert!(root.join(directory.trim_start_matches('/')).is_dir(), "{directory} is missing");
    assert_eq!(std::fs::read_link(root.join("bin/sh")).expect("a link"), Path::new("busybox"));

    let licenses = config["config"]["Labels"]["org.opencontainers.image.licenses"].as_str().expect("a label");
    assert!(licenses.contains("GPL-2.0-only"), "{licenses}");
    let sources = std::fs::read_to_string(image.display().to_string().replace("oci.tar", "sources.txt"))
        .expect("a list");
    for (source, package) in [
        ("git=1:", "git"),
        ("openssh=1:", "openssh-client"),
        ("busybox=1:", "busybox-static"),
        ("glibc=2.", "libc6"),
    ] {
        assert!(sources.lines().any(|line| line.starts_with(source)), "{sources}");
        assert!(root.join(format!("usr/share/doc/{package}/copyright")).is_file(), "{package}");
    }
    assert_libraries_have_notices(&root, &sources);
}

/// Asserts that the image has the copyright file of each of its libraries, and the license texts that those files cite.
fn assert_libraries_have_notices(root: &Path, sources: &str) {
    let libraries = tool(root, &["find", ".", "-type", "f", "-name", "*.so*", "-printf", "/%P\\n"]);
    assert!(libraries.contains("/libc.so"), "{libraries}");
    let citation = regex::Regex::new(r"usr/share/common-licenses/[\w.-]*\w").unwrap();

    for library in libraries.lines() {
        // dpkg may know the file with or without `/usr`.
        let real = Path::new(library).canonicalize().expect("it was copied from this machine");
        let pattern = format!("*{}", real.display().to_string().trim_start_matches("/usr"));
        let owner = tool(root, &["dpkg-query", "--search", &pattern]);
        let (owner, _) = owner.lines().last().and_then(|line| line.split_once(": ")).expect("an owner");
        let fields =
            tool(root, &["dpkg-query", "-Wf", "${Package} ${source:Package}=${source:Version}", owner]);
        let (package, source) = fields.split_once(' ').expect("two fields");
        assert!(sources.lines().any(|line| line == source), "{source} is not among:\n{sources}");

        let path = format!("usr/share/doc/{package}/copyright");
        let copyright = std::fs::read(root.join(&path)).unwrap_or_else(|error| panic!("{path}: {error}"));
        assert!(copyright == std::fs::read(format!("/{path}")).unwrap(), "{path} was changed");
        for cited in citation.find_iter(&String::from_utf8_lossy(&copyright)) {
            assert!(root.join(cited.as_str()).is_file(), "{path} cites the missing {}", cited.as_str());
        }
    }
}

/// Runs the unpacked image with podman, under a UID that has no entry in `/etc/passwd`.
fn clones_and_filters_as_any_user(test_dir: &TestDir) -> Result<(), Unavailable> {
    debian_program(&["podman"])?;
    let podman = "podman --root=$PWD/images --runroot=$PWD/running --storage-driver=vfs --runtime=runc \
        --cgroup-manager=cgroupfs --events-backend=file run --rm --interactive --network=host --http-proxy=false \
        --ulimit=nofile=1024:1024 --ulimit=nproc=1024:1024 --user=12345:12345 --passwd=false \
        --rootfs $PWD/root /bin/busybox sh -c \"$0\" < input";
    test_dir.write("input", "");
    crate::external::tools::run_tool(test_dir.path(), &["sh", "-c", podman, "true"])
        .map_err(|error| Unavailable::Optional(format!("podman cannot run containers here: {error}")))?;

    let inside = |script: &str, input: serde_json::Value| {
        test_dir.write("input", input.to_string());
        tool(test_dir.path(), &["sh", "-c", podman, script])
    };

    let servers = GitServers::start()?;
    for fields in [
        json!({"uri": servers.https("token"), "token": TOKEN, "authority": servers.authority, "mountPath": "/work/a"}),
        json!({"uri": servers.ssh(), "sshKey": servers.read("client"), "paths": ["./tests"], "mountPath": "/work/b"}),
    ] {
        let clone = r#"SEAWORTHY_MOUNTS='["/work"]' seaworthy workflow inside clone"#;
        let script = format!("{clone} && cat {}/tests/a", fields["mountPath"]);
        assert_eq!(inside(&script, json!({"fields": fields})), "two\n");
    }

    let workflow = json!({
        "apiVersion": "testworkflows.testkube.io/v1", "kind": "TestWorkflow", "metadata": {"name": "jq"},
        "spec": {"steps": [{"name": "sum {{ jq([40, 2], \"add\") }}", "shell": "true"}]},
    });
    let shown = inside("cat > /work/jq.yaml && seaworthy workflow show /work/jq.yaml", workflow);
    assert!(shown.contains("sum 42"), "{shown}");
    Ok(())
}
