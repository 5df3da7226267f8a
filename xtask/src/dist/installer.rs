//! The installer: `install.sh` with the download URL and the checksums of one release.

use super::downloads::Downloads;

pub(super) fn script(downloads: &Downloads) -> String {
    let mut rows = Vec::new();
    for tarball in &downloads.tarballs {
        rows.push(format!("{} {} {}", tarball.platform.uname, tarball.name, tarball.sha256));
    }

    include_str!("install.sh")
        .replace("@URL@", downloads.base_url.as_deref().unwrap_or_default())
        .replace("@TARBALLS@", &rows.join("\n"))
}
