"""Compares the tables of proto/kafka with the definitions of the messages in Kafka's client jar."""

import json
import re
import unittest
import zipfile
from pathlib import Path

from tests.interop.support.kafka_java import jars, run
from tests.interop.support.kafka_messages import covers
from tests.interop.support.servers import program

# Tagged fields that only Kafka's own brokers and controllers use. The codec skips them.
LEFT_OUT = {"ClusterId", "ReplicaState", "ReplicaDirectoryId", "HighWatermark", "DivergingEpoch", "SnapshotId",
            "ZkMigrationReady"}
# Only the responses of share groups lack these defaults in Kafka.
LEADER_DEFAULTS = {"LeaderId": -1, "LeaderEpoch": -1}


def member_name(field):
    return re.sub(r"(?<!^)(?=[A-Z])", "_", field["name"].replace("V3AndBelow", "")).lower()


def default_of(field, defaults):
    text = str(field.get("default", defaults.get(field["name"], 0))).lower()
    return 0 if text in ("", "null", "false") else 1 if text == "true" else int(text, 0)


def described(fields, version, shared, defaults):
    """The fields of one version, in the form of tests/unit/proto/kafka_tables.c."""
    result = []
    for field in fields:
        if not covers(field["versions"], version) or ("tag" in field and field["name"] in LEFT_OUT):
            continue
        item = field["type"].removeprefix("[]")
        inner = field.get("fields") or shared.get(item, [])
        result.append([
            member_name(field), field["type"].replace(item, "struct") if inner else field["type"],
            covers(field.get("nullableVersions", "none"), version), int(field.get("tag", -1)),
            default_of(field, defaults),
            described(inner, version, shared, LEADER_DEFAULTS if item == "LeaderIdAndEpoch" else {})])
    return result


class Tables(unittest.TestCase):
    maxDiff = None

    def test_every_version_of_every_message_has_the_fields_that_kafka_defines(self):
        lines = run([Path(program()).parent / "tests/unit/kafka_tables"]).splitlines()
        self.assertGreater(len(lines), 400)
        with zipfile.ZipFile(next(Path(jars()).parent.glob("kafka-clients-*.jar"))) as jar:
            for name, key, version, is_flexible, fields in map(json.loads, lines):
                message = json.loads(re.sub(r"(?m)^\s*//.*", "", jar.read(f"common/message/{name}.json").decode()))
                shared = {struct["name"]: struct["fields"] for struct in message.get("commonStructs", [])}
                is_refused = name.startswith("Produce") and version < 3
                where = f"{name} {version}"
                self.assertTrue(is_refused or covers(message["validVersions"], version), where)
                self.assertEqual(key, message.get("apiKey", -1), where)
                self.assertEqual(is_flexible, covers(message["flexibleVersions"], version), where)
                self.assertEqual(fields, described(message["fields"], version, shared, {}), where)
