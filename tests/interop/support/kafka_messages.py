"""Any request of Kafka's protocol on a socket, encoded by the definitions in Kafka's client jar.

    wire = KafkaWire(port, "ann", "secret")    # with SASL PLAIN
    wire.ask("Metadata", 12, Topics=[{"Name": "t"}])["Topics"][0]["ErrorCode"]
"""

import functools
import io
import json
import re
import socket
import struct
import zipfile
from pathlib import Path

from tests.interop.support.kafka_java import jars

NUMBERS = {"bool": ">?", "int8": ">b", "int16": ">h", "uint16": ">H", "int32": ">i", "int64": ">q", "float64": ">d"}


@functools.cache
def definition(name):
    with zipfile.ZipFile(next(Path(jars()).parent.glob("kafka-clients-*.jar"))) as jar:
        return json.loads(re.sub(r"(?m)^\s*//.*", "", jar.read(f"common/message/{name}.json").decode()))


def covers(versions, version):
    if versions == "none":
        return False
    low, _, high = versions.rstrip("+").partition("-")
    return int(low) <= version and (versions.endswith("+") or version <= int(high or low))


def varint(number):
    return bytes([number]) if number < 128 else bytes([number & 127 | 128]) + varint(number >> 7)


def varint_read(stream):
    byte, = stream.read(1)
    return byte if byte < 128 else byte - 128 + (varint_read(stream) << 7)


class Codec:
    """One version of one message. Structs are dicts; a member that is left out has its default."""

    def __init__(self, name, version):
        self.message, self.version = definition(name), version
        self.is_flexible = covers(self.message["flexibleVersions"], version)
        self.shared = {item["name"]: item for item in self.message.get("commonStructs", [])}

    def fields(self, parent, kind):
        return [field for field in (parent if "fields" in parent else self.shared[kind])["fields"]
                if covers(field["versions"], self.version)]

    def encode(self, field, kind, value):
        if kind in NUMBERS:
            return struct.pack(NUMBERS[kind], value)
        if kind == "uuid":
            return value
        if kind in ("string", "bytes", "records") or kind.startswith("[]"):
            value = value.encode() if isinstance(value, str) else value
            size = -1 if value is None else len(value)
            head = varint(size + 1) if self.is_flexible else struct.pack(">h" if kind == "string" else ">i", size)
            if kind.startswith("[]"):
                return head + b"".join(self.encode(field, kind[2:], item) for item in value or ())
            return head + (value or b"")
        if value is None:  # of a nullable struct
            return b"\xff"
        fields = [each for each in self.fields(field, kind) if "tag" not in each]
        assert set(value) <= {each["name"] for each in fields}, (kind, value)
        return b"".join(self.encode(each, each["type"], value.get(each["name"], self.default(each)))
                        for each in fields) + bytes(self.is_flexible)

    def default(self, field):
        text = str(field.get("default", "")).lower()
        if field["type"] in NUMBERS:
            return text == "true" if field["type"] == "bool" else int(text or "0", 0)
        is_null = text == "null" and covers(field.get("nullableVersions", "none"), self.version)
        return bytes(16) if field["type"] == "uuid" else None if is_null else b""

    def decode(self, field, kind, stream):
        if kind in NUMBERS:
            return struct.unpack(NUMBERS[kind], stream.read(struct.calcsize(NUMBERS[kind])))[0]
        if kind == "uuid":
            return stream.read(16)
        if kind in ("string", "bytes", "records") or kind.startswith("[]"):
            size = (varint_read(stream) - 1 if self.is_flexible
                    else self.decode(field, "int16" if kind == "string" else "int32", stream))
            if size < 0:
                return None
            if kind.startswith("[]"):
                return [self.decode(field, kind[2:], stream) for _ in range(size)]
            return stream.read(size).decode() if kind == "string" else stream.read(size)
        is_nullable = field["type"] == kind and covers(field.get("nullableVersions", "none"), self.version)
        if is_nullable and stream.read(1) == b"\xff":
            return None
        fields = self.fields(field, kind)
        value = {each["name"]: self.decode(each, each["type"], stream) for each in fields if "tag" not in each}
        tagged = {int(each["tag"]): each for each in fields if "tag" in each}
        for _ in range(varint_read(stream) if self.is_flexible else 0):
            each = tagged[varint_read(stream)]
            value[each["name"]] = self.decode(each, each["type"], io.BytesIO(stream.read(varint_read(stream))))
        return value


class KafkaWire:
    def __init__(self, port, user=None, password=None):
        self.socket = socket.create_connection(("127.0.0.1", port), 60)
        self.input = self.socket.makefile("rb")
        if user is None:
            return
        self.ask("SaslHandshake", 1, Mechanism="PLAIN")
        answer = self.ask("SaslAuthenticate", 1, AuthBytes=f"\0{user}\0{password}")
        assert not answer["ErrorCode"], answer

    def ask(self, api, version, **members):
        request, response = Codec(api + "Request", version), Codec(api + "Response", version)
        frame = (struct.pack(">hhih", request.message["apiKey"], version, 1, 1) + b"c" + bytes(request.is_flexible)
                 + request.encode(request.message, api, members))
        self.socket.sendall(struct.pack(">i", len(frame)) + frame)
        size = self.input.read(4)
        assert size, f"the server has closed the connection after {api} {members}"
        answer = self.input.read(struct.unpack(">i", size)[0])
        return response.decode(response.message, api, io.BytesIO(answer[4 + response.is_flexible:]))

    def close(self):
        self.input.close()
        self.socket.close()
