//! Copies the agent and BusyBox into a volume, from which they run in any image.

use super::super::directories::set_mode;
use super::{LAUNCHER, TOOLS};
use std::collections::BTreeSet;
use std::path::Path;
use std::process::Command;
use std::{fs, io};

/// The static BusyBox of the Seaworthy image.
const BUSYBOX: &str = "/bin/busybox";
/// Keeps an image's `LD_PRELOAD` for the step. The library may need another libc than the agent's.
pub(super) const PRELOAD_VARIABLE: &str = "SEAWORTHY_LD_PRELOAD";

pub(super) fn install() -> io::Result<()> {
    let bin = format!("{TOOLS}/bin");
    let lib = format!("{TOOLS}/lib");
    fs::create_dir_all(&bin)?;
    fs::create_dir_all(&lib)?;

    copy(Path::new(BUSYBOX), &format!("{bin}/busybox"))?;
    let applets = Command::new(BUSYBOX).arg("--list").output()?.stdout;
    for applet in String::from_utf8_lossy(&applets).lines() {
        let link = Path::new(&bin).join(applet);
        if !link.exists() {
            std::os::unix::fs::symlink("busybox", link)?;
        }
    }

    copy(&std::env::current_exe()?, &format!("{TOOLS}/seaworthy"))?;

    // The step's image may have another libc or none, so the agent brings its libraries and their loader.
    let maps = fs::read_to_string("/proc/self/maps")?;
    let mapped: BTreeSet<&str> = maps.lines().filter_map(|line| line.split_whitespace().nth(5)).collect();
    let mut loader = String::new();
    for path in mapped {
        let Some((_, name)) = path.rsplit_once('/').filter(|(_, name)| name.contains(".so")) else {
            continue;
        };
        copy(Path::new(path), &format!("{lib}/{name}"))?;
        if name.starts_with("ld-") {
            loader = format!("{lib}/{name} --library-path {lib}");
        }
    }

    let script = format!(
        "#!{bin}/sh\nexport {PRELOAD_VARIABLE}=\"$LD_PRELOAD\"\nunset LD_PRELOAD\n\
         exec {loader} {TOOLS}/seaworthy workflow inside \"$@\"\n"
    );
    fs::write(LAUNCHER, script)?;
    set_mode(Path::new(LAUNCHER), 0o755)
}

fn copy(from: &Path, to: &str) -> io::Result<()> {
    let copied = fs::copy(from, to);
    copied.map(drop).map_err(|error| io::Error::new(error.kind(), format!("{}: {error}", from.display())))
}
