//! Seals and opens objects: compression, and a checksum or authenticated encryption.
//!
//! ```text
//! object   "TENETARC" | format, one byte | body | SHA-256, or the tag of AES-256-GCM-SIV
//! body     one frame of zstd, encrypted if the name has a key
//! ```
//! Checksum and tag also cover the first nine bytes and the name, so a renamed object is rejected. Each
//! object has a key of its own, derived from the secret and its name. That needs no random nonce, and
//! GCM-SIV stays safe even if a name were used twice.

use crate::error::Flaw;
use crate::name::{KeyId, Name};
use aws_lc_rs::aead::{AES_256_GCM_SIV, Aad, LessSafeKey, Nonce};
use aws_lc_rs::digest::{Context, Digest, SHA256, SHA256_OUTPUT_LEN};
use aws_lc_rs::hkdf::{HKDF_SHA256, Prk, Salt};
use bytes::Bytes;
use std::fmt;
use tenet_base::limits::ARCHIVE_OBJECT_BYTES_MAX;

const MAGIC: &[u8; 8] = b"TENETARC";
const FORMAT: u8 = 1;
const HEAD_BYTES: usize = MAGIC.len() + 1;
/// Level 6 saves a tenth of the bytes of Kubernetes, at six times the work.
const ZSTD_LEVEL: i32 = 1;
/// The line of a key file that stands for no encryption.
const NO_KEY: &str = "none";
/// 24 random bytes in base64. A shorter line is rather a password, which a fast hash does not protect.
const SECRET_CHARS_MIN: usize = 32;

/// The keys that objects are read with. The first also writes.
#[derive(Clone)]
pub struct Keys(Vec<(KeyId, Option<Prk>)>);

impl fmt::Debug for Keys {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_list().entries(self.ids()).finish()
    }
}

impl Default for Keys {
    fn default() -> Keys {
        Keys(vec![(KeyId::NONE, None)])
    }
}

impl Keys {
    /// Reads a key file: a secret on each line, the newest first.
    ///
    /// # Errors
    /// With the line and the remedy, but never its text.
    pub fn parse(text: &str) -> Result<Keys, String> {
        const MAKE: &str = "make one with \"openssl rand -base64 32\"";
        let lines = text.split(['\n', '\r']).map(str::trim);
        let lines = lines.filter(|line| !line.is_empty() && !line.starts_with('#'));
        let key = |(line, number): (&str, usize)| match line {
            NO_KEY => Ok((KeyId::NONE, None)),
            _ if !line.bytes().all(|byte| byte.is_ascii_graphic()) => Err(format!(
                "key {number} has spaces or characters that are not ASCII; {MAKE}"
            )),
            _ if line.len() < SECRET_CHARS_MIN => Err(format!(
                "key {number} is shorter than {SECRET_CHARS_MIN} characters; {MAKE}"
            )),
            _ => {
                let secret = Salt::new(HKDF_SHA256, MAGIC).extract(line.as_bytes());
                Ok((id_of(&secret), Some(secret)))
            }
        };
        let keys: Vec<_> = lines.zip(1..).map(key).collect::<Result<_, _>>()?;
        match keys.is_empty() {
            true => Err(format!("it has no key; {MAKE}")),
            false => Ok(Keys(keys)),
        }
    }

    /// The ids of the keys, in the order of the file.
    pub fn ids(&self) -> impl Iterator<Item = KeyId> {
        self.0.iter().map(|(id, _)| *id)
    }

    /// Makes an object with the first key, whose id it writes into the name.
    #[must_use]
    pub fn seal(&self, name: &mut Name, content: &[u8]) -> Bytes {
        let (id, secret) = &self.0[0];
        name.key = *id;
        let (head, name) = ([&MAGIC[..], &[FORMAT]].concat(), name.to_string());
        let room = zstd::compress_bound(content.len()) + SHA256_OUTPUT_LEN;
        let mut out = Vec::with_capacity(HEAD_BYTES + room);
        out.extend_from_slice(&head);
        let mut rest = std::io::Cursor::new(&mut out);
        rest.set_position(HEAD_BYTES as u64);
        zstd::bulk::Compressor::new(ZSTD_LEVEL)
            .and_then(|mut zstd| zstd.compress_to_buffer(content, &mut rest))
            .expect("the buffer has the bound of zstd");
        match secret {
            None => out.extend_from_slice(checksum(&name, &out).as_ref()),
            Some(secret) => {
                let (key, body) = (key_of(secret, &name), &mut out[HEAD_BYTES..]);
                let tag = key.seal_in_place_separate_tag(nonce(), Aad::from(head), body);
                out.extend_from_slice(tag.expect("objects are limited").as_ref());
            }
        }
        out.into()
    }

    /// The content of an object.
    ///
    /// # Errors
    /// If it is damaged, or no key fits.
    pub fn open(&self, name: &Name, object: Bytes) -> Result<Bytes, Flaw> {
        match object.strip_prefix(MAGIC).and_then(<[u8]>::first) {
            Some(&FORMAT) => {}
            Some(&format) if format > FORMAT => return Err(Flaw::Newer(format)),
            _ => return Err(Flaw::Damaged),
        }
        let key = self.0.iter().find(|(id, _)| *id == name.key);
        let (_, secret) = key.ok_or(Flaw::Key(name.key))?;
        let name = name.to_string();
        let Some(secret) = secret else {
            let (summed, sum) = object.split_at(object.len().saturating_sub(SHA256_OUTPUT_LEN));
            let body = summed.get(HEAD_BYTES..);
            let body = body.filter(|_| checksum(&name, summed).as_ref() == sum);
            return decompress(body.ok_or(Flaw::Damaged)?);
        };
        let mut object = Vec::from(object);
        let (head, body) = object.split_at_mut(HEAD_BYTES);
        let body = key_of(secret, &name).open_in_place(nonce(), Aad::from(head), body);
        decompress(body.map_err(|_| Flaw::Damaged)?)
    }
}

fn id_of(secret: &Prk) -> KeyId {
    let mut derived = [0; SHA256_OUTPUT_LEN];
    let filled = (secret.expand(&[b"id"], HKDF_SHA256)).and_then(|bytes| bytes.fill(&mut derived));
    filled.expect("the length is that of the hash");
    let [a, b, c, d, ..] = derived;
    KeyId(u32::from_be_bytes([a, b, c, d]).max(1))
}

fn key_of(secret: &Prk, name: &str) -> LessSafeKey {
    let info = [name.as_bytes()];
    let key = secret.expand(&info, &AES_256_GCM_SIV);
    LessSafeKey::new(key.expect("the length is that of the hash").into())
}

fn nonce() -> Nonce {
    Nonce::assume_unique_for_key([0; _])
}

fn checksum(name: &str, bytes: &[u8]) -> Digest {
    let mut sum = Context::new(&SHA256);
    sum.update(name.as_bytes());
    sum.update(bytes);
    sum.finish()
}

fn decompress(body: &[u8]) -> Result<Bytes, Flaw> {
    let len = zstd::zstd_safe::get_frame_content_size(body).ok().flatten();
    let len = len.filter(|len| *len <= ARCHIVE_OBJECT_BYTES_MAX as u64);
    let len = len.ok_or_else(|| Flaw::Invalid("it has no size, or too large a one".to_owned()))?;
    let content = zstd::bulk::decompress(body, len as usize);
    Ok(content
        .map_err(|error| Flaw::Invalid(error.to_string()))?
        .into())
}
