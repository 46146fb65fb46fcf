//! Turns messages into JSON by the table of types, as Go's encoder does: which fields are left out,
//! and what empty ones look like.

use crate::cbor::KUBERNETES_DEPTH_MAX;
use crate::error::ObjectError;
use crate::special;
use crate::types::{Field, Shape, Types};
use crate::wire::{Message, Wire, text};
use base64::prelude::{BASE64_STANDARD, Engine as _};
use serde_json::{Map, Value};

/// Decodes messages, and counts how deep it is.
#[derive(Clone, Copy)]
pub(crate) struct Decoder {
    types: &'static Types,
    depth: usize,
}

impl Decoder {
    pub(crate) fn new(types: &'static Types) -> Decoder {
        Decoder { types, depth: 0 }
    }

    /// Adds the fields of a message to `object`.
    pub(crate) fn message(
        self,
        name: &str,
        message: &Message<'_>,
        object: &mut Map<String, Value>,
    ) -> Result<(), ObjectError> {
        for field in self.types.fields(name) {
            let values: Vec<Wire<'_>> = message.all(field.number).collect();
            let Some(name) = field.name else {
                self.inline(&field.shape, &values, object)?;
                continue;
            };
            if !(field.omitted && self.is_empty(&field.shape, &values)?) {
                object.insert(
                    name.to_owned(),
                    self.deeper()?.value(&field.shape, &values)?,
                );
            }
        }
        Ok(())
    }

    /// Adds the fields of a message that counts as part of the one around it.
    fn inline(
        self,
        shape: &Shape,
        values: &[Wire<'_>],
        object: &mut Map<String, Value>,
    ) -> Result<(), ObjectError> {
        match shape {
            Shape::Optional(_) if values.is_empty() => Ok(()),
            Shape::Optional(inner) => self.inline(inner, values, object),
            Shape::Message(name) => {
                let message = Message::parse(last(values).bytes())?;
                self.deeper()?.message(name, &message, object)
            }
            _ => Ok(()),
        }
    }

    fn deeper(self) -> Result<Decoder, ObjectError> {
        let depth = self.depth + 1;
        match depth > KUBERNETES_DEPTH_MAX {
            true => Err(ObjectError::TooDeep),
            false => Ok(Decoder { depth, ..self }),
        }
    }

    fn value(self, shape: &Shape, values: &[Wire<'_>]) -> Result<Value, ObjectError> {
        let value = last(values);
        Ok(match shape {
            Shape::Optional(_) | Shape::List(_) | Shape::Map(_) | Shape::Bytes | Shape::Texts
                if values.is_empty() =>
            {
                Value::Null
            }
            Shape::Optional(inner) => self.value(inner, values)?,
            Shape::List(inner) => {
                let all = values.iter().map(|value| self.value(inner, &[*value]));
                Value::Array(all.collect::<Result<_, _>>()?)
            }
            Shape::Map(inner) => self.map(inner, values)?,
            Shape::Text => text(value.bytes())?.into(),
            Shape::Bool => (value.int() != 0).into(),
            Shape::Int => value.int().into(),
            Shape::Float => special::float(value),
            Shape::Bytes => BASE64_STANDARD.encode(value.bytes()).into(),
            Shape::Message(name) => {
                let mut object = Map::new();
                self.message(name, &Message::parse(value.bytes())?, &mut object)?;
                Value::Object(object)
            }
            Shape::SchemaOrList | Shape::SchemaOrBool | Shape::SchemaOrTexts => {
                self.schema_or(shape, &Message::parse(value.bytes())?)?
            }
            own => special::value(own, &Message::parse(value.bytes())?)?,
        })
    }

    /// A map, by the order of its keys.
    fn map(self, inner: &Shape, values: &[Wire<'_>]) -> Result<Value, ObjectError> {
        let mut entries = Vec::with_capacity(values.len());
        for value in values {
            let entry = Message::parse(value.bytes())?;
            // An entry without a value has an empty one.
            let value = entry.all(2).next_back().unwrap_or(Wire::Bytes(&[]));
            entries.push((entry.text(1)?, self.value(inner, &[value])?));
        }
        entries.sort_by(|(one, _), (other, _)| one.cmp(other));
        Ok(Value::Object(entries.into_iter().collect()))
    }

    /// The forms that a part of a schema may have.
    fn schema_or(self, shape: &Shape, message: &Message<'_>) -> Result<Value, ObjectError> {
        let schema = Shape::Message("apiextensions/v1.JSONSchemaProps");
        let first: Vec<Wire<'_>> = message.all(1).collect();
        let second: Vec<Wire<'_>> = message.all(2).collect();
        match shape {
            Shape::SchemaOrBool if second.is_empty() => Ok((message.int(1) != 0).into()),
            Shape::SchemaOrBool => self.value(&schema, &second),
            Shape::SchemaOrTexts if !second.is_empty() => {
                self.value(&Shape::List(Box::new(Shape::Text)), &second)
            }
            Shape::SchemaOrList if !second.is_empty() => {
                self.value(&Shape::List(Box::new(schema)), &second)
            }
            _ => self.value(&Shape::Optional(Box::new(schema)), &first),
        }
    }

    /// Whether Go's encoder calls the value empty.
    fn is_empty(self, shape: &Shape, values: &[Wire<'_>]) -> Result<bool, ObjectError> {
        let value = last(values);
        Ok(match shape {
            Shape::Optional(_) | Shape::List(_) | Shape::Map(_) => values.is_empty(),
            Shape::Text | Shape::Bytes => value.bytes().is_empty(),
            Shape::Bool | Shape::Int => value.int() == 0,
            Shape::Float => special::float(value) == special::float(Wire::Float(0.0)),
            Shape::Texts => Message::parse(value.bytes())?.fields().is_empty(),
            Shape::Message(name) => {
                let decoder = self.deeper()?;
                let message = Message::parse(value.bytes())?;
                for Field { number, shape, .. } in decoder.types.fields(name) {
                    let values: Vec<Wire<'_>> = message.all(*number).collect();
                    if !decoder.is_empty(shape, &values)? {
                        return Ok(false);
                    }
                }
                true
            }
            _ => Message::parse(value.bytes())?.fields().is_empty(),
        })
    }
}

/// The value that counts if a field is there several times. Without any it is empty.
fn last<'a>(values: &[Wire<'a>]) -> Wire<'a> {
    values.last().copied().unwrap_or(Wire::Bytes(&[]))
}
