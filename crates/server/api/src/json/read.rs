//! Translates a JSON value to a message, by the rules of Go's `protojson`.
//!
//! Accepts only values that are valid for both libraries of etcd's gateway. Of an invalid value,
//! [`Fault::Syntax`] leaves the error to the scanner in `syntax`.

use super::syntax::{Found, Scanner, is_space};
use super::{Field, Form, Kind};
use base64::Engine as _;
use base64::alphabet::{Alphabet, STANDARD, URL_SAFE};
use base64::engine::{DecodePaddingMode, GeneralPurpose, GeneralPurposeConfig};
use prost::encoding::encode_varint;
use std::borrow::Cow;
use tenet_cli::go::quote;

/// Messages inside one another in a JSON request or response: more than the deepest transaction has,
/// which are two for each of its 128 levels.
pub(crate) const JSON_MESSAGE_DEPTH_MAX: usize = 300;

/// Why a value was not translated.
#[derive(Debug, PartialEq, Eq)]
pub(super) enum Fault {
    /// It is not JSON, or not complete.
    Syntax,
    /// It is not a message of this form. The text is that of `protojson`.
    Content(String),
}

type Result<T> = std::result::Result<T, Fault>;

/// Translates the value at the beginning of `text`. Returns the encoded message.
pub(super) fn translate(form: &Form, text: &[u8]) -> Result<Vec<u8>> {
    let mut reader = Reader {
        text,
        at: 0,
        // Base64 is longer than the bytes that it encodes, so most messages fit.
        out: Vec::with_capacity(text.len()),
        depth: 0,
    };
    reader.message(form)?;
    Ok(reader.out)
}

struct Reader<'a> {
    text: &'a [u8],
    at: usize,
    out: Vec<u8>,
    depth: usize,
}

/// A value that is not a message, or the beginning of one.
enum Token<'a> {
    Null,
    Bool(bool),
    Number(&'a [u8]),
    String(Cow<'a, str>),
    Open,
}

impl<'a> Reader<'a> {
    fn message(&mut self, form: &Form) -> Result<()> {
        self.depth += 1;
        if self.depth > JSON_MESSAGE_DEPTH_MAX {
            return Err(content("exceeded max recursion depth"));
        }
        self.open(b'{')?;
        let (mut seen, mut seen_oneofs) = (0_u32, 0_u32);
        if !self.closes(b'}') {
            loop {
                self.skip_space();
                let start = self.at;
                let name = self.name()?;
                match form.find(&name) {
                    None => self.skip_value()?,
                    Some((place, field)) => {
                        if seen & 1 << place != 0 {
                            return Err(self.error(start, "duplicate field"));
                        }
                        seen |= 1 << place;
                        self.field(form, field, start, &mut seen_oneofs)?;
                    }
                }
                if !self.continues(b'}')? {
                    break;
                }
            }
        }
        self.depth -= 1;
        Ok(())
    }

    /// Translates the value of a field, whose name is at `name_at`.
    fn field(
        &mut self,
        form: &Form,
        field: &Field,
        name_at: usize,
        seen_oneofs: &mut u32,
    ) -> Result<()> {
        if self.text[self.at..].starts_with(b"null") {
            self.token()?;
            return Ok(());
        }
        if field.is_list {
            self.open(b'[')?;
            if self.closes(b']') {
                return Ok(());
            }
            loop {
                self.skip_space();
                self.value(field)?;
                if !self.continues(b']')? {
                    return Ok(());
                }
            }
        }
        if let Some(oneof) = field.oneof {
            if *seen_oneofs & 1 << oneof != 0 {
                let (line, column) = self.position(name_at);
                self.at = name_at;
                let name = self.raw_token()?;
                return Err(content(&format!(
                    "(line {line}:{column}): error parsing {name}, oneof {} is already set",
                    form.oneofs[oneof]
                )));
            }
            *seen_oneofs |= 1 << oneof;
        }
        self.value(field)
    }

    fn value(&mut self, field: &Field) -> Result<()> {
        if let Kind::Message(form) = field.kind {
            self.key(field, 2);
            return self.sized(|reader| reader.message(form));
        }
        let start = self.at;
        let token = self.token()?;
        // A value that equals the default is left out, as other clients do it.
        let is_kept = field.is_list || field.oneof.is_some();
        let number = match (field.kind, &token) {
            (Kind::Bytes, Token::String(text)) => {
                if is_kept || !text.is_empty() {
                    self.key(field, 2);
                    if !self.base64(text) {
                        return Err(self.invalid(field, start));
                    }
                }
                return Ok(());
            }
            (Kind::String, Token::String(text)) => {
                if is_kept || !text.is_empty() {
                    self.key(field, 2);
                    encode_varint(text.len() as u64, &mut self.out);
                    self.out.extend_from_slice(text.as_bytes());
                }
                return Ok(());
            }
            (Kind::Enum(values), Token::String(text)) => {
                match values.iter().find(|(_, name)| name == text) {
                    Some((number, _)) => Some(i64::from(*number) as u64),
                    // Like an unknown field.
                    None => return Ok(()),
                }
            }
            (Kind::Bool, Token::Bool(value)) => Some(u64::from(*value)),
            (kind, Token::Number(text)) => integer(text, kind),
            (Kind::Int64 | Kind::Uint64 | Kind::Uint32, Token::String(text)) => {
                let is_trimmed = text.trim().len() == text.len();
                let number = is_trimmed.then(|| number_len(text.as_bytes())).flatten();
                number.and_then(|len| integer(&text.as_bytes()[..len], field.kind))
            }
            _ => None,
        };
        let Some(number) = number else {
            return Err(self.invalid(field, start));
        };
        if is_kept || number != 0 {
            self.key(field, 0);
            encode_varint(number, &mut self.out);
        }
        Ok(())
    }

    fn key(&mut self, field: &Field, wire_type: u32) {
        encode_varint(u64::from(field.number << 3 | wire_type), &mut self.out);
    }

    /// Writes a part with its length before it.
    fn sized(&mut self, part: impl FnOnce(&mut Self) -> Result<()>) -> Result<()> {
        let start = self.out.len();
        self.out.push(0);
        part(self)?;
        let len = self.out.len() - start - 1;
        if len < 0x80 {
            self.out[start] = len as u8;
        } else {
            let mut encoded = Vec::with_capacity(10);
            encode_varint(len as u64, &mut encoded);
            self.out.splice(start..=start, encoded);
        }
        Ok(())
    }

    /// Decodes base64 with the standard or the URL alphabet, with or without padding. Returns false
    /// if it is invalid.
    fn base64(&mut self, text: &str) -> bool {
        let is_url = text.bytes().any(|byte| matches!(byte, b'-' | b'_'));
        let engine = match (is_url, text.len().is_multiple_of(4)) {
            (false, true) => &PADDED,
            (false, false) => &UNPADDED,
            (true, true) => &URL_PADDED,
            (true, false) => &URL_UNPADDED,
        };
        // Go skips the ends of lines.
        let text = match text.contains(['\r', '\n']) {
            true => Cow::Owned(text.replace(['\r', '\n'], "")),
            false => Cow::Borrowed(text),
        };
        let digits = text.trim_end_matches('=').len();
        let len = digits / 4 * 3 + (digits % 4).saturating_sub(1);
        encode_varint(len as u64, &mut self.out);
        let start = self.out.len();
        self.out.resize(start + len, 0);
        engine.decode_slice(text.as_bytes(), &mut self.out[start..]) == Ok(len)
    }

    fn skip_value(&mut self) -> Result<()> {
        let Ok(Found::End(len)) = Scanner::default().scan(&self.text[self.at..]) else {
            return Err(Fault::Syntax);
        };
        let end = self.at + len;
        // `protojson` also checks texts that it ignores.
        while self.at < end {
            match self.text[self.at] {
                b'"' => drop(self.string()?),
                _ => self.at += 1,
            }
        }
        Ok(())
    }

    fn skip_space(&mut self) {
        while self.text.get(self.at).copied().is_some_and(is_space) {
            self.at += 1;
        }
    }

    /// The next byte that is not space, and takes it.
    fn next(&mut self) -> Result<u8> {
        self.skip_space();
        let byte = self.text.get(self.at).ok_or(Fault::Syntax)?;
        self.at += 1;
        Ok(*byte)
    }

    fn open(&mut self, bracket: u8) -> Result<()> {
        if self.next()? == bracket {
            return Ok(());
        }
        self.at -= 1;
        let (line, column) = self.position(self.at);
        let token = self.raw_token()?;
        Err(content(&format!(
            "syntax error (line {line}:{column}): unexpected token {token}"
        )))
    }

    /// Takes the bracket if it is next: then the list or object is empty.
    fn closes(&mut self, bracket: u8) -> bool {
        self.skip_space();
        let closes = self.text.get(self.at) == Some(&bracket);
        self.at += usize::from(closes);
        closes
    }

    /// Takes the comma or the bracket after a value. Returns whether another value follows.
    fn continues(&mut self, bracket: u8) -> Result<bool> {
        match self.next()? {
            b',' => Ok(true),
            byte if byte == bracket => Ok(false),
            _ => Err(Fault::Syntax),
        }
    }

    /// Reads a name up to its value.
    fn name(&mut self) -> Result<Cow<'a, str>> {
        if self.text.get(self.at) != Some(&b'"') {
            return Err(Fault::Syntax);
        }
        let name = self.string()?;
        if self.next()? != b':' {
            return Err(Fault::Syntax);
        }
        self.skip_space();
        Ok(name)
    }

    fn token(&mut self) -> Result<Token<'a>> {
        let rest = &self.text[self.at..];
        let (token, len) = match rest.first().ok_or(Fault::Syntax)? {
            b'"' => return Ok(Token::String(self.string()?)),
            b'{' | b'[' => (Token::Open, 1),
            b'-' | b'0'..=b'9' => {
                let len = number_len(rest).ok_or(Fault::Syntax)?;
                if !rest[len - 1].is_ascii_digit() {
                    return Err(Fault::Syntax);
                }
                (Token::Number(&rest[..len]), len)
            }
            _ => {
                let words = [
                    ("null", Token::Null),
                    ("true", Token::Bool(true)),
                    ("false", Token::Bool(false)),
                ];
                let found = words
                    .into_iter()
                    .find(|(word, _)| rest.starts_with(word.as_bytes()));
                let (word, token) = found.ok_or(Fault::Syntax)?;
                (token, word.len())
            }
        };
        self.at += len;
        Ok(token)
    }

    /// The next token as it is written.
    fn raw_token(&mut self) -> Result<Cow<'a, str>> {
        let start = self.at;
        self.token()?;
        Ok(String::from_utf8_lossy(&self.text[start..self.at]))
    }

    /// Reads a string, whose first quote is next.
    fn string(&mut self) -> Result<Cow<'a, str>> {
        let inner = &self.text[self.at + 1..];
        let special = |byte: &u8| matches!(byte, b'"' | b'\\' | 0..0x20);
        let len = inner.iter().position(special).ok_or(Fault::Syntax)?;
        match inner[len] {
            b'"' => {
                let text = std::str::from_utf8(&inner[..len]).map_err(|_| self.not_utf8())?;
                self.at += len + 2;
                Ok(Cow::Borrowed(text))
            }
            b'\\' => self.escaped_string(len),
            _ => Err(Fault::Syntax),
        }
    }

    /// Reads a string whose first escape comes after `plain` bytes.
    fn escaped_string(&mut self, plain: usize) -> Result<Cow<'a, str>> {
        let mut rest = &self.text[self.at + 1..];
        let mut out = String::new();
        let mut len = plain;
        loop {
            out += std::str::from_utf8(&rest[..len]).map_err(|_| self.not_utf8())?;
            rest = &rest[len..];
            match rest {
                [b'"', ..] => break,
                [b'\\', b'u', ..] => rest = self.unicode_escape(rest, &mut out)?,
                [b'\\', escape, ..] => {
                    out.push(match escape {
                        b'b' => '\u{8}',
                        b'f' => '\u{c}',
                        b'n' => '\n',
                        b'r' => '\r',
                        b't' => '\t',
                        b'"' | b'\\' | b'/' => char::from(*escape),
                        _ => return Err(Fault::Syntax),
                    });
                    rest = &rest[2..];
                }
                _ => return Err(Fault::Syntax),
            }
            let special = |byte: &u8| matches!(byte, b'"' | b'\\' | 0..0x20);
            len = rest.iter().position(special).ok_or(Fault::Syntax)?;
        }
        self.at = self.text.len() - rest.len() + 1;
        Ok(Cow::Owned(out))
    }

    /// Decodes an escape like `\u00e9`, or two that are one character. Returns what follows.
    fn unicode_escape(&self, rest: &'a [u8], out: &mut String) -> Result<&'a [u8]> {
        let unit = |escape: &[u8]| {
            let digits = std::str::from_utf8(escape.get(2..6)?).ok()?;
            u16::from_str_radix(digits, 16).ok()
        };
        let first = unit(rest).ok_or(Fault::Syntax)?;
        if let Some(character) = char::from_u32(u32::from(first)) {
            out.push(character);
            return Ok(&rest[6..]);
        }
        let rest = &rest[6..];
        if rest.len() < 6 {
            return Err(content("unexpected EOF"));
        }
        let second = unit(rest).filter(|_| rest.starts_with(b"\\u"));
        let pair = [first, second.unwrap_or_default()];
        match char::decode_utf16(pair).next() {
            Some(Ok(character)) => out.push(character),
            _ => {
                let (line, column) = self.position(self.at);
                let escape = quote(&String::from_utf8_lossy(&rest[..6]));
                return Err(content(&format!(
                    "syntax error (line {line}:{column}): invalid escape code {escape} in string"
                )));
            }
        }
        Ok(&rest[6..])
    }

    fn not_utf8(&self) -> Fault {
        let (line, column) = self.position(self.at);
        content(&format!(
            "syntax error (line {line}:{column}): invalid UTF-8 in string"
        ))
    }

    fn invalid(&mut self, field: &Field, start: usize) -> Fault {
        let place = format!(
            "invalid value for {} field {}:",
            field.kind.name(),
            field.json_name
        );
        match self.error(start, &place) {
            // Keys and values are texts to most people, and etcd does not say what it expects.
            Fault::Content(text) if matches!(field.kind, Kind::Bytes) => {
                Fault::Content(text + "; write bytes as base64")
            }
            fault => fault,
        }
    }

    /// An error about the token at `start`.
    fn error(&mut self, start: usize, text: &str) -> Fault {
        let (line, column) = self.position(start);
        self.at = start;
        match self.raw_token() {
            Ok(token) => content(&format!("(line {line}:{column}): {text} {token}")),
            Err(fault) => fault,
        }
    }

    fn position(&self, at: usize) -> (usize, usize) {
        position(self.text, at)
    }
}

/// The line and column of a byte. A column is a character.
pub(super) fn position(text: &[u8], at: usize) -> (usize, usize) {
    let before = &text[..at];
    let line = before.iter().filter(|byte| **byte == b'\n').count() + 1;
    let start = before.iter().rposition(|byte| *byte == b'\n');
    let column = &before[start.map_or(0, |start| start + 1)..];
    (line, String::from_utf8_lossy(column).chars().count() + 1)
}

impl Form {
    fn find(&self, name: &str) -> Option<(usize, &Field)> {
        let is = |field: &&Field| field.name == name || field.json_name == name;
        let place = self.fields.iter().position(|field| is(&field))?;
        Some((place, &self.fields[place]))
    }
}

fn content(text: &str) -> Fault {
    Fault::Content(format!("proto: {text}"))
}

/// The length of the number at the beginning of a text; `None` if there is none, or if it runs into
/// other letters. `protojson` accepts an exponent without digits here.
fn number_len(text: &[u8]) -> Option<usize> {
    let digits = |from: usize| {
        let rest = text.get(from..).unwrap_or_default();
        rest.iter().take_while(|byte| byte.is_ascii_digit()).count()
    };
    let mut at = usize::from(text.first() == Some(&b'-'));
    at += match text.get(at)? {
        b'0' => 1,
        b'1'..=b'9' => digits(at),
        _ => return None,
    };
    if text.get(at) == Some(&b'.') && digits(at + 1) > 0 {
        at += 1 + digits(at + 1);
    }
    if matches!(text.get(at), Some(b'e' | b'E')) && at + 1 < text.len() {
        at += 1 + usize::from(matches!(text[at + 1], b'+' | b'-'));
        at += digits(at);
    }
    let runs_on = |byte: &u8| byte.is_ascii_alphanumeric() || b"-+._".contains(byte);
    (!text.get(at).is_some_and(runs_on)).then_some(at)
}

/// The value of a number as it is encoded, if it is an integer of this kind.
fn integer(number: &[u8], kind: Kind) -> Option<u64> {
    let text = std::str::from_utf8(number).ok()?;
    let plain = match text.contains(['.', 'e', 'E']) {
        true => Cow::Owned(without_exponent(text)?),
        false => Cow::Borrowed(text),
    };
    match kind {
        Kind::Int64 => plain.parse::<i64>().ok().map(|number| number as u64),
        Kind::Enum(_) => plain.parse::<i32>().ok().map(|n| i64::from(n) as u64),
        // Go has no negative zero here.
        Kind::Uint64 | Kind::Uint32 if plain == "-0" => Some(0),
        Kind::Uint64 => plain.parse::<u64>().ok(),
        Kind::Uint32 => plain.parse::<u32>().ok().map(u64::from),
        _ => None,
    }
}

/// Writes a number such as `1.5e3` without point and exponent. `None` if it is not an integer.
fn without_exponent(number: &str) -> Option<String> {
    /// The digits of the largest number with 64 bits.
    const DIGITS_MAX: usize = 20;
    let (mantissa, exponent) = number.split_once(['e', 'E']).unwrap_or((number, ""));
    let (whole, fraction) = mantissa.split_once('.').unwrap_or((mantissa, ""));
    let (sign, whole) = match whole.strip_prefix('-') {
        Some(whole) => ("-", whole),
        None => ("", whole),
    };
    let whole = whole.trim_start_matches('0');
    let fraction = fraction.trim_end_matches('0');
    if whole.is_empty() && fraction.is_empty() {
        return Some("0".to_owned());
    }
    let exponent: i32 = match exponent {
        "" => 0,
        exponent => exponent.parse().ok()?,
    };
    let shift = exponent.unsigned_abs() as usize;
    if exponent >= 0 {
        if fraction.len() > shift || whole.len() + shift > DIGITS_MAX {
            return None;
        }
        let zeros = "0".repeat(shift - fraction.len());
        return Some(format!("{sign}{whole}{fraction}{zeros}"));
    }
    let kept = whole.len().checked_sub(shift)?;
    let is_integer = fraction.is_empty() && whole[kept..].bytes().all(|digit| digit == b'0');
    (is_integer && kept > 0).then(|| format!("{sign}{}", &whole[..kept]))
}

const fn engine(alphabet: &Alphabet, padding: DecodePaddingMode) -> GeneralPurpose {
    let config = GeneralPurposeConfig::new()
        .with_decode_allow_trailing_bits(true)
        .with_decode_padding_mode(padding);
    GeneralPurpose::new(alphabet, config)
}

const PADDING: DecodePaddingMode = DecodePaddingMode::RequireCanonical;
const NO_PADDING: DecodePaddingMode = DecodePaddingMode::RequireNone;
static PADDED: GeneralPurpose = engine(&STANDARD, PADDING);
static UNPADDED: GeneralPurpose = engine(&STANDARD, NO_PADDING);
static URL_PADDED: GeneralPurpose = engine(&URL_SAFE, PADDING);
static URL_UNPADDED: GeneralPurpose = engine(&URL_SAFE, NO_PADDING);
