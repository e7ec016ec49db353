//! Decides which addresses belong to the public internet, and which to a cloud's metadata service.

use std::net::{IpAddr, Ipv4Addr, Ipv6Addr};

/// The first address of a network, and the number of bits in its prefix.
type Network4 = (Ipv4Addr, u32);
type Network6 = (Ipv6Addr, u32);

const fn v4(a: u8, b: u8, c: u8, d: u8, bits: u32) -> Network4 {
    (Ipv4Addr::new(a, b, c, d), bits)
}

const fn v6(a: u16, b: u16, c: u16, bits: u32) -> Network6 {
    (Ipv6Addr::new(a, b, c, 0, 0, 0, 0, 0), bits)
}

/// IPv4 networks without public servers.
const NON_PUBLIC_V4: [Network4; 17] = [
    v4(0, 0, 0, 0, 8),          // this network, unspecified
    v4(10, 0, 0, 0, 8),         // private
    v4(100, 64, 0, 0, 10),      // carrier-grade NAT; Alibaba Cloud's metadata service
    v4(127, 0, 0, 0, 8),        // loopback
    v4(168, 63, 129, 16, 32),   // Azure's internal platform service
    v4(169, 254, 0, 0, 16),     // link-local; the metadata service of most clouds
    v4(172, 16, 0, 0, 12),      // private
    v4(192, 0, 0, 0, 24),       // protocol assignments; Oracle Cloud's metadata service
    v4(192, 0, 2, 0, 24),       // documentation
    v4(192, 88, 99, 0, 24),     // 6to4 relays
    v4(192, 168, 0, 0, 16),     // private
    v4(198, 18, 0, 0, 15),      // benchmarks
    v4(198, 51, 100, 0, 24),    // documentation
    v4(203, 0, 113, 0, 24),     // documentation
    v4(224, 0, 0, 0, 4),        // multicast
    v4(240, 0, 0, 0, 4),        // reserved
    v4(255, 255, 255, 255, 32), // broadcast
];

/// The globally routed unicast addresses of IPv6.
const GLOBAL_UNICAST: Network6 = v6(0x2000, 0, 0, 3);

/// IPv6 networks without public servers.
const NON_PUBLIC_V6: [Network6; 4] = [
    v6(0x2001, 0, 0, 23),     // protocol assignments: Teredo, ORCHID, benchmarks
    v6(0x2001, 0xdb8, 0, 32), // documentation
    v6(0x3fff, 0, 0, 20),     // documentation
    v6(0x5f00, 0, 0, 16),     // segment identifiers
];

// The addresses of these three IPv6 networks contain an IPv4 address. 6to4 has it right after the
// prefix, and the other two at the end.
const MAPPED: Network6 = (Ipv6Addr::new(0, 0, 0, 0, 0, 0xffff, 0, 0), 96);
const SIX_TO_FOUR: Network6 = v6(0x2002, 0, 0, 16);
const NAT64: Network6 = v6(0x64, 0xff9b, 0, 96);

/// Networks in which a cloud tells a machine its credentials or its startup data.
const METADATA_V4: [Network4; 4] = [
    v4(169, 254, 0, 0, 16),     // most clouds, also for containers
    v4(100, 100, 100, 200, 32), // Alibaba Cloud
    v4(168, 63, 129, 16, 32),   // Azure
    v4(192, 0, 0, 192, 32),     // Oracle Cloud
];
const METADATA_V6: [Network6; 4] = [
    v6(0xfd00, 0xec2, 0, 64),       // AWS, also for containers
    v6(0xfd20, 0xce, 0, 64),        // Google Cloud
    v6(0xfd00, 0x42, 0, 64),        // Scaleway
    v6(0xfd00, 0xa9fe, 0xa9fe, 64), // Linode
];
const METADATA_NAMES: [&str; 2] = ["metadata.google.internal", "metadata.goog"];

/// AWS gives ordinary services these link-local addresses, so they don't count as metadata
/// addresses.
const VPC_LATTICE: Network4 = v4(169, 254, 171, 0, 24);
/// The metadata address of most clouds. An IPv6 address that ends with these 32 bits counts as a
/// metadata address too. Oracle Cloud and OpenStack use such addresses, and a NAT64 gateway may
/// translate one to this IPv4 address.
const USUAL_METADATA: Ipv4Addr = Ipv4Addr::new(169, 254, 169, 254);

/// Rarer IPv6 networks whose addresses end with an IPv4 address: IPv4-compatible, IPv4-translated,
/// and NAT64 for local use.
const OTHER_EMBEDDINGS: [Network6; 3] =
    [v6(0, 0, 0, 96), (Ipv6Addr::new(0, 0, 0, 0, 0xffff, 0, 0, 0), 96), v6(0x64, 0xff9b, 1, 48)];

/// Whether a cloud's metadata service may answer at this address, in any of its notations.
#[must_use]
pub fn is_metadata(address: IpAddr) -> bool {
    match address {
        IpAddr::V4(address) => is_metadata_v4(address),
        IpAddr::V6(address) => is_metadata_v6(address),
    }
}

/// Whether this name or address is that of a metadata service, without resolving it.
#[must_use]
pub fn is_metadata_host(host: &str) -> bool {
    METADATA_NAMES.contains(&host.trim_end_matches('.')) || host.parse().is_ok_and(is_metadata)
}

fn is_metadata_v4(address: Ipv4Addr) -> bool {
    METADATA_V4.iter().any(|network| is_in_v4(address, *network)) && !is_in_v4(address, VPC_LATTICE)
}

fn is_metadata_v6(address: Ipv6Addr) -> bool {
    let [_, a, b, _, _, _, c, d] = address.segments();
    let is_in = |network: &Network6| is_in_v6(address, *network);
    if [MAPPED, NAT64].iter().chain(&OTHER_EMBEDDINGS).any(is_in) {
        return is_metadata_v4(embedded_v4(c, d));
    }
    if is_in(&SIX_TO_FOUR) {
        return is_metadata_v4(embedded_v4(a, b));
    }
    METADATA_V6.iter().any(is_in) || embedded_v4(c, d) == USUAL_METADATA
}

/// Whether an address belongs to the public internet. If an IPv6 address represents an IPv4
/// address, the answer is that for the IPv4 address.
#[must_use]
pub fn is_public(address: IpAddr) -> bool {
    match address {
        IpAddr::V4(address) => is_public_v4(address),
        IpAddr::V6(address) => is_public_v6(address),
    }
}

fn is_public_v4(address: Ipv4Addr) -> bool {
    !NON_PUBLIC_V4.iter().any(|network| is_in_v4(address, *network))
}

fn is_public_v6(address: Ipv6Addr) -> bool {
    let [_, a, b, _, _, _, c, d] = address.segments();
    if is_in_v6(address, MAPPED) || is_in_v6(address, NAT64) {
        return is_public_v4(embedded_v4(c, d));
    }
    if is_in_v6(address, SIX_TO_FOUR) {
        return is_public_v4(embedded_v4(a, b));
    }
    is_in_v6(address, GLOBAL_UNICAST)
        && !NON_PUBLIC_V6.iter().any(|network| is_in_v6(address, *network))
}

fn embedded_v4(high: u16, low: u16) -> Ipv4Addr {
    Ipv4Addr::from_bits(u32::from(high) << 16 | u32::from(low))
}

fn is_in_v4(address: Ipv4Addr, (network, bits): Network4) -> bool {
    let mask = u32::MAX.checked_shl(32 - bits).unwrap_or(0);
    (address.to_bits() ^ network.to_bits()) & mask == 0
}

fn is_in_v6(address: Ipv6Addr, (network, bits): Network6) -> bool {
    let mask = u128::MAX.checked_shl(128 - bits).unwrap_or(0);
    (address.to_bits() ^ network.to_bits()) & mask == 0
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn metadata_addresses_are_recognized_in_every_notation() {
        let metadata = "169.254.169.254 169.254.170.2 169.254.170.23 169.254.0.23 100.100.100.200 \
            168.63.129.16 192.0.0.192 fd00:ec2::254 fd00:ec2::23 fd20:ce::254 fd00:c1::a9fe:a9fe \
            ::ffff:169.254.170.2 ::169.254.170.2 ::ffff:0:169.254.170.2 64:ff9b::a9fe:aa02 \
            64:ff9b:1::6464:64c8 2002:a9fe:a9fe:: 2600:1f18::a9fe:a9fe";
        for text in metadata.split(' ') {
            assert!(is_metadata(text.parse().unwrap()), "{text}");
        }

        let others = "1.1.1.1 10.0.0.1 127.0.0.1 100.100.100.201 169.254.171.1 fd00:ec2:80::1 ::1 \
            ::ffff:10.0.0.1 64:ff9b::101:101 fd12::1";
        for text in others.split(' ') {
            assert!(!is_metadata(text.parse().unwrap()), "{text}");
        }
    }

    #[test]
    fn only_addresses_of_the_public_internet_are_public() {
        for (text, public) in [
            ("1.1.1.1", true),
            ("8.8.8.8", true),
            ("172.15.255.255", true),
            ("172.32.0.0", true),
            ("100.63.255.255", true),
            ("100.128.0.0", true),
            ("223.255.255.255", true),
            ("0.0.0.0", false),
            ("0.1.2.3", false),
            ("10.0.0.1", false),
            ("100.64.0.1", false),
            ("100.100.100.200", false),
            ("127.0.0.1", false),
            ("127.255.255.254", false),
            ("168.63.129.16", false),
            ("168.63.129.17", true),
            ("169.254.169.254", false),
            ("172.16.0.1", false),
            ("172.31.255.255", false),
            ("192.0.0.192", false),
            ("192.0.2.1", false),
            ("192.88.99.1", false),
            ("192.168.1.1", false),
            ("198.18.0.1", false),
            ("198.19.255.255", false),
            ("198.51.100.7", false),
            ("203.0.113.7", false),
            ("224.0.0.1", false),
            ("239.255.255.250", false),
            ("240.0.0.1", false),
            ("255.255.255.255", false),
            ("2606:4700::1111", true),
            ("2001:4860:4860::8888", true),
            ("2a00:1450::1", true),
            ("::", false),
            ("::1", false),
            // IPv6 addresses that represent an IPv4 address.
            ("::ffff:127.0.0.1", false),
            ("::ffff:10.0.0.1", false),
            ("::ffff:169.254.169.254", false),
            ("::ffff:1.1.1.1", true),
            ("::ffff:0:127.0.0.1", false),
            ("::127.0.0.1", false),
            ("::1.1.1.1", false),
            ("64:ff9b::7f00:1", false),
            ("64:ff9b::a9fe:a9fe", false),
            ("64:ff9b::101:101", true),
            ("64:ff9b:1::101:101", false),
            ("2002:7f00:1::", false),
            ("2002:c0a8:101::1", false),
            ("2002:101:101::1", true),
            ("2001::1", false),
            ("2001:0:4136:e378:8000:63bf:3fff:fdd2", false),
            ("2001:2::1", false),
            ("2001:20::1", false),
            ("2001:db8::1", false),
            ("3fff::1", false),
            ("5f00::1", false),
            ("100::1", false),
            ("fc00::1", false),
            ("fd00:ec2::254", false),
            ("fe80::1", false),
            ("fec0::1", false),
            ("ff02::1", false),
        ] {
            assert_eq!(is_public(text.parse().unwrap()), public, "{text}");
        }
    }
}
