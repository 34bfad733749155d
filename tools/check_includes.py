#!/usr/bin/env python3
"""Who may include whom: fails the build on an upward include, a cycle between headers, or a
dependency that comes in by another than its one door.   check_includes.py [ROOT]"""

import fnmatch
import re
import sys

from source import Report, load, root_from_arguments

# The runtime's headers without port, clock or log: all that pure code may see.
PURE = {f"runtime/{name}.h"
        for name in ("err", "bytes", "arena", "list", "mem", "planted", "random", "digest/crc32",
                     "digest/crc32c", "digest/md5", "digest/sha1", "json/strings", "text/decimal", "text/hex", "utf8")}

# Module: what it may include beside itself. "pure" stands for the headers above.
MAY_INCLUDE = {
    "runtime": (),
    "proto": ("pure",),
    "meta/raft": ("pure",),
    "meta/server": ("meta/raft", "proto", "runtime"),
    "meta/client": ("proto", "runtime"),
    "bookie/server": ("meta/client", "proto", "runtime"),
    "bookie/client": ("meta/client", "proto", "runtime"),
    "bookie/repair": ("bookie/server", "bookie/client", "proto", "runtime"),
    "client": ("proto", "runtime"),
    "broker": ("client", "bookie/client", "meta/client", "proto", "runtime"),
    "k8s/keeper": ("pure",),
    "cli": ("k8s/keeper", "broker", "client", "bookie/server", "bookie/client", "bookie/repair",
            "meta/server", "meta/client", "meta/raft", "proto", "runtime"),
}

# Folder: its subfolders, from the bottom up. Each may include those in front of it; "." stands for
# the files of the folder itself.
ORDER = {
    "runtime": (".", "accounts", "compression", "damage", "digest", "text", "json", "config", "metrics", "login",
                "tls", "http", "real", "sim"),
    "proto": (".", "protobuf", "pulsar", "bookkeeper", "zookeeper", "kafka", "mqtt", "amqp", "rocketmq"),
    "cli": ("shared", "zk", "messages", "perf", "admin", "users", "status", "region", "bookie", "servers", "backup",
            "topics", "apply", "migrate", "keeper", "."),
    "broker/storage": ("objects", "log", "offload", "backup", "."),
    "broker/cluster": ("placement", "unit_table", "owners"),
    "broker/catalog": ("avro", "policies", "schemas", "topic_policies"),
    "broker/listeners/kafka": ("core", "topics", "security", "quotas", "fetch", "groups", "assigned", "shares",
                               "transactions", "produce", "operating", "."),
    "broker/listeners/amqp": ("core", "routing", "topology", "link", "backlog", "queue", "session", "management", "."),
    "broker/listeners/mqtt": ("core", "rules", "link", "front", "log", "feed", "publishing", "retained", "groups",
                              "sessions", "shard", "operating", "."),
    "broker/listeners/rocketmq": ("core", "topics", "clients", "write", "read", "groups", "retries", "halves", "send",
                                  "pull", "pop", "admin", "."),
    "broker/listeners/pulsar": (".", "front"),
    "broker/listeners/registry": ("formats", "."),
    "broker/http": ("call", "topics", "trace", "search", "functions", "namespaces", "stats", "transactions",
                    "cluster", "region", "deleted", "metrics", "console", "."),
    "broker": ("names", "records", "types", "forms", "storage", "config", "auth", "cluster", "catalog", "topic",
               "balancer", "features", "coordinators", "service", "backup", "standby", "health", "listeners", "http",
               "node", "proxy", "mqtt_front"),
}
# Folder: its subfolders do not know each other, but all may include the files that are named here.
APART = {
    "broker/features": ("features.h", "features.c", "replication/replication.h", "replication/remote.h",
                     "replication/cluster_data.h", "replication/schema_versions.h", "replication/shadows.h",
                     "queues/shared/holders.h", "offsets/offsets.h", "offsets/recount.h", "compaction/compaction.h",
                     "dedup/move_mark.h", "replication/settling.h", "replication/policy.h",
                     "replication/replicated_subscriptions.h", "queues/shared/mover.h", "queues/retries/retries.h",
                     "queues/shared/message_properties.h", "transactions/transactions.h",
                     "clock.h", "replication/shadow_access.h",
                     "replication/positions/lacks.h", "replication/positions/group_state.h", "delayed/delaying.h",
                     "replication/migration.h", "recovery/chunk_check.h"),
    "broker/coordinators": (),
    "broker/listeners": (),
}

# All that a listener may include of broker/ and of the clients of other tiers, beside its own folder.
SEAM = ("broker/service/", "broker/config/", "broker/forms/", "broker/names/", "broker/records/", "broker/types/",
        "broker/listeners/", "proto/", "runtime/")
PURE_AVRO = "broker/catalog/avro/avro.h"  # and the parser of Avro's schemas, which reaches nothing

# Publishing over REST and the HTTP lookup serve clients, so SEAM holds for their files, too.
HTTP_CLIENT_FILES = tuple(f"broker/http/topics/{name}." for name in (
    "publishing", "message_json", "schema_json", "encoding", "avro_encoding", "lookup"))
# What they may include beside SEAM and each other: request, answer and redirect; the handler of a
# route in the lookup's table; the parser of Avro's schemas, which is pure.
HTTP_CLIENT_DOORS = ("broker/http/call/call.h", "broker/http/call/fields.h",
                     "broker/http/call/location.h", "broker/http/topics/topic_bundle.h",
                     "broker/catalog/avro/avro.h")
# call.h shows the whole broker to the admin API, so includes alone do not keep these files from it.
BELOW_THE_SERVICE = re.compile(r"\bsite->(?!service\b)\w+|\bservice->topics\b|\badmin_visit\w*")
HTTP_CLIENT_RULE = "a route for clients reaches topics, owners and schemas through broker/service/ only"

# Of the listeners only Pulsar's opens ports and accepts connections by itself.
OWN_PORT = re.compile(r"\b(?:rt_listener_open|rt_conn_accept)\b")
OWN_PORT_DOOR = "broker/listeners/pulsar/"

# A backend's headers are its own; these may be seen from elsewhere, by whom.
BACKENDS = ("runtime/real/", "runtime/sim/")
BACKEND_DOORS = {
    "runtime/real/real.h": ("cli/", "client/blocking/", "tests/"),
    "runtime/sim/sim.h": ("tests/",),
    "runtime/real/loop_thread.h": ("tests/unit/runtime/",),
    "runtime/real/machine.h": ("tests/unit/runtime/",),
}

# Written by the build, so not in the tree.
GENERATED = {"cli/version_generated.h": "cli/"}

# Headers of the C standard that hold no clock, thread, signal or system call.
STANDARD = {"assert.h", "ctype.h", "float.h", "inttypes.h", "iso646.h", "limits.h", "math.h",
            "stdarg.h", "stdbool.h", "stdckdint.h", "stddef.h", "stdint.h", "stdio.h", "stdlib.h",
            "string.h"}

# Dependency: where it may come in.
DOORS = {
    "nng/*": ("runtime/real/*", "tests/bench/*"),
    "rocksdb/*": ("runtime/real/kv_rocksdb*.c",),
    "openssl/*": ("runtime/tls/*", "runtime/digest/*.c", "tests/unit/broker_objects/*"),
    "crypt.h": ("runtime/digest/password_hash.c",),
    "protobuf-c/*": ("proto/*",),
    "*.pb-c.h": ("proto/*",),
    "lz4*.h": ("*",),  # one file only: see check_lz4
    "snappy-c.h": ("runtime/codec.c",),
    "zlib.h": ("runtime/codec.c", "runtime/compression/framing.c", "runtime/compression/gunzip.c"),
    "zstd*.h": ("runtime/codec.c", "runtime/compression/framing.c"),
    "jemalloc/*": ("runtime/*", "cli/*"),
    "jansson*.h": ("runtime/json/*", "broker/*", "cli/*", "k8s/keeper/*", "tests/*"),
    "expat.h": ("broker/storage/objects/xml.c",),
    "yaml.h": ("cli/apply/document.c",),
    "curl/*": ("runtime/real/fetch_*",),
    "roaring/*": ("broker/*",),
    "uthash.h": ("runtime/hash.h",),
    "utlist.h": ("*",),
    "utarray.h": ("*",),
    "criterion/*": ("tests/*",),
    "zookeeper/*": ("tests/interop/c_client/*",),
    "pulsar/*": ("tests/interop/pulsar_cpp/*",),
    "MQTTAsync.h": ("tests/interop/mqtt_devices/*",),
}

SYSTEM_PREFIXES = ("sys/", "linux/", "netinet/", "arpa/", "net/", "bits/", "asm/")
SYSTEM = {"alloca.h", "complex.h", "cpuid.h", "dirent.h", "dlfcn.h", "endian.h", "errno.h",
          "execinfo.h", "fcntl.h", "fenv.h", "fnmatch.h", "ftw.h", "getopt.h", "glob.h", "grp.h",
          "iconv.h", "ifaddrs.h", "immintrin.h", "libgen.h", "link.h", "locale.h", "malloc.h", "netdb.h",
          "nmmintrin.h", "arm_acle.h", "arm_neon.h", "poll.h", "pthread.h", "pwd.h", "regex.h",
          "sched.h", "semaphore.h", "setjmp.h", "signal.h", "spawn.h", "stdatomic.h", "strings.h",
          "syslog.h", "termios.h", "threads.h", "time.h", "ucontext.h", "unistd.h", "wchar.h",
          "wctype.h", "x86intrin.h"}
SYSTEM_DOORS = ("runtime/", "tests/")


def module_of(path):
    """The row of the table a path belongs to, or None."""
    if path.startswith("tests/"):
        return "tests"
    parts = path.split("/")
    if len(parts) > 2 and "/".join(parts[:2]) in MAY_INCLUDE:
        return "/".join(parts[:2])
    return parts[0] if len(parts) > 1 and parts[0] in MAY_INCLUDE else None


def check_own(source, include, known, report):
    target = include.target

    def fail(message):
        report.error(source.path, include.line, f'"{target}": {message}')

    if target.startswith(("../", "./")) or "/../" in target:
        return fail("write the include from the root of the tree, without '..'")
    if target in GENERATED:
        if not source.path.startswith(GENERATED[target]):
            fail(f"is only for {GENERATED[target]}")
        return
    if target not in known:
        return fail("there is no such header; write the include from the root of the tree")
    if not target.endswith(".h"):
        return fail("include headers only")
    module, other = module_of(source.path), module_of(target)
    if module is None:
        return fail(f"{source.path} belongs to no module of the table in {__file__}")
    check_backend(source, target, fail)
    check_order(source.path, target, fail)
    check_apart(source.path, target, fail)
    check_seam(source.path, target, fail)
    if module == "tests" or module == other:
        return
    allowed = MAY_INCLUDE[module]
    if other in allowed or ("pure" in allowed and target in PURE):
        return
    if other == "runtime" and "pure" in allowed:
        return fail(f"{module}/ is pure code and sees only {', '.join(sorted(PURE))}")
    fail(f"{module}/ may include {list_of(allowed)}, not {other or 'this'}; includes run downward")


def list_of(allowed):
    return ", ".join(f"{name}/" for name in allowed) if allowed else "nothing but itself"


def member_of(folder, path):
    """The subfolder of `folder` that holds `path`, or "." for one of its own files."""
    name, slash, _ = path.removeprefix(f"{folder}/").partition("/")
    return name if slash else "."


def check_order(path, target, fail):
    """Within a folder of ORDER, a subfolder includes only those below it."""
    for folder, order in ORDER.items():
        if not (path.startswith(f"{folder}/") and target.startswith(f"{folder}/")):
            continue
        own, other = member_of(folder, path), member_of(folder, target)
        if own == other:
            continue
        if own not in order or other not in order:
            fail(f"{folder}/{own}/ or {folder}/{other}/ is not in ORDER of {__file__}")
        elif order.index(other) > order.index(own):
            fail(f"{folder}/{own}/ may not include {folder}/{other}/; includes run downward")


def check_apart(path, target, fail):
    """Within a folder of APART, no member includes another."""
    for folder, common in APART.items():
        if not (path.startswith(f"{folder}/") and target.startswith(f"{folder}/")):
            continue
        own, other = (name.removeprefix(f"{folder}/") for name in (path, target))
        if own in common or other in common:
            continue
        own, other = (re.split("[/.]", name)[0] for name in (own, other))
        if own != other:
            fail(f"{own} and {other} are members of {folder}/, which do not know each other")


def check_seam(path, target, fail):
    """A listener uses the service and nothing below it."""
    if target.startswith(SEAM):
        return
    if path.startswith("broker/listeners/") and target != PURE_AVRO:
        fail("a listener reaches topics, metadata and other brokers through broker/service/ only")
    if path.startswith(HTTP_CLIENT_FILES) and not target.startswith(HTTP_CLIENT_FILES + HTTP_CLIENT_DOORS):
        fail(HTTP_CLIENT_RULE)


def check_http_client(source, report):
    if source.path.startswith(HTTP_CLIENT_FILES):
        for match in BELOW_THE_SERVICE.finditer(source.code):
            report.error(source.path, source.line_of(match.start()), f"{match.group()}: {HTTP_CLIENT_RULE}")


def check_ports(source, report):
    if source.path.startswith("broker/listeners/") and not source.path.startswith(OWN_PORT_DOOR):
        for match in OWN_PORT.finditer(source.code):
            report.error(source.path, source.line_of(match.start()),
                         f"{match.group()}: a listener gets its ports and connections from broker/service/net")


def check_backend(source, target, fail):
    for folder in BACKENDS:
        if target.startswith(folder) and not source.path.startswith(folder):
            doors = BACKEND_DOORS.get(target, ())
            if not source.path.startswith(doors or ("\0",)):
                fail(f"is private to {folder}; use the port's header in runtime/"
                     + (f" (only {', '.join(doors)} may include it)" if doors else ""))


def check_pure(source, include, report):
    if source.path in PURE and not include.system and include.target not in PURE:
        report.error(source.path, include.line,
                     f'"{include.target}": {source.path} is one of the pure headers and may '
                     "include only the other pure ones")


def check_system(source, include, known, report):
    target = include.target

    def fail(message):
        report.error(source.path, include.line, f"<{target}>: {message}")

    if target in known:
        return fail("our own headers are included with quotes")
    if target in STANDARD:
        return
    for pattern, doors in DOORS.items():
        if fnmatch.fnmatch(target, pattern):
            if not any(fnmatch.fnmatch(source.path, door) for door in doors):
                fail(f"this dependency has one door, {' and '.join(doors)}; use what it offers")
            return
    if target in SYSTEM or target.startswith(SYSTEM_PREFIXES):
        if not source.path.startswith(SYSTEM_DOORS):
            fail("system headers are for runtime/; reach the system through a port of runtime/")
        return
    fail("unknown header; a new dependency needs its door in tools/check_includes.py and its "
         "reason in docs/dependencies.md")


def check_lz4(sources, report):
    frames = ("runtime/compression/framing.c", "lz4frame.h")  # Kafka's framing has a door of its own
    users = [(source, include) for source in sources for include in source.includes
             if include.system and fnmatch.fnmatch(include.target, "lz4*.h")
             and (source.path, include.target) != frames]
    for source, include in users:
        if source.path != users[0][0].path:
            report.error(source.path, include.line, f"<{include.target}>: lz4 has one door, "
                         f"{users[0][0].path}; use that codec")


def check_cycles(sources, report):
    graph = {source.path: source for source in sources if source.is_header}
    state = {}  # absent: unseen, 1: on the way, 2: done

    def visit(path, trail):
        state[path] = 1
        for include in graph[path].includes:
            target = include.target
            if include.system or target not in graph:
                continue
            if state.get(target) == 1:
                loop = trail[trail.index(target):] + [target]
                report.error(path, include.line, f"cycle of headers: {' -> '.join(loop)}; "
                             "forward-declare a struct or move what both need to a third header")
            elif target not in state:
                visit(target, trail + [target])
        state[path] = 2

    for path in graph:
        if path not in state:
            visit(path, [path])


def is_part(root, source, include):
    """Whether it is a part of a long table: NAME.inc, in the folder of the source that has the table."""
    path = root / include.target
    return path.suffix == ".inc" and path.is_file() and path.parent == (root / source.path).parent


def check(root, report):
    sources = load(root)
    known = {source.path for source in sources} | {
        path.relative_to(root).as_posix() for path in (root / "proto").rglob("*.pb-c.h")}
    for source in sources:
        if module_of(source.path) is None:
            report.error(source.path, 1, "belongs to no module; see MAY_INCLUDE in "
                         "tools/check_includes.py")
            continue
        for include in source.includes:
            if include.system or fnmatch.fnmatch(include.target, "*.pb-c.h"):
                check_system(source, include, known if include.system else set(), report)
            elif not is_part(root, source, include):
                check_own(source, include, known, report)
            check_pure(source, include, report)
        check_http_client(source, report)
        check_ports(source, report)
    check_lz4(sources, report)
    check_cycles(sources, report)


def main():
    report = Report()
    check(root_from_arguments().resolve(), report)
    return report.finish()


if __name__ == "__main__":
    sys.exit(main())
