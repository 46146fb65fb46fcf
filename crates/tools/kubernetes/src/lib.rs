//! Decodes the objects of Kubernetes as a kube-apiserver stores them in etcd, into the JSON that
//! `kubectl get -o json` shows.
//!
//! Built-in types are stored as protobuf in an envelope, custom resources as JSON or CBOR. The fields of the
//! built-in types are in `types.txt`, which is generated from the public API.
//!
//! Invariant: any bytes end with an object or an error that says why, never with a panic. Fields
//! that a newer version has added are left out.
//!
//! This crate knows neither keys nor files nor servers.

mod cbor;
mod error;
mod fields;
mod special;
mod types;
mod wire;

pub use error::ObjectError;
use fields::Decoder;
use serde_json::{Map, Value};
use types::Types;
use wire::Message;

/// What protobuf objects begin with.
const PROTOBUF: &[u8] = b"k8s\0";
/// What encrypted objects begin with.
const ENCRYPTED: &[u8] = b"k8s:enc:";

/// The object in a stored value; `None` if the value is something else.
///
/// # Errors
/// Why an object cannot be shown.
pub fn object(value: &[u8]) -> Result<Option<Value>, ObjectError> {
    if value.starts_with(ENCRYPTED) {
        let provider = value[ENCRYPTED.len()..].split(|byte| *byte == b':').next();
        let provider = String::from_utf8_lossy(provider.unwrap_or_default()).into_owned();
        return Err(ObjectError::Encrypted { provider });
    }
    match value.strip_prefix(PROTOBUF) {
        Some(envelope) => from_protobuf(envelope).map(Some),
        None if value.starts_with(cbor::MAGIC) => Ok(cbor::to_json(value)?.filter(is_object)),
        None => Ok(from_json(value)),
    }
}

/// A custom resource. Other JSON is not an object of Kubernetes.
fn from_json(value: &[u8]) -> Option<Value> {
    if value.first() != Some(&b'{') {
        return None;
    }
    serde_json::from_slice(value).ok().filter(is_object)
}

fn is_object(value: &Value) -> bool {
    let has = |name| value.get(name).is_some_and(Value::is_string);
    has("apiVersion") && has("kind")
}

fn from_protobuf(envelope: &[u8]) -> Result<Value, ObjectError> {
    let envelope = Message::parse(envelope)?;
    let kind = Message::parse(envelope.bytes(1))?;
    let (version, kind) = (kind.text(1)?, kind.text(2)?);
    let (raw, encoding) = (envelope.bytes(2), envelope.text(3)?);
    if !encoding.is_empty() {
        return Err(ObjectError::Encoded { encoding });
    }
    let types = Types::get();
    let Some(name) = types.of_kind(&version, &kind) else {
        return Err(ObjectError::UnknownKind { version, kind });
    };
    let mut object = Map::new();
    object.insert("apiVersion".to_owned(), version.into());
    object.insert("kind".to_owned(), kind.into());
    Decoder::new(types).message(name, &Message::parse(raw)?, &mut object)?;
    Ok(Value::Object(object))
}

#[cfg(test)]
mod tests {
    use super::*;
    use proptest::prelude::*;

    /// A message with fields of bytes.
    fn message(fields: &[(u8, &[u8])]) -> Vec<u8> {
        let mut out = Vec::new();
        for (number, bytes) in fields {
            out.extend([number << 3 | 2, u8::try_from(bytes.len()).unwrap()]);
            out.extend_from_slice(bytes);
        }
        out
    }

    fn stored(version: &str, kind: &str, raw: &[u8]) -> Vec<u8> {
        let kind = message(&[(1, version.as_bytes()), (2, kind.as_bytes())]);
        [PROTOBUF, &message(&[(1, &kind), (2, raw)])].concat()
    }

    #[test]
    fn a_config_map_is_shown_as_kubectl_does() {
        let meta = message(&[(1, b"settings"), (3, b"default")]);
        let data = message(&[(1, b"colour"), (2, b"red")]);
        let value = stored("v1", "ConfigMap", &message(&[(1, &meta), (2, &data)]));
        let expected = r#"{"apiVersion":"v1","kind":"ConfigMap","metadata":{"name":"settings","namespace":"default"},"data":{"colour":"red"}}"#;
        assert_eq!(object(&value).unwrap().unwrap().to_string(), expected);
    }

    #[test]
    fn other_values_are_no_objects_and_errors_say_why() {
        for other in [&b""[..], b"text", b"{\"a\":1}", b"{\"apiVersion\":", b"k8s"] {
            assert_eq!(object(other), Ok(None), "{other:?}");
        }
        let custom = br#"{"apiVersion":"a/v1","kind":"Thing","x":1}"#;
        let shown = object(custom).unwrap().unwrap().to_string();
        assert_eq!(shown.as_bytes(), custom);
        let said = |value: &[u8]| object(value).unwrap_err().to_string();
        let text = "encrypted with the provider aescbc, so only a kube-apiserver can read it";
        assert_eq!(said(b"k8s:enc:aescbc:v1:key1:xyz"), text);
        let text = "Thing of a/v9 is not a type that this version knows";
        assert_eq!(said(&stored("a/v9", "Thing", b"")), text);
        assert_eq!(
            said(b"k8s\0\x0a\x09x"),
            "damaged: a field ends after the value"
        );
    }

    #[test]
    fn a_custom_resource_in_cbor_is_shown_as_its_json() {
        let value = b"\xd9\xd9\xf7\xa3\x4aapiVersion\x44a/v1\x44kind\x65Thing\x44spec\
            \x87\x01\x20\xf9\x3e\x00\xf5\xf6\xd6\x42\xff\x00\x41\xff";
        let expected =
            r#"{"apiVersion":"a/v1","kind":"Thing","spec":[1,-1,1.5,true,null,"/wA=","�"]}"#;
        assert_eq!(object(value).unwrap().unwrap().to_string(), expected);
        assert!(matches!(object(&value[..20]), Err(ObjectError::Damaged(_))));
        let deep = [cbor::MAGIC, &[0x81; 100_000]].concat();
        assert_eq!(object(&deep), Err(ObjectError::TooDeep));
        for other in [&b"\x01"[..], b"\xa1\x01\x02", b"\xa1\x41a\x02"] {
            assert_eq!(object(&[cbor::MAGIC, other].concat()), Ok(None));
        }
    }

    #[test]
    fn a_deep_schema_is_an_error_and_no_overflow() {
        // A schema whose field `not` has a schema, and so on.
        let mut schema = Vec::new();
        for _ in 0..30_000 {
            let mut outer = vec![28 << 3 & 0x7f | 2 | 0x80, 1];
            let mut len = schema.len();
            while len >= 0x80 {
                outer.push(len as u8 & 0x7f | 0x80);
                len >>= 7;
            }
            outer.push(len as u8);
            outer.extend(&schema);
            schema = outer;
        }
        let types = Types::get();
        let result = Decoder::new(types).message(
            "apiextensions/v1.JSONSchemaProps",
            &Message::parse(&schema).unwrap(),
            &mut Map::new(),
        );
        assert_eq!(result, Err(ObjectError::TooDeep));
    }

    proptest! {
        #[test]
        fn any_bytes_end_without_a_panic(
            kind in 0..Types::get().kinds().count(),
            raw in prop::collection::vec(any::<u8>(), 0..100),
        ) {
            let (version, kind) = Types::get().kinds().nth(kind).unwrap();
            let _ = object(&stored(version, kind, &raw));
            let _ = object(&[PROTOBUF, &raw].concat());
            let _ = object(&[cbor::MAGIC, &raw].concat());
        }
    }
}
