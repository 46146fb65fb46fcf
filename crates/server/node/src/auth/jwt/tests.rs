//! Tests with keys of all types, in the forms that common tools write.

use super::*;
use base64::prelude::{BASE64_URL_SAFE_NO_PAD as BASE64, Engine as _};
use serde_json::{Value, json};
use std::path::PathBuf;

/// The methods, each with its private and its public key.
const METHODS: [(&str, &str, &str); 13] = [
    ("RS256", "rsa.pem", "rsa.public.pem"),
    ("RS384", "rsa.pkcs1.pem", "rsa.public.pkcs1.pem"),
    ("RS512", "rsa.pem", "rsa.certificate.pem"),
    ("PS256", "rsa.pem", "rsa.public.pem"),
    ("PS384", "rsa.pem", "rsa.public.pem"),
    ("PS512", "rsa.pem", "rsa.public.pem"),
    ("ES256", "P-256.pem", "P-256.certificate.pem"),
    ("ES384", "P-384.pem", "P-384.public.pem"),
    ("ES512", "P-521.pem", "P-521.public.pem"),
    ("EdDSA", "ed25519.pem", "ed25519.public.pem"),
    ("HS256", "rsa.pem", ""),
    ("HS384", "P-256.pem", ""),
    ("HS512", "ed25519.pem", ""),
];

fn path(name: &str) -> String {
    let folder = concat!(env!("CARGO_MANIFEST_DIR"), "/testdata/jwt");
    match name {
        "" => String::new(),
        name => format!("{folder}/{name}"),
    }
}

fn open(method: &str, private: &str, public: &str) -> Result<Jwt, String> {
    let (private, public) = (path(private), path(public));
    Jwt::open(&BTreeMap::from([
        ("sign-method", method),
        ("priv-key", &*private),
        ("pub-key", &*public),
    ]))
}

fn alice(revision: u64) -> AuthInfo {
    AuthInfo::UserAt("alice".into(), revision)
}

#[test]
fn tokens_of_every_method_are_accepted_with_the_public_key() {
    for (method, private, public) in METHODS {
        let both = open(method, private, public).unwrap();
        let token = both.issue("alice", 7).unwrap();
        assert_eq!(both.user_of(&token), alice(7), "{method}");
        assert_eq!(both.keyed.load().get(&token, now()), Some(alice(7)));
        if public.is_empty() {
            continue;
        }
        let verifier = open(method, "", public).unwrap();
        assert_eq!(verifier.user_of(&token), alice(7), "{method}");
        assert_eq!(
            verifier.issue("alice", 7).unwrap_err(),
            "auth: token signing attempted with verify-only key"
        );
    }
}

#[test]
fn keys_are_read_in_the_forms_of_openssl() {
    // After the parameters of the curve, and without the public key, as Java writes it.
    open("ES512", "P-521.sec1.pem", "").unwrap();
    open("ES256", "P-256.alone.pem", "P-256.public.pem").unwrap();
    open("ES256", "P-256.alone.pem", "").unwrap();
}

#[test]
fn unusable_keys_are_rejected_with_option_file_and_remedy() {
    for (method, private, public, reason) in [
        ("RS256", "", "", "no key is given: add priv-key"),
        ("HS256", "", "rsa.pem", "no secret is given: add priv-key"),
        (
            "RS256",
            "absent",
            "",
            "priv-key=@/absent: open @/absent: no such file or directory",
        ),
        (
            "RS256",
            "make",
            "",
            "priv-key=@/make: it contains no key in PEM form",
        ),
        (
            "RS256",
            "encrypted.pem",
            "",
            "priv-key=@/encrypted.pem: the key is encrypted",
        ),
        (
            "ES256",
            "rsa.pem",
            "",
            "priv-key=@/rsa.pem: it has an RSA key, but",
        ),
        (
            "ES256",
            "P-384.pem",
            "",
            "priv-key=@/P-384.pem: it has an ECDSA key on the curve P-384",
        ),
        (
            "EdDSA",
            "",
            "P-256.public.pem",
            "pub-key=@/P-256.public.pem: it has an ECDSA key",
        ),
        (
            "RS256",
            "rsa.certificate.pem",
            "",
            "priv-key=@/rsa.certificate.pem: it has a CERTIFICATE",
        ),
        (
            "RS256",
            "",
            "rsa.pem",
            "pub-key=@/rsa.pem: it has a PRIVATE KEY and no public key",
        ),
        (
            "EdDSA",
            "",
            "ed25519.certificate.pem",
            "pub-key=@/ed25519.certificate.pem: it has a cert",
        ),
        (
            "ES512",
            "P-521.pem",
            "P-521.other.pem",
            "pub-key=@/P-521.other.pem: open",
        ),
        (
            "ES512",
            "P-521.sec1.pem",
            "P-521.public.pem",
            "priv-key=@/P-521.sec1.pem: auth: public and",
        ),
    ] {
        let error = open(method, private, public).unwrap_err();
        let error = error.replace(&path("x").replace("/x", ""), "@");
        assert!(error.starts_with(reason), "{error}");
    }
}

/// A token with any header and claims, signed with the key.
fn signed(jwt: &Jwt, header: &Value, claims: &Value) -> String {
    let [header, claims] = [header, claims].map(|part| BASE64.encode(part.to_string()));
    let message = format!("{header}.{claims}");
    let signature = jwt.keyed.load().key.sign(message.as_bytes());
    format!("{message}.{}", signature.unwrap())
}

#[test]
fn claims_are_checked_as_in_etcd() {
    let jwt = open("HS256", "rsa.pem", "").unwrap();
    let header = json!({ "alg": "HS256" });
    let verify = |claims: Value| {
        let token = signed(&jwt, &header, &claims);
        let claims = Claims::verify(&token, &jwt.keyed.load().key, 100);
        claims.map(|claims| (claims.user, claims.revision, claims.expires))
    };
    let alice = |expires| Ok(("alice".to_owned(), 7, expires));
    for (claims, verified) in [
        (json!({ "exp": 101.5 }), alice(101)),
        (json!({ "exp": 100.5 }), Err("it has expired")),
        (json!({ "exp": -1 }), Err("it has expired")),
        (json!({ "exp": 0 }), alice(u64::MAX)),
        (
            json!({ "exp": "101" }),
            Err("one of its times is no number"),
        ),
        (json!({ "nbf": 100 }), alice(u64::MAX)),
        (json!({ "nbf": 101 }), Err("it is not valid yet")),
        (json!({ "iat": "x", "more": [] }), alice(u64::MAX)),
        (json!({ "username": 1 }), Err("it names no user")),
        (json!({ "revision": "7" }), Err("it names no auth revision")),
    ] {
        let mut all = json!({ "username": "alice", "revision": 7 });
        for (name, value) in claims.as_object().unwrap() {
            all[name] = value.clone();
        }
        assert_eq!(verify(all), verified, "{claims}");
    }
}

#[test]
fn forged_tokens_are_rejected() {
    let jwt = open("RS256", "rsa.pem", "").unwrap();
    let token = jwt.issue("alice", 7).unwrap();
    let claims = json!({ "username": "root", "revision": 7 });
    let (message, signature) = token.rsplit_once('.').unwrap();
    let (header, _) = message.split_once('.').unwrap();
    let other = BASE64.encode(claims.to_string());
    // A shared secret made of the public key, which careless servers accept.
    let confused = open("HS256", "rsa.public.pem", "").unwrap();
    for token in [
        format!("{header}.{other}.{signature}"),
        format!("{header}.{other}."),
        format!("{token}.{signature}"),
        message.to_owned(),
        String::new(),
        signed(&jwt, &json!({ "alg": "none" }), &claims),
        signed(&jwt, &json!({ "alg": "RS384" }), &claims),
        signed(&confused, &json!({ "alg": "HS256" }), &claims),
        signed(&confused, &json!({ "alg": "RS256" }), &claims),
    ] {
        assert_eq!(jwt.user_of(&token), AuthInfo::Invalid, "{token}");
    }
    assert_eq!(jwt.user_of(&token), alice(7));
}

#[test]
fn a_changed_key_is_loaded_and_an_invalid_one_is_not() {
    let folder = tempfile::tempdir().unwrap();
    let file: PathBuf = folder.path().join("key");
    let replace = |name: &str| {
        // A new file, since two writes may have the same time and length.
        let new = folder.path().join("new");
        std::fs::copy(path(name), &new).unwrap();
        std::fs::rename(new, &file).unwrap();
    };
    replace("P-256.pem");
    let options = [
        ("sign-method", "HS256"),
        ("priv-key", file.to_str().unwrap()),
    ];
    let jwt = Jwt::open(&options.into()).unwrap();
    let token = jwt.issue("alice", 7).unwrap();
    assert_eq!(jwt.user_of(&token), alice(7));
    let later = now() + 100;

    std::fs::remove_file(&file).unwrap();
    jwt.reload_if_changed(later);
    assert_eq!(jwt.user_of(&token), alice(7));
    replace("P-384.pem");
    jwt.reload_if_changed(later + 1);
    assert_eq!(jwt.user_of(&token), AuthInfo::Invalid);
    replace("P-256.pem");
    jwt.reload_if_changed(later + 2);
    assert_eq!(jwt.user_of(&token), alice(7));
}

#[tokio::test]
async fn a_token_is_verified_once_and_apart() {
    let jwt = Arc::new(open("ES256", "P-256.pem", "").unwrap());
    let token = jwt.issue("alice", 7).unwrap();
    assert_eq!(jwt.keyed.load().get(&token, now()), None);
    jwt.check_apart(&token).await;
    assert_eq!(jwt.keyed.load().get(&token, now()), Some(alice(7)));
    jwt.check_apart("x").await;
    assert_eq!(jwt.user_of("x"), AuthInfo::Invalid);
}

#[test]
fn tokens_are_logged_as_in_etcd() {
    assert_eq!(fingerprint("abc"), "ba7816bf8f01");
}
