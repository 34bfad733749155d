"""What .ci/run takes for the change, and which suites it chooses for it."""

import os
import subprocess
import sys
import tempfile
import unittest
from pathlib import Path
from unittest import mock

sys.path.insert(0, str(Path(__file__).resolve().parents[2] / "tools"))

import changes  # noqa: E402
from changed_objects import ROOT, targets_of  # noqa: E402
from choose_suites import Candidate, Distance, choose, distance_of_compiled, distance_of_python, seed_of  # noqa: E402

HOUR_S = 3600
CODE = "".join(f"int function_with_the_number_{number}(void) {{ return {number}; }}\n" for number in range(20))


def suites(prefix, count, distance, seconds=10):
    return [Candidate(f"{prefix}{number}", seconds, distance) for number in range(count)]


class Budget(unittest.TestCase):
    def test_the_same_commit_gives_the_same_choice_in_any_order_of_suites(self):
        every = suites("s", 50, Distance.UNTOUCHED)
        self.assertEqual(choose(every, 100, "a"), choose(reversed(every), 100, "a"))
        self.assertNotEqual(choose(every, 100, "a"), choose(every, 100, "b"))

    def test_the_budget_is_filled_and_kept_whatever_the_change_touches(self):
        for distance in Distance:
            self.assertEqual(len(choose(suites("s", 50, distance), 105, "a")), 10)

    def test_everything_runs_if_it_fits(self):
        self.assertEqual(len(choose(suites("s", 5, Distance.OWN) + suites("u", 1, Distance.UNTOUCHED), 60, "a")), 6)

    def test_the_closest_suites_come_first(self):
        every = suites("own", 3, Distance.OWN) + suites("near", 3, Distance.SUBJECT)
        every += suites("tier", 40, Distance.TIER) + suites("far", 40, Distance.UNTOUCHED)
        for seed in range(20):
            self.assertLessEqual({one.name for one in every[:6]}, choose(every, 100, str(seed)))

    def test_every_suite_has_its_turn_even_if_each_change_fills_the_budget(self):
        every = suites("own", 20, Distance.OWN) + suites("far", 10, Distance.UNTOUCHED)
        every.append(Candidate("longer than the budget", 500, Distance.UNTOUCHED))
        seen = set().union(*(choose(every, 100, str(seed)) for seed in range(300)))
        self.assertEqual(seen, {one.name for one in every})

    def test_no_suites_give_no_choice(self):
        self.assertEqual(choose([], 100, "a"), set())


class Distances(unittest.TestCase):
    def test_of_a_python_suite(self):
        file = "tests/interop/storage/test_offload_hosts.py"
        for path, distance in ((file, Distance.OWN), ("broker/storage/offload/index.c", Distance.SUBJECT),
                               ("bookie/client/ledger.c", Distance.TIER), ("runtime/loop.c", Distance.TIER),
                               ("tests/interop/support/servers.py", Distance.TIER),
                               ("cli/zk/zk_print.c", Distance.UNTOUCHED), ("docs/offload/a.png", Distance.UNTOUCHED)):
            self.assertEqual(distance_of_python(file, {path}), distance, path)

    def test_of_a_compiled_suite(self):
        sources = {"tests/unit/raft/test_vote.c": '#include "meta/raft/raft.h"\n#include "runtime/err.h"\n',
                   "tests/unit/runner.c": '#include "tests/lib/seeds.h"\n'}
        for path, distance in (("tests/unit/raft/test_vote.c", Distance.OWN), ("meta/raft/vote.c", Distance.SUBJECT),
                               ("meta/server/tree.c", Distance.TIER), ("runtime/loop.c", Distance.TIER),
                               ("tests/unit/runner.c", Distance.TIER), ("broker/names/topic.c", Distance.UNTOUCHED)):
            self.assertEqual(distance_of_compiled(sources, {path}), distance, path)


class Objects(unittest.TestCase):
    def test_clang_compiles_what_has_changed_and_everything_in_doubt(self):
        commands = [{"file": str(ROOT / f"meta/{name}.c"), "command": f"cc -o {name}.o -c {name}.c"} for name in "abc"]
        self.assertEqual(targets_of({"meta/a.c", "meta/b.h", "meta/c.md"}, commands), ["a.o", "b.o"])
        self.assertEqual(targets_of({"cmake/Warnings.cmake"}, commands), ["all"])
        self.assertEqual(targets_of(None, commands), ["all"])


class History(unittest.TestCase):
    def setUp(self):
        self.folder = Path(self.enterContext(tempfile.TemporaryDirectory()))
        clean = {name: value for name, value in os.environ.items() if not name.startswith(("GIT_", "GEMINGA_SINCE"))}
        self.enterContext(mock.patch.dict(os.environ, clean | {"GIT_CONFIG_GLOBAL": os.devnull}, clear=True))
        self.root = self.folder / "origin"
        self.root.mkdir()
        self.git("init", "-q", "-b", "main")

    def git(self, *words, hour=0):
        subprocess.run(["git", "-c", "user.name=T", "-c", "user.email=t@example.org", *words], cwd=self.root,
                       env=os.environ | {"GIT_COMMITTER_DATE": f"{1700000000 + hour * HOUR_S} +0000"}, check=True,
                       capture_output=True)

    def commit(self, hour, files=None):
        for name, text in (files or {}).items():
            (self.root / name).write_text(text)
        self.git("add", "-A")
        self.git("commit", "-q", "--allow-empty", "-m", f"at {hour}", hour=hour)
        return changes.git(self.root, "rev-parse", "HEAD")

    def clone(self, *options):
        self.git("clone", "-q", *options, f"file://{self.root}", "../clone")
        self.root = self.folder / "clone"

    def test_without_a_remote_and_in_a_fresh_clone_the_change_is_that_of_the_last_hours(self):
        commits = [self.commit(hour) for hour in (0, 10, 20, 25)]
        self.assertEqual(changes.base_of(self.root), commits[1])
        self.clone()
        self.assertEqual(changes.base_of(self.root), commits[1])

    def test_a_branch_is_compared_with_where_it_left_origin(self):
        commits = [self.commit(hour) for hour in (0, 10)]
        self.clone()
        self.commit(11)
        self.assertEqual(changes.base_of(self.root), commits[1])

    def test_a_shallow_clone_is_compared_with_its_oldest_commit(self):
        commits = [self.commit(hour) for hour in (0, 10, 11)]
        self.clone("--depth=2")
        self.assertEqual(changes.base_of(self.root), commits[1])

    def test_a_clone_of_one_commit_has_no_base(self):
        for hour in (0, 10):
            self.commit(hour)
        seed = seed_of(self.root)
        self.clone("--depth=1")
        self.assertEqual((changes.base_of(self.root), seed_of(self.root)), (None, seed))

    def test_the_rotation_stays_for_a_commit_soon_after_and_changes_within_hours(self):
        seeds = [self.commit(hour) and seed_of(self.root) for hour in (0, 1, 7)]
        self.assertEqual([seed == seeds[0] for seed in seeds], [True, True, False])

    def test_a_tree_without_git_has_no_base_and_a_seed_of_its_sources(self):
        for hour in (0, 10):
            self.commit(hour)
        tree = self.root / "unpacked"
        (tree / "broker").mkdir(parents=True)
        seed = seed_of(tree)
        self.assertEqual((changes.base_of(tree), seed_of(tree)), (None, seed))
        (tree / "broker/a.c").write_text(CODE)
        self.assertNotEqual(seed_of(tree), seed)

    def test_the_environment_names_the_base(self):
        commits = [self.commit(hour) for hour in (0, 10, 20)]
        os.environ["GEMINGA_SINCE"] = "HEAD~2"
        self.assertEqual(changes.base_of(self.root), commits[0])
        os.environ["GEMINGA_SINCE"] = "nothing"
        with self.assertRaisesRegex(SystemExit, "no such commit"):
            changes.base_of(self.root)

    def test_the_base_is_never_older_than_the_first_linted_commit(self):
        commits = [self.commit(hour) for hour in (0, 1, 2)]
        with mock.patch.object(changes, "FIRST_LINTED", commits[1]):
            self.assertEqual(changes.base_of(self.root), commits[1])

    def test_a_moved_file_with_other_includes_is_no_change(self):
        base = self.commit(0, {"old.c": f'#include "old.h"\n{CODE}'})
        (self.root / "old.c").unlink()
        self.commit(1, {"new.c": f'#include "new/new.h"\n{CODE}'})
        self.assertEqual(changes.changes_since(self.root, base), {})
        (self.root / "new.c").write_text(f'#include "new/new.h"\n{CODE}++ i;\nint b;\n')
        self.assertEqual(changes.changes_since(self.root, base), {"new.c": [(22, 23)]})

    def test_deleted_and_untracked_files_are_changes(self):
        base = self.commit(0, {"gone.c": CODE})
        (self.root / "gone.c").unlink()
        (self.root / "a b.c").write_text("int a;")
        self.assertEqual(changes.changes_since(self.root, base), {"gone.c": [], "a b.c": [(1, 1)]})

    def test_lines_that_moved_to_another_file_are_not_new(self):
        lines = CODE.splitlines(True)
        base = self.commit(0, {"a.c": CODE})
        self.commit(1, {"a.c": "".join(lines[4:]), "b.c": "".join(lines[:4]) + "int other;\n"})
        self.assertEqual([changes.is_new_line(self.root, base, "b.c", line) for line in (2, 5)], [False, True])


if __name__ == "__main__":
    unittest.main()
