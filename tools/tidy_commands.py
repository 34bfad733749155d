#!/usr/bin/env python3
"""Writes BUILD/tidy/compile_commands.json for clang-tidy: tidy_commands.py BUILD

A file that many programs compile, such as tests/unit/runner.c, is named once. Flags that only gcc knows are left out,
and so are its precompiled headers.
"""

import json
import re
import sys
from pathlib import Path

GCC_ONLY = re.compile(r" -mmem(set|cpy)-strategy=\S+")
PRECOMPILED = re.compile(r"""(?<= -include )("[^"]*/cmake_pch\.h"|\S*/cmake_pch\.h)""")


def for_clang(command: str) -> str:
    return PRECOMPILED.sub("runtime/banned.h", GCC_ONLY.sub("", command))


def write_commands(build: Path) -> set[str]:
    """Returns the files that the build compiles."""
    commands = {entry["file"]: entry | {"command": for_clang(entry["command"])}
                for entry in json.loads((build / "compile_commands.json").read_text())
                if ".dir/cmake_pch" not in entry["file"]}
    (build / "tidy").mkdir(exist_ok=True)
    (build / "tidy/compile_commands.json").write_text(json.dumps(list(commands.values())))
    return set(commands)


if __name__ == "__main__":
    write_commands(Path(sys.argv[1]))
