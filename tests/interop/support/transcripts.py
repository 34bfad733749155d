"""Runs the `console` blocks of a page as a reader would, and compares the output.

A command begins with `$ ` and goes on while a single quote is open. The lines up to the next command are its standard
output, in which `…` stands for any text.
"""

import os
import re
import shlex
import subprocess
import sys
import tempfile
import unittest
from pathlib import Path

from tests.interop.support.servers import ROOT, program
from tests.interop.support.usual_ports import PATIENCE_S, standalone

RUN = "./run -- "


def blocks_in(text):
    """The language and the text of each fenced block."""
    return re.findall(r"^```(\w*)\n(.*?)^```$", text, re.MULTILINE | re.DOTALL)


def blocks(page):
    return blocks_in((ROOT / page).read_text())


def preparations(page):
    """The lines of all other blocks, which install, build and start."""
    return [line for language, text in blocks(page) if language != "console" for line in text.splitlines()]


def steps_in(text):
    """Each command of a `console` block with its output."""
    before, *parts = re.split(r"^\$ ((?:[^'\n]|'[^']*')+)\n", text, flags=re.MULTILINE)
    assert parts and not before, f"no commands, or output without a command: {text}"
    return list(zip(parts[::2], parts[1::2], strict=True))


def steps(page):
    return steps_in("".join(text for language, text in blocks(page) if language == "console"))


class TranscriptCase(unittest.TestCase):
    """Works in a folder that looks like a checkout after the preparations."""

    def setUp(self):
        self.folder = Path(self.enterContext(tempfile.TemporaryDirectory(prefix="transcript-")))
        (self.folder / "build").mkdir()
        (self.folder / "build/geminga").symlink_to(os.path.abspath(program()))
        (self.folder / "venv").symlink_to(sys.prefix)
        (self.folder / "examples").symlink_to(ROOT / "examples")
        self.environment = {"HOME": str(self.folder), "PATH": f"{self.folder}/build:{os.environ['PATH']}"} | {
            name: value for name, value in os.environ.items() if name.endswith("SAN_OPTIONS")}

    def server_of(self, page):
        """Starts the standalone that the page's `./run` starts."""
        line, = (line for line in preparations(page) if line.startswith(RUN))
        return standalone(self.folder, *shlex.split(line.removeprefix(RUN)))

    def assert_prints(self, command, expected):
        done = subprocess.run(["timeout", str(PATIENCE_S), "bash", "-o", "pipefail", "-c", command], cwd=self.folder,
                              env=self.environment, stdin=subprocess.DEVNULL, capture_output=True, text=True,
                              check=False)
        report = f"\n$ {command}\n{done.stdout}{done.stderr}"
        self.assertEqual(done.returncode, 0, report)
        pattern = ".*".join(re.escape(part) for part in expected.strip().split("…"))
        self.assertTrue(re.fullmatch(pattern, done.stdout.strip(), re.DOTALL), f"{report}\nexpected:\n{expected}")

    def follow(self, page):
        for command, expected in steps(page):
            self.assert_prints(command, expected)
