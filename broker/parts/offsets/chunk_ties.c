#include "broker/parts/offsets/chunk_ties.h"

#include <inttypes.h>

#include "broker/parts/offsets/chunk_lookback.h"
#include "broker/parts/offsets/state.h"
#include "broker/parts/queues/shared/mover.h"
#include "broker/parts/recovery/chunk_check.h"
#include "broker/parts/replication/replication.h"
#include "broker/storage/log/managed_stats.h"
#include "broker/topic/chunks.h"
#include "broker/topic/log_rules.h"
#include "client/batching.h"
#include "proto/decimal.h"
#include "runtime/log.h"

enum {
    TIES_MAX = 32,     // then two are joined
    OPEN_MS = 600000,  // a tie waits this long for the next chunk
    // The tie of a copy waits while its origin is connected, as long as a Shared subscription does
    // there. If the origin never returns, it waits as long as Kafka's default retention.
    CONNECTED_MS = 3600000,
    COPY_OPEN_MS = 7 * 24 * 3600000,
    READ_COUNT_MAX = 1000,
    READ_BYTES_MAX = 1 << 20
};

struct broker_chunk_ties {
    struct chunk_check *check;  // NULL: no chunk has come without a tie
    int64_t connected_ms;       // each trimming since then has found all origins connected; 0: none
    unsigned origins;           // the most replicators that were connected together
    size_t count;
    struct tie {
        uint64_t before, last;  // ordinals
        uint64_t first;         // the latest first chunk of its message; 0: not known
        int64_t until_ms;       // it is open until then; 0: closed
        uint32_t key;           // 0: it stands for any message
        bool has_copies;
        bool is_wide;  // it was loaded or joined, and may span messages that were given up
    } items[TIES_MAX];
};

static int64_t now_of(const struct broker_offsets *self) {
    return (int64_t)broker_stats_now_ms(self->part.topic->topics);
}

static int64_t patience_of(bool has_copies) {
    return has_copies ? COPY_OPEN_MS : OPEN_MS;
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
                        .until_ms = a.until_ms > b.until_ms ? a.until_ms : b.until_ms,
                        .has_copies = a.has_copies || b.has_copies,
                        .is_wide = true};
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

static struct broker_chunk_ties *ties_get(struct broker_offsets *self) {
    if (!self->ties) self->ties = RT_NEW(struct broker_chunk_ties);
    return self->ties;
}

void broker_chunk_ties_free(struct broker_offsets *self) {
    if (self->ties && self->ties->check) chunk_check_free(self->ties->check);
    rt_free(self->ties);
}

static struct tie *tie_add(struct broker_offsets *self, struct tie tie) {
    struct broker_chunk_ties *ties = ties_get(self);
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

// `without_break`: the message has not been given up at an earlier time either.
static bool is_awaited(const struct broker_offsets *self, uint32_t key, uint64_t ordinal,
                       bool without_break) {
    const int64_t now_ms = now_of(self);
    if (!self->is_known || managed_ledger_is_shadow(self->part.topic->log) ||
        (ordinal <= self->unnoted.last && now_ms < self->unnoted.until_ms) ||
        (broker_offsets_lack_start(self) && ordinal <= last_uncounted(self) &&
         now_ms < self->began_ms + OPEN_MS))
        return true;
    for (size_t i = 0; i < count_of(self); i++) {
        const struct tie *tie = &self->ties->items[i];
        if (without_break && tie->is_wide && tie->first != ordinal) continue;
        if (tie->until_ms > now_ms && tie->before < ordinal &&
            (tie->key ? tie->key == key : ordinal <= tie->last))
            return true;
    }
    return false;
}

bool broker_chunk_ties_await(const struct broker_offsets *self, uint32_t key, uint64_t ordinal) {
    return is_awaited(self, key, ordinal, false);
}

bool broker_chunk_ties_lack_copy(const struct broker_offsets *self) {
    if (!self->copy_end) return false;
    for (size_t i = 0; i < count_of(self); i++) {
        const struct tie *tie = &self->ties->items[i];
        if (tie->has_copies && tie->until_ms > now_of(self)) return true;
    }
    return self->segments.end.offset < self->copy_end;
}

// A message that has no tie lies within one ledger.
uint64_t broker_chunk_ties_end(const struct broker_offsets *self, uint64_t ordinal) {
    const struct broker_ledger_span *span =
        broker_ledger_list_find(broker_offsets_spans(self), ledger_of(self, ordinal));
    uint64_t end = span ? span->before + span->entries : ordinal;
    if (ordinal <= self->unnoted.last || ordinal <= last_uncounted(self))
        end += BROKER_CHUNK_DISTANCE_MAX;
    for (size_t i = 0; i < count_of(self); i++) {
        const struct tie *tie = &self->ties->items[i];
        if (tie->before < ordinal && tie->last > end) end = tie->last;
    }
    return end < last_of(self) ? end : last_of(self);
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
    if (found) return found->before;
    found = open_find(self, 0, ordinal);
    const bool is_noted = reach >= self->unnoted.last && reach >= last_uncounted(self);
    const uint64_t farthest = farthest_before(ordinal - 1);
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

static bool is_given_up(const struct broker_topic *topic, uint64_t ordinal) {
    for (const struct broker_subscription *at = topic->subscriptions; at; at = at->hh.next) {
        if (at->cursor && !at->is_system && !at->is_mirror && broker_chunk_is_given_up(at, ordinal))
            return true;
    }
    return false;
}

// Gives a chunk the open tie that it lacks, since it comes late, again, or to a new owner. Leaves
// `*tie` NULL if its first chunk is trimmed, may be hidden by the log start (cut_chunks.h), or was
// given up by a subscription.
static enum broker_publish_decision tie_recover(struct broker_offsets *self,
                                                struct broker_publish *publish, uint32_t key,
                                                struct tie **tie) {
    struct broker_chunk_ties *ties = ties_get(self);
    struct chunk_check_first first;
    if (!ties->check) ties->check = chunk_check_new(publish->topic);
    if (!chunk_check_find_first(ties->check, publish, &first)) return BROKER_PUBLISH_WAIT;
    if (first.ordinal <= broker_ledger_list_first(broker_offsets_spans(self)))
        return BROKER_PUBLISH_CONTINUE;
    if (self->deleted_below && first.offset < self->deleted_below &&
        !is_awaited(self, key, first.ordinal, true))
        return BROKER_PUBLISH_CONTINUE;
    if (!first.has_end && is_given_up(publish->topic, first.ordinal))
        return BROKER_PUBLISH_CONTINUE;
    if (publish->topic->trimming && !broker_chunk_ties_await(self, key, first.ordinal))
        return chunk_check_postpone(ties->check);
    for (struct broker_subscription *at = publish->topic->subscriptions; at; at = at->hh.next)
        broker_chunking_prolong(at, first.ordinal);
    *tie = tie_add(self, (struct tie){.before = first.ordinal - 1,
                                      .last = last_of(self),
                                      .first = first.ordinal,
                                      .key = key});
    return BROKER_PUBLISH_CONTINUE;
}

enum broker_publish_decision broker_chunk_ties_publish(struct broker_offsets *self,
                                                       struct broker_publish *publish,
                                                       struct broker_tied_chunk pending) {
    const struct broker_tied_chunk chunk = broker_tied_chunk_of_publish(publish);
    struct broker_chunk read;
    struct managed_stats log;
    // Replicators and movers would repeat a refused chunk for ever.
    if (!self->is_known || !chunk.key || chunk.is_copy) return BROKER_PUBLISH_CONTINUE;
    if (broker_chunk_read(publish->facts, &read) && read.message_bytes > CLIENT_BODY_MAX &&
        broker_topic_log_configs(publish->topic).compacts)
        return refuse(publish,
                      "A message of a compacted topic may have 256 MiB; publish smaller ones");
    if (chunk.is_first && self->ties && self->ties->check)
        chunk_check_begin_anew(self->ties->check, publish);
    if (chunk.is_first || pending.is_first) return BROKER_PUBLISH_CONTINUE;
    struct tie *tie = open_find(self, chunk.key, last_of(self) + 1);
    if (!tie && pending.key) return BROKER_PUBLISH_CONTINUE;
    if (!tie && tie_recover(self, publish, chunk.key, &tie) == BROKER_PUBLISH_WAIT)
        return BROKER_PUBLISH_WAIT;
    if (!tie)
        return refuse(publish,
                      "The earlier chunks of this message are no longer kept; publish it again");
    managed_ledger_stats(publish->topic->log, &log);
    if (tie->first &&
        last_of(self) + log.pending_adds + 1 - tie->first >= BROKER_CHUNK_DISTANCE_MAX)
        return refuse(publish,
                      "The chunks of a message must lie within 100000 entries; publish it again");
    tie->until_ms = now_of(self) + patience_of(tie->has_copies);
    return BROKER_PUBLISH_CONTINUE;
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
    tie->has_copies |= chunk.is_copy;
    tie->until_ms = chunk.is_last ? 0 : now_of(self) + patience_of(tie->has_copies);
}

void broker_chunk_ties_assume(struct broker_offsets *self, uint64_t before, bool has_copies) {
    (void)tie_add(self, (struct tie){.before = before,
                                     .last = last_of(self),
                                     .until_ms = now_of(self) + patience_of(has_copies),
                                     .has_copies = has_copies});
}

// TRIMMING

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

static uint64_t noted_limit(const struct broker_offsets *self, uint64_t passed) {
    uint64_t limit = passed;
    for (size_t i = 0; i < count_of(self); i++) {
        const struct tie *tie = &self->ties->items[i];
        const bool is_cut = !tie->has_copies && tie->before < farthest_before(passed);
        const uint64_t before = is_cut ? farthest_before(passed) : tie->before;
        if (before < limit && (tie->last > passed || tie->until_ms > now_of(self))) limit = before;
    }
    return limit;
}

uint64_t broker_chunk_ties_limit(const struct broker_offsets *self, uint64_t passed) {
    uint64_t limit = unnoted_limit(self, passed);
    if (limit < broker_lookback_limit(self, passed)) limit = broker_lookback_limit(self, passed);
    if (limit < farthest_before(passed)) limit = farthest_before(passed);
    const uint64_t noted = noted_limit(self, passed);
    return noted < limit ? noted : limit;
}

// The origins are the clusters that the topic replicates to, or that have replicated to it.
static bool origins_are_connected(struct broker_offsets *self) {
    const struct broker_topic *topic = self->part.topic;
    unsigned connected = 0, targets = 0;
    for (const struct broker_producer *at = topic->admission.named; at; at = at->hh.next)
        connected += at->is_replicator;
    for (const struct broker_subscription *at = topic->cursors; at; at = at->hh.next)
        targets += broker_replication_cluster(at) != NULL;
    if (connected > self->ties->origins) self->ties->origins = connected;
    return connected && connected >= targets && connected == self->ties->origins;
}

static void copies_give_up(struct broker_offsets *self) {
    struct broker_chunk_ties *ties = self->ties;
    const int64_t now_ms = now_of(self);
    if (!origins_are_connected(self))
        ties->connected_ms = 0;
    else if (!ties->connected_ms)
        ties->connected_ms = now_ms;
    if (!ties->connected_ms || now_ms < ties->connected_ms + CONNECTED_MS) return;
    for (struct tie *tie = ties->items; tie < ties->items + ties->count; tie++) {
        if (tie->has_copies && tie->until_ms - COPY_OPEN_MS + CONNECTED_MS <= now_ms)
            tie->until_ms = 0;
    }
}

uint64_t broker_chunk_ties_trim(struct broker_offsets *self, uint64_t consumed,
                                uint64_t unretained) {
    if (!self->ties) return broker_chunk_ties_limit(self, consumed);
    copies_give_up(self);
    const uint64_t limit = broker_chunk_ties_limit(self, consumed);
    const uint64_t start = broker_segments_last_below(&self->segments, self->deleted_below);
    const uint64_t passed = start > unretained ? start : unretained;
    const uint64_t tied = noted_limit(self, passed);
    return tied < passed && tied < limit ? tied : limit;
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
                 before.ledger, before.entry, last.ledger, last.entry,
                 tie.has_copies ? -1 - tie.until_ms : tie.until_ms);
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
        tie.has_copies = tie.until_ms < 0;
        if (tie.has_copies) tie.until_ms = -(tie.until_ms + 1);
        if (tie.until_ms > now_of(self) + patience_of(tie.has_copies))
            tie.until_ms = now_of(self) + patience_of(tie.has_copies);
        if (tie.until_ms) tie.last = last_of(self);
        tie.first = tie.before + 1;
        tie.is_wide = true;
        (void)tie_add(self, tie);
    }
}
