"""An unmodified Celery worker, with classic queues and with quorum queues."""

import contextlib
import os
import signal
import subprocess
import sys
import time

from tests.interop.amqp_clients import celery_app
from tests.interop.support.amqp_servers import AmqpCase
from tests.interop.support.amqp_wire import PATIENCE_S
from tests.interop.support.servers import wait_until

WORKER = "worker@test"


@contextlib.contextmanager
def worker(url, queue_type):
    with subprocess.Popen([sys.executable, celery_app.__file__, url, queue_type, WORKER], stdin=subprocess.DEVNULL,
                          process_group=0) as process:
        try:
            yield
        finally:
            os.killpg(process.pid, signal.SIGKILL)  # with the processes of its pool


class Classic(AmqpCase):
    queue_type, delaying_exchange = "classic", ""

    @classmethod
    def setUpClass(cls):
        super().setUpClass()
        cls.enterClassContext(worker(cls.server.amqp_url, cls.queue_type))
        cls.app = cls.enterClassContext(celery_app.make_app(cls.server.amqp_url, cls.queue_type))
        cls.divide = cls.app.tasks["divide"]
        wait_until("the worker answers", lambda: cls.app.control.ping([WORKER], timeout=2))

    def control(self, command, **arguments):
        reply, = self.app.control.broadcast(command, arguments, [WORKER], reply=True, timeout=PATIENCE_S)
        return reply[WORKER]

    def test_results_and_errors_come_back(self):
        results = [self.divide.delay(2 * number, 2) for number in range(50)]
        self.assertEqual([result.get(PATIENCE_S) for result in results], list(range(50)))
        self.assertRaises(ZeroDivisionError, self.divide.delay(1, 0).get, PATIENCE_S)

    def test_a_chain_passes_its_results_on(self):
        self.assertEqual((self.divide.s(24, 2) | self.divide.s(3)).delay().get(PATIENCE_S), 4)

    def test_countdowns_and_retries_wait(self):
        sent, retried = time.time(), self.app.tasks["retry_twice"].delay()
        arrived, exchange = self.app.tasks["arrival"].apply_async(countdown=3).get(PATIENCE_S)
        self.assertGreater(arrived - sent, 2.9)
        self.assertEqual(exchange, self.delaying_exchange)
        self.assertEqual(retried.get(PATIENCE_S), 2)

    def test_a_monitor_sees_the_events_of_a_task(self):
        kinds = []

        def note(event):
            if event.get("uuid") == self.queue:
                kinds.append(event["type"])
                receiver.should_stop = len(kinds) == 3

        with self.app.connection() as connection:
            receiver = self.app.events.Receiver(connection, handlers={"*": note}, routing_key="task.#")
            receiver.on_consume_ready = lambda *_, **__: self.divide.apply_async((1, 1), task_id=self.queue)
            receiver.capture(timeout=PATIENCE_S)
        self.assertCountEqual(kinds, ["task-received", "task-started", "task-succeeded"])

    def test_remote_control_adds_and_removes_a_queue(self):
        self.assertIn("divide", self.control("registered"))
        self.assertIn("ok", self.control("add_consumer", queue=self.queue))
        self.assertEqual(self.divide.apply_async((6, 2), queue=self.queue).get(PATIENCE_S), 3)
        self.assertIn("ok", self.control("cancel_consumer", queue=self.queue))
        channel = self.channel()
        wait_until("the consumer is gone", lambda: not channel.declare(self.queue, passive=True).consumers)


class Quorum(Classic):
    queue_type, delaying_exchange = "quorum", "celery_delayed_delivery"
