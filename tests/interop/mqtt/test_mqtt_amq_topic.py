"""Messages of devices reach the queues that are bound to amq.topic."""

import signal
import unittest
import urllib.request
from concurrent.futures import ThreadPoolExecutor

from tests.interop.support import mqtt_wire as wire
from tests.interop.support.amqp_servers import AmqpBrokers, AmqpStandalone
from tests.interop.support.amqp_wire import Client
from tests.interop.support.mosquitto_files import WITH_USERS
from tests.interop.support.mqtt_admin import Operator, login
from tests.interop.support.mqtt_processes import UNPERMITTED, connect_patiently
from tests.interop.support.mqtt_wire import Will, unique
from tests.interop.support.servers import free_ports, wait_until

EXCHANGE, FEW_SHARDS = "amq.topic", "geminga.mqttShards=3"
REFUSED, DENIED = "geminga_amqp_messages_refused_total", "geminga_amqp_messages_denied_total"
ONE_ONLY = {"x-max-length": 1, "x-overflow": "reject-publish"}


class Case(unittest.TestCase):
    def setUp(self):
        self.topic = unique()

    def device(self, client_id=None, **options):
        return self.enterContext(connect_patiently(self.mqtt_port, client_id, UNPERMITTED, **options))

    def channel(self):
        return self.enterContext(self.server.connect()).channel(confirms=True)

    def bound(self, channel, key="#", arguments=None, **flags):
        queue = channel.declare(unique("q"), arguments, **flags).queue
        channel.bind(queue, EXCHANGE, f"{self.topic}.{key}")
        return queue


def bodies(channel, queue):
    return [message.body for message in channel.drain(queue)]


class Standalone(Case):
    @classmethod
    def setUpClass(cls):
        cls.mqtt_port, = free_ports(1)
        cls.server = cls.enterClassContext(AmqpStandalone([FEW_SHARDS], flags=[f"--mqtt-port={cls.mqtt_port}"]))
        cls.root = Operator(cls.server.http_port)

    def test_a_message_is_converted_as_by_rabbitmq(self):
        channel, device = self.channel(), self.device()
        device.publish(f"{self.topic}/before", qos=1)
        queue, other = self.bound(channel, "*.v1/2"), self.bound(channel, "other")
        device.publish(f"{self.topic}/a/v1.2", "on", 1, content_type="text/plain", correlation="c1", expiry=600,
                       response_topic="re/ply", user=[("k", "v"), ("CC", f"{self.topic}.other"), ("x-death", "1")])
        got, = channel.drain(queue)
        self.assertEqual((got.exchange, got.key, got.body), (EXCHANGE, f"{self.topic}.a.v1/2", b"on"))
        self.assertEqual(got.properties, {
            "content_type": "text/plain", "correlation_id": "c1", "delivery_mode": 2, "expiration": "600000",
            "headers": {"x-mqtt-publish-qos": 1, "k": "v", "x-reply-to-topic": "re.ply"}})
        self.assertEqual(bodies(channel, other), [])

    def test_each_message_comes_once_and_in_order(self):
        channel, device, subscriber = self.channel(), self.device(), self.device()
        queues = [self.bound(channel), self.bound(channel, exclusive=True)]
        channel.bind(queues[0], EXCHANGE, f"{self.topic}.*")
        subscriber.subscribe(f"{self.topic}/#", 1)
        sent = [b"%d" % number for number in range(90)]
        for number, payload in enumerate(sent):
            device.start_publish(f"{self.topic}/a", payload, number % 3, retain=True)
        device.expect(wire.PUBREC, device.last_id)
        self.device().subscribe(f"{self.topic}/#", 1)  # gets a retained message
        self.assertEqual([bodies(channel, queue) for queue in queues], [sent, sent])
        self.assertEqual([message.payload for message in subscriber.drain()], sent)

    def test_a_stream_gets_them_too(self):
        channel = self.channel()
        stream = self.bound(channel, arguments={"x-queue-type": "stream"})
        self.assertEqual(self.device().publish(f"{self.topic}/a", "on", 2), 0)
        channel.qos(1)
        channel.consume(stream, arguments={"x-stream-offset": "first"})
        self.assertEqual(channel.receive().body, b"on")

    def test_a_will_comes_and_a_long_name_does_not(self):
        channel = self.channel()
        channel.consume(self.bound(channel))
        device = self.device(will=Will(f"{self.topic}/state", "gone", 1))
        refused = self.server.metric(REFUSED)
        self.assertEqual(device.publish(f"{self.topic}/{'n' * 255}", "long", 1), 0)
        wait_until("it is counted", lambda: self.server.metric(REFUSED) == refused + 1)
        with urllib.request.urlopen(f"http://127.0.0.1:{self.server.http_port}/metrics") as page:
            self.assertIn(b'event="a message of MQTT was not routed"', page.read())
        device.close()
        self.assertEqual(channel.receive().body, b"gone")

    def test_a_full_queue_delays_the_acknowledgement_through_restarts(self):
        channel, session = self.channel(), {"client_id": unique("c"), "clean": False, "session_expiry": 600}
        full, free, device = self.bound(channel, arguments=ONE_ONLY), self.bound(channel), self.device(**session)
        device.publish(f"{self.topic}/a", "1", 1)
        refused = self.server.metric(REFUSED)
        device.publish(f"{self.topic}/a", "dropped", 0)
        waiting = device.start_publish(f"{self.topic}/a", "2", 2)
        wait_until("operators are told", lambda: EXCHANGE in str(self.root.mqtt("GET", "stats")["findings"]))
        wait_until("the other queue has all", lambda: channel.count(free) == 3)
        device.ping()
        self.assertEqual(device.passed, [])
        wait_until("the dropped message is counted", lambda: self.server.metric(REFUSED) == refused + 1)
        self.server.restart()
        wait_until("the message waits again", lambda: EXCHANGE in str(self.root.attempt("GET", "stats")))
        self.assertEqual(self.server.end(signal.SIGTERM), 0)
        self.server.start()
        channel, device = self.channel(), self.device(**session)
        device.start_publish(f"{self.topic}/a", "2", 2, packet_id=waiting, dup=True)
        channel.consume(full, no_ack=True)
        self.assertEqual(device.expect(wire.PUBREC, waiting).code, 0)
        self.assertEqual([channel.receive().body, channel.receive().body], [b"1", b"2"])
        self.assertEqual(bodies(channel, free), [b"1", b"dropped", b"2"])

    def test_a_full_queue_holds_up_only_the_devices_that_write_to_it(self):
        channel, name, large = self.channel(), f"{self.topic}/full", bytes(600_000)
        full, free = self.bound(channel, "full", ONE_ONLY), self.bound(channel, "free")
        self.addCleanup(channel.call, "queue.delete", queue=full)
        self.device().publish(name, "first", 1)
        flood = []
        for _ in range(30):  # more than fits into the three shards
            device = self.device()
            flood.append((device, device.start_publish(name, large, 1)))
            self.assertEqual(self.device().publish(f"{self.topic}/free", "x", 1), 0)
        self.assertEqual(channel.count(free), len(flood))
        taken = []
        with ThreadPoolExecutor(1) as pool:
            answers = pool.submit(lambda: [device.expect(wire.PUBACK, number).code for device, number in flood])
            wait_until("all are answered", lambda: taken.extend(bodies(channel, full)) or answers.done())
        codes = answers.result()
        self.assertEqual(set(codes), {0, 0x97})
        self.assertEqual([len(body) for body in taken + bodies(channel, full)],
                         [len("first"), *[len(large)] * codes.count(0)])
        self.assertEqual(self.device().publish(name, "last", 1), 0)

    def test_deleting_a_full_queue_ends_the_wait(self):
        channel, device = self.channel(), self.device()
        full = self.bound(channel, arguments=ONE_ONLY)
        device.publish(f"{self.topic}/a", qos=1)
        waiting = device.start_publish(f"{self.topic}/a", qos=1)
        wait_until("the queue is named", lambda: f"why={full}" in self.server.whole_log())
        channel.call("queue.delete", queue=full)
        self.assertEqual(device.expect(wire.PUBACK, waiting).code, 0)

    def test_a_hash_chooses_again_when_its_queue_is_deleted(self):
        channel, device = self.channel(), self.device()
        exchange, plain = channel.declare_exchange(unique(), "x-consistent-hash"), self.bound(channel)
        channel.call("exchange.bind", source=EXCHANGE, destination=exchange, key=f"{self.topic}.#")
        full, other = channel.declare(unique("q"), ONE_ONLY).queue, channel.declare(unique("q")).queue
        channel.bind(full, exchange, "1")
        device.publish(f"{self.topic}/a", "1", 1)
        waiting = device.start_publish(f"{self.topic}/a", "2", 1)
        wait_until("the message is routed", lambda: channel.count(plain) == 2)
        channel.bind(other, exchange, "1")
        channel.call("queue.delete", queue=full)
        self.assertEqual(device.expect(wire.PUBACK, waiting).code, 0)
        self.assertEqual([bodies(channel, other), bodies(channel, plain)], [[b"2"], [b"1", b"2"]])

    def test_a_refused_message_is_one_dead_letter(self):
        channel, device = self.channel(), self.device()
        dead = channel.declare(unique("q")).queue
        self.bound(channel, arguments=ONE_ONLY | {"x-overflow": "reject-publish-dlx", "x-dead-letter-exchange": "",
                                                  "x-dead-letter-routing-key": dead})
        self.assertEqual([device.publish(f"{self.topic}/a", payload, 1) for payload in "12"], [0, 0])
        channel.consume(dead)
        self.assertEqual(channel.receive().body, b"2")

    def test_a_refused_message_waits_until_its_dead_letter_is_stored(self):
        channel, device, dead = self.channel(), self.device(), unique("q")
        self.bound(channel, arguments=ONE_ONLY | {"x-overflow": "reject-publish-dlx", "x-dead-letter-exchange": "",
                                                  "x-dead-letter-routing-key": dead})
        channel.declare(dead, ONE_ONLY)
        self.assertEqual([device.publish(f"{self.topic}/a", payload, 1) for payload in "12"], [0, 0])
        waiting = device.start_publish(f"{self.topic}/a", "3", 1)
        wait_until("operators are told", lambda: EXCHANGE in str(self.root.mqtt("GET", "stats")["findings"]))
        channel.consume(dead, no_ack=True)
        self.assertEqual(device.expect(wire.PUBACK, waiting).code, 0)
        self.assertEqual([channel.receive().body, channel.receive().body], [b"2", b"3"])

    def test_a_queue_that_is_tied_to_the_data_topic_makes_no_copy(self):
        channel, device = self.channel(), self.device()
        self.root.mqtt("PUT", "rules", [{"filter": f"{self.topic}/#", "topic": self.topic}])
        device.publish(f"{self.topic}/a", "1", 1)
        channel.consume(self.bound(channel, arguments={"x-pulsar-topic": self.topic}))
        for payload in "23":
            device.publish(f"{self.topic}/a", payload, 1)
        got = []
        while b"3" not in got:
            got.append(channel.receive().body)
        self.assertEqual([body for body in got if body != b"1"], [b"2", b"3"])

    def test_a_rule_keeps_messages_from_the_exchange(self):
        channel, device = self.channel(), self.device()
        queue, rule = self.bound(channel), {"filter": f"{self.topic}/private", "topic": "mqtt", "amqTopic": False}
        for wrong in ({"amqTopic": "no"}, {"direction": "from-pulsar"}):
            self.assertIn("amqTopic", self.root.attempt("PUT", "rules", [rule | wrong])[1])
        self.root.mqtt("PUT", "rules", [rule])

        def arrivals():
            for name in ("private", "public"):
                device.publish(f"{self.topic}/{name}", name, 1)
            return bodies(channel, queue)
        wait_until("the rule holds", lambda: arrivals() == [b"public"])


class Configuration(Case):
    def start(self, *config, **options):
        self.mqtt_port, = free_ports(1)
        self.server = self.enterContext(
            AmqpStandalone([FEW_SHARDS, *config], flags=[f"--mqtt-port={self.mqtt_port}"], **options))
        rules = [{"filter": f"{self.topic}/named", "topic": "mqtt", "amqTopic": True}]
        Operator(self.server.http_port).mqtt("PUT", "rules", rules)

    def test_the_key_leaves_only_the_messages_of_a_rule(self):
        self.start("geminga.mqttAmqTopic=false")
        channel, device = self.channel(), self.device()
        queue = self.bound(channel)

        def arrivals():
            for name in ("other", "named"):
                device.publish(f"{self.topic}/{name}", name, 1)
            return bodies(channel, queue)
        wait_until("the rule holds", arrivals)
        self.assertEqual(arrivals(), [b"named"])

    def test_the_size_limit_of_amqp_keeps_no_message_from_a_queue(self):
        self.start("geminga.amqpMaxMessageBytes=1024")
        channel = self.channel()
        queue = self.bound(channel)
        self.assertEqual(self.device().publish(f"{self.topic}/door", b"x" * 2000, 1), 0)
        self.assertEqual(bodies(channel, queue), [b"x" * 2000])

    def test_a_broker_without_a_port_for_amqp_forwards_too(self):
        self.start()
        with self.server.connect() as client:
            queue = self.bound(client.channel())

        def restart(listens):
            self.server.listens = listens
            self.server.restart()
        restart(listens=False)
        self.assertEqual(self.device().publish(f"{self.topic}/door", "open", 1), 0)
        restart(listens=True)
        self.assertEqual(bodies(self.channel(), queue), [b"open"])


class Rights(Case):
    def test_a_rule_opens_the_way_and_denials_hold(self):
        self.mqtt_port, = free_ports(1)
        server = self.enterContext(AmqpStandalone([*WITH_USERS, FEW_SHARDS], flags=[f"--mqtt-port={self.mqtt_port}"]))
        root = Operator(server.http_port)
        root.mqtt("PUT", "permissions", [{"role": "*", "publish": [f"{self.topic}/${{role}}"]}])
        channel = self.enterContext(Client(server.amqp_port, user="", password=root.token)).channel()
        queue, closed = self.bound(channel), self.bound(channel)
        root.pulsar("POST", "namespaces/public/default/rules", [
            {"principal": "User:denied", "add": {"kafka": [
                {"permission": "Deny", "operation": "Write", "resourceType": "Topic", "patternType": "LITERAL",
                 "name": f"amqp.{closed}", "host": "*"}]}},
            {"principal": "User:reader", "add": {"rabbitmq": [{"configure": "", "write": "", "read": ".*"}]}}])
        self.assertEqual(self.device(**login("plain")).publish(f"{self.topic}/plain", "no rule", 1), 0)
        self.assertEqual(bodies(channel, queue), [])
        root.mqtt("PUT", "rules", [{"filter": "#", "topic": "mqtt", "amqTopic": True}])
        devices = {role: self.device(**login(role)) for role in ("plain", "denied", "reader")}

        def arrivals():
            for role, device in devices.items():
                self.assertEqual(device.publish(f"{self.topic}/{role}", role, 1), 0)
            self.assertEqual(devices["plain"].publish(f"{self.topic}/other", "other", 1), 0x87)
            return [bodies(channel, queue), bodies(channel, closed)]
        wait_until("the rule holds", lambda: arrivals()[0][:2] == [b"plain", b"denied"])
        denied = server.metric(DENIED)
        self.assertEqual(arrivals(), [[b"plain", b"denied"], [b"plain"]])
        wait_until("two messages are counted", lambda: server.metric(DENIED) == denied + 2)
        self.assertEqual(server.metric(REFUSED), 0)  # it has an alert


class Cluster(Case):
    def test_a_broker_without_a_port_for_amqp_counts_its_queues(self):
        self.server = AmqpBrokers(2, [FEW_SHARDS], management=True)
        self.mqtt_port, = free_ports(1)
        config = self.server.brokers[1].folder / "broker.conf"
        kept = [line for line in config.read_text().splitlines() if not line.startswith("amqp")]
        config.write_text("\n".join([*kept, f"mqttListeners=mqtt://127.0.0.1:{self.mqtt_port}\n"]))
        self.enterContext(self.server)
        with_amqp = self.server.brokers[0]
        with with_amqp.connect() as client:
            self.bound(client.channel())
        with_amqp.end(signal.SIGTERM)  # so that the other broker owns the queue
        self.assertEqual(self.device().publish(f"{self.topic}/door", "open", 1), 0)
        with_amqp.start()
        wait_until("the message is counted",
                   lambda: [queue.get("messages") for queue in self.server.manage("GET", "queues")] == [1], 15)

    def test_acknowledged_messages_outlast_the_kill_of_a_broker(self):
        self.server, ports = AmqpBrokers(3, ["geminga.mqttShards=6"]), free_ports(3)
        for broker, port in zip(self.server.brokers, ports, strict=True):
            with (broker.folder / "broker.conf").open("a") as file:
                file.write(f"mqttListeners=mqtt://127.0.0.1:{port}\n")
        self.enterContext(self.server)
        self.mqtt_port = ports[0]
        channel = self.enterContext(self.server.brokers[0].connect()).channel()
        queues, devices = [self.bound(channel) for _ in range(4)], [self.device() for _ in range(6)]
        sent = []
        for step in range(4):
            for index, device in enumerate(devices):
                for number in range(20):
                    sent.append(b"%d %03d" % (index, 20 * step + number))
                    device.start_publish(f"{self.topic}/{index}", sent[-1], 2)
            if step == 1:
                self.server.restart(1)
            for device in devices:
                for answer in [device.expect(wire.PUBREC, timeout=90) for _ in range(20)]:
                    self.assertEqual((answer.code, device.release(answer.packet_id)), (0, 0))
        for queue in queues:
            self.assertEqual(sorted(bodies(channel, queue)), sorted(sent))
