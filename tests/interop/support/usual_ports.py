"""Servers on their usual ports, for tests that run `@in_own_network`."""

import contextlib
import os
import re
import subprocess
import tempfile
from pathlib import Path

from tests.interop.support.own_network import INSIDE
from tests.interop.support.servers import program

PATIENCE_S = 120
READY = re.compile(r"geminga \w+ is ready (.*)")


@contextlib.contextmanager
def serving(command, folder, environment=None):
    """Yields the fields of the ready line. The server has to stop cleanly."""
    assert os.environ.get(INSIDE), "the usual ports may belong to another server"
    with tempfile.NamedTemporaryFile(prefix="server-") as log, subprocess.Popen(
            command, cwd=folder, env=environment, stdin=subprocess.DEVNULL, stdout=subprocess.PIPE, stderr=log,
            text=True) as server:
        try:
            ready = READY.match(server.stdout.readline())
            assert ready, Path(log.name).read_text()
            yield dict(field.split("=", 1) for field in ready[1].split())
            server.terminate()
            assert server.wait(PATIENCE_S) == 0, Path(log.name).read_text()
        finally:
            server.kill()


def standalone(folder, *flags):
    return serving([os.path.abspath(program()), "standalone", *flags], folder)
