//! Reads protobuf without knowing the message.

use crate::error::ObjectError;

/// The value of a field.
#[derive(Clone, Copy, Debug, PartialEq)]
pub(crate) enum Wire<'a> {
    /// An integer or boolean.
    Number(u64),
    /// A number with a fraction.
    Float(f64),
    /// Text, bytes or a message.
    Bytes(&'a [u8]),
}

/// The fields of a message, in their order.
#[derive(Debug, Default)]
pub(crate) struct Message<'a>(Vec<(u32, Wire<'a>)>);

impl<'a> Message<'a> {
    pub(crate) fn parse(bytes: &'a [u8]) -> Result<Message<'a>, ObjectError> {
        let mut rest = bytes;
        let mut fields = Vec::new();
        while !rest.is_empty() {
            let key = varint(&mut rest)?;
            let number = u32::try_from(key >> 3).map_err(|_| ObjectError::Damaged(NUMBER))?;
            let value = match key & 7 {
                0 => Wire::Number(varint(&mut rest)?),
                1 => Wire::Float(f64::from_le_bytes(chunk(&mut rest)?)),
                2 => {
                    let len = usize::try_from(varint(&mut rest)?).unwrap_or(usize::MAX);
                    let (value, after) = rest.split_at_checked(len).ok_or(CUT)?;
                    rest = after;
                    Wire::Bytes(value)
                }
                5 => Wire::Float(f32::from_le_bytes(chunk(&mut rest)?).into()),
                _ => return Err(ObjectError::Damaged("a field of an unknown form")),
            };
            fields.push((number, value));
        }
        Ok(Message(fields))
    }

    /// All values of a field.
    pub(crate) fn all(&self, number: u32) -> impl DoubleEndedIterator<Item = Wire<'a>> {
        let own = self.0.iter().filter(move |(own, _)| *own == number);
        own.map(|(_, value)| *value)
    }

    /// The last value of a field of bytes; empty without one.
    pub(crate) fn bytes(&self, number: u32) -> &'a [u8] {
        self.all(number).next_back().map_or(&[], Wire::bytes)
    }

    /// The last value of a field of text; empty without one.
    pub(crate) fn text(&self, number: u32) -> Result<String, ObjectError> {
        text(self.bytes(number))
    }

    /// The last value of a field of integers; zero without one.
    pub(crate) fn int(&self, number: u32) -> i64 {
        self.all(number).next_back().map_or(0, Wire::int)
    }

    /// All fields.
    pub(crate) fn fields(&self) -> &[(u32, Wire<'a>)] {
        &self.0
    }
}

impl<'a> Wire<'a> {
    /// The bytes; empty if it is a number.
    pub(crate) fn bytes(self) -> &'a [u8] {
        match self {
            Wire::Bytes(bytes) => bytes,
            Wire::Number(_) | Wire::Float(_) => &[],
        }
    }

    /// The integer; zero if it is something else.
    pub(crate) fn int(self) -> i64 {
        match self {
            Wire::Number(number) => number.cast_signed(),
            Wire::Float(_) | Wire::Bytes(_) => 0,
        }
    }
}

const CUT: ObjectError = ObjectError::Damaged("a field ends after the value");
const NUMBER: &str = "a number is too large";

pub(crate) fn text(bytes: &[u8]) -> Result<String, ObjectError> {
    let text = std::str::from_utf8(bytes);
    Ok(text
        .map_err(|_| ObjectError::Damaged("a text is not UTF-8"))?
        .to_owned())
}

fn varint(rest: &mut &[u8]) -> Result<u64, ObjectError> {
    let mut number = 0;
    for shift in (0..64).step_by(7) {
        let (byte, after) = rest.split_first().ok_or(CUT)?;
        *rest = after;
        number |= u64::from(byte & 0x7f) << shift;
        if byte & 0x80 == 0 {
            return Ok(number);
        }
    }
    Err(ObjectError::Damaged(NUMBER))
}

fn chunk<const N: usize>(rest: &mut &[u8]) -> Result<[u8; N], ObjectError> {
    let (chunk, after) = rest.split_first_chunk().ok_or(CUT)?;
    *rest = after;
    Ok(*chunk)
}
