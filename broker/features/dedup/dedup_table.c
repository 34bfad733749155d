#include "broker/names/internal_clients.h"
#include "broker/features/dedup/dedup_table.h"
#include "broker/features/replication/positions/lacks.h"
#include "proto/decimal.h"
#include "runtime/text/suffix.h"

#include <assert.h>
#include <inttypes.h>
#include <stdio.h>
#include <string.h>

// Limit for the size of all producer names. Names and sequence ids must fit into one entry of the
// cursor's ledger.
enum { NAME_BYTES_MAX = 2 << 20 };
// Replicators' names are exempt from expiry only up to this count. More cannot all be clusters, and
// any client can choose such a name.
enum { REPLICATORS_MAX = 1000 };

// SENDERS

static void sender_free(struct broker_dedup_table *sequences,
                        struct broker_dedup_producer *sender) {
    assert(!sender->users && !sender->pending);
    HASH_DEL(sequences->senders, sender);
    sequences->name_bytes -= sender->name_size;
    rt_free(sender->source);
    rt_free(sender);
}

void broker_dedup_table_clear(struct broker_dedup_table *sequences) {
    struct broker_dedup_producer *sender, *next;
    HASH_ITER (hh, sequences->senders, sender, next) {
        sender->sent = sender->stored = -1;
        sender->sent_ledger = sender->stored_ledger = 0;
        sender->split_stored = 0;
        if (sender->source) *sender->source = (struct broker_dedup_source){0};
        if (!sender->users && !sender->pending) sender_free(sequences, sender);
    }
}

void broker_dedup_table_keep_always_on(struct broker_dedup_table *sequences) {
    struct broker_dedup_producer *sender, *next;
    HASH_ITER (hh, sequences->senders, sender, next) {
        if (broker_dedup_is_always_on(RT_BYTES(sender->name, sender->name_size))) continue;
        sender->sent = sender->stored = -1;
        sender->split_stored = 0;
        if (!sender->users && !sender->pending) sender_free(sequences, sender);
    }
}

void broker_dedup_table_fini(struct broker_dedup_table *sequences) {
    broker_dedup_table_clear(sequences);
    assert(!sequences->senders);
}

struct broker_dedup_producer *broker_dedup_producer_find(const struct broker_dedup_table *sequences,
                                                         struct rt_bytes name) {
    struct broker_dedup_producer *sender = NULL;
    HASH_FIND(hh, sequences->senders, name.data, name.size, sender);
    return sender;
}

struct broker_dedup_producer *broker_dedup_producer_hold(struct broker_dedup_table *sequences,
                                                         struct rt_bytes name) {
    struct broker_dedup_producer *sender = broker_dedup_producer_find(sequences, name);
    if (!sender) {
        sender = rt_alloc_zero(1, sizeof(*sender) + name.size);
        sender->sent = sender->stored = -1;
        sender->name_size = name.size;
        if (name.size) memcpy(sender->name, name.data, name.size);
        HASH_ADD_KEYPTR(hh, sequences->senders, sender->name, name.size, sender);
        sequences->name_bytes += name.size;
    }
    sender->users++;
    return sender;
}

void broker_dedup_producer_drop(struct broker_dedup_table *sequences,
                                struct broker_dedup_producer *sender, uint64_t now_ms) {
    assert(sender->users);
    sender->used_ms = now_ms;
    if (--sender->users) return;
    HASH_DEL(sequences->senders, sender);  // to the end: the most recently used one
    HASH_ADD_KEYPTR(hh, sequences->senders, sender->name, sender->name_size, sender);
}

// SENDING

static bool is_sequence_above(int64_t ledger, int64_t id, int64_t other_ledger, int64_t other_id) {
    return ledger != other_ledger ? ledger > other_ledger : id > other_id;
}

static bool is_above_highest_sent(const struct broker_sequence_ids *ids,
                                  const struct broker_dedup_producer *sender) {
    return is_sequence_above(ids->ledger, ids->last, sender->sent_ledger, sender->sent);
}

static void highest_sent_set(struct broker_dedup_producer *sender, int64_t ledger, int64_t id) {
    sender->sent_ledger = ledger;
    sender->sent = id;
}

static struct broker_dedup_source *source_of(struct broker_dedup_producer *sender) {
    if (!sender->source) sender->source = RT_NEW(struct broker_dedup_source);
    return sender->source;
}

static void highest_sent_reset_to_stored(struct broker_dedup_producer *sender) {
    highest_sent_set(sender, sender->stored_ledger, sender->stored);
    if (sender->source) sender->source->sent = sender->source->stored;
}

static bool is_newer(const struct broker_source_dates *dates,
                     const struct broker_source_dates *latest) {
    return dates->ledger_ms > latest->ledger_ms || dates->publish_ms > latest->publish_ms;
}

static void latest_dates_update(struct broker_source_dates *latest,
                                const struct broker_source_dates *dates) {
    if (dates->ledger_ms > latest->ledger_ms) latest->ledger_ms = dates->ledger_ms;
    if (dates->publish_ms > latest->publish_ms) latest->publish_ms = dates->publish_ms;
}

// Ignores publish times, because those of the entries in a gap were never seen.
static bool is_in_gap(const struct broker_dedup_source *source,
                      const struct broker_sequence_ids *ids) {
    return ids->dates.ledger_ms <= source->stored.ledger_ms &&
           broker_source_gaps_have(&source->gaps,
                                   (struct proto_ml_position){ids->ledger, ids->last});
}

// Only the position and the dates decide if the description may just omit the last stored ledger,
// or if that ledger is unknown, as in a snapshot of an earlier release.
void broker_dedup_producer_connect(struct broker_dedup_producer *sender, struct rt_bytes log) {
    struct broker_dedup_source *source = sender->source;
    if (!source) return;
    const struct proto_ml_position stored = {sender->stored_ledger, sender->stored};
    source->is_continuous = source->has_new_log = false;
    const struct broker_source_ledger *last =
        broker_source_ledgers_find(&source->ledgers, stored.ledger);
    source->is_matched = last && !replication_log_may_omit(log, stored.ledger, last->date_ms) &&
                         broker_source_ledgers_match(&source->ledgers, log, &source->matched) &&
                         broker_source_is_before(source->matched, stored);
}

static bool is_behind_match(const struct broker_dedup_source *source,
                            const struct broker_sequence_ids *ids) {
    return source->is_matched &&
           is_sequence_above(ids->ledger, ids->last, source->matched.ledger, source->matched.entry);
}

static void gone_gaps_clear(struct broker_dedup_source *source,
                            const struct broker_source_history *history) {
    const struct proto_ml_position start = {INT64_MIN, INT64_MIN};
    if (history->is_known) broker_source_gaps_clear(&source->gaps, start, history->gone);
}

// Notes the message that the replicator has reached. Returns whether it is the first one of its
// connection.
static bool resume_point_update(struct broker_dedup_source *source,
                                const struct broker_sequence_ids *ids) {
    if (source->is_continuous && !ids->history.is_known) return false;
    source->is_continuous = true;
    source->tells_history = ids->history.is_known;
    source->resumed = (struct proto_ml_position){ids->ledger, ids->last};
    return true;
}

// Records the gaps between the last stored entry and a connection's first entry.
static bool source_gaps_record(struct broker_dedup_source *source, struct broker_source_gap passed,
                               const struct broker_source_history *history) {
    if (!history->is_known) return broker_source_gaps_add(&source->gaps, passed);
    bool has_lost = false;
    if (broker_source_is_before(passed.after, history->confirmed)) {
        struct broker_source_gap lost = {passed.after, passed.before, BROKER_GAP_LOST};
        if (broker_source_is_before(history->confirmed, passed.before))
            lost.before =
                (struct proto_ml_position){history->confirmed.ledger, history->confirmed.entry + 1};
        has_lost = broker_source_gaps_add(&source->gaps, lost);
        passed.after = history->confirmed;
    }
    passed.kind = BROKER_GAP_UNSENT;
    bool has_unsent = broker_source_gaps_add(&source->gaps, passed);
    gone_gaps_clear(source, history);
    return has_lost || has_unsent;
}

bool broker_dedup_producer_lacks_messages(const struct broker_dedup_producer *sender) {
    const struct broker_dedup_source *source = sender->source;
    const struct proto_ml_position stored = {sender->stored_ledger, sender->stored};
    if (!source) return false;
    const struct broker_source_history *history = &source->history;
    return broker_source_gaps_have_lost(&source->gaps) ||
           (history->is_known && broker_source_is_before(stored, history->confirmed) &&
            broker_source_is_before(history->gone, history->confirmed));
}

// Returns whether the replicated entry becomes the latest stored one of its source.
static bool replicated_entry_record_stored(struct broker_dedup_producer *sender,
                                           const struct broker_sequence_ids *ids) {
    struct broker_dedup_source *source = source_of(sender);
    const struct broker_source_gap passed = {
        {sender->stored_ledger, sender->stored}, {ids->ledger, ids->last}, BROKER_GAP_UNKNOWN};
    bool may_follow_gap = resume_point_update(source, ids);
    gone_gaps_clear(source, &ids->history);
    const bool fills_gap = is_in_gap(source, ids);
    const struct broker_source_ledger ledger = {passed.before, ids->dates.ledger_ms};
    // After a snapshot without ledgers, an entry in a gap would pass for the highest of its ledger.
    if (!fills_gap || source->ledgers.count)
        broker_source_ledgers_record(&source->ledgers, ledger, sender->stored_ledger);
    if (fills_gap) {
        broker_source_gaps_fill(&source->gaps, passed.before, may_follow_gap);
        return false;
    }
    if (!is_sequence_above(ids->ledger, ids->last, sender->stored_ledger, sender->stored)) {
        if (!is_newer(&ids->dates, &source->stored)) return false;
        source->gaps.count = 0;
        source->has_new_log = true;
        source->history.is_known = false;
    } else if (may_follow_gap && source_gaps_record(source, passed, &ids->history)) {
        source->has_new_gap = sender->stored >= 0;  // a replay finds the very first one again
    }
    latest_dates_update(&source->stored, &ids->dates);
    return true;
}

// Returns false if the entry does not advance `stored`.
static bool highest_stored_raise(struct broker_dedup_producer *sender,
                                 const struct broker_sequence_ids *ids) {
    if (ids->is_replicated
            ? !replicated_entry_record_stored(sender, ids)
            : !is_sequence_above(ids->ledger, ids->last, sender->stored_ledger, sender->stored))
        return false;
    sender->stored_ledger = ids->ledger;
    sender->stored = ids->last;
    return true;
}

static void source_history_record(struct broker_dedup_source *source,
                                  const struct broker_sequence_ids *ids) {
    if (!ids->history.is_known) return;
    source->history = ids->history;
    if (ids->is_counted) source->resuming = ids->history;
    gone_gaps_clear(source, &ids->history);
}

// Clears the gaps that the replicator has passed without sending a message: they are empty.
static void duplicate_record(struct broker_dedup_producer *sender,
                             const struct broker_sequence_ids *ids) {
    struct broker_dedup_source *source = sender->source;
    (void)resume_point_update(source, ids);
    if (sender->pending) return;  // these may fill a gap, and may fail
    broker_source_gaps_clear(&source->gaps, source->resumed,
                             (struct proto_ml_position){ids->ledger, ids->last});
}

// A stand-in is published long after the message it replaces, so its publish time is ignored.
static bool is_new(const struct broker_dedup_producer *sender,
                   const struct broker_sequence_ids *ids) {
    const struct broker_dedup_source *source = ids->is_replicated ? sender->source : NULL;
    const struct broker_source_dates dates = {ids->dates.ledger_ms,
                                              ids->is_stand_in ? 0 : ids->dates.publish_ms};
    return is_above_highest_sent(ids, sender) ||
           (source && (is_in_gap(source, ids) || is_behind_match(source, ids) ||
                       is_newer(&dates, &source->sent)));
}

bool broker_dedup_producer_admit(struct broker_dedup_producer *sender,
                                 const struct broker_sequence_ids *sequence_ids) {
    const struct broker_sequence_ids *ids = sequence_ids;
    struct broker_dedup_source *source = ids->is_replicated ? source_of(sender) : NULL;
    if (source) source_history_record(source, ids);
    bool fills_gap = source && is_in_gap(source, ids);
    if (ids->is_counted && !is_new(sender, ids)) {
        if (source) duplicate_record(sender, ids);
        return false;
    }
    sender->former = sender->sent;
    sender->former_ledger = sender->sent_ledger;
    if (sender->source) sender->source->former = sender->source->sent;
    if (ids->is_counted && !ids->is_partial && !fills_gap) {
        highest_sent_set(sender, ids->ledger, ids->last);
        if (source) latest_dates_update(&source->sent, &ids->dates);
    }
    sender->pending++;
    return true;
}

bool broker_dedup_producer_admit_split(struct broker_dedup_producer *sender,
                                       const struct broker_sequence_ids *sequence_ids,
                                       const struct broker_sequence_ids *whole) {
    struct broker_sequence_ids ids = *sequence_ids;
    if (whole->is_replicated) source_history_record(source_of(sender), whole);
    if (!is_new(sender, whole)) return false;
    if (ids.piece.batch == sender->split_batch && ids.piece.index < sender->split_stored)
        return false;
    ids.is_counted &= is_above_highest_sent(&ids, sender);
    return broker_dedup_producer_admit(sender, &ids);
}

static void split_batch_progress_record(struct broker_dedup_producer *sender,
                                        const struct broker_piece_mark *piece) {
    if (piece->tie == BROKER_PIECE_FREE) return;
    sender->split_batch = piece->batch;
    sender->split_stored = piece->index + 1 < piece->count ? piece->index + 1 : 0;
}

void broker_dedup_producer_undo_admit(struct broker_dedup_producer *sender) {
    assert(sender->pending);
    sender->pending--;
    highest_sent_set(sender, sender->former_ledger, sender->former);
    if (sender->source) sender->source->sent = sender->source->former;
}

void broker_dedup_producer_complete(struct broker_dedup_producer *sender,
                                    const struct broker_sequence_ids *sequence_ids,
                                    bool is_stored) {
    assert(sender->pending);
    sender->pending--;
    sender->has_failed |= !is_stored;
    bool counts = sequence_ids->is_counted && !sequence_ids->is_partial && !sender->has_failed;
    if (counts) (void)highest_stored_raise(sender, sequence_ids);
    if (!sender->has_failed) split_batch_progress_record(sender, &sequence_ids->piece);
    if (sender->pending || !sender->has_failed) return;
    highest_sent_reset_to_stored(sender);
    sender->has_failed = false;
}

void broker_dedup_producer_restore(struct broker_dedup_producer *sender,
                                   const struct broker_sequence_ids *sequence_ids) {
    split_batch_progress_record(sender, &sequence_ids->piece);
    if (!sequence_ids->is_counted || sequence_ids->is_partial) return;
    if (!highest_stored_raise(sender, sequence_ids)) return;
    if (!sender->pending ||
        is_sequence_above(sender->stored_ledger, sender->stored, sender->sent_ledger, sender->sent))
        highest_sent_reset_to_stored(sender);
}

void broker_dedup_table_restore(struct broker_dedup_table *sequences,
                                const struct broker_sequence_ids *sequence_ids, uint64_t now_ms) {
    bool counts = sequence_ids->is_counted && !sequence_ids->is_partial;
    if (!counts && sequence_ids->piece.tie == BROKER_PIECE_FREE) return;
    struct broker_dedup_producer *sender =
        broker_dedup_producer_hold(sequences, sequence_ids->producer);
    broker_dedup_producer_restore(sender, sequence_ids);
    broker_dedup_producer_drop(sequences, sender, now_ms);
    if (sequences->name_bytes > NAME_BYTES_MAX) broker_dedup_table_limit(sequences, SIZE_MAX, 0);
}

// LIMITS AND STORAGE

static size_t count_replicators(const struct broker_dedup_table *sequences) {
    const struct broker_dedup_producer *sender = sequences->senders;
    size_t count = 0;
    for (; sender; sender = sender->hh.next)
        count += broker_dedup_is_replicator(RT_BYTES(sender->name, sender->name_size));
    return count;
}

void broker_dedup_table_limit(struct broker_dedup_table *sequences, size_t count_max,
                              uint64_t since_ms) {
    struct broker_dedup_producer *sender, *next;
    bool keeps_replicators = count_replicators(sequences) <= REPLICATORS_MAX;
    HASH_ITER (hh, sequences->senders, sender, next) {
        bool is_over =
            HASH_COUNT(sequences->senders) > count_max || sequences->name_bytes > NAME_BYTES_MAX;
        // Replicators are kept: a cluster may be away for long, and then resends what it has no
        // receipt for.
        const struct rt_bytes name = RT_BYTES(sender->name, sender->name_size);
        bool is_kept =
            broker_label_is_own(name) || (keeps_replicators && broker_dedup_is_replicator(name));
        bool is_used = sender->users || sender->pending || is_kept;
        if (!is_used && (is_over || sender->used_ms < since_ms)) sender_free(sequences, sender);
    }
}

// Names of the two numbers of a replicator, as in Pulsar.
static const char ledger_suffix[] = "_LID", entry_suffix[] = "_EID";

bool broker_dedup_is_replicator(struct rt_bytes name) {
    return rt_bytes_starts_with(name, RT_BYTES_LITERAL("pulsar.repl"));
}

// Movers' names still expire, since a mover takes new names from time to time.
bool broker_dedup_is_always_on(struct rt_bytes name) {
    return broker_dedup_is_replicator(name) || broker_label_is_own(name) ||
           rt_bytes_starts_with(name, RT_BYTES_LITERAL("geminga.mover."));
}

static struct rt_bytes name_with(struct rt_arena *arena, struct rt_bytes name, const char *suffix) {
    return rt_bytes_of(
        rt_arena_print(arena, "%.*s%s", (int)name.size, (const char *)name.data, suffix));
}

// Geminga's own numeric properties for a replicator are NAME_G0, NAME_G1 and so on: the two dates,
// then four for each gap, then one with the kinds of all gaps. Earlier releases drop them, and
// Apache's brokers take them for names of producers.
enum { DATE_NUMBERS = 2, GAP_NUMBERS = 4, KIND_BITS = 2 };
enum { TELLS_HISTORY = 1 << 30 };  // a flag beside the kinds
enum { SOURCE_NUMBERS_MAX = DATE_NUMBERS + GAP_NUMBERS * BROKER_SOURCE_GAPS_MAX + 1 };

static struct rt_bytes own_property_name(struct rt_arena *arena, struct rt_bytes name,
                                         size_t index) {
    char suffix[24];
    snprintf(suffix, sizeof(suffix), "_G%zu", index);
    return name_with(arena, name, suffix);
}

// Each of the source's ledgers is the number NAME_L<id>_<date>, with its highest stored entry.
static const char source_ledger_infix[] = "_L";

static struct proto_ml_number source_ledger_save(const struct broker_source_ledger *ledger,
                                                 struct rt_bytes name, struct rt_arena *arena) {
    char suffix[48];
    snprintf(suffix, sizeof(suffix), "%s%" PRId64 "_%" PRIu64, source_ledger_infix,
             ledger->last.ledger, ledger->date_ms);
    return (struct proto_ml_number){name_with(arena, name, suffix), ledger->last.entry};
}

// Ignores any other number.
static void source_ledger_load(struct broker_dedup_producer *sender,
                               struct proto_ml_number number) {
    if (!rt_bytes_starts_with(number.name, RT_BYTES(sender->name, sender->name_size))) return;
    struct rt_bytes rest = rt_bytes_skip(number.name, sender->name_size);
    if (!rt_bytes_starts_with(rest, rt_bytes_of(source_ledger_infix))) return;
    rest = rt_bytes_skip(rest, strlen(source_ledger_infix));
    const uint8_t *end = rest.size ? memchr(rest.data, '_', rest.size) : NULL;
    if (!end) return;
    const size_t size = (size_t)(end - rest.data);
    int64_t id, date_ms;
    if (!proto_decimal_read(RT_BYTES(rest.data, size), &id) ||
        !proto_decimal_read(rt_bytes_skip(rest, size + 1), &date_ms))
        return;
    const struct broker_source_ledger ledger = {{id, number.value}, (uint64_t)date_ms};
    broker_source_ledgers_record(&sender->source->ledgers, ledger, sender->stored_ledger);
}

// Returns how many numbers were written.
static size_t source_state_save(const struct broker_dedup_producer *sender, struct rt_arena *arena,
                                struct proto_ml_number *numbers) {
    const struct broker_dedup_source *source = sender->source;
    size_t count = 0;
    int64_t kinds = 0;
    if (!source || source->is_undated) return 0;
    numbers[count++].value = (int64_t)source->stored.ledger_ms;
    numbers[count++].value = (int64_t)source->stored.publish_ms;
    for (unsigned i = 0; i < source->gaps.count; i++) {
        const struct broker_source_gap *gap = &source->gaps.items[i];
        numbers[count++].value = gap->after.ledger;
        numbers[count++].value = gap->after.entry;
        numbers[count++].value = gap->before.ledger;
        numbers[count++].value = gap->before.entry;
        kinds |= (int64_t)gap->kind << (i * KIND_BITS);
    }
    if (source->tells_history) kinds |= TELLS_HISTORY;
    if (kinds) numbers[count++].value = kinds;
    const struct rt_bytes name = RT_BYTES(sender->name, sender->name_size);
    for (size_t i = 0; i < count; i++) numbers[i].name = own_property_name(arena, name, i);
    for (unsigned i = 0; i < source->ledgers.count; i++)
        numbers[count++] = source_ledger_save(&source->ledgers.items[i], name, arena);
    return count;
}

// An unfinished split batch is the number NAME_SPLIT: the sign bit, the checksum of the batch, and
// the count of its stored pieces. No sequence id is that low, so other brokers ignore it.
static const char split_suffix[] = "_SPLIT";
enum { SPLIT_COUNT_BITS = 16 };
static_assert(BROKER_PIECES_MAX <= 1 << SPLIT_COUNT_BITS, "all pieces but the last can be counted");

static struct proto_ml_number split_save(const struct broker_dedup_producer *sender,
                                         struct rt_arena *arena) {
    int64_t bits = (int64_t)sender->split_batch << SPLIT_COUNT_BITS | sender->split_stored;
    return (struct proto_ml_number){
        name_with(arena, RT_BYTES(sender->name, sender->name_size), split_suffix),
        INT64_MIN + bits};
}

// Returns false for any other number.
static bool split_load(struct broker_dedup_table *sequences, struct proto_ml_number number,
                       uint64_t now_ms) {
    if (number.value >= -1 || !rt_bytes_ends_with(number.name, split_suffix)) return false;
    struct broker_dedup_producer *sender = broker_dedup_producer_hold(
        sequences, RT_BYTES(number.name.data, number.name.size - strlen(split_suffix)));
    sender->split_batch = (uint32_t)((uint64_t)number.value >> SPLIT_COUNT_BITS);
    sender->split_stored = (uint32_t)((uint64_t)number.value % (1u << SPLIT_COUNT_BITS));
    broker_dedup_producer_drop(sequences, sender, now_ms);
    return true;
}

const struct proto_ml_number *broker_dedup_table_save(const struct broker_dedup_table *sequences,
                                                      struct rt_arena *arena, size_t *count) {
    size_t room = (size_t)3 * HASH_COUNT(sequences->senders) +
                  (SOURCE_NUMBERS_MAX + BROKER_SOURCE_LEDGERS_MAX) * count_replicators(sequences);
    struct proto_ml_number *numbers = rt_arena_zero(arena, room, sizeof(*numbers));
    size_t bytes = 0;
    *count = 0;
    for (struct broker_dedup_producer *sender = sequences->senders; sender;
         sender = sender->hh.next) {
        bytes += sender->name_size;
        if (bytes > NAME_BYTES_MAX) continue;
        if (sender->split_stored) numbers[(*count)++] = split_save(sender, arena);
        if (sender->stored < 0) continue;
        struct rt_bytes name = RT_BYTES(sender->name, sender->name_size);
        if (!broker_dedup_is_replicator(name)) {
            numbers[(*count)++] = (struct proto_ml_number){name, sender->stored};
            continue;
        }
        numbers[(*count)++] =
            (struct proto_ml_number){name_with(arena, name, ledger_suffix), sender->stored_ledger};
        numbers[(*count)++] =
            (struct proto_ml_number){name_with(arena, name, entry_suffix), sender->stored};
        size_t more = source_state_save(sender, arena, &numbers[*count]);
        bytes += more * name.size;
        if (bytes <= NAME_BYTES_MAX) *count += more;
    }
    return numbers;
}

// Reads Geminga's own numeric properties for a replicator into `values`, and returns how many there
// are.
static size_t source_properties_read(const struct proto_ml_number *numbers, size_t count,
                                     struct rt_bytes name, int64_t values[SOURCE_NUMBERS_MAX]) {
    struct rt_arena arena = {0};
    size_t found = 0;
    for (; found < SOURCE_NUMBERS_MAX; found++) {
        struct rt_bytes wanted = own_property_name(&arena, name, found);
        size_t at = 0;
        while (at < count && !rt_bytes_equal(numbers[at].name, wanted)) at++;
        if (at == count) break;
        values[found] = numbers[at].value;
    }
    rt_arena_fini(&arena);
    return found;
}

static void source_load(struct broker_dedup_producer *sender, const struct proto_ml_number *numbers,
                        size_t count) {
    struct broker_dedup_source *source = source_of(sender);
    int64_t values[SOURCE_NUMBERS_MAX];
    size_t found =
        source_properties_read(numbers, count, RT_BYTES(sender->name, sender->name_size), values);
    *source = (struct broker_dedup_source){.is_undated = found < DATE_NUMBERS};
    if (source->is_undated) return;
    for (size_t i = 0; i < count; i++) source_ledger_load(sender, numbers[i]);
    source->sent = source->stored =
        (struct broker_source_dates){(uint64_t)values[0], (uint64_t)values[1]};
    uint64_t kinds = (found - DATE_NUMBERS) % GAP_NUMBERS == 1 ? (uint64_t)values[found - 1] : 0;
    source->is_continuous = source->tells_history = (kinds & TELLS_HISTORY) != 0;  // for the replay
    for (size_t at = DATE_NUMBERS; at + GAP_NUMBERS <= found; at += GAP_NUMBERS) {
        const struct broker_source_gap gap = {{values[at], values[at + 1]},
                                              {values[at + 2], values[at + 3]},
                                              (enum broker_gap_kind)(kinds % (1u << KIND_BITS))};
        kinds >>= KIND_BITS;
        (void)broker_source_gaps_add(&source->gaps, gap);
    }
}

// Loads a replicator's position from one of its two numeric properties and the other. Returns false
// for the property of another producer. A property without its counterpart is dropped.
static bool position_load(const struct proto_ml_number *numbers, size_t count, size_t at,
                          struct broker_sequence_ids *ids) {
    const size_t suffix = sizeof(ledger_suffix) - 1;
    struct rt_bytes name = numbers[at].name;
    if (!broker_dedup_is_replicator(name)) return false;
    ids->is_counted = false;
    if (name.size < suffix || !rt_bytes_ends_with(name, ledger_suffix)) return true;
    ids->producer = name = RT_BYTES(name.data, name.size - suffix);
    ids->ledger = numbers[at].value;
    for (size_t i = 0; i < count; i++) {
        struct rt_bytes other = numbers[i].name;
        if (other.size != name.size + suffix || !rt_bytes_ends_with(other, entry_suffix) ||
            !rt_bytes_starts_with(other, name))
            continue;
        ids->first = ids->last = numbers[i].value;
        ids->is_counted = true;
    }
    return true;
}

void broker_dedup_table_load(struct broker_dedup_table *sequences,
                             const struct proto_ml_number *numbers, size_t count, uint64_t now_ms) {
    for (size_t i = 0; i < count; i++) {
        struct broker_sequence_ids sequence_ids = {.producer = numbers[i].name,
                                                   .first = numbers[i].value,
                                                   .last = numbers[i].value,
                                                   .is_counted = true};
        if (split_load(sequences, numbers[i], now_ms)) continue;
        bool is_position = position_load(numbers, count, i, &sequence_ids);
        broker_dedup_table_restore(sequences, &sequence_ids, now_ms);
        if (!is_position || !sequence_ids.is_counted) continue;
        struct broker_dedup_producer *sender =
            broker_dedup_producer_find(sequences, sequence_ids.producer);
        if (sender) source_load(sender, numbers, count);
    }
}

void broker_dedup_table_fill_dates(struct broker_dedup_table *sequences, uint64_t wall_ms) {
    for (struct broker_dedup_producer *sender = sequences->senders; sender;
         sender = sender->hh.next) {
        struct broker_dedup_source *source = sender->source;
        if (!source || !source->is_undated) continue;
        source->sent = source->stored = (struct broker_source_dates){wall_ms, wall_ms};
        source->is_undated = false;
    }
}
