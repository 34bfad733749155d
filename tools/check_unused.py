#!/usr/bin/env python3
"""Finds functions of the product that the product does not use.   check_unused.py [ROOT]

It reads the sources, so it needs no build and also sees inline functions. The compiler reports static
functions of .c files. The header that is installed with the client library counts as a user. Tests do not,
except for the simulator and for FOR_TESTS."""

import re
import sys
from collections import Counter
from collections.abc import Iterator

from source import FOLDERS, Report, Source, load, root_from_arguments

PUBLIC_HEADER = "client/blocking/geminga.h"
SIMULATOR = "runtime/sim/"
# Functions that only tests call, and why they stay.
FOR_TESTS = {
    "admin_tables": "reads the private list of routes, so that a test checks the access rule of each",
    "bookie_store_dirs": "reads the private state of each directory: full, failed, live bytes",
    "bookie_upkeep_damages": "reads the private list of damages that the scrubber has found",
    "bookies_stats": "reads the private counters of connections, time-outs and pending bytes",
    "client_consumer_redeliver": "of the client library's API for event loops: Pulsar's redelivery of all messages",
    "meta_client_server": "reads which server the client is connected to",
    "meta_expiry_count": "reads the size of a private table, to show that sessions leave it",
    "meta_node_replica": "reads the private replica of a node, for the invariants of the simulator",
    "meta_replica_raft_status": "reads the private state of Raft, for the invariants of the simulator",
    "meta_store_clean_bytes": "reads the size of the private cache, to show that it keeps its budget",
    "meta_store_has_changes": "reads whether the private overlay has unwritten changes",
}
# A tag or a member may have the name of a function, and is no use of it.
NAME = re.compile(r"(?<!struct )(?<!enum )(?<!->)(?<![\w.])[A-Za-z_]\w*")
# A definition or prototype begins in the first column; its body, if any, ends there.
FUNCTION = re.compile(r"^(?!typedef\b)(?=[\w\[])[^;{}()=]*?\b([a-z_]\w*)\((?!\*)[^;{}]*([;{])", re.MULTILINE)
PASTED = re.compile(r"\b([a-z]\w*)##\w+##(\w+)")  # a macro that makes names: PREFIX##name##SUFFIX


def functions(source: Source) -> Iterator[tuple[str, int, bool]]:
    """Each prototype and definition: its name, its offset, and whether it is a definition."""
    for match in FUNCTION.finditer(source.plain):
        yield match.group(1), match.start(1), match.group(2) == "{"


def main() -> int:
    root = root_from_arguments()
    tables = [Source(path.relative_to(root).as_posix(), path.read_text())
              for folder in FOLDERS for path in (root / folder).rglob("*.inc")]
    uses: Counter[str] = Counter()
    in_tests: set[str] = set()
    defined = []
    for source in load(root) + tables:
        names = NAME.findall(source.code)
        if source.is_test:
            in_tests.update(names)
            continue
        uses.update(names)
        for prefix, suffix in set(PASTED.findall(source.code)):
            uses.update(prefix + name + suffix for name in names)
        if source.path == PUBLIC_HEADER:
            continue
        for name, offset, is_definition in functions(source):
            uses[name] -= 1
            if is_definition and name != "main":
                defined.append((name, source, offset))
    report = Report()
    for name, source, offset in defined:
        line = source.line_of(offset)
        if uses[name]:
            if name in FOR_TESTS:
                report.error(source.path, line, f"the product uses {name}(): take it out of FOR_TESTS")
        elif name not in in_tests:
            report.error(source.path, line, f"nothing uses {name}(): delete it")
        elif name not in FOR_TESTS and not source.path.startswith(SIMULATOR):
            report.error(source.path, line, f"only tests use {name}(): delete it, or move it to tests/lib")
    return int(report.finish())


if __name__ == "__main__":
    sys.exit(main())
