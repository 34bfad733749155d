#!/usr/bin/env python3
"""Chooses the suites of a build that fit into a budget: choose_suites.py --build DIR --seconds N [--wide] FILE

It writes their names into FILE, for ./test --suites, and prints what it left out. With --wide the budget is for the
suites that need other projects' tools, and all others are chosen; without it the budget is for all but wide/.

Suites that tests/suites.txt marks for every run come first. Suites that the change touches (tools/changes.py) get
three quarters of what is left, the closest first. The rest goes to all remaining suites in an order that the commit's
date decides, so that every suite has its turn. The same tree and commit give the same choice. Costs come from
tests/suites.txt.
"""

import argparse
import hashlib
import re
import sys
import textwrap
from collections.abc import Iterable
from dataclasses import dataclass
from enum import IntEnum
from pathlib import Path, PurePosixPath

from changes import base_of, changes_since, git
from suites import COMPILED, ROOT, Suite, all_suites, machine_slowdown

TOUCHED_SHARE = 0.75
ROTATION_S = 6 * 3600
INCLUDE = re.compile(r'^#include "([^"]+)/[^/"]+"', re.MULTILINE)
# The source folders that the suites in a folder of tests/interop are about. Other folders are about all of them.
TIERS = {
    "admin": ("broker/http/", "broker/catalog/", "broker/auth/", "broker/service/", "cli/admin/", "runtime/http/"),
    "broker": ("broker/", "client/"),
    "cli": ("cli/", "client/", "broker/config/", "runtime/config/"),
    "clients": ("broker/listeners/", "broker/service/", "broker/http/", "client/", "cli/", "proto/pulsar/", "cmake/"),
    "listeners": ("broker/listeners/", "broker/service/", "broker/topic/", "broker/features/", "proto/pulsar/"),
    "storage": ("bookie/", "meta/", "broker/storage/", "k8s/keeper/", "proto/bookkeeper/", "proto/zookeeper/"),
}
PRODUCT = ("bookie/", "broker/", "cli/", "client/", "cmake/", "k8s/", "meta/", "proto/", "runtime/")


class Distance(IntEnum):
    """How far a suite is from the change."""

    OWN = 0  # the suite's own files have changed
    SUBJECT = 1  # a folder whose headers it includes, or one that a word of its name names
    TIER = 2
    UNTOUCHED = 3


@dataclass(frozen=True)
class Candidate:
    name: str
    seconds: float
    distance: Distance


def choose(candidates: Iterable[Candidate], seconds: float, seed: str) -> set[str]:
    """The first suite in the rotation is chosen even if it does not fit, or a long suite would never run."""
    rotation = sorted(candidates, key=lambda one: hashlib.sha256(f"{seed} {one.name}".encode()).digest())
    chosen = {one.name for one in rotation[:1]}
    spent = sum(one.seconds for one in rotation[:1])
    touched = sorted((one for one in rotation if one.distance != Distance.UNTOUCHED), key=lambda one: one.distance)
    for group, limit in ((touched, seconds * TOUCHED_SHARE), (rotation, seconds)):
        for one in group:
            if one.name not in chosen and spent + one.seconds <= limit:
                chosen.add(one.name)
                spent += one.seconds
    return chosen


def distance_of_python(file: str, changed: set[str]) -> Distance:
    if file in changed:
        return Distance.OWN
    path = PurePosixPath(file)
    tier = TIERS.get(path.parent.name, PRODUCT) + ("runtime/",)
    folders = {folder for name in changed if name.startswith(PRODUCT) for folder in name.split("/")[:-1]}
    if folders & set(path.stem.split("_")) - {"pulsar", "broker"}:  # these two words say too little
        return Distance.SUBJECT
    is_near = any(name.startswith((*tier, "tests/interop/support/")) for name in changed)
    return Distance.TIER if is_near else Distance.UNTOUCHED


def distance_of_compiled(sources: dict[str, str], changed: set[str]) -> Distance:
    """`sources` has the text of each source file of the test program."""
    own = {path for path in sources if PurePosixPath(path).name not in ("runner.c", "replay_main.c")}
    if own & changed:
        return Distance.OWN
    included = {folder for path in own for folder in INCLUDE.findall(sources[path])}
    folders = {str(PurePosixPath(name).parent) for name in changed}
    if included & folders - {"runtime"}:  # every test includes that folder
        return Distance.SUBJECT
    tiers = {folder.split("/")[0] for folder in included} - {"tests"}
    is_near = tiers & {folder.split("/")[0] for folder in folders} or changed & set(sources)
    return Distance.TIER if is_near else Distance.UNTOUCHED


def sources_by_target(build: Path) -> dict[str, dict[str, str]]:
    sources: dict[str, dict[str, str]] = {}
    for target, path in map(str.split, (build / "test_sources.txt").read_text().splitlines()):
        sources.setdefault(target, {})[path] = (ROOT / path).read_text()
    return sources


def seconds_of(suite: Suite, build: Path) -> float:
    """Suites of wide/ take turns, so their whole time counts. Others run side by side, so mostly their work does."""
    if build.name not in ("asan", "tsan"):
        return suite.row.seconds
    return getattr(suite.row, build.name) + (0 if suite.kind in COMPILED else suite.row.seconds / 4)


def candidates_of(suites: list[Suite], build: Path, changed: set[str]) -> list[Candidate]:
    sources = sources_by_target(build)
    return [Candidate(suite.full_name, seconds_of(suite, build), distance_of_python(suite.file, changed) if suite.file
                      else distance_of_compiled(sources[Path(suite.command[0]).name], changed)) for suite in suites]


def seed_of(root: Path) -> str:
    """The quarter of the day in which HEAD was committed: the commit that mends a failed suite gets the same rotation,
    and an amended one cannot escape it. Without git, a digest of the names and sizes of the sources."""
    if committed := git(root, "log", "-1", "--format=%ct"):
        return str(int(committed) // ROTATION_S)
    return hashlib.sha256(repr(sorted(
        (str(path.relative_to(root)), path.stat().st_size)
        for folder in (*PRODUCT, "tests") for path in (root / folder).rglob("*.[ch]"))).encode()).hexdigest()


def print_choice(candidates: list[Candidate], chosen: set[str]) -> None:
    print(f"{len(chosen)} of {len(candidates)} suites fit into the budget; .ci/run --all runs all of them.")
    for title, is_touched in (("Left out, although the change touches them", True), ("Left out, untouched", False)):
        names = [one.name for one in candidates
                 if one.name not in chosen and (one.distance != Distance.UNTOUCHED) == is_touched]
        if names:
            print(textwrap.fill(f"{title}: {' '.join(names)}", 120, subsequent_indent="    "))


def main() -> int:
    parser = argparse.ArgumentParser()
    parser.add_argument("--build", type=lambda text: Path(text).resolve(), required=True)
    parser.add_argument("--seconds", type=float, required=True)
    parser.add_argument("--wide", action="store_true")
    parser.add_argument("file", type=Path)
    options = parser.parse_args()
    mark = "always" if options.wide else f"always-{options.build.name}"
    suites = [suite for suite in all_suites(options.build)
              if options.wide or suite.kind != "wide" or mark in suite.row.marks]
    budgeted = [suite for suite in suites if not options.wide or suite.kind == "wide" or "outside" in suite.row.marks]
    seconds = options.seconds - sum(seconds_of(suite, options.build) for suite in budgeted if mark in suite.row.marks)
    budgeted = [suite for suite in budgeted if mark not in suite.row.marks]
    base = base_of(ROOT)
    changed = {path for path in changes_since(ROOT, base) if not path.endswith(".md")} if base else set()
    print(f"{len(changed)} files have changed since {base[:8]}." if base else
          "There is no history that says what has changed: the whole budget rotates.")
    candidates = candidates_of(budgeted, options.build, changed)
    chosen = choose(candidates, seconds / machine_slowdown(),
                    f"{seed_of(ROOT)} {options.build.name if not options.wide else ''}")
    print_choice(candidates, chosen)
    options.file.write_text("".join(f"{suite.full_name}\n" for suite in suites
                                    if suite not in budgeted or suite.full_name in chosen))
    return 0


if __name__ == "__main__":
    sys.exit(main())
