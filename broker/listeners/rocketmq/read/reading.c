#include "broker/listeners/rocketmq/read/reading.h"

#include "broker/listeners/rocketmq/core/access.h"
#include "broker/listeners/rocketmq/core/names.h"
#include "broker/listeners/rocketmq/topics/locators.h"

bool rocketmq_origin_needs_check(struct rocketmq_request *request,
                                 const struct proto_rocketmq_message *message,
                                 struct broker_access *access) {
    struct rocketmq_conn *conn = request->conn;
    const struct rt_bytes group = rocketmq_group_of_topic(message->topic);
    if (!group.size || broker_principal_is_superuser(&conn->principal)) return false;
    const struct rt_bytes origin = proto_rocketmq_property(message->properties, "RETRY_TOPIC");
    struct broker_name *name = rt_arena_alloc(&request->arena, sizeof(*name));
    if (!rocketmq_topic_resolve(conn->space, origin, &request->arena, name)) return false;
    *access =
        rocketmq_topic_access(request, name, rt_arena_copy(&request->arena, group), BROKER_OP_READ);
    return !broker_access_is_known(&conn->permitted, access);
}

// FINDING. If a log's offsets have jumped, a locator matches several offsets. A read at one of them
// skips the gap, so a search needs about one read per jump.

struct search {
    struct rocketmq_finding *finding;
    struct broker_name name;
    uint32_t queue;
    struct broker_scan *scan;
    int64_t wanted;
    struct broker_offset_lookup lookup;
    bool has_confirmed_end;
    struct proto_rocketmq_message *found;
    struct rt_task absent;
};

static void search_end(struct search *self, const struct broker_refusal *refusal) {
    broker_scan_close(self->scan);
    self->finding->done(self->finding, refusal, refusal ? NULL : self->found);
}

// Ignores the first half of an id, which is the address at which the client has reached the
// cluster.
static bool has_id(const struct proto_rocketmq_message *message, struct rt_bytes id) {
    enum { HALF = PROTO_ROCKETMQ_ID_DIGITS / 2 };
    const struct rt_bytes unique = proto_rocketmq_property(message->properties, "UNIQ_KEY");
    char own[PROTO_ROCKETMQ_ID_DIGITS];
    if (!id.size || unique.size) return !id.size || rt_bytes_equal(unique, id);
    proto_rocketmq_id_encode(message->store_host, message->locator, own);
    return rt_bytes_equal(rt_bytes_skip(id, HALF), RT_BYTES(own + HALF, HALF));
}

// Keeps the message if it matches. Returns false if it is the second match.
static bool message_keep_if_id_matches(struct search *self, const struct broker_message *stored) {
    struct rocketmq_request *request = self->finding->request;
    struct proto_rocketmq_message message;
    struct rt_buf scratch = {0};
    rocketmq_message_render(request->conn, self->finding->topic->given, self->queue, self->wanted,
                            stored, &scratch, &message);
    const bool fits = has_id(&message, self->finding->id), is_second = fits && self->found;
    if (fits && !is_second) {
        message.body = rt_arena_copy(&request->arena, message.body);
        message.properties = rt_arena_copy(&request->arena, message.properties);
        self->found = rt_arena_alloc(&request->arena, sizeof(message));
        *self->found = message;
        rocketmq_request_charge(request, 0);
    }
    rt_buf_fini(&scratch);
    return !is_second;
}

static void on_scan_read(void *context, enum broker_offset_outcome outcome);

static void wanted_offset_read(struct search *self) {
    broker_scan_seek(self->scan, self->wanted);
    broker_scan_read(self->scan, &(struct broker_scan_read){
                                     .bytes_max = 1, .done = on_scan_read, .context = self});
}

static void on_end_confirmed(struct broker_offset_lookup *lookup,
                             enum broker_offset_outcome outcome) {
    struct search *self = rt_container_of(lookup, struct search, lookup);
    if (outcome) return search_end(self, broker_offset_refusal(outcome));
    self->has_confirmed_end = true;
    if (self->wanted >= lookup->answer.bounds.stable) return search_end(self, NULL);
    wanted_offset_read(self);
}

// Confirms the log's end before giving up, since a broker that has lost the topic would not know
// its last messages.
static void search_continue_from_offset(struct search *self, int64_t least) {
    if (self->finding->has_offset) return search_end(self, NULL);
    self->wanted = rocketmq_locator_offset(self->finding->locator, least);
    if (self->wanted < broker_scan_bounds(self->scan).stable) return wanted_offset_read(self);
    if (self->found || self->has_confirmed_end) return search_end(self, NULL);
    self->lookup = (struct broker_offset_lookup){.query = {.subject = BROKER_OFFSET_CONFIRMED_END},
                                                 .done = on_end_confirmed};
    broker_offset_lookup_at_owner(self->finding->request->server->service, &self->name,
                                  &self->lookup);
}

static void on_scan_read(void *context, enum broker_offset_outcome outcome) {
    static const struct broker_refusal ambiguous = {BROKER_REASON_NOT_ALLOWED,
                                                    "Several messages of the queue have this id"};
    static const struct broker_refusal held_back = {
        BROKER_REASON_NOT_READY, "The read waits for memory, a dispatch rate or storage"};
    struct search *self = context;
    const struct broker_offset_bounds bounds = broker_scan_bounds(self->scan);
    int64_t work = INT64_MAX;
    if (outcome == BROKER_OFFSETS_OUT_OF_RANGE)
        return self->wanted < bounds.start ? search_continue_from_offset(self, bounds.start)
                                           : search_end(self, NULL);
    if (outcome) return search_end(self, broker_offset_refusal(outcome));
    const struct broker_message *stored = broker_scan_peek(self->scan, NULL, &work);
    const int64_t offset = broker_scan_offset(self->scan);
    if (offset > self->wanted || (!stored && offset >= bounds.stable))
        return search_continue_from_offset(self, offset);
    if (broker_scan_lacks_memory(self->scan)) return wanted_offset_read(self);
    if (!stored) return search_end(self, &held_back);
    if (!message_keep_if_id_matches(self, stored)) return search_end(self, &ambiguous);
    if (self->found && self->finding->id.size) return search_end(self, NULL);
    search_continue_from_offset(self, offset + 1);
}

static void on_message_absent(struct rt_task *task) {
    search_end(rt_container_of(task, struct search, absent), NULL);
}

int64_t rocketmq_queue_of_locator(const struct rocketmq_topic *topic, int64_t locator) {
    for (uint32_t queue = 0; queue < topic->partitions; queue++)
        if (rocketmq_locator_fits(locator, topic->given, queue)) return queue;
    return -1;
}

void rocketmq_finding_start(struct rocketmq_finding *finding) {
    struct rocketmq_request *request = finding->request;
    const struct rocketmq_topic *topic = finding->topic;
    struct search *self = rt_arena_zero(&request->arena, 1, sizeof(*self));
    self->finding = finding;
    const int64_t queue = rocketmq_queue_of_locator(topic, finding->locator);
    if (queue < 0) {
        rt_task_init(&self->absent, on_message_absent, "rocketmq.finding");
        return rt_defer(request->server->loop, &self->absent);
    }
    self->queue = (uint32_t)queue;
    self->name = rocketmq_queue_name(topic, self->queue, &request->arena);
    self->scan = broker_scan_open(request->server->service, &self->name);
    self->wanted =
        finding->has_offset ? finding->offset : rocketmq_locator_offset(finding->locator, 0);
    wanted_offset_read(self);
}

// FILTERS

bool rocketmq_need_filter_type(struct rocketmq_request *request, struct rt_bytes type,
                               bool *is_sql) {
    *is_sql = rt_bytes_equal(type, RT_BYTES_LITERAL("SQL92"));
    if (*is_sql || !type.size || rt_bytes_equal(type, RT_BYTES_LITERAL("TAG"))) return true;
    rocketmq_refuse(request, PROTO_ROCKETMQ_BAD_FILTER, "The type of a filter is TAG or SQL92");
    return false;
}

struct filter_expression *rocketmq_need_filter(struct rocketmq_request *request, bool is_sql,
                                               struct rt_bytes text) {
    struct rt_why why;
    struct filter_expression *filter = broker_scan_filter_new(is_sql, text, &why);
    if (!filter)
        rocketmq_refuse(request, PROTO_ROCKETMQ_BAD_FILTER, "The filter is invalid: %s", why.text);
    return filter;
}
