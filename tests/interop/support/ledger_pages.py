"""Records of topics whose ledgers are listed in pages (broker/storage/log/pages/README.md)."""

from tests.interop.support.pulsar_wire import fields, read_fields, varint

HAS_NEW_PLACES = 8


def folder_of(record_path):
    return "/ledger-pages/" + record_path.removeprefix("/managed-ledgers/").replace("/", ",")


def page_path(record_path, version, number):
    return f"{folder_of(record_path)}/p{version:08x}{number:08x}"


def rows_of(record):
    """The encoded rows of a record in Pulsar's format."""
    return read_fields(record).get(1, [])


def page_of(rows):
    return b"".join(fields(f1=row) for row in rows)


def summary_of(version, number, rows):
    values = [read_fields(row) for row in rows]
    entries, size = (sum(row[field][0] for row in values) for field in (2, 3))
    offloaded = sum(row[3][0] for row in values if 5 in row)
    places = page_of(fields(f1=0, f5=row[5][0]) for row in values[:1] if 5 in row)
    # The two times and the last number, -1, are signed.
    numbers = (values[0][1][0], values[-1][1][0], len(rows), entries, size, offloaded,
               2 * values[0][4][0], 2 * values[-1][4][0], 1, len(places))
    ids = version.to_bytes(4, "big") + number.to_bytes(4, "big") + bytes(8)  # there is no table
    return varint(HAS_NEW_PLACES) + ids + b"".join(map(varint, numbers)) + places


def paged_record(summaries, rest):
    return b"GP\x01" + varint(len(summaries)) + b"".join(summaries) + varint(len(rest)) + rest
