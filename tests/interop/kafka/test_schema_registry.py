"""The schema registry's REST API, its users, and its ids with several brokers, regions and a restore."""

import json
import shutil
import signal
import socket
import ssl
import struct
import subprocess
import tempfile
import unittest
from concurrent.futures import ThreadPoolExecutor
from contextlib import closing
from decimal import Decimal
from http.client import HTTPConnection, HTTPException
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer
from pathlib import Path
from threading import Thread

import pulsar
from kazoo.client import KazooClient

from tests.interop.kafka.test_kafka_security import ADMIN, GUARDED, READ, WRITE, GuardedCase, acl, admin, results
from tests.interop.listeners.test_pulsar_access import token
from tests.interop.restore_drill import Place
from tests.interop.support.bookies import Cluster
from tests.interop.support.brokers import Address, Broker
from tests.interop.support.certificates import Certificates
from tests.interop.support.listener_servers import ONE_COPY, ListenerBrokers
from tests.interop.support.mqtt_admin import Operator
from tests.interop.support.regions import introduce, replicate
from tests.interop.support.schema_registry import Refusal, Registry, RegistryStandalone, basic
from tests.interop.support.servers import START_TIMEOUT_S, free_ports, program, wait_until

DRAWN = 1 << 24
PROTO = 'syntax = "proto3";\n// An order.\nmessage Order { string name = 1; int64 count = 2; }'


def record(name, *fields):
    """A field is its name and type, and perhaps its default."""
    return {"type": "record", "name": name, "fields": [dict(zip(("name", "type", "default"), each)) for each in fields]}


def reference(subject, version=1):
    return [{"name": subject, "subject": subject, "version": version}]


def run(*words):
    return subprocess.run([program(), *map(str, words)], capture_output=True, text=True, timeout=START_TIMEOUT_S,
                          check=False)


def name_of(registry, number):
    found = registry.get(f"schemas/ids/{number}")
    return found and json.loads(found["schema"])["name"]


class Case(unittest.TestCase):
    def refused(self, code, call, *arguments, **more):
        """Returns the message."""
        with self.assertRaises(Refusal) as caught:
            call(*arguments, **more)
        self.assertEqual((caught.exception.status, caught.exception.code), (int(str(code)[:3]), code), caught.exception)
        return caught.exception.message

    def geminga(self, *words):
        done = run(*words)
        self.assertEqual(done.returncode, 0, done.stdout + done.stderr)
        return done.stdout


class Api(Case):
    """Each test has the registry of a namespace of its own."""

    @classmethod
    def setUpClass(cls):
        cls.server = cls.enterClassContext(RegistryStandalone(["numIOThreads=2", "geminga.schemaRegistryMaxBytes=1M"]))

    def registry_of(self, space):
        self.server.ask("PUT", f"namespaces/{space}")
        return Registry(f"{self.server.registry.url}/namespaces/{space}")

    def setUp(self):
        self.space = f"public/{self.id().rsplit('.', 1)[1][:50]}"
        self.registry = self.registry_of(self.space)
        self.ask, self.get, self.register = self.registry.ask, self.registry.get, self.registry.register

    def test_equal_schemas_share_an_id_and_are_found_in_any_spelling(self):
        first, second = record("R"), record("R", ("a", "int", 0))
        self.assertEqual([self.register("a%2Fb", first), self.register("a%2Fb", second), self.register("c", second),
                          self.register("a%2Fb", json.dumps(first, indent=2, sort_keys=True))], [1, 2, 2, 1])
        self.assertEqual(self.get("subjects"), ["a/b", "c"])
        self.assertEqual(self.get("subjects?offset=1&limit=1"), self.get("subjects?subjectPrefix=c"))
        self.assertEqual(self.get("subjects/a%2Fb/versions"), [1, 2])
        self.assertEqual(self.get("schemas/ids/2/versions"), [{"subject": "a/b", "version": 2},
                                                              {"subject": "c", "version": 1}])
        self.assertEqual(self.get("schemas/ids/2/subjects"), ["a/b", "c"])
        self.assertEqual(self.get("subjects/c/versions/latest/schema"), second)
        found = self.ask("POST", "subjects/a%2Fb", {"schema": json.dumps(first)})
        self.assertEqual((found["version"], found["id"]), (1, 1))
        self.assertEqual(self.get(f"schemas/guids/{found['guid']}"), self.get("schemas/ids/1"))
        self.assertEqual([each["id"] for each in self.get("schemas?latestOnly=true")], [2, 2])
        self.refused(40403, self.ask, "POST", "subjects/c", {"schema": '"int"'})

    def look_up(self, subject, schema, **more):
        text = schema if isinstance(schema, str) else json.dumps(schema)
        return self.ask("POST", f"subjects/{subject}", {"schema": text, **more})

    def metadata(self):
        meta = KazooClient(f"127.0.0.1:{self.server.meta_port}")
        meta.start(START_TIMEOUT_S)
        self.addCleanup(meta.close)
        self.addCleanup(meta.stop)
        return meta

    def test_a_registration_is_answered_with_the_guid(self):
        first, again = (self.ask("POST", "subjects/s/versions", {"schema": '"int"'}) for _ in range(2))
        self.assertEqual((first, self.get(f"schemas/guids/{first['guid']}")["schema"]), (again, '"int"'))

    def test_avro_as_java_prints_it_is_the_schema_that_was_registered(self):
        written = "/* Orders */" + json.dumps(record("R", ("a", {"type": "int", "doc": "d"})) | {"aliases": []})
        printed, later = record("R", ("a", "int")), record("R", ("a", "long"))
        self.assertEqual([self.register("s", written), self.register("s", later)], [1, 2])
        self.assertEqual((self.register("s", printed), self.register("t", printed)), (1, 1))
        found = self.look_up("s", printed)
        self.assertEqual((found["version"], json.loads(found["schema"])["aliases"]), (1, []))
        self.assertEqual(self.look_up("t", printed)["guid"], found["guid"])
        self.ask("DELETE", "subjects/s/versions/1")
        self.refused(40403, self.look_up, "s", printed)
        self.assertEqual(self.look_up("s?deleted=true", printed)["version"], 1)

    def test_avro_with_its_references_in_place_is_the_version_that_has_them(self):
        parts = [record(name) | {"doc": "x" * 140000} for name in "AB"]
        for part in parts:
            self.register(part["name"], part)
        number = self.register("s", record("R", ("a", "A"), ("b", "B")), references=reference("A") + reference("B"))
        in_place = record("R", *zip("ab", parts))
        self.assertEqual((self.look_up("s", in_place)["id"], self.register("s", in_place)), (number, number))
        self.assertEqual(self.get("subjects/s/versions"), [1])
        self.refused(40403, self.look_up, "s", record("R", ("a", parts[0]), ("b", record("B"))))

    def test_schemas_keep_their_guids_and_are_found_without_a_stored_digest(self):
        head = 'import "confluent/meta.proto"; message M { optional double a = 1 '
        rows = (("AVRO", '{"type":"int","doc":"d"}', '"int"', "b1bf33c1-211e-c7ae-8b75-3993058b0409"),
                ("PROTOBUF", head + '[default = 1.0, (confluent.field_meta).doc = "d"]; }',
                 head + '[(confluent.field_meta) = { doc: "d" }, default = 1]; }',
                 "51101265-7b78-cf4a-db30-695f15e27c8f"))
        meta = self.metadata()
        for kind, stored, other, guid in rows:
            number = self.register(kind, stored, schemaType=kind)
            path = f"/admin/listener-records/{self.space}/sr.s.{number}"
            older = {name: value for name, value in json.loads(meta.get(path)[0]).items() if name != "digest"}
            meta.set(path, json.dumps(older).encode())
            found = self.look_up(kind, other, schemaType=kind)
            self.assertEqual((found["id"], found["guid"], self.register(kind, other, schemaType=kind)),
                             (number, guid, number))

    def test_each_form_of_a_protobuf_schema_is_found_with_its_options(self):
        other = self.registry_of(f"{self.space}-2")
        for number, option in enumerate(('(confluent.field_meta).tags = "a"', "(undefined) = 1"), 1):
            text = f'import "confluent/meta.proto"; message M{number} {{ optional bool a = 1 [{option}]; }}'
            self.assertEqual(self.register(f"s{number}", text, schemaType="PROTOBUF"), number)
            descriptor = self.get(f"schemas/ids/{number}?format=serialized")["schema"]
            self.assertEqual(self.look_up(f"s{number}", descriptor, schemaType="PROTOBUF")["id"], number)
        self.assertEqual(self.register("s2", descriptor, schemaType="PROTOBUF"), 3)
        other.register("s", self.get("schemas/ids/1?format=serialized")["schema"], schemaType="PROTOBUF")
        served = other.get("schemas/ids/1")["schema"]
        self.assertIn('[(confluent.field_meta) = { tags: ["a"] }]', served)
        self.assertEqual(other.ask("POST", "subjects/s", {"schema": served, "schemaType": "PROTOBUF"})["id"], 1)

    def test_only_java_finds_a_schema_whose_messages_have_other_indexes(self):
        stored = "message M { message A {} map<bool, A> m = 1; }"
        moved = "message M { map<bool, A> m = 1; message A {} }"
        ids = [self.register(subject, text, schemaType="PROTOBUF") for subject, text in (("s", stored), ("t", moved))]
        own, other = (self.get(f"schemas/ids/{number}?format=serialized")["schema"] for number in ids)
        self.refused(40403, self.look_up, "s", moved, schemaType="PROTOBUF")
        self.registry.headers["User-Agent"] = "Java/25"
        self.assertEqual([self.look_up("s", text, schemaType="PROTOBUF")["id"] for text in (own, moved)], [1, 1])
        self.refused(40403, self.look_up, "s", other, schemaType="PROTOBUF")

    def test_java_finds_a_schema_whose_strings_and_bytes_it_has_altered(self):
        def text(package, default):
            return f'option java_package = "{package}";\nmessage M {{\n  optional bytes b = 1 [{default}];\n}}\n'

        stored = text(r"\303\xa9 \u00e9 \\303 €", r'default = "\377 a]"')
        printed = text(r"Ã© u00e9 \\303 €", "default = ÿ a]")
        number = self.register("s", stored, schemaType="PROTOBUF")
        self.refused(40403, self.look_up, "s", printed.replace("ÿ a]", '"ÿ a]"'), schemaType="PROTOBUF")
        descriptor = self.get(f"schemas/ids/{number}?format=serialized")["schema"]
        self.registry.headers["User-Agent"] = "Java/25"
        self.assertEqual(self.look_up("s", printed, schemaType="PROTOBUF")["id"], number)
        self.refused(40403, self.look_up, "s", printed.replace("ÿ", "þ"), schemaType="PROTOBUF")
        self.refused(42201, self.register, "s", printed, schemaType="PROTOBUF")
        self.ask("PUT", "config/s", {"compatibility": "NONE"})
        exact = self.register("s", printed.replace("ÿ a]", '"ÿ a]"'), schemaType="PROTOBUF")
        self.assertNotEqual(exact, number)
        self.refused(40403, self.look_up, "s", printed, schemaType="PROTOBUF")  # Java prints both versions so
        self.assertEqual(self.look_up("s", printed.replace("ÿ a]", ' "ÿ a]"'), schemaType="PROTOBUF")["id"], exact)
        self.refused(42201, self.look_up, "s", printed.replace("ÿ a]", 'ÿ" " a]'), schemaType="PROTOBUF")

        other = self.registry_of(f"{self.space}-2")
        other.headers["User-Agent"] = "Java/25"
        number = other.register("s", descriptor, schemaType="PROTOBUF")
        for default in "default = ÿ a]", '\n    default = ÿ a]\n  ', r"default = \377 a]":
            body = {"schema": text(r"é é \\303 €", default), "schemaType": "PROTOBUF"}
            self.assertEqual(other.ask("POST", "subjects/s", body)["id"], number)

    def test_java_finds_neither_of_two_schemas_that_it_reads_alike(self):
        text = 'message M {{ optional string s = 1 [default = "{}"]; }}'.format
        self.registry.headers["User-Agent"] = "Java/25"
        number = self.register("s", text(r"\303\251 u00e9"), schemaType="PROTOBUF")
        self.assertEqual(self.look_up("s", text("Ã© u00e9"), schemaType="PROTOBUF")["id"], number)
        self.ask("PUT", "config/s", {"compatibility": "NONE"})
        self.assertNotEqual(self.register("s", text(r"Ã© \u00e9"), schemaType="PROTOBUF"), number)
        self.refused(40403, self.look_up, "s", text("Ã© u00e9"), schemaType="PROTOBUF")

    def test_each_of_two_references_with_one_name_counts(self):
        for subject, kind in ("a", "bool"), ("b", "float"), ("last", "bytes"):
            self.register(subject, f"message N {{ optional {kind} n = 1; }}", schemaType="PROTOBUF")
        ids = [self.register(f"user-{first}", 'import "n"; message M { optional N n = 1; }', schemaType="PROTOBUF",
                             references=[{"name": "n", "subject": each, "version": 1} for each in (first, "last")])
               for first in "ab"]
        self.assertEqual(ids, [4, 5])

    def test_a_version_that_only_another_release_can_parse_does_not_block_its_subject(self):
        self.assertEqual(self.register("s", '"int"'), 1)
        meta, path = self.metadata(), f"/admin/listener-records/{self.space}/sr.s.1"
        meta.set(path, json.dumps(json.loads(meta.get(path)[0]) | {"schema": '"later"'}).encode())
        self.refused(40403, self.look_up, "s", '"long"')
        self.assertIn("Version 1 cannot be read", self.refused(409, self.register, "s", '"long"'))
        self.ask("PUT", "config/s", {"compatibility": "NONE"})
        self.assertEqual(self.register("s", '"long"'), 2)

    def test_errors_have_the_codes_of_confluent(self):
        self.register("s", '"int"')
        for code, method, path, body in (
                (40401, "GET", "subjects/t/versions", None), (40402, "GET", "subjects/s/versions/2", None),
                (40403, "GET", "schemas/ids/2", None), (42202, "GET", "subjects/s/versions/0", None),
                (40408, "GET", "config/s", None), (40409, "GET", "mode/s", None),
                (42203, "PUT", "config", {"compatibility": "SOME"}), (42204, "PUT", "mode", {"mode": "SOME"}),
                (422, "PUT", "config", {"compatibility": "NONE", "alias": "t"}),
                (42208, "GET", "subjects/:.context:s/versions", None), (42208, "GET", "subjects/a%0Ab/versions", None),
                (400, "POST", "subjects/s/versions", b"{"), (404, "GET", "exporters", None),
                (42201, "POST", "subjects/s/versions", {"schema": '"integer"'}),
                (42201, "POST", "subjects/s/versions", {"schema": "{}", "schemaType": "XML"}),
                (42201, "POST", "subjects/s/versions", {"schema": '"long"', "ruleSet": {"domainRules": [{}]}}),
                (42201, "POST", "subjects/s/versions", {"schema": '"long"', "references": reference("t")}),
                (42201, "POST", "subjects/s/versions", {"schema": '"long"', "version": 3}),
                (42205, "POST", "subjects/s/versions", {"schema": '"long"', "id": 9})):
            with self.subTest(path=path, body=body):
                self.refused(code, self.ask, method, path, body)
        self.refused(404, Registry(f"{self.server.registry.url}/namespaces/no/such").register, "s", '"int"')
        self.refused(404, Registry(f"{self.server.registry.url}/namespaces/public/..").ask, "GET", "subjects")

    def test_each_level_compares_with_its_versions_in_its_direction(self):
        self.ask("PUT", "config", {"compatibility": "NONE"})
        for schema in '"string"', '"long"':
            self.register("s", schema)
        both = '["string","long"]'
        accepted = {"NONE": {'"int"', '"double"', both}, "BACKWARD": {'"double"', both}, "BACKWARD_TRANSITIVE": {both},
                    "FORWARD": {'"int"'}, "FORWARD_TRANSITIVE": set(), "FULL": set(), "FULL_TRANSITIVE": set()}
        for level, expected in accepted.items():
            self.assertEqual(self.ask("PUT", "config/s", {"compatibility": level.lower()}), {"compatibility": level})
            self.assertEqual({each for each in accepted["NONE"] if self.ask(
                "POST", "compatibility/subjects/s/versions", {"schema": each})["is_compatible"]}, expected, level)
        self.assertIn("cannot read data of version 2", self.refused(409, self.register, "s", '"int"'))
        self.assertIn("schemaType AVRO", self.refused(409, self.register, "s", "{}", schemaType="JSON"))
        self.assertEqual(self.ask("POST", "compatibility/subjects/s/versions/1?verbose=true", {"schema": '"bytes"'}),
                         {"is_compatible": True, "messages": []})
        self.assertEqual(self.ask("DELETE", "config/s"), {"compatibilityLevel": "FULL_TRANSITIVE"})
        self.assertEqual(self.get("config/s?defaultToGlobal=true"), {"compatibilityLevel": "NONE"})

    def test_a_deletion_is_soft_first_and_frees_no_id(self):
        ids = [self.register("s", schema) for schema in ('"int"', '"long"')]
        self.refused(40407, self.ask, "DELETE", "subjects/s/versions/2?permanent=true")
        self.assertEqual(self.ask("DELETE", "subjects/s/versions/latest"), 2)
        self.refused(40406, self.ask, "DELETE", "subjects/s/versions/2")
        self.assertEqual((self.get("subjects/s/versions"), self.get("subjects/s/versions?deleted=true")), ([1], [1, 2]))
        self.assertEqual(self.get("schemas/ids/2")["schema"], '"long"')
        self.assertEqual(self.register("s", '"long"'), ids[1])
        self.refused(40405, self.ask, "DELETE", "subjects/s?permanent=true")
        self.assertEqual(self.ask("DELETE", "subjects/s"), [1, 3])
        self.refused(40404, self.ask, "DELETE", "subjects/s")
        self.assertEqual((self.get("subjects"), self.get("subjects?deleted=true")), ([], ["s"]))
        self.assertEqual(self.ask("DELETE", "subjects/s?permanent=true"), [1, 2, 3])
        self.assertIsNone(self.get("schemas/ids/2"))
        self.assertEqual([self.register("s", '"string"'), self.register("t", '"long"')], [3, ids[1]])

    def test_a_referenced_version_stays(self):
        self.register("A", record("A"))
        self.register("B", record("B", ("a", "A")), references=reference("A"))
        outer = self.register("C", record("C", ("a", "A"), ("b", "B")), references=reference("B", -1) + reference("A"))
        self.assertEqual(self.get(f"schemas/ids/{outer}")["references"], reference("B") + reference("A"))
        self.assertEqual(self.get("subjects/B/versions/1/referencedby"), [outer])
        self.refused(42206, self.ask, "DELETE", "subjects/B")
        self.ask("DELETE", "subjects/C")
        self.ask("DELETE", "subjects/B/versions/1")
        self.refused(42206, self.ask, "DELETE", "subjects/B/versions/1?permanent=true")
        self.refused(42201, self.register, "D", record("D", ("b", "B")), references=reference("B"))

    def test_a_json_reference_keeps_its_version_if_another_schema_needs_an_older_one(self):
        def register(subject, schema, references=()):
            return self.register(subject, schema, schemaType="JSON", references=references)

        self.ask("PUT", "config", {"compatibility": "NONE"})
        for base in "", "http://h/":
            common, part, whole = (f"{name}{len(base)}" for name in ("common", "part", "whole"))
            for kind in "string", "integer":
                register(common, {"type": kind} | ({"$id": base + common} if base else {}))
            register(part, {"$ref": common}, reference(common, 1))
            schema = {"$id": base + whole, "properties": {"a": {"$ref": common}, "b": {"$ref": part}}}
            register(whole, schema, reference(common, 2) + reference(part))
            self.ask("PUT", f"config/{whole}", {"compatibility": "FULL"})
            for kind in "string", "integer":
                plain = json.dumps({"properties": {"a": {"type": kind}, "b": {"type": "string"}}})
                answer = self.ask("POST", f"compatibility/subjects/{whole}/versions",
                                  {"schema": plain, "schemaType": "JSON"})
                self.assertEqual(answer["is_compatible"], kind == "integer", (base, kind))

    def test_protobuf_is_given_in_the_form_that_is_asked_for(self):
        number = self.register("text", PROTO, schemaType="PROTOBUF")
        self.assertEqual(self.registry.text("GET", f"schemas/ids/{number}/schema"), PROTO)
        descriptor = self.get(f"schemas/ids/{number}?format=serialized")["schema"]
        self.assertEqual(self.register("descriptor", descriptor, schemaType="PROTOBUF"), number)
        other = self.registry_of(f"{self.space}-2")
        other.register("s", descriptor, schemaType="PROTOBUF")
        self.assertEqual(other.get("subjects/s/versions/1?format=serialized")["schema"], descriptor)
        self.assertEqual(other.get("schemas/ids/1")["schema"],
                         'syntax = "proto3";\n\nmessage Order {\n  string name = 1;\n  int64 count = 2;\n}\n')

    def test_modes_stop_changes_or_let_them_name_their_ids(self):
        self.register("s", '"int"')
        self.ask("PUT", "mode", {"mode": "READONLY"})
        self.assertEqual(self.register("s", '"int"'), 1)
        self.refused(42205, self.register, "s", '"long"')
        self.refused(42205, self.ask, "DELETE", "subjects/s")
        self.refused(42205, self.ask, "PUT", "mode", {"mode": "IMPORT"})
        self.ask("PUT", "mode/t", {"mode": "IMPORT"})
        self.refused(42205, self.register, "t", '"string"')
        self.refused(42205, self.register, "t", '"string"', id=1)
        self.assertEqual(self.register("t", '"string"', id=70, version=5), 70)
        self.refused(42205, self.register, "t", '"null"', id=71, version=5)
        self.assertEqual(self.ask("DELETE", "mode"), {"mode": "READONLY"})
        self.assertEqual((self.register("s", '"long"'), self.get("subjects/t/versions")), (71, [5]))

    def test_the_command_copies_a_registry_with_its_ids(self):
        self.register("z%20z", record("Z"))
        self.register("a", record("A", ("z", "Z")), references=reference("z z"))
        self.register("p", PROTO, schemaType="PROTOBUF")
        self.ask("PUT", "config/a", {"compatibility": "NONE"})
        self.register("a", '"int"')
        self.ask("DELETE", "subjects/a/versions/1")
        copy, used = self.registry_of(f"{self.space}-copy"), self.registry_of(f"{self.space}-used")
        for flags, mode in (["--keep-importing"], "IMPORT"), ([], "READWRITE"):
            said = self.geminga("migrate", "schemas", "--from", self.registry.url, "--to", copy.url, *flags)
            self.assertIn("4 versions with their ids, 1 of them soft-deleted", said)
            self.assertEqual(copy.get("mode"), {"mode": mode})
            for path in "schemas?deleted=true", "config/a":
                self.assertEqual(copy.get(path), self.get(path))
        self.assertGreaterEqual(copy.register("new", '"null"'), DRAWN)
        used.register("s", '"null"')
        done = run("migrate", "schemas", "--from", self.registry.url, "--to", used.url)
        self.assertEqual(done.returncode, 1)
        self.assertIn("with id 1 is not permitted", done.stderr)
        self.assertEqual((used.get("schemas/ids/1")["schema"], used.get("mode")), ('"null"', {"mode": "IMPORT"}))

    def test_the_command_copies_the_modes_of_subjects_and_can_be_repeated(self):
        copy = self.registry_of(f"{self.space}-copy")
        self.register("open", '"int"')
        for schema in '"int"', '"long"':
            self.ask("PUT", "mode/frozen", {"mode": "READWRITE"})
            self.register("frozen", schema)
            self.ask("PUT", "mode/frozen", {"mode": "READONLY"})
            said = self.geminga("migrate", "schemas", "--from", self.registry.url, "--to", copy.url)
            self.assertIn("frozen keeps its mode READONLY", said)
        self.assertEqual(copy.get("subjects/frozen/versions"), [1, 2])
        self.refused(42205, copy.register, "frozen", '"double"')
        self.assertGreaterEqual(copy.register("open", '"double"'), DRAWN)

    def test_a_repeated_command_removes_the_modes_and_levels_that_the_old_registry_has_lost(self):
        copy = self.registry_of(f"{self.space}-copy")
        self.register("s", '"int"')
        self.ask("PUT", "config/s", {"compatibility": "NONE"})
        self.ask("PUT", "mode/s", {"mode": "READONLY"})
        self.geminga("migrate", "schemas", "--from", self.registry.url, "--to", copy.url)
        self.assertEqual(copy.get("config/s")["compatibilityLevel"], "NONE")
        for path in ("mode/s", "config/s"):
            self.ask("DELETE", path)
        self.geminga("migrate", "schemas", "--from", self.registry.url, "--to", copy.url)
        self.assertIsNone(copy.get("config/s"))
        self.assertGreaterEqual(copy.register("s", '"long"'), DRAWN)

    def test_a_copy_gives_no_id_that_the_old_registry_has_deleted_permanently(self):
        gone = self.register("gone", record("Gone"))
        for query in "", "?permanent=true":
            self.ask("DELETE", f"subjects/gone{query}")
        copy = self.registry_of(f"{self.space}-copy")
        self.geminga("migrate", "schemas", "--from", self.registry.url, "--to", copy.url)
        copy.ask("DELETE", "mode")
        self.assertGreaterEqual(copy.register("new", record("New")), DRAWN)
        self.assertIsNone(name_of(copy, gone))

    def test_the_command_reads_all_pages_of_subjects(self):
        source, copy = self.registry, self.registry_of(f"{self.space}-copy")
        for name in "ABCDE":
            self.register(name, record(name))

        class Capped(BaseHTTPRequestHandler):
            def do_GET(self):
                found = source.get(self.path[1:] + "&limit=2" * self.path.startswith("/subjects?"))
                body = json.dumps(found).encode()
                self.send_response_only(404 if found is None else 200)
                self.send_header("Content-Length", str(len(body)))
                self.end_headers()
                self.wfile.write(body)

        with ThreadingHTTPServer(("127.0.0.1", 0), Capped) as old:
            Thread(target=old.serve_forever, daemon=True).start()
            done = run("migrate", "schemas", "--from", f"http://127.0.0.1:{old.server_port}", "--to", copy.url)
            old.shutdown()
        self.assertEqual(copy.get("schemas"), self.get("schemas"), done.stderr)

    def test_the_command_advises_no_flag_of_another_command(self):
        secure = self.registry.url.replace("http:", "https:")
        done = run("migrate", "schemas", "--from", secure, "--to", secure)
        self.assertEqual(done.returncode, 1)
        self.assertIn("does not speak TLS", done.stderr)
        with socket.socket() as closed:
            closed.bind(("127.0.0.1", 0))
            done = run("migrate", "schemas", "--from", f"http://127.0.0.1:{closed.getsockname()[1]}", "--to", secure)
        self.assertRegex(done.stderr, "connection refused$")

    def test_the_request_for_an_id_of_another_region_waits_for_it(self):
        self.ask("PUT", "mode", {"mode": "IMPORT"})
        early = self.enterContext(closing(HTTPConnection("127.0.0.1", self.server.registry_port)))
        early.request("GET", f"/namespaces/{self.space}/schemas/ids/{DRAWN}/schema")
        self.assertEqual(self.get("subjects"), [])
        self.register("s", '"int"', id=DRAWN)
        self.assertEqual(early.getresponse().read(), b'"int"')

    def test_a_full_registry_refuses_new_schemas_and_serves_the_others(self):
        self.assertIn("larger than", self.refused(42201, self.register, "s", record("R") | {"doc": "x" * 270000}))
        for number in range(4):
            self.register(f"s{number}", record(f"R{number}") | {"doc": "x" * 250000})
        self.assertIn("full", self.refused(42205, self.register, "s", record("R") | {"doc": "x" * 250000}))
        self.assertEqual(name_of(self.registry, 4), "R3")

    def test_a_damaged_record_is_not_taken_for_an_absent_one(self):
        ids = [self.register(name, record(name)) for name in "AB"]
        meta, path = KazooClient(f"127.0.0.1:{self.server.meta_port}"), f"/admin/listener-records/{self.space}/sr.s.2"
        meta.start(START_TIMEOUT_S)
        self.addCleanup(meta.close)
        self.addCleanup(meta.stop)
        whole = meta.get(path)[0]
        meta.set(path, whole[:-1])
        self.assertIn(path, self.refused(50001, self.register, "C", record("C")))
        self.refused(50001, self.ask, "GET", f"schemas/ids/{ids[1]}")
        self.assertEqual(name_of(self.registry, ids[0]), "A")
        meta.set(path, whole)
        self.assertEqual(self.register("C", record("C")), 3)

    def test_the_search_decodes_keys_and_values(self):
        key, value = (b"\0" + struct.pack(">i", self.server.registry.register(subject, schema, schemaType=kind))
                      for subject, schema, kind in (("t-key", '"string"', "AVRO"), ("t-value", PROTO, "PROTOBUF")))
        self.server.produce("t", [(key + b"\2k", value + b"\0\n\4tern\x10" + b"\xff" * 8 + b"\x7f"),
                                  (None, value + b"\0\n\x7f"), (None, b"\0\0\0\7\7unknown"), (None, b"plain")])
        good, broken, *others = self.server.search("t")
        self.assertEqual((good["decodedKey"], good["schemaType"], good["decoded"]),
                         ('"k"', "PROTOBUF", '{"name":"tern","count":9223372036854775807}'))
        self.assertIn("does not match", broken["decodeFault"])
        self.assertEqual([each.get("schemaId") for each in others], [None, None])
        self.assertEqual([each.get("unknownSchemaId") for each in (good, *others)], [None, 0x707, None])
        self.assertEqual(self.server.search("t", "text=tern"), [good])
        self.assertIn("Only a part", self.server.search("t", "payloadBytes=8")[0]["decodeFault"])

    def test_the_search_shows_decimals_and_floats_as_they_were_written(self):
        def header(subject, schema, **more):
            return b"\0" + struct.pack(">i", self.server.registry.register(subject, schema, **more))
        decimal = {"type": "bytes", "logicalType": "decimal", "precision": 78, "scale": 2}
        money = header("money", record("Money", ("sum", decimal)))
        sums = {"-12.34": 2, "0.05": 1, "0.00": 1, "-1.28": 1, "-2.56": 9, f"{Decimal(f'{-2**255}e-2'):f}": 32}
        values = [money + bytes([2 * size]) + int(text.replace(".", "")).to_bytes(size, signed=True)
                  for text, size in sums.items()]
        tenth = struct.pack("<f", 0.1)
        values.append(header("share", '"float"') + tenth)
        values.append(header("part", 'syntax = "proto3"; message P { float f = 1; }', schemaType="PROTOBUF")
                      + b"\0\r" + tenth)
        self.server.produce("numbers", [(None, value) for value in values])
        self.assertEqual([each["decoded"] for each in self.server.search("numbers")],
                         [*(f'{{"sum":"{text}"}}' for text in sums), "0.1", '{"f":0.1}'])

    def test_the_search_shows_doubles_with_the_fewest_digits_that_are_exact(self):
        schema = self.server.registry.register("reals", record("Real", ("s", "string"), ("d", "double")))
        digits, reals = b'\\"0.10000000000000001', (0.1, 0.1 + 0.2, -1 / 3, 100.0, 1.5e+300)
        head = b"\0" + struct.pack(">i", schema) + bytes([2 * len(digits)]) + digits
        self.server.produce("reals", [(None, head + struct.pack("<d", real)) for real in reals])
        self.assertEqual([each["decoded"].replace("e300", "e+300") for each in self.server.search("reals")],
                         [json.dumps({"s": digits.decode(), "d": real}, separators=(",", ":")) for real in reals])

    def test_the_search_leaves_a_message_with_a_schema_of_pulsar_alone(self):
        looks_alike = b"\0" + struct.pack(">i", self.server.registry.register("n-value", '"string"')) + b"\2k"
        client = pulsar.Client(self.server.url, logger=pulsar.ConsoleLogger(pulsar.LoggerLevel.Error))
        self.addCleanup(client.close)
        client.subscribe("n", "keeps", schema=pulsar.schema.StringSchema())
        client.create_producer("n", schema=pulsar.schema.StringSchema()).send(looks_alike.decode())
        found, = self.server.ask("GET", "persistent/public/default/n/search")["messages"]
        self.assertEqual((found["schemaVersion"], found.get("schemaId")), (0, None))


class Users(Case, GuardedCase):
    @classmethod
    def setUpClass(cls):
        cls.files = Certificates(cls.enterClassContext(tempfile.TemporaryDirectory()))
        cls.tls_port, = free_ports(1)
        cls.server = cls.enterClassContext(RegistryStandalone([
            *GUARDED, "authenticationProviders=AuthenticationProviderToken",
            f"geminga.schemaRegistryPortTls={cls.tls_port}", f"tlsCertificateFilePath={cls.files.path('server.pem')}",
            f"tlsKeyFilePath={cls.files.path('server.key')}"]))

    def registry_as(self, role, path=""):
        return Registry(self.server.registry.url + path, basic(role, token({"sub": role})))

    def test_a_login_is_needed_on_both_ports(self):
        self.refused(401, self.server.registry.ask, "GET", "subjects")
        self.refused(401, Registry(self.server.registry.url, basic("admin", "wrong")).ask, "GET", "subjects")
        context = ssl.create_default_context(cafile=self.files.path("ca.pem"))
        secure = Registry(f"https://127.0.0.1:{self.tls_port}", f"Bearer {ADMIN}", context)
        self.assertEqual(name_of(secure, secure.register("tls", record("Secure"))), "Secure")

    def test_the_rights_on_a_topic_hold_for_its_subjects(self):
        subject, writer, reader = f"{self.topic}-value", self.registry_as(self.role), self.registry_as("reader")
        self.refused(40301, writer.ask, "GET", "subjects")
        operator = Operator(self.server.http.rpartition(":")[2], role=self.role)
        self.assertEqual([operator.request("GET", f"v3/registry/public/{name}/subjects")[0]
                          for name in ("default", "gone")], [403, 403])
        self.allow(self.role, WRITE)
        self.allow("reader", READ)
        number = writer.register(subject, record("Order"))
        writer.register("shared.avsc", record("Shared"))
        self.assertEqual(name_of(reader, number), "Order")
        for registry, method, path, body in (
                (reader, "POST", f"subjects/{subject}/versions", {}), (reader, "POST", "subjects/any/versions", {}),
                (writer, "POST", "subjects/other-value/versions", {}), (writer, "DELETE", f"subjects/{subject}", None),
                (writer, "PUT", f"config/{subject}", {}), (writer, "PUT", "config", {}), (writer, "PUT", "mode", {}),
                (self.registry_as(self.role, "/namespaces/pulsar/system"), "GET", "subjects", None)):
            with self.subTest(method=method, path=path):
                self.refused(40301, registry.ask, method, path, body)
        results(self.admin.create_acls([acl(self.role, admin.AclOperation.ALL, self.topic)]))
        writer.ask("PUT", f"config/{subject}", {"compatibility": "FULL"})
        self.assertEqual(writer.ask("DELETE", f"subjects/{subject}"), [1])
        self.refused(40301, writer.ask, "PUT", "config", {})
        self.refused(40301, writer.ask, "DELETE", "subjects/shared.avsc")

    def test_a_subject_with_the_name_of_a_partition_belongs_to_kafkas_topic_of_that_name(self):
        other, writer = f"{self.topic}-partition-0", self.registry_as(self.role)
        self.allow(self.role, WRITE)
        self.refused(40301, writer.register, f"{other}-value", record("Order"))
        results(self.admin.create_acls([acl(self.role, WRITE, other)]))
        self.assertEqual(name_of(writer, writer.register(f"{other}-value", record("Order"))), "Order")


class Ids(Case):
    def test_brokers_that_register_at_once_and_are_killed_give_each_id_to_one_schema(self):
        cluster, ports = Cluster(1), free_ports(3)
        servers = self.enterContext(ListenerBrokers(cluster, [
            Broker(cluster, Address(), [*ONE_COPY, f"geminga.schemaRegistryPort={port}"]) for port in ports]))
        registries, answered = [Registry(f"http://127.0.0.1:{port}") for port in ports], {}
        registries[0].ask("PUT", "config", {"compatibility": "NONE"})

        def work(worker):
            for name in (f"R{worker % 4}_{number}" for number in range(25)):  # some pairs of workers have the same
                try:
                    number = registries[worker % 3].register("s", record(name))
                except (OSError, HTTPException):
                    self.assertEqual(worker % 3, 2)
                    number = registries[0].register("s", record(name))
                self.assertEqual(answered.setdefault(number, name), name)
                self.assertEqual(name_of(registries[(worker + 1) % 2], number), name)

        with ThreadPoolExecutor(6) as pool:
            done = pool.map(work, range(6))
            wait_until("some are registered", lambda: len(answered) >= 10)
            servers.brokers[2].end(signal.SIGKILL)
            list(done)
        self.assertEqual(sorted(answered), list(range(1, 101)))
        self.assertEqual(registries[1].get("subjects/s/versions"), list(range(1, 101)))
        self.assertEqual({number: name_of(registries[1], number) for number in answered}, answered)

    def test_a_restored_cluster_has_the_schemas_and_repeats_no_later_id(self):
        place = Place(self.enterContext(tempfile.TemporaryDirectory()))
        with RegistryStandalone(place.config) as original:
            kept = original.registry.register("a", record("Kept"))
            self.geminga("backup", "--admin-url", original.http)
            lost = original.registry.register("b", record("Lost"))
        restored = RegistryStandalone(["geminga.restoreDiskUsagePercent=100"])
        place.restore("--data-dir", Path(restored.folder.name, "data"))
        with restored:
            self.assertGreaterEqual(restored.registry.register("c", record("New")), DRAWN)
            self.assertEqual([name_of(restored.registry, number) for number in (kept, lost)], ["Kept", None])

    def test_a_copied_directory_repeats_no_later_id(self):
        with RegistryStandalone() as server:
            data, kept = Path(server.folder.name, "data"), Path(server.folder.name, "kept")
            self.assertEqual(server.registry.register("a", record("Kept")), 1)
            server.end(signal.SIGKILL)
            shutil.copytree(data, kept)
            server.start()
            self.assertEqual(server.registry.register("b", record("Lost")), 2)
            server.end(signal.SIGKILL)
            data.rename(data.with_name("old"))
            kept.rename(data)
            server.start()
            self.assertGreaterEqual(server.registry.register("c", record("New")), DRAWN)
            self.geminga("restore", "adopt", "--admin-url", server.http)
            self.assertGreaterEqual(server.registry.register("d", record("Newer")), DRAWN)
            self.assertEqual([name_of(server.registry, number) for number in (1, 2)], ["Kept", None])


class Regions(Case):
    def setUp(self):
        self.east, self.west = self.regions = [self.enterContext(RegistryStandalone(name=name))
                                               for name in ("east", "west")]
        self.first = self.east.registry.register("A", record("A"))
        introduce(self.regions)

    def expect_equal(self):
        paths = "schemas?deleted=true", "config"
        wait_until("both regions have the same", lambda: all(
            self.east.registry.get(path) == self.west.registry.get(path) for path in paths))

    def test_regions_that_register_while_apart_keep_every_id(self):
        replicate(self.regions)
        self.expect_equal()
        self.west.end(signal.SIGKILL)
        ids = {"E": self.east.registry.register("s", record("E", ("a", "A")), references=reference("A"))}
        self.east.end(signal.SIGKILL)
        self.west.start()
        ids["W"] = self.west.registry.register("s", record("W"))
        self.east.start()
        self.assertEqual([(number - DRAWN) % 2 for number in ids.values()], [0, 1])
        self.expect_equal()
        self.assertEqual({name_of(region.registry, number): number for region in self.regions
                          for number in ids.values()}, ids)
        self.west.registry.ask("PUT", "config", {"compatibility": "FULL"})
        self.west.registry.ask("DELETE", "subjects/s")
        self.expect_equal()
        self.assertEqual(self.east.registry.get("subjects"), ["A"])
        self.east.registry.ask("DELETE", "subjects/s?permanent=true")
        self.expect_equal()
        self.assertEqual(self.west.registry.get("subjects?deleted=true"), ["A"])

    def test_an_id_from_before_the_replication_is_not_replaced(self):
        self.assertEqual(self.west.registry.register("B", record("B")), self.first)
        replicate(self.regions)
        later = self.east.registry.register("C", record("C"))
        wait_until("a later one arrives", lambda: "C" in self.west.registry.get("subjects"))
        self.assertEqual(name_of(self.west.registry, later), "C")
        wait_until("the difference is named", lambda: "different schemas with the same id" in run(
            "region", "status", "--url", self.west.http).stdout)
        self.assertEqual([name_of(region.registry, self.first) for region in self.regions], ["A", "B"])
        self.assertEqual(self.west.registry.get("subjects"), ["B", "C"])
