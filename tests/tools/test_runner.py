"""tools/run_suites.py with suites that are a few lines of Python, and the table of suites."""

import contextlib
import io
import sys
import tempfile
import unittest
from pathlib import Path
from unittest import mock

sys.path.insert(0, str(Path(__file__).resolve().parents[2] / "tools"))

import suites  # noqa: E402
from check_skips import TABLE, is_accepted  # noqa: E402
from open_ports import parse_address  # noqa: E402
from run_suites import Runner, command_of, environment_of, next_to_start  # noqa: E402
from slowdown import OBJECT_MS, slowdown_of  # noqa: E402
from suite_results import count_unittest  # noqa: E402
from suites import Row, Suite  # noqa: E402

from tests.interop.support.own_network import in_own_network  # noqa: E402

SERVER = """import pathlib, socket, time
server = socket.create_server(({host!r}, 0))
pathlib.Path({folder!r}, "listening").touch()
while not pathlib.Path({folder!r}, "seen").exists():
    time.sleep(0.01)
"""


class Skips(unittest.TestCase):
    def test_each_skip_has_its_reason(self):
        log = "a ... skipped 'no curl'\nb ... a server's line\nskipped \"it's root\"\nRan 5 tests\nOK (skipped=3)\n"
        result = count_unittest(log)
        self.assertEqual((result.passed, result.skips), (2, ["no curl", "it's root", "its reason is not in the log"]))

    def test_a_release_accepts_no_skip_for_what_the_machine_lacks(self):
        table = TABLE.read_text()
        for reason, answers in (("root may write everywhere", [True, True]), ("there is no curl", [False, False]),
                                ("this kernel has no IPv6: error 97", [True, False])):
            self.assertEqual([is_accepted(reason, table, is_release) for is_release in (False, True)], answers)


class Running(unittest.TestCase):
    def setUp(self):
        self.build = Path(self.enterContext(tempfile.TemporaryDirectory()))
        self.runner = Runner(self.build, False)

    def suite(self, code, timeout_s=120):
        program = self.build / "program"
        program.write_text(f"#!{sys.executable}\n{code}")
        program.chmod(0o755)
        return Suite("fuzz", "x", Row(), timeout_s, [str(program)])

    def run_suite(self, suite):
        with contextlib.redirect_stdout(io.StringIO()) as out:
            self.runner.run([suite])
        return (self.runner.total.passed, self.runner.total.failed), out.getvalue()

    def serve(self, host):
        """Runs a suite whose child listens in a session of its own until the runner has looked at the ports."""
        collect, rounds = self.runner.collect_ended, []

        def count_rounds():
            if rounds and rounds[-1]:
                (self.build / "seen").touch()
            rounds.append((self.build / "listening").exists())
            collect()
        self.runner.collect_ended = count_rounds
        server = SERVER.format(host=host, folder=str(self.build))
        return self.run_suite(self.suite(
            f"import subprocess, sys\nsubprocess.run([sys.executable, '-c', {server!r}], start_new_session=True)"))

    def test_a_server_on_loopback_passes(self):
        self.assertEqual(self.serve("127.0.0.1")[0], (1, 0))

    @in_own_network
    def test_a_server_on_all_addresses_fails_its_suite(self):
        counts, said = self.serve("0.0.0.0")
        self.assertEqual(counts, (1, 1))
        self.assertRegex(said, r"listens on 0\.0\.0\.0:\d+")

    def test_a_failed_suite_runs_once(self):
        counts, said = self.run_suite(self.suite("print('the reason'); raise SystemExit(3)"))
        self.assertEqual((counts, said.count("the reason")), ((0, 1), 1))
        self.assertIn("exit status 3", said)

    def test_a_suite_that_hangs_is_ended(self):
        counts, said = self.run_suite(self.suite("import signal; signal.pause()", timeout_s=0))
        self.assertEqual(counts, (0, 1))
        self.assertIn("no end within 0 s", said)

    @unittest.skipUnless(sys.byteorder == "little", "the kernel prints words in the order of the machine")
    def test_addresses_of_the_kernel_are_understood(self):
        for text, parsed in (("0200007F:0050", ("127.0.0.2:80", True)), ("0100000A:0050", ("10.0.0.1:80", False)),
                             ("0" * 32 + ":0050", ("[::]:80", False)), ("0" * 24 + "01000000:0050", ("[::1]:80", True)),
                             ("0" * 16 + "FFFF00000100007F:0050", ("127.0.0.1:80", True))):
            self.assertEqual(parse_address(text), parsed)


class Quick(unittest.TestCase):
    def test_only_a_quick_run_leaves_out_tests_seeds_and_fuzz_runs(self):
        unit = Suite("unit", "a", Row(slow_tests=["a/b"]), command=["unit_a"])
        fuzz = Suite("fuzz", "a", Row(), command=["fuzz_a", "--runs=3000", "corpus"])
        build, log = Path("build"), Path("a.log")
        self.assertEqual([command_of(unit, build, log, quick)[2:] for quick in (True, False)], [["--skip=a/b"], []])
        self.assertEqual([command_of(fuzz, build, log, quick)[2] for quick in (True, False)],
                         ["--runs=300", "--runs=3000"])
        with mock.patch.dict("os.environ", clear=True):
            self.assertEqual([environment_of(unit, build, quick).get("GEMINGA_SEEDS_PERCENT")
                              for quick in (True, False)], ["4", None])

    def test_wide_suites_take_turns_and_others_fill_the_processors(self):
        wide, busy, idle = Suite("wide", "a", Row()), Suite("sim", "a", Row()), Suite("interop", "a", Row(10, 1))
        for running, started in (([], wide), ([wide], busy), ([wide, busy], idle), ([wide, busy, idle], None)):
            self.assertIs(next_to_start([busy, idle, wide], running, Path("build"), 2), started)


class SlowMachines(unittest.TestCase):
    def test_the_last_time_of_each_object_decides(self):
        for factors, slowdown in (([], 1), ([0.1], 1), ([1.4], 1), ([2.2], 2), ([70], 3), ([70, 1], 1)):
            times = [round(factor * OBJECT_MS) for factor in factors]
            log = "# ninja log v5\n0\t60000\t0\tgeminga\tf\n" + "".join(f"5\t{5 + ms}\t0\ta.c.o\tf\n" for ms in times)
            self.assertEqual(slowdown_of(log), slowdown)

    def test_fewer_suites_run_at_a_time_and_each_may_take_longer(self):
        build = Path(self.enterContext(tempfile.TemporaryDirectory()))
        (build / "suites.txt").write_text("unit\ta\t120\tunit_a\n")
        suite = Suite("interop", "a", Row(10, 5))
        for slowdown, started, timeout_s in (("1", suite, 120), ("2", None, 240)):
            with mock.patch.dict("os.environ", GEMINGA_SLOWDOWN=slowdown):
                self.assertIs(next_to_start([suite], [suite] * 4, build, 2), started)
                self.assertEqual(suites.all_suites(build)[0].timeout_s, timeout_s)


class Table(unittest.TestCase):
    def test_the_table_is_written_as_it_was_read(self):
        rows = {"sim/a": Row(1, 2, 3, 4, [], ["a/b*"]), "wide/b": Row(marks=["browser"])}
        self.assertEqual(suites.parse_table(suites.format_table("# heading\n", rows)), rows)

    def test_a_wrong_line_is_named(self):
        for line in ("a/b 1 2 3", "a/b 1 2 3 x", "a/b 1 2 3 4 fast", "a/a 1 2 3 4"):
            with self.assertRaisesRegex(ValueError, "suites.txt:2:"):
                suites.parse_table(f"a/a 1 2 3 4\n{line}\n")

    def test_python_suites_have_distinct_names_and_the_table_names_no_others(self):
        names = [suite.full_name for suite in suites.python_suites(Path("build"), {})]
        self.assertEqual(len(names), len(set(names)))
        listed = {name for name in suites.parse_table(suites.TABLE.read_text())
                  if name.split("/")[0] not in suites.COMPILED}
        self.assertEqual(listed - set(names), set())


if __name__ == "__main__":
    unittest.main()
