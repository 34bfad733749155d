"""Further conditions in the form of ailments.py. Those of QUICK show within seconds; those of SLOW have a threshold of
time, or need many servers."""

import contextlib
import os
import resource
import signal
import socket
import subprocess
import threading
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path

from confluent_kafka import TopicPartition

from tests.interop.listeners.test_large_answers import narrow_socket
from tests.interop.support.ailments import Standby, cluster, findings, run, standalone, status
from tests.interop.storage.test_offload import on_bookies
from tests.interop.support.all_listeners import AllListeners
from tests.interop.support.laggards import CONFIG, HANGS, INBOX_MAX, Laggards
from tests.interop.support.listener_servers import ListenerStandalone
from tests.interop.support.mqtt_wire import Client as Device
from tests.interop.support.protocol_clients import (AmqpClient, Message, MqttClient, PulsarClient, Refused,
                                                    RocketMqClient)
from tests.interop.support.servers import free_ports, freeze, program, wait_until
from tests.interop.support.tiers import Tiers

TOPIC, HALVES = "public/default/t", "__half.shop.t"
MIB = 1 << 20


def admin(server, *words):
    return run("admin", "--admin-url", server.http, *words)


def produce(server, topic, *flags, text="x"):
    run("produce", topic, "-m", text, "--url", server.url, *flags)


def listeners(stack, *config):
    return stack.enter_context(AllListeners([*CONFIG, *config]))


def background(stack, *words):
    process = stack.enter_context(subprocess.Popen([program(), *map(str, words)], stdin=subprocess.DEVNULL,
                                                   stdout=subprocess.DEVNULL, stderr=subprocess.DEVNULL))
    stack.callback(process.kill)
    return process


def terminated(server, topic):
    """A terminated topic refuses all messages until it is deleted."""
    server.ask("PUT", f"persistent/public/default/{topic}")
    server.ask("POST", f"persistent/public/default/{topic}/terminate")


def delete(server, topic):
    server.ask("DELETE", f"persistent/public/default/{topic}?force=true")


def forget_events(server):
    """A finding about events lasts for 10 minutes, or until the broker restarts."""
    server.restart(signal.SIGTERM)


@contextlib.contextmanager
def each_second(action):
    ended = threading.Event()

    def repeat():
        while not ended.wait(1):
            action()
    with ThreadPoolExecutor(1) as pool:
        result = pool.submit(repeat)
        try:
            yield
        finally:
            ended.set()
        result.result()


# SERVERS

@contextlib.contextmanager
def descriptors_taken(pid, port):
    limits = resource.prlimit(pid, resource.RLIMIT_NOFILE)
    resource.prlimit(pid, resource.RLIMIT_NOFILE, (400, limits[1]))
    with contextlib.ExitStack() as idle:
        for _ in range(350 - len(os.listdir(f"/proc/{pid}/fd"))):
            idle.enter_context(socket.create_connection(("127.0.0.1", port)))
        yield


def few_descriptors(stack, _):
    server = standalone(stack, {})
    yield server.http
    with descriptors_taken(server.process.pid, server.port):
        yield


def stalled_topic(stack, folder):
    tiers = cluster(stack, folder)
    broker, bookie = tiers.brokers[0], tiers.bookies[0]
    produce(broker, "t")
    yield broker.http
    freeze(bookie.process)
    producer = background(stack, "produce", "t", "-m", "x", "--url", broker.url)
    yield
    bookie.process.send_signal(signal.SIGCONT)
    producer.wait()


def read_only_bookie(stack, folder):
    tiers = cluster(stack, folder, bookies=2)
    bookie, (port,) = tiers.bookies[1], free_ports(1)
    bookie.restart({"httpServerEnabled": "true", "httpServerHost": "127.0.0.1", "httpServerPort": port})
    yield tiers.brokers[0].http
    run("bookie", "readonly", "on", "--url", f"http://127.0.0.1:{port}")
    yield
    run("bookie", "readonly", "off", "--url", f"http://127.0.0.1:{port}")


def stopped_metadata_server(stack, folder):
    tiers = Tiers(folder, metas=3)
    stack.callback(tiers.close)
    tiers.start()
    yield tiers.brokers[0].http
    tiers.metas[2].stop()
    yield
    tiers.metas[2].start()


def doubting_bookie(stack, folder):
    tiers = cluster(stack, folder, bookies=2)
    first, second = tiers.bookies
    produce(tiers.brokers[0], "t")
    yield tiers.brokers[0].http
    second.stop()
    first.stop()
    (first.folder / "ledgers/JOURNAL.watermark").unlink()
    first.start()
    yield
    second.start()
    acknowledge(tiers.brokers[0].http)


def acknowledge(http):
    wait_until("all is repaired", lambda: not {found["kind"] for found in status(http, "--acknowledge")["problems"]} &
               {"bookieInDoubt", "bookieDown", "dataDamaged", "dataRepaired", "dataLost"})


def damage(kind):
    """A bookie keeps its reports in a file until it has passed them on."""
    def ailment(stack, folder):
        tiers = cluster(stack, folder)
        bookie = tiers.bookies[0]
        yield tiers.brokers[0].http
        bookie.stop()
        (bookie.folder / "journal/DAMAGE").write_text(f"report 1 1 1000 {kind} 5 3 7\tbookie b\ta bad block\n")
        bookie.start()
        yield
        acknowledge(tiers.brokers[0].http)
    return ailment


def lost_object(stack, folder):
    server = standalone(stack, {"managedLedgerOffloadDriver": "filesystem", "fileSystemURI": f"file://{folder}",
                                "managedLedgerOffloadDeletionLagMs": 0, "autoSkipNonRecoverableData": "true",
                                "retentionCheckIntervalInSeconds": 1})
    path = f"persistent/{TOPIC}"
    yield server.http
    produce(server, "t", "--initial-subscription", "s")
    server.ask("PUT", f"{path}/unload")
    ledger = server.ask("GET", f"{path}/internalStats")["ledgers"][0]["ledgerId"]
    produce(server, "t")
    last = server.ask("GET", f"{path}/internalStats")["ledgers"][-1]["ledgerId"]
    server.ask("PUT", f"{path}/offload", {"ledgerId": last, "entryId": 0})
    wait_until("the ledger leaves the bookie", lambda: not on_bookies(server.meta, [ledger]))
    server.ask("PUT", f"{path}/unload")
    for file in list(folder.rglob(f"*-ledger-{ledger}*")):
        file.unlink()
    with PulsarClient(server, TOPIC) as client:
        client.subscribe("s")
        yield
    delete(server, "t")
    forget_events(server)


class SmallServer(ListenerStandalone):
    def command(self):
        return [*super().command(), "--memory", str(16 * MIB)]


def full_memory(stack, _):
    """A tenant may use 7/8 of what the others leave. Answers that are not read stay in memory for some seconds."""
    server = stack.enter_context(SmallServer("c"))
    server.ask("PUT", "tenants/other", {"allowedClusters": ["c"]})
    server.ask("PUT", "namespaces/other/default")
    topics = TOPIC, "other/default/t"
    yield server.http
    for topic in topics:
        server.ask("POST", f"namespaces/{topic.removesuffix('/t')}/retention",
                   {"retentionTimeInMinutes": -1, "retentionSizeInMB": -1})
        with PulsarClient(server, topic) as client:
            client.send(Message(os.urandom(MIB // 2)))

    def ask_more():
        for topic in topics * 20:
            peer = peers.enter_context(narrow_socket(server.http_port))
            path = f"/admin/v2/persistent/{topic}/examinemessage"
            peer.sendall(f"GET {path} HTTP/1.1\r\nHost: localhost\r\n\r\n".encode())
            if peer.recv(12, socket.MSG_WAITALL).endswith(b"503"):
                peer.close()
    with contextlib.ExitStack() as peers, each_second(ask_more):
        yield


def restored_copy(stack, folder):
    original = standalone(stack, {})
    copy = ListenerStandalone("c", ["geminga.restoreDiskUsagePercent=100"])
    copy.port, copy.http_port = original.port, original.http_port
    (folder / "place").mkdir()
    (folder / "key").write_text("k" * 40)
    yield original.http
    run("backup", "--to", folder / "place", "--key-file", folder / "key", "--admin-url", original.http)
    original.end(signal.SIGTERM)
    run("restore", "--from", folder / "place", "--key-file", folder / "key",
        "--data-dir", Path(copy.folder.name, "data"))
    stack.enter_context(copy)
    yield
    run("restore", "status", "--wait", "--admin-url", copy.http)
    run("restore", "adopt", "--force", "--admin-url", copy.http)


# A CLUSTER AND ITS STANDBY

def pair(stack, folder, *config):
    (folder / "key").write_text("k" * 40)
    keys = [f"geminga.standbyKeyFile={folder}/key", "geminga.standbyIntervalMs=100", *config]
    east = stack.enter_context(Standby("c", [*keys, "geminga.regionName=east"]))
    west = stack.enter_context(Standby("c", [*keys, "geminga.regionName=west", "geminga.startAsStandby=true"]))

    def region(*words):
        run("region", *words, "--standby-key-file", folder / "key")
    region("standby", "--active", east.http, "--url", west.http)
    return east, west, region


def waiting_primary(stack, folder):
    east, west, _ = pair(stack, folder)
    yield east.http
    west.end(signal.SIGKILL)
    east.restart()
    yield
    west.start()


def fenced_primary(stack, folder):
    east, west, region = pair(stack, folder)
    yield east.http
    east.end(signal.SIGKILL)
    region("promote", "--url", west.http)
    east.start()
    yield
    region("standby", "--active", west.http, "--url", east.http, "--discard")
    wait_until("the seed", lambda: not findings(west.http))
    region("switch", "--to", "east", "--url", west.http)


# PULSAR

def absent_consumer(stack, _):
    server = standalone(stack, {})
    yield server.http
    produce(server, "t", "--initial-subscription", "s")
    yield
    delete(server, "t")


def hung_consumer(stack, _):
    server = standalone(stack, {})
    yield server.http
    with PulsarClient(server, TOPIC) as client:
        client.subscribe("s")
        client.send(Message(b"x"))
        yield
    delete(server, "t")


def nearly_full_quota(stack, _):
    server = standalone(stack, {})
    server.ask("POST", "namespaces/public/default/backlogQuota", {"limitSize": 10000, "policy": "producer_exception"})
    yield server.http
    produce(server, "t", "--initial-subscription", "s", text="x" * 9300)
    yield
    delete(server, "t")


def refused_dead_letters(stack, _):
    server = standalone(stack, {})
    terminated(server, "t-s-DLQ")
    admin(server, "topics", "create-subscription", "t", "-s", "s")
    admin(server, "queues", "set-ttl", "t", "--ttl", "1s", "--expired", "deadLetter")
    yield server.http
    produce(server, "t")
    yield
    delete(server, "t")


def parked_half(stack, _):
    server = standalone(stack, {})
    admin(server, "queues", "set-halves", "--namespace", "public/default", "--check-after", "1s", "--max-age", "1s")
    yield server.http
    produce(server, HALVES, "-p", "half.id=1")
    yield
    wait_until("the dead letter", lambda: f"{HALVES}-DLQ" in str(server.ask("GET", "persistent/public/default")))
    admin(server, "queues", "rollback-half", HALVES, "--id", 1)
    delete(server, f"{HALVES}-DLQ")


def refused_half(stack, _):
    server = standalone(stack, {})
    terminated(server, "t")
    yield server.http
    produce(server, HALVES, "-p", "half.id=1")
    produce(server, HALVES, "-p", "half.id=1", "-p", "half.end=commit")
    yield
    delete(server, "t")


# KAFKA AND ROCKETMQ

def dead_kafka_group(stack, _):
    server = listeners(stack)
    clients = stack.enter_context(Laggards(server))
    yield server.http
    clients.produce("t", 5)
    clients.member("g", "t", 1).close()
    yield
    clients.member("g", "t", 5).close()


def hung_kafka_group(stack, _):
    server = listeners(stack)
    clients = stack.enter_context(Laggards(server))
    yield server.http
    clients.produce("t", 5)
    member = clients.member("g", "t", 1, HANGS)
    yield
    member.commit(offsets=[TopicPartition("t", 0, 5)], asynchronous=False)


def dead_rocketmq_group(stack, _, meanwhile=contextlib.nullcontext):
    server = listeners(stack)
    wire = stack.enter_context(RocketMqClient(server, TOPIC)).wire
    wire.create("t").ok()
    yield server.http
    for _ in range(2):
        wire.send("t", b"x").ok()
    wire.commit("g", "t", 1).ok()
    with meanwhile(wire):
        yield
    wire.commit("g", "t", 2).ok()


def hung_rocketmq_group(stack, folder):
    """RocketMQ's consumers repeat their offsets, also if they hang."""
    return dead_rocketmq_group(stack, folder, lambda wire: each_second(lambda: wire.commit("g", "t", 1).ok()))


def refused_delay(stack, _):
    server = listeners(stack)
    wire = stack.enter_context(RocketMqClient(server, TOPIC)).wire
    wire.create("t").ok()
    server.ask("POST", "namespaces/public/default/backlogQuota", {"limitSize": 1000, "policy": "producer_exception"})
    admin(server, "topics", "create-subscription", "t", "-s", "s")
    yield server.http
    wire.send("t", b"x", TIMER_DELAY_SEC=4).ok()
    wire.send("t", b"x" * 2000).ok()
    yield
    admin(server, "topics", "unsubscribe", "t", "-s", "s")


# AMQP

def absent_worker(stack, _):
    server = listeners(stack)
    yield server.http
    channel = stack.enter_context(Laggards(server)).queue("q", 3)
    yield
    channel.queue_delete("q")


def hung_worker(stack, _):
    server = listeners(stack)
    yield server.http
    with Laggards(server) as clients:
        clients.hung_worker("q", 3, 1)
        yield
        clients.queue("q", 0).queue_delete("q")


def full_queue(client):
    client.channel.queue_declare("full", durable=True, arguments={"x-max-length": 0, "x-overflow": "reject-publish"})


def refusing_queue(stack, _):
    server = listeners(stack)
    yield server.http
    with AmqpClient(server, TOPIC) as client:
        full_queue(client)
        with contextlib.suppress(*client.refusals):
            client.channel.basic_publish("", "full", b"x")
    yield
    forget_events(server)


def refused_amqp_dead_letters(stack, _):
    server = listeners(stack)
    client = stack.enter_context(AmqpClient(server, TOPIC))
    full_queue(client)
    client.channel.queue_declare("q", durable=True, arguments={
        "x-message-ttl": 1, "x-dead-letter-exchange": "", "x-dead-letter-routing-key": "full"})
    yield server.http
    client.channel.basic_publish("", "q", b"x")
    yield
    client.channel.queue_delete("q")


def blocked_publisher(stack, _):
    server = listeners(stack, "geminga.amqpMaxMemoryQueueBytes=1024", "geminga.amqpMaxPendingPublishBytes=8192")
    yield server.http
    with AmqpClient(server, TOPIC) as owner:
        owner.channel.queue_declare("q", exclusive=True)
        publisher = stack.enter_context(AmqpClient(server, TOPIC))
        channel = publisher.channel.connection.channel()
        for _ in range(100):
            channel.basic_publish("", "q", b"x" * 1024)
        yield
    publisher.close()
    forget_events(server)


# MQTT

def full_session(stack, _):
    server = listeners(stack)
    yield server.http
    Laggards(server).absent_device("truck", INBOX_MAX + 1)
    yield
    server.ask("DELETE", "/admin/v3/mqtt/public/default/session?clientId=truck-gone")


def absent_shared_member(stack, _):
    server = listeners(stack)
    yield server.http
    Laggards(server).absent_device("fleet", 3, shared=True)
    yield
    server.ask("DELETE", "/admin/v3/mqtt/public/default/session?clientId=fleet-gone")


def small_device(stack, _):
    server = listeners(stack)
    yield server.http
    with Device(server.mqtt_ports["public/default"], "small", maximum_size=100) as device:
        device.subscribe("t", 1)
        device.publish("t", b"x" * 200, 1)
        yield
    forget_events(server)


def unstored_mqtt(stack, _):
    server = listeners(stack)
    terminated(server, "t")
    server.ask("PUT", "/admin/v3/mqtt/public/default/rules", [{"filter": "t/#", "topic": "t"}])
    yield server.http
    with MqttClient(server, TOPIC) as device, contextlib.suppress(Refused):
        device.send(Message(b"x"))
    yield
    forget_events(server)


QUICK = (
    ("fileDescriptors", "GemingaFileDescriptors", "LimitNOFILE", few_descriptors),
    ("noConsumers", "GemingaNoConsumer", "without a consumer", absent_consumer),
    ("backlogNearQuota", "GemingaBacklogQuota", "90 %", nearly_full_quota),
    ("subscriptionBlocked", "GemingaNoAcknowledgements", "does not advance", refused_dead_letters),
    ("halfMessagesParked", "GemingaHalfMessagesParked", "no longer checks: 1", parked_half),
    ("halfMessagesStuck", "GemingaHalfMessagesStuck", "cannot be passed on: 1", refused_half),
    ("noConsumers", "GemingaNoConsumer", "Kafka group 'g'", dead_kafka_group),
    ("amqpMessagesRefused", "GemingaAmqpMessagesRefused", "and 1 since", refusing_queue),
    ("offlineSessionFull", "GemingaMqttMessagesDropped", "truck-gone", full_session),
    ("mqttMessagesDropped", "GemingaMqttMessagesDropped", "too large", small_device),
    ("mqttMessagesUnstored", "GemingaMqttMessagesUnstored", "could not store", unstored_mqtt),
)
SLOW = (
    ("topicsStalled", "GemingaTopicsStalled", "cannot store", stalled_topic),
    ("bookieReadOnly", "GemingaBookieNotWritable", "accepts no writes", read_only_bookie),
    ("metadataServerDown", "GemingaMetadataServerMissing", "does not answer", stopped_metadata_server),
    ("bookieInDoubt", "GemingaBookieInDoubt", "may have lost", doubting_bookie),
    ("dataLost", "GemingaDataLost", "ledger 5", damage("lost")),
    ("dataDamaged", "GemingaDamageReported", "ledger 5", damage("found")),
    ("entriesLost", "GemingaLostEntriesSkipped", "at least 1", lost_object),
    ("memoryFull", "GemingaMemoryFull", "data in flight", full_memory),
    ("copy", "GemingaClusterIsCopy", "Adopt it", restored_copy),
    ("standby", "GemingaPrimaryWaits", "waiting", waiting_primary),
    ("standby", "GemingaClusterFenced", "fenced", fenced_primary),
    ("subscriptionBlocked", "GemingaNoAcknowledgements", "does not advance", hung_consumer),
    ("groupSilent", "GemingaKafkaGroupStuck", "Kafka group 'g'", hung_kafka_group),
    ("noConsumers", "GemingaNoConsumer", "RocketMQ group 'g'", dead_rocketmq_group),
    ("groupSilent", "GemingaKafkaGroupStuck", "RocketMQ group 'g'", hung_rocketmq_group),
    ("delayedMessagesStuck", "GemingaHalfMessagesStuck", "cannot be stored: 1", refused_delay),
    ("noConsumers", "GemingaNoConsumer", "AMQP queue 'q'", absent_worker),
    ("consumerSilent", "GemingaAmqpConsumerStuck", "hung-1", hung_worker),
    ("amqpDeadLettersStuck", "GemingaAmqpDeadLettersStuck", "dead letters wait", refused_amqp_dead_letters),
    ("amqpPublishersBlocked", "GemingaAmqpPublishersBlocked", "room: 1", blocked_publisher),
    ("noConsumers", "GemingaNoConsumer", "$share/gone", absent_shared_member),
)
