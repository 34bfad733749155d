"""What the change under test is: the lines that are newer than a base commit.

The base is the first of these that exists:
1. the commit that $GEMINGA_SINCE names;
2. the commit at which the branch left origin's default branch, unless that is HEAD itself;
3. the newest commit that is 8 hours older than HEAD. A fresh clone cannot tell which commits are new;
4. the oldest commit of a short or shallow history, unless that is HEAD itself.
It is never older than FIRST_LINTED. Without a base, or without git, the change is unknown.
"""

import os
import re
import subprocess
import sys
from pathlib import Path

RECENT_S = 8 * 3600
# Older lines are linted when they are changed. After a change of most files has passed the linters and clang, this
# moves behind it: checking it again would take a slow machine a quarter of the hour that CI has.
FIRST_LINTED = "c0ab4d913aa1de1d8a103c322b8a9e182110ecec"
HUNK = re.compile(r"@@ -\S+ \+(\d+)(?:,(\d+))? @@")
# A move of files changes these lines all over the tree, and no behaviour.
ONLY_A_PATH = re.compile(r"\s*$|#include\s|#(ifndef|define) GEMINGA_\w+_H$|from tests\.\S+ import ")

Changes = dict[str, list[tuple[int, int]]]  # by path: the first and last line of each run of new lines


def git(root: Path, *words: str) -> str | None:
    """What git prints, or None if it fails. A tree without .git does not borrow that of a folder above it."""
    if not (root / ".git").exists():
        return None
    try:
        done = subprocess.run(["git", "-c", "core.quotePath=false", *words], cwd=root, capture_output=True, text=True,
                              errors="replace", check=False)
    except FileNotFoundError:
        return None
    return done.stdout.strip() if done.returncode == 0 else None


def is_ancestor(root: Path, older: str, newer: str) -> bool:
    return git(root, "merge-base", "--is-ancestor", older, newer) is not None


def recent_base(root: Path) -> str | None:
    history = [line.split() for line in (git(root, "log", "--first-parent", "--format=%H %ct") or "").splitlines()]
    if len(history) < 2:
        return None
    return next((commit for commit, at in history if int(at) <= int(history[0][1]) - RECENT_S), history[-1][0])


def base_of(root: Path) -> str | None:
    if named := os.environ.get("GEMINGA_SINCE"):
        base = git(root, "rev-parse", "--verify", f"{named}^{{commit}}")
        if not base:
            sys.exit(f"GEMINGA_SINCE={named}: this tree has no such commit")
    else:
        base = git(root, "merge-base", "origin/HEAD", "HEAD")
        if base is None or base == git(root, "rev-parse", "HEAD"):
            base = recent_base(root)
    if base and is_ancestor(root, base, FIRST_LINTED) and is_ancestor(root, FIRST_LINTED, "HEAD"):
        return FIRST_LINTED
    return base


def parse_diff(diff: str) -> Changes:
    """Reads a diff without context. A file that only lost lines has an empty list; one that only moved is absent."""
    changes: Changes = {}
    old = path = ""
    lines = (0, 0)
    is_header = False
    for line in diff.split("\n"):
        if line.startswith("diff --git "):
            is_header = True
        elif hunk := HUNK.match(line):
            is_header = False
            lines = (int(hunk[1]), int(hunk[1]) + int(hunk[2] or 1) - 1)
        elif is_header:
            name = line[6:].rstrip("\t")
            if line.startswith("--- "):
                old = name
            elif line.startswith("+++ "):
                path = old if line == "+++ /dev/null" else name
        elif line.startswith(("+", "-")) and not ONLY_A_PATH.match(line[1:]):
            runs = changes.setdefault(path, [])
            if line[0] == "+" and lines not in runs[-1:]:
                runs.append(lines)
    return changes


def changes_since(root: Path, base: str) -> Changes:
    """Includes what is not committed yet. Renames are followed."""
    diff = git(root, "diff", "-U0", "-M30%", "-l0", "--no-color", "--no-ext-diff", "--src-prefix=a/", "--dst-prefix=b/",
               base)
    if diff is None:
        sys.exit(f"git cannot compare the tree with {base}")
    changes = parse_diff(diff)
    for path in (git(root, "ls-files", "--others", "--exclude-standard") or "").splitlines():
        if (root / path).is_file():
            changes[path] = [(1, (root / path).read_bytes().count(b"\n") + 1)]
    return changes


def is_new_line(root: Path, base: str, path: str, line: int) -> bool:
    """Whether a line was written after the base. It is not if a commit only moved it here from another file."""
    blame = (git(root, "blame", "-l", "-s", "--root", "-M", "-C", "--", path) or "").split("\n")
    return not (blame[0] and is_ancestor(root, blame[line - 1].split()[0].lstrip("^"), base))
