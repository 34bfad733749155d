// The rule that says which shard of a bookie has a ledger. A shard is a core with its store and its
// journals; each runs on one loop.
//
// The rule does not depend on loops or directories, and never changes for a ledger that the bookie
// knows. A bookie gets more shards by a step: ledgers from an id on, which is higher than that of
// every known ledger, are spread over more shards.
//
// TEXT, one line without its end: "geminga-shards-1 0:4 5012:8". The first word names the format
// and the hash function. Each other word is a step: first ledger id, number of shards. Both rise.
#ifndef GEMINGA_BOOKIE_SERVER_PROTOCOL_SHARD_RULE_H
#define GEMINGA_BOOKIE_SERVER_PROTOCOL_SHARD_RULE_H

#include "runtime/bytes.h"
#include "runtime/err.h"

enum { BOOKIE_SHARDS_MAX = 64 };

// A zeroed rule means a single shard. Ledger ids below the first step belong to shard 0.
struct bookie_shard_rule {
    unsigned step_count;
    struct bookie_shard_step {
        int64_t from;
        unsigned shards;
    } steps[BOOKIE_SHARDS_MAX];
};

unsigned bookie_shard_count(const struct bookie_shard_rule *rule);
unsigned bookie_shard_of(const struct bookie_shard_rule *rule, int64_t ledger);
// Adds a step to the rule: ledgers with ids of `from` or higher are spread over `shards` shards,
// which must be more than before. The bookie must not know any of these ledgers.
void bookie_shard_rule_grow(struct bookie_shard_rule *rule, int64_t from, unsigned shards);
bool bookie_shard_rule_equal(const struct bookie_shard_rule *a, const struct bookie_shard_rule *b);

// Appends the rule as one line, with its line feed. Appends nothing for one shard.
void bookie_shard_rule_encode(const struct bookie_shard_rule *rule, struct rt_buf *out);
// Parses the rule's line and removes it from the beginning of `text`. A text without it gives the
// rule for one shard. Fails with RT_EUNSUPPORTED for a later format, and RT_EPROTO for a malformed
// line.
rt_err bookie_shard_rule_decode(struct rt_bytes *text, struct bookie_shard_rule *rule);

#endif
