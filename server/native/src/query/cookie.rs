//! Interoperable DNS server cookies (RFC 7873, RFC 9018). Mirrors `server/protocol/cookie.py`.
#![forbid(unsafe_code)]

use std::net::IpAddr;

use siphasher::sip::SipHasher24;

pub const SECRET_LEN: usize = 16;
pub const CLIENT_COOKIE_LEN: usize = 8;
/// Length of a client cookie plus a version 1 server cookie.
pub const COOKIE_LEN: usize = 24;

const VERSION: u8 = 1;
const MAX_AGE_S: u32 = 3600;
const MAX_CLOCK_SKEW_S: u32 = 300;
const RENEW_AFTER_S: u32 = 1800;

/// The source address and Unix arrival time of a query.
#[derive(Clone, Copy)]
pub struct Client {
    pub address: IpAddr,
    pub now_s: u32,
}

/// Cookie secrets. The first signs new cookies; all are accepted for verification.
#[derive(Clone, Default)]
pub struct Cookies {
    pub secrets: Vec<[u8; SECRET_LEN]>,
}

impl Cookies {
    /// Returns the cookie for the response, reusing the query's server cookie if it is valid and recent.
    ///
    /// Returns `None` if the option is malformed or no secret is configured.
    pub fn response_cookie(&self, cookie: &[u8], client: Client) -> Option<[u8; COOKIE_LEN]> {
        let secret = self.secrets.first()?;
        if cookie.len() != CLIENT_COOKIE_LEN && !(16..=40).contains(&cookie.len()) {
            return None;
        }
        if let Ok(full) = <&[u8; COOKIE_LEN]>::try_from(cookie)
            && client.now_s.wrapping_sub(timestamp(full)) <= RENEW_AFTER_S
            && hash_matches(secret, full, client)
        {
            return Some(*full);
        }
        let mut fresh = [0; COOKIE_LEN];
        fresh[..CLIENT_COOKIE_LEN].copy_from_slice(&cookie[..CLIENT_COOKIE_LEN]);
        fresh[CLIENT_COOKIE_LEN] = VERSION;
        fresh[12..16].copy_from_slice(&client.now_s.to_be_bytes());
        let hash = hash(secret, &fresh, client);
        fresh[16..].copy_from_slice(&hash);
        Some(fresh)
    }

    /// Returns whether the server cookie was issued to this client and has not expired.
    pub fn verify(&self, cookie: &[u8], client: Client) -> bool {
        let Ok(full) = <&[u8; COOKIE_LEN]>::try_from(cookie) else { return false };
        let age_s = client.now_s.wrapping_sub(timestamp(full)).wrapping_add(MAX_CLOCK_SKEW_S);
        full[CLIENT_COOKIE_LEN] == VERSION
            && age_s <= MAX_AGE_S + MAX_CLOCK_SKEW_S
            && self.secrets.iter().any(|secret| hash_matches(secret, full, client))
    }
}

fn timestamp(cookie: &[u8; COOKIE_LEN]) -> u32 {
    u32::from_be_bytes([cookie[12], cookie[13], cookie[14], cookie[15]])
}

/// Checks the cookie's hash in constant time.
fn hash_matches(secret: &[u8; SECRET_LEN], cookie: &[u8; COOKIE_LEN], client: Client) -> bool {
    let expected = hash(secret, cookie, client);
    expected.iter().zip(&cookie[16..]).fold(0, |diff, (a, b)| diff | (a ^ b)) == 0
}

/// Hashes the first 16 bytes of the cookie together with the client address.
fn hash(secret: &[u8; SECRET_LEN], cookie: &[u8; COOKIE_LEN], client: Client) -> [u8; 8] {
    let mut message = [0; 32];
    message[..16].copy_from_slice(&cookie[..16]);
    let length = match client.address {
        IpAddr::V4(address) => {
            message[16..20].copy_from_slice(&address.octets());
            20
        }
        IpAddr::V6(address) => {
            message[16..].copy_from_slice(&address.octets());
            32
        }
    };
    SipHasher24::new_with_key(secret).hash(&message[..length]).to_le_bytes()
}

#[cfg(test)]
mod tests {
    use super::{Client, Cookies};

    #[test]
    fn cookie_matches_first_rfc_9018_example() {
        let secret = 0xe5e9_73e5_a6b2_a43f_48e7_dc84_9e37_bfcf_u128.to_be_bytes();
        let cookies = Cookies { secrets: vec![secret] };
        let client = Client { address: "198.51.100.100".parse().unwrap(), now_s: 1_559_731_985 };
        let client_cookie = 0x2464_c4ab_cf10_c957_u64.to_be_bytes();
        let fresh = cookies.response_cookie(&client_cookie, client).unwrap();
        assert_eq!(fresh[8..], 0x0100_0000_5cf7_9f11_1f81_30c3_eee2_9480_u128.to_be_bytes());
        assert!(cookies.verify(&fresh, client));
        assert!(!cookies.verify(&fresh, Client { now_s: client.now_s + 4000, ..client }));
        assert_eq!(cookies.response_cookie(&fresh, Client { now_s: client.now_s + 60, ..client }), Some(fresh));
    }
}
