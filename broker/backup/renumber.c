#include "broker/backup/renumber.h"

#include <inttypes.h>
#include <stdlib.h>
#include <string.h>

#include "broker/catalog/schemas/schemas.h"
#include "broker/config/log_configs.h"
#include "broker/features/transactions/buffer.h"
#include "broker/features/transactions/restored_commits.h"
#include "broker/names/restored_topics.h"
#include "broker/records/partitions.h"
#include "broker/records/properties.h"
#include "broker/records/topic_identity.h"
#include "broker/storage/backup/restored.h"
#include "broker/storage/log/pages/walk.h"
#include "broker/topic/mirror.h"
#include "broker/topic/queue_topic.h"
#include "broker/types/pulsar_codes.h"

#define QUEUE_FORMER "geminga.queueFormer"  // broker/service/backlogs/placing.c

// Properties that the restored topic does not get. Indexes and side logs are rebuilt from the log.
// The queue id is dropped because a newly declared queue cannot adopt a topic that has another
// queue's id.
static const char *const dropped_properties[] = {"geminga.compaction",
                                                 "geminga.delayed",
                                                 "geminga.log",
                                                 "geminga.firstMadeMs",
                                                 "geminga.queueEnd",
                                                 BROKER_QUEUE_ID_PROPERTY,
                                                 BROKER_QUEUE_ADOPTED_PROPERTY,
                                                 BROKER_QUEUE_STREAM_PROPERTY,
                                                 BROKER_TXN_RESTORED_KEY,
                                                 BROKER_RESTORED_MARK,
                                                 NULL};
// Numeric cursor properties that are dropped: those with positions in their names, and those about
// other clusters.
static const char *const dropped_numbers[] = {
    "geminga.moving.",       "geminga.backlog.failures.",
    "geminga.backlog.mark.", "geminga.told",
    "geminga.withheld",      "geminga.group.flags",
    "geminga.group.arrived", "pulsar.replicated.subscription",
    BROKER_RESTORED_MIRROR,  NULL};

static bool is_same(const char *a, const char *b) {
    return strcmp(a, b) == 0;
}

static const char *text_move_to_arena(struct rt_buf *text, struct rt_arena *arena) {
    const char *kept = rt_arena_text(arena, rt_buf_bytes(text));
    rt_buf_fini(text);
    return kept;
}

// PATHS

const char *backup_topic_path(const struct broker_name *name, struct rt_arena *arena) {
    struct rt_buf managed = {0};
    broker_name_to_managed_ledger(name, &managed);
    return broker_record_path(rt_bytes_of(text_move_to_arena(&managed, arena)), arena);
}

const char *backup_partitioned_path(const struct broker_name *name, struct rt_arena *arena) {
    struct rt_buf path = {0};
    broker_partitions_path(name, &path);
    return text_move_to_arena(&path, arena);
}

const char *backup_schema_path(const struct broker_name *name, struct rt_arena *arena) {
    struct rt_buf path = {0};
    rt_buf_print(&path, BACKUP_SCHEMAS_ROOT);
    broker_schema_id(name, &path);
    return text_move_to_arena(&path, arena);
}

const char *backup_property(const struct proto_ml_info *info, const char *key,
                            struct rt_arena *arena) {
    return rt_arena_text(arena, broker_record_property(info, key));
}

// POSITIONS

// Returns how many of the topic's ledgers had at most this id.
static size_t ledger_count_up_to(const struct backup_renumbering *ids, int64_t ledger) {
    size_t low = 0, high = ids->count;
    while (low < high) {
        const size_t middle = low + (high - low) / 2;
        if (ids->ledgers[middle].former <= ledger)
            low = middle + 1;
        else
            high = middle;
    }
    return low;
}

bool backup_renumber_is_exact(const struct backup_renumbering *ids, int64_t ledger) {
    const size_t count = ledger_count_up_to(ids, ledger);
    return count ? ids->ledgers[count - 1].former == ledger : ledger < ids->ledgers[0].id;
}

struct proto_ml_position backup_renumber_position(const struct backup_renumbering *ids,
                                                  struct proto_ml_position position) {
    const size_t count = ledger_count_up_to(ids, position.ledger);
    const bool is_exact = backup_renumber_is_exact(ids, position.ledger);
    if (!count) return is_exact ? position : (struct proto_ml_position){ids->ledgers[0].id, -1};
    const struct backup_renumbered *ledger = &ids->ledgers[count - 1];
    return (struct proto_ml_position){ledger->id, is_exact ? position.entry : ledger->entries - 1};
}

// Rewrites each "LEDGER:ENTRY" in a list of numbers.
static const char *positions_rewrite(const struct backup_renumbering *ids, const char *text,
                                     struct rt_arena *arena) {
    struct rt_buf out = {0};
    while (*text) {
        char *end = NULL;
        struct proto_ml_position position = {.ledger = strtoll(text, &end, 10)};
        if (end != text && *end == ':') {
            position.entry = strtoll(end + 1, &end, 10);
            position = backup_renumber_position(ids, position);
            rt_buf_print(&out, "%" PRId64 ":%" PRId64, position.ledger, position.entry);
        } else {
            end += end == text;
            rt_buf_append(&out, RT_BYTES(text, (size_t)(end - text)));
        }
        text = end;
    }
    return text_move_to_arena(&out, arena);
}

// Rewrites a list of floors ("LEDGER…;"). Each applies from its ledger on, so it moves to the
// topic's next existing ledger.
static const char *offset_floors_rewrite(const struct backup_renumbering *ids, const char *text,
                                         struct rt_arena *arena) {
    struct rt_buf out = {0};
    for (const char *end; (end = strchr(text, ';')); text = end + 1) {
        char *rest = NULL;
        const int64_t former = strtoll(text, &rest, 10);
        const size_t at = former > 0 ? ledger_count_up_to(ids, former - 1) : 0;
        const int64_t first = at ? ids->ledgers[at - 1].id + 1 : 0;
        rt_buf_print(&out, "%" PRId64 "%.*s;", first, (int)(end - rest), rest);
    }
    return text_move_to_arena(&out, arena);
}

// THE TOPIC

const char *backup_renumber_setting(const char *key, const char *value, uint64_t nonce,
                                    struct rt_arena *arena) {
    for (const char *const *dropped = dropped_properties; *dropped; dropped++) {
        if (is_same(key, *dropped)) return NULL;
    }
    if (rt_bytes_starts_with(rt_bytes_of(key), RT_BYTES_LITERAL("geminga.sideLog."))) return NULL;
    if (!is_same(key, BROKER_LOG_NONCE) && !is_same(key, BROKER_TOPIC_COPY_OF)) return value;
    // Keeps a leading 't' or 'r', which selects defaults of the retention.
    return rt_arena_print(arena, "%.*s%016" PRIx64, *value == 't' || *value == 'r', value, nonce);
}

static const char *value_rewrite(const struct backup_renumbering *ids, const char *key,
                                 const char *value, struct rt_arena *arena) {
    if (is_same(key, BROKER_OFFSETS_KEY) || is_same(key, "geminga.unclaimed") ||
        is_same(key, BROKER_TXN_COMMITS_KEY))
        return positions_rewrite(ids, value, arena);
    if (is_same(key, BACKUP_LEDGER_FLOORS)) return offset_floors_rewrite(ids, value, arena);
    if (!is_same(key, "geminga.transactionsSuspendedUpTo")) return value;
    const struct proto_ml_position position = {strtoll(value, NULL, 10), 0};
    return rt_arena_print(arena, "%" PRId64, backup_renumber_position(ids, position).ledger);
}

// Returns the start of the transaction replay, translated to the new ledger ids. The replay finds
// the open transactions and ends them, since they count as foreign after the restore and no
// coordinator knows their ids.
static const char *txn_replay_start_of(const struct backup_renumbering *ids,
                                       const struct proto_ml_info *info, struct rt_arena *arena) {
    const struct backup_renumbered *last = &ids->ledgers[ids->count - 1];
    const char *start = backup_property(info, BROKER_TXN_START_KEY, arena);
    if (!*start) return rt_arena_print(arena, "%" PRId64 ":%" PRId64, last->id, last->entries - 1);
    return positions_rewrite(ids, rt_arena_text(arena, RT_BYTES(start, strcspn(start, ","))),
                             arena);
}

static struct proto_ml_property property_of(const char *key, const char *value) {
    return (struct proto_ml_property){rt_bytes_of(key), rt_bytes_of(value)};
}

void backup_renumber_topic(const struct backup_renumbering *ids, struct proto_ml_info *info,
                           const char *mark, uint64_t nonce, struct rt_arena *arena) {
    struct proto_ml_ledger *rows = rt_arena_zero(arena, ids->count, sizeof(*rows));
    struct proto_ml_property *kept = rt_arena_zero(arena, info->property_count + 4, sizeof(*kept));
    const bool is_of_queue = *backup_property(info, BROKER_QUEUE_ID_PROPERTY, arena) &&
                             !*backup_property(info, BROKER_QUEUE_ADOPTED_PROPERTY, arena);
    size_t count = 0;
    for (size_t i = 0; i < ids->count; i++) {
        rows[i] = info->ledgers[i];
        rows[i].ledger = ids->ledgers[i].id;
        rows[i].has_offload = false;
        rows[i].offload = (struct proto_ml_offload){0};
    }
    for (size_t i = 0; i < info->property_count; i++) {
        const char *key = rt_arena_text(arena, info->properties[i].key);
        const char *value = backup_renumber_setting(
            key, rt_arena_text(arena, info->properties[i].value), nonce, arena);
        if (value && !is_same(key, BROKER_TXN_START_KEY) &&
            !(is_of_queue && is_same(key, QUEUE_FORMER)))
            kept[count++] = property_of(key, value_rewrite(ids, key, value, arena));
    }
    if (is_of_queue) kept[count++] = property_of(QUEUE_FORMER, "restored");
    kept[count++] = property_of(BROKER_TXN_START_KEY, txn_replay_start_of(ids, info, arena));
    kept[count++] = property_of(BROKER_TXN_RESTORED_KEY,
                                rt_arena_print(arena, "%" PRId64, rows[ids->count - 1].ledger));
    kept[count++] = property_of(BROKER_RESTORED_MARK, mark);
    info->ledgers = rows;
    info->properties = kept;
    info->property_count = count;
    if (info->has_terminated) info->terminated = backup_renumber_position(ids, info->terminated);
}

// CURSORS

// For a number named NAMELedger or NAME.ledger, returns the matching number that holds the entry
// id, or NULL.
static struct proto_ml_number *entry_id_property_of(struct proto_ml_number *all, size_t count,
                                                    const char *name, struct rt_arena *arena) {
    const int stem = (int)strlen(name) - (int)strlen("ledger");
    if (stem < 0 || !rt_bytes_starts_with(rt_bytes_of(name), RT_BYTES_LITERAL("geminga.")) ||
        !is_same(name + stem + 1, "edger"))
        return NULL;
    const char *partner =
        rt_arena_print(arena, "%.*s%cntry", stem, name, name[stem] == 'L' ? 'E' : 'e');
    for (size_t i = 0; i < count; i++) {
        if (rt_bytes_equal(all[i].name, rt_bytes_of(partner))) return &all[i];
    }
    return NULL;
}

static bool is_property_dropped(struct rt_bytes name) {
    for (const char *const *dropped = dropped_numbers; *dropped; dropped++) {
        if (rt_bytes_starts_with(name, rt_bytes_of(*dropped))) return true;
    }
    return false;
}

int64_t backup_mirror_offset(const struct proto_ml_acks *state) {
    for (size_t i = 0; i < state->property_count; i++) {
        if (rt_bytes_equal(state->properties[i].name, RT_BYTES_LITERAL(BROKER_MIRROR_OFFSET)))
            return state->properties[i].value;
    }
    return -1;
}

static void numbers_rewrite(const struct backup_renumbering *ids, const struct proto_ml_acks *state,
                            int64_t compacted, struct proto_ml_cursor *cursor,
                            struct rt_arena *arena) {
    struct proto_ml_number *all = rt_arena_zero(arena, state->property_count + 1, sizeof(*all));
    size_t count = 0;
    for (size_t i = 0; i < state->property_count; i++) {
        if (!is_property_dropped(state->properties[i].name)) all[count++] = state->properties[i];
    }
    for (struct proto_ml_number *number = all; number < all + count; number++) {
        const char *name = rt_arena_text(arena, number->name);
        struct proto_ml_number *entry = entry_id_property_of(all, count, name, arena);
        if (is_same(name, BROKER_COMPACTION_NUMBER)) number->value = compacted;
        if (!entry) continue;
        const struct proto_ml_position position =
            backup_renumber_position(ids, (struct proto_ml_position){number->value, entry->value});
        number->value = position.ledger;
        entry->value = position.entry;
    }
    if (backup_mirror_offset(state) >= 0)
        all[count++] = (struct proto_ml_number){rt_bytes_of(BROKER_RESTORED_MIRROR), 1};
    cursor->properties = all;
    cursor->property_count = count;
}

static void renumbered_range_append(const struct backup_renumbering *ids,
                                    struct proto_ml_range range, struct rt_buf *ranges) {
    range = (struct proto_ml_range){backup_renumber_position(ids, range.after),
                                    backup_renumber_position(ids, range.last)};
    rt_buf_append(ranges, RT_BYTES(&range, sizeof(range)));
}

static bool bit_is_set(const struct proto_ml_ledger_bits *bits, int64_t entry) {
    return (size_t)entry / 64 < bits->word_count &&
           ((uint64_t)bits->words[entry / 64] >> (entry % 64) & 1);
}

// Converts a bit set of acknowledged entries to ranges, because a cursor's record cannot hold bit
// sets.
static void ack_bits_append_as_ranges(const struct backup_renumbering *ids,
                                      const struct proto_ml_ledger_bits *bits,
                                      struct rt_buf *ranges) {
    for (int64_t entry = 0; (size_t)entry / 64 < bits->word_count; entry++) {
        const int64_t first = entry;
        while (bit_is_set(bits, entry)) entry++;
        const struct proto_ml_range run = {{bits->ledger, first - 1}, {bits->ledger, entry - 1}};
        if (entry > first) renumbered_range_append(ids, run, ranges);
    }
}

void backup_renumber_cursor(const struct backup_renumbering *ids, const struct proto_ml_acks *state,
                            int64_t compacted, struct proto_ml_cursor *cursor,
                            struct rt_arena *arena) {
    struct proto_ml_batch *batches = rt_arena_zero(arena, state->batch_count + 1, sizeof(*batches));
    struct rt_buf ranges = {0};
    cursor->cursor_ledger = -1;
    cursor->mark_delete = backup_renumber_position(ids, state->mark_delete);
    cursor->has_mark_delete_ledger = cursor->has_mark_delete_entry = true;
    for (size_t i = 0; i < state->range_count; i++)
        renumbered_range_append(ids, state->ranges[i], &ranges);
    for (size_t i = 0; i < state->bits_count; i++)
        ack_bits_append_as_ranges(ids, &state->bits[i], &ranges);
    void *kept = rt_arena_alloc(arena, ranges.size + 1);
    cursor->ranges = ranges.size ? memcpy(kept, ranges.data, ranges.size) : NULL;
    cursor->range_count = ranges.size / sizeof(*cursor->ranges);
    rt_buf_fini(&ranges);
    cursor->batches = batches;
    cursor->batch_count = 0;
    for (size_t i = 0; i < state->batch_count; i++) {
        if (!backup_renumber_is_exact(ids, state->batches[i].position.ledger)) continue;
        batches[cursor->batch_count] = state->batches[i];
        batches[cursor->batch_count++].position =
            backup_renumber_position(ids, state->batches[i].position);
    }
    numbers_rewrite(ids, state, compacted, cursor, arena);
}
