"""The registry finds a schema in the spellings that protoc, Avro's Java library and Wire make of it. Confluent's Java
client, and so Kafka Connect, parses schemas with the last two, and prints them anew before a lookup. The real Protobuf
files are those of two packages."""

import base64
import json
import os
import random
import subprocess
import sys
import tempfile
import unittest
from pathlib import Path
from urllib.parse import quote

from tests.interop.support.registries import fetch, java_command, kept
from tests.interop.support.schema_registry import PATIENCE_S, Registry, RegistryStandalone
from tests.interop.support.servers import ROOT

SOURCE = ROOT / "tests/interop/java_registry"
BUILT_IN = ("google/protobuf/", "google/type/")
OWN_FILE = r'''syntax = "proto2";
package shop;
import "google/api/annotations.proto";
import "google/api/field_behavior.proto";
import "google/protobuf/descriptor.proto";
message Rule {
  enum Level { NONE = 0; LOW = -1; HIGH = 2; }
  message Limit { optional double most = 1; repeated sint64 steps = 2 [packed = true]; }
  oneof kind { option (note) = "of \"kind\"\n"; Limit limit = 1; string name = 2; }
  map<string, Level> levels = 3;
  optional float ratio = 4 [default = 1.10, (rule).limit.most = 1e2,
    (rule).limit.steps = -0x10, (rule).limit.steps = 3];
  optional double size = 5 [default = 10.0e20,
    (rule) = { levels { key: "b" value: LOW } levels { key: "a" value: HIGH }, ratio: 0.1 }];
  optional int32 count = 6 [default = -010, (google.api.field_behavior) = OUTPUT_ONLY,
    (google.api.field_behavior) = REQUIRED];
  optional string word = 7 [default = "é \303\251 \u00e9"];
  optional bytes magic = 8 [default = "\377\xfe a", (rule).name = "\303\251"];
  optional bytes none = 9 [default = ""];
}
extend google.protobuf.FieldOptions {
  optional Rule rule = 50001 [retention = RETENTION_RUNTIME, targets = TARGET_TYPE_FIELD];
}
extend google.protobuf.OneofOptions { optional string note = 50001; }
service Rules {
  rpc Get(Rule) returns (Rule) { option (google.api.http) = { get: "/a", additional_bindings { get: "/b" } }; }
}
'''
# Prints each file's imports and descriptor, and the full names of its messages and enums.
SPLIT = '''
import base64, json, sys
from google.protobuf.descriptor_pb2 import FileDescriptorSet
def names(scope, messages, enums):
    inner = (names(f"{scope}.{each.name}", each.nested_type, each.enum_type) for each in messages)
    own = [each for each in messages if not each.options.map_entry] + list(enums)
    return sum(inner, [f"{scope}.{each.name}" for each in own])
json.dump({file.name: [list(file.dependency), base64.b64encode(file.SerializeToString()).decode(),
                       names(file.package, file.message_type, file.enum_type)]
           for file in FileDescriptorSet.FromString(sys.stdin.buffer.read()).file}, sys.stdout)
'''


def reprint(kind, texts):
    lines = "".join(f"{kind} {base64.b64encode(text.encode()).decode()}\n" for text in texts)
    done = subprocess.run(java_command("java-registry", SOURCE, "Printing"), input=lines, text=True,
                          stdout=subprocess.PIPE, check=True, timeout=PATIENCE_S)
    return [base64.b64decode(line).decode() for line in done.stdout.splitlines()]


def compile_files(folder):
    """Returns [text, imports, descriptor, types] by the name of a file, each file behind its imports."""
    wanted = SOURCE / "requirements.txt"
    packages = kept("protoc", wanted.read_text() + sys.version, lambda target: fetch(
        sys.executable, "-m", "pip", "install", "-q", "--no-compile", "--target", str(target), "-r", str(wanted)))
    roots = [packages / "grpc_tools/_proto", packages, folder]
    (folder / "own.proto").write_text(OWN_FILE)
    paths = {str(path.relative_to(root)): path for root in roots[:2] for path in sorted(root.glob("google/**/*.proto"))}
    paths = {name: path for name, path in paths.items() if "\nedition = " not in path.read_text()}
    paths["own.proto"] = folder / "own.proto"

    def python(*words, **more):
        return subprocess.run([sys.executable, *words], env=os.environ | {"PYTHONPATH": str(packages)}, check=True,
                              stdout=subprocess.PIPE, timeout=PATIENCE_S, **more).stdout

    python("-m", "grpc_tools.protoc", *(f"-I{root}" for root in roots), "--include_imports", f"-o{folder}/set", *paths)
    files = json.loads(python("-c", SPLIT, input=(folder / "set").read_bytes()))
    return {name: [paths[name].read_text(), *parts] for name, parts in files.items()}


def avro_type(source, names, depth=0):
    """A type with members that Java drops, rewrites or keeps."""
    def some(**members):
        return {name: source.choice(values) for name, values in members.items() if source.random() < 0.3}

    nesting = ["record", "array", "map", "union"] if depth < 3 else []
    kind = source.choice(["int", "double", "fixed", "enum", "earlier", *nesting])
    if kind == "earlier":
        return source.choice(names) if names else "string"
    if kind == "union":
        return ["null", avro_type(source, names, 3)]
    result = {"type": kind} | some(doc=["d", "é\n", None, 7], name=["n"], size=[2], values=["int"],
                                   own=[1.5, None, {"a": [1e3]}], logicalType=["date"],
                                   aliases=[[], ["A", "a.B"], ["b.A", "b.A"]], default=[None, 1])
    if kind in ("fixed", "enum", "record"):
        space = source.choice("ab")
        result |= {"name": f"T{len(names)}", "namespace": space, "size": 2, "symbols": ["X", "Y"]}
        names.append(f"{space}.{result['name']}")
    if kind in ("array", "map"):
        result["items" if kind == "array" else "values"] = avro_type(source, names, depth + 1)
    if kind == "record":
        result["fields"] = [{"name": f"f{number}", "type": avro_type(source, names, depth + 1)} | some(
            doc=["d", None], order=["ascending", "IGNORE", "descending"], aliases=[[], ["x", "y"]], size=[1],
            default=[0, 1e30, "2.50", "NaN", None]) for number in range(source.randrange(4))]
    return result


class Spellings(unittest.TestCase):
    def setUp(self):
        self.server = self.enterContext(RegistryStandalone())

    def expect_found(self, registry, subject, number, texts, **more):
        for form, text in texts.items():
            with self.subTest(subject=subject, form=form):
                self.assertEqual(registry.ask("POST", f"subjects/{subject}", {"schema": text, **more})["id"], number)

    def test_avro_is_found_as_java_prints_it(self):
        source, registry = random.Random(5), self.server.registry
        texts = [f"// {number}\n/**/{json.dumps(avro_type(source, []), indent=1)}" for number in range(300)]
        for number, (text, printed) in enumerate(zip(texts, reprint("AVRO", texts), strict=True)):
            self.expect_found(registry, f"s{number}", registry.register(f"s{number}", text), {text: printed})

    def test_protobuf_is_found_in_each_form_whichever_was_registered(self):
        files = compile_files(Path(self.enterContext(tempfile.TemporaryDirectory())))
        self.assertGreater(len(files), 50)
        for first in "text", "descriptor":
            self.server.ask("PUT", f"namespaces/public/{first}")
            registry, served = Registry(f"{self.server.registry.url}/namespaces/public/{first}"), []
            for name, (text, imports, descriptor, _) in files.items():
                if name.startswith("google/protobuf/"):
                    continue  # some need editions
                subject, forms = quote(name, safe=""), {"text": text, "descriptor": descriptor}
                more = {"schemaType": "PROTOBUF", "references": [
                    {"name": each, "subject": each, "version": 1} for each in imports if not each.startswith(BUILT_IN)]}
                number = registry.register(subject, forms[first], **more)
                self.assertEqual({registry.register(subject, form, **more) for form in forms.values()}, {number}, name)
                answers = {query: registry.get(f"schemas/ids/{number}{query}")["schema"]
                           for query in ("", "?format=serialized")}
                self.expect_found(registry, subject, number, answers, **more)
                served.append((subject, number, more, answers[""]))
            registry.headers["User-Agent"] = "Java/25"
            printed = reprint("PROTOBUF", [each[3] for each in served])
            for (subject, number, more, _), text in zip(served, printed, strict=True):
                self.expect_found(registry, subject, number, {"printed by Wire": text}, **more)

    def test_each_type_of_google_type_is_built_in(self):
        for name, (*_, types) in compile_files(Path(self.enterContext(tempfile.TemporaryDirectory()))).items():
            if name.startswith("google/type/"):
                fields = "".join(f"{each} f{number} = {number};" for number, each in enumerate(types, 1))
                text = f'syntax = "proto3"; import "{name}"; message M {{{fields}}}'
                self.assertGreater(self.server.registry.register(quote(name, safe=""), text, schemaType="PROTOBUF"), 0)
