"""The commands as a newcomer meets them: help, mistakes, contexts, `status`, and messages as JSON."""

import json
import os
import subprocess
import unittest
from pathlib import Path

import pulsar

from tests.interop.support.servers import START_TIMEOUT_S, free_ports, program, wait_until
from tests.interop.listeners.test_pulsar_access import Guarded, token
from tests.interop.listeners.test_pulsar_python import PATIENCE_MS


class CommandsCase(Guarded):
    def geminga(self, *words, status=0, stdin=b"", stdout=subprocess.PIPE, **variables):
        """Returns stdout of a success and stderr of a failure. Contexts are those of this test alone."""
        environment = {k: v for k, v in os.environ.items() if not k.startswith(("GEMINGA_", "PULSAR_"))}
        environment |= {"XDG_CONFIG_HOME": f"{self.folder.name}/{self.id()}", **variables}
        done = subprocess.run([os.path.abspath(program()), *words], input=stdin, stdout=stdout, stderr=subprocess.PIPE,
                              env=environment, cwd=variables.get("PWD", self.folder.name), timeout=START_TIMEOUT_S)
        self.assertEqual(done.returncode, status, done.stderr.decode() + (done.stdout or b"").decode())
        return (done.stderr if status else done.stdout).decode()

    def use_context(self, *flags):
        Path(self.folder.name, "admin.token").write_text(token({"sub": "admin"}) + "\n")
        self.geminga("context", "save", "here", "--admin-url", self.web, "--service-url", self.url,
                     "--token", "file:admin.token", *flags)
        self.geminga("context", "use", "here")

    def status(self, url=None):
        done = subprocess.run([program(), "status", "--json", "--url", url or self.web, "--token", self.admin],
                              stdin=subprocess.DEVNULL, capture_output=True, timeout=START_TIMEOUT_S)
        return done.returncode, json.loads(done.stdout)


class IdleStandalone(CommandsCase):
    """Has a server of its own: on a busy machine, the traffic of other tests would give the note brokerBusy."""

    def test_status_finds_nothing_wrong_after_the_commands_of_the_readme(self):
        self.use_context()
        self.geminga("produce", "my-topic", "-m", "hello")
        self.geminga("consume", "my-topic", "-s", "my-subscription", "-p", "Earliest", "-n", "1")
        self.geminga("produce", "my-topic", "-m", "hello")
        status, state = self.status()
        # The disk of the machine that runs this test may really be full.
        self.assertEqual([found for found in state["problems"] if found["kind"] != "diskFull"], [])
        self.assertEqual((status == 0, state["healthy"]), (not state["problems"],) * 2)
        self.assertEqual([found["kind"] for found in state["notes"]], ["openPorts", "noConsumers"])
        self.assertEqual((state["cluster"], state["bookies"][0]["state"]), ("standalone", "writable"))


class Commands(CommandsCase):
    def test_each_level_of_admin_has_its_help(self):
        self.assertLess(len(self.geminga("admin").splitlines()), 24)
        self.assertIn("\n  partitioned-stats  ", self.geminga("admin", "topics"))
        page = self.geminga("admin", "--admin-url", self.web, "topics", "stats", "--help")
        self.assertIn("usage: geminga admin topics stats TOPIC", page)
        self.assertEqual(self.geminga("help", "admin", "topics", "stats"), page)

    def test_a_mistyped_word_gets_a_suggestion(self):
        for line, meant in (("tenants list", "'admin tenants'"), ("admin topcs", "'topics'"),
                            ("admin --admin-ulr x topics", "--admin-url"), ("bookie dump-jurnal", "'dump-journal'"),
                            ("bookie cookie craete b:1", "'create'"), ("bookie list --jsno", "--json"),
                            ("meta stauts", "'status'"), ("meta status --admn x", "'--admin'"),
                            ("tokens create-secret-kye", "'create-secret-key'"), ("context lst", "'list'"),
                            ("config check brokr x", "'broker'"), ("perf prodce --help", "'produce'"),
                            ("zk lss /", "'ls'"), ("read t -json", "--json"), ("standalone --data x", "--data-dir"),
                            ("broker --confg x", "'--config'"), ("meta --loglevel=warn", "'--log-level'"),
                            ("admin tenants list --admin-ulr x", "--admin-url"),
                            ("admin tenants list --tokn x", "--token")):
            with self.subTest(line):
                error = self.geminga(*line.split(), status=1 if line.startswith("admin t") else 2)
                self.assertIn(f"did you mean {meant}?", error)
                self.assertEqual(error.count("\n"), 1, error)

    def test_the_address_has_the_same_flags_everywhere(self):
        admin = ("--token", token({"sub": "admin"}))
        self.assertIn("team", self.geminga("admin", "tenants", "list", "--admin-url", self.web, *admin))
        self.assertIn("team", self.geminga("admin", f"--url={self.web}", "tenants", "list", *admin))
        self.geminga("admin", "--url", self.web, "clusters", "create", "far", "--url", "http://127.0.0.1:1", *admin)
        self.assertIn("127.0.0.1:1", self.geminga("admin", "--url", self.web, "clusters", "get", "far", *admin))

    def test_errors_say_what_to_do(self):
        self.assertIn("--token file:PATH", self.geminga("status", "--url", self.web, status=1))
        for line in ("produce t -m x", "read t", "perf produce t", "perf consume t"):
            self.assertIn("--token file:PATH", self.geminga(*line.split(), "--url", self.url, status=1))
        self.use_context()
        self.geminga("admin", "topics", "create-partitioned-topic", "parts", "-p", "2")
        self.assertIn("use 'topics partitioned-stats'", self.geminga("admin", "topics", "stats", "parts", status=1))
        self.assertIn("namespace is missing", self.geminga("admin", "topics", "list", status=1))
        send = ("produce", "t", "-m", "x")
        self.assertIn("--token file:admin.token", self.geminga(*send, "--token", "admin.token", status=2))
        self.assertIn("--token-file admin.token", self.geminga("tokens", "show", "admin.token", status=1))
        self.assertIn("not its HTTP port", self.geminga(*send, "--url", self.web.replace("http", "pulsar"), status=1))
        tenants = ("admin", "tenants", "list")
        self.assertIn("--token file:admin.token", self.geminga(*tenants, "--token", "admin.token", status=1))
        self.assertIn("--tls-trust-certs-file-path", self.geminga(*tenants, "--url", self.secure_web, status=1))
        self.assertIn("the HTTP port", self.geminga(*tenants, "--url", self.url.replace("pulsar", "http"), status=1))
        self.assertIn("--trust-cert-file", self.geminga("read", "t", "-n", "0", "--url", self.secure, status=1))

    def test_the_topics_of_a_bundle_are_listed(self):
        self.use_context()
        self.geminga("admin", "topics", "create", "team/space/bundled")
        own = self.geminga("admin", "topics", "bundle-range", "team/space/bundled").strip()
        other = "0xfffffffe_0xffffffff" if own.startswith("0x00000000") else "0x00000000_0x00000001"
        self.assertIn("team/space/bundled\n", self.geminga("admin", "topics", "list", "team/space", "-b", own))
        self.assertEqual(self.geminga("admin", "topics", "list", "team/space", "-b", other), "")

    def test_a_context_serves_all_commands_from_any_directory(self):
        self.use_context("--metadata-store-url", f"127.0.0.1:{free_ports(1)[0]},{self.meta_hosts}")
        self.assertIn("team", self.geminga("admin", "tenants", "list", PWD="/"))
        self.assertIn("ledgers", self.geminga("zk", "ls", "/"))
        self.assertIn("standalone", self.geminga("bookie", "list"))
        self.geminga("context", "remove", "here")
        self.geminga("admin", "--url", self.web, "--token", "file:admin.token", "tenants", "list")

    def test_a_context_that_a_variable_overrules_is_neither_chosen_nor_marked(self):
        self.use_context()
        self.geminga("context", "save", "other", "--admin-url", self.web)
        for name, value in (("PULSAR_CLIENT_CONF", "client.conf"), ("GEMINGA_CONTEXT", "here"),
                            ("GEMINGA_ADMIN_URL", self.web), ("GEMINGA_URL", self.url)):
            self.assertIn(f"unset {name}", self.geminga("context", "use", "other", status=1, **{name: value}))
        self.assertEqual(self.geminga("context", "list"), "* here\n  other\n")
        self.assertEqual(self.geminga("context", "list", PULSAR_CLIENT_CONF="client.conf"), "  here\n  other\n")
        self.assertEqual(self.geminga("context", "list", GEMINGA_CONTEXT="other"), "  here\n* other\n")

    def test_doctor_examines_a_secure_node_with_the_settings_of_the_context(self):
        doctor = ("doctor", "--data-dir", self.folder.name)
        self.assertIn("certificate is refused", self.geminga(*doctor, "--url", self.secure_web, status=1))
        self.use_context("--tls-trust-certs-file-path", "ca.pem")
        self.assertIn("\n  loop 0 ", self.geminga(*doctor, "--url", self.secure_web))
        self.assertNotIn("\nnode ", self.geminga(*doctor))

    def test_the_runtime_configuration_hides_the_secrets_that_are_set(self):
        shown = self.ask("GET", "/admin/v2/brokers/configuration/runtime")
        self.assertEqual([shown.get(key, "") for key in ("tokenSecretKey", "basicAuthConf", "tlsKeyStorePassword")],
                         ["***", "***", ""])
        self.assertEqual(shown["superUserRoles"], "admin,client")

    def test_a_dead_address_of_a_list_is_skipped_and_reported(self):
        dead = f"127.0.0.1:{free_ports(1)[0]}"
        for url in f"http://{dead},{self.web.removeprefix('http://')}", f"http://{dead}/, {self.web}/":
            self.use_context("--admin-url", url)
            self.assertIn("team", self.geminga("admin", "tenants", "list"))
        for url in f"http://{dead},{self.web}", f"{self.web},{dead}":
            status, state = self.status(url)
            down = [found["text"] for found in state["problems"] if found["kind"] == "brokerDown"]
            self.assertEqual((status, state["cluster"], [dead in text for text in down]), (1, "standalone", [True]))
        self.assertEqual([found["kind"] for found in self.status(f"http://{dead}")[1]["problems"]], ["noAnswer"])
        self.geminga("admin", "tenants", "list", "--url", f"{self.secure_web},{self.web}", status=1)

    def test_client_conf_may_have_quotes_and_comments(self):
        conf = Path(self.folder.name, "client.conf")
        conf.write_text(f'webServiceUrl="{self.web}" # the broker\nbrokerServiceUrl=\'{self.url}\'\n'
                        f'authParams="token:{token({"sub": "admin"})}"  # until May\n')
        self.assertIn("team", self.geminga("admin", "tenants", "list", PULSAR_CLIENT_CONF=str(conf)))
        self.geminga("produce", "quoted", "-m", "x", PULSAR_CLIENT_CONF=str(conf))

    def test_status_names_a_blocked_subscription_beside_one_without_a_consumer(self):
        self.use_context()
        self.geminga("admin", "topics", "create-subscription", "stuck", "-s", "absent")
        self.addCleanup(self.geminga, "admin", "topics", "delete", "stuck", "--force")
        self.geminga("produce", "stuck", "-m", "x", "-n", "20", "-db")
        policy = pulsar.ConsumerKeySharedPolicy(pulsar.KeySharedMode.Sticky, sticky_ranges=[(0, 1)])
        self.client(self.admin).subscribe("stuck", "narrow", pulsar.ConsumerType.KeyShared, key_shared_policy=policy)
        self.geminga("produce", "stuck", "-m", "x", "-k", "outside the range")

        def commands():
            return [found.get("command") for found in self.status()[1]["problems"]]

        wanted = "geminga admin topics why-blocked persistent://public/default/stuck -s narrow"
        wait_until("the subscription is reported", lambda: wanted in commands())

    def exported(self, topic):
        return self.geminga("read", topic, "-m", "earliest", "-n", "0", "--stop-at-end", "--json")

    def test_produce_reads_back_what_read_writes(self):
        self.use_context()
        client = self.client(self.admin)
        producer = client.create_producer("original")
        producer.send("Müller\n".encode(), partition_key="k", properties={"a": "ü", "b": ""}, event_timestamp=5)
        producer.send(bytes(range(256)), ordering_key="o")
        producer.send(b"")
        self.geminga("produce", "original", "--json", "-f", "-", stdin=b'\xef\xbb\xbf{"key":"gone"}\r\n\n')
        lines = self.exported("original")
        Path(self.folder.name, "original.json").write_text(lines)
        self.assertIn("4 messages", self.geminga("produce", "copy", "--json", "-f", "original.json"))

        def contents(text):
            stored = {"messageId", "topic", "publishTime", "producerName", "sequenceId"}
            return [{k: v for k, v in json.loads(line).items() if k not in stored} for line in text.splitlines()]

        self.assertEqual(contents(self.exported("copy")), contents(lines))
        self.assertEqual([found.get("content") for found in contents(lines)[2:]], ["", None])
        reader = client.create_reader("copy", pulsar.MessageId.earliest)
        first, second = reader.read_next(PATIENCE_MS), reader.read_next(PATIENCE_MS)
        self.assertEqual((first.data().decode(), first.partition_key(), first.properties(), first.event_timestamp()),
                         ("Müller\n", "k", {"a": "ü", "b": ""}, 5))
        self.assertEqual((second.data(), second.ordering_key()), (bytes(range(256)), "o"))

    def test_a_faulty_file_sends_nothing_and_a_full_disk_fails_the_export(self):
        self.use_context()
        error = self.geminga("produce", "whole", "--json", "-f", "-", stdin=b'{"content":"a"}\n{"conten', status=1)
        self.assertIn("-:2: not JSON", error)
        self.assertEqual(self.geminga("produce", "whole", "--json", "-f", "-"), "0 messages successfully produced\n")
        self.geminga("produce", "whole", "--json", "-f", "-", "-n", "1500", stdin=b'{"content":"b"}\n{"content":"c"}')
        lines = self.exported("whole").splitlines()
        self.assertEqual([json.loads(line)["content"] for line in lines], ["b", "c"] * 1500)
        with open("/dev/full", "wb") as full:
            error = self.geminga("read", "whole", "-m", "earliest", "--json", stdout=full, status=1)
        self.assertIn("cannot be written", error)

    def test_consume_acknowledges_no_message_that_it_could_not_write(self):
        self.use_context()
        self.geminga("admin", "topics", "create-subscription", "kept", "-s", "s")
        self.addCleanup(self.geminga, "admin", "topics", "delete", "kept", "--force")
        numbers = [str(number) for number in range(1000)]
        self.geminga("produce", "kept", "-m", ",".join(numbers), "-s", ",")
        reading, writing = os.pipe()
        os.close(reading)
        with open("/dev/full", "wb") as full, open(writing, "wb") as closed_pipe:
            for output in (full, closed_pipe):
                for flags in (("-n", "2"), ("-n", "0"), ("-n", "2", "-r", "1000")):
                    error = self.geminga("consume", "kept", "-s", "s", *flags, stdout=output, status=1)
                    self.assertIn("\n0 messages successfully consumed", error)
        lines = self.geminga("consume", "kept", "-s", "s", "-n", "1000", "--json").splitlines()
        self.assertEqual([json.loads(line)["content"] for line in lines], numbers)
        stats = json.loads(self.geminga("admin", "topics", "stats", "kept"))
        self.assertEqual(stats["subscriptions"]["s"]["msgBacklog"], 0)


if __name__ == "__main__":
    unittest.main()
