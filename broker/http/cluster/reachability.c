#include "broker/http/cluster/reachability.h"

#include "bookie/client/registry.h"
#include "broker/http/call/fields.h"
#include "broker/http/call/redirect.h"
#include "broker/http/cluster/accounts.h"
#include "broker/http/cluster/protection.h"
#include "broker/http/cluster/strain.h"
#include "broker/service/reach/metadata_survey.h"
#include "broker/service/reach/reach.h"
#include "broker/storage/log/absence.h"
#include "broker/storage/log/managed_stats.h"
#include "broker/storage/log/record_room.h"
#include "broker/storage/offload/custody.h"
#include "runtime/tls/tls_expiry.h"

enum { TIMEOUT_MS = 3000, STALLED_MS = 5000 };

struct bookie {
    struct view *view;
    const char *id;
    struct bookies_op op;
    bool is_asked;
};

struct view {
    struct admin_call call;
    json_t *answer;
    struct broker_metadata_survey survey;
    struct bookie *bookies;
    size_t bookie_count, left;
    struct rt_timer timeout;
    uint64_t lost_count;  // entries, since the start
    uint64_t stalled_count;
    const char *stalled_topic;
    uint64_t awaiting_count;  // topics whose readers wait for an entry
    const char *awaiting_topic, *awaiting_reason;
    uint64_t large_count;  // topics whose record is filling up
    unsigned largest_percent;
    const char *largest_topic;
};

static struct view *view_of(struct admin_call *call) {
    return rt_container_of(call, struct view, call);
}

static struct ledger_access *ledger_access_of(const struct view *self) {
    return &self->call.site->topics->storage->access;
}

// TOPICS

bool admin_topic_is_stalled(const struct broker_topic *topic) {
    return topic->state == BROKER_TOPIC_READY && topic->log &&
           managed_ledger_stalled_ns(topic->log) >= STALLED_MS * RT_NS_PER_MS;
}

static void record_size_check(struct view *self, const struct broker_topic *topic) {
    if (topic->state != BROKER_TOPIC_READY || !topic->log) return;
    unsigned percent = managed_ledger_record_percent(topic->log);
    if (percent < MANAGED_RECORD_LARGE_PERCENT) return;
    self->large_count++;
    if (percent <= self->largest_percent) return;
    self->largest_percent = percent;
    self->largest_topic = rt_arena_text(self->call.arena, topic->name.full);
}

static void records_describe(struct view *self) {
    json_t *records = json_object();
    field_int(records, "count", self->large_count);
    field_text(records, "topic", rt_bytes_of(self->largest_topic));
    field_int(records, "percent", self->largest_percent);
    field_int(records, "fullPercent", MANAGED_RECORD_FULL_PERCENT);
    json_object_set_new(self->answer, "largeRecords", records);
}

static void waiting_readers_check(struct view *self, const struct broker_topic *topic) {
    if (topic->state != BROKER_TOPIC_READY || !topic->log) return;
    const struct managed_absence *absence = managed_ledger_absence(topic->log);
    if (!absence || self->awaiting_count++) return;
    self->awaiting_topic = rt_arena_text(self->call.arena, topic->name.full);
    self->awaiting_reason = managed_absence_text(absence->err);
}

static void waiting_readers_describe(struct view *self) {
    json_t *waiting = json_object();
    field_int(waiting, "count", self->awaiting_count);
    field_text(waiting, "topic", rt_bytes_of(self->awaiting_topic));
    field_text(waiting, "reason", rt_bytes_of(self->awaiting_reason));
    json_object_set_new(self->answer, "waitingReaders", waiting);
}

static void topics_check(struct admin_call *call) {
    struct view *self = view_of(call);
    for (struct broker_topic *topic = call->site->topics->items; topic; topic = topic->hh.next) {
        if (admin_topic_is_stalled(topic) && self->stalled_count++ == 0)
            self->stalled_topic = rt_arena_text(call->arena, topic->name.full);
        record_size_check(self, topic);
        waiting_readers_check(self, topic);
        admin_protection_add_topic(self->answer, topic);
        admin_strain_add_topic(self->answer, topic);
    }
    self->lost_count += call->site->topics->lost_entries;
}

static void view_reply(struct admin_call *call) {
    struct view *self = view_of(call);
    uint64_t since_ns = 0;
    if (!meta_records_are_reachable(ledger_access_of(self)->records, &since_ns))
        field_int(self->answer, "metadataSilentSeconds",
                  (rt_loop_now(call->site->topics->loop) - since_ns) / RT_NS_PER_S);
    field_int(self->answer, "stalledTopicCount", self->stalled_count);
    if (self->stalled_topic)
        field_text(self->answer, "stalledTopic", rt_bytes_of(self->stalled_topic));
    if (self->lost_count)
        json_object_set_new(self->answer, "lostEntries",
                            json_pack("{s:I}", "count", (json_int_t)self->lost_count));
    if (self->large_count) records_describe(self);
    if (self->awaiting_count) waiting_readers_describe(self);
    json_object_set_new(self->answer, "memory",
                        admin_accounts_json(rt_loop_machine(call->site->topics->loop)));
    admin_reply_json(call, self->answer);
}

// SERVERS. The view maps each server's name to whether it has answered.

static void query_end(struct view *self) {
    if (--self->left) return;
    rt_timer_cancel(&self->timeout);
    admin_visit_all(&self->call, topics_check, view_reply);
}

static void on_servers_queried(struct broker_metadata_survey *survey, json_t *servers,
                               struct rt_bytes damage) {
    struct view *self = rt_container_of(survey, struct view, survey);
    const json_t *server;
    size_t i = 0;
    (void)damage;
    json_array_foreach(servers, i, server) {
        json_object_set(json_object_get(self->answer, "metadataServers"),
                        rt_json_text_of(server, "server"), json_object_get(server, "isRunning"));
    }
    json_decref(servers);
    query_end(self);
}

static void on_bookie_info_reply(struct bookies_op *op, enum bookies_result result,
                                 const struct bookies_answer *answer) {
    struct bookie *bookie = rt_container_of(op, struct bookie, op);
    (void)answer;
    bookie->is_asked = false;
    field_bool(json_object_get(bookie->view->answer, "bookies"), bookie->id, result == BOOKIES_OK);
    query_end(bookie->view);
}

static void on_timeout(struct rt_timer *timer) {
    struct view *self = rt_container_of(timer, struct view, timeout);
    for (size_t i = 0; i < self->bookie_count; i++) {
        if (self->bookies[i].is_asked)
            bookies_cancel(ledger_access_of(self)->bookies, &self->bookies[i].op);
    }
}

static void bookies_query(struct view *self) {
    const struct bookies_request request = {.kind = PROTO_BK_BOOKIE_INFO};
    struct ledger_access *access = ledger_access_of(self);
    self->bookie_count = bookie_registry_count(access->registry);
    self->bookies = rt_arena_zero(self->call.arena, self->bookie_count + 1, sizeof(struct bookie));
    self->left += self->bookie_count;
    for (size_t i = 0; i < self->bookie_count; i++) {
        struct bookie *bookie = &self->bookies[i];
        bookie->view = self;
        bookie->id = rt_arena_text(self->call.arena, bookie_registry_at(access->registry, i)->id);
        bookie->is_asked = true;
        bookies_send(access->bookies, &bookie->op, rt_bytes_of(bookie->id), &request,
                     on_bookie_info_reply);
    }
}

static void get_reachability(struct admin_call *call) {
    struct view *self = view_of(call);
    if (!admin_is_for_this_broker(call)) return;
    self->answer = broker_reach_describe(call->site->service);
    field_text(self->answer, "brokerId", rt_bytes_of(admin_broker_id(call->admin)));
    const struct rt_buf *open_ports = call->site->config->process.open_ports;
    if (open_ports && open_ports->size)
        field_text(self->answer, "openPorts", rt_buf_bytes(open_ports));
    struct rt_buf end = {0};
    rt_tls_first_end_print(&end);
    if (end.size) field_text(self->answer, "certificateEnd", rt_buf_bytes(&end));
    rt_buf_fini(&end);
    const struct offload_storage *storage = call->site->topics->storage->offload;
    if (offload_custody_is_denied(storage))
        json_object_set_new(self->answer, "copy",
                            json_pack("{s:s, s:b}", "reason", offload_custody_reason(storage),
                                      "isCertain",
                                      offload_custody_state(storage) == OFFLOAD_CUSTODY_COPY));
    admin_protection_describe(call, self->answer);
    admin_strain_describe(call->admin, self->answer);
    json_object_set_new(self->answer, "metadataServers", json_object());
    json_object_set_new(self->answer, "bookies", json_object());
    self->left = 1;
    self->survey.done = on_servers_queried;
    broker_metadata_survey_start(&self->survey, call->site->service);
    rt_timer_init(&self->timeout, rt_http_loop(call->http), on_timeout, "admin.reachability");
    rt_timer_after(&self->timeout, TIMEOUT_MS * RT_NS_PER_MS);
    bookies_query(self);
}

static const struct admin_route routes[] = {
    {"GET", "/admin/v2/brokers/reachability", ADMIN_MONITOR, get_reachability,
     .call_size = sizeof(struct view),
     .help = "Get the servers that this broker reaches, and its topics that cannot store messages"},
};
const struct admin_table admin_reachability = ADMIN_TABLE(routes);
