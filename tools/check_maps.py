#!/usr/bin/env python3
"""Fails the build if a folder has too many sources, or if its README does not name its files and
subfolders.   check_maps.py [ROOT]

A README names a file in backticks: by its name, by its name without the ending, or by a pattern
such as `zk_*.c`. The name of a source also stands for its header, and the reverse. Private
headers (`*internal.h`, `*_private.h`) need no mention.
"""

import fnmatch
import re
import sys
from collections import defaultdict
from pathlib import Path, PurePosixPath

from source import Report, load, root_from_arguments

SOURCES_MAX = 40  # .c files in one folder, also below tests/
QUOTED = re.compile(r"`([^`\n]+)`")
FILE_NAME = re.compile(r"\w+\.c")


def is_named(name: str, quoted: set[str]) -> bool:
    if name.endswith(("internal.h", "_private.h")):
        return True
    stem = PurePosixPath(name).stem
    forms = (stem, f"{stem}.c", f"{stem}.h", f"{stem}/")
    return any(fnmatch.fnmatchcase(form, pattern) for pattern in quoted if pattern[0] != "*" for form in forms)


def check_map(root: Path, folder: str, names: set[str], report: Report) -> None:
    readme = f"{folder}/README.md"
    if not (root / readme).is_file():
        report.error(readme, 1, "is missing: say what the folder is for, and name its files")
        return
    lines = (root / readme).read_text().splitlines()
    quoted = {name for line in lines for name in QUOTED.findall(line)}
    for name in sorted(names):
        if not is_named(name, quoted):
            report.error(readme, 1, f"does not name `{name}`")
    for number, line in enumerate(lines, 1):
        first_cell = line.split("|")[1] if line.startswith("|") else ""
        for name in QUOTED.findall(first_cell):
            if FILE_NAME.fullmatch(name) and name not in names:
                report.error(readme, number, f"names `{name}`, which is not in this folder")


def check(root: Path, report: Report) -> None:
    members: dict[str, set[str]] = defaultdict(set)
    for source in load(root):
        path = PurePosixPath(source.path)
        for child in (path, *path.parents[:-2]):
            members[child.parent.as_posix()].add(child.name)
    for folder, names in sorted(members.items()):
        count = sum(name.endswith(".c") for name in names)
        if count > SOURCES_MAX:
            report.error(folder, 1, f"has {count} sources; split it by subject (at most {SOURCES_MAX})")
        if folder == "broker":
            for name in sorted(name for name in names if name.endswith((".c", ".h"))):
                report.error(f"broker/{name}", 1, "the root of broker/ has no sources; choose a folder")
        if PurePosixPath(folder).parts[0] != "tests":
            check_map(root, folder, names, report)


def main() -> int:
    report = Report()
    check(root_from_arguments().resolve(), report)
    return report.finish()


if __name__ == "__main__":
    sys.exit(main())
