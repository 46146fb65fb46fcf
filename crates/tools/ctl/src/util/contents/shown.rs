//! How keys and values are shown: objects of Kubernetes decoded, text as it is, other bytes in
//! base64.

use std::io::{Result, Write};

use bytes::Bytes;
use tenet_cli::print::{json, yaml};
use tenet_kubernetes::object;
use tenet_proto::mvccpb::KeyValue;

use super::Format;
use crate::contents::key_text;

/// What a value is.
enum Shown {
    Object(Box<serde_json::Value>),
    Text(String),
    /// Other bytes, with the reason why they are not an object if they look like one.
    Binary(Option<String>),
}

fn what(value: &Bytes) -> Shown {
    match object(value) {
        Ok(Some(object)) => Shown::Object(Box::new(object)),
        Err(error) => Shown::Binary(Some(error.to_string())),
        Ok(None) => match std::str::from_utf8(value) {
            Ok(text) if !text.contains('\0') => Shown::Text(text.to_owned()),
            _ => Shown::Binary(None),
        },
    }
}

/// Writes a key-value. In YAML an object is a document of its own, as `kubectl` reads it.
pub(super) fn write(out: &mut impl Write, kv: &KeyValue, format: Format) -> Result<()> {
    match format {
        Format::Simple => {
            writeln!(out, "{}", key_text(&kv.key))?;
            text(out, &kv.value)
        }
        Format::Json => {
            record(out, kv)?;
            out.write_all(b"\n")
        }
        Format::Yaml => {
            let revision = kv.mod_revision;
            writeln!(out, "---\n# {}, revision {revision}", key_text(&kv.key))?;
            match what(&kv.value) {
                Shown::Object(object) => yaml::write(out, &object),
                _ => {
                    let mut bytes = Vec::new();
                    record(&mut bytes, kv)?;
                    yaml::write(out, &serde_json::from_slice(&bytes)?)
                }
            }
        }
    }
}

/// Writes a value for people, in lines.
pub(super) fn text(out: &mut impl Write, value: &Bytes) -> Result<()> {
    match what(value) {
        Shown::Object(object) => yaml::write(out, &object),
        Shown::Text(text) => writeln!(out, "{text}"),
        Shown::Binary(reason) => {
            let reason = reason.unwrap_or_else(|| "not text".to_owned());
            writeln!(out, "({} bytes: {reason})", value.len())
        }
    }
}

/// Writes all about a key-value as a JSON object.
pub(super) fn record(out: &mut impl Write, kv: &KeyValue) -> Result<()> {
    let mut object = json::Object::begin(out)?;
    match std::str::from_utf8(&kv.key) {
        Ok(key) => object.string_always("key", key)?,
        Err(_) => object.bytes("keyBase64", &kv.key)?,
    }
    object.number_always("createRevision", kv.create_revision)?;
    object.number_always("modRevision", kv.mod_revision)?;
    object.number_always("version", kv.version)?;
    if kv.lease != 0 {
        object.string_always("lease", &format!("{:x}", kv.lease))?;
    }
    match what(&kv.value) {
        Shown::Object(value) => write!(object.name("object")?, "{value}")?,
        Shown::Text(text) => object.string_always("text", &text)?,
        Shown::Binary(reason) => {
            object.bytes("base64", &kv.value)?;
            if let Some(reason) = reason {
                object.string_always("note", &reason)?;
            }
        }
    }
    object.end()
}
