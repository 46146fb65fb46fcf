//! The header of a log entry's request, written by hand so that the name of a user is stored inline.
//!
//! A `String` would be allocated on one thread, read on a second and freed on a third, with a cache
//! miss each time: half of what a token costs a put.

use bytes::{Buf, BufMut};
use compact_str::CompactString;
use prost::encoding::{
    DecodeContext, WireType, encode_key, encode_varint, encoded_len_varint, key_len, skip_field,
    string, uint64,
};
use prost::{DecodeError, Message};

/// The numbers of the fields, as in `raft_internal.proto`.
const ID: u32 = 1;
const USERNAME: u32 = 2;
const AUTH_REVISION: u32 = 3;

/// `etcdserverpb.RequestHeader`.
#[derive(Clone, Debug, Default, PartialEq, Eq, Hash)]
pub struct RequestHeader {
    /// The id by which the proposer finds the waiter.
    pub id: u64,
    /// The user; empty while authentication is disabled.
    pub username: CompactString,
    /// The auth revision at which the user proved its identity.
    pub auth_revision: u64,
}

impl Message for RequestHeader {
    fn encode_raw(&self, out: &mut impl BufMut) {
        if self.id != 0 {
            uint64::encode(ID, &self.id, out);
        }
        if !self.username.is_empty() {
            encode_key(USERNAME, WireType::LengthDelimited, out);
            encode_varint(self.username.len() as u64, out);
            out.put_slice(self.username.as_bytes());
        }
        if self.auth_revision != 0 {
            uint64::encode(AUTH_REVISION, &self.auth_revision, out);
        }
    }

    fn merge_field(
        &mut self,
        tag: u32,
        kind: WireType,
        bytes: &mut impl Buf,
        context: DecodeContext,
    ) -> Result<(), DecodeError> {
        match tag {
            ID => uint64::merge(kind, &mut self.id, bytes, context),
            USERNAME => {
                let mut name = String::new();
                string::merge(kind, &mut name, bytes, context)?;
                self.username = name.into();
                Ok(())
            }
            AUTH_REVISION => uint64::merge(kind, &mut self.auth_revision, bytes, context),
            _ => skip_field(kind, tag, bytes, context),
        }
    }

    fn encoded_len(&self) -> usize {
        let number = |tag, number| match number {
            0 => 0,
            _ => key_len(tag) + encoded_len_varint(number),
        };
        let name_bytes = self.username.len();
        number(ID, self.id)
            + number(USERNAME, name_bytes as u64)
            + name_bytes
            + number(AUTH_REVISION, self.auth_revision)
    }

    fn clear(&mut self) {
        *self = RequestHeader::default();
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use proptest::prelude::*;

    /// What prost would generate.
    #[derive(Message)]
    struct Twin {
        #[prost(uint64, tag = "1")]
        id: u64,
        #[prost(string, tag = "2")]
        username: String,
        #[prost(uint64, tag = "3")]
        auth_revision: u64,
    }

    proptest! {
        #[test]
        fn it_is_encoded_like_the_generated_message(
            id in prop_oneof![Just(0), any::<u64>()],
            username in prop_oneof!["", ".{0,200}"],
            auth_revision in 0..300_u64,
        ) {
            let header = RequestHeader { id, username: username.as_str().into(), auth_revision };
            let bytes = Twin { id, username, auth_revision }.encode_to_vec();
            prop_assert_eq!((header.encoded_len(), &header.encode_to_vec()), (bytes.len(), &bytes));
            prop_assert_eq!(RequestHeader::decode(&bytes[..]), Ok(header));
        }

        #[test]
        fn any_bytes_are_decoded_like_the_generated_message(
            bytes in prop::collection::vec(prop_oneof![0..0x28_u8, 0..4_u8, any::<u8>()], 0..8),
        ) {
            let ours = RequestHeader::decode(&bytes[..]).map(|header| header.encode_to_vec());
            let theirs = Twin::decode(&bytes[..]).map(|twin| twin.encode_to_vec());
            prop_assert_eq!(ours.ok(), theirs.ok());
        }
    }
}
