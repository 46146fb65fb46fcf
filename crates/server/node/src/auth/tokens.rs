//! The kind of tokens, from `--auth-token`.

use super::jwt::Jwt;
use std::collections::BTreeMap;
use std::sync::Arc;

/// The kind of tokens that this member issues and accepts.
#[derive(Debug)]
pub(super) enum TokenKind {
    /// Random tokens, which all members register.
    Simple,
    /// Signed tokens, which every member with the key accepts.
    Jwt(Arc<Jwt>),
    /// None: clients can only be users by their certificate.
    None,
}

impl TokenKind {
    /// Parses `TYPE[,OPTION=VALUE…]`. Only `jwt` has options; others are ignored, as in etcd.
    pub(super) fn parse(text: &str) -> Result<TokenKind, String> {
        let kind = match decompose(text) {
            Ok(("simple", _)) => Ok(TokenKind::Simple),
            Ok(("jwt", options)) => Jwt::open(&options).map(|jwt| TokenKind::Jwt(Arc::new(jwt))),
            Ok(("", _)) => Ok(TokenKind::None),
            Ok((other, _)) => Err(format!(
                "type {other:?} is not supported: use \"simple\" or \"jwt\""
            )),
            Err(reason) => Err(reason),
        };
        kind.map_err(|reason| format!("--auth-token: {reason}"))
    }
}

/// Splits the type from the options.
fn decompose(text: &str) -> Result<(&str, BTreeMap<&str, &str>), String> {
    let mut parts = text.split(',');
    let kind = parts.next().unwrap_or_default();
    let mut options = BTreeMap::new();
    for part in parts {
        let option = part.split_once('=');
        let Some((name, value)) = option.filter(|(_, value)| !value.contains('=')) else {
            return Err(format!(
                "option {part:?} is not NAME=VALUE: write it so; a path with \"=\" or \",\" needs \
                 a link with another name"
            ));
        };
        if options.insert(name, value).is_some() {
            return Err(format!("option {name:?} is given twice: remove one"));
        }
    }
    Ok((kind, options))
}

#[cfg(test)]
mod tests {
    use super::*;
    use std::assert_matches;

    #[test]
    fn options_follow_etcds_rules_for_every_type() {
        assert_matches!(TokenKind::parse("simple"), Ok(TokenKind::Simple));
        assert_matches!(
            TokenKind::parse("simple,ttl=x,more="),
            Ok(TokenKind::Simple)
        );
        assert_matches!(TokenKind::parse(""), Ok(TokenKind::None));
        for (text, reason) in [
            ("simple,", "option \"\" is not NAME=VALUE"),
            ("simple,ttl", "option \"ttl\" is not NAME=VALUE"),
            (
                "jwt,pub-key=a=b",
                "option \"pub-key=a=b\" is not NAME=VALUE",
            ),
            (",a=1,a=1", "option \"a\" is given twice"),
            ("opaque", "type \"opaque\" is not supported"),
        ] {
            let error = TokenKind::parse(text).unwrap_err();
            let expected = format!("--auth-token: {reason}");
            assert!(error.starts_with(&expected), "{text}: {error}");
        }
    }
}
