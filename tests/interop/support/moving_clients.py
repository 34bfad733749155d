"""A client of each protocol that knows the brokers of two secure clusters, and publishes to whichever serves. Apart
from addresses, login and trust, the libraries have their default settings.

    with KafkaTraffic(Access(hosts, authority, "shop", password)) as traffic:    # publishes until the block ends
        traffic.confirmed; traffic.stored()
"""

import contextlib
import itertools
import os
import socket
import ssl
import threading
import time
from typing import NamedTuple

import confluent_kafka
import paho.mqtt.client as paho
import pika
import pulsar

from tests.interop.support.rocketmq_wire import Wire
from tests.interop.support.servers import START_TIMEOUT_S, wait_until

PACE_S, RETRY_S = 0.1, 0.2
PATIENCE_S = START_TIMEOUT_S
# librdkafka 2.16 does not always return to its bootstrap addresses when all brokers that it knows are gone. A producer
# that waits so long is replaced.
STALL_S = 5


class Access(NamedTuple):
    hosts: tuple[str, ...]
    authority: str
    user: str
    password: str

    def addresses(self, port):
        return ",".join(f"{host}:{port}" for host in self.hosts)

    def context(self):
        return ssl.create_default_context(cafile=self.authority)

    def first(self, connect):
        """Returns what `connect` returns for the first host that listens."""
        for host in self.hosts[:-1]:
            with contextlib.suppress(ConnectionError):
                return connect(host)
        return connect(self.hosts[-1])


class Receipt(NamedTuple):
    time_ms: float
    position: object  # the message's id or offset; None if the protocol has none


class Traffic(contextlib.ExitStack):
    """Publishes one message at a time, and never repeats one that has failed. A subclass has `name`, which begins each
    payload, and `errors`, after which `connect` makes a new client. Its `read` yields payloads with their positions."""

    name = ""
    errors: tuple = ()

    def __init__(self, access):
        super().__init__()
        self.access, self.confirmed, self.failures = access, {}, []
        self.is_ending, self.crash = False, None

    def __enter__(self):
        self.prepare()
        thread = threading.Thread(target=self.run, daemon=True)
        thread.start()
        self.callback(thread.join, PATIENCE_S)
        self.callback(setattr, self, "is_ending", True)
        return self

    def prepare(self):
        pass

    def run(self):
        payloads = (f"{self.name}-{number}" for number in itertools.count())
        try:
            while not self.is_ending:
                try:
                    with self.connect() as client:
                        while not self.is_ending:
                            position = self.send(client, payload := next(payloads))
                            self.confirmed[payload] = Receipt(time.time() * 1000, position)
                            time.sleep(PACE_S)
                except self.errors as error:
                    self.failures.append(repr(error))
                    time.sleep(RETRY_S)
        except BaseException as error:
            self.crash = error

    def wait_confirmed(self, count):
        def has_them():
            if self.crash:
                raise self.crash
            return len(self.confirmed) >= count
        try:
            wait_until(f"{self.name} gets receipts", has_them)
        except TimeoutError as error:
            raise TimeoutError(f"{error}; {self.failures[-3:]}") from None

    def stored(self):
        """Returns pairs of payload and position, up to a message that was sent after the call."""
        self.wait_confirmed(len(self.confirmed) + 2)
        last, found = next(reversed(self.confirmed.copy())), []
        with contextlib.closing(self.read()) as messages:
            while not found or found[-1][0] != last:
                found.append(next(messages))
        return found


class PulsarTraffic(Traffic):
    name, errors = "pulsar", (pulsar.PulsarException,)
    schema = pulsar.schema.StringSchema()

    def client(self):
        return contextlib.closing(pulsar.Client(
            f"pulsar+ssl://{self.access.addresses(6651)}",
            pulsar.AuthenticationBasic(self.access.user, self.access.password),
            tls_trust_certs_file_path=self.access.authority, tls_validate_hostname=True,
            logger=pulsar.FileLogger(pulsar.LoggerLevel.Error, os.devnull)))

    @staticmethod
    def position(message_id):
        return message_id.ledger_id(), message_id.entry_id()

    @contextlib.contextmanager
    def connect(self):
        with self.client() as client:
            yield client.create_producer(self.name, schema=self.schema)

    def send(self, producer, payload):
        return self.position(producer.send(payload))

    def read(self):
        with self.client() as client:
            reader = client.create_reader(self.name, pulsar.MessageId.earliest, schema=self.schema)
            while True:
                got = reader.read_next(PATIENCE_S * 1000)
                yield got.value(), self.position(got.message_id())


class KafkaTraffic(Traffic):
    name, errors = "kafka", (confluent_kafka.KafkaException,)

    def settings(self, **more):
        return {"bootstrap.servers": self.access.addresses(9093), "security.protocol": "SASL_SSL", "log_level": 0,
                "sasl.mechanism": "SCRAM-SHA-256", "sasl.username": self.access.user,
                "sasl.password": self.access.password, "ssl.ca.location": self.access.authority} | more

    def consumer(self):
        return contextlib.closing(confluent_kafka.Consumer(self.settings(**{"group.id": "readers",
                                                                            "enable.auto.commit": False})))

    def connect(self):
        return contextlib.nullcontext(confluent_kafka.Producer(self.settings()))

    def send(self, producer, payload):
        reports = []
        producer.produce(self.name, payload, on_delivery=lambda *report: reports.append(report))
        if producer.flush(STALL_S):
            producer.purge()
            raise confluent_kafka.KafkaException("no receipt")
        error, message = reports[0]
        if error:
            raise confluent_kafka.KafkaException(error)
        return message.offset()

    def read(self):
        return self.records(self.name)

    def records(self, topic):
        with self.consumer() as consumer:
            consumer.assign([confluent_kafka.TopicPartition(topic, 0, confluent_kafka.OFFSET_BEGINNING)])
            while True:
                got = consumer.poll(PATIENCE_S)
                assert got is not None and not got.error(), got and got.error()
                yield got.value().decode(), got.offset()


class Transfers(KafkaTraffic):
    """Each transaction writes its payload to the topics `debit` and `credit`."""

    name, topics = "transfer", ("debit", "credit")

    @contextlib.contextmanager
    def connect(self):
        producer = confluent_kafka.Producer(self.settings(**{"transactional.id": self.name}))
        producer.init_transactions(STALL_S)
        yield producer

    def send(self, producer, payload):
        producer.begin_transaction()
        for topic in self.topics:
            producer.produce(topic, payload)
            if producer.flush(STALL_S):
                raise confluent_kafka.KafkaException("no receipt")
            time.sleep(PACE_S)  # so that most cuts fall within a transaction
        producer.commit_transaction(STALL_S)

    def read(self):
        with contextlib.ExitStack() as stack:
            debits, credits = [stack.enter_context(contextlib.closing(self.records(name))) for name in self.topics]
            for (debit, _), (credit, _) in zip(debits, credits, strict=True):
                assert debit == credit, f"a torn transaction: the debit {debit} stands beside the credit {credit}"
                yield debit, None


class QueueTraffic(Traffic):
    """Reading consumes, so `stored` includes what earlier calls have taken."""

    taken: tuple = ()

    def stored(self):
        self.taken += tuple(super().stored())
        return list(self.taken)


class MqttTraffic(QueueTraffic):
    name, errors = "mqtt", (OSError,)

    @contextlib.contextmanager
    def connect(self, client_id=""):
        client = paho.Client(paho.CallbackAPIVersion.VERSION2, client_id, clean_session=not client_id, userdata=[])
        client.on_message = lambda _, arrived, got: arrived.append(got.payload.decode())
        client.username_pw_set(self.access.user, self.access.password)
        client.tls_set_context(self.access.context())
        try:
            self.access.first(lambda host: client.connect(host, 8883))
            self.loop_until(client, client.is_connected)
            yield client
        finally:
            client.disconnect()
            client._reset_sockets()  # else only its destructor closes them

    @staticmethod
    def loop_until(client, condition):
        deadline = time.monotonic() + PATIENCE_S
        while not condition():
            if code := client.loop(RETRY_S):
                raise ConnectionError(code)
            assert time.monotonic() < deadline, "the MQTT server is silent"

    def prepare(self):
        with self.connect("reader") as client:
            granted = []
            client.on_subscribe = lambda _, __, ___, codes, ____: granted.extend(codes)
            client.subscribe(self.name, 1)
            self.loop_until(client, lambda: granted)
            assert granted == [1], granted

    def send(self, client, payload):
        sent = client.publish(self.name, payload, 1)
        if sent.rc:
            raise ConnectionError(sent.rc)
        self.loop_until(client, sent.is_published)

    def stored(self):
        """The library acknowledges each message as it arrives, so those behind the last one are kept too."""
        super().stored()
        self.taken += tuple((payload, None) for payload in self.arrived)
        return list(self.taken)

    def read(self):
        with self.connect("reader") as client:
            self.arrived = client.user_data_get()
            while True:
                self.loop_until(client, lambda: self.arrived)
                yield self.arrived.pop(0), None


class AmqpTraffic(QueueTraffic):
    name, errors = "amqp", (pika.exceptions.AMQPError, OSError)

    @contextlib.contextmanager
    def connect(self):
        login = pika.PlainCredentials(self.access.user, self.access.password)
        with pika.BlockingConnection([
                pika.ConnectionParameters(host, 5671, credentials=login,
                                          ssl_options=pika.SSLOptions(self.access.context(), host))
                for host in self.access.hosts]) as connection:
            channel = connection.channel()
            channel.confirm_delivery()
            yield channel

    def prepare(self):
        with self.connect() as channel:
            channel.queue_declare(self.name, durable=True)

    def send(self, channel, payload):
        channel.basic_publish("", self.name, payload, pika.BasicProperties(delivery_mode=2), mandatory=True)

    def read(self):
        with self.connect() as channel:
            for method, _, body in channel.consume(self.name, inactivity_timeout=PATIENCE_S):
                assert method, "the queue is empty"
                channel.basic_ack(method.delivery_tag)
                yield body.decode(), None


class Busy(Exception):
    pass


class RocketMqTraffic(Traffic):
    """Speaks the wire, since RocketMQ has no such client in Python."""

    name, errors = "rocketmq", (OSError, Busy)

    def connect(self):
        def dial(host):
            plain = socket.create_connection((host, 9876), PATIENCE_S)
            return self.access.context().wrap_socket(plain, server_hostname=host)
        return Wire(self.access.first(dial), f"{self.access.user}:{self.access.password}")

    def send(self, wire, payload):
        answer = wire.send(self.name, payload.encode())
        if answer.code:
            raise Busy(answer)
        return answer.number("queueOffset")

    def read(self):
        with self.connect() as wire:
            offset = 0
            while True:
                answer = wire.pull("pullers", self.name, offset, wait_ms=PATIENCE_S * 500).ok()
                offset = answer.number("nextBeginOffset")
                yield from ((got.body.decode(), got.offset) for got in answer.messages())


KINDS = (PulsarTraffic, KafkaTraffic, Transfers, MqttTraffic, AmqpTraffic, RocketMqTraffic)
