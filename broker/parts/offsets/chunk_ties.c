#include "broker/parts/offsets/chunk_ties.h"

#include <inttypes.h>

#include "broker/parts/offsets/chunk_lookback.h"
#include "broker/parts/offsets/state.h"
#include "broker/parts/queues/shared/mover.h"
#include "broker/storage/log/managed_stats.h"
#include "broker/topic/chunks.h"
#include "broker/topic/log_rules.h"
#include "client/batching.h"
#include "proto/decimal.h"
#include "runtime/log.h"

enum {
    TIES_MAX = 32,     // then two are joined
    OPEN_MS = 600000,  // a tie waits this long for the next chunk
    // The tie of a message that is younger has not expired, even if its producer's clock is ahead.
    YOUNG_MS = OPEN_MS / 2,
    READ_COUNT_MAX = 1000,
    READ_BYTES_MAX = 1 << 20
};

struct broker_chunk_ties {
    size_t count;
    struct tie {
        uint64_t before, last;  // ordinals
        uint64_t first;         // the latest first chunk of its message; 0: not known
        int64_t until_ms;       // it is open until then; 0: closed
        uint32_t key;           // 0: it stands for any message
    } items[TIES_MAX];
};

static int64_t now_of(const struct broker_offsets *self) {
    return (int64_t)broker_stats_now_ms(self->part.topic->topics);
}

static size_t count_of(const struct broker_offsets *self) {
    return self->ties ? self->ties->count : 0;
}

static int64_t ledger_of(const struct broker_offsets *self, uint64_t ordinal) {
    return broker_position_of(broker_offsets_spans(self), ordinal).ledger;
}

static uint64_t farthest_before(uint64_t ordinal) {
    return ordinal > BROKER_CHUNK_DISTANCE_MAX ? ordinal - BROKER_CHUNK_DISTANCE_MAX : 0;
}

static uint64_t last_of(const struct broker_offsets *self) {
    return broker_ledger_list_last(broker_offsets_spans(self));
}

// Returns the ordinal behind which the chunks lie of the messages that end behind `passed`.
static uint64_t reach_of(const struct broker_offsets *self, uint64_t passed) {
    const uint64_t first = broker_ledger_list_first(broker_offsets_spans(self));
    return first > farthest_before(passed) ? first : farthest_before(passed);
}

static uint64_t last_uncounted(const struct broker_offsets *self) {
    return broker_segments_begin(&self->segments).ordinal;
}

static void ties_prune(struct broker_offsets *self) {
    for (size_t i = count_of(self); i--;) {
        struct tie *tie = &self->ties->items[i];
        if (tie->until_ms > now_of(self)) continue;
        tie->until_ms = 0;
        if (ledger_of(self, tie->before + 1) >= ledger_of(self, tie->last))
            *tie = self->ties->items[--self->ties->count];
    }
}

static struct tie union_of(struct tie a, struct tie b) {
    return (struct tie){.before = a.before < b.before ? a.before : b.before,
                        .last = a.last > b.last ? a.last : b.last,
                        .until_ms = a.until_ms > b.until_ms ? a.until_ms : b.until_ms};
}

// Joins the two that make the shortest tie, closed ones if possible.
static void nearest_join(struct broker_chunk_ties *ties) {
    size_t kept = 0, dropped = 1;
    uint64_t least = UINT64_MAX;
    for (size_t i = 0; i < ties->count; i++) {
        for (size_t k = i + 1; k < ties->count; k++) {
            const struct tie both = union_of(ties->items[i], ties->items[k]);
            const uint64_t cost = both.last - both.before + (both.until_ms ? UINT64_MAX / 2 : 0);
            if (cost >= least) continue;
            least = cost;
            kept = i;
            dropped = k;
        }
    }
    ties->items[kept] = union_of(ties->items[kept], ties->items[dropped]);
    ties->items[dropped] = ties->items[--ties->count];
}

static struct tie *tie_add(struct broker_offsets *self, struct tie tie) {
    if (!self->ties) self->ties = RT_NEW(struct broker_chunk_ties);
    struct broker_chunk_ties *ties = self->ties;
    if (ties->count == TIES_MAX) ties_prune(self);
    if (ties->count == TIES_MAX) nearest_join(ties);
    ties->items[ties->count] = tie;
    return &ties->items[ties->count++];
}

// Returns the earliest open tie with this key that begins at or before the entry, or NULL.
static struct tie *open_find(struct broker_offsets *self, uint32_t key, uint64_t ordinal) {
    struct tie *found = NULL;
    for (size_t i = 0; i < count_of(self); i++) {
        struct tie *tie = &self->ties->items[i];
        if (tie->key != key || tie->until_ms <= now_of(self) || tie->before >= ordinal) continue;
        if (!found || tie->before < found->before) found = tie;
    }
    return found;
}

struct broker_tied_chunk broker_tied_chunk_of(const struct broker_entry_facts *facts) {
    struct broker_chunk chunk;
    if (!facts->is_chunk || !broker_chunk_read(facts, &chunk)) return (struct broker_tied_chunk){0};
    return (struct broker_tied_chunk){.key = (chunk.key.uuid_hashes[0] | 1) & 0x3fffffff,
                                      .is_first = !chunk.index,
                                      .is_last = chunk.index + 1 == chunk.key.count};
}

// For a chunk whose message has no open tie of its own. If it was sent again, or comes late, a
// closed one may be left.
static uint64_t beginning_guess(struct broker_offsets *self, uint32_t key, uint64_t ordinal) {
    const struct tie *found = NULL;
    for (size_t i = 0; i < count_of(self); i++) {
        const struct tie *tie = &self->ties->items[i];
        if (tie->key != key || tie->before >= ordinal) continue;
        if (!found || tie->before > found->before) found = tie;
    }
    const uint64_t reach = reach_of(self, ordinal - 1);
    if (!found && reach >= self->unnoted.last && reach >= last_uncounted(self))
        found = open_find(self, 0, ordinal);
    return found ? found->before : farthest_before(ordinal - 1);
}

static uint64_t announced_size(const struct broker_entry_facts *facts) {
    enum { TOTAL_CHUNK_MSG_SIZE = 28 };  // field of MessageMetadata
    struct rt_reader r = rt_reader_over(facts->parts.metadata);
    struct proto_pb_item item;
    while (proto_pb_next(&r, &item)) {
        if (item.number == TOTAL_CHUNK_MSG_SIZE && item.wire == PROTO_PB_VARINT) return item.value;
    }
    return 0;
}

static const char *objection_to(struct broker_offsets *self, const struct broker_publish *publish,
                                struct broker_tied_chunk pending) {
    const struct broker_tied_chunk chunk = broker_tied_chunk_of(publish->facts);
    struct managed_stats log;
    if (!chunk.key) return NULL;
    if (announced_size(publish->facts) > CLIENT_BODY_MAX &&
        broker_topic_log_configs(publish->topic).compacts)
        return "A message of a compacted topic may have 256 MiB; publish smaller ones";
    if (chunk.is_first || pending.is_first) return NULL;
    const struct tie *tie = open_find(self, chunk.key, last_of(self) + 1);
    if (!tie && !pending.key && publish->facts->producer_ms + YOUNG_MS < (uint64_t)now_of(self))
        return "The earlier chunks of this message are too old to be kept; publish it again";
    managed_ledger_stats(publish->topic->log, &log);
    if (tie && tie->first &&
        last_of(self) + log.pending_adds + 1 - tie->first >= BROKER_CHUNK_DISTANCE_MAX)
        return "The chunks of a message must lie within 100000 entries; publish it again";
    return NULL;
}

// Replicators and movers would repeat a refused chunk for ever.
bool broker_chunk_ties_refuse(struct broker_offsets *self, struct broker_publish *publish,
                              struct broker_tied_chunk pending) {
    if (!self->is_known || publish->facts->is_replicated ||
        rt_bytes_starts_with(publish->producer->name, RT_BYTES_LITERAL(QUEUE_MOVER_PREFIX)))
        return false;
    const char *why = objection_to(self, publish, pending);
    if (!why) return false;
    if (rt_log_allows(&publish->topic->topics->size_log_limit, "broker"))
        rt_log_warn("broker", "a chunk is refused topic=%s why=%s", publish->topic->full, why);
    // With this reason clients fail the message, and do not send the chunk again.
    publish->refusal = (struct broker_refusal){BROKER_REASON_TOO_LARGE, why};
    return true;
}

void broker_chunk_ties_note(struct broker_offsets *self, struct broker_tied_chunk chunk,
                            uint64_t ordinal) {
    if (!chunk.key) return;
    struct tie *tie = open_find(self, chunk.key, ordinal);
    if (!tie) {
        const uint64_t before =
            chunk.is_first ? ordinal - 1 : beginning_guess(self, chunk.key, ordinal);
        tie = tie_add(self, (struct tie){.before = before, .key = chunk.key});
    }
    if (chunk.is_first && tie->first < ordinal) tie->first = ordinal;
    if (tie->last < ordinal) tie->last = ordinal;
    tie->until_ms = chunk.is_last ? 0 : now_of(self) + OPEN_MS;
}

void broker_chunk_ties_assume(struct broker_offsets *self, uint64_t before) {
    (void)tie_add(
        self,
        (struct tie){.before = before, .last = last_of(self), .until_ms = now_of(self) + OPEN_MS});
}

static uint64_t unnoted_limit(const struct broker_offsets *self, uint64_t passed) {
    const struct broker_unnoted *unnoted = &self->unnoted;
    const uint64_t reach = reach_of(self, passed), uncounted = last_uncounted(self);
    if (reach < uncounted && (passed < uncounted || now_of(self) < self->began_ms + OPEN_MS))
        return 0;
    if (reach >= unnoted->last) return passed;
    if (now_of(self) < unnoted->until_ms || passed < unnoted->from) return 0;
    const uint64_t safe = farthest_before(unnoted->upto);
    return passed < unnoted->last && safe < passed ? safe : passed;
}

uint64_t broker_chunk_ties_limit(const struct broker_offsets *self, uint64_t passed) {
    uint64_t limit = unnoted_limit(self, passed);
    if (limit < broker_lookback_limit(self, passed)) limit = broker_lookback_limit(self, passed);
    for (size_t i = 0; i < count_of(self); i++) {
        const struct tie *tie = &self->ties->items[i];
        if (tie->before < limit && (tie->last > passed || tie->until_ms > now_of(self)))
            limit = tie->before;
    }
    return limit > farthest_before(passed) ? limit : farthest_before(passed);
}

// READING UNNOTED ENTRIES

struct search {
    struct managed_read read;
    struct broker_offsets *offsets;
    uint64_t passed;
};

static void on_read(struct managed_read *read, rt_err err) {
    struct search *search = rt_container_of(read, struct search, read);
    struct broker_offsets *self = search->offsets;
    struct broker_unnoted *unnoted = &self->unnoted;
    struct broker_topic *topic = self->part.topic;
    const bool is_ready = topic->state == BROKER_TOPIC_READY;
    for (unsigned i = 0; is_ready && !err && i < read->count; i++) {
        struct broker_entry_facts facts;
        unnoted->upto = read->entries[i].ordinal;
        if (!broker_entry_facts(rt_slice_bytes(read->entries[i].payload), &facts))
            broker_chunk_ties_note(self, broker_tied_chunk_of(&facts), unnoted->upto);
    }
    if (err == RT_ENOTFOUND && read->gone >= read->first) unnoted->upto = read->gone;
    const bool has_failed = unnoted->upto < read->first;
    if (is_ready && has_failed && !unnoted->has_failed)
        rt_log_warn("broker",
                    "a search for chunks failed, so old ledgers are kept topic=%s ledger=%" PRId64
                    " err=%s",
                    topic->full, ledger_of(self, read->first), rt_err_name(err));
    unnoted->has_failed = has_failed;
    if (is_ready && has_failed)
        broker_lookback_start(self, reach_of(self, search->passed), search->passed);
    if (unnoted->upto >= unnoted->last) {
        unnoted->last = unnoted->from;
        unnoted->is_unsaved = true;
    }
    unnoted->is_reading = false;
    if (is_ready && !has_failed) {
        broker_chunk_ties_search(self, search->passed);
        if (!unnoted->is_reading) broker_topic_trim(topic);
    }
    managed_read_fini(read);
    rt_free(search);
    broker_topic_drop(topic);
}

void broker_chunk_ties_search(struct broker_offsets *self, uint64_t passed) {
    struct broker_unnoted *unnoted = &self->unnoted;
    const uint64_t first = broker_ledger_list_first(broker_offsets_spans(self));
    if (unnoted->is_reading || passed >= unnoted->last || passed <= first ||
        (passed >= unnoted->from && passed <= farthest_before(unnoted->upto)) ||
        now_of(self) < unnoted->until_ms ||
        ledger_of(self, first + 1) == ledger_of(self, passed + 1))
        return;
    if (passed < unnoted->from || passed > unnoted->upto) unnoted->from = unnoted->upto = passed;
    const uint64_t left = unnoted->last - unnoted->upto;
    struct search *search = RT_NEW(struct search);
    *search = (struct search){
        .read = {.first = unnoted->upto + 1,
                 .count_max = left < READ_COUNT_MAX ? (unsigned)left : READ_COUNT_MAX,
                 .size_max = READ_BYTES_MAX},
        .offsets = self,
        .passed = passed};
    unnoted->is_reading = true;
    broker_topic_hold(self->part.topic);
    managed_ledger_read(self->part.topic->log, &search->read, on_read);
}

// THE TOPIC'S RECORD

static void tie_write(const struct broker_offsets *self, struct tie tie, struct rt_buf *text) {
    const struct broker_ledger_list *spans = broker_offsets_spans(self);
    const struct proto_ml_position before = broker_position_of(spans, tie.before);
    const struct proto_ml_position last = broker_position_of(spans, tie.last);
    rt_buf_print(text, "%" PRId64 ":%" PRId64 ",%" PRId64 ":%" PRId64 ",%" PRId64 ";",
                 before.ledger, before.entry, last.ledger, last.entry, tie.until_ms);
}

void broker_chunk_ties_write(struct broker_offsets *self, struct rt_buf *text) {
    const struct broker_ledger_list *spans = broker_offsets_spans(self);
    if (self->unnoted.last > broker_ledger_list_first(spans)) {
        const struct proto_ml_position last = broker_position_of(spans, self->unnoted.last);
        rt_buf_print(text, "%" PRId64 ":%" PRId64 ",%" PRId64 ";", last.ledger, last.entry,
                     self->unnoted.until_ms);
    } else {
        rt_buf_append(text, RT_BYTES_LITERAL("-;"));
    }
    ties_prune(self);
    for (size_t i = 0; i < count_of(self); i++) tie_write(self, self->ties->items[i], text);
}

static bool ordinal_take(const struct broker_offsets *self, struct rt_bytes *text,
                         uint64_t *ordinal) {
    struct proto_ml_position position;
    if (!proto_decimal_read(proto_text_take(text, ':'), &position.ledger) ||
        !proto_decimal_read(proto_text_take(text, ','), &position.entry))
        return false;
    *ordinal = broker_ordinal_upto(broker_offsets_spans(self), position);
    return true;
}

static void unnoted_read(struct broker_offsets *self, struct rt_bytes item, int64_t latest_ms) {
    struct broker_unnoted *unnoted = &self->unnoted;
    if (rt_bytes_equal(item, RT_BYTES_LITERAL("-"))) return;
    if (!ordinal_take(self, &item, &unnoted->last) || !proto_decimal_read(item, &unnoted->until_ms))
        *unnoted = (struct broker_unnoted){
            .last = last_of(self), .until_ms = latest_ms, .is_unsaved = true};
    if (unnoted->until_ms < 0 || unnoted->until_ms > latest_ms) unnoted->until_ms = latest_ms;
}

// The former owner may have continued an open tie. A damaged one stands for the whole log.
void broker_chunk_ties_read(struct broker_offsets *self, struct rt_bytes text) {
    const int64_t latest_ms = now_of(self) + OPEN_MS;
    (void)proto_text_take(&text, ';');
    unnoted_read(self, proto_text_take(&text, ';'), latest_ms);
    while (text.size) {
        struct rt_bytes item = proto_text_take(&text, ';');
        struct tie tie = {0};
        if (!ordinal_take(self, &item, &tie.before) || !ordinal_take(self, &item, &tie.last) ||
            !proto_decimal_read(item, &tie.until_ms))
            tie = (struct tie){.until_ms = latest_ms};
        if (tie.until_ms < 0 || tie.until_ms > latest_ms) tie.until_ms = latest_ms;
        if (tie.until_ms) tie.last = last_of(self);
        (void)tie_add(self, tie);
    }
}
