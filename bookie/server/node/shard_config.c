#include "bookie/server/node/shard_config.h"

#include <string.h>

#include "proto/decimal.h"

#define FOLDER "shard-"

enum { SEGMENT_MB_MIN = 8 };

static uint64_t share_of(uint64_t total, unsigned shard_count, uint64_t least) {
    if (total / shard_count >= least) return total / shard_count;
    return total < least ? total : least;
}

static void limits_divide_among_shards(struct bookie_values *values, unsigned count) {
    values->write_cache_mb = share_of(values->write_cache_mb, count, 1);
    values->read_cache_mb = share_of(values->read_cache_mb, count, 1);
    values->index_cache_mb = share_of(values->index_cache_mb, count, 1);
    values->journal_memory_mb = share_of(values->journal_memory_mb, count, 1);
    values->journal_segment_mb = share_of(values->journal_segment_mb, count, SEGMENT_MB_MIN);
    values->compaction_bytes_per_s = share_of(values->compaction_bytes_per_s, count, 1);
    values->scrub_bytes_per_s = share_of(values->scrub_bytes_per_s, count, 1);
    values->adds_in_progress_max =
        (int64_t)share_of((uint64_t)values->adds_in_progress_max, count, 1);
    values->reads_in_progress_max =
        (int64_t)share_of((uint64_t)values->reads_in_progress_max, count, 1);
}

static const char *shard_folder_path(struct rt_arena *arena, const char *directory,
                                     unsigned shard) {
    return rt_arena_print(arena, "%s/" FOLDER "%u", directory, shard);
}

unsigned bookie_shard_ledger_dir(const struct bookie_config *config, unsigned shard, unsigned dir) {
    return (shard + dir) % config->ledger_dir_count;
}

void bookie_shard_config_derive(const struct bookie_config *config, unsigned shard,
                                unsigned shard_count, struct rt_arena *arena,
                                struct bookie_config *own) {
    *own = *config;
    limits_divide_among_shards(&own->values, shard_count);
    if (shard == 0) return;
    own->journal_count = 1;
    own->journal_dirs[0] =
        shard_folder_path(arena, config->journal_dirs[shard % config->journal_count], shard);
    own->index_dir = shard_folder_path(arena, config->index_dir, shard);
    for (unsigned i = 0; i < config->ledger_dir_count; i++) {
        unsigned dir = bookie_shard_ledger_dir(config, shard, i);
        own->ledger_dirs[i] = shard_folder_path(arena, config->ledger_dirs[dir], shard);
    }
}

const char *bookie_shard_journal_path(const struct bookie_config *own, unsigned journal,
                                      struct rt_arena *arena) {
    return rt_arena_print(arena, "%s/current", own->journal_dirs[journal]);
}

unsigned bookie_shard_of_folder(struct rt_bytes name) {
    int64_t shard = 0;
    size_t size = strlen(FOLDER);
    if (name.size <= size || memcmp(name.data, FOLDER, size) != 0) return 0;
    bool is_number = proto_decimal_read(rt_bytes_skip(name, size), &shard);
    return is_number && shard > 0 && shard <= UINT16_MAX ? (unsigned)shard : 0;
}
