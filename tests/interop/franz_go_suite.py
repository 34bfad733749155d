"""The integration tests of franz-go, as they are published, against Geminga or Apache Kafka:

    build/venv/bin/python -m tests.interop.franz_go_suite [--apache | --brokers 3] [--records N] [TEST[/SUBTEST] ...]

These are the tests of pkg/kgo that use a broker; pkg/kadm has none. Each runs in its own process, and its output is
in build/interop/franz-go-logs. Servers and tests share a network namespace that has only loopback, because a client of
franz-go falls back to port 9092. Run by hand: it takes minutes.
"""

import argparse
import os
import re
import shutil
import subprocess
import sys
from collections import Counter
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path

from tests.interop.support import kafka_java
from tests.interop.support.kafka_servers import KafkaBrokers, KafkaStandalone
from tests.interop.support.own_network import INSIDE, UNSHARE, start_loopback
from tests.interop.support.registries import fetch, kept
from tests.interop.support.servers import ROOT, WORK

MODULE = ROOT / "tests/interop/go_kafka"  # it names the version
PACKAGE = "github.com/twmb/franz-go/pkg/kgo"
LOGS = WORK / "franz-go-logs"
CONFIG = ["transactionCoordinatorEnabled=true"]
TEST = re.compile(r"^func (Test\w+)\(t \*testing\.T\) \{$(.*?)^\}", re.MULTILINE | re.DOTALL)
USES_BROKER = re.compile(r"\b(newTestClient|testClientOpts|tmpTopic\w*|adm)\(")
RESULT = re.compile(r"^ *--- (PASS|FAIL|SKIP): (\S+)", re.MULTILINE)


def build(folder):
    """Leaves the program `suite`, and the names of the tests that use a broker."""
    for name in ("go.mod", "go.sum"):
        shutil.copy(MODULE / name, folder)
    fetch("go", "mod", "download", cwd=folder)
    subprocess.run(["go", "test", "-mod=mod", "-vet=off", "-c", "-o", "suite", PACKAGE], cwd=folder, check=True,
                   env=os.environ | {"CGO_ENABLED": "0"})
    source = subprocess.check_output(["go", "list", "-f", "{{.Dir}}", PACKAGE], cwd=folder, text=True).strip()
    tests = [test for path in sorted(Path(source).glob("*_test.go")) for test in TEST.findall(path.read_text())]
    (folder / "names").write_text("".join(f"{name}\n" for name, body in tests if USES_BROKER.search(body)))


def run_test(suite, name, bootstrap, options):
    """Returns PASS, FAIL or SKIP."""
    log = LOGS / f"{name.replace('/', '-')}.{'apache' if options.apache else 'geminga'}"
    pattern = "/".join(f"^{part}$" for part in name.split("/"))
    environment = os.environ | {"KGO_SEEDS": bootstrap, "KGO_TEST_RF": "1", "KGO_TEST_RECORDS": str(options.records)}
    with open(log, "w") as output:
        done = subprocess.run([suite, "-test.v", f"-test.run={pattern}", f"-test.timeout={options.timeout}s"],
                              stdout=output, stderr=subprocess.STDOUT, env=environment, cwd=LOGS, check=False)
    results = RESULT.findall(log.read_text(errors="replace"))
    outcome = results[0][0] if results and not done.returncode else "FAIL"
    others = "".join(f"\n    {result} {subtest}" for result, subtest in results[1:] if result != "PASS")
    print(f"{outcome} {name}{others}\n", end="", flush=True)  # one write, as tests end side by side
    return outcome


def server_of(options):
    if options.apache:
        return kafka_java.ApacheKafka({"group.initial.rebalance.delay.ms": 0})
    return KafkaBrokers(options.brokers, CONFIG) if options.brokers else KafkaStandalone(CONFIG)


def main():
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("--apache", action="store_true", help="run against Apache Kafka")
    parser.add_argument("--brokers", type=int, help="a cluster of so many brokers in place of standalone")
    parser.add_argument("--records", type=int, default=20000, help="of the long tests; franz-go's default is 500000")
    parser.add_argument("--timeout", type=int, default=600, help="seconds for each test")
    parser.add_argument("--jobs", type=int, default=4, help="tests that run at the same time")
    parser.add_argument("tests", nargs="*")
    options = parser.parse_args()
    folder = kept("franz-go-suite", (MODULE / "go.mod").read_text() + USES_BROKER.pattern, build)
    if options.apache:
        kafka_java.jars()
    if not os.environ.get(INSIDE):
        command = [*UNSHARE, sys.executable, "-m", "tests.interop.franz_go_suite", *sys.argv[1:]]
        os.execvpe(command[0], command, os.environ | {INSIDE: "1"})
    start_loopback()
    LOGS.mkdir(exist_ok=True)
    with server_of(options) as server, ThreadPoolExecutor(options.jobs) as pool:
        counts = Counter(pool.map(lambda name: run_test(folder / "suite", name, server.bootstrap, options),
                                  options.tests or (folder / "names").read_text().split()))
        print(f"{counts['PASS']} passed, {counts['FAIL']} failed, {counts['SKIP']} skipped")
    return counts["FAIL"] > 0


if __name__ == "__main__":
    sys.exit(main())
