#!/usr/bin/env python3
"""Fails the build if the manual outgrows its budgets of words, or if a user page names a release of Geminga.

    check_manual.py [ROOT [STAMP]]

The user pages are README.md and all pages below docs/ that OUTSIDE does not name. Words are counted as by `wc -w`.
With STAMP the check also writes STAMP.d, from which the build learns to run it again when a page changes.
"""

import re
import sys
from pathlib import Path

from source import Report, root_from_arguments

# Budgets may move between pages, but this sum does not rise.
TOTAL_MAX = 55_000
BUDGETS = {
    "README.md": 570,
    "docs/README.md": 255,
    "docs/amqp.md": 2695,
    "docs/backup.md": 2715,
    "docs/between-protocols.md": 935,
    "docs/concepts.md": 1080,
    "docs/failover.md": 1775,
    "docs/from-kafka.md": 473,
    "docs/from-mqtt.md": 460,
    "docs/from-pulsar.md": 1550,
    "docs/from-rabbitmq.md": 675,
    "docs/geo-replication.md": 2140,
    "docs/guarantees.md": 2525,
    "docs/high-availability.md": 1033,
    "docs/http-and-nng.md": 1200,
    "docs/install.md": 1226,
    "docs/kafka-topics.md": 1109,
    "docs/kafka.md": 1935,
    "docs/known-issues.md": 490,
    "docs/kubernetes.md": 2200,
    "docs/limits.md": 1710,
    "docs/monitoring.md": 1289,
    "docs/mqtt.md": 2515,
    "docs/networking.md": 985,
    "docs/performance.md": 920,
    "docs/production.md": 1264,
    "docs/pulsar.md": 1455,
    "docs/queues.md": 1845,
    "docs/retention.md": 1180,
    "docs/rocketmq.md": 1055,
    "docs/run-book.md": 2625,
    "docs/scaling.md": 1134,
    "docs/schema-registry.md": 1000,
    "docs/security.md": 3010,
    "docs/tiered-storage.md": 1600,
    "docs/tls.md": 830,
    "docs/transactions.md": 1060,
    "docs/troubleshooting.md": 1565,
    "docs/upgrade.md": 480,
}
REFERENCES = ("docs/commands.md", "docs/configuration.md", "docs/metrics.md")
FOR_CONTRIBUTORS = ("docs/architecture.md", "docs/dependencies.md", "docs/formats.md", "docs/protocols/",
                    "docs/testing.md", "docs/writing-a-module.md")
OUTSIDE = REFERENCES + FOR_CONTRIBUTORS
MAY_NAME_RELEASES = "docs/upgrade.md"
THIS_FILE = "tools/check_manual.py"

RELEASE_HEADING = re.compile(r"^## (\d+\.\d+)$", re.MULTILINE)
# A number such as 0.4 or 0.4.0 that is no part of a longer one, such as an address, and has no unit.
VERSION = re.compile(r"(?<![\d.])(\d+\.\d+)(?:\.\d+)?(?!\.?\d|\s*(?:%|(?:[mµ]?s|seconds|[KMGT]i?B)\b))")


def user_pages(root: Path) -> list[str]:
    found = (path.relative_to(root).as_posix() for path in (*root.glob("README.md"), *root.glob("docs/**/*.md")))
    return sorted(page for page in found if not page.startswith(OUTSIDE))


def check_budgets(pages: list[str], report: Report) -> None:
    if (total := sum(BUDGETS.values())) > TOTAL_MAX:
        report.error(THIS_FILE, 1, f"the budgets add up to {total} words, {TOTAL_MAX} is the limit: lower another one")
    for page in sorted(BUDGETS.keys() - pages):
        report.error(THIS_FILE, 1, f"{page} has a budget but is no user page: remove the budget")


def check_words(page: str, text: str, report: Report) -> None:
    words = len(text.split())
    if page not in BUDGETS:
        report.error(page, 1, f"has no budget: give it one in {THIS_FILE}, and lower those of other pages by as much")
    elif words > BUDGETS[page]:
        report.error(page, 1, f"has {words} words, its budget is {BUDGETS[page]}: rewrite the page, "
                              f"or move words to it from another budget in {THIS_FILE}")


def check_releases(page: str, text: str, releases: set[str], report: Report) -> None:
    for version in VERSION.finditer(text):
        if version[1] in releases:
            report.error(page, text.count("\n", 0, version.start()) + 1,
                         f"names the release {version[0]}: describe the present, and leave history to CHANGELOG.md. "
                         "If the number is a quantity, write its unit behind it")


def write_dependencies(stamp: str, root: Path, pages: list[str]) -> None:
    """In the syntax of make. A folder changes when a page is added to it."""
    paths = [root / "CHANGELOG.md", *(root / page for page in pages), *root.glob("docs/**/")]
    target, *sources = (str(path).replace(" ", r"\ ") for path in (stamp, *paths))
    Path(f"{stamp}.d").write_text(f"{target}: {' '.join(sources)}\n", encoding="utf-8")


def main() -> int:
    root = root_from_arguments()
    report = Report()
    pages = user_pages(root)
    releases = set(RELEASE_HEADING.findall((root / "CHANGELOG.md").read_text(encoding="utf-8")))
    check_budgets(pages, report)
    for page in pages:
        text = (root / page).read_text(encoding="utf-8")
        check_words(page, text, report)
        if page != MAY_NAME_RELEASES:
            check_releases(page, text, releases, report)
    if len(sys.argv) > 2:
        write_dependencies(sys.argv[2], root, pages)
    return int(report.finish())


if __name__ == "__main__":
    sys.exit(main())
