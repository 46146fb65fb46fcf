//! The settings of the resolver, from `/etc/resolv.conf`.

use std::io::Read as _;
use std::net::{IpAddr, Ipv4Addr, Ipv6Addr, SocketAddr, SocketAddrV6};
use std::time::Duration;

use rustix::net::netdevice::name_to_index;

/// Bytes of `/etc/resolv.conf` that are read.
const RESOLVER_FILE_BYTES_MAX: u64 = 1024 * 1024;

const PORT: u16 = 53;
const SERVERS_MAX: usize = 3;
const DOTS_MAX: usize = 15;

/// How names are looked up.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Settings {
    /// The name servers, in order of preference.
    pub servers: Vec<SocketAddr>,
    /// Domains that are appended to names.
    pub search: Vec<String>,
    /// A name with at least this many dots is first looked up as it is.
    pub dots_min: usize,
    /// How long to wait for a response.
    pub timeout: Duration,
    /// How often each server is asked.
    pub attempts: u32,
    /// Whether lookups take turns with the servers.
    pub rotates: bool,
    /// Whether servers are only asked over TCP.
    pub only_tcp: bool,
}

/// The settings for a system without `/etc/resolv.conf`.
impl Default for Settings {
    fn default() -> Settings {
        let local = [Ipv4Addr::LOCALHOST.into(), Ipv6Addr::LOCALHOST.into()];
        Settings {
            servers: local.map(|address| SocketAddr::new(address, PORT)).into(),
            search: Vec::new(),
            dots_min: 1,
            timeout: Duration::from_secs(5),
            attempts: 2,
            rotates: false,
            only_tcp: false,
        }
    }
}

impl Settings {
    /// The settings of the system. A missing file means the default.
    #[must_use]
    pub fn of_system() -> Settings {
        let mut text = Vec::new();
        if let Ok(file) = std::fs::File::open("/etc/resolv.conf") {
            // What was read before an error counts.
            let _ = file.take(RESOLVER_FILE_BYTES_MAX).read_to_end(&mut text);
        }
        let system = rustix::system::uname();
        let host = system.nodename().to_string_lossy();
        Settings::parse(&String::from_utf8_lossy(&text), &host)
    }

    /// Parses the file. Unknown lines and options are ignored. Without a search list, the domain of
    /// this machine's name is searched.
    #[must_use]
    pub fn parse(text: &str, host: &str) -> Settings {
        let mut settings = Settings::default();
        let mut servers = Vec::new();
        for line in text.lines().filter(|line| !line.starts_with([';', '#'])) {
            let mut words = line.split_ascii_whitespace();
            match words.next() {
                Some("nameserver") => servers.extend(words.next().and_then(address)),
                Some("domain") => settings.search = words.take(1).map(str::to_owned).collect(),
                Some("search") => settings.search = words.map(str::to_owned).collect(),
                Some("options") => words.for_each(|option| settings.set(option)),
                _ => {}
            }
        }
        servers.truncate(SERVERS_MAX);
        if !servers.is_empty() {
            settings.servers = servers;
        }
        let domain = host.split_once('.').map_or("", |(_, domain)| domain);
        if settings.search.is_empty() {
            settings.search.push(domain.to_owned());
        }
        for domain in &mut settings.search {
            domain.truncate(domain.trim_end_matches('.').len());
        }
        settings.search.retain(|domain| !domain.is_empty());
        settings
    }

    fn set(&mut self, option: &str) {
        let (name, value) = option.split_once(':').unwrap_or((option, ""));
        let number = value.parse::<u32>().unwrap_or(0);
        match name {
            "ndots" => self.dots_min = (number as usize).min(DOTS_MAX),
            "timeout" => self.timeout = Duration::from_secs(number.max(1).into()),
            "attempts" => self.attempts = number.max(1),
            "rotate" => self.rotates = true,
            "use-vc" | "usevc" | "tcp" => self.only_tcp = true,
            _ => {}
        }
    }

    /// The names to look up for a name, in order.
    pub(crate) fn full_names(&self, name: &str) -> Vec<String> {
        if let Some(full) = name.strip_suffix('.') {
            return vec![full.to_owned()];
        }
        let searched = self.search.iter().map(|domain| format!("{name}.{domain}"));
        let mut names: Vec<String> = searched.collect();
        let has_dots = name.matches('.').count() >= self.dots_min;
        let place = if has_dots { 0 } else { names.len() };
        names.insert(place, name.to_owned());
        names
    }
}

/// The address of a name server. A link-local one names its interface.
fn address(text: &str) -> Option<SocketAddr> {
    let Some((address, interface)) = text.split_once('%') else {
        let address: IpAddr = text.parse().ok()?;
        return Some(SocketAddr::new(address, PORT));
    };
    let index = interface.parse().ok().or_else(|| index_of(interface))?;
    Some(SocketAddrV6::new(address.parse().ok()?, PORT, 0, index).into())
}

/// The number of a network interface. The system tells it for any socket.
fn index_of(interface: &str) -> Option<u32> {
    let socket = std::net::UdpSocket::bind((Ipv6Addr::LOCALHOST, 0)).ok()?;
    name_to_index(socket, interface).ok()
}

#[cfg(test)]
mod tests {
    use super::*;

    fn servers(settings: &Settings) -> Vec<String> {
        settings.servers.iter().map(ToString::to_string).collect()
    }

    #[test]
    fn an_empty_file_means_the_local_server() {
        let settings = Settings::parse("", "machine");
        assert_eq!(settings, Settings::default());
        assert_eq!(servers(&settings), ["127.0.0.1:53", "[::1]:53"]);
        assert_eq!(settings.full_names("_s._tcp.a"), ["_s._tcp.a"]);
    }

    #[test]
    fn all_lines_count_that_go_knows() {
        let text = "# nameserver 192.0.2.9\n\
                    nameserver 192.0.2.1\nnameserver name.example\nnameserver fe80::1%7\n\
                    nameserver 192.0.2.2 x\nnameserver 192.0.2.3\n\
                    domain a.example\nsearch b.example. . c.example\nunknown line\n\
                    options ndots:3 timeout:0 attempts:4 rotate use-vc edns0 ndots\n\
                    options ndots:99\n";
        let settings = Settings::parse(text, "machine.d.example");
        assert_eq!(
            servers(&settings),
            ["192.0.2.1:53", "[fe80::1%7]:53", "192.0.2.2:53"]
        );
        assert_eq!(settings.search, ["b.example", "c.example"]);
        assert_eq!((settings.dots_min, settings.attempts), (15, 4));
        assert_eq!(settings.timeout, Duration::from_secs(1));
        assert!(settings.rotates && settings.only_tcp);
    }

    #[test]
    fn the_search_list_comes_first_for_names_with_few_dots() {
        let mut settings = Settings::parse("search b.example", "");
        assert_eq!(settings.full_names("a.x"), ["a.x", "a.x.b.example"]);
        assert_eq!(settings.full_names("a.x."), ["a.x"]);
        settings.dots_min = 2;
        assert_eq!(settings.full_names("a.x"), ["a.x.b.example", "a.x"]);
        let of_host = Settings::parse("", "machine.d.example");
        assert_eq!(of_host.search, ["d.example"]);
    }
}
