"""Tests for TSIG (RFC 8945), cross-checked with dnspython."""

import time

import dns.message
import dns.name
import dns.rcode
import dns.rdatatype
import dns.tsig
import pytest
from hypothesis import given
from hypothesis import strategies as st

from lib.zonemodel.protocol.message_reader import read_message
from lib.zonemodel.protocol.tsig import SignatureError, TsigAlgorithm, TsigKey, TsigVerifier, sign_request
from server.protocol.keyring import parse_key_name
from server.protocol.wire import read_meta_records, read_question
from server.transfer.handler import SignedPacket, StreamSigner, VerifiedRequest, verify_request

SECRET = bytes(range(32))
NAME = "transfer.test"


def key(algorithm: TsigAlgorithm = TsigAlgorithm.HMAC_SHA256, secret: bytes = SECRET) -> TsigKey:
    return TsigKey(parse_key_name(NAME), algorithm, secret)


def dnspython_key(algorithm: TsigAlgorithm = TsigAlgorithm.HMAC_SHA256, secret: bytes = SECRET) -> dns.tsig.Key:
    return dns.tsig.Key(NAME, secret, f"hmac-{algorithm.hash_name}")


def signed_query(signing_key: dns.tsig.Key, **options: object) -> tuple[bytes, bytes]:
    """Sign a query with dnspython and return it with its MAC."""
    query = dns.message.make_query("shop.example.", "SOA", flags=0)
    query.use_tsig(signing_key, **options)  # type: ignore[arg-type]  # Arbitrary options.
    packet, mac = query.to_wire(), query.mac
    assert mac is not None
    return packet, mac


def verify_packet(packet: bytes, ours: TsigKey, now_s: float | None = None) -> VerifiedRequest | bytes:
    question = read_question(packet)
    tsig_at = read_meta_records(packet, question.end).tsig_offset
    assert tsig_at is not None
    received = SignedPacket(packet, question.end, tsig_at)
    return verify_request(received, {ours.name: ours}, time.time() if now_s is None else now_s)


def reply_to(packet: bytes) -> bytes:
    return packet[:2] + b"\x84\x00" + packet[4:6] + bytes(6) + packet[12 : read_question(packet).end]


@pytest.mark.parametrize("algorithm", TsigAlgorithm)
def test_server_side_tsig_interoperates_with_dnspython(algorithm: TsigAlgorithm) -> None:
    packet, mac = signed_query(dnspython_key(algorithm))
    signed = verify_packet(packet, key(algorithm))
    assert isinstance(signed, VerifiedRequest)
    assert dns.message.from_wire(signed.unsigned).question[0].name == dns.name.from_text("shop.example.")
    reply = signed.sign(reply_to(signed.unsigned), read_question(packet).end, 512, time.time())
    parsed = dns.message.from_wire(reply, keyring=dnspython_key(algorithm), request_mac=mac)
    assert parsed.had_tsig
    assert parsed.tsig_error == 0


@pytest.mark.parametrize("algorithm", TsigAlgorithm)
def test_dnspython_verifies_signed_stream(algorithm: TsigAlgorithm) -> None:
    packet, mac = signed_query(dnspython_key(algorithm))
    signed = verify_packet(packet, key(algorithm))
    assert isinstance(signed, VerifiedRequest)
    stream, context = StreamSigner(signed), None
    for number in range(5):
        message = reply_to(packet)
        if number == 2:
            message = message[:6] + b"\0\1" + message[8:] + b"\xc0\x0c\0\x10\0\1\0\0\0\0" + (65460).to_bytes(2, "big")
            message += (b"\xff" + bytes(255)) * 255 + b"\xb3" + bytes(179)
            assert len(message) > 65460
        octets = stream.sign(message, time.time())
        parsed = dns.message.from_wire(
            octets, keyring=dnspython_key(algorithm), request_mac=mac, multi=True, tsig_ctx=context
        )
        assert parsed.had_tsig is (number != 2)  # The third message is too large to sign.
        context = parsed.tsig_ctx


@pytest.mark.parametrize("algorithm", TsigAlgorithm)
def test_client_side_tsig_interoperates_with_dnspython(algorithm: TsigAlgorithm) -> None:
    plain = dns.message.make_query("shop.example.", "SOA", flags=0).to_wire()
    octets, verifier = sign_request(plain, key(algorithm), time.time())
    query = dns.message.from_wire(octets, keyring=dnspython_key(algorithm))
    assert query.had_tsig
    reply = dns.message.make_response(query)
    packet = reply.to_wire()
    verifier.verify(packet, read_message(packet).tsig_offset, time.time())
    verifier.finish()


def parse_error(reply: VerifiedRequest | bytes) -> tuple[str, int, bool, bytes]:
    """Return a response's RCODE, TSIG error, whether it is signed, and its Other Data."""
    assert isinstance(reply, bytes)
    message = read_message(reply)
    if message.tsig_offset is None:
        return dns.rcode.to_text(dns.rcode.Rcode.make(message.rcode)), 0, False, b""
    with_tsig = dns.message.from_wire(reply, keyring=False)  # Parse the TSIG without verifying it.
    assert with_tsig.tsig is not None
    (tsig,) = with_tsig.tsig
    return dns.rcode.to_text(with_tsig.rcode()), int(tsig.error), bool(tsig.mac), tsig.other


def test_unknown_key_returns_unsigned_badkey() -> None:
    packet, _ = signed_query(dns.tsig.Key("other.test", SECRET, "hmac-sha256"))
    assert parse_error(verify_packet(packet, key())) == ("NOTAUTH", 17, False, b"")


def test_wrong_algorithm_returns_badkey() -> None:
    packet, _ = signed_query(dnspython_key(TsigAlgorithm.HMAC_SHA512))
    assert parse_error(verify_packet(packet, key())) == ("NOTAUTH", 17, False, b"")


def test_wrong_secret_returns_unsigned_badsig() -> None:
    packet, _ = signed_query(dnspython_key(secret=b"guess"))
    assert parse_error(verify_packet(packet, key())) == ("NOTAUTH", 16, False, b"")


def test_clock_skew_returns_signed_badtime_with_server_time() -> None:
    packet, mac = signed_query(dnspython_key())
    now_s = time.time() + 301
    reply = verify_packet(packet, key(), now_s)
    assert parse_error(reply) == ("NOTAUTH", 18, True, int(now_s).to_bytes(6, "big"))
    assert isinstance(reply, bytes)
    with pytest.raises(dns.tsig.PeerBadTime):
        dns.message.from_wire(reply, keyring=dnspython_key(), request_mac=mac)


def test_truncated_mac_returns_badtrunc_or_formerr_when_too_short() -> None:
    packet, _ = signed_query(dnspython_key())
    assert parse_error(verify_packet(shortened(packet, 16), key())) == ("NOTAUTH", 22, True, b"")
    assert parse_error(verify_packet(shortened(packet, 15), key())) == ("FORMERR", 0, False, b"")
    assert parse_error(verify_packet(shortened(packet, 0), key())) == ("FORMERR", 0, False, b"")


def shortened(packet: bytes, mac_bytes: int) -> bytes:
    """Truncate the MAC of a signed query and fix the length fields."""
    tail, mac = packet[-6:], packet[-38:-6]
    length_at = len(packet) - 38 - 2 - 8 - len(key().algorithm.wire) - 2
    size = int.from_bytes(packet[length_at : length_at + 2], "big") - 32 + mac_bytes
    head = packet[:length_at] + size.to_bytes(2, "big") + packet[length_at + 2 : -40]
    return head + mac_bytes.to_bytes(2, "big") + mac[:mac_bytes] + tail


def test_oversized_signed_response_is_truncated() -> None:
    packet, mac = signed_query(dnspython_key())
    signed = verify_packet(packet, key())
    assert isinstance(signed, VerifiedRequest)
    end = read_question(packet).end
    long = reply_to(packet)[:6] + b"\0\1" + reply_to(packet)[8:] + b"\xc0\x0c\0\x10\0\1\0\0\0\0\1\0\xff" + bytes(255)
    parsed = dns.message.from_wire(signed.sign(long, end, 300, time.time()), keyring=dnspython_key(), request_mac=mac)
    assert parsed.flags & dns.flags.TC
    assert not parsed.answer
    assert parsed.question
    assert parsed.had_tsig


def test_unsigned_response_fails_verification() -> None:
    plain = dns.message.make_query("shop.example.", "SOA", flags=0).to_wire()
    _, verifier = sign_request(plain, key(), time.time())
    with pytest.raises(SignatureError, match="not signed"):
        verifier.verify(reply_to(plain), None, time.time())


def test_stream_allows_99_unsigned_messages_but_must_end_signed() -> None:
    packet, mac = signed_query(dnspython_key())
    signed = verify_packet(packet, key())
    assert isinstance(signed, VerifiedRequest)
    message, stream = reply_to(packet), StreamSigner(signed)
    first = stream.sign(message, time.time())
    verifier = TsigVerifier(key(), mac)
    verifier.verify(first, read_message(first).tsig_offset, time.time())
    for _ in range(99):
        verifier.verify(message, None, time.time())
    with pytest.raises(SignatureError, match="last message"):
        verifier.finish()
    with pytest.raises(SignatureError, match="not signed"):
        verifier.verify(message, None, time.time())


@given(st.data())
def test_modified_request_fails_verification(data: st.DataObject) -> None:
    packet, _ = signed_query(dnspython_key())
    position = data.draw(st.integers(0, len(packet) - 1))
    changed = bytearray(packet)
    changed[position] ^= data.draw(st.integers(1, 255))
    try:
        question = read_question(bytes(changed))
        tsig_at = read_meta_records(bytes(changed), question.end).tsig_offset
    except Exception:  # noqa: BLE001 - malformed packets never reach TSIG verification
        return
    if tsig_at is None:
        return
    reply = verify_request(SignedPacket(bytes(changed), question.end, tsig_at), {key().name: key()}, time.time())
    if isinstance(reply, VerifiedRequest):  # The MAC covers neither the header ID nor the case of TSIG names.
        assert position < 2 or bytes(changed).lower() == packet.lower()
