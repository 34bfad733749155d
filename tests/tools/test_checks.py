"""Plants each kind of violation in a temporary tree and proves that the checks see it: with file,
line and a sentence that says what to do. The last class proves that the build itself fails."""

import re
import shutil
import subprocess
import sys
import tempfile
import unittest
from pathlib import Path
from unittest import mock

ROOT = Path(__file__).resolve().parent.parent.parent
sys.path.insert(0, str(ROOT / "tools"))

import check_manual  # noqa: E402


def guarded(path, body):
    guard = "GEMINGA_" + re.sub(r"[^A-Z0-9]", "_", path.upper())
    return f"#ifndef {guard}\n#define {guard}\n\n{body}\n#endif\n"


def function(lines):
    return "void f(void) {\n" + "    g();\n" * (lines - 2) + "}\n"


class Tree(unittest.TestCase):
    """A small tree that is in order; a test adds a violation to it."""

    tool = None

    def setUp(self):
        folder = tempfile.TemporaryDirectory()
        self.addCleanup(folder.cleanup)
        self.root = Path(folder.name).resolve()
        for path in ("runtime/err.h", "runtime/loop.h", "runtime/real/real.h",
                     "runtime/real/wake.h", "runtime/sim/sim.h", "runtime/sim/event.h",
                     "proto/wire.h", "meta/raft/raft.h", "meta/server/tree.h",
                     "meta/client/client.h", "bookie/server/journal.h", "bookie/client/ledger.h",
                     "client/client.h", "broker/topic.h", "cli/shared/command.h"):
            self.write(path, guarded(path, "struct x;\n"))

    def write(self, path, text):
        file = self.root / path
        file.parent.mkdir(parents=True, exist_ok=True)
        file.write_text(text)

    def write_manual(self):
        self.write("CHANGELOG.md", "# Release notes\n\n## 0.4\n\n## 0.3\n")
        for page in check_manual.BUDGETS:
            self.write(page, "# Title\n")

    def check(self):
        done = subprocess.run([sys.executable, str(ROOT / "tools" / self.tool), str(self.root)],
                              capture_output=True, text=True, check=False)
        return done.returncode, done.stderr

    def assert_clean(self, path, text):
        self.write(path, text)
        self.assertEqual(self.check(), (0, ""))

    def assert_violation(self, path, text, line, sentence):
        self.write(path, text)
        status, output = self.check()
        self.assertEqual(status, 1, f"not seen: {text[:200]!r}")
        found = [one for one in output.splitlines() if one.startswith(f"{path}:{line}: ")]
        self.assertTrue(found, f"no report for {path}:{line} in:\n{output}")
        self.assertIn(sentence, "\n".join(found))


class References(Tree):
    tool = "check_references.py"

    def test_a_link_needs_its_file_and_its_heading(self):
        self.write("b.md", "## Kafka's `acks`\n\n```\n# comment\n```\n")
        self.assert_clean("a.md", "# Top\n[x](b.md#kafkas-acks) [x](#top) [x](https://example.com/#y)\n")
        for link in ("c.md", "b.md#gone", "b.md#comment", "#gone"):
            self.write("a.md", f"[x]({link})\n")
            self.assertEqual(self.check(), (1, ""), link)


class Manual(Tree):
    tool = "check_manual.py"

    def setUp(self):
        super().setUp()
        self.write_manual()

    def test_page_may_fill_its_budget_but_not_exceed_it(self):
        for page in ("README.md", "docs/kafka.md"):
            budget = check_manual.BUDGETS[page]
            self.assert_violation(page, "word\n" * budget + "|", 1, f"has {budget + 1} words, its budget is {budget}")
            self.assert_clean(page, "word\n" * budget)

    def test_new_page_needs_a_budget_also_in_a_subfolder(self):
        for name in ("new.md", "kafka/more.md"):
            self.assert_violation(f"docs/{name}", "# New\n", 1, "has no budget")

    def test_budget_needs_its_page(self):
        (self.root / "docs/tls.md").unlink()
        status, output = self.check()
        self.assertEqual(status, 1)
        self.assertIn("docs/tls.md has a budget but is no user page", output)

    def test_budgets_may_move_but_their_sum_may_not_rise(self):
        for budgets, errors in (({"a.md": 54_000, "b.md": 1000}, 0), ({"a.md": 54_000, "b.md": 1001}, 1)):
            report = check_manual.Report()
            with mock.patch.object(check_manual, "BUDGETS", budgets):
                check_manual.check_budgets(list(budgets), report)
            self.assertEqual(len(report.errors), errors, report.errors)

    def test_references_and_pages_for_contributors_are_not_checked(self):
        for page in ("docs/configuration.md", "docs/formats.md", "docs/protocols/bookkeeper.md", "CONTRIBUTING.md"):
            self.assert_clean(page, "since 0.3 " * 30_000)

    def test_only_the_page_on_upgrades_names_a_release(self):
        for text in ("Brokers of 0.3 ignore it.", "It needs Geminga 0.4.", "0.3 skips it", "`geminga:0.4.0`", "v0.4"):
            with self.subTest(text):
                self.assert_clean("docs/upgrade.md", text)
                self.assert_violation("docs/kafka.md", f"# Kafka\n{text}\n", 2, "names the release 0.")
                self.write_manual()

    def test_quantities_addresses_and_other_versions_are_no_releases(self):
        self.assert_clean("docs/mqtt.md", "0.3 s, 0.4\nms, 0.3 %, 0.4 GiB/s, 0.3s, 0.35, 10.3, 10.0.0.3, 0.4.0.1, "
                                          "MQTT 3.1.1, Pulsar 4.0.4, AMQP 0.9.1 and 1.0")


class Maps(Tree):
    tool = "check_maps.py"

    def setUp(self):
        super().setUp()
        for folder in ("runtime", "proto", "meta", "bookie", "client", "broker", "cli"):
            shutil.rmtree(self.root / folder)
        self.write("proto/README.md", "| `wire.c` | frames |\n| `zk_*.c`, `text/` | more |\n")
        self.write("proto/wire.c", "")

    def test_name_pattern_and_header_of_a_source_are_named(self):
        for path in ("proto/wire.h", "proto/zk_codes.c", "proto/wire_internal.h", "tests/unit/a.c"):
            self.assert_clean(path, "")

    def test_file_and_subfolder_must_be_named(self):
        self.write("proto/other.c", "")
        self.write("proto/more/a.c", "")
        for line in ("proto/README.md:1: does not name `other.c`", "proto/README.md:1: does not name `more`",
                     "proto/more/README.md:1: is missing"):
            self.assertIn(line, self.check()[1])

    def test_root_of_the_broker_has_no_sources(self):
        self.write("broker/README.md", "`a.h`\n")
        self.assert_violation("broker/a.h", "", 1, "choose a folder")

    def test_file_that_is_gone_must_not_be_named(self):
        self.assert_violation("proto/README.md", "| `wire.c` | frames |\n| `gone.c` | no |\n", 2, "not in this folder")

    def test_folder_has_forty_sources_at_most(self):
        for number in range(40):
            self.write(f"tests/unit/test_{number}.c", "")
        self.assertEqual(self.check(), (0, ""))
        self.write("tests/unit/test_more.c", "")
        self.assertIn("tests/unit:1: has 41 sources", self.check()[1])


class Includes(Tree):
    tool = "check_includes.py"

    def include(self, path, header, line=1):
        return path, f'#include "{header}"\n', line

    def test_tree_in_order_passes(self):
        self.assertEqual(self.check(), (0, ""))

    def test_each_allowed_direction_passes(self):
        for path, header in (
                ("proto/wire.c", "runtime/err.h"), ("meta/raft/raft.c", "runtime/err.h"),
                ("meta/server/tree.c", "meta/raft/raft.h"), ("meta/client/a.c", "proto/wire.h"),
                ("bookie/server/a.c", "meta/client/client.h"), ("client/a.c", "runtime/loop.h"),
                ("broker/a.c", "bookie/client/ledger.h"), ("cli/a.c", "bookie/server/journal.h"),
                ("cli/main.c", "runtime/real/real.h"), ("cli/v.c", "cli/version_generated.h"),
                ("tests/sim/a.c", "runtime/sim/sim.h"), ("tests/unit/a.c", "meta/raft/raft.h"),
                ("runtime/real/a.c", "runtime/real/wake.h")):
            self.assert_clean(*self.include(path, header)[:2])

    def test_each_upward_include_fails(self):
        for path, header in (
                ("runtime/a.c", "proto/wire.h"), ("proto/a.c", "meta/raft/raft.h"),
                ("meta/raft/a.c", "proto/wire.h"), ("meta/raft/b.c", "meta/server/tree.h"),
                ("meta/client/a.c", "meta/raft/raft.h"), ("meta/client/b.c", "meta/server/tree.h"),
                ("meta/server/a.c", "bookie/client/ledger.h"),
                ("bookie/client/a.c", "bookie/server/journal.h"),
                ("bookie/server/a.c", "bookie/client/ledger.h"),
                ("client/a.c", "bookie/client/ledger.h"), ("broker/a.c", "bookie/server/journal.h"),
                ("broker/b.c", "meta/server/tree.h"), ("broker/c.c", "cli/shared/command.h")):
            with self.subTest(path=path, header=header):
                self.assert_violation(*self.include(path, header), "includes run downward")

    def test_folders_of_the_broker_have_an_order(self):
        for path in ("broker/topic/topic.h", "broker/features/features.h", "broker/features/dedup/dedup.h",
                     "broker/features/idle.h", "broker/names/topic.h"):
            self.write(path, guarded(path, "struct x;\n"))
        for path, header in (("broker/topic/a.c", "broker/names/topic.h"),
                             ("broker/features/idle.c", "broker/features/features.h"),
                             ("broker/features/dedup/a.c", "broker/features/dedup/dedup.h"),
                             ("broker/http/a.c", "broker/features/dedup/dedup.h"),
                             ("broker/features/idle.c", "broker/topic/topic.h")):
            self.assert_clean(*self.include(path, header)[:2])
        for header in ("broker/http/topics/a.h", "cli/zk/a.h", "broker/listeners/b/b.h"):
            self.write(header, guarded(header, "struct x;\n"))
        for path, header, sentence in (
                ("broker/topic/b.c", "broker/features/idle.h", "broker/topic/ may not include"),
                ("broker/names/a.c", "broker/topic/topic.h", "broker/names/ may not include"),
                ("broker/http/call/a.c", "broker/http/topics/a.h", "broker/http/call/ may not include"),
                ("broker/listeners/a/b.c", "broker/topic/topic.h", "through broker/service/ only"),
                ("broker/listeners/a/c.c", "client/client.h", "through broker/service/ only"),
                ("cli/shared/a.c", "cli/zk/a.h", "cli/shared/ may not include"),
                ("broker/listeners/a/a.c", "broker/listeners/b/b.h", "do not know each other"),
                ("broker/features/dedup/b.c", "broker/features/idle.h", "do not know each other")):
            with self.subTest(path=path, header=header):
                self.assert_violation(*self.include(path, header), sentence)

    def test_http_routes_for_clients_use_the_service_only(self):
        allowed = ("broker/service/resolve.h", "broker/http/call/call.h", "broker/http/topics/encoding.h")
        refused = ("broker/http/topics/topic_call.h", "broker/http/call/redirect.h",
                   "broker/catalog/schemas/schemas.h", "broker/topic/topic.h")
        for header in allowed + refused:
            self.write(header, guarded(header, "struct x;\n"))
        for path in ("broker/http/topics/publishing.c", "broker/http/topics/lookup.c"):
            for header in allowed:
                self.assert_clean(*self.include(path, header)[:2])
            self.assert_clean(path, "int x = f(call->site->service);\n")
            for header in refused:
                self.assert_violation(*self.include(path, header), "through broker/service/ only")
            self.assert_violation(path, "\nint x = f(call->site->owners);\n", 2, "through broker/service/ only")
            self.write(path, "")
        self.assert_clean(*self.include("broker/http/topics/topics.c", "broker/topic/topic.h")[:2])

    def test_only_pulsars_listener_opens_a_port_itself(self):
        call = "\nint x = rt_listener_open(y);\n"
        self.assert_clean("broker/listeners/pulsar/a.c", call)
        self.assert_violation("broker/listeners/stomp/a.c", call, 2, "from broker/service/net")

    def test_pure_code_sees_pure_headers_only(self):
        self.assert_violation(*self.include("proto/a.c", "runtime/loop.h"), "is pure code")
        self.assert_violation(*self.include("meta/raft/a.c", "runtime/loop.h"), "is pure code")

    def test_pure_header_includes_pure_headers_only(self):
        self.assert_violation("runtime/err.h", '#include "runtime/loop.h"\n', 1, "pure headers")

    def test_backends_are_private(self):
        for path, header in (("runtime/loop.c", "runtime/real/wake.h"),
                             ("runtime/real/a.c", "runtime/sim/sim.h"),
                             ("broker/a.c", "runtime/real/real.h"),
                             ("cli/a.c", "runtime/sim/sim.h"),
                             ("tests/unit/a.c", "runtime/sim/event.h")):
            with self.subTest(path=path, header=header):
                self.assert_violation(*self.include(path, header), "is private to")

    def test_include_not_from_the_root_fails(self):
        self.assert_violation("broker/a.c", '\n#include "../client/client.h"\n', 2, "from the root")
        self.assert_violation("broker/a.c", '#include "topic.h"\n', 1, "from the root")
        self.assert_violation("broker/a.c", "#include <client/client.h>\n", 1, "with quotes")

    def test_cycle_fails(self):
        self.write("broker/a.h", '#include "broker/b.h"\n')
        self.assert_violation("broker/b.h", '#include "broker/a.h"\n', 1,
                              "broker/a.h -> broker/b.h -> broker/a.h")

    def test_each_dependency_has_one_door(self):
        for path, header in (("runtime/stream.c", "nng/nng.h"), ("runtime/kv.c", "rocksdb/c.h"),
                             ("runtime/real/file.c", "rocksdb/c.h"),
                             ("broker/a.c", "protobuf-c/protobuf-c.h"),
                             ("broker/a.c", "criterion/criterion.h")):
            with self.subTest(path=path, header=header):
                self.assert_violation(path, f"#include <{header}>\n", 1, "one door")
        (self.root / "broker/a.c").unlink()

    def test_doors_are_open(self):
        for name in ("runtime/stream.c", "runtime/kv.c"):
            self.write(name, "")
        self.assert_clean("runtime/real/stream_nng.c", "#include <nng/nng.h>\n")
        self.assert_clean("runtime/real/kv_rocksdb_batch.c", "#include <rocksdb/c.h>\n")
        self.assert_clean("proto/pulsar/pulsar.c", "#include <protobuf-c/protobuf-c.h>\n")

    def test_lz4_in_a_second_file_fails(self):
        self.assert_clean("runtime/lz4.c", "#include <lz4.h>\n#include <lz4frame.h>\n")
        self.assert_violation("runtime/real/a.c", "#include <lz4.h>\n", 1, "one door")

    def test_system_headers_outside_runtime_fail(self):
        for header in ("pthread.h", "stdatomic.h", "sys/socket.h", "unistd.h", "time.h", "fcntl.h"):
            with self.subTest(header=header):
                self.assert_violation("broker/a.c", f"#include <{header}>\n", 1, "for runtime/")

    def test_unknown_dependency_fails(self):
        self.assert_violation("broker/a.c", "#include <glib.h>\n", 1, "docs/dependencies.md")

    def test_comment_is_no_include(self):
        self.assert_clean("broker/a.c", '// #include "cli/shared/command.h"\n/*\n#include <time.h>\n*/\n')


class Calls(Tree):
    tool = "check_calls.py"

    def ring(self, count):
        for i in range(count):
            self.write(f"broker/topic/f{i}.c", f"void f{i}(void) {{\n    f{(i + 1) % count}();\n}}\n")

    def test_only_listed_files_read_a_log_without_the_scan(self):
        reader = "void f(void) {\n    managed_ledger_read(log, read, done);\n}\n"
        for path in ("broker/topic/dispatch.c", "broker/storage/log/managed_read.c", "tests/unit/new.c"):
            self.write(path, reader)
        self.assertEqual(self.check(), (0, ""))
        self.write("broker/features/new.c", reader)
        self.write("broker/storage/log/new.c", reader)
        status, output = self.check()
        self.assertEqual(status, 1)
        self.assertRegex(output, "broker/features/new.c:2.*managed_scan_start")
        self.assertRegex(output, "broker/storage/log/new.c:2.*managed_scan_start")

    def test_a_file_that_no_longer_reads_leaves_the_list(self):
        self.write("broker/topic/dispatch.c", "// managed_ledger_read\n")
        status, output = self.check()
        self.assertEqual(status, 1)
        self.assertIn("remove it from LOG_READERS", output)

    def test_three_files_may_call_each_other(self):
        self.ring(3)
        self.assertEqual(self.check(), (0, ""))

    def test_four_files_in_a_circle_fail(self):
        self.ring(4)
        status, output = self.check()
        self.assertEqual(status, 1)
        self.assertIn("f0.c, f1.c, f2.c, f3.c", output)

    def test_static_functions_and_comments_are_no_calls(self):
        self.ring(4)
        self.write("broker/topic/f3.c", "// f0()\nstatic void f0(void) {\n}\nvoid f3(void) {\n}\n")
        self.assertEqual(self.check(), (0, ""))


class Unused(Tree):
    tool = "check_unused.py"

    def test_a_prototype_a_comment_and_a_string_are_no_use(self):
        self.write("proto/wire.h", guarded("proto/wire.h", "[[nodiscard]]\nbool wire_read(int a,\n    int b);\n"))
        self.write("cli/main.c", 'int main(void) {\n    return *"wire_read";  // wire_read()\n}\n')
        self.assert_violation("proto/wire.c", "\nrt_err wire_read(int a, int b) {\n}\n", 2, "nothing uses wire_read()")

    def test_a_tag_and_a_member_are_no_use(self):
        self.write("cli/main.c", "int main(void) {\n    struct wire a;\n    return a.wire + b->wire;\n}\n")
        self.assert_violation("proto/wire.c", "void wire(void) {\n}\n", 1, "nothing uses wire()")

    def test_a_test_is_a_user_only_of_the_simulator_and_of_listed_functions(self):
        self.write("tests/unit/test_wire.c", "Test(wire, runs) {\n    in_test(in_sim(), admin_tables());\n}\n")
        self.assert_clean("runtime/sim/a.c", "void in_sim(void) {\n}\n")
        self.assert_clean("broker/a.c", "void admin_tables(void) {\n}\n")
        self.assert_violation("proto/wire.c", "void in_test(void) {\n}\n", 1, "only tests use in_test()")

    def test_tables_macros_and_the_public_header_are_users(self):
        self.write("proto/rows.inc", "{.check = in_table},\n")
        self.write("proto/rows.c", "#define ROW(name) wire_##name##_run\nconst struct row rows[] = {ROW(pasted)};\n")
        self.write("client/blocking/geminga.h", "void exported(void);\n")
        names = ("in_table", "wire_pasted_run", "exported")
        self.assert_clean("proto/wire.c", "".join(f"void {name}(void) {{\n}}\n" for name in names))


class Style(Tree):
    tool = "check_style.py"

    def test_poll_says_why_it_has_no_event(self):
        reason = "// Polled because another process\n// holds the lock.\n"
        for constant in ("enum { POLL_MS = 5 };\n", "enum { A = 1, LOCK_POLL_MS = 500 };\n",
                         "static const uint64_t lock_poll_ns = 5 * RT_NS_PER_MS;\n"):
            with self.subTest(constant=constant):
                self.assert_violation("broker/a.c", constant, 1, "'// Polled because '")
                self.assert_violation("broker/a.c", "// Often.\n" + constant, 2, "Polled because")
                self.assert_violation("broker/a.c", reason + "enum { B = 1 };\n" + constant, 4,
                                      "Polled because")
                self.assert_clean("broker/a.c", reason + constant)
        self.assert_clean("broker/a.c", "enum { POLL_MS = 5 };  // Polled because it is a file.\n")
        self.assert_clean("tests/unit/a.c", "enum { POLL_MS = 5 };\n")

    def test_short_check_is_named_as_a_poll(self):
        for name in ("CHECK_MS", "RECHECK_MS", "CHECK_GAP_MS", "CLOSE_LOOK_MS", "WATCH_MS"):
            with self.subTest(name=name):
                self.assert_violation("broker/a.c", f"enum {{ {name} = 250 }};\n", 1, "is a poll")
        self.assert_clean("broker/a.c", "enum { CHECK_MS = 1000, DISK_CHECK_MS = 60 * 1000 };\n")

    def test_warning_has_fixed_words(self):
        body = 'void f(void) {{\n    rt_log_warn("a", "{}", b, c);\n}}\n'
        for text in ("%s", "%.*s", "%s %s", "%s err=%s"):
            with self.subTest(text=text):
                self.assert_violation("broker/a.c", body.format(text), 2, "without fixed words")
        for text in ("%s has failed err=%s", "a backup has failed: %s"):
            self.assert_clean("broker/a.c", body.format(text))

    def test_banned_everywhere(self):
        for call in ("strcpy(a, b)", "strcat(a, b)", "sprintf(a, b)", "vsprintf(a, b, c)",
                     "gets(a)", "strtok(a, b)", "alloca(4)", "setjmp(a)", "strncpy(a, b, 1)"):
            for path in ("runtime/a.c", "broker/a.c", "tests/unit/a.c"):
                with self.subTest(call=call, path=path):
                    self.assert_violation(path, f"void f(void) {{\n    {call};\n}}\n", 2,
                                          "is banned everywhere: ")
                (self.root / path).unlink()

    def test_banned_outside_runtime(self):
        calls = ("time(NULL)", "clock_gettime(a, b)", "gettimeofday(a, b)", "rand()", "random()",
                 "srand(1)", "malloc(1)", "calloc(1, 1)", "realloc(a, 1)", "free(a)", "strdup(a)",
                 "socket(1, 2, 3)", "open(a, b)", "read(a, b, c)", "write(a, b, c)", "fork()")
        for call in calls:
            text = f"void f(void) {{\n    {call};\n}}\n"
            with self.subTest(call=call):
                self.assert_clean("runtime/real/a.c", text)
                for path in ("broker/a.c", "cli/a.c", "meta/raft/a.c"):
                    self.assert_violation(path, text, 2, "is banned here: ")
                    (self.root / path).unlink()

    def test_topics_name_no_protocol(self):
        self.assert_clean("broker/forms/form.c", "// of Kafka\n")
        self.assert_violation("broker/topic/entry.c", "\n// of Kafka\n", 2, "names no protocol")

    def test_private_retry_constants_fail(self):
        for text in ("enum { RETRY_MS = 5 };", "#define READ_AGAIN_NS 5", "enum { PAUSE_S_MAX = 5 };",
                     "static const struct rt_backoff pauses = {5, 50};"):
            with self.subTest(text=text):
                self.assert_violation("broker/a.c", f"\n{text}\n", 2, "a private retry constant")
        self.assert_clean("broker/a.c", "enum { RETRY_COUNT = 5, INTERVAL_MS = 5 };\n")

    def test_terminal_is_for_cli(self):
        text = 'void f(void) {\n    printf("x");\n}\n'
        self.assert_clean("cli/a.c", text)
        self.assert_violation("broker/a.c", text, 2, "only cli/ talks to a terminal")

    def test_threads_and_atomics_outside_runtime(self):
        for code in ("_Atomic int", "atomic_int", "pthread_mutex_t"):
            with self.subTest(code=code):
                self.assert_violation("broker/a.c", f"struct a {{\n    {code} x;\n}};\n", 2,
                                      "post a message")

    def test_names_that_only_look_banned_pass(self):
        self.assert_clean("broker/a.c", "\n".join((
            "// time() and malloc(): strcpy(a, b)", "void f(struct x *x) {",
            '    x->read(x, "free(p); TO" "DO");', "    x->ops.open(x);", "    rt_free(x->time);",
            "    broker_time(x);", "}", "")))

    def test_mutable_state_in_tier_code(self):
        for text, line in (("static int count;\n", 1), ("int count = 0;\n", 1),
                           ("\nstruct x x;\n", 2), ("static void (*hook)(void);\n", 1),
                           ("static const char *name;\n", 1), ("static int a[4] = {0};\n", 1),
                           ("void f(void) {\n    static int calls = 0;\n}\n", 2)):
            with self.subTest(text=text):
                self.assert_violation("broker/a.c", text, line, "hangs off one struct")
        self.assert_violation("broker/a.c", "static _Thread_local int x;\n", 1, "runtime/ only")

    def test_constants_types_and_prototypes_are_no_state(self):
        self.assert_clean("broker/a.c", "\n".join((
            "static const int limit = 3;", "static const char *const name = 0;",
            "static const char *names[] = {", "    0,", "};", "enum { A = 1, B };",
            "enum small : uint8_t { C };",
            "static const struct x table[2] = {", "    [A] = {.run = 0},", "};",
            "struct y {", "    int a;", "};", "struct x;", "typedef void done_cb(struct x *x);",
            'static_assert(A == 1, "one");', "static void g(struct x *x, void (*done)(int));",
            "static void (*const hook)(void) = 0;", "struct p {", "    int b;",
            "} __attribute__((packed));", "static void g(struct x *x, void (*done)(int)) {",
            "    static const int b = 1;", "    int c = b;", "}", "")))

    def test_layout(self):
        for text, line, sentence in (
                ("// " + "x" * 98 + "\n", 1, "101 columns"), ("int f(void);\t\n", 1, "tab"),
                ("int f(void); \n", 1, "white space"), ("int f(void);", 1, "no newline"),
                ("int f(void);\n" * 701, 701, "701 lines"), ("/* no */\n", 1, "with //"),
                ("#if 0\n#endif\n", 1, "#if 0"), ("#ifdef NDEBUG\n#endif\n", 1, "asserts stay on"),
                ("// TO" "DO: later\n", 1, "finish it"), ("// XX" "X\n", 1, "finish it"),
                ("typedef struct x {\n    int a;\n} x;\n", 1, "typedef struct"),
                (function(71), 1, "f has 71 lines")):
            with self.subTest(sentence=sentence):
                self.assert_violation("runtime/real/a.c", text, line, sentence)

    def test_size_at_the_limits_passes(self):
        self.assert_clean("broker/a.c", "// " + "é" * 97 + "\n" + function(60))
        self.assert_clean("tests/unit/a.c", function(100))
        self.assert_violation("tests/unit/b.c", function(101), 1, "100 is the limit")

    def test_long_function_is_a_warning_first(self):
        self.write("broker/a.c", function(61))
        status, output = self.check()
        self.assertEqual(status, 0)
        self.assertIn("broker/a.c:1: warning: f has 61 lines", output)

    def test_header_guard(self):
        for guard in ("BROKER_A_H", "GEMINGA_BROKER_B_H"):
            self.assert_violation("broker/a.h", f"#ifndef {guard}\n#define {guard}\n#endif\n", 1,
                                  "GEMINGA_BROKER_A_H")
        self.assert_violation("broker/a.h", "#pragma once\n", 1, "GEMINGA_BROKER_A_H")

    def test_file_that_is_not_built(self):
        self.write("broker/a.c", "")
        self.write("broker/CMakeLists.txt", "gem_library(gem_broker SOURCES ba.c sub/c.c)\n")
        self.write("broker/sub/c.c", "int f(void);\n")
        self.assert_violation("broker/a.c", "int f(void);\n", 1, "is not built")


@unittest.skipUnless(shutil.which("cmake") and shutil.which("ninja"), "needs cmake and ninja")
class Build(Tree):
    """cmake/Checks.cmake in a project of its own: the same command as in the real build."""

    def setUp(self):
        super().setUp()
        (self.root / "broker/topic.h").unlink()
        self.write("CMakeLists.txt", "cmake_minimum_required(VERSION 4.4)\nproject(x NONE)\n"
                   "set(GEMINGA_CHECKS ON)\ninclude(cmake/Checks.cmake)\n")
        for folder in [path for path in self.root.rglob("*") if path.is_dir()]:
            (folder / "README.md").write_text("`[a-z]*`\n")
        self.write_manual()
        for folder in ("cmake", "tools"):
            shutil.copytree(ROOT / folder, self.root / folder,
                            ignore=shutil.ignore_patterns("__pycache__"))

    def build(self):
        self.run_tool("cmake", "-G", "Ninja", "-B", "out")
        return self.run_tool("ninja", "-C", "out", "-d", "explain")

    def run_tool(self, *command):
        return subprocess.run(command, cwd=self.root, capture_output=True, text=True, check=False)

    def test_build_fails_on_a_planted_include_and_recovers(self):
        self.assertEqual(self.build().returncode, 0)
        self.write("client/a.c", '#include "cli/shared/command.h"\n')
        failed = self.run_tool("ninja", "-C", "out")
        self.assertNotEqual(failed.returncode, 0)
        self.assertIn("client/a.c:1: ", failed.stdout)
        self.write("client/a.c", '#include "client/client.h"\n')
        self.assertEqual(self.run_tool("ninja", "-C", "out").returncode, 0)
        self.assertIn("no work to do", self.run_tool("ninja", "-C", "out").stdout)

    def test_build_fails_on_a_changed_page_and_on_a_new_one(self):
        self.assertEqual(self.build().returncode, 0)
        for name, sentence in (("tls.md", "names the release 0.3"), ("new.md", "has no budget")):
            self.write_manual()
            self.assertEqual(self.run_tool("ninja", "-C", "out").returncode, 0)
            self.write(f"docs/{name}", "Since 0.3\n")
            failed = self.run_tool("ninja", "-C", "out")
            self.assertNotEqual(failed.returncode, 0)
            self.assertIn(f"docs/{name}:1: {sentence}", failed.stdout)

    def test_build_fails_on_a_planted_call(self):
        self.write("meta/raft/a.c", "long f(void) {\n    return time(0);\n}\n")
        failed = self.build()
        self.assertNotEqual(failed.returncode, 0)
        self.assertIn("meta/raft/a.c:2: time() is banned here", failed.stdout)


@unittest.skipUnless(shutil.which("gcc") or shutil.which("clang-22"), "needs a C compiler")
class BannedHeader(unittest.TestCase):
    """runtime/banned.h, by the compilers that are there."""

    def compile(self, compiler, code):
        command = [compiler, "-std=c23", "-D_GNU_SOURCE", "-fsyntax-only", "-Wall", "-Werror",
                   "-include", str(ROOT / "runtime/banned.h"), "-x", "c", "-"]
        return subprocess.run(command, input=code, capture_output=True, text=True, check=False)

    def test_banned_calls_do_not_compile_and_others_do(self):
        for compiler in filter(shutil.which, ("gcc", "clang-22")):
            with self.subTest(compiler=compiler):
                done = self.compile(compiler, "#include <stdlib.h>\n#include <time.h>\n"
                                    "struct s { void (*free)(int); int time; };\n"
                                    "int f(struct s *s) { return s->time + abs(1); }\n")
                self.assertEqual(done.returncode, 0, done.stderr)
                for call in ("malloc(4)", "strcpy(a, a)", "time(0)", "rand()", "free(a)"):
                    done = self.compile(compiler, f"void f(char *a) {{ (void)a; (void){call}; }}\n")
                    self.assertNotEqual(done.returncode, 0, call)
                    self.assertIn("_is_banned_use_", done.stderr)


if __name__ == "__main__":
    unittest.main()
