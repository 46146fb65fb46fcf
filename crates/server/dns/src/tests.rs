//! Lookups at name servers of the tests' own, on loopback.

use std::net::{Ipv4Addr, SocketAddr};
use std::sync::Arc;
use std::time::Duration;

use simple_dns::rdata::{PTR, RData, SRV};
use simple_dns::{CLASS, Name, Packet, PacketFlag, RCODE, ResourceRecord};
use tokio::io::{AsyncReadExt as _, AsyncWriteExt as _};
use tokio::net::{TcpListener, UdpSocket};

use super::*;

/// What a server responds to a question, over TCP or UDP; `None` for nothing.
type Reply = dyn Fn(&Packet<'_>, bool) -> Option<Vec<u8>> + Send + Sync;

/// A name server. It ends with the runtime of the test.
async fn serve(reply: Arc<Reply>) -> SocketAddr {
    // A port that is free for UDP may be in use for TCP.
    let (udp, tcp) = loop {
        let udp = UdpSocket::bind((Ipv4Addr::LOCALHOST, 0)).await.unwrap();
        if let Ok(tcp) = TcpListener::bind(udp.local_addr().unwrap()).await {
            break (udp, tcp);
        }
    };
    let address = udp.local_addr().unwrap();
    let same = reply.clone();
    tokio::spawn(async move {
        let mut question = [0; 1_500];
        while let Ok((length, from)) = udp.recv_from(&mut question).await {
            let packet = Packet::parse(&question[..length]).unwrap();
            if let Some(response) = reply(&packet, false) {
                udp.send_to(&response, from).await.unwrap();
            }
        }
    });
    tokio::spawn(async move {
        while let Ok((mut stream, _)) = tcp.accept().await {
            let mut question = vec![0; stream.read_u16().await.unwrap().into()];
            stream.read_exact(&mut question).await.unwrap();
            if let Some(response) = same(&Packet::parse(&question).unwrap(), true) {
                stream.write_u16(response.len() as u16).await.unwrap();
                stream.write_all(&response).await.unwrap();
            }
        }
    });
    address
}

/// A response with these records: host, port, priority.
fn response(question: &Packet<'_>, records: &[(&str, u16, u16)]) -> Packet<'static> {
    let mut packet = Packet::new_reply(question.id());
    let question = question.questions[0].clone().into_owned();
    packet.set_flags(PacketFlag::RECURSION_AVAILABLE);
    for &(host, port, priority) in records {
        let srv = SRV {
            priority,
            weight: 7,
            port,
            target: Name::new(host).unwrap().into_owned(),
        };
        let name = question.qname.clone();
        let record = ResourceRecord::new(name, CLASS::IN, 60, RData::SRV(srv));
        packet.answers.push(record);
    }
    packet.questions.push(question);
    packet
}

fn bytes(packet: &Packet<'_>) -> Option<Vec<u8>> {
    Some(packet.build_bytes_vec_compressed().unwrap())
}

/// Asks these servers, which have little time.
fn asking(servers: &[SocketAddr]) -> Settings {
    Settings {
        servers: servers.to_vec(),
        timeout: Duration::from_millis(100),
        ..Settings::default()
    }
}

#[tokio::test]
async fn an_address_has_all_its_names() {
    let server = serve(Arc::new(|question: &Packet<'_>, _: bool| {
        let name = question.questions[0].qname.clone().into_owned();
        assert_eq!(name.to_string(), "4.3.2.10.in-addr.arpa");
        let mut packet = response(question, &[]);
        for host in ["a.example", "b.example"] {
            let data = RData::PTR(PTR(Name::new(host).unwrap()));
            let record = ResourceRecord::new(name.clone(), CLASS::IN, 60, data);
            packet.answers.push(record);
        }
        bytes(&packet)
    }));
    let settings = asking(&[server.await]);
    let names = lookup_names(&settings, "10.2.3.4".parse().unwrap()).await;
    assert_eq!(names, ["a.example", "b.example"]);
}

#[test]
fn addresses_have_names_of_their_own() {
    let reversed = |address: &str| reverse_name(address.parse().unwrap());
    assert_eq!(reversed("10.2.3.4"), "4.3.2.10.in-addr.arpa");
    assert_eq!(reversed("::ffff:10.2.3.4"), "4.3.2.10.in-addr.arpa");
    assert_eq!(
        reversed("2001:db8::567:89ab"),
        "b.a.9.8.7.6.5.0.0.0.0.0.0.0.0.0.0.0.0.0.0.0.0.0.8.b.d.0.1.0.0.2.ip6.arpa"
    );
}

async fn lookup(settings: &Settings) -> Result<Vec<String>, String> {
    let found = lookup_srv(settings, "etcd-client", "a.example").await;
    let shown = |record: SrvRecord| format!("{}:{}", record.host, record.port);
    let found = found.map(|records| records.into_iter().map(shown).collect());
    found.map_err(|error| error.to_string())
}

#[tokio::test]
async fn records_are_sorted_by_priority() {
    let server = serve(Arc::new(|question: &Packet<'_>, _: bool| {
        let name = question.questions[0].qname.to_string();
        assert_eq!(name, "_etcd-client._tcp.a.example");
        let records = [
            ("c.example", 3, 9),
            ("a.example", 1, 5),
            ("b.example", 2, 5),
        ];
        bytes(&response(question, &records))
    }));
    let found = lookup(&asking(&[server.await])).await.unwrap();
    assert_eq!(found, ["a.example:1", "b.example:2", "c.example:3"]);
}

#[tokio::test]
async fn a_truncated_response_is_asked_for_over_tcp() {
    let server = serve(Arc::new(|question: &Packet<'_>, over_tcp: bool| {
        let records: Vec<_> = (0..200).map(|port| ("a.example", port, 0)).collect();
        let mut whole = bytes(&response(question, &records))?;
        if !over_tcp {
            // It ends in the middle of a record.
            whole.truncate(500);
            whole[2] |= 0b10;
        }
        Some(whole)
    }));
    assert_eq!(lookup(&asking(&[server.await])).await.unwrap().len(), 200);
}

#[tokio::test]
async fn the_next_server_is_asked_after_a_failure_but_not_after_a_denial() {
    let silent = serve(Arc::new(|_: &Packet<'_>, _: bool| None)).await;
    let broken = serve(Arc::new(|question: &Packet<'_>, _: bool| {
        let mut packet = response(question, &[]);
        *packet.rcode_mut() = RCODE::ServerFailure;
        bytes(&packet)
    }))
    .await;
    let good = serve(Arc::new(|question: &Packet<'_>, _: bool| {
        bytes(&response(question, &[("a.example", 1, 0)]))
    }))
    .await;
    let denies = serve(Arc::new(|question: &Packet<'_>, _: bool| {
        let mut packet = response(question, &[]);
        *packet.rcode_mut() = RCODE::NameError;
        bytes(&packet)
    }))
    .await;
    let found = lookup(&asking(&[silent, broken, good])).await;
    assert_eq!(found.unwrap(), ["a.example:1"]);
    let name = "_etcd-client._tcp.a.example";
    for (servers, error) in [
        (
            vec![denies, good],
            format!("lookup {name} on {denies}: no such host"),
        ),
        (
            vec![broken],
            format!("lookup {name} on {broken}: server misbehaving"),
        ),
        (
            vec![silent],
            format!("lookup {name} on {silent}: i/o timeout"),
        ),
    ] {
        assert_eq!(lookup(&asking(&servers)).await, Err(error));
    }
}

#[tokio::test]
async fn a_service_has_a_list_with_tls_and_one_without() {
    let server = serve(Arc::new(|question: &Packet<'_>, _: bool| {
        let name = question.questions[0].qname.to_string();
        let records = [("a.example", 1, 0)];
        let has_records = name == "_etcd-client-ssl-blue._tcp.a.example";
        bytes(&response(
            question,
            if has_records { &records } else { &[] },
        ))
    }));
    let settings = asking(&[server.await]);
    let [tls, plain] = lookup_service(&settings, "etcd-client", "blue", "a.example").await;
    assert_eq!((tls.scheme, tls.found.unwrap().len()), ("https", 1));
    assert_eq!(
        (plain.scheme, &plain.service[..]),
        ("http", "etcd-client-blue")
    );
    assert_eq!(plain.found.unwrap_err().reason, "no such host");
    let [tls, plain] = lookup_service(&settings, "s", "", "a.example").await;
    assert_eq!([&tls.service[..], &plain.service[..]], ["s-ssl", "s"]);
}

#[tokio::test]
async fn forged_responses_are_ignored() {
    let server = serve(Arc::new(|question: &Packet<'_>, over_tcp: bool| {
        assert!(!over_tcp);
        let mut packet = response(question, &[("forged.example", 1, 0)]);
        packet.questions[0].qname = Name::new_unchecked("other.example");
        bytes(&packet)
    }));
    let error = lookup(&asking(&[server.await])).await.unwrap_err();
    assert!(error.ends_with("i/o timeout"), "{error}");
}

#[tokio::test]
async fn unusable_records_are_errors() {
    for (host, reason) in [
        (".", "lookup a.example: no such host"),
        ("127.0.0.1", "invalid names"),
        ("a b.example", "invalid names"),
    ] {
        let server = serve(Arc::new(move |question: &Packet<'_>, _: bool| {
            bytes(&response(question, &[(host, 1, 0)]))
        }));
        let error = lookup(&asking(&[server.await])).await.unwrap_err();
        assert!(error.ends_with(reason), "{host}: {error}");
    }
}

#[tokio::test]
async fn a_name_that_cannot_exist_is_not_looked_up() {
    for domain in [
        "",
        "a..example",
        "-a.example",
        "a example",
        &"a.".repeat(130),
    ] {
        let error = lookup_srv(&asking(&[]), "s", domain).await.unwrap_err();
        let expected = format!("lookup _s._tcp.{domain}: no such host");
        assert_eq!(error.to_string(), expected);
    }
}
