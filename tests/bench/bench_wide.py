"""Compares the CPU time of each feature with that of its plain path, at a usual size and at ten times it.

    ./bench wide [--seed N] [--only REGEX] [--rounds N] [--list]

Each figure comes from a new standalone that serves all protocols. It is the server's CPU time for one unit of work (a
message, topic or call), in microseconds. `read` and `produce` add the command's own CPU time. Preparations are not
counted, and work that the server puts off for a moment is. Each load checks that all its work was done.

"ratio" divides the cost at the large size by that of the reference at the same size. "growth" divides it by the cost at
the usual size. The seed chooses sizes and payloads. wide/rows.py has the table of rows.

The exit status is 1 if a load fails, or a row is above a bound and the table gives no reason why its work is necessary.
A single round is right to about a third, so repeat a row near its bound with --rounds 3, which takes medians.
"""

import argparse
import functools
import random
import re
import statistics
import sys
import time
import traceback
from pathlib import Path

sys.path.insert(0, str(Path(__file__).resolve().parents[2]))

from tests.bench import with_clients  # noqa: E402

with_clients.enter("BENCH_WIDE")

from tests.bench.compare import allow_all_files  # noqa: E402
from tests.bench.wide.rows import ROWS  # noqa: E402
from tests.bench.wide.trial import Trial  # noqa: E402

RATIO_MAX, GROWTH_MAX = 3, 1.5
LINE = "{:10} {:50} {:>7} {:>9} {:>9} {:>9} {:>10} {:>13}  {}"


@functools.cache
def cost_us(load, size, seed, rounds):
    def once():
        with Trial(seed) as trial:
            load(trial, size)
        return trial.cost_us
    return statistics.median(once() for _ in range(rounds))


def judge(row, options):
    """Prints the row. Returns what is above its bound."""
    size = round(row.size * random.Random(options.seed).uniform(0.8, 1.25))
    usual, large = (cost_us(row.load, each, options.seed, options.rounds) for each in (size, 10 * size))
    plain = row.reference and cost_us(row.reference, 10 * size, options.seed, options.rounds)
    ratios = {"ratio": (plain and large / plain, RATIO_MAX), "growth": (large / usual, GROWTH_MAX)}
    above = [f"{name} {value:.1f}" for name, (value, bound) in ratios.items() if value and value > bound]
    costs = (f"{cost:,.{0 if cost >= 100 else 2}f}" if cost else "-" for cost in (usual, large, plain))
    print(LINE.format(row.interface, row.name, f"{size:,}", *costs,
                      *(f"{value:.2f}" if value else "-" for value, _ in ratios.values()),
                      "ABOVE" if above else "").rstrip(), flush=True)
    return ", ".join(above)


def main():
    parser = argparse.ArgumentParser(prog="./bench wide", description=__doc__,
                                     formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("--seed", type=int, default=1)
    parser.add_argument("--only", type=re.compile, default="", metavar="REGEX", help="searched in 'INTERFACE: NAME'")
    parser.add_argument("--rounds", type=int, default=1, choices=range(1, 100), metavar="N")
    parser.add_argument("--list", action="store_true", help="print the names of the rows")
    options, begun = parser.parse_args(), time.monotonic()
    if not (rows := [row for row in ROWS if options.only.search(row.title)]):
        parser.error("no row matches: --list prints them")
    if options.list:
        print(*(row.title for row in rows), sep="\n")
        return 0
    allow_all_files()
    print(LINE.format("interface", "feature (what the size counts)", "size", "µs", "ten times", "reference",
                      f"ratio ≤ {RATIO_MAX}", f"growth ≤ {GROWTH_MAX}", "").rstrip())
    findings, is_met = [], True
    for row in rows:
        try:
            if above := judge(row, options):
                findings.append(f"{row.title}: {above}" + (f". Necessary: {row.necessary}" if row.necessary else ""))
                is_met &= bool(row.necessary)
        except Exception:  # the other rows are still worth their time
            traceback.print_exc()
            findings.append(f"{row.title}: FAILED")
            is_met = False
    print(f"\n{len(rows)} rows with seed {options.seed} took {time.monotonic() - begun:.0f} s. "
          f"Above a bound, or failed: {len(findings)}", *findings, sep="\n  ")
    return 0 if is_met else 1


if __name__ == "__main__":
    sys.exit(main())
