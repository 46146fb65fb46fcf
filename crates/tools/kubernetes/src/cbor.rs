//! Translates CBOR (RFC 8949) to JSON, as Kubernetes writes it: its strings are byte strings, and its bytes are
//! byte strings with the tag for base64.

use crate::ObjectError;
use base64::Engine as _;
use base64::engine::general_purpose::STANDARD;
use ciborium::Value as Cbor;
use ciborium::de::{Error, from_reader_with_recursion_limit};
use serde_json::{Number, Value};

/// Depth of nested parts of an object of Kubernetes that is decoded.
pub(crate) const KUBERNETES_DEPTH_MAX: usize = 100;

/// The tag "self-described CBOR", with which each object begins.
pub(crate) const MAGIC: &[u8] = b"\xd9\xd9\xf7";
/// The tag of bytes that are base64 in JSON.
const BASE64_TAG: u64 = 22;

/// The JSON of a value; `None` if it has none, as with keys that are no strings.
pub(crate) fn to_json(value: &[u8]) -> Result<Option<Value>, ObjectError> {
    match from_reader_with_recursion_limit(value, KUBERNETES_DEPTH_MAX) {
        Ok(value) => Ok(translate(value)),
        Err(Error::RecursionLimitExceeded) => Err(ObjectError::TooDeep),
        Err(_) => Err(ObjectError::Damaged("it begins as CBOR, but is none")),
    }
}

fn translate(value: Cbor) -> Option<Value> {
    let field = |(name, value)| Some((translate(name)?.as_str()?.to_owned(), translate(value)?));
    Some(match value {
        Cbor::Null => Value::Null,
        Cbor::Bool(value) => value.into(),
        Cbor::Integer(number) => Number::from_i128(number.into())?.into(),
        Cbor::Float(number) => Number::from_f64(number)?.into(),
        Cbor::Text(text) => text.into(),
        Cbor::Bytes(text) => String::from_utf8_lossy(&text).into(),
        Cbor::Tag(BASE64_TAG, bytes) => STANDARD.encode(bytes.as_bytes()?).into(),
        Cbor::Tag(_, value) => translate(*value)?,
        Cbor::Array(items) => items.into_iter().map(translate).collect::<Option<_>>()?,
        Cbor::Map(fields) => Value::Object(fields.into_iter().map(field).collect::<Option<_>>()?),
        _ => return None,
    })
}
