"""./bench neighbours: runs tests/interop/neighbours.py, which describes the flags, with the clients that it needs."""

import os
import sys

import with_clients

if __name__ == "__main__":
    with_clients.enter("BENCH_NEIGHBOURS")
    os.chdir(with_clients.ROOT)
    os.execv(sys.executable, [sys.executable, "-m", "tests.interop.neighbours", *sys.argv[1:]])
