//! The built-in types: a table read from `types.txt`.
//!
//! A line `kind VERSION KIND TYPE` names the type of an object, `type TYPE` begins a type, and each
//! line below it is a field: its number, its name in JSON (`-` if its fields count as those of the
//! message around it), and its shape. `*` means that it may be missing, `[]` a list, `{}` a map, and
//! `?` at the end that JSON leaves it out if it is empty.

use std::collections::BTreeMap;
use std::sync::LazyLock;

static TYPES: LazyLock<Types> = LazyLock::new(|| Types::read(include_str!("types.txt")));

/// All types.
#[derive(Debug, Default)]
pub(crate) struct Types {
    /// Types by version and kind.
    kinds: BTreeMap<(&'static str, &'static str), &'static str>,
    /// Fields by type.
    fields: BTreeMap<&'static str, Vec<Field>>,
}

/// A field of a message.
#[derive(Debug)]
pub(crate) struct Field {
    pub(crate) number: u32,
    /// `None` if its fields count as those of the message around it.
    pub(crate) name: Option<&'static str>,
    pub(crate) shape: Shape,
    /// Whether JSON leaves it out if it is empty.
    pub(crate) omitted: bool,
}

/// The form of a field's value.
#[derive(Debug)]
pub(crate) enum Shape {
    Text,
    Bool,
    Int,
    Float,
    Bytes,
    Time,
    MicroTime,
    Duration,
    Quantity,
    IntOrText,
    /// JSON inside the message.
    Json,
    /// A message that only has a list of texts.
    Texts,
    /// A schema, or a list of them.
    SchemaOrList,
    /// A schema, or whether anything is allowed.
    SchemaOrBool,
    /// A schema, or a list of texts.
    SchemaOrTexts,
    Message(&'static str),
    Optional(Box<Shape>),
    List(Box<Shape>),
    Map(Box<Shape>),
}

impl Types {
    pub(crate) fn get() -> &'static Types {
        &TYPES
    }

    fn read(text: &'static str) -> Types {
        let mut types = Types::default();
        let mut current = "";
        for line in text.lines().filter(|line| !line.starts_with('#')) {
            let words: Vec<&'static str> = line.split(' ').collect();
            match words[..] {
                ["kind", version, kind, name] => {
                    types.kinds.insert((version, kind), name);
                }
                ["type", name] => current = name,
                [number, name, shape] => {
                    let (shape, omitted) = match shape.strip_suffix('?') {
                        Some(shape) => (shape, true),
                        None => (shape, false),
                    };
                    let field = Field {
                        number: number.parse().unwrap_or_default(),
                        name: (name != "-").then_some(name),
                        shape: Shape::read(shape),
                        omitted,
                    };
                    types.fields.entry(current).or_default().push(field);
                }
                _ => unreachable!("types.txt has the line {line:?}"),
            }
        }
        types
    }

    /// The type of an object.
    pub(crate) fn of_kind(&self, version: &str, kind: &str) -> Option<&'static str> {
        self.kinds.get(&(version, kind)).copied()
    }

    /// The fields of a type. A type without fields is not listed.
    pub(crate) fn fields(&self, name: &str) -> &[Field] {
        self.fields.get(name).map_or(&[], Vec::as_slice)
    }

    /// Version and kind of all objects.
    #[cfg(test)]
    pub(crate) fn kinds(&self) -> impl Iterator<Item = (&'static str, &'static str)> {
        self.kinds.keys().copied()
    }
}

impl Shape {
    fn read(text: &'static str) -> Shape {
        let inner = |text| Box::new(Shape::read(text));
        if let Some(text) = text.strip_prefix('*') {
            return Shape::Optional(inner(text));
        }
        if let Some(text) = text.strip_prefix("[]") {
            return Shape::List(inner(text));
        }
        if let Some(text) = text.strip_prefix("{}") {
            return Shape::Map(inner(text));
        }
        match text {
            "string" => Shape::Text,
            "bool" => Shape::Bool,
            "int" => Shape::Int,
            "float" => Shape::Float,
            "bytes" => Shape::Bytes,
            "time" => Shape::Time,
            "microtime" => Shape::MicroTime,
            "duration" => Shape::Duration,
            "quantity" => Shape::Quantity,
            "int-or-string" => Shape::IntOrText,
            "json" => Shape::Json,
            "strings" => Shape::Texts,
            "schema-or-list" => Shape::SchemaOrList,
            "schema-or-bool" => Shape::SchemaOrBool,
            "schema-or-strings" => Shape::SchemaOrTexts,
            name => Shape::Message(name),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn messages(shape: &Shape) -> Option<&'static str> {
        match shape {
            Shape::Message(name) => Some(name),
            Shape::Optional(inner) | Shape::List(inner) | Shape::Map(inner) => messages(inner),
            _ => None,
        }
    }

    #[test]
    fn the_table_is_complete() {
        let types = Types::get();
        assert!(types.kinds.len() > 150, "{}", types.kinds.len());
        let listed = include_str!("types.txt");
        for field in types.fields.values().flatten() {
            assert!(field.number > 0, "{field:?}");
            if let Some(name) = messages(&field.shape) {
                assert!(listed.contains(&format!("\ntype {name}\n")), "{name}");
            }
        }
    }
}
