//! Deserializes a tree while reusing subtrees from a pool.

use super::visit::{ValueSeed, nested};
use crate::{Key, Pool, Value, map};
use serde::de::{DeserializeSeed, Deserializer, MapAccess, SeqAccess, Visitor};
use std::fmt;

/// Deserializes one value like [`ValueSeed`], and returns the pooled copy with its structural hash.
pub(crate) struct PooledSeed<'a> {
    pub pool: &'a mut Pool,
    pub depth_left: usize,
}

impl<'de> DeserializeSeed<'de> for PooledSeed<'_> {
    type Value = (Value, u64);

    fn deserialize<D: Deserializer<'de>>(self, deserializer: D) -> Result<Self::Value, D::Error> {
        deserializer.deserialize_any(self)
    }
}

impl PooledSeed<'_> {
    fn scalar(self, value: impl Into<Value>) -> (Value, u64) {
        self.pool.node(&value.into())
    }
}

impl<'de> Visitor<'de> for PooledSeed<'_> {
    type Value = (Value, u64);

    fn expecting(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        ValueSeed { depth_left: 0, repeats: None }.expecting(f)
    }

    fn visit_unit<E>(self) -> Result<Self::Value, E> {
        Ok(self.scalar(Value::Null))
    }

    fn visit_bool<E>(self, flag: bool) -> Result<Self::Value, E> {
        Ok(self.scalar(flag))
    }

    fn visit_i64<E>(self, number: i64) -> Result<Self::Value, E> {
        Ok(self.scalar(number))
    }

    fn visit_u64<E>(self, number: u64) -> Result<Self::Value, E> {
        Ok(self.scalar(number))
    }

    fn visit_f64<E>(self, number: f64) -> Result<Self::Value, E> {
        Ok(self.scalar(Value::Float(number)))
    }

    fn visit_str<E>(self, text: &str) -> Result<Self::Value, E> {
        Ok(self.pool.text(text, || Value::from(text)))
    }

    fn visit_seq<A: SeqAccess<'de>>(self, mut items: A) -> Result<Self::Value, A::Error> {
        let depth_left = nested(self.depth_left)?;
        let mut list = Vec::new();
        while let Some(item) = items.next_element_seed(PooledSeed { pool: self.pool, depth_left })? {
            list.push(item);
        }
        Ok(self.pool.list(list, |_| None))
    }

    fn visit_map<A: MapAccess<'de>>(self, mut entries: A) -> Result<Self::Value, A::Error> {
        let depth_left = nested(self.depth_left)?;
        let mut pairs = Vec::new();
        while let Some(key) = entries.next_key_seed(PooledKeySeed(self.pool))? {
            pairs.push((key, entries.next_value_seed(PooledSeed { pool: self.pool, depth_left })?));
        }
        Ok(self.pool.map(map::ascending(pairs, |((key, _), _)| key), |_| None))
    }
}

struct PooledKeySeed<'a>(&'a mut Pool);

impl<'de> DeserializeSeed<'de> for PooledKeySeed<'_> {
    type Value = (Key, u64);

    fn deserialize<D: Deserializer<'de>>(self, deserializer: D) -> Result<Self::Value, D::Error> {
        deserializer.deserialize_str(self)
    }
}

impl Visitor<'_> for PooledKeySeed<'_> {
    type Value = (Key, u64);

    fn expecting(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("a key")
    }

    fn visit_str<E>(self, text: &str) -> Result<Self::Value, E> {
        Ok(self.0.key(text, || Key::new(text)))
    }
}
