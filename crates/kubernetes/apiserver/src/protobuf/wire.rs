//! The protobuf wire format.

use super::error::ProtobufError;

#[derive(Clone, Copy, Debug, PartialEq)]
pub enum WireValue<'a> {
    Varint(u64),
    Fixed64(u64),
    Fixed32(u32),
    Bytes(&'a [u8]),
}

/// Iterates over the fields of a message. A malformed field yields an error and ends the iteration.
pub struct Fields<'a> {
    rest: &'a [u8],
}

impl<'a> Fields<'a> {
    pub fn of(message: &'a [u8]) -> Self {
        Self { rest: message }
    }

    fn varint(&mut self) -> Option<u64> {
        let mut value = 0_u64;
        for shift in (0..64).step_by(7) {
            let (byte, rest) = self.rest.split_first()?;
            self.rest = rest;
            value |= u64::from(byte & 0x7f) << shift;
            if byte & 0x80 == 0 {
                return Some(value);
            }
        }
        None
    }

    fn bytes(&mut self, length: u64) -> Option<&'a [u8]> {
        let (taken, rest) = self.rest.split_at_checked(usize::try_from(length).ok()?)?;
        self.rest = rest;
        Some(taken)
    }

    fn field(&mut self) -> Option<(u32, WireValue<'a>)> {
        let tag = self.varint()?;
        let number = u32::try_from(tag >> 3).ok().filter(|number| *number > 0)?;
        let content = match tag & 7 {
            0 => WireValue::Varint(self.varint()?),
            1 => WireValue::Fixed64(u64::from_le_bytes(self.bytes(8)?.try_into().ok()?)),
            2 => {
                let length = self.varint()?;
                WireValue::Bytes(self.bytes(length)?)
            }
            5 => WireValue::Fixed32(u32::from_le_bytes(self.bytes(4)?.try_into().ok()?)),
            _ => return None,
        };
        Some((number, content))
    }
}

impl<'a> Iterator for Fields<'a> {
    type Item = Result<(u32, WireValue<'a>), ProtobufError>;

    fn next(&mut self) -> Option<Self::Item> {
        if self.rest.is_empty() {
            return None;
        }
        let field = self.field();
        if field.is_none() {
            self.rest = &[];
        }
        Some(field.ok_or(ProtobufError::UnexpectedEnd))
    }
}

/// Decodes a packed list of varints.
pub fn packed(bytes: &[u8]) -> impl Iterator<Item = u64> {
    let mut fields = Fields::of(bytes);
    std::iter::from_fn(move || if fields.rest.is_empty() { None } else { fields.varint() })
}

pub fn put_varint(mut value: u64, message: &mut Vec<u8>) {
    while value >= 0x80 {
        message.push(value as u8 | 0x80);
        value >>= 7;
    }
    message.push(value as u8);
}

pub fn put_number(field: u32, value: u64, message: &mut Vec<u8>) {
    put_varint(u64::from(field) << 3, message);
    put_varint(value, message);
}

pub fn put_fixed64(field: u32, value: u64, message: &mut Vec<u8>) {
    put_varint(u64::from(field) << 3 | 1, message);
    message.extend(value.to_le_bytes());
}

pub fn put_bytes(field: u32, bytes: &[u8], message: &mut Vec<u8>) {
    put_varint(u64::from(field) << 3 | 2, message);
    put_varint(bytes.len() as u64, message);
    message.extend(bytes);
}
