// A claim and the holdings in a refusal are lists of numbers, as in positions/lacks.c. README.md
// has their meaning.
#include "broker/parts/replication/refill.h"

#include <inttypes.h>
#include <string.h>

#include "broker/catalog/policies/standby.h"
#include "broker/parts/dedup/losses.h"
#include "broker/parts/replication/copy_doubt.h"
#include "broker/parts/replication/policy.h"
#include "broker/parts/replication/positions/group_state.h"
#include "broker/parts/replication/positions/lacks.h"
#include "broker/parts/replication/replication.h"
#include "broker/storage/log/cursor_numbers.h"
#include "broker/storage/log/ledger_dates.h"

#define STATE "geminga.refill.state"
#define END "geminga.refill.end"
#define ADOPTED "geminga.refill.adopted"
#define KEPT "geminga.refill.kept"
#define SOURCE "geminga.refill.source"

// Replicators know the two refusals by these texts.
#define IS_EARLY "The standby record of the active cluster has not arrived here"
#define LACKS "The standby lacks messages, and has those up to "

static const struct proto_ml_position none = {-1, -1};

struct claim {
    struct replication_holdings holdings;
    uint64_t date_ms;  // no ledger of the standby is meant that is newer; 0: not known
};

static bool is_before(struct proto_ml_position a, struct proto_ml_position b) {
    return broker_position_compare(a, b) < 0;
}

static const struct broker_standby *record_of(const struct broker_topic *topic) {
    return broker_namespace_standby(&topic->topics->spaces, &topic->name);
}

// THE STORED REFILL

struct replication_refill replication_refill_load(const struct broker_subscription *cursor) {
    int64_t state = REFILL_OVER;
    if (!cursor->cursor) return (struct replication_refill){REFILL_OVER, none, none, none, none};
    (void)managed_cursor_number(cursor->cursor, STATE, &state);
    return (struct replication_refill){(enum replication_refill_state)state,
                                       replication_cursor_position(cursor->cursor, END),
                                       replication_cursor_position(cursor->cursor, ADOPTED),
                                       replication_cursor_position(cursor->cursor, KEPT),
                                       replication_cursor_position(cursor->cursor, SOURCE)};
}

struct replication_refill replication_refill_find(const struct broker_topic *topic,
                                                  const char **cluster) {
    for (const struct broker_subscription *at = topic->cursors; at; at = at->hh.next) {
        *cluster = broker_replication_cluster(at);
        if (*cluster && at->cursor && replication_cursor_position(at->cursor, END).ledger >= 0)
            return replication_refill_load(at);
    }
    *cluster = NULL;
    return (struct replication_refill){REFILL_OVER, none, none, none, none};
}

// A copy without a position, such as a piece of a split batch, may be among the lost ones.
bool replication_refill_adopts(const struct replication_refill *refill, const char *cluster,
                               const struct managed_entry *entry,
                               const struct broker_entry_facts *facts) {
    struct proto_ml_position source;
    if (!facts->is_replicated || facts->is_marker || is_before(refill->adopted, entry->position) ||
        !replication_entry_is_from(facts->parts.metadata, cluster))
        return false;
    return !broker_entry_source(facts->parts.metadata, &source) || is_before(refill->kept, source);
}

// THE ACTIVE CLUSTER

// A topic's own list of clusters may name a third one.
bool replication_leads(const struct broker_subscription *cursor) {
    const struct broker_topic *topic = cursor->topic;
    const struct broker_namespaces *spaces = &topic->topics->spaces;
    const struct broker_standby *record = cursor->cursor ? record_of(topic) : NULL;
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

struct broker_dedup_last replication_last_copy_of(const struct broker_subscription *cursor) {
    struct rt_buf name = {0};
    rt_buf_print(&name, "%s-->%s", cursor->name, cursor->topic->topics->spaces.cluster);
    const struct broker_dedup_last last = broker_dedup_last_of(cursor->topic, rt_buf_bytes(&name));
    rt_buf_fini(&name);
    return last;
}

// Messages from before the replication are owed only while no later one has arrived: behind it
// they would replace newer values. Adopted messages count as this cluster's.
static struct claim claim_of(const struct broker_subscription *cursor,
                             struct proto_ml_position confirmed) {
    const struct replication_refill refill = replication_refill_load(cursor);
    const struct broker_dedup_last copy = replication_last_copy_of(cursor);
    bool is_adopted = !broker_position_compare(copy.position, refill.source);
    if (confirmed.ledger < 0 && refill.state != REFILL_WHOLE)
        confirmed = replication_lacks_older(cursor);
    return (struct claim){{confirmed, is_adopted ? refill.kept : copy.position}, copy.ledger_ms};
}

bool replication_has_claim(const struct broker_subscription *cursor,
                           struct proto_ml_position confirmed) {
    const struct replication_holdings claimed = claim_of(cursor, confirmed).holdings;
    return claimed.of_active.ledger >= 0 || claimed.of_standby.ledger >= 0;
}

static void holdings_print(const struct replication_holdings *holdings, struct rt_buf *text) {
    rt_buf_print(text, "%" PRId64 " %" PRId64 " %" PRId64 " %" PRId64 " ",
                 holdings->of_active.ledger, holdings->of_active.entry, holdings->of_standby.ledger,
                 holdings->of_standby.entry);
}

static bool holdings_take(struct rt_bytes *text, struct replication_holdings *holdings) {
    return replication_number_take(text, &holdings->of_active.ledger) &&
           replication_number_take(text, &holdings->of_active.entry) &&
           replication_number_take(text, &holdings->of_standby.ledger) &&
           replication_number_take(text, &holdings->of_standby.entry);
}

void replication_claim_print(const struct broker_subscription *cursor,
                             struct proto_ml_position confirmed, struct rt_buf *text) {
    const struct claim claim = claim_of(cursor, confirmed);
    const struct broker_standby *record = record_of(cursor->topic);
    holdings_print(&claim.holdings, text);
    rt_buf_print(text, "%" PRIu64 " %" PRIu64 " ", claim.date_ms, record ? record->epoch : 0);
}

bool replication_claim_is_refused(const char *why) {
    return strstr(why, IS_EARLY) || strstr(why, LACKS);
}

bool replication_holdings_read(const char *why, struct replication_holdings *holdings) {
    const char *found = strstr(why, LACKS);
    struct rt_bytes text = rt_bytes_of(found ? found + strlen(LACKS) : "");
    return holdings_take(&text, holdings);
}

struct replication_refill replication_refill_begin(struct broker_subscription *cursor,
                                                   struct proto_ml_position confirmed,
                                                   const struct replication_holdings *holdings) {
    const struct broker_ledger_list *spans = managed_ledger_spans(cursor->topic->log);
    const struct proto_ml_position end = broker_position_of(spans, broker_ledger_list_last(spans));
    bool is_whole =
        holdings->of_active.ledger < 0 || replication_refill_load(cursor).state == REFILL_WHOLE;
    const int64_t state = is_whole ? REFILL_WHOLE : REFILL_IN_PART;
    if (is_before(holdings->of_standby, claim_of(cursor, confirmed).holdings.of_standby)) {
        replication_cursor_position_set(cursor->cursor, ADOPTED, end);
        replication_cursor_position_set(cursor->cursor, KEPT, holdings->of_standby);
        const struct proto_ml_position source = replication_last_copy_of(cursor).position;
        replication_cursor_position_set(cursor->cursor, SOURCE, source);
        replication_lacks_note_lost(cursor, source);
    }
    replication_cursor_position_set(cursor->cursor, END, end);
    managed_cursor_set_number(cursor->cursor, STATE, &state);
    return replication_refill_load(cursor);
}

void replication_refill_end(struct broker_subscription *cursor, struct replication_refill *refill,
                            bool is_complete) {
    if (is_complete)
        replication_lacks_note_refill(cursor, refill->state == REFILL_WHOLE, refill->source);
    refill->state = REFILL_OVER;
    managed_cursor_set_number(cursor->cursor, STATE, NULL);
}

// THE STANDBY

// Returns the last of the claimed messages of this cluster that its log has, or has trimmed. After
// a restore or a new installation, ledgers have later dates.
static struct proto_ml_position own_last_find(const struct broker_subscription *cursor,
                                              const struct claim *claim) {
    const struct managed_ledger *log = cursor->topic->log;
    const struct broker_ledger_list *spans = managed_ledger_spans(log);
    const struct proto_ml_position claimed = claim->holdings.of_standby;
    struct proto_ml_position last = none;
    replication_confirmed_load(cursor->cursor, &last);
    for (size_t i = spans->count; i-- > 0 && is_before(last, claimed);) {
        const struct broker_ledger_span *span = broker_ledger_list_at(spans, i);
        const struct proto_ml_position end = {span->ledger, (int64_t)span->entries - 1};
        if (span->entries && span->ledger <= claimed.ledger && is_before(last, end) &&
            (!claim->date_ms || managed_ledger_date_of(log, span->ledger) <= claim->date_ms))
            last = end;
    }
    return is_before(last, claimed) ? last : claimed;
}

// Without the record, copies would not get the offsets that they name.
bool replication_claim_refuses(const struct broker_topic *topic,
                               const struct broker_producer *producer, struct rt_buf *why) {
    struct rt_bytes text = replication_property_of(producer, REPLICATION_CLAIM_PROPERTY);
    const struct broker_standby *record = record_of(topic);
    struct claim claim;
    int64_t date_ms, epoch;
    if (!holdings_take(&text, &claim.holdings) || !replication_number_take(&text, &date_ms) ||
        !replication_number_take(&text, &epoch))
        return false;
    claim.date_ms = (uint64_t)date_ms;
    rt_buf_clear(why);
    if (!record || record->epoch < (uint64_t)epoch) {
        rt_buf_print(why, IS_EARLY "%c", 0);
        return true;
    }
    if (!record->active[0] || strcmp(record->active, topic->topics->spaces.cluster) == 0)
        return false;
    const struct broker_subscription *cursor = replication_cursor_of(producer);
    const struct replication_holdings held = {
        broker_dedup_last_of(topic, producer->name).position,
        cursor && cursor->cursor ? own_last_find(cursor, &claim) : claim.holdings.of_standby};
    if (!is_before(held.of_active, claim.holdings.of_active) &&
        !is_before(held.of_standby, claim.holdings.of_standby))
        return false;
    rt_buf_print(why, LACKS);
    holdings_print(&held, why);
    rt_buf_append(why, RT_BYTES("", 1));
    return true;
}
