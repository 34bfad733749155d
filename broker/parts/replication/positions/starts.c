// A subscription that another cluster has created or reset begins at the start of this log, which
// may have been trimmed. Its START is the first message of each of the two clusters of a standby
// namespace that it can get. The cursor stores it, because the log is trimmed further.
#include "broker/parts/dedup/losses.h"
#include "broker/parts/replication/copy_doubt.h"
#include "broker/parts/replication/positions/lacks.h"
#include "broker/parts/replication/positions/state.h"
#include "broker/parts/replication/refill.h"
#include "broker/parts/replication/replication.h"
#include "broker/storage/log/cursor_numbers.h"
#include "broker/storage/log/ledger_dates.h"

#define ID "geminga.start.id"  // random; 0: the start has yet to be found

static const struct {
    const char *position, *date;
} names[] = {{"geminga.start.own", "geminga.start.own.date"},
             {"geminga.start.copy", "geminga.start.copy.date"}};
enum { OWN, COPY, SIDES };

void replication_start_note(struct broker_subscription *subscription) {
    static const int64_t unknown = 0;
    struct positions *positions = positions_of(subscription->topic);
    struct traveller *traveller = traveller_find(subscription);
    if (!positions || subscription->is_mirror) return;  // a mirror keeps no entries
    managed_cursor_set_number(subscription->cursor, ID, &unknown);
    if (traveller) traveller->has_told_start = false;
    if (subscription->topic->settings.standby == BROKER_STANDBY_FOLLOWS)
        positions->handover = HANDOVER_NONE;
}

// Returns the entry that has to be read first, or 0. Without a copy in the log, the start is the
// next message.
static uint64_t copy_find(struct traveller *traveller, const struct broker_subscription *partner,
                          struct entry_origin *start) {
    struct broker_topic *topic = partner->topic;
    const struct broker_ledger_list *spans = managed_ledger_spans(topic->log);
    const struct broker_dedup_last last = replication_last_copy_of(partner);
    uint64_t *passed = &traveller->start_passed;
    struct origin_run run;
    *start = (struct entry_origin){.position = last.position, .ledger_ms = last.ledger_ms};
    if (last.position.ledger < 0) return 0;
    start->position.entry++;
    if (*passed < broker_ledger_list_first(spans)) *passed = broker_ledger_list_first(spans);
    for (; *passed < broker_ledger_list_last(spans); *passed = run.last) {
        if (!origins_find(&positions_of(topic)->origins, *passed + 1, &run)) return *passed + 1;
        if (run.kind != ORIGIN_NAMED ||
            !rt_bytes_equal(run.origin.cluster, rt_bytes_of(broker_replication_cluster(partner))))
            continue;
        *start = run.origin;
        break;
    }
    return 0;
}

static struct entry_origin own_find(const struct broker_subscription *partner) {
    const struct managed_ledger *log = partner->topic->log;
    const struct broker_ledger_list *spans = managed_ledger_spans(log);
    struct proto_ml_position sent = {-1, -1};
    replication_confirmed_load(partner->cursor, &sent);
    if (sent.ledger < 0 || !spans->count) return (struct entry_origin){.position = {-1, -1}};
    const int64_t ledger = broker_ledger_list_at(spans, 0)->ledger;
    return (struct entry_origin){.position = {ledger, 0},
                                 .ledger_ms = managed_ledger_date_of(log, ledger)};
}

static int64_t start_store(struct broker_subscription *subscription,
                           const struct entry_origin *sides) {
    const int64_t id = (int64_t)(rt_random_u64(rt_loop_random(subscription->topic->loop)) >> 1 | 1);
    for (size_t i = 0; i < SIDES; i++) {
        const int64_t date = (int64_t)sides[i].ledger_ms;
        replication_cursor_position_set(subscription->cursor, names[i].position, sides[i].position);
        managed_cursor_set_number(subscription->cursor, names[i].date, date ? &date : NULL);
    }
    managed_cursor_set_number(subscription->cursor, ID, &id);
    replication_cursor_flush(subscription->cursor);
    return id;
}

uint64_t start_tell(struct traveller *traveller) {
    struct broker_subscription *subscription = traveller->subscription;
    struct broker_topic *topic = subscription->topic;
    const struct broker_subscription *partner;
    struct entry_origin sides[SIDES];
    int64_t id;
    if (traveller->has_told_start || !topic->settings.standby ||
        !managed_cursor_number(subscription->cursor, ID, &id) ||
        !(partner = replication_partner_cursor(topic)))
        return 0;
    if (!id) {
        uint64_t wanted = copy_find(traveller, partner, &sides[COPY]);
        if (wanted) return wanted;
        sides[OWN] = own_find(partner);
        id = start_store(subscription, sides);
    }
    const char *clusters[SIDES] = {topic->topics->spaces.cluster,
                                   broker_replication_cluster(partner)};
    bool has_head = false;
    for (size_t i = 0; i < SIDES; i++) {
        struct report_item item = {
            REPORT_START, {.cluster = rt_bytes_of(clusters[i])}, .id = (uint64_t)id};
        int64_t date = 0;
        item.origin.position = replication_cursor_position(subscription->cursor, names[i].position);
        if (item.origin.position.ledger < 0) continue;
        (void)managed_cursor_number(subscription->cursor, names[i].date, &date);
        item.origin.ledger_ms = (uint64_t)date;
        if (!has_head) reporter_begin(positions_of(topic), subscription);
        has_head = true;
        report_add(&positions_of(topic)->report, &item);
    }
    traveller->has_told_start = true;
    return 0;
}
