//! Finds the end of a JSON value, with the errors of Go's `encoding/json`.
//!
//! etcd separates the values of a body with that library before it looks at their content, so its
//! errors come first. The scanner can be fed in pieces and keeps nothing but its state.

use tenet_cli::go::quote;

/// Lists and objects inside one another in a JSON request, as in Go.
const JSON_SYNTAX_DEPTH_MAX: usize = 10_000;

/// The state after some bytes of a value.
#[derive(Debug)]
pub(super) struct Scanner {
    expect: Expect,
    /// The lists and objects that are open.
    open: Vec<Open>,
}

/// What the scanner has found.
#[derive(Debug, PartialEq, Eq)]
pub(super) enum Found {
    /// The value ends before this byte.
    End(usize),
    /// The value continues after these bytes. A number is one of those, since it may have more
    /// digits.
    More,
}

/// A byte that is not JSON.
#[derive(Debug, PartialEq, Eq)]
pub(super) struct Invalid {
    /// The place of the byte in those that were scanned last.
    pub(super) at: usize,
    /// The text of Go's error.
    pub(super) text: String,
}

/// What may come next.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Expect {
    Value,
    /// The first value of a list, or its end.
    ValueOrEnd,
    Name,
    /// The first name of an object, or its end.
    NameOrEnd,
    /// What follows a name or a value in a list or an object.
    Separator,
    InString,
    Escape,
    /// So many hexadecimal digits.
    Hex(u8),
    /// The letters of a literal from this place on.
    Letters(&'static str, usize),
    /// The first digit after a minus.
    FirstDigit,
    /// A point or an exponent after a leading zero.
    PointOrExponent,
    /// More digits of the integer part.
    Digits,
    FractionDigit,
    MoreFraction,
    ExponentSign,
    ExponentDigit,
    MoreExponent,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Open {
    List,
    /// An object after a name.
    Named,
    /// An object before the colon.
    Naming,
}

impl Default for Scanner {
    fn default() -> Scanner {
        Scanner {
            expect: Expect::Value,
            open: Vec::new(),
        }
    }
}

impl Scanner {
    /// Continues with the next bytes. After [`Found::End`], the scanner is ready for the next value.
    ///
    /// # Errors
    /// If the value is not JSON.
    pub(super) fn scan(&mut self, bytes: &[u8]) -> Result<Found, Invalid> {
        for (at, &byte) in bytes.iter().enumerate() {
            let taken = self.step(byte).map_err(|text| Invalid { at, text })?;
            if let Some(taken) = taken {
                *self = Scanner::default();
                return Ok(Found::End(at + taken));
            }
        }
        Ok(Found::More)
    }

    /// Whether the value is complete if nothing follows.
    pub(super) fn may_end(&mut self) -> bool {
        self.open.is_empty() && matches!(self.step(b' '), Ok(Some(_)))
    }

    /// Takes a byte. If the value has ended, returns how many bytes of this one belong to it: a list
    /// or an object ends with its last byte, anything else before the next one.
    fn step(&mut self, byte: u8) -> Result<Option<usize>, String> {
        match self.expect {
            Expect::InString => match byte {
                b'"' => self.expect = Expect::Separator,
                b'\\' => self.expect = Expect::Escape,
                0..0x20 => return Err(invalid(byte, "in string literal")),
                _ => {}
            },
            Expect::Escape => match byte {
                b'b' | b'f' | b'n' | b'r' | b't' | b'\\' | b'/' | b'"' => {
                    self.expect = Expect::InString;
                }
                b'u' => self.expect = Expect::Hex(4),
                _ => return Err(invalid(byte, "in string escape code")),
            },
            Expect::Hex(left) if byte.is_ascii_hexdigit() => {
                self.expect = match left {
                    1 => Expect::InString,
                    _ => Expect::Hex(left - 1),
                };
            }
            Expect::Hex(_) => {
                return Err(invalid(byte, "in \\u hexadecimal character escape"));
            }
            Expect::Letters(word, at) => {
                if word.as_bytes()[at] != byte {
                    let expected = &word[at..=at];
                    let place = format!("in literal {word} (expecting '{expected}')");
                    return Err(invalid(byte, &place));
                }
                self.expect = match at + 1 {
                    end if end == word.len() => Expect::Separator,
                    next => Expect::Letters(word, next),
                };
            }
            Expect::Value | Expect::ValueOrEnd | Expect::Name | Expect::NameOrEnd => {
                return self.begin(byte);
            }
            Expect::Separator => return self.separate(byte),
            _ => return self.number(byte),
        }
        Ok(None)
    }

    /// Takes a byte where a name or a value begins.
    fn begin(&mut self, byte: u8) -> Result<Option<usize>, String> {
        if is_space(byte) {
            return Ok(None);
        }
        match (self.expect, byte) {
            (Expect::ValueOrEnd, b']') => return self.separate(byte),
            (Expect::NameOrEnd, b'}') => {
                self.set_top(Open::Named);
                return self.separate(byte);
            }
            (Expect::Name | Expect::NameOrEnd, b'"') => self.expect = Expect::InString,
            (Expect::Name | Expect::NameOrEnd, _) => {
                return Err(invalid(byte, "looking for beginning of object key string"));
            }
            (_, b'{') => self.enter(Open::Naming, Expect::NameOrEnd, byte)?,
            (_, b'[') => self.enter(Open::List, Expect::ValueOrEnd, byte)?,
            (_, b'"') => self.expect = Expect::InString,
            (_, b'-') => self.expect = Expect::FirstDigit,
            (_, b'0') => self.expect = Expect::PointOrExponent,
            (_, b'1'..=b'9') => self.expect = Expect::Digits,
            (_, b't') => self.expect = Expect::Letters("true", 1),
            (_, b'f') => self.expect = Expect::Letters("false", 1),
            (_, b'n') => self.expect = Expect::Letters("null", 1),
            _ => return Err(invalid(byte, "looking for beginning of value")),
        }
        Ok(None)
    }

    fn enter(&mut self, open: Open, expect: Expect, byte: u8) -> Result<(), String> {
        self.open.push(open);
        self.expect = expect;
        if self.open.len() > JSON_SYNTAX_DEPTH_MAX {
            return Err(invalid(byte, "exceeded max depth"));
        }
        Ok(())
    }

    fn set_top(&mut self, open: Open) {
        if let Some(top) = self.open.last_mut() {
            *top = open;
        }
    }

    /// Takes a byte after a name or a value.
    fn separate(&mut self, byte: u8) -> Result<Option<usize>, String> {
        let Some(&top) = self.open.last() else {
            return Ok(Some(0));
        };
        if is_space(byte) {
            self.expect = Expect::Separator;
            return Ok(None);
        }
        match (top, byte) {
            (Open::Naming, b':') => {
                self.set_top(Open::Named);
                self.expect = Expect::Value;
            }
            (Open::Named, b',') => {
                self.set_top(Open::Naming);
                self.expect = Expect::Name;
            }
            (Open::List, b',') => self.expect = Expect::Value,
            (Open::Named, b'}') | (Open::List, b']') => {
                self.open.pop();
                self.expect = Expect::Separator;
                return Ok(self.open.is_empty().then_some(1));
            }
            (Open::Naming, _) => return Err(invalid(byte, "after object key")),
            (Open::Named, _) => return Err(invalid(byte, "after object key:value pair")),
            (Open::List, _) => return Err(invalid(byte, "after array element")),
        }
        Ok(None)
    }

    /// Takes a byte of a number, or the first one after it.
    fn number(&mut self, byte: u8) -> Result<Option<usize>, String> {
        let is_digit = byte.is_ascii_digit();
        self.expect = match (self.expect, byte) {
            (Expect::FirstDigit, b'0') => Expect::PointOrExponent,
            (Expect::FirstDigit | Expect::Digits, _) if is_digit => Expect::Digits,
            (Expect::FirstDigit, _) => return Err(invalid(byte, "in numeric literal")),
            (Expect::Digits | Expect::PointOrExponent, b'.') => Expect::FractionDigit,
            (Expect::FractionDigit | Expect::MoreFraction, _) if is_digit => Expect::MoreFraction,
            (Expect::FractionDigit, _) => {
                return Err(invalid(byte, "after decimal point in numeric literal"));
            }
            (Expect::Digits | Expect::PointOrExponent | Expect::MoreFraction, b'e' | b'E') => {
                Expect::ExponentSign
            }
            (Expect::ExponentSign, b'+' | b'-') => Expect::ExponentDigit,
            (Expect::ExponentSign | Expect::ExponentDigit | Expect::MoreExponent, _)
                if is_digit =>
            {
                Expect::MoreExponent
            }
            (Expect::ExponentSign | Expect::ExponentDigit, _) => {
                return Err(invalid(byte, "in exponent of numeric literal"));
            }
            _ => return self.separate(byte),
        };
        Ok(None)
    }
}

/// Whether JSON ignores a byte between values.
pub(super) fn is_space(byte: u8) -> bool {
    matches!(byte, b' ' | b'\t' | b'\r' | b'\n')
}

fn invalid(byte: u8, place: &str) -> String {
    let quoted = match byte {
        b'\'' => "\\'".to_owned(),
        b'"' => "\"".to_owned(),
        _ => {
            let quoted = quote(char::from(byte).encode_utf8(&mut [0; 4]));
            quoted[1..quoted.len() - 1].to_owned()
        }
    };
    format!("invalid character '{quoted}' {place}")
}

#[cfg(test)]
mod tests {
    use super::*;

    fn scan(text: &str) -> Result<Found, String> {
        let found = Scanner::default().scan(text.as_bytes());
        found.map_err(|invalid| invalid.text)
    }

    #[test]
    fn values_end_where_go_ends_them() {
        for (text, end) in [
            ("{}", 2),
            ("{}{}", 2),
            (" [1, {\"a\": [true, null]}] 5", 25),
            ("12 ", 2),
            ("12.5e+3,", 7),
            ("\"a\\\"b\"x", 6),
            ("null\n", 4),
        ] {
            assert_eq!(scan(text), Ok(Found::End(end)), "{text}");
        }
        for text in ["", " ", "{", "[1,", "\"a", "12", "tru"] {
            assert_eq!(scan(text), Ok(Found::More), "{text}");
        }
    }

    #[test]
    fn a_value_can_come_in_pieces_and_be_followed_by_another() {
        let text = "{\"a\":[1.5,\"\\u00e9\"]} {\"b\":false}";
        let mut scanner = Scanner::default();
        let mut ends = Vec::new();
        for at in 0..text.len() {
            if scanner.scan(&text.as_bytes()[at..=at]) != Ok(Found::More) {
                ends.push(at + 1);
            }
        }
        assert_eq!(ends, [20, text.len()]);
        let may_end = |text: &str| {
            let mut scanner = Scanner::default();
            assert_eq!(scanner.scan(text.as_bytes()), Ok(Found::More));
            scanner.may_end()
        };
        assert!(may_end("12") && may_end("true") && may_end("\"a\""));
        assert!(!may_end("") && !may_end("-") && !may_end("[") && !may_end("tru"));
    }

    #[test]
    fn errors_are_those_of_go() {
        for (text, error) in [
            ("x", "'x' looking for beginning of value"),
            ("{bad", "'b' looking for beginning of object key string"),
            ("{\"a\" 1", "'1' after object key"),
            ("{\"a\":1 2", "'2' after object key:value pair"),
            (
                "{\"a\":1,}",
                "'}' looking for beginning of object key string",
            ),
            ("[1 2", "'2' after array element"),
            ("[1,]", "']' looking for beginning of value"),
            ("\"\n", "'\\n' in string literal"),
            ("\"\\x", "'x' in string escape code"),
            ("\"\\u00g", "'g' in \\u hexadecimal character escape"),
            ("[01", "'1' after array element"),
            ("-a", "'a' in numeric literal"),
            ("1.a", "'a' after decimal point in numeric literal"),
            ("1e", ""),
            ("1ea", "'a' in exponent of numeric literal"),
            ("nul\"", "'\"' in literal null (expecting 'l')"),
            ("'a'", "'\\'' looking for beginning of value"),
            ("\u{e9}", "'\u{c3}' looking for beginning of value"),
        ] {
            let expected = format!("invalid character {error}");
            match scan(text) {
                Ok(found) => assert_eq!((found, error), (Found::More, ""), "{text}"),
                Err(found) => assert_eq!(found, expected, "{text}"),
            }
        }
        let deep = scan(&"[".repeat(JSON_SYNTAX_DEPTH_MAX + 1));
        assert_eq!(
            deep,
            Err("invalid character '[' exceeded max depth".to_owned())
        );
    }
}
