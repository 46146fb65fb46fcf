//! The protobuf format: the response as received, without a newline. Lists with an entry per
//! endpoint are not supported, as they are no message. For responses about leases, etcdctl prints
//! only the header, and for a revocation nothing.

use std::io::{Result, Write};

use tenet_proto::etcdserverpb::{
    AuthUserAddResponse, MemberAddResponse, MemberListResponse, ResponseHeader, WatchResponse,
};
use tenet_proto::prost::Message;

use super::Answer;

pub(super) fn write(out: &mut impl Write, answer: &Answer<'_>) -> Result<bool> {
    let bytes = match answer {
        Answer::Range(answer) => answer.encode_to_vec(),
        Answer::Put(answer) => answer.encode_to_vec(),
        Answer::Delete(answer) => answer.encode_to_vec(),
        Answer::Txn(answer) => answer.encode_to_vec(),
        Answer::Members(answer) => answer.encode_to_vec(),
        Answer::Alarms(answer) => answer.encode_to_vec(),
        Answer::Downgrade(_, answer) => answer.encode_to_vec(),
        Answer::Watch(watched) => WatchResponse {
            header: Some(watched.header),
            canceled: watched.canceled,
            compact_revision: watched.compact_revision,
            events: watched.events.clone(),
            ..WatchResponse::default()
        }
        .encode_to_vec(),
        Answer::Granted(answer) => header(answer.header),
        Answer::KeptAlive(answer) => header(answer.header),
        Answer::TimeToLive(answer, _) => header(answer.header),
        Answer::Leases(answer) => header(answer.header),
        Answer::Change(change) => {
            let (header, members) = (change.header, change.members.clone());
            match change.member.clone() {
                Some(member) => MemberAddResponse {
                    header,
                    member: Some(member),
                    members,
                }
                .encode_to_vec(),
                // All other responses have these two fields, with the same numbers.
                None => MemberListResponse { header, members }.encode_to_vec(),
            }
        }
        Answer::AuthStatus(answer) => answer.encode_to_vec(),
        // All responses to such changes have the same field.
        Answer::Managed(_, header) => AuthUserAddResponse { header: *header }.encode_to_vec(),
        Answer::User(_, answer) => answer.encode_to_vec(),
        Answer::Users(answer) => answer.encode_to_vec(),
        Answer::Role(_, answer) => answer.encode_to_vec(),
        Answer::Roles(answer) => answer.encode_to_vec(),
        Answer::Health(_)
        | Answer::Statuses(_)
        | Answer::Hashes(_)
        | Answer::Revoked(..)
        | Answer::Access(_) => return Ok(false),
    };
    out.write_all(&bytes)?;
    Ok(true)
}

fn header(header: Option<ResponseHeader>) -> Vec<u8> {
    header.unwrap_or_default().encode_to_vec()
}
