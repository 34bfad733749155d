#!/usr/bin/env python3
"""Prints how many times slower this machine is than that of tests/suites.txt: slowdown.py BUILD

It judges by the time that ninja has needed for each object of a release build. The answer is a whole number, so that
noise rarely changes it.
"""

import sys
from pathlib import Path

OBJECT_MS = 115  # about the mean, with gcc 12 on two cores of an AMD EPYC
SLOWDOWN_MAX = 3


def slowdown_of(log: str) -> int:
    """A line of .ninja_log has the start and the end of a step in milliseconds, a date, the output and a hash."""
    steps = (line.split("\t") for line in log.splitlines())
    times = {step[3]: int(step[1]) - int(step[0]) for step in steps if len(step) == 5 and step[3].endswith(".o")}
    return min(max(round(sum(times.values()) / len(times) / OBJECT_MS), 1), SLOWDOWN_MAX) if times else 1


if __name__ == "__main__":
    path = Path(sys.argv[1], ".ninja_log")
    print(slowdown_of(path.read_text() if path.exists() else ""))
