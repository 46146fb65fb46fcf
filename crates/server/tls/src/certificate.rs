//! Reads the parts of a certificate that our own rules need, and the serial numbers in a
//! certificate revocation list.
//!
//! Signatures and dates are verified elsewhere.

use std::net::{IpAddr, Ipv4Addr, Ipv6Addr};
use x509_parser::extensions::GeneralName;
use x509_parser::{parse_x509_certificate, parse_x509_crl};

/// The serial number and the names in a certificate.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub(crate) struct Facts {
    /// The serial number, without leading zeros.
    pub(crate) serial: Vec<u8>,
    /// The common name of the subject; the last, if there are several.
    pub(crate) common_name: String,
    /// The DNS names in the alternative names.
    pub(crate) dns_names: Vec<String>,
    /// The IP addresses in the alternative names.
    pub(crate) addresses: Vec<IpAddr>,
}

impl Facts {
    /// Parses a certificate; `None` if it is malformed.
    pub(crate) fn read(der: &[u8]) -> Option<Facts> {
        let (_, certificate) = parse_x509_certificate(der).ok()?;
        let common_name = certificate.subject().iter_common_name().last();
        let common_name = common_name.map_or(&[][..], |name| name.as_slice());
        let mut facts = Facts {
            serial: certificate.serial.to_bytes_be(),
            common_name: String::from_utf8_lossy(common_name).into_owned(),
            ..Facts::default()
        };
        let names = certificate.subject_alternative_name().ok()?;
        for name in names.iter().flat_map(|names| &names.value.general_names) {
            match name {
                GeneralName::DNSName(name) => facts.dns_names.push((*name).to_owned()),
                GeneralName::IPAddress(bytes) => facts.addresses.push(address(bytes)?),
                // Without this name, the certificate might seem to be valid for any place.
                GeneralName::Invalid(..) => return None,
                _ => {}
            }
        }
        Some(facts)
    }

    /// Whether it has any DNS name or IP address.
    pub(crate) fn names_a_place(&self) -> bool {
        !self.dns_names.is_empty() || !self.addresses.is_empty()
    }
}

fn address(bytes: &[u8]) -> Option<IpAddr> {
    if let Ok(bytes) = <[u8; 4]>::try_from(bytes) {
        return Some(Ipv4Addr::from(bytes).into());
    }
    let bytes = <[u8; 16]>::try_from(bytes).ok()?;
    Some(Ipv6Addr::from(bytes).into())
}

/// The serial numbers in a certificate revocation list, without leading zeros; `None` if it is
/// malformed.
pub(crate) fn revoked_serials(der: &[u8]) -> Option<Vec<Vec<u8>>> {
    let (_, list) = parse_x509_crl(der).ok()?;
    let revoked = list.iter_revoked_certificates();
    Some(revoked.map(|one| one.serial().to_bytes_be()).collect())
}

#[cfg(test)]
mod tests {
    use super::*;
    use rcgen::{
        CertificateParams, CertificateRevocationListParams, DnType, IsCa, Issuer, KeyIdMethod,
        KeyPair, RevokedCertParams, SerialNumber, date_time_ymd,
    };

    fn certificate(names: &[&str], common_name: Option<&str>) -> Vec<u8> {
        let names: Vec<String> = names.iter().map(|&name| name.to_owned()).collect();
        let mut params = CertificateParams::new(names).unwrap();
        params.distinguished_name = rcgen::DistinguishedName::new();
        params
            .distinguished_name
            .push(DnType::OrganizationName, "etcd");
        if let Some(name) = common_name {
            params.distinguished_name.push(DnType::CommonName, name);
        }
        params.serial_number = Some(SerialNumber::from_slice(&[0x91, 2, 3]));
        let key = KeyPair::generate().unwrap();
        params.self_signed(&key).unwrap().der().to_vec()
    }

    #[test]
    fn names_and_serial_number_are_read() {
        let der = certificate(&["a.example", "127.0.0.1", "::1"], Some("m1"));
        let facts = Facts::read(&der).unwrap();
        assert_eq!(facts.common_name, "m1");
        assert_eq!(facts.dns_names, ["a.example"]);
        assert_eq!(
            facts.addresses,
            [IpAddr::from([127, 0, 0, 1]), Ipv6Addr::LOCALHOST.into()]
        );
        assert_eq!(facts.serial, [0x91, 2, 3]);
        assert!(facts.names_a_place());
    }

    #[test]
    fn a_certificate_without_names_has_none() {
        let facts = Facts::read(&certificate(&[], None)).unwrap();
        assert_eq!(facts.common_name, "");
        assert!(!facts.names_a_place());
    }

    #[test]
    fn a_name_that_cannot_be_read_does_not_count_as_no_name() {
        let mut der = certificate(&["a.example"], None);
        let name = der.windows(9).position(|bytes| bytes == b"a.example");
        der[name.unwrap()] = 0xff;
        assert_eq!(Facts::read(&der), None);
    }

    #[test]
    fn every_cut_or_changed_certificate_is_read_or_rejected() {
        let der = certificate(&["a.example"], Some("m1"));
        for len in 0..der.len() {
            assert_eq!(Facts::read(&der[..len]), None, "cut at {len}");
        }
        let mut read = 0;
        for at in 0..der.len() {
            for bit in 0..8 {
                let mut changed = der.clone();
                changed[at] ^= 1 << bit;
                read += usize::from(Facts::read(&changed).is_some());
            }
        }
        assert!(read > 0, "most bits are in keys and signatures");
    }

    #[test]
    fn revoked_serial_numbers_are_read() {
        let mut params = CertificateParams::new(Vec::new()).unwrap();
        params.is_ca = IsCa::Ca(rcgen::BasicConstraints::Unconstrained);
        params.key_usages = vec![rcgen::KeyUsagePurpose::CrlSign];
        let issuer = Issuer::new(params, KeyPair::generate().unwrap());
        let revoked = |serial: &[u8]| RevokedCertParams {
            serial_number: SerialNumber::from_slice(serial),
            revocation_time: date_time_ymd(2024, 1, 1),
            reason_code: None,
            invalidity_date: None,
        };
        let list = |revoked_certs| {
            CertificateRevocationListParams {
                this_update: date_time_ymd(2024, 1, 1),
                next_update: date_time_ymd(2034, 1, 1),
                crl_number: SerialNumber::from(1_u64),
                issuing_distribution_point: None,
                revoked_certs,
                key_identifier_method: KeyIdMethod::Sha256,
            }
            .signed_by(&issuer)
            .unwrap()
            .der()
            .to_vec()
        };
        let der = list(vec![revoked(&[5]), revoked(&[0x91, 2])]);
        assert_eq!(revoked_serials(&der), Some(vec![vec![5], vec![0x91, 2]]));
        assert_eq!(revoked_serials(&list(Vec::new())), Some(Vec::new()));
        for len in 0..der.len() {
            assert_eq!(revoked_serials(&der[..len]), None, "cut at {len}");
        }
        assert_eq!(revoked_serials(b"-----BEGIN X509 CRL-----"), None);
    }
}
