// A claim and the holdings in a refusal are lists of numbers, as in positions/lacks.c. README.md
// has their meaning.
#include "broker/parts/replication/refill.h"

#include <inttypes.h>
#include <stdio.h>
#include <string.h>

#include "broker/parts/dedup/losses.h"
#include "broker/parts/replication/copy_doubt.h"
#include "broker/parts/replication/policy.h"
#include "broker/parts/replication/positions/group_state.h"
#include "broker/parts/replication/positions/lacks.h"
#include "broker/parts/replication/replication.h"
#include "broker/storage/log/cursor_numbers.h"
#include "broker/storage/log/ledger_dates.h"
#include "broker/topic/refill_mark.h"
#include "broker/topic/standby_record.h"

#define STATE BROKER_CURSOR_REFILLS
#define END "geminga.refill.end"
#define SOURCE "geminga.refill.source"
#define OWED "geminga.refill.owed"
#define CHECKED "geminga.refill.checked"
// The prefixes of the adoptions here, and of the losses that the other cluster was told to adopt.
#define ADOPTIONS "geminga.refill"
#define LOSSES "geminga.refill.loss"

#define IS_UNSURE         \
    REPLICATION_TAG_CLAIM \
    "The active cluster was restored, or does not know yet whether it is still active"
#define IS_EARLY \
    REPLICATION_TAG_CLAIM "The standby record of the active cluster has not arrived here"
#define LACKS REPLICATION_TAG_CLAIM "This cluster lacks messages. " REPLICATION_TAG_HOLDINGS

static const struct proto_ml_position none = {-1, -1};

struct claim {
    struct replication_holdings holdings;  // `theirs` is in front of the adopted messages
    struct broker_dedup_last last_copy;    // no ledger is meant that is newer than its date
    int64_t epoch, beat;
    struct replication_adoptions losses;  // of the claiming cluster's own messages
};

static bool is_before(struct proto_ml_position a, struct proto_ml_position b) {
    return broker_position_compare(a, b) < 0;
}

// Whether the answering cluster lacks its own message at this position, in a ledger of this date.
static bool lacks_own(const struct replication_holdings *held, struct proto_ml_position position,
                      uint64_t date_ms) {
    return is_before(held->theirs, position) || (held->theirs_ms && held->theirs_ms < date_ms);
}

// ADOPTIONS

// An earlier adoption stays if the other cluster has gone on from there. Otherwise it is back in
// the log that it had before, and has those messages as its own, or has lost them again.
void replication_adoptions_renew(struct replication_adoptions *adoptions,
                                 const struct replication_holdings *holdings,
                                 struct broker_dedup_last last, struct proto_ml_position end) {
    struct replication_adoption *items = adoptions->items;
    for (; adoptions->count; adoptions->count--) {
        const struct replication_adoption *latest = &items[adoptions->count - 1];
        if (is_before(latest->kept, holdings->theirs) &&
            (!holdings->theirs_ms || holdings->theirs_ms > latest->source_ms))
            break;
    }
    if (!lacks_own(holdings, last.position, last.ledger_ms)) return;
    if (adoptions->count == REPLICATION_ADOPTIONS_MAX) {  // the oldest two become one
        items[1].kept = items[0].kept;
        items[1].kept_ms = items[0].kept_ms;
        memmove(items, items + 1, --adoptions->count * sizeof(*items));
    }
    items[adoptions->count++] =
        (struct replication_adoption){end, holdings->theirs, last.ledger_ms, holdings->theirs_ms};
}

// A copy without a position, such as a piece of a split batch, may be among the lost ones.
bool replication_adoptions_have(const struct replication_adoptions *adoptions, const char *cluster,
                                const struct managed_entry *entry,
                                const struct broker_entry_facts *facts) {
    struct proto_ml_position source;
    uint64_t source_ms;
    if (!facts->is_replicated || facts->is_marker) return false;
    for (size_t i = 0; i < adoptions->count; i++) {
        const struct replication_adoption *item = &adoptions->items[i];
        if (is_before(item->end, entry->position)) continue;
        return replication_entry_is_from(facts->parts.metadata, cluster) &&
               (!broker_entry_dated_source(facts->parts.metadata, &source, &source_ms) ||
                is_before(item->kept, source) || (item->kept_ms && item->kept_ms < source_ms));
    }
    return false;
}

// THE STORED REFILL

struct adoption_names {
    char end[40], kept[40], date[40], kept_date[40];
};

static struct adoption_names adoption_names_of(const char *prefix, size_t index) {
    struct adoption_names names;
    snprintf(names.end, sizeof(names.end), "%s.adopted%u", prefix, (unsigned)index);
    snprintf(names.kept, sizeof(names.kept), "%s.kept%u", prefix, (unsigned)index);
    snprintf(names.date, sizeof(names.date), "%s.date%u", prefix, (unsigned)index);
    snprintf(names.kept_date, sizeof(names.kept_date), "%s.keptDate%u", prefix, (unsigned)index);
    return names;
}

static void adoptions_load(const struct managed_cursor *cursor, const char *prefix,
                           struct replication_adoptions *all) {
    for (; all->count < REPLICATION_ADOPTIONS_MAX; all->count++) {
        const struct adoption_names names = adoption_names_of(prefix, all->count);
        int64_t date_ms, kept_ms = 0;
        if (!managed_cursor_number(cursor, names.date, &date_ms)) return;
        (void)managed_cursor_number(cursor, names.kept_date, &kept_ms);
        all->items[all->count] = (struct replication_adoption){
            replication_cursor_position(cursor, names.end),
            replication_cursor_position(cursor, names.kept), (uint64_t)date_ms, (uint64_t)kept_ms};
    }
}

static void adoptions_store(struct managed_cursor *cursor, const char *prefix,
                            const struct replication_adoptions *all) {
    for (size_t i = 0; i < REPLICATION_ADOPTIONS_MAX; i++) {
        const struct adoption_names names = adoption_names_of(prefix, i);
        const bool is_used = i < all->count;
        const int64_t date_ms = (int64_t)all->items[i].source_ms;
        const int64_t kept_ms = (int64_t)all->items[i].kept_ms;
        replication_cursor_position_set(cursor, names.end, is_used ? all->items[i].end : none);
        replication_cursor_position_set(cursor, names.kept, is_used ? all->items[i].kept : none);
        managed_cursor_set_number(cursor, names.date, is_used ? &date_ms : NULL);
        managed_cursor_set_number(cursor, names.kept_date, is_used ? &kept_ms : NULL);
    }
}

struct replication_refill replication_refill_load(const struct broker_subscription *cursor) {
    struct replication_refill refill = {.end = none, .source = none};
    int64_t state = REFILL_OVER;
    if (!cursor->cursor) return refill;
    (void)managed_cursor_number(cursor->cursor, STATE, &state);
    refill.state = (enum replication_refill_state)state;
    refill.end = replication_cursor_position(cursor->cursor, END);
    refill.source = replication_cursor_position(cursor->cursor, SOURCE);
    adoptions_load(cursor->cursor, ADOPTIONS, &refill.adoptions);
    return refill;
}

static struct replication_adoptions losses_load(const struct broker_subscription *cursor) {
    struct replication_adoptions losses = {.count = 0};
    if (cursor->cursor) adoptions_load(cursor->cursor, LOSSES, &losses);
    return losses;
}

// Returns false if no loss reaches the date of this message. Otherwise sets what the cluster had
// kept of its own messages at the first such loss.
static bool kept_find(const struct replication_adoptions *losses, struct broker_dedup_last message,
                      struct replication_holdings *held) {
    for (size_t i = 0; message.ledger_ms && i < losses->count; i++) {
        if (losses->items[i].source_ms < message.ledger_ms) continue;
        held->theirs = losses->items[i].kept;
        held->theirs_ms = losses->items[i].kept_ms;
        return true;
    }
    return false;
}

struct replication_refill replication_refill_find(const struct broker_topic *topic,
                                                  const char **cluster) {
    for (const struct broker_subscription *at = topic->cursors; at; at = at->hh.next) {
        *cluster = broker_replication_cluster(at);
        if (*cluster && at->cursor && replication_cursor_position(at->cursor, END).ledger >= 0)
            return replication_refill_load(at);
    }
    *cluster = NULL;
    return (struct replication_refill){.end = none, .source = none};
}

const char *replication_kept_tails_key(const char *cluster, struct rt_buf *key) {
    rt_buf_print(key, UNSENT_PROPERTY ".%s%c", cluster, 0);
    return (const char *)key->data;
}

// THE CLUSTER THAT CLAIMS

// A topic's own list of clusters may name a third one.
bool replication_leads(const struct broker_subscription *cursor) {
    const struct broker_topic *topic = cursor->topic;
    const struct broker_namespaces *spaces = &topic->topics->spaces;
    const struct broker_standby *record = cursor->cursor ? broker_topic_standby(topic) : NULL;
    struct replication_policy policy = {0};
    if (!record || strcmp(record->active, spaces->cluster) != 0 ||
        broker_name_is_system(&topic->name))
        return false;
    if (!topic->overrides) return true;
    replication_policy_read(broker_namespace_record(spaces, broker_name_namespace(&topic->name)),
                            RT_BYTES(NULL, 0), spaces->cluster, &policy);
    bool is_standby = replication_policy_has(&policy, broker_replication_cluster(cursor));
    json_decref(policy.clusters);
    return is_standby;
}

// Returns NULL unless the cursor's cluster is the active one of the topic.
static const struct broker_standby *followed_record_of(const struct broker_subscription *cursor) {
    const struct broker_standby *record =
        cursor->cursor ? broker_topic_standby(cursor->topic) : NULL;
    const bool follows = record && strcmp(record->active, broker_replication_cluster(cursor)) == 0;
    return follows && !broker_name_is_system(&cursor->topic->name) ? record : NULL;
}

// A planned switch waits for the answer, so a later epoch needs no claim.
uint64_t replication_unchecked_epoch(const struct broker_subscription *cursor) {
    const struct broker_standby *record = followed_record_of(cursor);
    int64_t checked = 0;
    if (!record || record->forced_epoch != record->epoch) return 0;
    (void)managed_cursor_number(cursor->cursor, CHECKED, &checked);
    return (uint64_t)checked == record->epoch ? 0 : record->epoch;
}

void replication_epoch_note_checked(struct broker_subscription *cursor, uint64_t epoch) {
    const int64_t number = (int64_t)epoch;
    managed_cursor_set_number(cursor->cursor, CHECKED, &number);
}

struct broker_dedup_last replication_last_copy_of(const struct broker_subscription *cursor) {
    struct rt_buf name = {0};
    rt_buf_print(&name, "%s-->%s", cursor->name, cursor->topic->topics->spaces.cluster);
    const struct broker_dedup_last last = broker_dedup_last_of(cursor->topic, rt_buf_bytes(&name));
    rt_buf_fini(&name);
    return last;
}

void replication_compacted_owe(struct broker_subscription *cursor,
                               struct proto_ml_position position) {
    replication_cursor_position_set(cursor->cursor, OWED, position);
    replication_cursor_flush(cursor->cursor);
}

bool replication_compacted_is_owed(const struct broker_subscription *cursor) {
    struct proto_ml_position confirmed = none;
    replication_confirmed_load(cursor->cursor, &confirmed);
    return is_before(confirmed, replication_cursor_position(cursor->cursor, OWED));
}

// Returns the adoption that has the last copy, or NULL.
static const struct replication_adoption *adoption_of(const struct replication_refill *refill,
                                                      struct broker_dedup_last copy) {
    if (!refill->adoptions.count || broker_position_compare(copy.position, refill->source))
        return NULL;
    const struct replication_adoption *last = &refill->adoptions.items[refill->adoptions.count - 1];
    return last->source_ms == copy.ledger_ms ? last : NULL;
}

struct broker_dedup_last replication_last_kept_of(const struct broker_subscription *cursor) {
    const struct replication_refill refill = replication_refill_load(cursor);
    const struct broker_dedup_last copy = replication_last_copy_of(cursor);
    const struct replication_adoption *adoption = adoption_of(&refill, copy);
    if (!adoption) return copy;
    return (struct broker_dedup_last){.position = adoption->kept, .ledger_ms = adoption->kept_ms};
}

static bool claim_read(const struct broker_producer *producer, struct claim *claim);

// Behind a loss the other log goes on, and may look as if it had only been trimmed.
bool replication_loss_is_new(const struct broker_subscription *cursor,
                             const struct broker_producer *producer) {
    const struct broker_dedup_last kept = replication_last_kept_of(cursor);
    const struct rt_bytes log = replication_property_of(producer, REPLICATION_LOG_PROPERTY);
    struct claim claim;
    struct replication_holdings held;
    const bool is_named = claim_read(producer, &claim) && kept_find(&claim.losses, kept, &held) &&
                          lacks_own(&held, kept.position, kept.ledger_ms);
    return is_named || !replication_log_has(log, kept.position, kept.ledger_ms) ||
           replication_log_is_older(log, kept.ledger_ms);
}

// Messages from before the replication are owed to a standby only while no later one has arrived:
// behind it they would replace newer values. Adopted messages count as this cluster's.
static struct claim claim_of(const struct broker_subscription *cursor,
                             struct proto_ml_position confirmed) {
    const struct replication_refill refill = replication_refill_load(cursor);
    const struct broker_dedup_last kept = replication_last_kept_of(cursor);
    const uint64_t date_ms =
        confirmed.entry < 0 ? 0 : managed_ledger_date_of(cursor->topic->log, confirmed.ledger);
    if (confirmed.ledger < 0 && refill.state != REFILL_WHOLE && replication_leads(cursor)) {
        confirmed = replication_lacks_older(cursor);
        // Without any claim, a deletion of the topic there would begin no refill.
        if (confirmed.ledger < 0 && kept.position.ledger < 0)
            confirmed = replication_lacks_taken(cursor);
    }
    const struct proto_ml_position owed = replication_cursor_position(cursor->cursor, OWED);
    if (is_before(confirmed, owed) && replication_leads(cursor)) confirmed = owed;
    const struct broker_standby *record = broker_topic_standby(cursor->topic);
    return (struct claim){{confirmed, kept.position, date_ms, kept.ledger_ms},
                          replication_last_copy_of(cursor),
                          record ? (int64_t)record->epoch : 0,
                          record ? (int64_t)record->beat : 0,
                          losses_load(cursor)};
}

bool replication_has_claim(const struct broker_subscription *cursor,
                           struct proto_ml_position confirmed) {
    const struct replication_holdings claimed = claim_of(cursor, confirmed).holdings;
    return claimed.ours.ledger >= 0 || claimed.theirs.ledger >= 0;
}

static void position_print(struct proto_ml_position position, struct rt_buf *text) {
    rt_buf_print(text, "%" PRId64 " %" PRId64 " ", position.ledger, position.entry);
}

bool replication_position_take(struct rt_bytes *text, struct proto_ml_position *position) {
    return replication_number_take(text, &position->ledger) &&
           replication_number_take(text, &position->entry);
}

static void holdings_print(const struct replication_holdings *holdings, struct rt_buf *text) {
    position_print(holdings->ours, text);
    position_print(holdings->theirs, text);
    rt_buf_print(text, "%" PRIu64 " %" PRIu64 " ", holdings->ours_ms, holdings->theirs_ms);
}

static bool holdings_take(struct rt_bytes *text, struct replication_holdings *holdings) {
    int64_t ours_ms = 0, theirs_ms = 0;
    bool is_valid = replication_position_take(text, &holdings->ours) &&
                    replication_position_take(text, &holdings->theirs) &&
                    replication_number_take(text, &ours_ms) &&
                    replication_number_take(text, &theirs_ms);
    holdings->ours_ms = (uint64_t)ours_ms;
    holdings->theirs_ms = (uint64_t)theirs_ms;
    return is_valid;
}

struct replication_claimed replication_claim_print(const struct broker_subscription *cursor,
                                                   struct proto_ml_position confirmed,
                                                   struct rt_buf *text) {
    const struct claim claim = claim_of(cursor, confirmed);
    holdings_print(&claim.holdings, text);
    rt_buf_print(text, "%" PRId64 " %" PRId64 " ", claim.epoch, claim.beat);
    position_print(claim.last_copy.position, text);
    rt_buf_print(text, "%" PRIu64 " ", claim.last_copy.ledger_ms);
    for (size_t i = 0; i < claim.losses.count; i++) {
        const struct replication_adoption *loss = &claim.losses.items[i];
        position_print(loss->kept, text);
        rt_buf_print(text, "%" PRIu64 " %" PRIu64 " ", loss->kept_ms, loss->source_ms);
    }
    return (struct replication_claimed){claim.last_copy, replication_log_end(cursor->topic),
                                        (uint64_t)claim.epoch, (uint64_t)claim.beat};
}

static void losses_take(struct rt_bytes *text, struct replication_adoptions *losses) {
    struct proto_ml_position kept;
    int64_t kept_ms, lost_ms;
    for (losses->count = 0;
         losses->count < REPLICATION_ADOPTIONS_MAX && replication_position_take(text, &kept) &&
         replication_number_take(text, &kept_ms) && replication_number_take(text, &lost_ms);)
        losses->items[losses->count++] =
            (struct replication_adoption){none, kept, (uint64_t)lost_ms, (uint64_t)kept_ms};
}

// Returns false if the producer makes none.
static bool claim_read(const struct broker_producer *producer, struct claim *claim) {
    struct rt_bytes text = replication_property_of(producer, REPLICATION_CLAIM_PROPERTY);
    int64_t date_ms = 0;
    const bool is_valid = holdings_take(&text, &claim->holdings) &&
                          replication_number_take(&text, &claim->epoch) &&
                          replication_number_take(&text, &claim->beat) &&
                          replication_position_take(&text, &claim->last_copy.position) &&
                          replication_number_take(&text, &date_ms);
    losses_take(&text, &claim->losses);
    claim->last_copy.ledger_ms = (uint64_t)date_ms;
    return is_valid;
}

bool replication_active_has_lost(const struct broker_subscription *cursor,
                                 const struct broker_producer *producer,
                                 struct proto_ml_position confirmed) {
    struct claim claim;
    return followed_record_of(cursor) &&
           (replication_loss_is_new(cursor, producer) ||
            (claim_read(producer, &claim) && is_before(claim.last_copy.position, confirmed)));
}

bool replication_claim_is_refused(const char *why) {
    return strstr(why, REPLICATION_TAG_CLAIM) != NULL;
}

bool replication_holdings_read(const char *why, struct replication_holdings *holdings) {
    const char *found = strstr(why, REPLICATION_TAG_HOLDINGS);
    struct rt_bytes text = rt_bytes_of(found ? found + strlen(REPLICATION_TAG_HOLDINGS) : "");
    return holdings_take(&text, holdings);
}

// After a snapshot of its disks this cluster uses the ids of ledgers again, but with later dates.
struct proto_ml_position replication_last_held(const struct broker_subscription *cursor,
                                               const struct replication_holdings *holdings) {
    const struct managed_ledger *log = cursor->topic->log;
    const struct broker_ledger_list *spans = managed_ledger_spans(log);
    for (size_t i = 0; holdings->ours_ms && i < spans->count; i++) {
        const int64_t ledger = broker_ledger_list_at(spans, i)->ledger;
        if (ledger > holdings->ours.ledger) break;
        if (managed_ledger_date_of(log, ledger) > holdings->ours_ms)
            return (struct proto_ml_position){ledger, -1};
    }
    return holdings->ours;
}

struct replication_refill replication_refill_begin(struct broker_subscription *cursor,
                                                   const struct replication_claimed *claimed,
                                                   const struct replication_holdings *holdings) {
    const struct broker_dedup_last copy = claimed->copy;
    struct replication_refill refill = replication_refill_load(cursor);
    const int64_t state =
        holdings->ours.ledger < 0 || refill.state == REFILL_WHOLE ? REFILL_WHOLE : REFILL_IN_PART;
    replication_adoptions_renew(&refill.adoptions, holdings, copy, claimed->end);
    adoptions_store(cursor->cursor, ADOPTIONS, &refill.adoptions);
    if (lacks_own(holdings, copy.position, copy.ledger_ms)) {
        replication_cursor_position_set(cursor->cursor, SOURCE, copy.position);
        replication_lacks_note_lost(cursor, copy.position);
    }
    replication_cursor_position_set(cursor->cursor, END, replication_log_end(cursor->topic));
    replication_cursor_position_set(cursor->cursor, OWED, none);
    managed_cursor_set_number(cursor->cursor, STATE, &state);
    return replication_refill_load(cursor);
}

// Messages of its own that the other cluster has kept were not sent, even if it has trimmed them.
void replication_refill_end(struct broker_subscription *cursor, struct replication_refill *refill) {
    replication_lacks_note_refill(cursor, refill->state == REFILL_WHOLE, refill->source);
    if (refill->state == REFILL_WHOLE && replication_last_kept_of(cursor).position.ledger < 0)
        replication_lacks_note_all_sent(cursor->topic);
    refill->state = REFILL_OVER;
    managed_cursor_set_number(cursor->cursor, STATE, NULL);
}

// THE CLUSTER THAT ANSWERS

// Finds the last of the claimed messages of this cluster that its log has, or has trimmed. After a
// restore or a new installation, ledgers have later dates. If none is as new as the claimed one,
// that is of another log, and its position says nothing.
static void own_last_search(const struct broker_subscription *cursor,
                            struct broker_dedup_last claimed, struct replication_holdings *held) {
    const struct managed_ledger *log = cursor->topic->log;
    const struct broker_ledger_list *spans = managed_ledger_spans(log);
    held->theirs = replication_last_offered(cursor->cursor);
    held->theirs_ms = replication_confirmed_date(cursor->cursor);
    // Geminga 0.3 has stored no date, and the ledgers that are left may be older.
    if (!held->theirs_ms && !is_before(held->theirs, claimed.position)) return;
    for (size_t i = 0; i < spans->count; i++) {
        const struct broker_ledger_span *span = broker_ledger_list_at(spans, i);
        const struct proto_ml_position end = {span->ledger, (int64_t)span->entries - 1};
        const uint64_t date_ms = managed_ledger_date_of(log, span->ledger);
        if (!span->entries || (claimed.ledger_ms ? date_ms > claimed.ledger_ms
                                                 : span->ledger > claimed.position.ledger))
            continue;
        if (is_before(held->theirs, end)) held->theirs = end;
        if (held->theirs_ms < date_ms) held->theirs_ms = date_ms;
    }
}

// A cluster that was restored asks again about a loss, and gets the same answer.
static void own_last_find(const struct broker_subscription *cursor,
                          struct broker_dedup_last claimed, struct replication_holdings *held) {
    const struct replication_adoptions losses = losses_load(cursor);
    if (!kept_find(&losses, claimed, held)) own_last_search(cursor, claimed, held);
    if (!lacks_own(held, claimed.position, claimed.ledger_ms)) held->theirs = claimed.position;
}

bool replication_claim_note_loss(struct broker_subscription *cursor,
                                 const struct broker_producer *producer) {
    struct replication_adoptions losses = losses_load(cursor);
    struct replication_adoption *items = losses.items;
    struct replication_holdings held = {.ours = none, .theirs = none};
    struct claim claim;
    if (!cursor->cursor || !claim_read(producer, &claim) || !claim.last_copy.ledger_ms ||
        kept_find(&losses, claim.last_copy, &held))
        return false;
    own_last_search(cursor, claim.last_copy, &held);
    if (!lacks_own(&held, claim.last_copy.position, claim.last_copy.ledger_ms)) return false;
    // The date of a copy from an earlier release is a guess, and the last ledger may still grow.
    if (!is_before(held.theirs, claim.last_copy.position) &&
        !is_before(held.theirs, replication_log_end(cursor->topic)))
        return false;
    if (losses.count == REPLICATION_ADOPTIONS_MAX)
        memmove(items, items + 1, --losses.count * sizeof(*items));
    items[losses.count++] =
        (struct replication_adoption){none, held.theirs, claim.last_copy.ledger_ms, held.theirs_ms};
    adoptions_store(cursor->cursor, LOSSES, &losses);
    return true;
}

// A standby that has started from a snapshot awaits its refill only once it has the next beat.
static bool has_missed_beats(const struct broker_topic *topic, const struct claim *claim) {
    const struct broker_standby *record = broker_topic_standby(topic);
    return topic->settings.standby == BROKER_STANDBY_FOLLOWS &&
           !broker_standby_awaits_refill(record) && record->epoch == (uint64_t)claim->epoch &&
           record->beat + 1 < (uint64_t)claim->beat;
}

// Without the record, copies would not get the offsets that they name.
bool replication_claim_refuses(const struct broker_topic *topic,
                               const struct broker_producer *producer, struct rt_buf *why) {
    const struct broker_standby *record = broker_topic_standby(topic);
    struct claim claim;
    if (!claim_read(producer, &claim)) return false;
    rt_buf_clear(why);
    if (!record || record->epoch < (uint64_t)claim.epoch || has_missed_beats(topic, &claim)) {
        rt_buf_print(why, IS_EARLY "%c", 0);
        return true;
    }
    if (!record->active[0]) return false;
    const struct broker_subscription *cursor = replication_cursor_of(producer);
    const struct broker_dedup_last copy = broker_dedup_last_of(topic, producer->name);
    struct replication_holdings held = {copy.position, claim.holdings.theirs, copy.ledger_ms,
                                        claim.holdings.theirs_ms};
    if (cursor && cursor->cursor) own_last_find(cursor, claim.last_copy, &held);
    const bool is_older = held.ours_ms && held.ours_ms < claim.holdings.ours_ms;
    if (!is_older && !is_before(held.ours, claim.holdings.ours) &&
        !lacks_own(&held, claim.holdings.theirs, claim.holdings.theirs_ms))
        return false;
    // The other cluster would set its messages aside, and may be the next one to be promoted.
    // A higher beat there shows a snapshot, also before this cluster has compared the records.
    const bool is_behind = topic->settings.standby == BROKER_STANDBY_ACTIVE &&
                           record->epoch == (uint64_t)claim.epoch &&
                           record->beat < (uint64_t)claim.beat;
    if (topic->settings.standby == BROKER_STANDBY_ASKS || is_behind) {
        rt_buf_print(why, IS_UNSURE "%c", 0);
        return true;
    }
    rt_buf_print(why, LACKS);
    holdings_print(&held, why);
    rt_buf_append(why, RT_BYTES("", 1));
    return true;
}
