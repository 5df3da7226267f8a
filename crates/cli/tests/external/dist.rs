//! Tests the tarball and the image that `cargo xtask dist` builds, outside the checkout.

use crate::git::{GitServers, TOKEN};
use crate::tools::debian_program;
use serde_json::json;
use std::path::{Path, PathBuf};
use std::process::Command;
use testkit::{TestDir, Unavailable, with_tools};

const USER: &str = "65532:65532";

/// Runs a command that must succeed, and returns its standard output.
#[track_caller]
fn tool(directory: &Path, words: &[&str]) -> String {
    let output = Command::new(words[0]).args(&words[1..]).current_dir(directory).output();
    let output = output.unwrap_or_else(|error| panic!("{words:?}: {error}"));
    assert!(output.status.success(), "{words:?}: {}", String::from_utf8_lossy(&output.stderr));
    String::from_utf8(output.stdout).expect("tools write text")
}

/// Packages the binary under test, and returns the paths of the tarball and the image.
fn pack(xtask: &str, directory: &Path) -> [PathBuf; 2] {
    std::fs::create_dir(directory).expect("a folder");
    // Compressing the debug information would take longer than the rest of the test.
    tool(directory, &["strip", "-o", "seaworthy", env!("CARGO_BIN_EXE_seaworthy")]);
    // xtask finds the checkout through this variable, which is set to the package under test.
    let manifest = concat!("CARGO_MANIFEST_DIR=", env!("CARGO_MANIFEST_DIR"), "/../../xtask");
    let out = directory.display().to_string();
    let binary = directory.join("seaworthy").display().to_string();
    tool(directory, &["env", manifest, xtask, "dist", "--out", &out, "--binary", &binary]);
    [".tar.gz", ".oci.tar"].map(|extension| {
        let files =
            std::fs::read_dir(directory).expect("it is there").map(|file| file.expect("a file").path());
        let mut found = files.filter(|path| path.display().to_string().ends_with(extension));
        found.next().unwrap_or_else(|| panic!("there is no {extension}"))
    })
}

#[test]
fn a_release_is_whole_and_runs_without_the_checkout() {
    let Ok(xtask) = std::env::var("SEAWORTHY_TEST_XTASK") else {
        return testkit::skip("needs the xtask binary: run it through `cargo xtask test`");
    };
    if !Path::new("/usr/share/doc/libnss-wrapper").exists() {
        return crate::tools::missing_debian_package("libnss-wrapper").skip();
    }
    let test_dir = TestDir::new();
    let [tarball, image] = pack(&xtask, &test_dir.path().join("release"));
    for packed in [&tarball, &image] {
        let digest = packed.with_extension(format!("{}.sha256", packed.extension().expect("one").display()));
        tool(&test_dir.path().join("release"), &["sha256sum", "--check", &digest.display().to_string()]);
    }
    std::thread::scope(|scope| {
        scope.spawn(|| from_the_tarball(&test_dir, &tarball));
        scope.spawn(|| from_the_image(&test_dir, &image));
    });
    with_tools(|| clones_and_filters_as_any_user(&test_dir));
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
    assert!(tool(&here, &["env", "-i", "./seaworthy", "trial"]).contains("12 of 12 injected problems"));
    assert!(tool(&here, &["env", "-i", "./seaworthy", "explain", "OOMKilled"]).contains("How to fix:"));

    let manifest =
        std::fs::read_to_string(tarball.with_file_name("seaworthy.krew.yaml")).expect("a manifest");
    let manifest = object::yaml::parse(&manifest).expect("YAML");
    let platform = &manifest["spec"]["platforms"].items()[0];
    let release = tarball.parent().expect("a directory");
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
    let licences = config["config"]["Labels"]["org.opencontainers.image.licenses"].as_str().expect("a label");
    assert!(licences.contains("GPL-2.0-only"), "{licences}");
    let sources = std::fs::read_to_string(image.display().to_string().replace("oci.tar", "sources.txt"))
        .expect("a list");
    for (source, package) in
        [("git=", "git"), ("openssh=", "openssh-client"), ("busybox=", "busybox-static"), ("glibc=", "libc6")]
    {
        assert!(sources.lines().any(|line| line.starts_with(source)), "{sources}");
        assert!(root.join(format!("usr/share/doc/{package}/copyright")).is_file(), "{package}");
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
    crate::tools::run_tool(test_dir.path(), &["sh", "-c", podman, "true"])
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
