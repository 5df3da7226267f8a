//! Carries the files of a pod's volumes to the pod that replaces it.

use super::super::directories::set_mode;
use std::fs;
use std::io::{self, Read, Write};
use std::os::unix::fs::PermissionsExt;
use std::path::{Component, Path};

/// Writes a tar archive of everything below `root`, except sockets, pipes and devices.
pub(super) fn save(root: &Path, output: &mut dyn Write) -> io::Result<()> {
    let mut archive = tar::Builder::new(io::BufWriter::new(output));
    archive.follow_symlinks(false);
    let mut directories = vec![root.to_owned()];
    while let Some(directory) = directories.pop() {
        for entry in fs::read_dir(&directory)? {
            let path = entry?.path();
            let about = fs::symlink_metadata(&path)?;
            let is_special = !(about.is_dir() || about.is_file() || about.is_symlink());
            if is_special || path.ends_with("lost+found") {
                continue;
            }
            let mode = about.permissions().mode();
            let needed = if about.is_dir() { 0o500 } else { 0o400 };
            if mode & needed != needed {
                set_mode(&path, mode | needed)?;
            }
            archive.append_path_with_name(&path, path.strip_prefix(root).map_err(io::Error::other)?)?;
            directories.extend(about.is_dir().then_some(path));
        }
    }
    archive.into_inner()?.flush()
}

/// Extracts the archive of [`save`]. The files then belong to this process's user.
pub(super) fn restore(root: &Path, input: &mut dyn Read) -> io::Result<()> {
    let mut archive = tar::Archive::new(input);
    archive.set_preserve_permissions(true);
    let mut modes = Vec::new();
    for entry in archive.entries()? {
        let mut entry = entry?;
        let name = entry.path()?.into_owned();
        if entry.header().entry_type().is_dir()
            && name.components().all(|part| matches!(part, Component::Normal(_)))
        {
            fs::create_dir_all(root.join(&name))?;
            modes.push((root.join(name), entry.header().mode()?));
        } else {
            entry.unpack_in(root)?;
        }
    }
    for (directory, mode) in modes.into_iter().rev() {
        // The kubelet creates volumes and mount points, so they belong to root and keep their mode.
        drop(set_mode(&directory, mode));
    }
    io::copy(archive.into_inner(), &mut io::sink()).map(drop)
}
