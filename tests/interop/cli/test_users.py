"""`geminga users`, logins with --user, the audit log, and files as editors of Windows save them."""

import base64
import hashlib
import json
import os
import pty
import shlex
import signal
import subprocess
import tempfile
import termios
import time
import unittest
from pathlib import Path

from tests.interop.cli.test_terminal import read_terminal
from tests.interop.listeners.test_pulsar_python import Standalone
from tests.interop.support.certificates import Certificates
from tests.interop.support.servers import START_TIMEOUT_S, free_ports, program, wait_until

PASSWORD = 'root\'s "pass,word:ü'
ENCODINGS = ("utf-8", "utf-8-sig", "utf-16")


def sha(password):
    return "{SHA}" + base64.b64encode(hashlib.sha1(password.encode()).digest()).decode()


class Users(unittest.TestCase):
    @classmethod
    def setUpClass(cls):
        cls.folder = Path(cls.enterClassContext(tempfile.TemporaryDirectory(prefix="users-")))
        cls.mqtt, cls.amqp, cls.management, cls.https = free_ports(4)
        certificates = Certificates(cls.folder)
        cls.server = Standalone()
        cls.addClassCleanup(cls.server.folder.cleanup)
        pem = {name: cls.save(f"wide-{name}", Path(certificates.path(name)).read_text()) for name in (
            "server.pem", "server.key", "ca.pem")}
        cls.ca = pem["ca.pem"]
        cls.save(f"{cls.server.folder.name}/broker.conf", f"""authenticationEnabled=true
            authenticationProviders=AuthenticationProviderBasic
            basicAuthConf={cls.save("htpasswd", f"root:{sha(PASSWORD)}\nfiled:{sha('filed')}\n")}
            authorizationEnabled=true
            superUserRoles=root
            proxyRoles=front
            webServicePortTls={cls.https}
            tlsCertificateFilePath={pem["server.pem"]}
            tlsKeyFilePath={pem["server.key"]}
            mqttListeners=mqtt://127.0.0.1:{cls.mqtt}
            amqpListeners=amqp://127.0.0.1:{cls.amqp}
            amqpAdminPort={cls.management}
            geminga.auditLog={cls.folder}/audit.log
            """)
        cls.server.start()
        cls.addClassCleanup(cls.server.end, signal.SIGTERM)
        cls.variables = os.environ | {"XDG_CONFIG_HOME": str(cls.folder)}
        cls.save("root", PASSWORD + "\n")
        addresses = f"--admin-url http://127.0.0.1:{cls.server.http_port} --service-url {cls.server.url}"
        cls.run_words(f"context save open {addresses}")
        cls.run_words(f"context save root {addresses} --user root --password-file root")
        cls.run_words("context use root")

    @classmethod
    def save(cls, name, text, encoding="utf-16"):
        (cls.folder / name).write_text(text, encoding, newline="\r\n")
        return cls.folder / name

    @classmethod
    def run_words(cls, line, given="", status=0, **variables):
        """Returns stdout and stderr. The command has no terminal."""
        done = subprocess.run([Path(program()).resolve(), *shlex.split(line)], input=given.encode(), cwd=cls.folder,
                              env=cls.variables | variables, stdout=subprocess.PIPE, stderr=subprocess.STDOUT,
                              timeout=START_TIMEOUT_S, start_new_session=True, check=False)
        assert done.returncode == status, (line, done.returncode, done.stdout)
        return done.stdout.decode()

    def log_in(self, name, password, status=0):
        return self.run_words(f"admin clusters list --user {shlex.quote(name)} --password-file -", password, status)

    def audited(self, **members):
        def found():
            path = self.folder / "audit.log"
            lines = path.read_text().split("\n")[:-1] if path.exists() else []
            return [line for line in map(json.loads, lines) if members.items() <= line.items()]
        return wait_until(f"a line with {members}", found)

    def on_terminal(self, line, *answers):
        """Types each answer after a prompt. Returns the output, the exit status, and whether the echo is on."""
        child, terminal = pty.fork()
        if not child:
            signal.signal(signal.SIGINT, signal.SIG_DFL)  # a job in the background of a script ignores it
            os.execve(program(), [program(), *shlex.split(line)], self.variables)
        self.addCleanup(os.close, terminal)
        output, answers, deadline = b"", list(answers), time.monotonic() + START_TIMEOUT_S
        while (more := read_terminal(terminal, 1)) is not None and time.monotonic() < deadline:
            output += more
            if answers and more and output.endswith(b": "):
                os.write(terminal, answers.pop(0).encode())
        echoes = bool(termios.tcgetattr(terminal)[3] & termios.ECHO)
        return output.decode(), os.waitstatus_to_exitcode(os.waitpid(child, 0)[1]), echoes

    def test_a_user_is_added_changed_listed_and_removed(self):
        name = "a b+c%2F\u00e4"
        self.run_words(f"users add '{name}'", "first\n")
        self.run_words(f"users add '{name}'", "again\n", 1)
        self.log_in(name, "first")
        self.run_words(f"users passwd '{name}' --user '{name}' --password-file - --new-password-file "
                       f"{self.save('new', 'second')}", "first")
        self.log_in(name, "first", 1)
        self.run_words(f"users list --user '{name}' --password-file new", status=1)
        self.run_words(f"users set '{name}' --superuser true")
        self.assertRegex(self.run_words(f"users list --user '{name}' --password-file new"), r"a b\+c%2Fä +true +true")
        self.run_words(f"users remove '{name}'")
        self.log_in(name, "second", 1)
        self.run_words(f"users passwd '{name}'", "third", 1)
        self.assertIn("empty", self.run_words("users add nobody", "\n", 2))
        self.run_words("users add nobody secret", status=2)

    def test_an_edit_says_that_the_password_file_overrides_it(self):
        for command in ("passwd", "remove"):
            self.assertIn("is in basicAuthConf", self.run_words(f"users {command} filed", "stored", 1))
        for command in ("add", "passwd"):
            self.assertRegex(self.run_words(f"users {command} filed", "stored"), "warning: .* basicAuthConf")
            self.assertNotIn("warning", self.run_words(f"users {command} unfiled", "stored"))
        self.log_in("filed", "stored", 1)
        self.assertNotIn("warning", self.run_words("users set filed --superuser false"))
        self.assertRegex(self.run_words("users remove filed"), "warning: .* basicAuthConf")
        self.assertNotIn("warning", self.run_words("users remove unfiled"))

    def test_a_check_names_clear_text_passwords_and_repeated_names(self):
        def check(lines, status):
            self.save("doubtful.conf", f"""authenticationEnabled=true
                authenticationProviders=AuthenticationProviderBasic
                superUserRoles=root
                basicAuthConf={self.save("doubtful", lines)}
                """)
            return self.run_words("config check standalone doubtful.conf", status=status)
        output = check(f"root:{sha('old')}\ndave:plainpassword\nroot:{sha('new')}\n", 0)
        self.assertRegex(output, "line 2: .* clear-text password")
        self.assertRegex(output, "line 3: .* earlier line has the same name")
        self.assertNotIn("plainpassword", output)
        self.assertRegex(check("dave:secret\n", 1), "line 1: .* clear-text password")

    def test_the_terminal_asks_without_echo_and_is_restored_after_an_interrupt(self):
        output, *rest = self.on_terminal("users add typed --user root", PASSWORD + "\n", "s3cret\n", "s3cret\n")
        self.assertEqual(rest, [0, True], output)
        self.assertNotRegex(output, "s3cret|pass,word")
        self.log_in("typed", "s3cret")
        self.assertIn("differ", self.on_terminal("users passwd typed", "one\n", "two\n")[0])
        self.assertEqual(self.on_terminal("status --user root", "\x03")[1:], (-signal.SIGINT, True))

    def test_all_commands_take_a_user_and_a_refusal_advises_what_the_server_takes(self):
        for line in ("admin tenants list", "users list", "produce logins -m x",
                     "perf produce logins -m 1 --warmup-time 0", "read logins -n 0 --stop-at-end"):
            self.run_words(f"{line} --user root --password-file root", GEMINGA_CONTEXT="open")
            advice = self.run_words(line, status=1, GEMINGA_CONTEXT="open")
            self.assertIn("--user NAME", advice)
            self.assertNotIn("--token", advice)
        for protocol, port in (("mqtt", self.mqtt), ("amqp", self.amqp)):
            self.run_words(f"perf {protocol} -u {protocol}://127.0.0.1:{port} -m 1 --user root --password-file root")
        self.assertIn("takes a password", self.run_words("admin tenants list --token a.b.c", status=1))
        self.assertIn("--password-file", self.run_words("admin tenants list --user other", status=1))

    def test_rules_are_listed_in_the_words_that_remove_them(self):
        self.run_words("admin namespaces create public/ruled")
        for rule in ("kafka allow write topic:orders. --prefix", "kafka deny all 'topic:orders.x y' --from 10.0.0.1",
                     "kafka allow describe cluster", "rabbitmq '^a\\.' '' '.*'", "rabbitmq-topic amq.topic '$(x)' ''",
                     "mosquitto read 'sensors/#'"):
            self.assertIn("was added", self.run_words(f"users add-rule ruled {rule} -n public/ruled"))
        self.assertRegex(self.run_words("users can ruled produce public/ruled/orders.eu"), "^yes: .*PREFIXED")
        self.assertRegex(self.run_words("users can ruled produce 'orders.x y' --from 10.0.0.1 -n public/ruled",
                                        status=1), "^no: .*Deny")
        self.run_words("users can ruled read mqtt:sensors/1 -n public/ruled")
        self.assertRegex(self.run_words("users can ruled produce non-persistent://public/ruled/orders.eu"), "^yes: ")
        self.run_words("users can ruled fly orders", status=2)
        self.run_words("users add-rule ruled kafka allow fly topic:x", status=1)
        self.run_words("users add-rule ruled rabbitmq a b", status=2)
        lines = self.run_words("users rules ruled -n public/ruled").splitlines()
        self.assertEqual(len(lines), 6, lines)
        for line in lines:
            self.run_words(f"users remove-rule {line} -n public/ruled")
        self.assertEqual(self.run_words("users rules -n public/ruled"), "")
        self.assertIn("no such rule", self.run_words(f"users remove-rule {lines[0]} -n public/ruled", status=1))

    def test_an_import_reports_each_item_and_changes_nothing_while_one_is_left_out(self):
        good = "".join(f"many-{number}:{sha(str(number))}\n" for number in range(2100))
        self.save("import", f"# users\n{good}clear:my-password\nlonely-password\nmany-1:{sha('other')}\n")
        report = self.run_words("users import htpasswd import", status=1)
        self.assertIn("nothing was changed: 2100 added, 0 changed, 0 unchanged, 3 left out", report)
        self.assertRegex(report, "left out +import:2102: user clear: .")
        self.assertNotIn("-password", report)
        self.run_words("users import htpasswd import --dry-run --skip-invalid")
        self.assertNotIn("many-", self.run_words("users list"))
        self.assertIn("Imported: 2100 added", self.run_words("users import htpasswd import --skip-invalid"))
        self.assertEqual(self.run_words("users list").count("many-"), 2100)
        self.log_in("many-1", "1")
        self.assertIn("0 added, 1 changed, 1 unchanged",
                      self.run_words("users import htpasswd -", f"many-1:{sha('new')}\nmany-2:{sha('2')}"))
        self.run_words("users add boss --superuser --no-password")
        report = self.run_words("users import htpasswd - --skip-invalid", f"root:{sha('x')}\nboss:{sha('x')}")
        self.assertEqual(report.count("is a superuser"), 2, report)
        self.log_in("boss", "x", 1)

    def test_an_import_spares_proxies_and_names_invalid_and_replaced_users(self):
        self.assertIn("proxyRoles", self.run_words("users import htpasswd -", f"front:{sha('x')}", 1))
        self.run_words("users add replaced --no-password")
        users = [{"name": name, "password": "x"} for name in ("front", "replaced")]
        self.save("definitions", json.dumps({"users": [*users, {"name": "odd", "password_hash": "${HASH}"}]}))
        self.assertIn("odd", self.run_words("users import rabbitmq definitions", status=1))
        self.assertIn("changed     user replaced", self.run_words("users import rabbitmq definitions --skip-invalid"))
        self.log_in("front", "x", 1)

    def test_the_audit_log_has_changes_denials_and_failed_logins_without_secrets(self):
        self.run_words("users add audited", "hidden-1")
        self.run_words("admin namespaces set-property public/default --key k --value hidden-2")
        self.run_words("admin namespaces delete public/default --user audited --password-file -", "hidden-1", 1)
        self.run_words("users add-rule audited mosquitto read audited/#")
        self.log_in("hidden-3", "hidden-4", 1)
        self.log_in("audited", "hidden-5", 1)
        for user, password in (("root", PASSWORD), ("audited", "hidden-1")):
            subprocess.run(["curl", "-s", "-o", os.devnull, "--noproxy", "*", "-X", "PUT", "-u", f"{user}:{password}",
                            f"http://127.0.0.1:{self.management}/api/queues/%2F/q?token=hidden-6"], check=True)
        self.audited(event="change", user="root", action="PUT", resource="/api/queues/%2F/q", tenant="public")
        self.audited(event="denied", user="audited", resource="/api/queues/%2F/q")
        line, = self.audited(event="change", user="root", protocol="http", resource="/admin/v2/users/audited")
        self.assertRegex(line["peer"], r"^127\.0\.0\.1:\d+$")
        self.audited(event="change", resource="/admin/v2/namespaces/public/default/property/k/***")
        self.assertEqual(len(self.audited(event="denied", user="audited", action="DELETE", tenant="public")), 1)
        self.assertIn("audited/#", str(self.audited(resource="/admin/v2/namespaces/public/default/rules")))
        self.audited(event="login_failed", user="audited", protocol="http")
        self.assertNotRegex((self.folder / "audit.log").read_text(), "hidden-|pass,word")

    def test_text_files_mean_the_same_in_every_encoding_and_payloads_stay(self):
        self.run_words(f"admin tenants list --url https://localhost:{self.https} --tls-trust-cert-path {self.ca}")
        self.run_words("admin topics create-subscription texts -s kept")
        for encoding in ENCODINGS:
            self.save("lines", "one\ntwö\n", encoding)
            self.run_words("produce texts --lines -f lines")
        self.run_words("produce texts -f lines")
        exported = self.run_words("read texts -m earliest -n 0 --stop-at-end --json")
        exported = "".join(line for line in exported.splitlines(keepends=True) if line.startswith("{"))
        messages = [json.loads(line) for line in exported.splitlines()]
        self.assertEqual([message["content"] for message in messages[:-1]], ["one", "twö"] * len(ENCODINGS))
        self.assertIn(base64.b64encode((self.folder / "lines").read_bytes()).decode(), str(messages[-1]))
        self.assertIn("7 messages", self.run_words(f"produce copy --json -f {self.save('export', exported)}"))
        schema = self.save("schema", json.dumps({"type": "STRING", "schema": "", "properties": {}}, indent=1))
        self.run_words(f"admin schemas upload typed -f {schema}")

    def test_keys_and_tokens_are_read_as_text_and_a_binary_secret_as_it_is(self):
        secret = b"\xff\xfe" + b"\r\n" * 15
        (self.folder / "secret").write_bytes(secret)
        self.save("token", self.run_words("tokens create --subject app --secret-key secret"))
        for key in ("secret", self.save("secret64", base64.b64encode(secret).decode() + "\n"),
                    f"'data:;base64,{base64.b64encode(secret).decode()}'"):
            self.assertIn("app", self.run_words(f"tokens validate --token-file token --secret-key {key}"))


if __name__ == "__main__":
    unittest.main()
