//! One question to one name server: over UDP, and over TCP if the response does not fit.

use std::hash::{BuildHasher as _, RandomState};
use std::io;
use std::net::{Ipv4Addr, Ipv6Addr, SocketAddr};

use simple_dns::rdata::{OPT, RData};
use simple_dns::{CLASS, Name, Packet, PacketFlag, QTYPE, Question, RCODE, TYPE, header_buffer};
use tokio::io::{AsyncReadExt as _, AsyncWriteExt as _};
use tokio::net::{TcpStream, UdpSocket};
use tokio::time::timeout;

use crate::Settings;

/// Largest response of a name server over UDP; larger ones come over TCP.
const DNS_UDP_BYTES_MAX: usize = 1_232;

/// What a server says about a name.
#[derive(Debug)]
pub(crate) enum Answer {
    Records(Vec<RData<'static>>),
    /// The name does not exist, or has no records of the kind.
    Nothing,
}

/// Why a server has given no usable response.
#[derive(Debug)]
pub(crate) struct Failure(pub(crate) String);

impl From<io::Error> for Failure {
    fn from(error: io::Error) -> Failure {
        Failure(error.to_string())
    }
}

/// Asks a server for the records of a name that are of one kind.
pub(crate) async fn ask(
    settings: &Settings,
    server: SocketAddr,
    name: &str,
    kind: TYPE,
) -> Result<Answer, Failure> {
    let query = Query::new(name, kind)?;
    let slow = |_| Failure("i/o timeout".to_owned());
    if !settings.only_tcp {
        let response = timeout(settings.timeout, query.over_udp(server)).await;
        let response = response.map_err(slow)??;
        if !header_buffer::has_flags(&response, PacketFlag::TRUNCATION).unwrap_or(false) {
            return read(&response, kind);
        }
    }
    let response = timeout(settings.timeout, query.over_tcp(server)).await;
    read(&response.map_err(slow)??, kind)
}

struct Query<'a> {
    id: u16,
    name: Name<'a>,
    kind: QTYPE,
    bytes: Vec<u8>,
}

impl<'a> Query<'a> {
    fn new(name: &'a str, kind: TYPE) -> Result<Query<'a>, Failure> {
        let failed = |error: simple_dns::SimpleDnsError| Failure(error.to_string());
        let name = Name::new(name).map_err(failed)?;
        // Every RandomState has its own keys, so others cannot guess the number.
        let id = RandomState::new().hash_one(0) as u16;
        let mut packet = Packet::new_query(id);
        packet.set_flags(PacketFlag::RECURSION_DESIRED);
        let kind = QTYPE::TYPE(kind);
        let question = Question::new(name.clone(), kind, CLASS::IN.into(), false);
        packet.questions.push(question);
        *packet.opt_mut() = Some(OPT {
            opt_codes: Vec::new(),
            udp_packet_size: DNS_UDP_BYTES_MAX as u16,
            version: 0,
            flags: 0,
        });
        let bytes = packet.build_bytes_vec().map_err(failed)?;
        Ok(Query {
            id,
            name,
            kind,
            bytes,
        })
    }

    /// Whether a message is a response to this query. Others may be forged.
    fn is_answered_by(&self, message: &[u8]) -> bool {
        let is_response = header_buffer::has_flags(message, PacketFlag::RESPONSE);
        if header_buffer::id(message) != Ok(self.id) || is_response != Ok(true) {
            return false;
        }
        let Ok(packet) = Packet::parse(message) else {
            // A truncated response may end in the middle of a record.
            return header_buffer::has_flags(message, PacketFlag::TRUNCATION) == Ok(true);
        };
        let lower = |name: &Name<'_>| name.to_string().to_ascii_lowercase();
        let question = packet.questions.first();
        question.is_some_and(|question| {
            question.qtype == self.kind && lower(&question.qname) == lower(&self.name)
        })
    }

    async fn over_udp(&self, server: SocketAddr) -> io::Result<Vec<u8>> {
        let any = match server {
            SocketAddr::V4(_) => SocketAddr::from((Ipv4Addr::UNSPECIFIED, 0)),
            SocketAddr::V6(_) => SocketAddr::from((Ipv6Addr::UNSPECIFIED, 0)),
        };
        let socket = UdpSocket::bind(any).await?;
        socket.connect(server).await?;
        socket.send(&self.bytes).await?;
        let mut response = vec![0; DNS_UDP_BYTES_MAX];
        loop {
            let length = socket.recv(&mut response).await?;
            if self.is_answered_by(&response[..length]) {
                response.truncate(length);
                return Ok(response);
            }
        }
    }

    async fn over_tcp(&self, server: SocketAddr) -> io::Result<Vec<u8>> {
        let mut stream = TcpStream::connect(server).await?;
        let length = (self.bytes.len() as u16).to_be_bytes();
        stream
            .write_all(&[&length, &self.bytes[..]].concat())
            .await?;
        let mut response = vec![0; stream.read_u16().await?.into()];
        stream.read_exact(&mut response).await?;
        if !self.is_answered_by(&response) {
            let text = "invalid DNS response";
            return Err(io::Error::new(io::ErrorKind::InvalidData, text));
        }
        Ok(response)
    }
}

/// Reads the records in a response. The texts are those of Go's resolver.
fn read(response: &[u8], kind: TYPE) -> Result<Answer, Failure> {
    let packet = Packet::parse(response);
    let packet = packet.map_err(|_| Failure("cannot unmarshal DNS message".to_owned()))?;
    match packet.rcode() {
        RCODE::NoError => {}
        RCODE::NameError => return Ok(Answer::Nothing),
        _ => return Err(Failure("server misbehaving".to_owned())),
    }
    let has = |flag| packet.has_flags(flag);
    let is_referral = packet.answers.is_empty()
        && packet.additional_records.is_empty()
        && packet.opt().is_none()
        && !has(PacketFlag::AUTHORITATIVE_ANSWER)
        && !has(PacketFlag::RECURSION_AVAILABLE);
    if is_referral {
        return Err(Failure("lame referral".to_owned()));
    }
    let records = packet.answers.into_iter().map(|record| record.rdata);
    let records = records.filter(|data| data.type_code() == kind);
    let records: Vec<RData<'static>> = records.map(RData::into_owned).collect();
    Ok(match records.is_empty() {
        true => Answer::Nothing,
        false => Answer::Records(records),
    })
}
