"""Control groups in which the kernel ends a process that exceeds a limit of memory."""

import os
from pathlib import Path


def own_group():
    """The directory of this process's group, and the names of its files: limit, statistics of anonymous memory."""
    lines = dict(line.split(":", 2)[1:] for line in Path("/proc/self/cgroup").read_text().splitlines())
    if "memory" in lines:
        return Path(f"/sys/fs/cgroup/memory{lines['memory']}"), "memory.limit_in_bytes", "total_rss"
    return Path(f"/sys/fs/cgroup{lines.get('', '')}"), "memory.max", "anon"


class MemoryGroup:
    """A new group below that of this process. Raises OSError if none can be made."""

    def __init__(self, name, limit_mib):
        parent, limit_file, self.anonymous = own_group()
        self.folder = parent / f"geminga-{os.getpid()}-{name}"
        self.folder.mkdir()
        try:
            (self.folder / limit_file).write_text(str(limit_mib << 20))
        except OSError:
            self.remove()
            raise
        self.entering = f"echo $$ >'{self.folder}/cgroup.procs'"  # for a shell

    def anonymous_mib(self):
        """The memory of its processes, without the page cache."""
        figures = dict(line.split() for line in (self.folder / "memory.stat").read_text().splitlines())
        return int(figures[self.anonymous]) >> 20

    def remove(self):
        self.folder.rmdir()
