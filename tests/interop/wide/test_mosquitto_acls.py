"""Random ACL files give the same verdicts and deliveries in Mosquitto and, after the import, in Geminga.

$GEMINGA_SEED is the first seed, and $GEMINGA_SEEDS their number.
"""

import contextlib
import os
import random
import tempfile
import unittest
from pathlib import Path

from tests.interop.support.mosquitto_files import WITH_USERS, password_line, password_login
from tests.interop.support.mqtt_admin import Operator, login
from tests.interop.support.mqtt_processes import Mosquitto
from tests.interop.support.mqtt_servers import MqttStandalone
from tests.interop.support.mqtt_wire import PUBLISH, Will

USERS = ("ann", "bob", "a/b", "x+", "two words", "unlisted")


class Scene:
    def __init__(self, seed):
        self.random = random.Random(seed)
        ids = (f"c{seed}", f"d{seed}", f"a/{seed}", f"e#{seed}", f"$f{seed}", f"g{seed}")
        self.devices = [(self.random.choice((*USERS, None, None)), name, self.random.choice((4, 5, 5))) for name in ids]
        self.acl = "".join(self.acl_lines()) if seed % 10 else None
        self.filters = [self.filter() for _ in range(2 * len(ids))]
        self.shared = self.filter().removeprefix("$x/") or "a"  # Mosquitto gives a group no name with "$"
        self.wills = [self.name(device) for device in self.devices]
        self.publishes = [(index, self.name(self.devices[index]), self.random.choice((1, 1, 2)),
                           self.random.random() < 0.3) for index in self.random.choices(range(len(ids)), k=60)]

    def levels(self, words):
        return "/".join(self.random.choices(words, k=self.random.randint(1, 3))) or "a"

    def name(self, device):
        own = [text for text in (device[0], device[1], f"n-{device[0]}") if text and not set(text) & set("+#")]
        return self.random.choice((*[""] * 6, "$x/", "$SYS/")) + self.levels(("a", "a", "b", "", "%u", *own))

    def filter(self, *more):
        start = self.random.choice(("", "", "", "", "", "$x/")) + self.levels(("a", "b", "+", "+", "", *more))
        return self.random.choice(("#", start, start, f"{start}/#", f"{start}/#"))

    def acl_lines(self):
        for user in (None, *self.random.choices(USERS[:-1], k=6)):
            if user:
                yield f"user {user}\n"
            for _ in range(self.random.randint(0, 4)):
                kind = self.random.choice(("topic", "topic", "topic", "topic", "pattern"))
                access = self.random.choice(("", "read ", "write ", "readwrite ", "deny "))
                yield f"{kind} {access}{self.filter('%u', *(('%c', 'n-%u') if kind == 'pattern' else ()))}\n"

    def play(self, server, shared_count=None):
        """Returns all that the devices see. A group is served without a barrier, so its count may be given."""
        with contextlib.ExitStack() as stack:
            def connect(index, client_id=None, **options):
                user, name, version = self.devices[index]
                options |= password_login(user)
                return stack.enter_context(server.connect(client_id or name, version=version, **options))

            def received(client):
                client.unsubscribe("barrier")
                messages = [(one.topic, one.payload, one.retain) for one in client.passed if one.kind == PUBLISH]
                client.passed.clear()
                return sorted(messages)

            count = len(self.devices)
            clients = [connect(index, will=Will(self.wills[index], b"will", 1)) for index in range(count)]
            member = connect(0, f"member{self.devices[0][1]}")
            seen = {"granted": [client.subscribe(text) for client, text in zip(clients, self.filters, strict=False)],
                    "joined": member.subscribe(f"$share/{self.devices[0][1]}/{self.shared}")}
            for number, (index, name, qos, retain) in enumerate(self.publishes):
                code = clients[index].publish(name, str(number), qos, retain)
                seen[f"{number}: {self.devices[index]} to {name}"] = code
            for index, client in enumerate(clients):
                seen[f"{self.devices[index]} with {self.filters[index]}"] = received(client)
                client.close()
                clients[index] = connect(index)
                clients[index].publish("$SYS/behind/the/will", qos=1)
            early = [member.receive() for _ in range(shared_count or 0)]
            seen["shared"] = sorted([(one.topic, one.payload, one.retain) for one in early] + received(member))
            for client, device, text in zip(clients, self.devices, self.filters[count:], strict=True):
                seen[f"retained for {device} with {text}"] = client.subscribe(text), received(client)
        return seen


class Comparison(unittest.TestCase):
    maxDiff = None

    def test_random_files_decide_alike(self):
        folder = Path(self.enterContext(tempfile.TemporaryDirectory(prefix="mosquitto-")))
        (folder / "passwd").write_text("".join(map(password_line, USERS)))
        ours = self.enterContext(MqttStandalone(WITH_USERS))
        operator, root = Operator(ours.http_port), self.enterContext(ours.connect(**login("admin")))
        first, verdicts, deliveries = int(os.environ.get("GEMINGA_SEED", "1")), set(), 0
        for seed in range(first, first + int(os.environ.get("GEMINGA_SEEDS", "20"))):
            scene = Scene(seed)
            (folder / "acl").write_text(scene.acl or "")
            files = [f"password_file {folder}/passwd", *([f"acl_file {folder}/acl"] if scene.acl else [])]
            # Without a limit of its queues, Mosquitto closes the connection after a denial.
            with Mosquitto([*files, "max_queued_messages 1000"]) as theirs:
                expected = scene.play(theirs)
                operator.run("users", "import", "mosquitto", str(theirs.folder / "mosquitto.conf"))
            seen = scene.play(ours, len(expected["shared"]))
            self.assertEqual({key: (value, expected[key]) for key, value in seen.items() if value != expected[key]}, {},
                             f"seed {seed}:\n{scene.acl}")
            for name in {name for _, name, _, retain in scene.publishes if retain}:
                root.publish(name, qos=1, retain=True)
            verdicts |= {value for value in seen.values() if isinstance(value, int)}
            deliveries += sum(len(value) for value in seen.values() if isinstance(value, list))
        self.assertEqual(verdicts, {0, 0x87})
        self.assertGreater(deliveries, 100)


if __name__ == "__main__":
    unittest.main()
