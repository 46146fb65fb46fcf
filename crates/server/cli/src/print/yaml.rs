//! Prints JSON values as YAML, in the form that `kubectl` uses.
//!
//! Invariant: what is printed parses to the same value.

use std::io::{Result, Write};

use serde_json::{Map, Value};

use crate::yaml::is_plain_text;

/// Writes a document.
///
/// # Errors
/// Those of `out`.
pub fn write(out: &mut impl Write, value: &Value) -> Result<()> {
    match value {
        Value::Object(object) if !object.is_empty() => members(out, object, 0, false),
        Value::Array(items) if !items.is_empty() => elements(out, items, 0),
        _ => {
            // libyaml takes no lines of a text at the margin.
            scalar(out, value, 2)?;
            out.write_all(b"\n")
        }
    }
}

/// Writes the members of an object, the first one without its indentation after a dash.
fn members(
    out: &mut impl Write,
    object: &Map<String, Value>,
    indent: usize,
    after_dash: bool,
) -> Result<()> {
    for (at, (name, value)) in object.iter().enumerate() {
        if at > 0 || !after_dash {
            write!(out, "{:indent$}", "")?;
        }
        text(out, name)?;
        out.write_all(b":")?;
        match value {
            Value::Object(inner) if !inner.is_empty() => {
                out.write_all(b"\n")?;
                members(out, inner, indent + 2, false)?;
            }
            Value::Array(items) if !items.is_empty() => {
                out.write_all(b"\n")?;
                elements(out, items, indent)?;
            }
            _ => {
                out.write_all(b" ")?;
                scalar(out, value, indent + 2)?;
                out.write_all(b"\n")?;
            }
        }
    }
    Ok(())
}

fn elements(out: &mut impl Write, items: &[Value], indent: usize) -> Result<()> {
    for item in items {
        write!(out, "{:indent$}- ", "")?;
        match item {
            Value::Object(inner) if !inner.is_empty() => members(out, inner, indent + 2, true)?,
            Value::Array(inner) if !inner.is_empty() => {
                out.write_all(b"\n")?;
                elements(out, inner, indent + 2)?;
            }
            _ => {
                scalar(out, item, indent + 2)?;
                out.write_all(b"\n")?;
            }
        }
    }
    Ok(())
}

/// Writes a value without members or elements. `indent` is that of the lines of a long text.
fn scalar(out: &mut impl Write, value: &Value, indent: usize) -> Result<()> {
    match value {
        Value::String(value) => match block_mark(value) {
            Some(mark) => block(out, value, mark, indent),
            None => text(out, value),
        },
        // Numbers, null, and what is empty look as in JSON.
        other => write!(out, "{other}"),
    }
}

fn text(out: &mut impl Write, text: &str) -> Result<()> {
    match is_plain(text) {
        true => out.write_all(text.as_bytes()),
        false => quoted(out, text),
    }
}

/// Writes a text as in JSON, without characters that are line breaks or invalid in YAML.
fn quoted(out: &mut impl Write, text: &str) -> Result<()> {
    for c in Value::from(text).to_string().chars() {
        match c {
            c if is_shown(c) => write!(out, "{c}")?,
            c => write!(out, "\\u{:04x}", u32::from(c))?,
        }
    }
    Ok(())
}

fn is_shown(c: char) -> bool {
    !c.is_control() && !"\u{2028}\u{2029}\u{feff}\u{fffe}\u{ffff}".contains(c)
}

/// Whether every reader takes the text for a text without quotes.
fn is_plain(text: &str) -> bool {
    let first = text.chars().next().unwrap_or(' ');
    let rest = match first {
        '0'..='9' => "._",
        'a'..='z' | 'A'..='Z' | '_' | '/' => "._-/:@=+,() ",
        _ => return false,
    };
    let known = |c: char| c.is_ascii_alphanumeric() || rest.contains(c);
    let is_mapping = text.contains(": ") || text.ends_with([':', ' ']);
    text.chars().all(known) && !is_mapping && is_plain_text(text)
}

/// How a text of several lines begins, if it can be shown line by line.
fn block_mark(text: &str) -> Option<&'static str> {
    let shown = |c| c == '\n' || c == '\t' || is_shown(c);
    let is_block = text.trim_end_matches('\n').contains('\n')
        && !text.starts_with([' ', '\n', '\t'])
        && text.chars().all(shown);
    let ends = text.len() - text.trim_end_matches('\n').len();
    is_block.then_some(match ends {
        0 => "|-",
        1 => "|",
        _ => "|+",
    })
}

fn block(out: &mut impl Write, text: &str, mark: &str, indent: usize) -> Result<()> {
    out.write_all(mark.as_bytes())?;
    for line in text.trim_suffix('\n').split('\n') {
        match line {
            "" => out.write_all(b"\n")?,
            line => write!(out, "\n{:indent$}{line}", "")?,
        }
    }
    Ok(())
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::yaml::{Node, parse};
    use proptest::prelude::*;
    use serde_json::json;

    fn printed(value: &Value) -> String {
        let mut out = Vec::new();
        write(&mut out, value).unwrap();
        String::from_utf8(out).unwrap()
    }

    #[test]
    fn looks_as_kubectl_prints_it() {
        let value = json!({
            "metadata": {"name": "web", "labels": {}, "created": "2026-12-23T10:00:00Z"},
            "spec": {
                "containers": [{"image": "nginx:1.27", "args": ["-c", "yes", ""], "cpu": "100m"}],
                "script": "#!/bin/sh\n\nexit 0\n",
                "replicas": 3,
            },
        });
        let expected = r##"metadata:
  name: web
  labels: {}
  created: "2026-12-23T10:00:00Z"
spec:
  containers:
  - image: nginx:1.27
    args:
    - "-c"
    - "yes"
    - ""
    cpu: 100m
  script: |
    #!/bin/sh

    exit 0
  replicas: 3
"##;
        assert_eq!(printed(&value), expected);
    }

    fn node(value: &Value) -> Node {
        match value {
            Value::Null => Node::Null,
            Value::Bool(value) => Node::Bool(*value),
            Value::Number(value) => Node::Int(value.as_i64().unwrap().into()),
            Value::String(value) => Node::Text(value.clone()),
            Value::Array(values) => Node::List(values.iter().map(node).collect()),
            Value::Object(object) => {
                let pairs = object.iter();
                Node::Map(
                    pairs
                        .map(|(name, value)| (name.clone(), node(value)))
                        .collect(),
                )
            }
        }
    }

    fn values() -> impl Strategy<Value = Value> {
        let text = prop_oneof![
            "[ -~\n]{0,12}",
            "\\PC{0,6}",
            "(yes|null|~|0x1|1e3|1:2|a: b|a #b|- a|\\.5|=|<< |a:|\\|)\n{0,3}",
        ];
        let leaf = prop_oneof![
            Just(Value::Null),
            any::<bool>().prop_map(Value::from),
            any::<i64>().prop_map(Value::from),
            text.clone().prop_map(Value::from),
        ];
        // The reader takes this key for a merge even with quotes.
        let key = text.prop_filter("a merge", |key| key != "<<");
        leaf.prop_recursive(4, 40, 5, move |inner| {
            prop_oneof![
                prop::collection::vec(inner.clone(), 0..5).prop_map(Value::from),
                prop::collection::vec((key.clone(), inner), 0..5)
                    .prop_map(|pairs| Value::Object(pairs.into_iter().collect())),
            ]
        })
    }

    proptest! {
        #[test]
        fn what_is_printed_parses_to_the_same(value in values()) {
            let text = printed(&value);
            prop_assert_eq!(parse(&text), Ok(node(&value)), "{}", text);
        }
    }
}
