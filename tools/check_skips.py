#!/usr/bin/env python3
"""Judges the skipped tests in logs of ./test by tests/skips.txt: check_skips.py [--release] LOG…

It prints each reason once. The last line is 'N passed, N failed': reasons that are listed, and that are not.
"""

import argparse
import re
import sys
from collections import Counter
from pathlib import Path

TABLE = Path(__file__).resolve().parent.parent / "tests/skips.txt"
SKIP = re.compile(r"^SKIPPED (\S+): (.*)$", re.MULTILINE)


def is_accepted(reason: str, table: str, is_release: bool) -> bool:
    rows = [line.split(None, 1) for line in table.splitlines() if line.strip() and line[0] != "#"]
    kinds = ("always",) if is_release else ("always", "machine")
    return any(kind in kinds and re.match(pattern, reason) for kind, pattern in rows)


def main() -> int:
    parser = argparse.ArgumentParser()
    parser.add_argument("--release", action="store_true")
    parser.add_argument("logs", type=Path, nargs="+")
    options = parser.parse_args()
    skips = Counter(skip for log in options.logs for skip in SKIP.findall(log.read_text(errors="replace")))
    table, failed = TABLE.read_text(), 0
    for (suite, reason), count in sorted(skips.items()):
        is_listed = is_accepted(reason, table, options.release)
        failed += not is_listed
        print(f"{'listed' if is_listed else 'FAILED: tests/skips.txt does not allow'}: {count} of {suite}: {reason}")
    print(f"{len(skips) - failed} passed, {failed} failed")
    return 1 if failed else 0


if __name__ == "__main__":
    sys.exit(main())
