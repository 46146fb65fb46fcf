//! Generates the tables of JSON forms: for each message that a JSON path needs, its fields.

use protox::prost_reflect::{DescriptorPool, EnumDescriptor, FieldDescriptor, Kind};
use protox::prost_reflect::{MessageDescriptor, MethodDescriptor, Value};
use std::collections::BTreeMap;
use std::fmt::Write;

/// The option of a method that has its paths.
const PATH_OPTION: &str = "json.path";

/// The JSON paths of a method.
pub(crate) fn paths(pool: &DescriptorPool, method: &MethodDescriptor) -> Vec<String> {
    let option = pool
        .get_extension_by_name(PATH_OPTION)
        .unwrap_or_else(|| panic!("the .proto files do not define the option {PATH_OPTION}"));
    let options = method.options();
    let Value::List(paths) = options.get_extension(&option).into_owned() else {
        panic!("the option {PATH_OPTION} is not repeated");
    };
    let text = |path: &Value| path.as_str().map(str::to_owned);
    paths.iter().filter_map(text).collect()
}

/// The tables, by the names of their statics.
#[derive(Default)]
pub(crate) struct Forms(BTreeMap<String, String>);

impl Forms {
    /// Adds the table of a message and of those in it. Returns the name of its static.
    pub(crate) fn add(&mut self, message: &MessageDescriptor) -> String {
        let name = static_name(message.full_name());
        if self.0.contains_key(&name) {
            return name;
        }
        // A message can contain itself.
        self.0.insert(name.clone(), String::new());
        let oneofs: Vec<String> = message.oneofs().map(|o| o.full_name().to_owned()).collect();
        let mut fields = String::new();
        let declared = &message.descriptor_proto().field;
        assert!(
            declared
                .is_sorted_by_key(protox::prost_reflect::prost_types::FieldDescriptorProto::number),
            "{}: JSON has the fields in the order of their declaration, which must be that of their \
             numbers",
            message.full_name()
        );
        assert!(
            declared.len() <= 32,
            "{}: the reader of JSON has 32 bits for the fields that it has seen",
            message.full_name()
        );
        for field in message.fields() {
            let oneof = field
                .containing_oneof()
                .and_then(|oneof| oneofs.iter().position(|name| name == oneof.full_name()));
            let (text_name, json_name) = names(&field);
            let kind = self.kind(&field);
            let _ = writeln!(
                fields,
                "    Field {{ number: {}, name: {text_name:?}, json_name: {json_name:?}, \
                 kind: {kind}, is_list: {}, oneof: {oneof:?} }},",
                field.number(),
                field.is_list(),
            );
        }
        let table = format!(
            "static {name}: Form = Form {{ oneofs: &{oneofs:?}, fields: &[\n{fields}] }};\n"
        );
        self.0.insert(name.clone(), table);
        name
    }

    fn kind(&mut self, field: &FieldDescriptor) -> String {
        match field.kind() {
            Kind::Bool => "Kind::Bool".to_owned(),
            Kind::Int64 => "Kind::Int64".to_owned(),
            Kind::Uint64 => "Kind::Uint64".to_owned(),
            Kind::Uint32 => "Kind::Uint32".to_owned(),
            Kind::String => "Kind::String".to_owned(),
            Kind::Bytes => "Kind::Bytes".to_owned(),
            Kind::Message(message) if !field.is_map() => {
                format!("Kind::Message(&{})", self.add(&message))
            }
            Kind::Enum(values) => format!("Kind::Enum(&{:?})", numbers_and_names(&values)),
            other => panic!("{}: {other:?} has no JSON form here", field.full_name()),
        }
    }

    /// All tables.
    pub(crate) fn code(&self) -> String {
        self.0.values().map(String::as_str).collect()
    }
}

/// The two names of a field. A name that is spelled out in the .proto file is etcd's only one.
fn names(field: &FieldDescriptor) -> (String, String) {
    let json_name = field.json_name().to_owned();
    if json_name == lower_camel(field.name()) {
        (field.name().to_owned(), json_name)
    } else {
        (json_name.clone(), json_name)
    }
}

/// The default JSON name of a field: without underscores, with a capital after each.
fn lower_camel(name: &str) -> String {
    let mut out = String::new();
    let mut capital = false;
    for letter in name.chars() {
        if letter == '_' {
            capital = true;
        } else if std::mem::take(&mut capital) {
            out.push(letter.to_ascii_uppercase());
        } else {
            out.push(letter);
        }
    }
    out
}

fn numbers_and_names(values: &EnumDescriptor) -> Vec<(i32, String)> {
    let pair = |value: protox::prost_reflect::EnumValueDescriptor| {
        (value.number(), value.name().to_owned())
    };
    values.values().map(pair).collect()
}

/// `ETCDSERVERPB_PUTREQUEST` for `etcdserverpb.PutRequest`.
fn static_name(full_name: &str) -> String {
    full_name.replace('.', "_").to_uppercase()
}
