"""For a benchmark that needs the Python clients of tests/interop."""

import os
import sys
from pathlib import Path

ROOT = Path(__file__).resolve().parents[2]
sys.path.insert(0, str(ROOT / "tools"))

from run_suites import venv_python  # noqa: E402


def enter(variable):
    """Starts the script again in the clients' environment, unless it runs there. `variable` names its C program."""
    if variable in os.environ:
        os.environ.setdefault("GEMINGA", str(Path(os.environ[variable]).resolve().parents[1] / "geminga"))
    python = venv_python()
    if Path(sys.prefix).resolve() != python.parents[1].resolve():
        os.execv(python, [str(python), *sys.argv])
