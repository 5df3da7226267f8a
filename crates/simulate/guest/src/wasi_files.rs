//! WASI's file system calls, which translate between guest memory and [`crate::files`]. Upstream:
//! `wasi_snapshot_preview1.witx`.

use crate::files::{Errno, Files, OpenFlags, ROOT};
use crate::host::{Context, Host, buffers, memory, part, put};
use wasmtime::Linker;

const WASI: &str = "wasi_snapshot_preview1";
const DIRECTORY: u8 = 3;
const REGULAR_FILE: u8 = 4;

/// Writes a successful result to guest memory, and returns the errno.
fn answer<T>(
    caller: &mut Context<'_>,
    done: Result<T, Errno>,
    write_result: impl FnOnce(&mut [u8], T) -> wasmtime::Result<()>,
) -> wasmtime::Result<i32> {
    let found = match done {
        Ok(found) => found,
        Err(refused) => return Ok(i32::from(refused as u16)),
    };
    let memory = memory(caller)?;
    write_result(memory.data_mut(caller), found).map(|()| 0)
}

/// Performs a file operation on a path in guest memory.
fn with_path<T>(
    caller: &mut Context<'_>,
    (at, length): (i32, i32),
    act: impl FnOnce(&mut Files, &str) -> T,
) -> wasmtime::Result<T> {
    let memory = memory(caller)?;
    let (bytes, host) = memory.data_and_store_mut(caller);
    let path = String::from_utf8_lossy(part(bytes, at, length)?);
    Ok(act(&mut host.files, &path))
}

/// Writes a `filestat` with the type and size of a file.
fn put_stat(bytes: &mut [u8], at: i32, (is_directory, size): (bool, u64)) -> wasmtime::Result<()> {
    let mut stat = [0_u8; 64];
    stat[16] = if is_directory { DIRECTORY } else { REGULAR_FILE };
    stat[24] = 1;
    stat[32..40].copy_from_slice(&size.to_le_bytes());
    put(bytes, at, stat)
}

/// Adds the file system calls to the linker.
pub(crate) fn add(linker: &mut Linker<Host>) -> wasmtime::Result<()> {
    linker.func_wrap(WASI, "fd_prestat_get", |mut caller: Context<'_>, fd: i32, at: i32| {
        let root = if fd == ROOT { Ok(()) } else { Err(Errno::BadDescriptor) };
        // A `prestat`: the tag for a directory, and the length of its name.
        answer(&mut caller, root, |bytes, ()| put(bytes, at, [0, 0, 0, 0, 1, 0, 0, 0]))
    })?;
    linker.func_wrap(WASI, "fd_prestat_dir_name", |mut caller: Context<'_>, _: i32, at: i32, _: i32| {
        answer(&mut caller, Ok(()), |bytes, ()| put(bytes, at, *b"/"))
    })?;

    linker.func_wrap(WASI, "path_open", path_open)?;
    linker.func_wrap(WASI, "fd_close", |mut caller: Context<'_>, fd: i32| {
        let done = caller.data_mut().files.close(fd);
        answer(&mut caller, done, |_, ()| Ok(()))
    })?;

    linker.func_wrap(WASI, "fd_filestat_get", |mut caller: Context<'_>, fd: i32, at: i32| {
        let about = caller.data().files.about_open(fd);
        answer(&mut caller, about, |bytes, about| put_stat(bytes, at, about))
    })?;
    linker.func_wrap(
        WASI,
        "path_filestat_get",
        |mut caller: Context<'_>, _: i32, _: i32, path: i32, length: i32, at: i32| {
            let about = with_path(&mut caller, (path, length), |files, path| files.about(path))?;
            answer(&mut caller, about, |bytes, about| put_stat(bytes, at, about))
        },
    )?;

    linker.func_wrap(
        WASI,
        "fd_pread",
        |mut caller: Context<'_>, fd: i32, list: i32, count: i32, from: i64, read: i32| {
            read_into(&mut caller, fd, Some(from as usize), (list, count), read)
        },
    )?;
    linker.func_wrap(
        WASI,
        "fd_pwrite",
        |mut caller: Context<'_>, fd: i32, list: i32, count: i32, to: i64, written: i32| {
            write_from(&mut caller, fd, Some(to as usize), (list, count), written)
        },
    )?;
    linker.func_wrap(
        WASI,
        "fd_seek",
        |mut caller: Context<'_>, fd: i32, by: i64, whence: i32, at: i32| {
            let place = caller.data_mut().files.seek(fd, by, whence);
            answer(&mut caller, place, |bytes, place| put(bytes, at, place.to_le_bytes()))
        },
    )?;

    linker.func_wrap(WASI, "fd_filestat_set_size", |mut caller: Context<'_>, fd: i32, size: i64| {
        let done = caller.data_mut().files.resize(fd, size as u64);
        answer(&mut caller, done, |_, ()| Ok(()))
    })?;
    linker.func_wrap(WASI, "fd_sync", |_: i32| 0_i32)?;

    linker.func_wrap(WASI, "fd_readdir", fd_readdir)?;
    for (name, act) in [
        ("path_create_directory", (|files, path| files.make_directory(path)) as fn(&mut Files, &str) -> _),
        ("path_unlink_file", |files, path| files.delete(path, false)),
        ("path_remove_directory", |files, path| files.delete(path, true)),
    ] {
        linker.func_wrap(WASI, name, move |mut caller: Context<'_>, _: i32, path: i32, length: i32| {
            let done = with_path(&mut caller, (path, length), act)?;
            answer(&mut caller, done, |_, ()| Ok(()))
        })?;
    }
    linker.func_wrap(
        WASI,
        "path_rename",
        |mut caller: Context<'_>, _: i32, from: i32, length: i32, _: i32, to: i32, to_length: i32| {
            let to = with_path(&mut caller, (to, to_length), |_, to| to.to_owned())?;
            let done = with_path(&mut caller, (from, length), |files, from| files.rename(from, &to))?;
            answer(&mut caller, done, |_, ()| Ok(()))
        },
    )?;

    Ok(())
}

#[expect(clippy::too_many_arguments, reason = "WASI fixes the signature")]
fn path_open(
    mut caller: Context<'_>,
    _directory: i32,
    _lookup: i32,
    path: i32,
    length: i32,
    wanted: i32,
    _rights: i64,
    _inherited: i64,
    flags: i32,
    opened: i32,
) -> wasmtime::Result<i32> {
    let is = |bit: i32| wanted & bit != 0;
    let how = OpenFlags { create: is(1), directory: is(2), new: is(4), empty: is(8), append: flags & 1 != 0 };
    let descriptor = with_path(&mut caller, (path, length), |files, path| files.open(path, how))?;
    answer(&mut caller, descriptor, |bytes, descriptor| put(bytes, opened, descriptor.to_le_bytes()))
}

/// Reads from a file into a list of buffers.
pub(crate) fn read_into(
    caller: &mut Context<'_>,
    fd: i32,
    mut from: Option<usize>,
    (list, count): (i32, i32),
    read: i32,
) -> wasmtime::Result<i32> {
    let memory = memory(caller)?;
    let (bytes, host) = memory.data_and_store_mut(&mut *caller);
    let mut total = 0;
    for (at, length) in buffers(bytes, list, count)? {
        let taken = match host.files.read(fd, from, part(bytes, at, length)?) {
            Ok(taken) => taken,
            Err(refused) => return Ok(i32::from(refused as u16)),
        };
        from = from.map(|from| from + taken);
        total += taken;
    }
    answer(caller, Ok(total), |bytes, total| put(bytes, read, (total as u32).to_le_bytes()))
}

/// Writes a list of buffers to a file.
pub(crate) fn write_from(
    caller: &mut Context<'_>,
    fd: i32,
    mut to: Option<usize>,
    (list, count): (i32, i32),
    written: i32,
) -> wasmtime::Result<i32> {
    let memory = memory(caller)?;
    let (bytes, host) = memory.data_and_store_mut(&mut *caller);
    let mut total = 0;
    for (at, length) in buffers(bytes, list, count)? {
        let text = part(bytes, at, length)?;
        if let Err(refused) = host.files.write(fd, to, text) {
            return Ok(i32::from(refused as u16));
        }
        to = to.map(|to| to + text.len());
        total += text.len();
    }
    answer(caller, Ok(total), |bytes, total| put(bytes, written, (total as u32).to_le_bytes()))
}

/// Lists a directory from a given entry until the buffer is full. The last entry may be truncated; the guest
/// then requests it again.
fn fd_readdir(
    mut caller: Context<'_>,
    fd: i32,
    at: i32,
    length: i32,
    cookie: i64,
    used: i32,
) -> wasmtime::Result<i32> {
    let entries = caller.data().files.list(fd);
    answer(&mut caller, entries, |bytes, entries| {
        let mut listed = Vec::new();
        for (number, (name, is_directory)) in entries.into_iter().enumerate().skip(cookie as usize) {
            listed.extend((number as u64 + 1).to_le_bytes());
            listed.extend((number as u64 + 1).to_le_bytes());
            listed.extend((name.len() as u32).to_le_bytes());
            listed.extend([if is_directory { DIRECTORY } else { REGULAR_FILE }, 0, 0, 0]);
            listed.extend(name.as_bytes());
        }
        listed.truncate(length as u32 as usize);
        part(bytes, at, listed.len() as i32)?.copy_from_slice(&listed);
        put(bytes, used, (listed.len() as u32).to_le_bytes())
    })
}
