//! Where a member is reached: a host, the port for clients, and the next port for peers.

use serde::{Deserialize, Serialize};
use std::net::{IpAddr, Ipv6Addr};

const CLIENT_PORT: u16 = 2379;

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(try_from = "String", into = "String")]
pub(crate) struct Address {
    /// An IP address in its shortest form, or a DNS name in lower case.
    host: String,
    /// Below 65535.
    port: u16,
}

impl Address {
    /// Parses `HOST` or `HOST:PORT`. An IPv6 address needs brackets only before a port.
    pub(crate) fn parse(text: &str) -> Result<Address, String> {
        if text.contains('/') {
            return Err(format!(
                "{text:?} is not HOST or HOST:PORT: leave out scheme and path"
            ));
        }
        let is_host_alone = text.ends_with(']') || text.parse::<Ipv6Addr>().is_ok();
        let (host, port) = match text.rsplit_once(':').filter(|_| !is_host_alone) {
            Some((host, port)) => (host, parse_port(port)?),
            None => (text, CLIENT_PORT),
        };
        let host = parse_host(host)?;
        Ok(Address { host, port })
    }

    pub(crate) fn host(&self) -> &str {
        &self.host
    }

    pub(crate) fn client_url(&self) -> String {
        format!("https://{}", joined(&self.host, self.port))
    }

    pub(crate) fn peer_url(&self) -> String {
        format!("https://{}", joined(&self.host, self.port + 1))
    }

    /// The address to listen on. A listener takes no DNS name, so that means all addresses.
    pub(crate) fn listened(&self) -> Address {
        let host = match self.is_loopback() || self.host.parse::<IpAddr>().is_ok() {
            true => self.host.clone(),
            false => "0.0.0.0".to_owned(),
        };
        Address { host, ..*self }
    }

    pub(crate) fn is_loopback(&self) -> bool {
        self.host == "localhost" || self.host.parse().is_ok_and(|ip: IpAddr| ip.is_loopback())
    }

    /// Whether two members would need the same port of one host.
    pub(crate) fn collides_with(&self, other: &Address) -> bool {
        let is_alias =
            |name: &str, ip: &str| name == "localhost" && ["127.0.0.1", "::1"].contains(&ip);
        let (one, two) = (self.host(), other.host());
        (one == two || is_alias(one, two) || is_alias(two, one))
            && self.port.abs_diff(other.port) < 2
    }
}

impl TryFrom<String> for Address {
    type Error = String;

    fn try_from(text: String) -> Result<Address, String> {
        Address::parse(&text)
    }
}

impl From<Address> for String {
    fn from(address: Address) -> String {
        joined(&address.host, address.port)
    }
}

fn joined(host: &str, port: u16) -> String {
    match host.contains(':') {
        true => format!("[{host}]:{port}"),
        false => format!("{host}:{port}"),
    }
}

fn parse_port(text: &str) -> Result<u16, String> {
    let port = text
        .parse()
        .ok()
        .filter(|port| (1..u16::MAX).contains(port));
    port.ok_or_else(|| format!("{text:?} is not a port from 1 to 65534 (peers use the next one)"))
}

fn parse_host(text: &str) -> Result<String, String> {
    let bare = text
        .strip_prefix('[')
        .and_then(|rest| rest.strip_suffix(']'));
    if let Ok(ip) = bare.unwrap_or(text).parse::<IpAddr>() {
        return match ip.is_unspecified() {
            true => Err(format!(
                "{ip} cannot be reached: give the machine's own address"
            )),
            false => Ok(ip.to_canonical().to_string()),
        };
    }
    let name = text.strip_suffix('.').unwrap_or(text).to_ascii_lowercase();
    let is_label = |label: &str| {
        let is_letter = |byte: u8| byte.is_ascii_alphanumeric() || b"-_".contains(&byte);
        let has_outer_dash = label.starts_with('-') || label.ends_with('-');
        (1..=63).contains(&label.len()) && label.bytes().all(is_letter) && !has_outer_dash
    };
    // A name that ends in a number is a mistyped address.
    let is_number = |label: &str| label.bytes().all(|byte| byte.is_ascii_digit());
    let is_name = name.split('.').all(is_label) && !name.rsplit('.').take(1).all(is_number);
    match is_name && name.len() <= 253 {
        true => Ok(name),
        false => Err(format!("{text:?} is neither an IP address nor a DNS name")),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn each_form_of_host_gives_its_urls() {
        for (text, peer, listened) in [
            ("10.0.0.1", "10.0.0.1:2380", "10.0.0.1:2379"),
            ("localhost:3000", "localhost:3001", "localhost:3000"),
            ("Db-1.Example.", "db-1.example:2380", "0.0.0.0:2379"),
            ("fd00:0::1", "[fd00::1]:2380", "[fd00::1]:2379"),
            ("[::1]", "[::1]:2380", "[::1]:2379"),
            ("[::1]:65534", "[::1]:65535", "[::1]:65534"),
        ] {
            let address = Address::parse(text).unwrap();
            assert_eq!(address.peer_url(), format!("https://{peer}"));
            assert_eq!(String::from(address.listened()), listened);
            assert_eq!(String::from(address.clone()).try_into(), Ok(address));
        }
    }

    #[test]
    fn mistyped_hosts_are_rejected_with_the_cause() {
        for (text, cause) in [
            ("", "neither"),
            ("10.0.0.256", "neither"),
            ("10.0.1", "neither"),
            ("a..b", "neither"),
            ("a b", "neither"),
            ("fe80::1%eth0", "not a port"),
            ("0.0.0.0", "cannot be reached"),
            ("https://a:2379", "leave out scheme"),
            ("a:", "not a port"),
            ("a:0", "not a port"),
            ("a:65535", "not a port"),
        ] {
            let error = Address::parse(text).unwrap_err();
            assert!(error.contains(cause), "{text}: {error}");
        }
    }
}
