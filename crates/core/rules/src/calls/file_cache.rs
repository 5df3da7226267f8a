//! Remembers the addresses in configuration files. Many workloads may mount the same file, and each stage of a trial builds its own graph.
//!
//! A file is looked up by its content, so the cache never changes a result.

use std::collections::BTreeMap;
use std::sync::{Mutex, PoisonError};

use object::{ObjectExt, Text, Value};

use super::configuration::Found;

/// The cache shares its texts with the objects, but outlives them. It is cleared when they exceed this size.
const BYTES_MAX: usize = 64 << 20;

static CACHE: Mutex<Cache> = Mutex::new(Cache::EMPTY);

struct Cache {
    addresses: BTreeMap<File, Vec<Found>>,
    bytes: usize,
}

impl Cache {
    const EMPTY: Self = Self { addresses: BTreeMap::new(), bytes: 0 };
}

/// A key of a ConfigMap or a Secret, with everything that decides its text.
#[derive(PartialEq, Eq, PartialOrd, Ord)]
pub(super) struct File {
    data: Option<Text>,
    string_data: Option<Text>,
    key: Text,
    is_secret: bool,
}

impl File {
    pub(super) fn of(object: &Value, key: &str) -> Self {
        Self {
            data: object["data"][key].as_text().cloned(),
            string_data: object["stringData"][key].as_text().cloned(),
            key: key.into(),
            is_secret: object.kind() == "Secret",
        }
    }

    fn bytes(&self) -> usize {
        let texts = self.data.iter().chain(&self.string_data).chain([&self.key]);
        size_of::<Self>() + texts.map(|text| text.len()).sum::<usize>()
    }
}

pub(super) fn get(file: &File) -> Option<Vec<Found>> {
    CACHE.lock().unwrap_or_else(PoisonError::into_inner).addresses.get(file).cloned()
}

pub(super) fn insert(file: File, addresses: Vec<Found>) {
    let mut cache = CACHE.lock().unwrap_or_else(PoisonError::into_inner);
    if cache.bytes > BYTES_MAX {
        *cache = Cache::EMPTY;
    }

    cache.bytes += file.bytes();
    cache.addresses.insert(file, addresses);
}
