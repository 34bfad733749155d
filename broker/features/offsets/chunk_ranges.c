#include "broker/features/offsets/chunk_ranges.h"

#include <inttypes.h>

#include "broker/features/offsets/chunk_lookback.h"
#include "broker/features/offsets/state.h"
#include "broker/features/queues/shared/mover.h"
#include "broker/features/recovery/chunk_check.h"
#include "broker/features/replication/replication.h"
#include "broker/storage/log/managed_stats.h"
#include "broker/storage/log/pages/rows.h"
#include "broker/storage/log/readers/scan.h"
#include "broker/topic/chunks.h"
#include "broker/topic/log_rules.h"
#include "client/batching.h"
#include "proto/decimal.h"
#include "runtime/log.h"

enum {
    RANGES_MAX = 32,   // then two are joined
    OPEN_MS = 600000,  // a chunk range waits this long for the next chunk
    // A replicated message's chunk range stays open for CONNECTED_MS while its origin is connected,
    // as long as a Shared subscription there waits. If the origin never returns, it stays open for
    // Kafka's default retention.
    CONNECTED_MS = 3600000,
    COPY_OPEN_MS = 7 * 24 * 3600000
};

struct broker_chunk_ranges {
    struct chunk_check *check;  // NULL: no chunk has come without a chunk range
    int64_t connected_ms;       // each trimming since then has found all origins connected; 0: none
    unsigned origins;           // the most replicators that were connected together
    size_t count;
    struct range {
        uint64_t before, last;  // ordinals
        uint64_t first;         // the latest first chunk of its message; 0: not known
        int64_t until_ms;       // it is open until then; 0: closed
        uint32_t key;           // 0: it stands for any message
        bool has_copies;
        bool is_wide;  // it was loaded or joined, and may span messages that were given up
    } items[RANGES_MAX];
};

static int64_t now_ms_of(const struct broker_offsets *self) {
    return (int64_t)broker_stats_now_ms(self->feature.topic->topics);
}

static int64_t timeout_of(bool has_copies) {
    return has_copies ? COPY_OPEN_MS : OPEN_MS;
}

static size_t range_count_of(const struct broker_offsets *self) {
    return self->ranges ? self->ranges->count : 0;
}

static int64_t ledger_of(const struct broker_offsets *self, uint64_t ordinal) {
    return broker_position_of(broker_offsets_spans(self), ordinal).ledger;
}

static uint64_t earliest_possible_chunk(uint64_t ordinal) {
    return ordinal > BROKER_CHUNK_DISTANCE_MAX ? ordinal - BROKER_CHUNK_DISTANCE_MAX : 0;
}

static uint64_t last_ordinal_of(const struct broker_offsets *self) {
    return broker_ledger_list_last(broker_offsets_spans(self));
}

// Returns an ordinal that precedes all chunks of the messages that end after `passed`.
static uint64_t chunk_search_lower_bound(const struct broker_offsets *self, uint64_t passed) {
    const uint64_t first = broker_ledger_list_first(broker_offsets_spans(self));
    return first > earliest_possible_chunk(passed) ? first : earliest_possible_chunk(passed);
}

static uint64_t last_uncounted_ordinal(const struct broker_offsets *self) {
    return broker_segments_begin(&self->segments).ordinal;
}

static void ranges_prune(struct broker_offsets *self) {
    for (size_t i = range_count_of(self); i--;) {
        struct range *range = &self->ranges->items[i];
        if (range->until_ms > now_ms_of(self)) continue;
        range->until_ms = 0;
        if (ledger_of(self, range->before + 1) >= ledger_of(self, range->last))
            *range = self->ranges->items[--self->ranges->count];
    }
}

static struct range union_of(struct range a, struct range b) {
    return (struct range){.before = a.before < b.before ? a.before : b.before,
                          .last = a.last > b.last ? a.last : b.last,
                          .until_ms = a.until_ms > b.until_ms ? a.until_ms : b.until_ms,
                          .has_copies = a.has_copies || b.has_copies,
                          .is_wide = true};
}

// Merges the two chunk ranges whose union is shortest, closed ones if possible.
static void nearest_ranges_merge(struct broker_chunk_ranges *ranges) {
    size_t kept = 0, dropped = 1;
    uint64_t least = UINT64_MAX;
    for (size_t i = 0; i < ranges->count; i++) {
        for (size_t k = i + 1; k < ranges->count; k++) {
            const struct range both = union_of(ranges->items[i], ranges->items[k]);
            const uint64_t cost = both.last - both.before + (both.until_ms ? UINT64_MAX / 2 : 0);
            if (cost >= least) continue;
            least = cost;
            kept = i;
            dropped = k;
        }
    }
    ranges->items[kept] = union_of(ranges->items[kept], ranges->items[dropped]);
    ranges->items[dropped] = ranges->items[--ranges->count];
}

static struct broker_chunk_ranges *ranges_ensure(struct broker_offsets *self) {
    if (!self->ranges) self->ranges = RT_NEW(struct broker_chunk_ranges);
    return self->ranges;
}

void broker_chunk_ranges_free(struct broker_offsets *self) {
    if (self->ranges && self->ranges->check) chunk_check_free(self->ranges->check);
    rt_free(self->ranges);
}

static struct range *range_add(struct broker_offsets *self, struct range range) {
    struct broker_chunk_ranges *ranges = ranges_ensure(self);
    if (ranges->count == RANGES_MAX) ranges_prune(self);
    if (ranges->count == RANGES_MAX) nearest_ranges_merge(ranges);
    ranges->items[ranges->count] = range;
    return &ranges->items[ranges->count++];
}

// Returns the earliest open chunk range with this key that begins at or before the entry, or NULL.
static struct range *open_range_find(struct broker_offsets *self, uint32_t key, uint64_t ordinal) {
    struct range *found = NULL;
    for (size_t i = 0; i < range_count_of(self); i++) {
        struct range *range = &self->ranges->items[i];
        if (range->key != key || range->until_ms <= now_ms_of(self) || range->before >= ordinal)
            continue;
        if (!found || range->before < found->before) found = range;
    }
    return found;
}

struct broker_tied_chunk broker_tied_chunk_of(const struct broker_entry_facts *facts) {
    struct broker_chunk chunk;
    if (!facts->is_chunk || !broker_chunk_read(facts, &chunk)) return (struct broker_tied_chunk){0};
    return (struct broker_tied_chunk){.key = (chunk.key.uuid_hashes[0] | 1) & 0x1fffffff,
                                      .is_first = !chunk.index,
                                      .is_last = chunk.index + 1 == chunk.key.count,
                                      .is_copy = chunk.is_replicated};
}

struct broker_tied_chunk broker_tied_chunk_of_publish(const struct broker_publish *publish) {
    struct broker_tied_chunk chunk = broker_tied_chunk_of(publish->facts);
    if (chunk.key &&
        rt_bytes_starts_with(publish->producer->name, RT_BYTES_LITERAL(QUEUE_MOVER_PREFIX)))
        chunk.is_copy = true;
    return chunk;
}

// With `without_break`, the message must also never have been given up in between.
static bool is_chunk_awaited(const struct broker_offsets *self, uint32_t key, uint64_t ordinal,
                             bool without_break) {
    const int64_t now_ms = now_ms_of(self);
    if (!self->is_known || managed_ledger_is_shadow(self->feature.topic->log) ||
        (ordinal <= self->unnoted.last && now_ms < self->unnoted.until_ms) ||
        (broker_offsets_lack_start(self) && ordinal <= last_uncounted_ordinal(self) &&
         now_ms < self->began_ms + OPEN_MS))
        return true;
    for (size_t i = 0; i < range_count_of(self); i++) {
        const struct range *range = &self->ranges->items[i];
        if (without_break && range->is_wide && range->first != ordinal) continue;
        if (range->until_ms > now_ms && range->before < ordinal &&
            (range->key ? range->key == key : ordinal <= range->last))
            return true;
    }
    return false;
}

bool broker_chunk_ranges_is_awaited(const struct broker_offsets *self, uint32_t key,
                                    uint64_t ordinal) {
    return is_chunk_awaited(self, key, ordinal, false);
}

bool broker_chunk_ranges_await_replicated(const struct broker_offsets *self) {
    if (!self->copy_end) return false;
    for (size_t i = 0; i < range_count_of(self); i++) {
        const struct range *range = &self->ranges->items[i];
        if (range->has_copies && range->until_ms > now_ms_of(self)) return true;
    }
    return self->segments.end.offset < self->copy_end;
}

// A message that has no chunk range lies within one ledger.
uint64_t broker_chunk_ranges_end(const struct broker_offsets *self, uint64_t ordinal) {
    const struct broker_ledger_span *span =
        broker_ledger_list_find(broker_offsets_spans(self), ledger_of(self, ordinal));
    uint64_t end = span ? span->before + span->entries : ordinal;
    if (ordinal <= self->unnoted.last || ordinal <= last_uncounted_ordinal(self))
        end += BROKER_CHUNK_DISTANCE_MAX;
    for (size_t i = 0; i < range_count_of(self); i++) {
        const struct range *range = &self->ranges->items[i];
        if (range->before < ordinal && range->last > end) end = range->last;
    }
    return end < last_ordinal_of(self) ? end : last_ordinal_of(self);
}

// Guesses where a message without an open chunk range begins. A resent or late chunk may still find
// its message's closed range.
static uint64_t message_start_guess(struct broker_offsets *self, uint32_t key, uint64_t ordinal) {
    const struct range *found = NULL;
    for (size_t i = 0; i < range_count_of(self); i++) {
        const struct range *range = &self->ranges->items[i];
        if (range->key != key || range->before >= ordinal) continue;
        if (!found || range->before > found->before) found = range;
    }
    const uint64_t reach = chunk_search_lower_bound(self, ordinal - 1);
    if (found) return found->before;
    found = open_range_find(self, 0, ordinal);
    const bool is_noted = reach >= self->unnoted.last && reach >= last_uncounted_ordinal(self);
    const uint64_t farthest = earliest_possible_chunk(ordinal - 1);
    return found && (is_noted || found->before < farthest) ? found->before : farthest;
}

// PUBLISHING

// With this reason clients fail the message, and do not send the chunk again.
static enum broker_publish_decision refuse(struct broker_publish *publish, const char *why) {
    if (rt_log_allows(&publish->topic->topics->size_log_limit, "broker"))
        rt_log_warn("broker", "a chunk is refused topic=%s why=%s", publish->topic->full, why);
    publish->refusal = (struct broker_refusal){BROKER_REASON_TOO_LARGE, why};
    return BROKER_PUBLISH_REJECT;
}

static bool is_chunk_given_up(const struct broker_topic *topic, uint64_t ordinal) {
    for (const struct broker_subscription *at = topic->subscriptions; at; at = at->hh.next) {
        if (at->cursor && !at->is_system && !at->is_mirror && broker_chunk_is_given_up(at, ordinal))
            return true;
    }
    return false;
}

// Opens the missing range for a chunk that comes late, is resent, or reaches a new owner. Leaves
// `*range` NULL if the message's first chunk is trimmed, may be hidden by the log start
// (cut_chunks.h), or was given up by a subscription.
static enum broker_publish_decision range_recover(struct broker_offsets *self,
                                                  struct broker_publish *publish, uint32_t key,
                                                  struct range **range) {
    struct broker_chunk_ranges *ranges = ranges_ensure(self);
    struct chunk_check_first first;
    if (!ranges->check) ranges->check = chunk_check_new(publish->topic);
    if (!chunk_check_find_first(ranges->check, publish, &first)) return BROKER_PUBLISH_WAIT;
    if (first.ordinal <= broker_ledger_list_first(broker_offsets_spans(self)))
        return BROKER_PUBLISH_CONTINUE;
    if (self->deleted_below && first.offset < self->deleted_below &&
        !is_chunk_awaited(self, key, first.ordinal, true))
        return BROKER_PUBLISH_CONTINUE;
    if (!first.has_end && is_chunk_given_up(publish->topic, first.ordinal))
        return BROKER_PUBLISH_CONTINUE;
    if (publish->topic->trimming && !broker_chunk_ranges_is_awaited(self, key, first.ordinal))
        return chunk_check_postpone(ranges->check);
    for (struct broker_subscription *at = publish->topic->subscriptions; at; at = at->hh.next)
        broker_chunking_restart_timeout(at, first.ordinal);
    *range = range_add(self, (struct range){.before = first.ordinal - 1,
                                            .last = last_ordinal_of(self),
                                            .first = first.ordinal,
                                            .key = key});
    return BROKER_PUBLISH_CONTINUE;
}

enum broker_publish_decision broker_chunk_ranges_check_publish(struct broker_offsets *self,
                                                               struct broker_publish *publish,
                                                               struct broker_tied_chunk pending) {
    const struct broker_tied_chunk chunk = broker_tied_chunk_of_publish(publish);
    struct broker_chunk read;
    struct managed_stats log;
    // Chunks of replicators and movers are never refused: they would retry for ever.
    if (!self->is_known || !chunk.key || chunk.is_copy) return BROKER_PUBLISH_CONTINUE;
    if (broker_chunk_read(publish->facts, &read) && read.message_bytes > CLIENT_BODY_MAX &&
        broker_topic_log_configs(publish->topic).compacts)
        return refuse(publish,
                      "A message of a compacted topic may have 256 MiB; publish smaller ones");
    if (chunk.is_first && self->ranges && self->ranges->check)
        chunk_check_forget_message(self->ranges->check, publish);
    if (chunk.is_first || pending.is_first) return BROKER_PUBLISH_CONTINUE;
    struct range *range = open_range_find(self, chunk.key, last_ordinal_of(self) + 1);
    if (!range && pending.key) return BROKER_PUBLISH_CONTINUE;
    if (!range && range_recover(self, publish, chunk.key, &range) == BROKER_PUBLISH_WAIT)
        return BROKER_PUBLISH_WAIT;
    if (!range)
        return refuse(publish,
                      "The earlier chunks of this message are no longer kept; publish it again");
    managed_ledger_stats(publish->topic->log, &log);
    if (range->first &&
        last_ordinal_of(self) + log.pending_adds + 1 - range->first >= BROKER_CHUNK_DISTANCE_MAX)
        return refuse(publish,
                      "The chunks of a message must lie within 100000 entries; publish it again");
    range->until_ms = now_ms_of(self) + timeout_of(range->has_copies);
    return BROKER_PUBLISH_CONTINUE;
}

void broker_chunk_ranges_record(struct broker_offsets *self, struct broker_tied_chunk chunk,
                                uint64_t ordinal) {
    if (!chunk.key) return;
    struct range *range = open_range_find(self, chunk.key, ordinal);
    if (!range) {
        const uint64_t before =
            chunk.is_first ? ordinal - 1 : message_start_guess(self, chunk.key, ordinal);
        range = range_add(self, (struct range){.before = before, .key = chunk.key});
    }
    if (chunk.is_first && range->first < ordinal) range->first = ordinal;
    if (range->last < ordinal) range->last = ordinal;
    range->has_copies |= chunk.is_copy;
    range->until_ms = chunk.is_last ? 0 : now_ms_of(self) + timeout_of(range->has_copies);
}

void broker_chunk_ranges_assume_open(struct broker_offsets *self, uint64_t before,
                                     bool has_copies) {
    (void)range_add(self, (struct range){.before = before,
                                         .last = last_ordinal_of(self),
                                         .until_ms = now_ms_of(self) + timeout_of(has_copies),
                                         .has_copies = has_copies});
}

// TRIMMING

static uint64_t unrecorded_trim_limit(const struct broker_offsets *self, uint64_t passed) {
    const struct broker_unnoted *unnoted = &self->unnoted;
    const uint64_t reach = chunk_search_lower_bound(self, passed),
                   uncounted = last_uncounted_ordinal(self);
    if (reach < uncounted && (passed < uncounted || now_ms_of(self) < self->began_ms + OPEN_MS))
        return 0;
    if (reach >= unnoted->last) return passed;
    if (now_ms_of(self) < unnoted->until_ms || passed < unnoted->from) return 0;
    const uint64_t safe = earliest_possible_chunk(unnoted->upto);
    return passed < unnoted->last && safe < passed ? safe : passed;
}

// Returns the end of the ledgers that were closed more than COPY_OPEN_MS before any entry after
// `passed` was stored; 0 if that is not known.
static uint64_t last_outwaited_ordinal(const struct broker_offsets *self, uint64_t passed) {
    const struct managed_ledger *log = self->feature.topic->log;
    const struct broker_ledger_list *spans = broker_offsets_spans(self);
    const struct broker_ledger_span *span = broker_ledger_list_find(spans, ledger_of(self, passed));
    if (!span || span->before <= broker_ledger_list_first(spans)) return 0;
    const int64_t previous = ledger_of(self, span->before);
    const struct proto_ml_ledger *row = managed_ledger_row(log, previous);
    const struct broker_page *page = row ? nullptr : managed_ledger_page(log, previous);
    const int64_t closed_ms = row ? row->closed_ms : page ? page->first_closed_ms : 0;
    uint64_t last = 0;
    if (closed_ms > COPY_OPEN_MS)  // a page that is not in memory counts as too young
        (void)managed_ledger_closed_before(log, (uint64_t)(closed_ms - COPY_OPEN_MS), &last);
    return last;
}

// Returns the ordinal after which the chunk range keeps entries for messages that end after
// `passed`. Joins and guesses hand its beginning on to ever newer messages, so that is no bound.
static uint64_t range_trim_limit(const struct broker_offsets *self, const struct range *range,
                                 uint64_t passed) {
    uint64_t cut = earliest_possible_chunk(passed);
    if (range->has_copies && range->before < cut) {
        const bool is_exact = range->first && !range->is_wide;
        const uint64_t unneeded =
            is_exact ? range->first - 1 : last_outwaited_ordinal(self, passed);
        if (unneeded < cut) cut = unneeded;
    }
    return range->before > cut ? range->before : cut;
}

static uint64_t recorded_trim_limit(const struct broker_offsets *self, uint64_t passed) {
    uint64_t limit = passed;
    for (size_t i = 0; i < range_count_of(self); i++) {
        const struct range *range = &self->ranges->items[i];
        if (range->last <= passed && range->until_ms <= now_ms_of(self)) continue;
        const uint64_t before = range_trim_limit(self, range, passed);
        if (before < limit) limit = before;
    }
    return limit;
}

uint64_t broker_chunk_ranges_limit(const struct broker_offsets *self, uint64_t passed) {
    uint64_t limit = unrecorded_trim_limit(self, passed);
    if (limit < broker_lookback_trim_limit(self, passed))
        limit = broker_lookback_trim_limit(self, passed);
    if (limit < earliest_possible_chunk(passed)) limit = earliest_possible_chunk(passed);
    const uint64_t noted = recorded_trim_limit(self, passed);
    return noted < limit ? noted : limit;
}

// The origins are the clusters that the topic replicates to, or that have replicated to it.
static bool origins_are_connected(struct broker_offsets *self) {
    const struct broker_topic *topic = self->feature.topic;
    unsigned connected = 0, targets = 0;
    for (const struct broker_producer *at = topic->admission.named; at; at = at->hh.next)
        connected += at->is_replicator;
    for (const struct broker_subscription *at = topic->cursors; at; at = at->hh.next)
        targets += broker_replication_cluster(at) != NULL;
    if (connected > self->ranges->origins) self->ranges->origins = connected;
    return connected && connected >= targets && connected == self->ranges->origins;
}

static void replicated_ranges_expire(struct broker_offsets *self) {
    struct broker_chunk_ranges *ranges = self->ranges;
    const int64_t now_ms = now_ms_of(self);
    if (!origins_are_connected(self))
        ranges->connected_ms = 0;
    else if (!ranges->connected_ms)
        ranges->connected_ms = now_ms;
    if (!ranges->connected_ms || now_ms < ranges->connected_ms + CONNECTED_MS) return;
    for (struct range *range = ranges->items; range < ranges->items + ranges->count; range++) {
        if (range->has_copies && range->until_ms - COPY_OPEN_MS + CONNECTED_MS <= now_ms)
            range->until_ms = 0;
    }
}

uint64_t broker_chunk_ranges_trim(struct broker_offsets *self, uint64_t consumed,
                                  uint64_t unretained) {
    if (!self->ranges) return broker_chunk_ranges_limit(self, consumed);
    replicated_ranges_expire(self);
    const uint64_t limit = broker_chunk_ranges_limit(self, consumed);
    const uint64_t start = broker_segments_last_below(&self->segments, self->deleted_below);
    const uint64_t passed = start > unretained ? start : unretained;
    const uint64_t tied = recorded_trim_limit(self, passed);
    return tied < passed && tied < limit ? tied : limit;
}

// READING UNNOTED ENTRIES

struct search {
    struct managed_scan scan;
    struct broker_offsets *offsets;
    uint64_t passed;
};

static void on_entry(struct managed_scan *scan, const struct managed_entry *entry) {
    struct broker_offsets *self = rt_container_of(scan, struct search, scan)->offsets;
    struct broker_entry_facts facts;
    if (self->feature.topic->state != BROKER_TOPIC_READY)
        return managed_scan_fail(scan, RT_ECLOSED);
    self->unnoted.upto = entry->ordinal;
    if (!broker_entry_facts(rt_slice_bytes(entry->payload), &facts))
        broker_chunk_ranges_record(self, broker_tied_chunk_of(&facts), entry->ordinal);
}

static void on_scanned(struct managed_scan *scan, rt_err err) {
    struct search *search = rt_container_of(scan, struct search, scan);
    struct broker_offsets *self = search->offsets;
    struct broker_unnoted *unnoted = &self->unnoted;
    struct broker_topic *topic = self->feature.topic;
    const bool is_ready = topic->state == BROKER_TOPIC_READY;
    const bool has_failed = err != RT_OK;
    if (!has_failed) unnoted->upto = scan->next - 1;
    if (is_ready && has_failed && !unnoted->has_failed)
        rt_log_warn("broker",
                    "a search for chunks failed, so old ledgers are kept topic=%s ledger=%" PRId64
                    " err=%s",
                    topic->full, ledger_of(self, scan->next), rt_err_name(err));
    unnoted->has_failed = has_failed;
    if (is_ready && has_failed)
        broker_lookback_start(self, chunk_search_lower_bound(self, search->passed), search->passed);
    if (unnoted->upto >= unnoted->last) {
        unnoted->last = unnoted->from;
        unnoted->is_unsaved = true;
    }
    unnoted->is_reading = false;
    if (is_ready && !has_failed) {
        broker_chunk_ranges_search(self, search->passed);
        if (!unnoted->is_reading) broker_topic_trim(topic);
    }
    rt_free(search);
    broker_topic_drop(topic);
}

void broker_chunk_ranges_search(struct broker_offsets *self, uint64_t passed) {
    struct broker_unnoted *unnoted = &self->unnoted;
    const uint64_t first = broker_ledger_list_first(broker_offsets_spans(self));
    if (unnoted->is_reading || passed >= unnoted->last || passed <= first ||
        (passed >= unnoted->from && passed <= earliest_possible_chunk(unnoted->upto)) ||
        now_ms_of(self) < unnoted->until_ms ||
        ledger_of(self, first + 1) == ledger_of(self, passed + 1))
        return;
    if (passed < unnoted->from || passed > unnoted->upto) unnoted->from = unnoted->upto = passed;
    static const struct managed_scan_calls calls = {.on_entry = on_entry, .on_done = on_scanned};
    struct search *search = RT_NEW(struct search);
    *search = (struct search){
        .offsets = self,
        .passed = passed};
    unnoted->is_reading = true;
    broker_topic_hold(self->feature.topic);
    managed_scan_once(&search->scan, self->feature.topic->log, unnoted->upto + 1,
                      unnoted->last - unnoted->upto, &calls);
}

// THE TOPIC'S RECORD

static void range_write(const struct broker_offsets *self, struct range range,
                        struct rt_buf *text) {
    const struct broker_ledger_list *spans = broker_offsets_spans(self);
    const struct proto_ml_position before = broker_position_of(spans, range.before);
    const struct proto_ml_position last = broker_position_of(spans, range.last);
    rt_buf_print(text, "%" PRId64 ":%" PRId64 ",%" PRId64 ":%" PRId64 ",%" PRId64 ";",
                 before.ledger, before.entry, last.ledger, last.entry,
                 range.has_copies ? -1 - range.until_ms : range.until_ms);
}

void broker_chunk_ranges_write(struct broker_offsets *self, struct rt_buf *text) {
    const struct broker_ledger_list *spans = broker_offsets_spans(self);
    if (self->unnoted.last > broker_ledger_list_first(spans)) {
        const struct proto_ml_position last = broker_position_of(spans, self->unnoted.last);
        rt_buf_print(text, "%" PRId64 ":%" PRId64 ",%" PRId64 ";", last.ledger, last.entry,
                     self->unnoted.until_ms);
    } else {
        rt_buf_append(text, RT_BYTES_LITERAL("-;"));
    }
    ranges_prune(self);
    for (size_t i = 0; i < range_count_of(self); i++)
        range_write(self, self->ranges->items[i], text);
}

static bool ordinal_parse(const struct broker_offsets *self, struct rt_bytes *text,
                          uint64_t *ordinal) {
    struct proto_ml_position position;
    if (!proto_decimal_read(proto_text_take(text, ':'), &position.ledger) ||
        !proto_decimal_read(proto_text_take(text, ','), &position.entry))
        return false;
    *ordinal = broker_ordinal_upto(broker_offsets_spans(self), position);
    return true;
}

static void unrecorded_parse(struct broker_offsets *self, struct rt_bytes item, int64_t latest_ms) {
    struct broker_unnoted *unnoted = &self->unnoted;
    if (rt_bytes_equal(item, RT_BYTES_LITERAL("-"))) return;
    if (!ordinal_parse(self, &item, &unnoted->last) ||
        !proto_decimal_read(item, &unnoted->until_ms))
        *unnoted = (struct broker_unnoted){
            .last = last_ordinal_of(self), .until_ms = latest_ms, .is_unsaved = true};
    if (unnoted->until_ms < 0 || unnoted->until_ms > latest_ms) unnoted->until_ms = latest_ms;
}

// Extends open chunk ranges, which the former owner may have continued. A damaged range covers the
// whole log.
void broker_chunk_ranges_read(struct broker_offsets *self, struct rt_bytes text) {
    const int64_t latest_ms = now_ms_of(self) + OPEN_MS;
    (void)proto_text_take(&text, ';');
    unrecorded_parse(self, proto_text_take(&text, ';'), latest_ms);
    while (text.size) {
        struct rt_bytes item = proto_text_take(&text, ';');
        struct range range = {0};
        if (!ordinal_parse(self, &item, &range.before) ||
            !ordinal_parse(self, &item, &range.last) || !proto_decimal_read(item, &range.until_ms))
            range = (struct range){.until_ms = latest_ms};
        range.has_copies = range.until_ms < 0;
        if (range.has_copies) range.until_ms = -(range.until_ms + 1);
        if (range.until_ms > now_ms_of(self) + timeout_of(range.has_copies))
            range.until_ms = now_ms_of(self) + timeout_of(range.has_copies);
        if (range.until_ms) range.last = last_ordinal_of(self);
        range.first = range.before + 1;
        range.is_wide = true;
        (void)range_add(self, range);
    }
}
