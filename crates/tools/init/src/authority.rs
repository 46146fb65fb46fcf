//! The two authorities of a cluster, and the certificates that they sign.
//!
//! Keys are on the curve P-256, which every client and browser accepts. No certificate outlives its
//! authority.

use crate::address::Address;
use rcgen::ExtendedKeyUsagePurpose::{ClientAuth, ServerAuth};
use rcgen::{
    BasicConstraints, CertificateParams, DistinguishedName, DnType, Error, IsCa, Issuer, KeyPair,
    KeyUsagePurpose,
};
use serde::{Deserialize, Serialize};
use time::{Duration, OffsetDateTime};

pub(crate) const AUTHORITY_DAYS: u64 = 3650;
/// Certificates begin this much earlier, for machines whose clocks are behind.
const BACKDATED: Duration = Duration::DAY;
const LOOPBACK: [&str; 3] = ["localhost", "127.0.0.1", "::1"];

/// The authorities that are made and replaced together.
#[derive(Debug, Serialize, Deserialize)]
pub(crate) struct Authorities {
    /// Signs both ends of connections of clients.
    pub(crate) clients: Authority,
    /// Signs both ends of connections between members.
    pub(crate) peers: Authority,
    end_unix_s: i64,
}

#[derive(Debug, Serialize, Deserialize)]
pub(crate) struct Authority {
    common_name: String,
    /// In PEM.
    pub(crate) certificate: String,
    key: String,
}

/// A certificate and its key, in PEM.
#[derive(Debug)]
pub(crate) struct Issued {
    pub(crate) certificate: String,
    pub(crate) key: String,
}

#[derive(Clone, Copy, Debug)]
pub(crate) struct Validity {
    begin: OffsetDateTime,
    pub(crate) end: OffsetDateTime,
    /// Whether the end of the authority came before the wanted one.
    pub(crate) is_shortened: bool,
}

impl Authorities {
    pub(crate) fn new(now: OffsetDateTime) -> Result<Authorities, Error> {
        let validity = Validity {
            begin: now - BACKDATED,
            end: now + Duration::days(AUTHORITY_DAYS as i64),
            is_shortened: false,
        };
        // Clients choose their certificate by the authority's name, so no two share one.
        let id = random_id();
        Ok(Authorities {
            clients: Authority::new(format!("Tenet client CA {id}"), &validity)?,
            peers: Authority::new(format!("Tenet peer CA {id}"), &validity)?,
            end_unix_s: validity.end.unix_timestamp(),
        })
    }

    /// The validity of a new certificate; `None` if the authorities have ended.
    pub(crate) fn validity(&self, now: OffsetDateTime, days: u16) -> Option<Validity> {
        let own_end = OffsetDateTime::from_unix_timestamp(self.end_unix_s).ok()?;
        let wanted = now + Duration::days(days.into());
        (own_end > now).then(|| Validity {
            begin: now - BACKDATED,
            end: wanted.min(own_end),
            is_shortened: own_end.date() < wanted.date(),
        })
    }

    /// What a member shows to clients, also through a tunnel. It is no client certificate.
    pub(crate) fn server(
        &self,
        name: &str,
        at: &Address,
        validity: &Validity,
    ) -> Result<Issued, Error> {
        let mut params = params(name, &hosts(at, true), validity)?;
        params.extended_key_usages = vec![ServerAuth];
        self.clients.issue(params)
    }

    /// What a member shows to peers, which also check the address that it connects from.
    pub(crate) fn peer(
        &self,
        name: &str,
        at: &Address,
        validity: &Validity,
    ) -> Result<Issued, Error> {
        let mut params = params(name, &hosts(at, at.is_loopback()), validity)?;
        params.extended_key_usages = vec![ServerAuth, ClientAuth];
        self.peers.issue(params)
    }

    pub(crate) fn client(&self, user: &str, validity: &Validity) -> Result<Issued, Error> {
        let mut params = params(user, &[], validity)?;
        params.extended_key_usages = vec![ClientAuth];
        self.clients.issue(params)
    }
}

impl Authority {
    fn new(common_name: String, validity: &Validity) -> Result<Authority, Error> {
        let mut params = params(&common_name, &[], validity)?;
        params.is_ca = IsCa::Ca(BasicConstraints::Constrained(0));
        params.key_usages = vec![KeyUsagePurpose::KeyCertSign, KeyUsagePurpose::CrlSign];
        let key = KeyPair::generate()?;
        Ok(Authority {
            common_name,
            certificate: params.self_signed(&key)?.pem(),
            key: key.serialize_pem(),
        })
    }

    fn issue(&self, mut params: CertificateParams) -> Result<Issued, Error> {
        params.is_ca = IsCa::ExplicitNoCa;
        params.key_usages = vec![KeyUsagePurpose::DigitalSignature];
        // Python's strict verification requires it.
        params.use_authority_key_identifier_extension = true;
        let mut own = CertificateParams::default();
        own.distinguished_name = subject(&self.common_name);
        let issuer = Issuer::new(own, KeyPair::from_pem(&self.key)?);
        let key = KeyPair::generate()?;
        Ok(Issued {
            certificate: params.signed_by(&key, &issuer)?.pem(),
            key: key.serialize_pem(),
        })
    }
}

/// 16 hexadecimal digits.
pub(crate) fn random_id() -> String {
    let mut bytes = [0; 8];
    aws_lc_rs::rand::fill(&mut bytes).expect("the system has random numbers");
    format!("{:016x}", u64::from_be_bytes(bytes))
}

fn hosts(address: &Address, with_loopback: bool) -> Vec<String> {
    let more = LOOPBACK.into_iter();
    let more = more.filter(|host| with_loopback && *host != address.host());
    [address.host()]
        .into_iter()
        .chain(more)
        .map(str::to_owned)
        .collect()
}

fn params(
    common_name: &str,
    hosts: &[String],
    validity: &Validity,
) -> Result<CertificateParams, Error> {
    let mut params = CertificateParams::new(hosts)?;
    params.distinguished_name = subject(common_name);
    (params.not_before, params.not_after) = (validity.begin, validity.end);
    Ok(params)
}

fn subject(common_name: &str) -> DistinguishedName {
    let mut subject = DistinguishedName::new();
    subject.push(DnType::CommonName, common_name);
    subject
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn no_certificate_outlives_its_authority() {
        let made = OffsetDateTime::UNIX_EPOCH + Duration::days(20_000);
        let authorities = Authorities::new(made).unwrap();
        let after = |days| {
            let validity = authorities.validity(made + Duration::days(days), 100)?;
            Some(((validity.end - made).whole_days(), validity.is_shortened))
        };
        assert_eq!(after(0), Some((100, false)));
        assert_eq!(after(3600), Some((3650, true)));
        assert_eq!(after(3650), None);
    }
}
