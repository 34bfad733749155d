"""`geminga perf amqp`."""

import json
import subprocess

from tests.interop.support.amqp_servers import AmqpCase, rabbitmq_differs
from tests.interop.support.amqp_wire import PATIENCE_S
from tests.interop.support.servers import free_ports, program


class Perf(AmqpCase):
    def counts(self, flags, status=0, complaint="", port=None):
        """Returns the counts of the last report that are not 0."""
        done = subprocess.run(
            [program(), "perf", "amqp", "-u", f"amqp://127.0.0.1:{port or self.server.amqp_port}", "--json",
             "--vhost", self.server.vhost, "--prefix", self.queue, *flags.split()],
            stdin=subprocess.DEVNULL, capture_output=True, text=True, timeout=PATIENCE_S, check=False)
        self.assertEqual(done.returncode, status, done.stdout + done.stderr)
        self.assertIn(complaint, done.stderr)
        whole = json.loads(done.stdout.splitlines()[-1]) if done.stdout else {}
        counts = {key: value["count"] if isinstance(value, dict) else value for key, value in whole.items()}
        return {key: count for key, count in counts.items() if count and key != "kind"}

    def test_consumers_get_every_message(self):
        for flags in ("-r 0 -o 3 --prefetch 2 --max-ahead 5", "-r 2000 --queues 2 --multi-ack", "-r 0 -s 140000"):
            self.assertEqual(self.counts(f"--publishers 2 --consumers 3 -m 60 {flags}"),
                             {"connected": 5, "published": 60, "received": 60})

    def test_a_backlog_keeps_its_length(self):
        self.assertEqual(self.counts("--consumers 0 -r 0 -m 50"), {"connected": 1, "published": 50})
        self.assertEqual(self.counts("--prefetch 7 -r 0 -m 200"), {"connected": 2, "published": 200, "received": 200})
        self.assertEqual(self.counts("--publishers 0 -m 20"), {"connected": 1, "received": 20})
        self.assertEqual(len({message.body[100:] for message in self.channel().drain(f"{self.queue}-0")}), 30)

    def test_reply_queues_are_counted(self):
        self.assertEqual(self.counts("replies --consumers 3 -m 20"), {"connected": 3, "received": 20})

    @rabbitmq_differs("a new quorum queue can take longer than the timeout")
    def test_messages_that_another_consumer_takes_count_as_lost(self):
        channel, queue = self.channel(confirms=True), f"{self.queue}-0"
        channel.declare(queue, {"x-queue-type": "quorum"})
        channel.qos(4)
        channel.consume(queue, arguments={"x-priority": 1})
        channel.publish("", queue)  # the queue is ready to store before the time limit runs
        channel.wait_confirms()
        self.assertEqual(self.counts("-r 0 -m 10 --timeout 4", 1, "no missing message came"),
                         {"connected": 2, "published": 10, "received": 7, "lost": 3})

    def test_failures_are_explained(self):
        self.counts("--queue-type unknown", 1, "PRECONDITION_FAILED")
        self.counts("", 1, "could not connect", port=free_ports(1)[0])
        self.counts("--queues 2", 2, "at least --queues")
        self.counts("other", 2, "traffic or replies")
