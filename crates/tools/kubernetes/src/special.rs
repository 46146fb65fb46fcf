//! Types with a form of their own in JSON: times, quantities, and JSON inside a message.

use crate::error::ObjectError;
use crate::types::Shape;
use crate::wire::{Message, Wire};
use base64::prelude::{BASE64_STANDARD, Engine as _};
use jiff::Timestamp;
use serde_json::Value;
use tenet_cli::go::GoDuration;

/// Microseconds with all their digits, as clients of the API expect.
const MICROSECONDS: &str = "%Y-%m-%dT%H:%M:%S.%6fZ";
const SECONDS: &str = "%Y-%m-%dT%H:%M:%SZ";

pub(crate) fn value(shape: &Shape, message: &Message<'_>) -> Result<Value, ObjectError> {
    Ok(match shape {
        Shape::Time => time(message, SECONDS)?,
        Shape::MicroTime => time(message, MICROSECONDS)?,
        Shape::Duration => GoDuration(message.int(1)).to_string().into(),
        Shape::Quantity => match message.text(1)? {
            empty if empty.is_empty() => "0".into(),
            text => text.into(),
        },
        Shape::IntOrText if message.int(1) == 1 => message.text(3)?.into(),
        Shape::IntOrText => message.int(2).into(),
        Shape::Texts => {
            let texts = message.all(1).map(|text| crate::wire::text(text.bytes()));
            texts.collect::<Result<Vec<String>, _>>()?.into()
        }
        _ => json(message.bytes(1)),
    })
}

/// The time that the fields say. The zero time is null.
fn time(message: &Message<'_>, format: &str) -> Result<Value, ObjectError> {
    if message.fields().is_empty() {
        return Ok(Value::Null);
    }
    let nanoseconds = i32::try_from(message.int(2)).unwrap_or_default();
    let time = Timestamp::new(message.int(1), nanoseconds);
    let time = time.map_err(|_| ObjectError::Damaged("a time is out of range"))?;
    Ok(time.strftime(format).to_string().into())
}

/// JSON inside a message. What is not JSON is shown in base64, as other bytes are.
fn json(raw: &[u8]) -> Value {
    if raw.is_empty() {
        return Value::Null;
    }
    serde_json::from_slice(raw).unwrap_or_else(|_| BASE64_STANDARD.encode(raw).into())
}

/// A number with a fraction, which is shown without it if it has none.
pub(crate) fn float(value: Wire<'_>) -> Value {
    const EXACT: f64 = 9_007_199_254_740_992.0;
    match value {
        Wire::Float(number) if number.fract() == 0.0 && number.abs() < EXACT => {
            (number as i64).into()
        }
        Wire::Float(number) => number.into(),
        Wire::Number(_) | Wire::Bytes(_) => 0.into(),
    }
}
