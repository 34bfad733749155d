"""Each key, property, option and member of a rule that MQTT's listener accepts has an effect, or is refused.

A row names the test that shows it, in this file or another, or says why it is harmless."""

import re
import signal
import subprocess
import tempfile
import unittest
from pathlib import Path

from tests.interop.support import mqtt_wire as wire
from tests.interop.support.mqtt_admin import GUARDED, Operator
from tests.interop.support.mqtt_servers import MqttCase, MqttStandalone
from tests.interop.support.servers import ROOT, program, wait_until

LISTENER = ROOT / "broker/listeners/mqtt"
BAD_NAME, WINDOW_EXCEEDED, BAD_ALIAS = 0x90, 0x93, 0x94


class Harmless(str):
    pass


KEYS = {
    "mqttListeners": "all_transports_exchange_small_and_large_messages",
    "defaultTenant": "a_port_without_a_namespace_has_the_default_one",
    "defaultNamespace": "a_port_without_a_namespace_has_the_default_one",
    "mqttMessageMaxLength": "a_message_larger_than_a_call_passes_in_both_directions",
    "mqttAuthenticationEnabled": "protection_that_would_be_missing_stops_the_start",
    "mqttAuthorizationEnabled": "protection_that_would_be_missing_stops_the_start",
    "geminga.mqttMaxTopicLevels": "limits_of_publishes_hold",
    "geminga.mqttMaxTopicAliases": "limits_of_publishes_hold",
    "geminga.mqttReceiveMaximum": "limits_of_publishes_hold",
    "geminga.mqttBufferBytes": "incomplete_packets_beyond_the_budget_end_their_connections",
    "geminga.mqttMaxOutputBytes": "devices_that_do_not_read_hold_nobody_up",
    "geminga.mqttConnectTimeoutMs": "a_connection_without_connect_is_closed",
    "geminga.mqttStopMs": Harmless("it only spreads the closes of a stop over time"),
    "geminga.mqttMaxKeepAliveSeconds": "limits_are_announced_and_kept",
    "geminga.mqttMaxConnectsPerSecond": "connections_beyond_the_rate_are_refused_for_a_while",
    "geminga.mqttCloseOnDeniedPublish": "version_3_closes_at_a_forbidden_publish",
    "geminga.mqttAmqTopic": "the_key_leaves_only_the_messages_of_a_rule",
    "geminga.mqttClaimTimeoutMs": "all_that_is_stored_is_read_back_after_a_kill",
    "geminga.mqttShards": "any_broker_answers_for_all_shards",
    "geminga.mqttCacheBytes": Harmless("it only decides whether a payload is read from memory or from a bookie"),
    "geminga.mqttCheckpointBytes": "state_and_connections_survive_checkpoints_and_a_move",
    "geminga.mqttMaxSubscriptions": "further_filters_are_refused_and_present_ones_replaced",
    "geminga.mqttMaxInflight": "windows_of_deliveries_hold",
    "geminga.mqttMaxInflightV3": "windows_of_deliveries_hold",
    "geminga.mqttMaxInflightQos2V3": "only_mqtt_3_has_a_smaller_window_for_qos_2",
    "geminga.mqttMaxInboxMessages": "a_full_inbox_drops_its_oldest_unsent_messages_and_says_so",
    "geminga.mqttMaxInboxBytes": "bytes_fill_an_inbox_too",
    "geminga.mqttInboxQuotaBytes": "a_session_at_its_quota_ends_and_its_device_is_told",
    "geminga.mqttDropWhenFull": "a_full_inbox_drops_its_oldest_unsent_messages_and_says_so",
    "geminga.mqttMaxShardSessionBytes": "a_full_shard_refuses_only_new_sessions_and_filters",
    "geminga.mqttMaxShardRetainedBytes": "new_topics_are_refused_and_all_acknowledged_ones_are_kept",
    "geminga.mqttMaxShardMessages": "a_full_shard_spares_short_inboxes",
    "geminga.mqttMaxTakeoversPerSecond": "devices_with_one_id_do_not_replace_each_other_for_ever",
    "geminga.mqttMaxSessionExpirySeconds": "a_long_session_expiry_is_shortened",
    "geminga.mqttMaxSharedGroups": "groups_are_limited_in_number_and_length",
    "geminga.mqttSharedGroupBytes": "stuck_members_stay_within_the_budget_and_lose_nothing",
}
OF_SERVERS = ("assigned_id", "server_keep_alive", "response_information", "server_reference", "maximum_qos",
              "retain_available", "wildcards_available", "identifiers_available", "shared_available")
PROPERTIES = {
    **dict.fromkeys(("format", "content_type", "response_topic", "correlation", "user"),
                    "properties_are_forwarded_unchanged"),
    **dict.fromkeys(OF_SERVERS, "properties_of_servers_are_refused"),
    "expiry": "messages_expire_unless_their_delivery_has_begun",
    "identifier": "an_identifier_lasts_until_the_subscription_is_replaced",
    "session_expiry": "disconnect_can_end_a_session_but_not_make_it_last",
    "auth_method": "auth_needs_a_known_method",
    "auth_data": "auth_renews_a_token",
    "request_problem": "problem_information_can_be_declined",
    "will_delay": "a_will_waits_for_its_delay_or_the_end_of_its_session",
    "request_response": Harmless("a server may leave the response information out (MQTT 5.0, 3.1.2.11.6)"),
    "reason": Harmless("it is a text for people (MQTT 5.0, 3.4.2.2.2)"),
    "receive_maximum": "the_window_of_the_client_holds",
    "alias_maximum": "the_first_names_get_aliases",
    "alias": "aliases_stand_for_names",
    "maximum_size": "a_message_that_is_too_large_is_skipped",
}
OPTIONS = {
    "QOS": "a_message_arrives_with_the_lower_qos",
    "NO_LOCAL": "no_local_hides_own_messages",
    "RETAIN_AS_PUBLISHED": "retain_as_published_keeps_the_flag",
    "RETAINED_IF_NEW": "retain_handling_decides_on_retained_messages",
    "RETAINED_NEVER": "retain_handling_decides_on_retained_messages",
}
MEMBERS = {
    **dict.fromkeys(("filter", "topic", "orderBy"), "a_rule_orders_by_a_level_and_its_topic_carries_only_its_names"),
    **dict.fromkeys(("role", "clientId", "publish", "subscribe"), "patterns_keep_a_device_within_its_own_topics"),
    "direction": "to_pulsar_reaches_existing_topics_and_no_device",
    "name": "from_pulsar_names_the_messages_of_an_existing_topic",
    "batches": "batches_keep_the_name_and_properties_of_each_message",
    "amqTopic": "a_rule_keeps_messages_from_the_exchange",
    "deny": "a_denial_reaches_subscriptions_inboxes_and_retained_messages",
}


def found_in(path, pattern):
    return re.findall(pattern, path.read_text())


class Tables(unittest.TestCase):
    def test_everything_that_is_accepted_has_a_row(self):
        members = found_in(LISTENER / "rules/document.c", r'members_check\(value, "(.*?)"')
        options = [name for path in (ROOT / "proto/mqtt").glob("*.h")
                   for name in found_in(path, r"PROTO_MQTT_OPTION_(\w+) =")]
        keys = found_in(LISTENER / "listener.c", r'(?:TEXT|BYTES|NUMBER|SECONDS|KEY)\(\s*"(.*?)"')
        for table, names in ((KEYS, keys),
                             (PROPERTIES, wire.PROPERTIES), (OPTIONS, options),
                             (MEMBERS, ", ".join(members).split(", "))):
            self.assertEqual(set(table), set(names))

    def test_the_test_of_a_key_sets_it(self):
        sources = [path.read_text() for path in Path(__file__).parent.rglob("*.py")]
        for key, test in KEYS.items():
            if not isinstance(test, Harmless):
                self.assertTrue(any(f"def test_{test}(" in text and f"{key}=" in text for text in sources), key)

    def test_every_named_test_exists(self):
        tests = {name for path in Path(__file__).parent.rglob("*.py") for name in found_in(path, r"def test_(\w+)")}
        rows = [*KEYS.values(), *PROPERTIES.values(), *OPTIONS.values(), *MEMBERS.values()]
        self.assertEqual({row for row in rows if not isinstance(row, Harmless)} - tests, set())

    def test_protection_that_would_be_missing_stops_the_start(self):
        file = Path(self.enterContext(tempfile.TemporaryDirectory(prefix="mqtt-")), "broker.conf")
        for line, advice in (("mqttAuthenticationEnabled=true", "needs authenticationEnabled"),
                             ("mqttAuthorizationEnabled=true", "needs authorizationEnabled"),
                             ("password_file passwords", "basicAuthConf"), ("acl_file acls", "set-permissions"),
                             ("allow_anonymous false", "authenticationEnabled")):
            file.write_text(f"mqttListeners=mqtt://127.0.0.1:0\n{line}\n")
            done = subprocess.run([program(), "config", "check", "standalone", file], capture_output=True, text=True,
                                  check=False)
            self.assertNotEqual(done.returncode, 0, line)
            self.assertIn(advice, done.stdout + done.stderr)


class SmallLimits(MqttCase):
    config = ("geminga.mqttShards=1", "geminga.mqttMaxTopicLevels=3", "geminga.mqttMaxTopicAliases=2",
              "geminga.mqttReceiveMaximum=2", "geminga.mqttMaxInflight=3", "geminga.mqttMaxInflightV3=2",
              "geminga.mqttConnectTimeoutMs=1000", "geminga.mqttClaimTimeoutMs=100",
              "geminga.mqttMaxInflightQos2V3=1")

    def test_all_that_is_stored_is_read_back_after_a_kill(self):
        operator = Operator(self.server.http_port)
        documents = {
            "rules": [{"filter": "up/+", "topic": "up", "direction": "to-pulsar", "orderBy": [2], "batches": True,
                       "amqTopic": False},
                      {"filter": "down", "topic": "down", "direction": "from-pulsar", "name": "down"}],
            "permissions": [{"role": "*", "clientId": "*", "publish": ["#"], "subscribe": ["#"], "deny": ["a/no"]}]}
        self.assertEqual({name for items in documents.values() for item in items for name in item}, set(MEMBERS))
        with MqttStandalone(GUARDED) as guarded:  # patterns need authorization
            Operator(guarded.http_port).mqtt("PUT", "permissions", patterns := documents.pop("permissions"))
            guarded.end(signal.SIGKILL)
            guarded.start()
            self.assertEqual(Operator(guarded.http_port).mqtt("GET", "permissions"), patterns)
            Operator(guarded.http_port).mqtt("DELETE", "permissions")
            self.assertFalse(Operator(guarded.http_port).mqtt("GET", "permissions"))
        properties = {"format": 1, "content_type": "t", "response_topic": "r", "correlation": b"\0",
                      "user": [("k", "v")]}
        for name, document in documents.items():
            operator.mqtt("PUT", name, document)
        device, will = self.resume(), wire.Will(f"{self.topic}/will", "gone", 1, True, expiry=3600, **properties)
        device.subscribe(f"{self.topic}/+", 2, wire.NO_LOCAL | wire.RETAIN_AS_PUBLISHED, identifier=7)
        device.disconnect()
        self.connect(will=will).publish(f"{self.topic}/message", "x", 2, True, expiry=3600, **properties)
        self.server.end(signal.SIGKILL)
        self.server.start()
        operator, device = Operator(self.server.http_port), self.resume(device.client_id)
        device.publish(f"{self.topic}/own", qos=1)
        for payload, qos in ((b"x", 2), (b"gone", 1)):
            found = device.receive(timeout=9)  # by default the will comes after 10 s
            self.assertIn(found.properties.pop("expiry"), range(3000, 3601))
            self.assertEqual((found.payload, found.qos, found.retain, found.properties),
                             (payload, qos, True, properties | {"identifier": [7]}))
        for name, document in documents.items():
            self.assertEqual(operator.mqtt("GET", name), document)
            operator.mqtt("DELETE", name)
            self.assertFalse(operator.mqtt("GET", name))

    def test_limits_of_publishes_hold(self):
        client = self.connect()
        self.assertEqual([client.publish(name, qos=1) for name in ("a/b/c", "a/b/c/d")], [0, BAD_NAME])
        self.assertEqual(client.publish("a", qos=1, alias=2), 0)
        client.start_publish("a", qos=1, alias=3)
        self.assertEqual(client.wait_closed(), BAD_ALIAS)
        client = self.connect()
        for _ in range(2):
            self.assertEqual(client.expect(wire.PUBREC, client.start_publish("a", qos=2)).code, 0)
        client.start_publish("a", qos=2)
        self.assertEqual(client.wait_closed(), WINDOW_EXCEEDED)

    def test_windows_of_deliveries_hold(self):
        clients = {3: self.subscriber(self.topic), 2: self.subscriber(self.topic, version=4)}
        sender = self.connect()
        for _ in range(5):
            sender.publish(self.topic, qos=1)
        for window, client in clients.items():
            client.unsubscribe(self.topic)  # its answer follows what the window allows
            self.assertEqual([found.kind for found in client.passed], [wire.PUBLISH] * window)

    def test_only_mqtt_3_has_a_smaller_window_for_qos_2(self):
        clients = {3: self.connect(), 1: self.connect(version=4)}
        sender = self.connect()
        for client in clients.values():
            client.subscribe(self.topic, 2)
        for _ in range(5):
            sender.publish(self.topic, qos=2)
        for window, client in clients.items():
            client.unsubscribe(self.topic)
            self.assertEqual([found.kind for found in client.passed], [wire.PUBLISH] * window)

    def test_a_connection_without_connect_is_closed(self):
        with self.assertRaises(wire.Closed):
            self.dial().read(timeout=9)  # the default is 10 s

    def test_properties_of_servers_are_refused(self):
        for name in OF_SERVERS:
            value = "x" if wire.PROPERTIES[name][1] == "text" else 1
            self.assertIn(self.dial().connect(**{name: value}).code, (0x81, 0x82), name)


class OtherNamespace(MqttCase):
    config = ("geminga.mqttShards=1", "defaultTenant=acme", "defaultNamespace=trucks")

    def test_a_port_without_a_namespace_has_the_default_one(self):
        self.assertEqual(self.dial().connect().code, 0x88)
        operator = Operator(self.server.http_port)
        operator.pulsar("PUT", "tenants/acme", {"allowedClusters": ["standalone"]})
        operator.pulsar("PUT", "namespaces/acme/trucks", {})
        wait_until("the port serves its namespace", lambda: self.dial().connect().code == 0)
