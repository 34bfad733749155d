"""Messages over WebSocket, REST and nng. With large messages the unit is a kilobyte."""

import base64
import json

import websocket

from tests.bench.wide import pulsar_loads
from tests.bench.wide.trial import PATIENCE_S, SPACE
from tests.interop.support.nng_clients import Requester


def connect(trial, path):
    socket = websocket.create_connection(f"ws://127.0.0.1:{trial.server.http_port}/ws/v2/{path}", PATIENCE_S,
                                         skip_utf8_validation=True, suppress_origin=True, http_no_proxy=["*"])
    trial.callback(socket.shutdown)
    return socket


def websocket_publish(trial, size, count=1000):
    trial.keep()
    frames = [websocket.ABNF.create_frame(json.dumps({"payload": base64.b64encode(document).decode()}),
                                          websocket.ABNF.OPCODE_TEXT).format() for document in trial.documents(size)]
    socket = connect(trial, f"producer/{SPACE}/t")
    with trial.measured(count * size / 1000):
        for _ in range(count // 10):
            socket.sock.sendall(b"".join(trial.chance.choices(frames, k=10)))
            assert all(json.loads(socket.recv())["result"] == "ok" for _ in range(10))


def websocket_consume(trial, size, count=1000):
    pulsar_loads.fill(trial, count, "-db", payloads=trial.documents(size))
    with trial.measured(count * size / 1000):
        socket = connect(trial, f"consumer/{SPACE}/t/s")
        messages = [json.loads(socket.recv()) for _ in range(count)]
        socket.sock.sendall(b"".join(websocket.ABNF.create_frame(
            json.dumps({"messageId": each["messageId"]}), websocket.ABNF.OPCODE_TEXT).format() for each in messages))
    assert all(len(base64.b64decode(each["payload"])) == size for each in messages)


def rest_publish(trial, size, count=1000):
    trial.keep()
    messages = [{"payload": document.decode()} for document in trial.documents(size)]
    with trial.measured(count * size / 1000):
        for _ in range(count // 10):
            trial.ask("POST", f"/topics/{SPACE}/t", {"messages": trial.chance.choices(messages, k=10)})
    assert trial.stats()["msgInCounter"] == count


def nng_publish(trial, count):
    trial.keep()
    socket = trial.enter_context(Requester(f"tcp://127.0.0.1:{trial.server.nng_port}")).socket
    with trial.measured(count):
        for payload in trial.payloads(count):
            socket.send(b"publish t\n" + payload)
            assert socket.recv().startswith(b"ok")
