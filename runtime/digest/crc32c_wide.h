// CRC32C with the 512-bit vectors of newer x86-64 processors. Private to runtime/digest.
#ifndef GEMINGA_RUNTIME_DIGEST_CRC32C_WIDE_H
#define GEMINGA_RUNTIME_DIGEST_CRC32C_WIDE_H

#include "runtime/bytes.h"

enum { RT_CRC32C_WIDE_MIN = 2048 };  // bytes from which the wide vectors are faster
// The processor's own prefetching stops at each page, so loops ask for bytes this far ahead.
enum { RT_CRC32C_AHEAD = 2048 };

// Continues `*crc` over a prefix of at least RT_CRC32C_WIDE_MIN bytes, and returns the prefix's
// size; 0 on other processors. If `copy` is not NULL, the same pass copies the prefix there,
// bypassing the caches. `copy` must be aligned to a cache line.
size_t rt_crc32c_wide_prefix(uint32_t *crc, struct rt_bytes bytes, uint8_t *copy);

#endif
