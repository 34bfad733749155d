"""The integration tests of amqp091-go, as they are published, against Geminga or RabbitMQ:

    build/venv/bin/python -m tests.interop.amqp091_go_suite [--rabbitmq] [TEST ...]

Each runs in its own process, and its output is in build/interop/amqp091-go-logs. Server and tests share a network
namespace that has only loopback, because the tests expect the management API on port 15672. Tests that need
rabbitmqctl skip themselves. Run by hand: many tests have short time limits.
"""

import argparse
import os
import re
import subprocess
import sys
from collections import Counter
from pathlib import Path

from tests.interop.support.amqp_processes import ManagedRabbitMq
from tests.interop.support.amqp_servers import AmqpStandalone
from tests.interop.support.own_network import INSIDE, UNSHARE, start_loopback
from tests.interop.support.registries import fetch, kept
from tests.interop.support.servers import WORK

PACKAGE, VERSION = "github.com/rabbitmq/amqp091-go", "v1.17.0"
AMQP_PORT, MANAGEMENT_PORT = 5672, 15672
LOGS = WORK / "amqp091-go-logs"
TEST = re.compile(r"^func (Test\w+)\(\w+ \*testing\.T\)", re.MULTILINE)


def build(folder):
    """Leaves the program `suite`, and the names of the tests that use a server."""
    (folder / "go.mod").write_text("module suite\n")
    fetch("go", "get", "-t", f"{PACKAGE}@{VERSION}", cwd=folder)
    subprocess.run(["go", "test", "-mod=mod", "-vet=off", "-tags=integration", "-c", "-o", "suite", PACKAGE],
                   cwd=folder, check=True, env=os.environ | {"CGO_ENABLED": "0"})
    source = subprocess.check_output(["go", "list", "-f", "{{.Dir}}", PACKAGE], cwd=folder, text=True).strip()
    texts = [path.read_text() for path in sorted(Path(source).glob("*_test.go"))]
    (folder / "names").write_text(
        "".join(f"{name}\n" for text in texts if "//go:build integration" in text for name in TEST.findall(text)))


def run_test(suite, name, options):
    """Returns PASS, FAIL or SKIP."""
    log = LOGS / f"{name}.{'rabbitmq' if options.rabbitmq else 'geminga'}"
    with open(log, "w") as output:
        done = subprocess.run([suite, "-test.v", f"-test.run=^{name}$", f"-test.timeout={options.timeout}s"],
                              stdout=output, stderr=subprocess.STDOUT, env={}, cwd=LOGS, check=False)
    result = re.search(r"^--- (PASS|SKIP)", log.read_text(errors="replace"), re.MULTILINE)
    outcome = result[1] if result and not done.returncode else "FAIL"
    print(outcome, name, flush=True)
    return outcome


def main():
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("--rabbitmq", action="store_true", help="run against RabbitMQ")
    parser.add_argument("--timeout", type=int, default=120, help="seconds for each test")
    parser.add_argument("tests", nargs="*")
    options = parser.parse_args()
    folder = kept("amqp091-go-suite", VERSION, build)
    if options.rabbitmq:
        ManagedRabbitMq.install()
    if not os.environ.get(INSIDE):
        command = [*UNSHARE, sys.executable, "-m", "tests.interop.amqp091_go_suite", *sys.argv[1:]]
        os.execvpe(command[0], command, os.environ | {INSIDE: "1"})
    start_loopback()
    LOGS.mkdir(exist_ok=True)
    server = ManagedRabbitMq() if options.rabbitmq else AmqpStandalone(management=True)
    server.amqp_port, server.management_port = AMQP_PORT, MANAGEMENT_PORT
    with server:
        counts = Counter(run_test(folder / "suite", name, options)
                         for name in options.tests or (folder / "names").read_text().split())
        print(f"{counts['PASS']} passed, {counts['FAIL']} failed, {counts['SKIP']} skipped")
    return counts["FAIL"] > 0


if __name__ == "__main__":
    sys.exit(main())
