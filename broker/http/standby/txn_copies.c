// Tells the other cluster which of its transactions have copies in a topic here
// (broker/parts/transactions/consultation.c). README.md has the request and the answer.
//
// Copies are in the order of their source. The search probes the start of each ledger, the newest
// first, until it finds a copy from before the range, and reads on from there.
#include "broker/http/standby/txn_copies.h"
#include "broker/forms/version.h"
#include "broker/http/search/walk.h"
#include "broker/http/topics/topic_call.h"
#include "broker/parts/replication/positions/lacks.h"
#include "broker/parts/replication/refill.h"
#include "broker/parts/replication/replication.h"

enum { READS_MAX = 16 };  // of one request

struct copies_call {
    struct topic_call topic;
    struct rt_bytes cluster;
    struct proto_ml_position first, last;  // the range in that cluster
    uint64_t since_ms;                     // the earliest date of its ledgers
    struct broker_dedup_last newest;       // the last copy here
    struct proto_ml_position next;         // here; entry -1: ledgers before this one are probed
    struct search_walk walk;
    unsigned reads;
    bool is_done;
};

static bool is_earlier(const struct copies_call *self, struct broker_dedup_last copy) {
    return broker_position_compare(copy.position, self->first) < 0 &&
           copy.ledger_ms <= self->since_ms;
}

// An older date means a log that a snapshot has replaced, with the same ids.
static void copy_take(struct copies_call *self, struct broker_dedup_last copy,
                      struct broker_original original) {
    if (copy.ledger_ms < self->since_ms || broker_position_compare(copy.position, self->first) < 0)
        return;
    const int order = broker_position_compare(copy.position, self->last);
    if (order <= 0 && original.has_txn)
        json_array_append_new(json_object_get(self->topic.call.result, "transactions"),
                              json_pack("[I, I, I]", (json_int_t)original.txn_most,
                                        (json_int_t)original.txn_least,
                                        (json_int_t)copy.ledger_ms));
    self->is_done = order >= 0 || (copy.ledger_ms == self->newest.ledger_ms &&
                                   !broker_position_compare(copy.position, self->newest.position));
}

static void entry_take(struct copies_call *self, const struct managed_entry *entry) {
    struct broker_entry_facts facts;
    struct broker_dedup_last copy;
    if (broker_entry_facts(rt_slice_bytes(entry->payload), &facts) || facts.is_marker) return;
    const struct broker_original original = broker_original_read(facts.parts.metadata);
    if (!rt_bytes_equal(original.cluster, self->cluster) ||
        !broker_entry_dated_source(facts.parts.metadata, &copy.position, &copy.ledger_ms))
        return;
    if (self->next.entry >= 0)
        copy_take(self, copy, original);
    else if (is_earlier(self, copy))
        self->next = entry->position;
}

static void search_go_on(struct copies_call *self) {
    const struct broker_ledger_list *spans = managed_ledger_spans(self->topic.topic->log);
    const struct proto_ml_position before = {self->next.ledger,
                                             self->next.entry > 0 ? self->next.entry - 1 : -1};
    const uint64_t passed = broker_ordinal_upto(spans, before);
    if (passed <= broker_ledger_list_first(spans)) self->next = (struct proto_ml_position){0, 0};
    self->walk.low = passed + 1;
    self->walk.high = broker_ledger_list_last(spans) + 1;
    self->is_done |= self->next.entry >= 0 && !search_walk_left(&self->walk);
    if (self->is_done || self->reads++ == READS_MAX) {
        if (!self->is_done)
            json_object_set_new(
                self->topic.call.result, "next",
                json_pack("[I, I]", (json_int_t)self->next.ledger, (json_int_t)self->next.entry));
        return topic_next(&self->topic);
    }
    if (self->next.entry < 0) {
        self->next.ledger = broker_position_of(spans, passed).ledger;
        self->walk.low = broker_ordinal_upto(spans, self->next) + 1;
    }
    search_walk_read(&self->walk);
}

static void on_read(struct search_walk *walk, const char *failure) {
    struct copies_call *self = rt_container_of(walk, struct copies_call, walk);
    for (; !self->is_done && search_walk_peek(walk); search_walk_pop(walk))
        entry_take(self, search_walk_peek(walk));
    search_walk_fini(walk);
    if (walk->lost_count && self->next.entry >= 0) failure = "an entry is lost or damaged";
    if (failure)
        return topic_refuse(&self->topic, 503, "The messages cannot be read now: %s", failure);
    if (self->next.entry >= 0)
        self->next = broker_position_next(
            broker_position_of(managed_ledger_spans(walk->topic->log), walk->low - 1));
    search_go_on(self);
}

static void each_search(struct topic_call *call) {
    struct copies_call *self = rt_container_of(call, struct copies_call, topic);
    const char *replicator =
        rt_arena_print(call->call.arena, REPLICATION_CURSOR_PREFIX "%s-->%s",
                       (const char *)self->cluster.data, call->topic->topics->spaces.cluster);
    call->call.result = json_pack("{s:[]}", "transactions");
    self->newest = broker_dedup_last_of(call->topic, rt_bytes_of(replicator));
    self->is_done = is_earlier(self, self->newest);
    self->walk = (struct search_walk){.topic = call->topic, .done = on_read};
    search_go_on(self);
}

static void get_copies(struct admin_call *call) {
    struct copies_call *self = rt_container_of(topic_call_of(call), struct copies_call, topic);
    const char *cluster = admin_query(call, "cluster"), *numbers = admin_query(call, "range");
    struct rt_bytes text = rt_bytes_of(numbers ? numbers : "");
    int64_t since_ms;
    if (!cluster || !replication_position_take(&text, &self->first) ||
        !replication_position_take(&text, &self->last) ||
        !replication_number_take(&text, &since_ms) ||
        !replication_position_take(&text, &self->next) || self->next.ledger < 0 ||
        self->next.entry < -1)
        return admin_refuse(call, 400, "cluster and a range of seven numbers are needed");
    self->cluster = rt_bytes_of(cluster);
    self->since_ms = (uint64_t)since_ms;
    topic_run(call, TOPIC_ONE | TOPIC_CURRENT, each_search, topic_reply_result);
}

static const struct admin_route routes[] = {
    {"GET", TOPIC_PATH "/copiedTransactions", ADMIN_SUPERUSER, get_copies,
     sizeof(struct copies_call),
     "For the other cluster: list its transactions that have messages in this topic"},
};
const struct admin_table admin_standby_txn_copies = ADMIN_TABLE(routes);
