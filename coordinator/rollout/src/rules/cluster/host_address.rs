//! Compares the hosts of two addresses. `apply` can't resolve a name, so a name equals only itself.

use std::net::IpAddr;

/// The host in a `host:port`.
#[derive(Debug, Clone, Copy)]
pub(crate) enum Host<'a> {
    Ip(IpAddr),
    /// Empty if the address is not known.
    Name(&'a str),
}

impl<'a> Host<'a> {
    pub fn of(address: &'a str) -> Self {
        let host = address.rsplit_once(':').map_or("", |(host, _)| host);
        let ip = host.trim_matches(['[', ']']).parse::<IpAddr>();
        ip.map_or(Self::Name(host.trim_end_matches('.')), |ip| Self::Ip(ip.to_canonical()))
    }

    pub fn is_loopback(self) -> bool {
        match self {
            Self::Ip(ip) => ip.is_loopback(),
            Self::Name(name) => name.rsplit('.').next().is_some_and(|last| last.eq_ignore_ascii_case("localhost")),
        }
    }

    pub fn is_same_as(self, other: Host<'_>) -> bool {
        match (self, other) {
            (Self::Ip(one), Host::Ip(other)) => one == other,
            (Self::Name(one), Host::Name(other)) => one.eq_ignore_ascii_case(other),
            (Self::Ip(_), Host::Name(_)) | (Self::Name(_), Host::Ip(_)) => false,
        }
    }

    pub fn is_other_ip_than(self, other: Self) -> bool {
        matches!((self, other), (Self::Ip(one), Self::Ip(other)) if one != other)
    }

    /// Whether peers at these hosts run on different machines. Only its own machine reaches a peer on loopback.
    pub fn is_apart_from(self, other: Self) -> bool {
        let names_a_machine = |host: Self| !host.is_loopback() && !matches!(host, Self::Name(""));
        names_a_machine(self) && names_a_machine(other) && !self.is_same_as(other)
    }
}
