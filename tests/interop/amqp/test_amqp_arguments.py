"""Each argument of a queue and each key of a policy that the broker accepts: it is read back as given, and it acts or
has a reason why it need not."""

import re
from pathlib import Path

from tests.interop.support.amqp_servers import AmqpCase
from tests.interop.support.amqp_wire import unique
from tests.interop.support.servers import wait_until

CHECKS = Path(__file__).parents[3] / "broker/listeners/amqp/topology/checks.c"
QUORUM = {"queue-type": "quorum"}
HOUR_MS = 3_600_000


class Trial:
    """A queue with settings, and a second queue for its dead letters. Each method shows that a setting acts."""

    def __init__(self, case):
        self.case, self.channel = case, case.channel(confirms=True)
        self.queue, self.target, self.exchange = unique(), unique(), unique("x")
        self.channel.declare(self.target)
        self.channel.bind(self.target, self.channel.declare_exchange(self.exchange, "fanout"))

    def publish(self, *bodies, **properties):
        for body in bodies:
            self.channel.publish("", self.queue, body, **properties)
        return self.channel.wait_confirms()

    def returned(self):
        self.publish(b"a")
        self.channel.reject(self.channel.get(self.queue).tag)

    def letter(self):
        return wait_until("a dead letter", lambda: self.channel.get(self.target))

    def figure(self, name):
        return self.case.server.manage("GET", f"queues/%2F/{self.queue}")[name]

    def expires(self):
        wait_until("the queue is gone", lambda: self.queue not in str(self.case.server.manage("GET", "queues")))

    def drops_all(self):
        self.publish(b"a")
        self.letter()

    def changes_the_key(self):
        self.publish(b"a")
        assert self.letter().key == "other"

    def keeps_an_unroutable_letter(self):
        self.publish(b"a")
        wait_until("the letter waits", lambda: self.figure("messages_dlx"))
        self.channel.bind(self.target, self.channel.declare_exchange(self.queue, "fanout"))
        self.letter()

    def refuses(self):
        assert self.publish(b"a")

    def ranks(self):
        self.publish(b"low")
        self.publish(b"high", priority=1)
        assert self.channel.get(self.queue).body == b"high"

    def serves_one_consumer(self):
        consumers = [self.channel.consume(self.queue) for _ in range(2)]
        self.publish(b"a", b"b")
        assert [self.channel.receive().consumer for _ in range(2)] == consumers[:1] * 2

    def counts_deliveries(self):
        self.returned()
        assert self.channel.get(self.queue).headers["x-delivery-count"] == 1

    def gives_up(self):
        self.returned()
        self.letter()

    def times_out(self):
        self.publish(b"a")
        with self.case.refused(406, "timed out"):
            self.channel.consume(self.queue)
            self.channel.receive()
            self.channel.receive()

    def delays_the_retry(self):
        self.returned()
        assert not self.channel.get(self.queue)

    def limits_the_delay(self):
        self.returned()
        wait_until("the retry", lambda: self.channel.get(self.queue))

    def exports(self):
        self.publish(b"a")
        assert self.case.server.ask("GET", "persistent/public/default/source/stats")["msgInCounter"]

    def takes_unroutable_messages(self):
        self.channel.publish(self.queue, "")
        self.letter()


RETRIES = QUORUM | {"delayed-retry-type": "all", "delayed-retry-min": HOUR_MS}
# key: value, the settings that it needs, and what it does. EXCHANGE and QUEUE stand for the names of a trial.
ACTING = {
    "expires": (1, {}, Trial.expires),
    "message-ttl": (0, {}, Trial.drops_all),
    "max-length": (0, {}, Trial.drops_all),
    "max-length-bytes": (0, {}, Trial.drops_all),
    "dead-letter-exchange": ("EXCHANGE", {"max-length": 0}, Trial.drops_all),
    "dead-letter-routing-key": ("other", {"max-length": 0}, Trial.changes_the_key),
    "dead-letter-strategy": ("at-least-once", QUORUM | {"overflow": "reject-publish", "message-ttl": 0,
                                                        "dead-letter-exchange": "QUEUE"},
                             Trial.keeps_an_unroutable_letter),
    "overflow": ("reject-publish", {"max-length": 0}, Trial.refuses),
    "max-priority": (1, {}, Trial.ranks),
    "single-active-consumer": (True, {}, Trial.serves_one_consumer),
    "queue-type": ("quorum", {}, Trial.counts_deliveries),
    "delivery-limit": (0, QUORUM, Trial.gives_up),
    "consumer-timeout": (1, {}, Trial.times_out),
    "delayed-retry-type": ("failed", RETRIES, Trial.delays_the_retry),
    "delayed-retry-min": (HOUR_MS, RETRIES, Trial.delays_the_retry),
    "delayed-retry-max": (1, RETRIES, Trial.limits_the_delay),
    "pulsar-topic": ("source", {}, Trial.exports),
    "alternate-exchange": ("EXCHANGE", {}, Trial.takes_unroutable_messages),
}
# reason: key: value, and the settings that it needs.
HARMLESS = {
    "a ready message of a stored queue takes no memory": {
        "queue-mode": ("lazy", {}), "max-in-memory-length": (1, QUORUM), "max-in-memory-bytes": (1, QUORUM)},
    "it chooses among RabbitMQ's formats on disk": {"queue-version": (2, {})},
    "the load manager chooses the broker of a queue": {
        "queue-leader-locator": ("balanced", {}), "queue-master-locator": ("min-masters", {})},
    "each stored queue has the replicas of its namespace": {
        "quorum-initial-group-size": (3, QUORUM), "target-group-size": (3, {}), "ha-mode": ("all", {}),
        "ha-params": (2, {}), "ha-sync-mode": ("automatic", {}), "ha-sync-batch-size": (1, {}),
        "ha-promote-on-shutdown": ("always", {}), "ha-promote-on-failure": ("always", {})},
    "it acts only on streams, which are refused": {
        "max-age": ("1D", {}), "stream-max-segment-size-bytes": (1, {}), "initial-cluster-size": (3, {}),
        "stream-filter-size-bytes": (16, {})},
    "it names upstreams, which cannot be defined; an import says so": {
        "federation-upstream": ("a", {}), "federation-upstream-set": ("all", {})},
}
NO_POLICY = {"max-priority", "single-active-consumer", "queue-type", "pulsar-topic", "quorum-initial-group-size"}
NO_ARGUMENT = {"alternate-exchange", "target-group-size", "max-age", "initial-cluster-size"}
ROWS = ACTING | {key: (*row, None) for rows in HARMLESS.values() for key, row in rows.items()}


class Arguments(AmqpCase):
    management = True

    def check(self, key, by_policy):
        value, needs, act = ROWS[key]
        trial = Trial(self)
        names = {"EXCHANGE": trial.exchange, "QUEUE": trial.queue}
        settings = {name: names.get(given, given)
                    for name, given in ({"dead-letter-exchange": "EXCHANGE"} | needs | {key: value}).items()}
        if by_policy:
            definition, path = {key: settings.pop(key)}, f"policies/%2F/{trial.queue}"
            self.server.manage("PUT", path, {"pattern": trial.queue, "definition": definition})
            self.assertEqual(self.server.manage("GET", path)["definition"], definition)
        arguments = {f"x-{name}": given for name, given in settings.items()}
        if key == "alternate-exchange":
            trial.channel.declare_exchange(trial.queue)
        else:
            trial.channel.declare(trial.queue, arguments)
        if not by_policy and key != "expires":
            self.assertLessEqual(arguments.items(), trial.figure("arguments").items())
        if act:
            act(trial)

    def test_the_tables_have_each_key_that_the_broker_knows(self):
        source = CHECKS.read_text()
        ignored = "".join(re.findall(r'"([a-z,-]+)"', source.split("ignored_keys[] =")[1].split(";")[0]))
        self.assertEqual({*re.findall(r'\{"(?:x-)?([a-z-]+)", [A-Z]+,', source), *ignored.split(",")}, set(ROWS))

    def test_each_argument(self):
        for key in ROWS:
            if key not in NO_ARGUMENT and not key.startswith(("ha-", "federation-", "stream-")):
                with self.subTest(key):
                    self.check(key, by_policy=False)

    def test_each_key_of_a_policy(self):
        for key in ROWS.keys() - NO_POLICY:
            with self.subTest(key):
                self.check(key, by_policy=True)

    def test_a_policy_with_another_key_is_refused(self):
        for key in (*NO_POLICY, "unknown"):
            with self.subTest(key), self.assertRaisesRegex(OSError, "400"):
                self.server.manage("PUT", "policies/%2F/p", {"pattern": "p", "definition": {key: 1}})
