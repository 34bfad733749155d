#!/usr/bin/env python3
"""Which files of a folder call each other in a circle: fails the build if a circle has more files than
its folder may have. Files in a circle can only be read and tested together. Also fails it if a
new file reads a log without the scan.   check_calls.py [ROOT]"""

import re
import sys
from collections import defaultdict
from pathlib import Path, PurePosixPath

from source import Report, Source, load, root_from_arguments

# The largest circle that a folder may have, if it is not CIRCLE_MAX. Lower a number when the folder
# has become better; never raise one: move what both files need into a third, or call back through a
# function pointer of the file below.
CIRCLE_MAX = 3
FOLDERS = {
    "meta/raft": 15,
    "meta/server/log": 6,
    "meta/server/node": 5,
    "meta/server/replica": 10,
    "meta/server/tree": 5,
    "meta/server/zk": 13,
    "runtime": 8,
    "runtime/real": 12,
    "runtime/sim": 20,
}

# The files that may call managed_ledger_read. Other code reads through scan.h, so that gaps, damage
# and errors are told apart in one place. Remove lines; add none.
LOG_FOLDER = "broker/storage/log/"
LOG_DEFINERS = {LOG_FOLDER + "managed.h", LOG_FOLDER + "managed_read.c"}
LOG_READ = re.compile(r"\bmanaged_ledger_read\b")
LOG_READERS = {
    LOG_FOLDER + "readers/scan.c",
    LOG_FOLDER + "readers/scattered_read.c",
    # They hand whole reads to other code, or share a callback with reads of the compacted ledger.
    "broker/http/search/walk.c",
    "broker/features/offsets/walk.c",
    "broker/features/replication/replicator_read.c",
    "broker/service/backlogs/state.c",
    "broker/service/fetch/topic_read.c",
    "broker/topic/dispatch.c",
}

# A function or constant that other files can see. clang-format puts its name on the first line.
DEFINITION = re.compile(r"^(?!static\b|extern\b|typedef\b)(?:\[\[\w+\]\] )?[a-z][\w *]*?\b(\w+)(?:\(|(?:\[\w*\])* = )",
                        re.MULTILINE)
LOCAL = re.compile(r"^static\b[^;=(]*?\b(\w+)(?:\(|(?:\[\w*\])* = )", re.MULTILINE)
WORD = re.compile(r"[a-z_]\w+")


def calls_of(sources: list[Source]) -> dict[str, list[str]]:
    """For each file of one folder: the other files whose functions or constants it names."""
    owners = {name: source.path for source in sources for name in DEFINITION.findall(source.plain)}
    calls = {}
    for source in sources:
        named = owners.keys() & set(WORD.findall(source.plain)) - set(LOCAL.findall(source.plain))
        calls[source.path] = sorted({owners[name] for name in named} - {source.path})
    return calls


def circles_of(calls: dict[str, list[str]]) -> list[list[str]]:
    """Groups of files that all reach each other (Tarjan's strongly connected components)."""
    index: dict[str, int] = {}
    low: dict[str, int] = {}
    stack: list[str] = []
    circles: list[list[str]] = []

    def visit(path: str) -> None:
        index[path] = low[path] = len(index)
        stack.append(path)
        for other in calls[path]:
            if other not in index:
                visit(other)
            if other in stack:
                low[path] = min(low[path], low[other])
        if low[path] == index[path]:
            at = stack.index(path)
            circles.append(sorted(stack[at:]))
            del stack[at:]

    for path in calls:
        if path not in index:
            visit(path)
    return circles


def check_log_reads(source: Source, report: Report) -> None:
    if source.is_test or source.path in LOG_DEFINERS:
        return
    call = LOG_READ.search(source.code)
    if call and source.path not in LOG_READERS:
        report.error(source.path, source.line_of(call.start()),
                     f"calls managed_ledger_read: use managed_scan_start of {LOG_FOLDER}readers/scan.h")
    if not call and source.path in LOG_READERS:
        report.error(source.path, 1, "does not call managed_ledger_read: "
                     "remove it from LOG_READERS in tools/check_calls.py")


def check(root: Path, report: Report) -> None:
    folders = defaultdict(list)
    for source in load(root):
        check_log_reads(source, report)
        if not source.is_header and not source.is_test:
            folders[PurePosixPath(source.path).parent.as_posix()].append(source)
    for folder, sources in folders.items():
        most = FOLDERS.get(folder, CIRCLE_MAX)
        for circle in circles_of(calls_of(sources)):
            if len(circle) > most:
                names = ", ".join(PurePosixPath(path).name for path in circle)
                report.error(circle[0], 1, f"{len(circle)} files call each other in a circle "
                             f"({names}); {folder}/ may have {most}: see tools/check_calls.py")


def main() -> int:
    report = Report()
    check(root_from_arguments().resolve(), report)
    return report.finish()


if __name__ == "__main__":
    sys.exit(main())
