//! An on-disk cache of compiled code, keyed by the digest of its WebAssembly.
//!
//! A cache that cannot be read or written only costs time; it is never an error. This module does not know
//! which program a module belongs to.

use sha2::{Digest, Sha256};
use std::fs::{self, File};
use std::hash::{Hash, Hasher};
use std::path::{Path, PathBuf};
use std::time::SystemTime;
use wasmtime::{Engine, Module};

/// The size of the cache: about twenty builds of a large operator.
pub(crate) const BYTES_MAX: u64 = 4 << 30;
/// Only files of at least this size are memory-mapped. A mapping holds a file descriptor, and there are
/// thousands of small files.
const MAPPED_BYTES_MIN: u64 = 8 << 20;

/// The cache of one engine configuration.
pub(crate) struct Cache {
    engine: Engine,
    /// The root directory of the cache, and this engine's subdirectory.
    directories: Option<(PathBuf, PathBuf)>,
}

/// Returns SHA-256 in hexadecimal.
pub(crate) fn digest(bytes: &[u8]) -> String {
    Sha256::digest(bytes).iter().map(|byte| format!("{byte:02x}")).collect()
}

impl Cache {
    /// Opens the cache in a directory. Without one, nothing is stored.
    pub(crate) fn new(engine: &Engine, directory: Option<&Path>) -> Self {
        #[expect(
            deprecated,
            reason = "the one hasher of the standard library that does not change between runs"
        )]
        let mut hasher = std::hash::SipHasher::new();
        engine.precompile_compatibility_hash().hash(&mut hasher);
        let own = format!("{:016x}", hasher.finish());
        Self {
            engine: engine.clone(),
            directories: directory.map(|directory| (directory.to_owned(), directory.join(own))),
        }
    }

    /// Returns the path and size of an entry, and marks it as recently used.
    pub(crate) fn find(&self, name: &str) -> Option<(PathBuf, u64)> {
        let path = self.directories.as_ref()?.1.join(name);
        let file = File::open(&path).ok()?;
        let _ = file.set_modified(SystemTime::now());
        Some((path, file.metadata().ok()?.len()))
    }

    /// Loads a cached module.
    #[expect(unsafe_code, reason = "wasmtime trusts machine code that it reads back")]
    pub(crate) fn module(&self, name: &str) -> Option<Module> {
        let (path, bytes) = self.find(name)?;
        // SAFETY: the file is in the user's own cache, was written atomically by `store`, and is named after
        // the digest of its source and the compiler's version and settings. Anyone who can modify it can also
        // modify this program.
        unsafe {
            if bytes < MAPPED_BYTES_MIN {
                Module::deserialize(&self.engine, fs::read(path).ok()?).ok()
            } else {
                Module::deserialize_file(&self.engine, path).ok()
            }
        }
    }

    /// Writes an entry atomically.
    pub(crate) fn store(&self, name: &str, bytes: &[u8]) {
        let Some((_, directory)) = &self.directories else { return };
        // Without the file, the code is compiled again.
        let write = || host::files::write(&directory.join(name), bytes, host::files::Readers::Default);
        if let Err(error) = fs::create_dir_all(directory).and_then(|()| write()) {
            tracing::debug!(directory = %directory.display(), %error, "cannot cache compiled code");
        }
    }

    /// Evicts the least recently used entries of all engines until the rest fits.
    pub(crate) fn trim(&self, bytes_max: u64) {
        let Some((root, _)) = &self.directories else { return };
        let entries = |directory: &Path| fs::read_dir(directory).into_iter().flatten().flatten();
        let directories = entries(root).filter(|entry| entry.file_type().is_ok_and(|kind| kind.is_dir()));
        let files = directories.flat_map(|directory| entries(&directory.path())).filter_map(|file| {
            let about = file.metadata().ok()?;
            Some((about.modified().ok()?, about.len(), file.path()))
        });
        let mut files: Vec<_> = files.collect();
        files.sort_unstable();
        let mut kept = 0;
        for (_, bytes, path) in files.into_iter().rev() {
            kept += bytes;
            if kept > bytes_max {
                let _ = fs::remove_file(path);
            }
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn cache_evicts_the_least_recently_used_and_skips_corrupt_files() {
        let directory = host::files::temporary_directory("test").unwrap();
        let cache = Cache::new(&Engine::default(), Some(directory.path()));
        for name in ["a", "b", "c"] {
            cache.store(name, &[0; 10]);
            let file = File::open(cache.find(name).unwrap().0).unwrap();
            file.set_modified(SystemTime::UNIX_EPOCH).unwrap();
        }
        assert!(cache.module("a").is_none());
        cache.trim(15);
        assert_eq!(["a", "b", "c"].map(|name| cache.find(name).is_some()), [true, false, false]);
    }
}
