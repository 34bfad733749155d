"""The commands of README.md, with Debian's clients."""

import re
from pathlib import Path

from tests.interop.support.own_network import in_own_network
from tests.interop.support.servers import ROOT
from tests.interop.support.transcripts import TranscriptCase, preparations
from tests.interop.support.usual_ports import standalone

PAGE = "README.md"
RESIDENT_KIB_MAX = 40 << 10


class Readme(TranscriptCase):
    @in_own_network
    def test_commands_print_what_the_page_shows(self):
        with self.server_of(PAGE):
            self.follow(PAGE)
            console, = re.findall(r"<(http://localhost.*?)>", (ROOT / PAGE).read_text())
            self.assert_prints(f"curl -fsS {console}", "…<title>…Geminga…")

    def assert_small(self, pid):
        if re.search(r"lib[at]san", Path(f"/proc/{pid}/maps").read_text()):
            return
        resident, = re.findall(r"VmRSS:\s+(\d+)", Path(f"/proc/{pid}/status").read_text())
        self.assertLess(int(resident), RESIDENT_KIB_MAX)

    @in_own_network
    def test_all_protocols_take_little_memory_also_after_a_restart(self):
        flags = ("--all-protocols", "--loops", "1")  # the default grows with the cores
        with standalone(self.folder, *flags) as ready:
            self.follow(PAGE)
            self.assert_small(ready["pid"])
        with standalone(self.folder, *flags) as ready:
            self.assert_prints("mosquitto_sub -t house/door -C 1", "open")
            self.assert_prints("kcat -b localhost -C -t greetings -e -q", "hello…from Kafka")
            self.assert_small(ready["pid"])

    def test_other_commands_do_what_the_test_script_has_done(self):
        """They install and build, so they are compared instead of run."""
        run, test, apt, pip = preparations(PAGE)
        self.assertEqual(test, "./test")
        self.assertEqual(pip, "python3 -m venv venv && venv/bin/pip install -r examples/requirements.txt")
        self.assertEqual(preparations("examples/README.md"), [pip, run])
        packages, = re.findall(r"^packages_test=\(([^)]*)\)", (ROOT / "tools/lib.sh").read_text(), re.MULTILINE)
        self.assertLessEqual(set(apt.removeprefix("sudo apt-get install ").split()), set(packages.split()))
