"""./bench neighbours: runs tests/interop/neighbours.py, which describes the flags, with the clients that it needs."""

import os
import sys
from pathlib import Path

ROOT = Path(__file__).resolve().parent.parent.parent
sys.path.insert(0, str(ROOT / "tools"))

from run_suites import venv_python  # noqa: E402

if __name__ == "__main__":
    if "BENCH_NEIGHBOURS" in os.environ:
        os.environ.setdefault("GEMINGA", str(Path(os.environ["BENCH_NEIGHBOURS"]).resolve().parents[1] / "geminga"))
    python = str(venv_python())
    os.chdir(ROOT)
    os.execv(python, [python, "-m", "tests.interop.neighbours", *sys.argv[1:]])
