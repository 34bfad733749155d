// Fields that the formats of a backup share. Pure.
#ifndef GEMINGA_BROKER_STORAGE_BACKUP_FIELDS_H
#define GEMINGA_BROKER_STORAGE_BACKUP_FIELDS_H

#include "broker/types/sized_field.h"
#include "runtime/bytes.h"

// A varint. The reader fails if it is above `max`.
uint64_t backup_read_up_to(struct rt_reader *r, uint64_t max);

// The plain size as a varint, then a frame of Zstandard up to the end.
void backup_compress(struct rt_bytes plain, struct rt_buf *out);
// Replaces the content of `out`. Fails with RT_ECORRUPT if the input is malformed, or expands to
// more than `size_max`.
rt_err backup_decompress(struct rt_bytes packed, size_t size_max, struct rt_buf *out);

// Appends the CRC32C (big-endian) of the bytes of `out` from offset `from` on.
void backup_checksum_append(struct rt_buf *out, size_t from);
// Removes the checksum of backup_checksum_append from the end of the bytes. Returns false if it is
// wrong.
bool backup_checksum_strip(struct rt_bytes *bytes);

#endif
