"""The table in README.md has every statement of both standards once, and names tests that exist."""

import re
import unittest
from pathlib import Path

FOLDER = Path(__file__).parent
STATEMENTS = ("""
    1.5.3-1..3 2.2.2-1..2 2.3.1-1..7 3.1.0-1..2 3.1.2-1..24 3.1.3-1..11 3.1.4-1..5 3.2.0-1 3.2.2-1..6 3.3.1-1..12
    3.3.2-1..3 3.3.4-1 3.3.5-1..2 3.6.1-1 3.8.1-1 3.8.3-1..4 3.8.4-1..6 3.9.3-1..2 3.10.1-1 3.10.3-1..2 3.10.4-1..6
    3.12.4-1 3.14.1-1 3.14.4-1..3 4.1.0-1..2 4.3.1-1 4.3.2-1..2 4.3.3-1..2 4.4.0-1 4.5.0-1..2 4.6.0-1..6 4.7.1-1..3
    4.7.2-1 4.7.3-1..4 4.8.0-1..2 6.0.0-1..4 7.0.0-1..2 7.1.1-1 7.1.2-1""", """
    1.5.4-1..3 1.5.5-1 1.5.7-1 2.1.3-1 2.2.1-2..6 2.2.2-1 3.1.0-1..2 3.1.2-1..30 3.1.3-1..12 3.1.4-1..6 3.2.0-1..2
    3.2.2-1..22 3.3.1-1..13 3.3.2-1..20 3.3.4-1..10 3.4.2-1..3 3.5.2-1..3 3.6.1-1 3.6.2-1..3 3.7.2-1..3 3.8.1-1
    3.8.3-1..5 3.8.4-1..8 3.9.2-1..2 3.9.3-1..2 3.10.1-1 3.10.3-1..2 3.10.4-1..6 3.11.2-1..2 3.11.3-1..2 3.12.4-1
    3.14.0-1 3.14.1-1 3.14.2-1..4 3.14.4-1..3 3.15.1-1 3.15.2-1..3 4.1.0-1..2 4.2.0-1 4.3.1-1 4.3.2-1..5 4.3.3-1..13
    4.4.0-1..2 4.5.0-1..2 4.6.0-1..6 4.7.0-1 4.7.1-1..2 4.7.2-1 4.7.3-1..4 4.8.2-1..6 4.9.0-1..3 4.12.0-1..7
    4.12.1-1..2 4.13.1-1 4.13.2-1 6.0.0-1..4""")


def numbers(text):
    return [f"{section}-{number}" for section, first, last in re.findall(r"([\d.]+)-(\d+)(?:\.\.(\d+))?", text)
            for number in range(int(first), int(last or first) + 1)]


def rows():
    """Yields the heading above each row, and its cells."""
    for part in (FOLDER / "README.md").read_text().split("\n## ")[1:]:
        for line in re.findall(r"^\|(.*)\|$", part, re.MULTILINE)[2:]:
            yield part.splitlines()[0], [cell.strip(" `") for cell in line.split("|")]


class Table(unittest.TestCase):
    def test_every_statement_has_one_row(self):
        for column, count in enumerate((141, 251)):
            listed = [number for _, cells in rows() for number in numbers(cells[column])]
            self.assertCountEqual(listed, numbers(STATEMENTS[column]))
            self.assertEqual(len(listed), count)

    def test_every_named_test_exists(self):
        for heading, cells in rows():
            if heading != "Not for a server":
                source = (FOLDER / f"test_mqtt_standard_{heading.lower()}.py").read_text()
                if cells[0]:  # the test must run with 3.1.1
                    source = source.partition("class Version5")[0]
                self.assertTrue(f"    def test_{cells[3]}(self):" in source, cells)
