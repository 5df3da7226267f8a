//! The shared libraries that the image takes from the build machine.
//!
//! glibc and its loader are copied unchanged. A statically linked glibc would still load libraries from the
//! host for DNS lookups.

use super::{Failure, read};
use std::path::Path;
use std::process::Command;

/// Name prefixes of the libraries whose licences are known: glibc and the GCC runtime.
const KNOWN: [&str; 4] = ["ld-linux", "libc.", "libm.", "libgcc_s."];

/// Libraries that are now merged into libc. GPU driver libraries that are mounted into the container still
/// link to them.
const FOR_DRIVERS: [&str; 3] = ["libdl.so.2", "libpthread.so.0", "librt.so.1"];

/// The licence files of these libraries, at their paths on Debian and its derivatives.
const LICENCES: [&str; 5] = [
    "/usr/share/doc/libc6/copyright",
    "/usr/share/doc/libgcc-s1/copyright",
    "/usr/share/common-licenses/LGPL-2.1",
    "/usr/share/common-licenses/GPL-2",
    "/usr/share/common-licenses/GPL-3",
];

/// Returns the paths and contents of a program's shared libraries and their licences. It is empty for a
/// static program.
pub(super) fn of(program: &Path) -> Result<Vec<(String, Vec<u8>)>, Failure> {
    let output = Command::new("ldd").env("LC_ALL", "C").arg(program).output();
    let output = output.map_err(|error| {
        Failure::new(format!("ldd could not be started: {error}"), "pack the image on Linux")
    })?;
    let said = String::from_utf8_lossy(&[output.stdout, output.stderr].concat()).into_owned();
    let mut files =
        needed(&said).map_err(|message| Failure::new(format!("ldd {}: {message}", program.display()), ""))?;
    if let Some(library) = files.iter().find(|path| path.contains("/libc.")) {
        let directory = Path::new(library).parent().unwrap_or(Path::new("/")).to_owned();
        let beside = FOR_DRIVERS.map(|name| directory.join(name)).into_iter().filter(|path| path.exists());
        files.extend(beside.map(|path| path.display().to_string()).collect::<Vec<_>>());
        files.extend(LICENCES.map(str::to_owned));
    }
    files.into_iter().map(|path| Ok((path.clone(), read(Path::new(&path))?))).collect()
}

/// Parses the output of `ldd`.
fn needed(said: &str) -> Result<Vec<String>, String> {
    if ["not a dynamic executable", "statically linked"].iter().any(|none| said.contains(none)) {
        return Ok(Vec::new());
    }
    let mut files = Vec::new();
    for line in said.lines().filter(|line| !line.contains("linux-vdso")) {
        let path = line.split_whitespace().find(|word| word.starts_with('/'));
        let path = path.ok_or_else(|| format!("no file is named by {line:?}"))?;
        let name = path.rsplit('/').next().unwrap_or(path);
        if !KNOWN.iter().any(|known| name.starts_with(known)) {
            return Err(format!(
                "nobody has looked at the licence of {name} yet: see xtask/src/dist/libraries.rs"
            ));
        }
        files.push(path.to_owned());
    }
    if files.is_empty() { Err("it says nothing".to_owned()) } else { Ok(files) }
}

#[cfg(test)]
mod tests {
    use super::needed;

    #[test]
    fn finds_what_a_program_needs() {
        let said = "\tlinux-vdso.so.1 (0x00007ffd)\n\tlibc.so.6 => /lib/x86_64-linux-gnu/libc.so.6 (0x00007f0a)\n\
                    \t/lib64/ld-linux-x86-64.so.2 (0x00007f0b)\n";
        let files = ["/lib/x86_64-linux-gnu/libc.so.6", "/lib64/ld-linux-x86-64.so.2"].map(str::to_owned);
        assert_eq!(needed(said), Ok(files.to_vec()));
        assert_eq!(needed("\tnot a dynamic executable\n"), Ok(Vec::new()));
    }

    #[test]
    fn refuses_what_is_not_known() {
        let refused = |said| needed(said).expect_err("it is refused");
        assert!(refused("\tlibm.so.6 => not found\n").contains("libm.so.6 => not found"));
        assert!(refused("\tlibssl.so.3 => /lib/libssl.so.3 (0x1)\n").contains("licence of libssl.so.3"));
        assert!(refused("").contains("says nothing"));
    }
}
