"""Loads of RocketMQ's remoting protocol, on the topic `t` with one queue."""

import time

from tests.bench.wide.trial import corked
from tests.interop.rocketmq.test_rocketmq_halves import COMMIT, decide, prepare
from tests.interop.rocketmq.test_rocketmq_pop import ACKNOWLEDGE, Group
from tests.interop.support.rocketmq_wire import Wire, encode_batch

WINDOW, BATCH, SEND_BATCH, WAIT_MS = 100, 32, 320, 20_000


def connect(trial):
    wire = trial.enter_context(Wire(trial.server.rocketmq_port))
    wire.create("t").ok()
    return wire


def send(trial, wire, count, window=WINDOW, **properties):
    for first in range(0, count, window):
        with corked(wire.socket):
            opaques = [wire.start_send("t", payload, TAGS=f"c{number % 10}", **properties)
                       for number, payload in enumerate(trial.payloads(min(window, count - first)), first)]
        for opaque in opaques:
            wire.answer(opaque).ok()


def pull(wire, count, tags="*"):
    offset, deadline = 0, time.monotonic() + 3 * WAIT_MS / 1000
    while count > 0:
        assert time.monotonic() < deadline, f"{count} are missing"
        answer = wire.pull("g", "t", offset, expression=tags, wait_ms=WAIT_MS)
        offset, count = answer.number("nextBeginOffset"), count - len(answer.messages())


def publish(trial, count, window=WINDOW):
    wire = connect(trial)
    with trial.measured(count):
        send(trial, wire, count, window)
    return wire


def batches(trial, count):
    wire = connect(trial)
    with trial.measured(count // BATCH * BATCH):
        for _ in range(count // BATCH):
            wire.send("t", encode_batch([(payload, {}) for payload in trial.payloads(BATCH)]), code=SEND_BATCH).ok()


def backlog(trial, count, tags="*"):
    """The unit is a stored message. A tag selects every tenth."""
    wire = publish(trial, count)
    with trial.measured(count):
        pull(wire, count if tags == "*" else count // 10, tags)


def pop(trial, count):
    group = Group(publish(trial, count), "g", "t")
    with trial.measured(count):
        for first in range(0, count, BATCH):
            loans = group.take(min(BATCH, count - first), initMode=0)
            with corked(group.wire.socket):
                opaques = [group.wire.start(ACKNOWLEDGE, group.names | loan.handle) for loan in loans]
            for opaque in opaques:
                group.wire.answer(opaque).ok()


def end_to_end(trial, count, properties=None):
    wire = connect(trial)
    with trial.measured(count):
        send(trial, wire, count, **properties or {})
        pull(wire, count)


def transactions(trial, count):
    wire = connect(trial)
    with trial.measured(count):
        for payload in trial.payloads(count):
            decide(wire, prepare(wire, "p", "t", payload), COMMIT).ok()
    pull(wire, count)
