"""Frames, methods and field tables of AMQP 0-9-1, for amqp_wire.py. It shares no code with the broker.

Encoding checks nothing, and bytes may stand for any text or for the content of a table, so that tests can send faulty
frames. A field that is left out is zero or empty. Decoding asserts the form.
"""

import struct
from types import SimpleNamespace
from typing import NamedTuple

PROTOCOL_HEADER = b"AMQP\x00\x00\x09\x01"
METHOD, HEADER, BODY, HEARTBEAT = 1, 2, 3, 8
FRAME_HEAD, FRAME_END, FRAME_OVERHEAD, FRAME_MAX = struct.Struct(">BHI"), b"\xce", 8, 131072
BASIC = 60

# A field is NAME:TYPE: an integer in the letters of `struct`, s and S for strings, T for a table. Without it, a bit.
CLOSE = "code:H text:s class_id:H method_id:H"
TUNE = "channel_max:H frame_max:I heartbeat:H"
EXCHANGE_BIND = "ticket:H destination:s source:s key:s nowait arguments:T"
CLASSES = {
    ("connection", 10): {
        10: "start major:B minor:B peer:T mechanisms:S locales:S",
        11: "start-ok peer:T mechanism:s response:S locale:s", 20: "secure challenge:S", 21: "secure-ok response:S",
        30: f"tune {TUNE}", 31: f"tune-ok {TUNE}", 40: "open vhost:s reserved:s insist", 41: "open-ok reserved:s",
        50: f"close {CLOSE}", 51: "close-ok", 60: "blocked reason:s", 61: "unblocked",
        70: "update-secret secret:S reason:s", 71: "update-secret-ok"},
    ("channel", 20): {10: "open reserved:s", 11: "open-ok reserved:S", 20: "flow active", 21: "flow-ok active",
                      40: f"close {CLOSE}", 41: "close-ok"},
    ("access", 30): {10: "request realm:s exclusive passive active write read", 11: "request-ok ticket:H"},
    ("exchange", 40): {
        10: "declare ticket:H exchange:s type:s passive durable auto_delete internal nowait arguments:T",
        11: "declare-ok", 20: "delete ticket:H exchange:s if_unused nowait", 21: "delete-ok",
        30: f"bind {EXCHANGE_BIND}", 31: "bind-ok", 40: f"unbind {EXCHANGE_BIND}", 51: "unbind-ok"},
    ("queue", 50): {
        10: "declare ticket:H queue:s passive durable exclusive auto_delete nowait arguments:T",
        11: "declare-ok queue:s messages:I consumers:I",
        20: "bind ticket:H queue:s exchange:s key:s nowait arguments:T", 21: "bind-ok",
        30: "purge ticket:H queue:s nowait", 31: "purge-ok messages:I",
        40: "delete ticket:H queue:s if_unused if_empty nowait", 41: "delete-ok messages:I",
        50: "unbind ticket:H queue:s exchange:s key:s arguments:T", 51: "unbind-ok"},
    ("basic", BASIC): {
        10: "qos size:I count:H is_global", 11: "qos-ok",
        20: "consume ticket:H queue:s consumer:s no_local no_ack exclusive nowait arguments:T",
        21: "consume-ok consumer:s", 30: "cancel consumer:s nowait", 31: "cancel-ok consumer:s",
        40: "publish ticket:H exchange:s key:s mandatory immediate", 50: "return code:H text:s exchange:s key:s",
        60: "deliver consumer:s tag:Q redelivered exchange:s key:s", 70: "get ticket:H queue:s no_ack",
        71: "get-ok tag:Q redelivered exchange:s key:s messages:I", 72: "get-empty reserved:s",
        80: "ack tag:Q multiple", 90: "reject tag:Q requeue", 100: "recover-async requeue", 110: "recover requeue",
        111: "recover-ok", 120: "nack tag:Q multiple requeue"},
    ("confirm", 85): {10: "select nowait", 11: "select-ok"},
    ("tx", 90): {10: "select", 11: "select-ok", 20: "commit", 21: "commit-ok", 30: "rollback", 31: "rollback-ok"}}
WITH_CONTENT = ("basic.publish", "basic.return", "basic.deliver", "basic.get-ok")
NUMBERS = dict(zip("tbBsuIilLfdT", "?bBhHiIqqfdQ"))  # the letter in a table, and that of `struct`


def fields_of(words):
    return dict(word.partition(":")[::2] for word in words)


METHODS = {f"{name}.{row.split()[0]}": ((class_id, method_id), fields_of(row.split()[1:]))
           for (name, class_id), rows in CLASSES.items() for method_id, row in rows.items()}
METHOD_NAMES = {ids: name for name, (ids, _) in METHODS.items()}
PROPERTIES = fields_of((
    "content_type:s", "content_encoding:s", "headers:T", "delivery_mode:B", "priority:B", "correlation_id:s",
    "reply_to:s", "expiration:s", "message_id:s", "timestamp:Q", "type:s", "user_id:s", "app_id:s", "cluster_id:s"))


class Typed(NamedTuple):
    """A value of a table with its type, such as Typed("s", 7). A decimal is Typed("D", (scale, digits))."""
    letter: str
    value: object


class Method(SimpleNamespace):
    """Has `name`, `channel` and its fields. With content also `body`, `properties`, and `header` as it was sent."""

    @property
    def headers(self):
        return self.properties.get("headers", {})


# ENCODING

def as_bytes(value):
    return value.encode(errors="surrogateescape") if isinstance(value, str) else bytes(value)


def encode_field(kind, value):
    if kind == "T":
        return encode_field("S", encode_table(value or {}))
    if kind in "sS":
        data = as_bytes(value or b"")
        return encode_field("B" if kind == "s" else "I", len(data)) + data
    return struct.pack(f">{kind}", value or 0)


def encode_value(value):
    letters = {bool: "t", int: "l", float: "d", str: "S", bytes: "x", list: "A", dict: "F", type(None): "V"}
    letter, value = value if isinstance(value, Typed) else (letters[type(value)], value)
    if letter == "A":
        data = encode_field("S", b"".join(map(encode_value, value)))
    elif letter == "D":
        data = struct.pack(">Bi", *value)
    elif kind := (NUMBERS | {"S": "S", "x": "S", "F": "T"}).get(letter):
        data = encode_field(kind, value)
    else:
        data = value or b""
    return letter.encode() + data


def encode_table(table):
    """Returns the table without its size."""
    if isinstance(table, bytes):
        return table
    return b"".join(encode_field("s", name) + encode_value(value) for name, value in table.items())


def frame(kind, channel, payload=b""):
    return FRAME_HEAD.pack(kind, channel, len(payload)) + payload + FRAME_END


def method_frame(channel, name, **values):
    ids, fields = METHODS[name]
    assert values.keys() <= fields.keys(), f"{name} has the fields {', '.join(fields)}"
    payload, bit = bytearray(struct.pack(">HH", *ids)), 0
    for field, kind in fields.items():
        if kind:
            payload += encode_field(kind, values.get(field))
            continue
        if not bit:  # no method has two runs of bits
            payload.append(0)
        payload[-1] |= bool(values.get(field)) << bit
        bit += 1
    return frame(METHOD, channel, payload)


def header_frame(channel, size, **properties):
    assert properties.keys() <= PROPERTIES.keys(), f"the properties are {', '.join(PROPERTIES)}"
    flags = sum(0x8000 >> at for at, name in enumerate(PROPERTIES) if name in properties)
    values = b"".join(encode_field(kind, properties[name]) for name, kind in PROPERTIES.items() if name in properties)
    return frame(HEADER, channel, struct.pack(">HHQH", BASIC, 0, size, flags) + values)


def content_frames(channel, body, frame_max=FRAME_MAX, **properties):
    body, step = as_bytes(body), frame_max - FRAME_OVERHEAD
    return header_frame(channel, len(body), **properties) + b"".join(
        frame(BODY, channel, body[at:at + step]) for at in range(0, len(body), step))


# DECODING

class Reader:
    """With `typed`, the values of tables are Typed."""

    def __init__(self, data, typed=False):
        self.data, self.at, self.typed = data, 0, typed

    def take(self, size):
        assert self.at + size <= len(self.data), f"a field is cut off: {self.data[:200]}"
        self.at += size
        return self.data[self.at - size:self.at]

    def items(self, read):
        end = self.field("I") + self.at
        while self.at < end:
            yield read()
        assert self.at == end, f"an item exceeds its table or array: {self.data[:200]}"

    def field(self, kind):
        if kind == "T":
            return dict(self.items(lambda: (self.field("s"), self.value())))
        if kind in "sS":
            return self.take(self.field("B" if kind == "s" else "I")).decode(errors="surrogateescape")
        return struct.unpack(f">{kind}", self.take(struct.calcsize(f">{kind}")))[0]

    def value(self):
        letter = self.take(1).decode()
        value = self.field(NUMBERS[letter]) if letter in NUMBERS else {
            "S": lambda: self.field("S"), "x": lambda: self.take(self.field("I")), "F": lambda: self.field("T"),
            "A": lambda: list(self.items(self.value)), "D": lambda: (self.field("B"), self.field("i")),
            "V": lambda: None}[letter]()
        return Typed(letter, value) if self.typed else value

    def finish(self):
        assert self.at == len(self.data), f"bytes follow the last field: {self.data[:200]}"


def decode_method(channel, payload):
    reader = Reader(payload)
    name = METHOD_NAMES[reader.field("H"), reader.field("H")]
    values, bits = {}, None
    for field, kind in METHODS[name][1].items():
        if not kind:
            bits = reader.field("B") if bits is None else bits >> 1
        values[field] = reader.field(kind) if kind else bool(bits & 1)
    reader.finish()
    return Method(name=name, channel=channel, **values)


def decode_header(payload, typed=False):
    """Returns the size of the body, and the properties."""
    reader = Reader(payload, typed)
    class_id, weight, size, flags = map(reader.field, "HHQH")
    assert (class_id, weight) == (BASIC, 0), payload[:200]
    properties = {name: reader.field(kind) for at, (name, kind) in enumerate(PROPERTIES.items())
                  if flags & 0x8000 >> at}
    reader.finish()
    return size, properties
