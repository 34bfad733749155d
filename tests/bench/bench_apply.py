"""Measures `geminga apply` on a standalone with many topics in one namespace.

    ./bench apply [--topics N]

Each topic has a property, each second one two partitions, and each hundredth a policy. The server is restarted after
their creation. The goal is that a run that changes nothing takes less than 5 s.
"""

import argparse
import json
import signal
import subprocess
import sys
import time
from pathlib import Path

sys.path.insert(0, str(Path(__file__).resolve().parents[2]))

from tests.bench import with_clients  # noqa: E402

with_clients.enter("BENCH_APPLY")

from tests.interop.support.amqp_servers import AmqpStandalone  # noqa: E402
from tests.interop.support.servers import program  # noqa: E402


def measure(server, title, *words):
    began = time.monotonic()
    done = subprocess.run([program(), "apply", *words, "--url", server.http], stdout=subprocess.PIPE, text=True,
                          check=True)
    print(f"{title}: {time.monotonic() - began:.2f} s", flush=True)
    return done.stdout


def main():
    parser = argparse.ArgumentParser(prog="./bench apply", description=__doc__,
                                     formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("--topics", type=int, default=10_000)
    count = parser.parse_args().topics
    topics = {f"t{i}": {"partitions": i % 2 * 2, "properties": {"team": f"team{i % 7}"},
                        "policies": {} if i % 100 else {"messageTTL": 60}} for i in range(count)}
    with AmqpStandalone() as server:
        path = Path(server.folder.name, "cluster.json")
        path.write_text(json.dumps({"namespaces": {"public/many": {"topics": topics}}}, indent=1))
        measure(server, f"creating {count:,} topics", path)
        server.restart(signal.SIGTERM)
        for title in ("no change, after a restart", "no change"):
            assert measure(server, title, path, "--prune") == "No changes.\n"
        assert measure(server, "export", "--export").count("team:") == count


if __name__ == "__main__":
    main()
