"""Functions that the benchmarks against Apache's servers share: they call the benchmark's client program, read the CPU
time of processes, measure the disk and print the table of results.
"""

import json
import math
import os
import resource
import statistics
import subprocess
import time
from pathlib import Path

MIB = 1 << 20
WAIT_S = 1200
QUIET_S = 60
QUIET_SECTORS = 2048  # written in a second: 1 MiB


def client(variable, *arguments, **options):
    return [os.environ[variable], *map(str, arguments),
            *(str(part) for name, value in options.items() for part in (f"--{name}", value))]


def figures(variable, *arguments, **options):
    text = subprocess.run(client(variable, *arguments, **options), check=True,
                          stdout=subprocess.PIPE, text=True, timeout=WAIT_S).stdout
    return {line.split()[0]: float(line.split()[1]) for line in text.splitlines()}


def cpu_s(process):
    """Reads the process's CPU clock, whose id is that of clock_getcpuclockid. /proc counts only in steps of 10 ms."""
    return time.clock_gettime(~process.pid << 3 | 2)


def paired_ratio(before, after, goal):
    """Three cells of a table: the geometric mean of the rounds' ratios, its 95 % interval, and the verdict."""
    logs = [math.log(b / a) for a, b in zip(before, after)]
    margin = 2 * statistics.pstdev(logs) / math.sqrt(len(logs))
    low, ratio, high = (math.exp(statistics.mean(logs) + side * margin) for side in (-1, 0, 1))
    verdict = "met" if high <= goal else "MISSED" if low > goal else "UNDECIDED"
    return f"{ratio:.3f} | {low:.3f} to {high:.3f} | {verdict}"


def proc_number(process, file, key):
    lines = Path(f"/proc/{process.pid}/{file}").read_text().splitlines()
    return next(int(line.split()[1]) for line in lines if line.startswith(f"{key}:"))


def resident_bytes(process, key="VmRSS"):
    """VmHWM is the most that the process has had."""
    return proc_number(process, "status", key) << 10


def written_bytes(process):
    """Returns what the process has sent to disks, directly or through the page cache."""
    return proc_number(process, "io", "write_bytes")


def processor_ticks() -> tuple[int, int]:
    """Returns the ticks that a hypervisor has withheld from this machine, and all its ticks."""
    ticks = [int(word) for word in Path("/proc/stat").read_text().split()[1:9]]
    return ticks[7], sum(ticks)


def withheld_share(before: tuple[int, int]) -> float:
    withheld, whole = processor_ticks()
    return (withheld - before[0]) / max(whole - before[1], 1)


def sectors_written():
    return sum(int(line.split()[9]) for line in Path("/proc/diskstats").read_text().splitlines())


def wait_quiet(longest_s=QUIET_S):
    """Waits until little is written to the disks, so that no server pays for what another one has left."""
    os.sync()
    until, before = time.monotonic() + longest_s, sectors_written()
    while time.monotonic() < until:
        time.sleep(1)
        now = sectors_written()
        if now - before < QUIET_SECTORS:
            return
        before = now


def fio_job(folder, *options):
    """Returns fio's figures for synchronous writes to a preallocated file, which is how a log writes."""
    folder = Path(folder or "/tmp")
    text = subprocess.run(
        ["fio", "--name=bench-disk", f"--directory={folder}", "--rw=write", "--overwrite=1",
         "--ioengine=psync", "--sync=dsync", "--time_based", "--group_reporting",
         "--output-format=json", *options], check=True, capture_output=True, text=True).stdout
    for path in folder.glob("bench-disk.*"):
        path.unlink()
    return json.loads(text[text.index("{"):])["jobs"][0]["write"]


def median_of(rows, key):
    return statistics.median(row[key] for row in rows)


def allow_all_files():
    hard = resource.getrlimit(resource.RLIMIT_NOFILE)[1]
    resource.setrlimit(resource.RLIMIT_NOFILE, (hard, hard))


class Report:
    COLUMNS = ("{:32}", "{:>12}", "{:>12}", "{:>8}", "{:28}", "{}")

    def __init__(self, theirs):
        self.theirs = theirs
        self.met = self.missed = 0

    def line(self, *cells):
        text = "  ".join(form.format(cell) for form, cell in zip(self.COLUMNS, cells))
        print(text.rstrip(), flush=True)

    def head(self, title):
        print(f"\n{title}", flush=True)
        self.line("", "geminga", self.theirs, "ratio", "goal", "")

    def row(self, name, ours, theirs=None, form="{:.0f}", goal="", met=None):
        """Prints a row of the table. `met` is None if the row has no goal."""
        ratio = f"{ours / theirs:.3g}x" if theirs else "-"
        self.met += met is True
        self.missed += met is False
        self.line(name, form.format(ours), form.format(theirs) if theirs is not None else "-",
                  ratio, goal, "" if met is None else "met" if met else "NOT MET")

    def end(self):
        print(f"\ngoals: {self.met} met, {self.missed} not met")


def add_options(parser, sections, full, quick):
    """Adds the options that these benchmarks share, and one option for each number in `full`."""
    parser.add_argument("--quick", action="store_true")
    parser.add_argument("--only", default=",".join(sections), metavar="SECTION,...")
    parser.add_argument("--data", help="directory of the servers' data; /tmp by default")
    for name, value in full.items():
        parser.add_argument(f"--{name.replace('_', '-')}", type=int,
                            help=f"{value}, --quick: {quick[name]}")


def parse(parser, sections, full, quick):
    options = parser.parse_args()
    for name, value in (quick if options.quick else full).items():
        if getattr(options, name) is None:
            setattr(options, name, value)
    options.only = chosen(parser, options, sections)
    return options


def chosen(parser, options, sections):
    """Returns the sections that --only selects."""
    names = options.only.split(",")
    for name in names:
        if name not in sections:
            parser.error(f"no section '{name}': there are {', '.join(sections)}")
    return names
