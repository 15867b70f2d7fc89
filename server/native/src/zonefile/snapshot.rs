//! Parsing of the JSON lines of a HostedZone snapshot, by way of the zone file syntax. Python parses uncommon lines.

use serde_json::Value;

use crate::zonefile::lexer::{MAX_TTL_S, put_name, split_entry};
use crate::zonefile::rdata::{Field, Layout};

/// A record set with its owner and RDATA in wire format.
pub struct RRset {
    pub owner: Vec<u8>,
    pub rdtype: u16,
    pub ttl_s: u32,
    pub rdatas: Vec<Vec<u8>>,
}

/// Parses a record set. Returns `None` if it is invalid or uncommon.
pub fn read_line(line: &[u8], origin: &[u8]) -> Option<RRset> {
    let set: Value = serde_json::from_slice(line).ok()?;
    let kind = set["type"].as_str()?;
    let layout = Layout::named(kind.as_bytes()).filter(|layout| layout.mnemonic == kind)?;
    let ttl_s = u32::try_from(set["ttl"].as_u64()?).ok().filter(|seconds| *seconds <= MAX_TTL_S)?;
    let mut owner = Vec::new();
    put_name(if set["name"] == "@" { "@" } else { plain_word(&set["name"])? }.as_bytes(), Some(origin), &mut owner)?;

    let body = &set[kind.to_ascii_lowercase()];
    let single = |value: &Value| parse_text(layout, &format_field(layout.fields[0], value)?);
    let records = |keys: &[&str]| {
        map_list(&body["records"], |record| {
            let fields = keys.iter().zip(layout.fields).map(|(key, field)| format_field(*field, &record[key]));
            parse_text(layout, &fields.collect::<Option<Vec<_>>>()?.join(" "))
        })
    };
    let rdatas = match kind {
        "A" | "AAAA" => map_list(&body["addresses"], single),
        "NS" => map_list(&body["nameServers"], single),
        "CNAME" => Some(vec![single(&body["target"])?]),
        "SOA" | "RRSIG" | "NSEC" | "NSEC3" | "NSEC3PARAM" => None,
        _ if body.is_null() => map_list(&set["rdata"], |text| parse_text(layout, text.as_str()?)),
        "TXT" => map_list(&body["values"], |text| split_text(text.as_str()?)),
        "MX" => records(&["preference", "exchange"]),
        "CAA" => records(&["flags", "tag", "value"]),
        "SRV" => records(&["priority", "weight", "port", "target"]),
        "PTR" => records(&["target"]),
        "HTTPS" | "SVCB" => records(&["priority", "target", "params"]),
        "DS" => records(&["keyTag", "algorithm", "digestType", "digest"]),
        "TLSA" => records(&["usage", "selector", "matchingType", "certificate"]),
        "SSHFP" => records(&["algorithm", "fingerprintType", "fingerprint"]),
        "NAPTR" => records(&["order", "preference", "flags", "service", "regexp", "replacement"]),
        _ => None,
    }?;
    let has_one_body = set.as_object()?.len() == 4; // Besides the name, the type and the TTL.
    has_one_body.then_some(RRset { owner, rdtype: layout.rdtype, ttl_s, rdatas })
}

fn map_list(list: &Value, parse: impl Fn(&Value) -> Option<Vec<u8>>) -> Option<Vec<Vec<u8>>> {
    list.as_array().filter(|items| !items.is_empty())?.iter().map(parse).collect()
}

/// Returns a lowercase name or address that needs no escaping and has no trailing dot.
fn plain_word(value: &Value) -> Option<&str> {
    let is_plain = |byte| matches!(byte, b'a'..=b'z' | b'0'..=b'9' | b'-' | b'_' | b'.' | b':' | b'/' | b'*');
    value.as_str().filter(|text| !text.is_empty() && !text.ends_with('.') && text.bytes().all(is_plain))
}

fn format_field(field: Field, value: &Value) -> Option<String> {
    let text = if matches!(field, Field::Text | Field::Params) && value.is_null() { Some("") } else { value.as_str() };
    Some(match field {
        Field::U8 | Field::U16 => value.as_u64()?.to_string(),
        Field::Ipv4 | Field::Ipv6 => plain_word(value)?.to_owned(),
        Field::Name if value != "." => format!("{}.", plain_word(value)?),
        Field::Text | Field::Octets => format!("\"{}\"", text?.replace('\\', "\\\\").replace('"', "\\\"")),
        _ => text?.to_owned(),
    })
}

fn parse_text(layout: &Layout, text: &str) -> Option<Vec<u8>> {
    let line = [text, "\n"].concat();
    let (mut tokens, mut rdata) = (Vec::new(), Vec::new());
    split_entry(line.as_bytes(), &mut tokens)?;
    // Only spaces are allowed between tokens, which excludes comments and further lines.
    let size = |bytes: &[u8]| bytes.iter().filter(|byte| **byte != b' ').count();
    (text.is_ascii() && size(text.as_bytes()) == tokens.iter().copied().map(size).sum::<usize>()).then_some(())?;
    layout.parse(&tokens, None, &mut rdata).map(|()| rdata)
}

/// Splits text into character strings of at most 255 bytes.
fn split_text(text: &str) -> Option<Vec<u8>> {
    let strings = text.as_bytes().chunks(255).map(|chunk| [&[chunk.len() as u8], chunk].concat());
    Some(strings.collect::<Vec<_>>().concat()).filter(|rdata| (1..=usize::from(u16::MAX)).contains(&rdata.len()))
}
