//! Tests of handshakes between both ends, with certificates made for each test.

use rcgen::{
    BasicConstraints, CertificateParams, CertificateRevocationListParams, CertifiedIssuer, DnType,
    IsCa, KeyIdMethod, KeyPair, KeyUsagePurpose, RevokedCertParams, SerialNumber, date_time_ymd,
};
use std::assert_matches;
use std::net::IpAddr;
use std::os::unix::fs::PermissionsExt as _;
use std::path::PathBuf;
use tenet_tls::{
    Allowed, ClientTls, PairFiles, SelfSigned, ServerTls, TlsError, TlsFiles, TlsVersion,
    authority_expiry_unix_s, make_self_signed,
};
use tokio::io::{AsyncReadExt as _, AsyncWriteExt as _};

const LOOPBACK: IpAddr = IpAddr::V4(std::net::Ipv4Addr::LOCALHOST);

/// A certificate authority with its files in a directory.
struct Authority {
    directory: tempfile::TempDir,
    issuer: CertifiedIssuer<'static, KeyPair>,
}

impl Authority {
    fn new() -> Authority {
        let mut params = CertificateParams::new(Vec::new()).unwrap();
        params.is_ca = IsCa::Ca(BasicConstraints::Unconstrained);
        params.key_usages = vec![KeyUsagePurpose::KeyCertSign, KeyUsagePurpose::CrlSign];
        let issuer = CertifiedIssuer::self_signed(params, KeyPair::generate().unwrap()).unwrap();
        let directory = tempfile::tempdir().unwrap();
        std::fs::write(directory.path().join("ca.pem"), issuer.pem()).unwrap();
        Authority { directory, issuer }
    }

    fn path(&self, name: &str) -> PathBuf {
        self.directory.path().join(name)
    }

    /// Issues or replaces a certificate.
    fn issue(&self, file: &str, common_name: &str, places: &[&str], serial: u8) -> TlsFiles {
        let places: Vec<String> = places.iter().map(|&place| place.to_owned()).collect();
        let mut params = CertificateParams::new(places).unwrap();
        params
            .distinguished_name
            .push(DnType::CommonName, common_name);
        params.serial_number = Some(SerialNumber::from_slice(&[serial]));
        let key = KeyPair::generate().unwrap();
        let certificate = params.signed_by(&key, &self.issuer).unwrap();
        let (pem, key_pem) = (
            self.path(&format!("{file}.pem")),
            self.path(&format!("{file}.key")),
        );
        std::fs::write(&pem, certificate.pem()).unwrap();
        std::fs::write(&key_pem, key.serialize_pem()).unwrap();
        let mut files = TlsFiles::new(pem, key_pem);
        files.trusted_ca = Some(self.path("ca.pem"));
        files
    }
}

/// Connects the two ends, and returns the result of each. If both succeed, they exchange a word.
async fn meet(
    server: &ServerTls,
    client: &ClientTls,
    host: &str,
) -> (Result<(), TlsError>, Result<(), String>) {
    let (ours, theirs) = tokio::io::duplex(64 * 1024);
    let serve = async {
        let mut socket = server.accept(ours, Some(LOOPBACK)).await?;
        let _ = socket.write_all(b"word").await;
        let _ = socket.flush().await;
        Ok(())
    };
    let call = async {
        let mut socket = client
            .connect(theirs, host)
            .await
            .map_err(|error| error.to_string())?;
        let mut word = [0; 4];
        // In TLS 1.3, a client learns only now that it was rejected.
        socket
            .read_exact(&mut word)
            .await
            .map_err(|error| error.to_string())?;
        Ok(())
    };
    tokio::join!(serve, call)
}

fn both(files: &TlsFiles) -> (ServerTls, ClientTls) {
    (
        ServerTls::new(files).unwrap(),
        ClientTls::new(files).unwrap(),
    )
}

#[tokio::test]
async fn the_host_must_be_in_the_certificate_unless_a_name_is_given() {
    let authority = Authority::new();
    let mut files = authority.issue("m", "m", &["127.0.0.1", "a.example"], 1);
    let (server, client) = both(&files);
    for host in ["127.0.0.1", "a.example"] {
        let (served, called) = meet(&server, &client, host).await;
        assert!(
            served.is_ok() && called.is_ok(),
            "{host}: {served:?} {called:?}"
        );
    }
    let (_, called) = meet(&server, &client, "b.example").await;
    assert!(called.unwrap_err().contains("not valid for name"));
    files.server_name = Some("a.example".into());
    let (_, called) = meet(&server, &both(&files).1, "10.0.0.9").await;
    assert_eq!(called, Ok(()));
}

#[tokio::test]
async fn clients_without_a_certificate_are_rejected_where_one_is_required() {
    let authority = Authority::new();
    let files = authority.issue("m", "m", &["127.0.0.1"], 1);
    let alone = make_self_signed(SelfSigned {
        directory: &authority.path("alone"),
        hosts: &[],
        years: 1,
    })
    .unwrap();
    let (served, called) = meet(&both(&files).0, &both(&alone).1, "127.0.0.1").await;
    assert_matches!(served, Err(TlsError::Handshake(_)));
    assert!(called.is_err());
    // Without authorities, clients need no certificate.
    let mut open = files.clone();
    open.trusted_ca = None;
    let (served, called) = meet(&both(&open).0, &both(&alone).1, "127.0.0.1").await;
    assert!(served.is_ok() && called.is_ok(), "{served:?} {called:?}");
}

#[tokio::test]
async fn a_rejected_client_reads_the_alert_although_it_has_written() {
    let authority = Authority::new();
    let server = both(&authority.issue("m", "m", &["127.0.0.1"], 1)).0;
    let client = ClientTls::new(&TlsFiles {
        trusted_ca: Some(authority.path("ca.pem")),
        ..TlsFiles::default()
    })
    .unwrap();
    let listener = tokio::net::TcpListener::bind("127.0.0.1:0").await.unwrap();
    let address = listener.local_addr().unwrap();
    let serve = async {
        let (socket, _) = listener.accept().await.unwrap();
        server.accept(socket, None).await.map(drop)
    };
    let call = async {
        let socket = tokio::net::TcpStream::connect(address).await.unwrap();
        let mut socket = client.connect(socket, "127.0.0.1").await.unwrap();
        // If a socket is closed with unread input, the system discards the data sent before.
        socket.write_all(&[0; 100_000]).await.unwrap();
        socket.flush().await.unwrap();
        socket.read_u8().await.unwrap_err()
    };
    let (served, called) = tokio::join!(serve, call);
    assert_eq!(
        served.unwrap_err().to_string(),
        "tls: client didn't provide a certificate"
    );
    assert_eq!(
        tenet_tls::reason_of(&called),
        "remote error: tls: certificate required"
    );
}

#[tokio::test]
async fn a_wildcard_may_have_a_single_label_after_it() {
    let authority = Authority::new();
    let (server, client) = both(&authority.issue("m", "m", &["*.lan", "*.a.example"], 1));
    for (host, good) in [
        ("m.lan", true),
        ("M.LAN", true),
        ("lan", false),
        ("m.m.lan", false),
        ("m.wan", false),
        ("m.a.example", true),
        ("m.example", false),
    ] {
        let (_, called) = meet(&server, &client, host).await;
        assert_eq!(called.is_ok(), good, "{host}: {called:?}");
    }
}

#[tokio::test]
async fn allowed_names_apply_to_clients_and_servers() {
    let authority = Authority::new();
    let caller = authority.issue("caller", "m2", &["127.0.0.1", "m2.example"], 2);
    let with = |allowed: Allowed| {
        let mut files = authority.issue("m", "m1", &["127.0.0.1", "m1.example"], 1);
        files.allowed = allowed;
        files
    };
    let names = |name: &str| with(Allowed::CommonNames(vec![name.into()]));
    let hosts = |host: &str| with(Allowed::Hosts(vec!["other.example".into(), host.into()]));
    for (files, good) in [
        (names("m2"), true),
        (names("m3"), false),
        (hosts("m2.example"), true),
        (hosts("m3.example"), false),
    ] {
        let (served, _) = meet(&both(&files).0, &both(&caller).1, "127.0.0.1").await;
        assert_eq!(served.is_ok(), good, "{:?}: {served:?}", files.allowed);
        if let Err(error) = served {
            let text = error.to_string();
            assert!(
                text.contains("client certificate authentication failed"),
                "{text}"
            );
        }
    }
    // The same rules apply to servers.
    for (name, good) in [("m2", true), ("m3", false)] {
        let (_, called) = meet(&both(&caller).0, &both(&names(name)).1, "127.0.0.1").await;
        assert_eq!(called.is_ok(), good, "{called:?}");
    }
}

#[tokio::test]
async fn a_client_must_connect_from_an_address_in_its_certificate() {
    let authority = Authority::new();
    let mut files = authority.issue("m", "m", &["127.0.0.1"], 1);
    files.check_caller_address = true;
    let server = both(&files).0;
    let client = both(&authority.issue("x", "x", &["127.0.0.1"], 2)).1;
    assert!(meet(&server, &client, "127.0.0.1").await.0.is_ok());
    let client = both(&authority.issue("x", "x", &["10.0.0.9"], 3)).1;
    let (served, called) = meet(&server, &client, "127.0.0.1").await;
    assert_eq!(
        served.unwrap_err().to_string(),
        "x509: certificate is valid for 10.0.0.9, not 127.0.0.1"
    );
    assert!(called.is_err());
}

#[tokio::test]
async fn revoked_clients_are_rejected_and_the_list_is_read_each_time() {
    let authority = Authority::new();
    let mut files = authority.issue("m", "m", &["127.0.0.1"], 1);
    files.revoked = Some(authority.path("revoked.crl"));
    let server = both(&files).0;
    let client = both(&authority.issue("x", "x", &[], 0x2a)).1;
    let write = |serials: &[u8]| {
        let revoked_certs = serials.iter().map(|serial| RevokedCertParams {
            serial_number: SerialNumber::from_slice(&[*serial]),
            revocation_time: date_time_ymd(2024, 1, 1),
            reason_code: None,
            invalidity_date: None,
        });
        let list = CertificateRevocationListParams {
            this_update: date_time_ymd(2024, 1, 1),
            next_update: date_time_ymd(2034, 1, 1),
            crl_number: SerialNumber::from(1_u64),
            issuing_distribution_point: None,
            revoked_certs: revoked_certs.collect(),
            key_identifier_method: KeyIdMethod::Sha256,
        };
        let list = list.signed_by(&authority.issuer).unwrap();
        std::fs::write(authority.path("revoked.crl"), list.der()).unwrap();
    };
    let refusal = async || {
        meet(&server, &client, "127.0.0.1")
            .await
            .0
            .map_err(|e| e.to_string())
    };
    assert!(refusal().await.unwrap_err().contains("no such file"));
    write(&[]);
    assert_eq!(refusal().await, Ok(()));
    write(&[7, 0x2a]);
    assert_eq!(
        refusal().await,
        Err("transport: certificate serial 2a revoked".into())
    );
    std::fs::write(authority.path("revoked.crl"), "no list").unwrap();
    assert!(
        refusal()
            .await
            .unwrap_err()
            .contains("not a certificate revocation list")
    );
}

#[tokio::test]
async fn replaced_files_apply_from_the_next_handshake() {
    let authority = Authority::new();
    let files = authority.issue("m", "m1", &["127.0.0.1"], 1);
    let server = both(&files).0;
    let mut caller = authority.issue("x", "x", &[], 2);
    caller.allowed = Allowed::CommonNames(vec!["m2".into()]);
    let client = both(&caller).1;
    let accepted = async || meet(&server, &client, "127.0.0.1").await.1.is_ok();
    assert!(!accepted().await);
    authority.issue("m", "m2", &["127.0.0.1"], 3);
    assert!(accepted().await);
    // With another certificate's key, handshakes fail until it is fixed.
    let good = std::fs::read(authority.path("m.key")).unwrap();
    std::fs::write(
        authority.path("m.key"),
        KeyPair::generate().unwrap().serialize_pem(),
    )
    .unwrap();
    assert!(!accepted().await);
    std::fs::remove_file(authority.path("m.key")).unwrap();
    assert!(!accepted().await);
    std::fs::write(authority.path("m.key"), good).unwrap();
    assert!(accepted().await);
}

/// Whether each end accepts the other, if only that end has the file `trusted`.
struct Trusting {
    as_server: (ServerTls, ClientTls),
    as_client: (ServerTls, ClientTls),
}

impl Trusting {
    fn new(authority: &Authority, trusted: &std::path::Path) -> Trusting {
        let mut files = authority.issue("m", "m", &["127.0.0.1"], 1);
        let (server, client) = both(&files);
        files.trusted_ca = Some(trusted.to_owned());
        let (trusting_server, trusting_client) = both(&files);
        Trusting {
            as_server: (trusting_server, client),
            as_client: (server, trusting_client),
        }
    }

    async fn accepts(&self) -> [bool; 2] {
        let (served, _) = meet(&self.as_server.0, &self.as_server.1, "127.0.0.1").await;
        let (_, called) = meet(&self.as_client.0, &self.as_client.1, "127.0.0.1").await;
        [served.is_ok(), called.is_ok()]
    }
}

#[tokio::test]
async fn authorities_are_added_and_removed_at_both_ends_and_a_bad_file_changes_nothing() {
    let (old, new) = (Authority::new(), Authority::new());
    let (old_pem, new_pem) = (old.issuer.pem(), new.issuer.pem());
    let path = old.path("trusted.pem");
    std::fs::write(&path, &old_pem).unwrap();
    let (of_old, of_new) = (Trusting::new(&old, &path), Trusting::new(&new, &path));
    let bundle = format!("{new_pem}{old_pem}");
    let for_windows = format!("\u{feff}{}", new_pem.replace('\n', "\r\n"));
    for (text, trusts_old, trusts_new) in [
        (Some(&*old_pem), true, false),
        (Some(""), true, false),
        (Some(&bundle[..100]), true, false),
        (Some(&bundle[..new_pem.len() + 100]), true, false),
        (None, true, false),
        (Some(&*bundle), true, true),
        (Some(&*for_windows), false, true),
        (Some("no certificate"), false, true),
    ] {
        match text {
            Some(text) => std::fs::write(&path, text).unwrap(),
            None => std::fs::remove_file(&path).unwrap(),
        }
        assert_eq!(of_old.accepts().await, [trusts_old; 2], "{text:?}");
        assert_eq!(of_new.accepts().await, [trusts_new; 2], "{text:?}");
    }
}

#[test]
fn the_first_authority_to_end_counts_and_an_ended_one_only_if_it_is_needed() {
    let directory = tempfile::tempdir().unwrap();
    let (path, own) = (
        directory.path().join("ca.pem"),
        directory.path().join("own.pem"),
    );
    let year = |year| date_time_ymd(year, 1, 1);
    let pem = |name: &str, end| {
        let mut params = CertificateParams::default();
        params.distinguished_name.push(DnType::CommonName, name);
        params.not_after = year(end);
        params
            .self_signed(&KeyPair::generate().unwrap())
            .unwrap()
            .pem()
    };
    for (authorities, issuer, expected) in [
        (&[("a", 2040), ("b", 2035)][..], "a", 2035),
        (&[("a", 2040), ("b", 2020)], "a", 2040),
        (&[("a", 2040), ("b", 2020)], "b", 2020),
        (&[("b", 2040), ("b", 2020)], "b", 2040),
        (&[("a", 2010), ("b", 2020)], "c", 2020),
    ] {
        let bundle = authorities.iter().map(|(name, end)| pem(name, *end));
        std::fs::write(&path, String::from_iter(bundle)).unwrap();
        std::fs::write(&own, pem(issuer, 2031)).unwrap();
        let end = authority_expiry_unix_s(&path, Some(&own), year(2030).unix_timestamp());
        assert_eq!(
            end.unwrap(),
            year(expected).unix_timestamp(),
            "{authorities:?}"
        );
    }
}

#[tokio::test]
async fn ends_without_a_common_version_do_not_connect() {
    let authority = Authority::new();
    let files = |min, max| {
        let mut files = authority.issue("m", "m", &["127.0.0.1"], 1);
        (files.version_min, files.version_max) = (min, max);
        both(&files)
    };
    let old = files(TlsVersion::Tls12, TlsVersion::Tls12);
    let new = files(TlsVersion::Tls13, TlsVersion::Tls13);
    let any = files(TlsVersion::Tls12, TlsVersion::Tls13);
    assert!(meet(&any.0, &old.1, "127.0.0.1").await.1.is_ok());
    assert!(meet(&new.0, &any.1, "127.0.0.1").await.1.is_ok());
    assert!(meet(&new.0, &old.1, "127.0.0.1").await.1.is_err());
}

#[test]
fn errors_name_the_unusable_file() {
    let authority = Authority::new();
    let files = authority.issue("m", "m", &["127.0.0.1"], 1);
    let refused = |change: &dyn Fn(&mut TlsFiles)| {
        let mut files = files.clone();
        change(&mut files);
        ServerTls::new(&files).unwrap_err().to_string()
    };
    let refused_pair =
        |change: &dyn Fn(&mut PairFiles)| refused(&|files| change(files.pair.as_mut().unwrap()));
    let text = refused_pair(&|pair| pair.certificate = authority.path("none.pem"));
    assert!(
        text.contains("none.pem: no such file or directory"),
        "{text}"
    );
    let text = refused_pair(&|pair| pair.certificate = authority.path("m.key"));
    assert!(
        text.ends_with("it contains no certificate in PEM form"),
        "{text}"
    );
    let text = refused_pair(&|pair| pair.key = authority.path("m.pem"));
    assert!(
        text.ends_with("it contains no private key in PEM form"),
        "{text}"
    );
    let other = authority.issue("other", "m", &[], 2);
    let other = other.pair.unwrap();
    let text = refused_pair(&|pair| pair.key = other.key.clone());
    assert!(text.contains("it is not the key of"), "{text}");
    let encrypted =
        "-----BEGIN ENCRYPTED PRIVATE KEY-----\nAA==\n-----END ENCRYPTED PRIVATE KEY-----\n";
    std::fs::write(authority.path("locked.key"), encrypted).unwrap();
    let text = refused_pair(&|pair| pair.key = authority.path("locked.key"));
    assert!(text.contains("openssl pkey -in"), "{text}");
    let text = refused(&|files| files.trusted_ca = Some(authority.path("m.key")));
    assert!(
        text.ends_with("it contains no certificate in PEM form"),
        "{text}"
    );
}

#[test]
fn a_byte_order_mark_is_ignored() {
    let authority = Authority::new();
    let files = authority.issue("m", "m", &["127.0.0.1"], 1);
    for path in [authority.path("m.pem"), authority.path("m.key")] {
        let text = std::fs::read_to_string(&path).unwrap();
        std::fs::write(path, format!("\u{feff}{}", text.replace('\n', "\r\n"))).unwrap();
    }
    ServerTls::new(&files).unwrap();
}

#[test]
fn a_self_signed_pair_is_reused_and_only_its_owner_can_read_it() {
    let directory = tempfile::tempdir().unwrap();
    let make = |years| {
        make_self_signed(SelfSigned {
            directory: &directory.path().join("fixtures/peer"),
            hosts: &["127.0.0.1".into(), "a.example".into()],
            years,
        })
    };
    assert_eq!(
        make(0).unwrap_err().to_string(),
        "selfSignedCertValidity is invalid,it should be greater than 0"
    );
    let files = make(1).unwrap().pair.unwrap();
    assert!(files.certificate.ends_with("fixtures/peer/cert.pem"));
    let mode = std::fs::metadata(&files.key).unwrap().permissions().mode();
    assert_eq!(mode & 0o777, 0o600);
    let before = std::fs::read(&files.certificate).unwrap();
    assert_eq!(make(2).unwrap().pair.unwrap().key, files.key);
    assert_eq!(std::fs::read(&files.certificate).unwrap(), before);
    // A certificate without its key is replaced.
    std::fs::remove_file(&files.key).unwrap();
    let files = make(1).unwrap().pair.unwrap();
    assert_ne!(std::fs::read(&files.certificate).unwrap(), before);
    ServerTls::new(&TlsFiles::new(files.certificate, files.key)).unwrap();
}
