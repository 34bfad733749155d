"""What a bad disk does to one file, at positions that a seeded random.Random chooses.

Each function takes the file and the generator, and returns a few words about what it did.
"""

import os
import random
from pathlib import Path

BLOCK = 4096


def crc_step(byte):
    for _ in range(8):
        byte = byte >> 1 ^ (0x82F63B78 if byte & 1 else 0)
    return byte


CRC_STEPS = [crc_step(byte) for byte in range(256)]


def crc32c(data):
    crc = 0xFFFFFFFF
    for byte in data:
        crc = crc >> 8 ^ CRC_STEPS[(crc ^ byte) & 0xFF]
    return crc ^ 0xFFFFFFFF


def written_position(path: Path, rng: random.Random) -> int:
    """A position in a block that holds data. Damage in reserved space, which is all zeroes, would show nothing."""
    with path.open("rb") as file:
        blocks = [len(block.rstrip(b"\0")) for block in iter(lambda: file.read(BLOCK), b"")]
    written = [(number, used) for number, used in enumerate(blocks) if used]
    assert written, f"{path} holds no data"
    number, used = rng.choice(written)
    return number * BLOCK + rng.randrange(used)


def overwrite(path: Path, position: int, data: bytes) -> None:
    with path.open("r+b") as file:
        os.pwrite(file.fileno(), data[:path.stat().st_size - position], position)


def flip_bit(path: Path, rng: random.Random) -> str:
    position = written_position(path, rng)
    with path.open("rb") as file:
        byte = os.pread(file.fileno(), 1, position)[0]
    overwrite(path, position, bytes([byte ^ (1 << rng.randrange(8))]))
    return f"a bit of byte {position} flipped"


def zero_block(path: Path, rng: random.Random) -> str:
    """Also what a lost write leaves in reserved space."""
    position = written_position(path, rng) // BLOCK * BLOCK
    overwrite(path, position, bytes(BLOCK))
    return f"the block at {position} zeroed"


def zero_end(path: Path, rng: random.Random) -> str:
    """The file keeps its size, as if its last writes had been lost."""
    position, size = written_position(path, rng) // BLOCK * BLOCK, path.stat().st_size
    os.truncate(path, position)
    os.truncate(path, size)
    return f"zeroed from {position} on"


def cut_end(path: Path, rng: random.Random) -> str:
    position = written_position(path, rng)
    os.truncate(path, position)
    return f"cut at {position}"


def remove(path: Path, _: random.Random) -> str:
    path.unlink()
    return "removed"


KINDS = {"flip": flip_bit, "zero-block": zero_block, "zero-end": zero_end, "cut": cut_end, "missing": remove}
