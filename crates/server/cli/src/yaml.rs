//! Parses YAML into plain data, and resolves scalars like Go's YAML 1.1 library: `yes` and `on` are
//! booleans, `010` and `0x10` are numbers, `<<` merges. JSON is a subset.
//!
//! As in etcd, the grammar is libyaml's, and a byte order mark selects UTF-16.
//!
//! Invariant: with its aliases expanded, a document has at most `CONFIG_FILE_VALUES_MAX`
//! values and `CONFIG_FILE_TEXT_BYTES_MAX` bytes of text, and is nested at most
//! `CONFIG_FILE_DEPTH_MAX` deep. A larger one is an error.

use libyaml_safer::{EventData, Parser, ScalarStyle};
use std::collections::HashMap;
use thiserror::Error;

use crate::go::number;

/// Values in a configuration file, counted after its aliases are expanded.
const CONFIG_FILE_VALUES_MAX: usize = 10_000;
/// Text in a configuration file, counted after its aliases are expanded.
const CONFIG_FILE_TEXT_BYTES_MAX: usize = 4 * tenet_base::sizes::CONFIG_FILE_BYTES_MAX;
/// Nesting depth of lists and maps in a configuration file.
const CONFIG_FILE_DEPTH_MAX: usize = 32;

/// A value of the document.
#[derive(Clone, Debug, PartialEq)]
pub enum Node {
    /// An empty value, `~` or `null`.
    Null,
    /// `true`, `yes`, `on` and so on.
    Bool(bool),
    /// An integer of 64 bits, signed or unsigned.
    Int(i128),
    /// Any other number.
    Float(f64),
    /// Everything else.
    Text(String),
    /// A sequence.
    List(Vec<Node>),
    /// A mapping, in the order of the document. A duplicate key occurs twice.
    Map(Vec<(String, Node)>),
}

impl Node {
    /// The type of the value, as Go's JSON errors name it.
    #[must_use]
    pub fn word(&self) -> &'static str {
        match self {
            Self::Null => "null",
            Self::Bool(_) => "bool",
            Self::Int(_) | Self::Float(_) => "number",
            Self::Text(_) => "string",
            Self::List(_) => "array",
            Self::Map(_) => "object",
        }
    }

    /// The number of values in this one, itself included.
    fn count(&self) -> usize {
        match self {
            Self::List(nodes) => 1 + nodes.iter().map(Self::count).sum::<usize>(),
            Self::Map(pairs) => 1 + pairs.iter().map(|(_, node)| node.count()).sum::<usize>(),
            _ => 1,
        }
    }

    /// The length of all texts and keys in this value.
    fn text_bytes(&self) -> usize {
        let of_pair = |(key, node): &(String, Node)| key.len() + node.text_bytes();
        match self {
            Self::Text(text) => text.len(),
            Self::List(nodes) => nodes.iter().map(Self::text_bytes).sum(),
            Self::Map(pairs) => pairs.iter().map(of_pair).sum(),
            _ => 0,
        }
    }
}

/// Why a document is invalid.
#[derive(Clone, Debug, Error, PartialEq, Eq)]
pub enum YamlError {
    /// A syntax error.
    #[error("line {line}: {reason}")]
    Syntax {
        /// The line, from 1.
        line: u64,
        /// What is wrong in that line.
        reason: String,
    },
    /// The bytes are no text.
    #[error("the file is not text in UTF-8, or in UTF-16 with a byte order mark")]
    Encoding,
    /// The document exceeds a limit.
    #[error(
        "with its aliases expanded, the document has more than {} values or {} bytes, or lists and \
         maps nested more than {} deep",
        CONFIG_FILE_VALUES_MAX,
        CONFIG_FILE_TEXT_BYTES_MAX,
        CONFIG_FILE_DEPTH_MAX
    )]
    TooLarge,
}

/// Parses the first document of a file. An empty one is [`Node::Null`].
///
/// # Errors
/// If the file is not YAML, or exceeds the limits.
pub fn parse(file: impl AsRef<[u8]>) -> Result<Node, YamlError> {
    let (text, _, is_malformed) = encoding_rs::UTF_8.decode(file.as_ref());
    if is_malformed {
        return Err(YamlError::Encoding);
    }
    // The parser panics if some values end with the file.
    let text = format!("{}\n", text.trim_suffix('\n')).into_bytes();
    build(&without_tags_before_commas(&text))?;
    build(&text)
}

fn build(file: &[u8]) -> Result<Node, YamlError> {
    let mut parser = Parser::new();
    parser.set_input(file);
    let mut builder = Builder::default();
    loop {
        let event = parser.parse().map_err(|error| parser_error(&error, file))?;
        if let EventData::DocumentEnd { .. } | EventData::StreamEnd = event.data {
            return Ok(builder.root.unwrap_or(Node::Null));
        }
        builder.take(event.data).map_err(|failure| match failure {
            Failure::TooLarge => YamlError::TooLarge,
            Failure::Syntax(reason) => YamlError::Syntax {
                line: event.start_mark.line + 1,
                reason,
            },
        })?;
    }
}

fn parser_error(error: &libyaml_safer::Error, file: &[u8]) -> YamlError {
    let Some(mark) = error.problem_mark() else {
        return YamlError::Encoding;
    };
    let line = file.split(|byte| *byte == b'\n').nth(mark.line as usize);
    let first = line.and_then(|line| line.iter().find(|byte| **byte != b' '));
    let reason = match first {
        Some(b'\t') => "the line is indented with a tab; YAML allows only spaces",
        _ => error.problem(),
    };
    YamlError::Syntax {
        line: mark.line + 1,
        reason: reason.to_owned(),
    }
}

/// The parser panics at a tag that ends with a comma, as in `[!a, b]`. In this copy such a tag is a
/// syntax error, while the same characters inside a value stay valid.
fn without_tags_before_commas(file: &[u8]) -> Vec<u8> {
    let mut copy = file.to_vec();
    for word in copy.split_mut(u8::is_ascii_whitespace) {
        let comma = word.iter().rposition(|byte| *byte == b',').unwrap_or(0);
        for byte in word[..comma].iter_mut().filter(|byte| **byte == b'!') {
            *byte = b'@';
        }
    }
    copy
}

enum Failure {
    TooLarge,
    Syntax(String),
}

/// A list or map that is still open.
struct Open {
    node: Node,
    /// In a map, the key of the next value.
    key: Option<String>,
    anchor: Option<String>,
}

#[derive(Default)]
struct Builder {
    open: Vec<Open>,
    anchors: HashMap<String, Node>,
    values: usize,
    text_bytes: usize,
    root: Option<Node>,
}

impl Builder {
    fn take(&mut self, event: EventData) -> Result<(), Failure> {
        match event {
            EventData::Scalar {
                anchor,
                tag,
                value,
                style,
                ..
            } => {
                self.charge(1, value.len())?;
                self.complete(resolve(&value, style, tag.as_deref()), anchor)
            }
            EventData::Alias { anchor } => {
                let Some(node) = self.anchors.get(&anchor).cloned() else {
                    let reason = format!("the alias *{anchor} refers to no value that has ended");
                    return Err(Failure::Syntax(reason));
                };
                self.charge(node.count(), node.text_bytes())?;
                self.complete(node, None)
            }
            EventData::SequenceStart { anchor, .. } => self.start(Node::List(Vec::new()), anchor),
            EventData::MappingStart { anchor, .. } => self.start(Node::Map(Vec::new()), anchor),
            EventData::SequenceEnd | EventData::MappingEnd => match self.open.pop() {
                Some(open) => self.complete(merged(open.node), open.anchor),
                None => Ok(()),
            },
            EventData::StreamStart { .. }
            | EventData::StreamEnd
            | EventData::DocumentStart { .. }
            | EventData::DocumentEnd { .. } => Ok(()),
        }
    }

    /// Counts values and their text against the limits.
    fn charge(&mut self, values: usize, text_bytes: usize) -> Result<(), Failure> {
        self.values += values;
        self.text_bytes += text_bytes;
        let fits =
            self.values <= CONFIG_FILE_VALUES_MAX && self.text_bytes <= CONFIG_FILE_TEXT_BYTES_MAX;
        fits.then_some(()).ok_or(Failure::TooLarge)
    }

    fn start(&mut self, node: Node, anchor: Option<String>) -> Result<(), Failure> {
        if self.open.len() >= CONFIG_FILE_DEPTH_MAX {
            return Err(Failure::TooLarge);
        }
        self.open.push(Open {
            node,
            key: None,
            anchor,
        });
        self.charge(1, 0)
    }

    /// Adds a complete value to the innermost open list or map.
    fn complete(&mut self, node: Node, anchor: Option<String>) -> Result<(), Failure> {
        if let Some(anchor) = anchor {
            self.charge(0, node.text_bytes())?;
            self.anchors.insert(anchor, node.clone());
        }
        let Some(open) = self.open.last_mut() else {
            self.root = Some(node);
            return Ok(());
        };
        match (&mut open.node, open.key.take()) {
            (Node::List(list), _) => list.push(node),
            (Node::Map(map), Some(key)) => map.push((key, node)),
            (_, _) => open.key = Some(key_text(node)?),
        }
        Ok(())
    }
}

/// The text of a key, which may be any scalar in YAML.
fn key_text(node: Node) -> Result<String, Failure> {
    match node {
        Node::Text(text) => Ok(text),
        Node::Bool(value) => Ok(value.to_string()),
        Node::Int(value) => Ok(value.to_string()),
        Node::Float(value) => Ok(value.to_string()),
        Node::Null => Ok("null".to_owned()),
        Node::List(_) | Node::Map(_) => {
            Err(Failure::Syntax("a list or map cannot be a key".to_owned()))
        }
    }
}

/// Merges the maps under `<<` into a map, which keeps its own values for equal keys.
fn merged(node: Node) -> Node {
    let Node::Map(pairs) = node else { return node };
    let (merges, mut own): (Vec<_>, Vec<_>) = pairs.into_iter().partition(|(key, _)| key == "<<");
    let sources = merges.into_iter().flat_map(|(_, node)| match node {
        Node::List(nodes) => nodes,
        node => vec![node],
    });
    for (key, value) in sources.flat_map(|node| match node {
        Node::Map(pairs) => pairs,
        _ => Vec::new(),
    }) {
        if own.iter().all(|(present, _)| *present != key) {
            own.push((key, value));
        }
    }
    Node::Map(own)
}

/// Whether a text without quotes is a text.
pub(crate) fn is_plain_text(text: &str) -> bool {
    matches!(resolve(text, ScalarStyle::Plain, None), Node::Text(_))
}

fn resolve(text: &str, style: ScalarStyle, tag: Option<&str>) -> Node {
    let core_type = tag.map(|tag| tag.strip_prefix("tag:yaml.org,2002:"));
    let is_text = matches!(core_type, Some(None | Some("str")));
    if is_text || style != ScalarStyle::Plain && tag.is_none() {
        return Node::Text(text.to_owned());
    }
    match text {
        "" | "~" | "null" | "Null" | "NULL" => return Node::Null,
        "y" | "Y" | "yes" | "Yes" | "YES" | "true" | "True" | "TRUE" | "on" | "On" | "ON" => {
            return Node::Bool(true);
        }
        "n" | "N" | "no" | "No" | "NO" | "false" | "False" | "FALSE" | "off" | "Off" | "OFF" => {
            return Node::Bool(false);
        }
        _ => {}
    }
    if !text.starts_with(|c: char| c.is_ascii_digit() || "+-.".contains(c)) {
        return Node::Text(text.to_owned());
    }
    let plain = text.replace('_', "");
    if let Ok(value) = number::parse_int(&plain) {
        return Node::Int(value.into());
    }
    if let Ok(value) = number::parse_uint(&plain, 64) {
        return Node::Int(value.into());
    }
    match plain.parse::<f64>() {
        Ok(value) if value.is_finite() && is_float(&plain) => Node::Float(value),
        _ => Node::Text(text.to_owned()),
    }
}

/// Whether a text has only characters of a decimal fraction with an exponent, which Rust parses
/// like Go.
fn is_float(text: &str) -> bool {
    text.bytes()
        .all(|b| b.is_ascii_digit() || b"+-.eE".contains(&b))
}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;
    use std::assert_matches;
    use tenet_base::sizes::CONFIG_FILE_BYTES_MAX;

    use super::*;

    fn value(text: &str) -> Node {
        match parse(format!("k: {text}")) {
            Ok(Node::Map(mut pairs)) if pairs.len() == 1 => pairs.remove(0).1,
            other => panic!("{other:?}"),
        }
    }

    fn text(text: &str) -> Node {
        Node::Text(text.to_owned())
    }

    #[test]
    fn scalars_are_resolved_as_go_does() {
        assert_eq!(value("yes"), Node::Bool(true));
        assert_eq!(value("Off"), Node::Bool(false));
        assert_eq!(value("'yes'"), text("yes"));
        assert_eq!(value("!!str yes"), text("yes"));
        assert_eq!(value("\"\""), text(""));
        assert_eq!(value(""), Node::Null);
        assert_eq!(value("~"), Node::Null);
        assert_eq!(value("010"), Node::Int(8));
        assert_eq!(value("0x10"), Node::Int(16));
        assert_eq!(value("1_000"), Node::Int(1000));
        assert_eq!(value("-5"), Node::Int(-5));
        assert_eq!(
            value("18446744073709551615"),
            Node::Int(18_446_744_073_709_551_615)
        );
        assert_eq!(value("1e2"), Node::Float(100.0));
        assert_eq!(value("1.5"), Node::Float(1.5));
        assert_eq!(value("10m"), text("10m"));
        assert_eq!(value("2001-01-01"), text("2001-01-01"));
        assert_eq!(
            value("http://127.0.0.1:2379"),
            text("http://127.0.0.1:2379")
        );
        assert_eq!(value(".inf"), text(".inf"));
    }

    #[test]
    fn json_is_read_too() {
        let json = "{\n\t\"a\": [1, \"x\", true, null],\n\t\"b\": {\"c\": \"\\u00fc\"}\n}";
        let list = Node::List(vec![Node::Int(1), text("x"), Node::Bool(true), Node::Null]);
        let inner = Node::Map(vec![("c".to_owned(), text("ü"))]);
        assert_eq!(
            parse(json),
            Ok(Node::Map(vec![
                ("a".to_owned(), list),
                ("b".to_owned(), inner)
            ]))
        );
    }

    #[test]
    fn aliases_and_merges_are_put_in_place() {
        let parsed = parse("base: &b {p: 1, q: 2}\nmore: {<<: *b, q: 3}\nalso: *b");
        let Ok(Node::Map(pairs)) = parsed else {
            panic!("{parsed:?}")
        };
        let more = vec![
            ("q".to_owned(), Node::Int(3)),
            ("p".to_owned(), Node::Int(1)),
        ];
        assert_eq!(pairs[1].1, Node::Map(more));
        assert_eq!(pairs[2].1, pairs[0].1);
    }

    #[test]
    fn only_the_first_document_counts() {
        assert_eq!(parse("1\n---\n2"), Ok(Node::Int(1)));
        assert_eq!(parse(""), Ok(Node::Null));
    }

    #[test]
    fn errors_name_the_line() {
        for (text, line) in [
            ("a: 1\nb: c: d", "line 2: "),
            ("{", "line "),
            ("a: *x", "line 1: "),
            ("[a]: 1", "line 1: "),
            ("a:\n\tb: 2", "line 2: the line is indented with a tab"),
            ("a: \"b\\", "line "),
            ("a: 1\nb: [!c, d]", "line 2: "),
        ] {
            let error = parse(text).expect_err(text).to_string();
            assert!(error.starts_with(line), "{text}: {error}");
        }
    }

    #[test]
    fn a_laughing_document_is_refused() {
        let mut text = "a0: &a0 [x, x, x, x, x, x, x, x, x, x]\n".to_owned();
        for n in 1..10 {
            let before = format!("*a{}, ", n - 1).repeat(10);
            text.push_str(&format!("a{n}: &a{n} [{before}]\n"));
        }
        assert_matches!(parse(&text), Err(YamlError::TooLarge));
        let deep = |depth: usize| parse("[".repeat(depth) + &"]".repeat(depth));
        assert_matches!(deep(CONFIG_FILE_DEPTH_MAX), Ok(Node::List(_)));
        assert_matches!(deep(CONFIG_FILE_DEPTH_MAX + 1), Err(YamlError::TooLarge));
        assert!(deep(100_000).is_err());
    }

    #[test]
    fn aliases_of_long_texts_are_refused() {
        let long = "x".repeat(CONFIG_FILE_BYTES_MAX / 2);
        let aliases = |count| format!("a: &a {long}\nb: [{}]", "*a, ".repeat(count));
        assert!(parse(aliases(2)).is_ok());
        assert_eq!(parse(aliases(100)).err(), Some(YamlError::TooLarge));
    }

    #[test]
    fn what_libyaml_tolerates_is_read() {
        assert_eq!(value("\"a,\nb\""), text("a, b"));
        assert_eq!(value("'a'# comment"), text("a"));
        assert_eq!(value("[a,\nb]# comment"), value("[a, b]"));
        assert_eq!(value(">-\n a\n b"), text("a b"));
        assert_eq!(value("'a !b,c'"), text("a !b,c"));
    }

    #[test]
    fn a_byte_order_mark_selects_the_encoding() {
        let file = "\u{feff}name: grün\r\n";
        let expected = Ok(Node::Map(vec![("name".to_owned(), text("grün"))]));
        assert_eq!(parse(file), expected);
        for bytes in [u16::to_le_bytes, u16::to_be_bytes] {
            let file = Vec::from_iter(file.encode_utf16().flat_map(bytes));
            assert_eq!(parse(file), expected);
        }
        assert_eq!(parse(b"name: gr\xfcn\n"), Err(YamlError::Encoding));
    }

    proptest! {
        #[test]
        fn no_text_panics(any in ".*", marks in "[-:\\[\\]{},&*!|>'\"#%@ a0\n\t]*") {
            let _ = parse(&any);
            let _ = parse(&marks);
        }
    }
}
