"""RabbitMQ's Java client and Spring AMQP, unmodified: the programs of tests/interop/amqp_clients."""

import subprocess

from tests.interop.support.amqp_servers import AmqpCase
from tests.interop.support.registries import java_command
from tests.interop.support.servers import ROOT

TIMEOUT_S = 240


class Java(AmqpCase):
    def lines_of(self, main):
        command = [*java_command("amqp", ROOT / "tests/interop/amqp_clients", main), self.server.amqp_url]
        done = subprocess.run(command, stdin=subprocess.DEVNULL, capture_output=True, text=True, timeout=TIMEOUT_S,
                              check=False)
        self.assertEqual(done.returncode, 0, done.stdout + done.stderr[-6000:])
        return done.stdout.splitlines()

    def test_the_java_client(self):
        self.assertEqual(self.lines_of("PlainClient"), [
            "in order: 2000", "returned before the confirm: 312", "delivery counts: [null, 1, 2], then delivery_limit",
            "reply: PING", "after the recovery: again"])

    def test_spring_amqp(self):
        self.assertEqual(self.lines_of("SpringClient"), [
            "missing queue: null", "rejections: [0, 1, 2, 3]", "confirmed: true, NO_ROUTE", "direct reply: PING",
            "reply by a temporary queue: PING", "committed: redelivered true, then null"])
