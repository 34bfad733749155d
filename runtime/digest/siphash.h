// SipHash-1-3, for hash tables whose keys a peer chooses: without the secret it cannot make them
// collide. With uthash, pass the value to the macros HASH_*_BYHASHVALUE.
#ifndef GEMINGA_RUNTIME_DIGEST_SIPHASH_H
#define GEMINGA_RUNTIME_DIGEST_SIPHASH_H

#include "runtime/bytes.h"

// `secret` and `scope` are the two halves of the key. The scope may be 0, or a number that is part
// of the table's key.
uint64_t rt_siphash(uint64_t secret, uint64_t scope, struct rt_bytes bytes);

#endif
