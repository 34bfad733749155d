// GET /admin/v2/broker-stats/topic-summaries: one line for each topic of this broker: traffic,
// backlog, and the blocked subscription. For lists that people search and sort.
//
// There may be very many topics, so they are looked at in slices, one in each turn, and only the
// first `limit` rows of the requested order are kept.
//
// Query: `search` (a part of the name, in any case), `sort` (a column, see `columns`), `limit`,
// `state=blocked` (only topics with a blocked subscription), `includeSystemTopic`, and
// `broker` (the id of another broker, which then answers).
#include <stdlib.h>
#include <string.h>

#include "broker/http/call/fields.h"
#include "broker/http/call/redirect.h"
#include "broker/storage/log/managed_stats.h"
#include "broker/topic/blocked_reason.h"

enum {
    SLICE = 500,  // topics in one turn
    LIMIT = 100,
    LIMIT_MAX = 5000,
    QUIET_MS = 30000  // see is_blocked
};

enum column {
    COLUMN_NAME,
    COLUMN_RATE_IN,
    COLUMN_RATE_OUT,
    COLUMN_BYTES_IN,
    COLUMN_BYTES_OUT,
    COLUMN_BACKLOG,
    COLUMN_STORED,
    COLUMN_PRODUCERS,
    COLUMN_CONSUMERS,
    COLUMN_SUBSCRIPTIONS,
    COLUMN_COUNT
};
// Names of the JSON members, and values of `sort`. Numbers are sorted with the largest one first.
static const char *const columns[COLUMN_COUNT] = {
    "topic",      "msgRateIn",   "msgRateOut", "msgThroughputIn", "msgThroughputOut",
    "msgBacklog", "storageSize", "producers",  "consumers",       "subscriptions"};

struct blocked {
    char *subscription;  // NULL: none is blocked
    const char *reason;
    uint64_t backlog;
};

struct summary {
    char *name;
    double values[COLUMN_COUNT];
    uint64_t messages_in, messages_out;
    struct blocked blocked;
};

struct summaries {
    struct admin_call call;
    const char *search;
    struct rt_bytes tenant, space;  // only topics of this namespace; empty: all
    enum column column;
    size_t limit;
    bool only_blocked, has_system;

    struct summary *rows;  // room for twice `limit`
    size_t count, topics, matched, blocked;
    struct summary totals;  // of all topics that match
    struct broker_walk walk;
    struct rt_task task;
};

static struct summaries *summaries_of(struct admin_call *call) {
    return rt_container_of(call, struct summaries, call);
}

// ORDER

static void summary_free(struct summary *row) {
    rt_free(row->name);
    rt_free(row->blocked.subscription);
}

// qsort passes no context, so each row has its sort key in values[COLUMN_NAME]. It is 0 if the rows
// are sorted by name.
static int summary_compare(const void *a, const void *b) {
    const struct summary *x = a, *y = b;
    double left = x->values[COLUMN_NAME], right = y->values[COLUMN_NAME];
    if (left != right) return left < right ? 1 : -1;
    return strcmp(x->name, y->name);
}

static void rows_cut(struct summaries *self) {
    if (self->count) qsort(self->rows, self->count, sizeof(*self->rows), summary_compare);
    while (self->count > self->limit) summary_free(&self->rows[--self->count]);
}

// BLOCKED SUBSCRIPTIONS

// With these reasons a subscription needs help. Others end by themselves, unless the consumers have
// acknowledged nothing for a while.
static bool needs_help(enum broker_block block) {
    return block == BROKER_BLOCK_NO_CONSUMERS || block == BROKER_BLOCK_UNACKED ||
           block == BROKER_BLOCK_NO_OWNER || block == BROKER_BLOCK_LOST ||
           block == BROKER_BLOCK_UNREADABLE || block == BROKER_BLOCK_ABSENT;
}

static bool ends_itself(enum broker_block block) {
    return block == BROKER_GOES_ON || block == BROKER_BLOCK_MOVED ||
           block == BROKER_BLOCK_CAUGHT_UP || block == BROKER_BLOCK_TAKEOVER ||
           block == BROKER_BLOCK_DELAYED || block == BROKER_BLOCK_READING ||
           block == BROKER_BLOCK_MIRROR;
}

static bool is_blocked(const struct broker_subscription *item, enum broker_block block) {
    const struct broker_times *times = &item->times;
    uint64_t last_ms = times->acked > times->flow ? times->acked : times->flow;
    if (needs_help(block) || ends_itself(block)) return needs_help(block);
    return last_ms + QUIET_MS < broker_stats_now_ms(item->topic->topics);
}

// Finds the blocked subscription with the largest backlog. One that only lacks a consumer, which
// may be intended, does not hide one that is blocked for another reason.
static void blocked_find(const struct broker_topic *topic, struct blocked *found) {
    const struct broker_subscription *item = topic->subscriptions, *worst = NULL;
    struct broker_blocked_reason whys[BROKER_WHYS_MAX];
    bool has_fault = false;
    for (; item; item = item->hh.next) {
        uint64_t backlog = item->cursor ? broker_subscription_backlog(item) : 0;
        if (!backlog || (has_fault && backlog <= found->backlog)) continue;
        broker_subscription_blocked_reason(item, whys);
        if (!is_blocked(item, whys[0].block)) continue;
        bool is_fault = whys[0].block != BROKER_BLOCK_NO_CONSUMERS;
        if (!is_fault && (has_fault || backlog <= found->backlog)) continue;
        has_fault = is_fault;
        worst = item;
        found->backlog = backlog;
        found->reason = broker_block_name(whys[0].block);
    }
    if (worst) found->subscription = rt_strdup(worst->name);
}

// LOOKING AT TOPICS

static bool is_chosen(const struct summaries *self, const struct broker_topic *topic) {
    if (topic->state != BROKER_TOPIC_READY || !topic->log) return false;
    if (!self->has_system && broker_topic_is_internal(&topic->name)) return false;
    return !self->tenant.size || (rt_bytes_equal(topic->name.tenant, self->tenant) &&
                                  rt_bytes_equal(topic->name.space, self->space));
}

static void values_fill(const struct broker_topic *topic, double values[COLUMN_COUNT]) {
    const struct broker_subscription *item = topic->subscriptions;
    uint64_t now_ns = rt_loop_now(topic->loop);
    values[COLUMN_RATE_IN] = BROKER_RATE(topic->in, messages, now_ns);
    values[COLUMN_RATE_OUT] = BROKER_RATE(topic->out, messages, now_ns);
    values[COLUMN_BYTES_IN] = BROKER_RATE(topic->in, bytes, now_ns);
    values[COLUMN_BYTES_OUT] = BROKER_RATE(topic->out, bytes, now_ns);
    values[COLUMN_STORED] = (double)managed_ledger_bytes_behind(topic->log, 0);
    values[COLUMN_PRODUCERS] = topic->admission.count;
    for (; item; item = item->hh.next) {
        values[COLUMN_SUBSCRIPTIONS]++;
        values[COLUMN_CONSUMERS] += item->consumer_count;
        if (item->cursor) values[COLUMN_BACKLOG] += (double)broker_subscription_backlog(item);
    }
}

static void topic_look(struct summaries *self, const struct broker_topic *topic) {
    struct summary row = {.messages_in = broker_passed(topic->in)->messages.count,
                          .messages_out = broker_passed(topic->out)->messages.count};
    if (!is_chosen(self, topic)) return;
    self->topics++;
    if (!strcasestr(topic->full, self->search)) return;
    blocked_find(topic, &row.blocked);
    self->blocked += row.blocked.subscription != NULL;
    if (self->only_blocked && !row.blocked.subscription) return;
    self->matched++;
    values_fill(topic, row.values);
    for (int i = 0; i < COLUMN_COUNT; i++) self->totals.values[i] += row.values[i];
    self->totals.messages_in += row.messages_in;
    self->totals.messages_out += row.messages_out;
    row.values[COLUMN_NAME] = self->column == COLUMN_NAME ? 0 : row.values[self->column];
    row.name = rt_strdup(topic->full);
    if (self->count == 2 * self->limit) rows_cut(self);
    self->rows[self->count++] = row;
}

// REPLY

static json_t *row_json(const struct summary *row) {
    json_t *out = json_object();
    if (row->name) field_text(out, columns[COLUMN_NAME], rt_bytes_of(row->name));
    for (int i = COLUMN_NAME + 1; i < COLUMN_COUNT; i++) {
        if (i < COLUMN_BACKLOG)
            field_real(out, columns[i], row->values[i]);
        else
            field_int(out, columns[i], (uint64_t)row->values[i]);
    }
    field_int(out, "msgInCounter", row->messages_in);
    field_int(out, "msgOutCounter", row->messages_out);
    if (row->blocked.subscription)
        json_object_set_new(out, "blocked",
                            json_pack("{s:s, s:s, s:I}", "subscription", row->blocked.subscription,
                                      "reason", row->blocked.reason, "msgBacklog",
                                      (json_int_t)row->blocked.backlog));
    return out;
}

static void summaries_reply(struct admin_call *call) {
    struct summaries *self = summaries_of(call);
    json_t *list = json_array();
    rows_cut(self);
    for (size_t i = 0; i < self->count; i++) {
        json_array_append_new(list, row_json(&self->rows[i]));
        summary_free(&self->rows[i]);
    }
    rt_free(self->rows);
    json_t *out = json_object();
    field_text(out, "broker", rt_bytes_of(admin_broker_id(call->admin)));
    json_object_set_new(out, "brokers", admin_broker_ids(call));
    field_int(out, "topicCount", self->topics);
    field_int(out, "matchedCount", self->matched);
    field_int(out, "blockedCount", self->blocked);
    json_object_set_new(out, "totals", row_json(&self->totals));
    json_object_set_new(out, "topics", list);
    admin_reply_json(call, out);
}

static void shard_begin(struct admin_call *call);

static void slice_run(struct rt_task *task) {
    struct summaries *self = rt_container_of(task, struct summaries, task);
    struct admin_call *call = &self->call;
    for (unsigned i = 0; i < SLICE && self->walk.next; i++) {
        topic_look(self, self->walk.next);
        self->walk.next = self->walk.next->hh.next;
    }
    if (self->walk.next) return rt_defer(call->site->topics->loop, &self->task);
    broker_walk_end(call->site->topics, &self->walk);
    if (call->shard + 1 < call->site->shard_count)
        admin_visit(call, call->shard + 1, shard_begin);
    else
        admin_visit(call, 0, summaries_reply);
}

static void shard_begin(struct admin_call *call) {
    struct summaries *self = summaries_of(call);
    broker_walk_add(call->site->topics, &self->walk);
    self->walk.next = call->site->topics->items;
    rt_task_init(&self->task, slice_run, "admin.topic_summaries");
    slice_run(&self->task);
}

// REQUEST

// Returns false after refusing the call.
static bool options_read(struct summaries *self) {
    struct admin_call *call = &self->call;
    const char *sort = admin_query(call, "sort"), *limit = admin_query(call, "limit");
    const char *state = admin_query(call, "state"), *search = admin_query(call, "search");
    char *end = NULL;
    self->search = search ? search : "";
    self->limit = limit ? strtoul(limit, &end, 10) : LIMIT;
    self->only_blocked = state && strcmp(state, "blocked") == 0;
    self->has_system = admin_query_is_true(call, "includeSystemTopic", false);
    while (sort && self->column < COLUMN_COUNT && strcmp(sort, columns[self->column]) != 0)
        self->column++;
    if ((end && *end) || !self->limit || self->limit > LIMIT_MAX)
        admin_refuse(call, 400, "limit must be a number from 1 to %d", LIMIT_MAX);
    else if (self->column == COLUMN_COUNT)
        admin_refuse(call, 400, "sort must be the name of a member, such as msgBacklog");
    else if (state && !self->only_blocked)
        admin_refuse(call, 400, "state must be blocked");
    else
        return true;
    return false;
}

// Redirects the call to the broker in the query.
static void elsewhere(struct admin_call *call, const char *id) {
    const struct broker_peer *peer = broker_peers_find(broker_owners_peers(call->site->owners), id);
    struct broker_urls urls;
    if (!peer || !broker_urls_read(peer->record, "", call->arena, &urls))
        return admin_refuse(call, 404, "No broker with this id is running");
    admin_redirect(call, &urls, false, "broker");
}

static void summaries_begin(struct admin_call *call) {
    struct summaries *self = summaries_of(call);
    const char *broker = admin_query(call, "broker");
    if (!options_read(self)) return;
    if (broker && strcmp(broker, admin_broker_id(call->admin)) != 0) return elsewhere(call, broker);
    self->rows = rt_alloc_zero(2 * self->limit, sizeof(*self->rows));
    shard_begin(call);
}

static void get_of_space(struct admin_call *call) {
    struct summaries *self = summaries_of(call);
    self->tenant = rt_bytes_of(admin_param(call, "tenant"));
    self->space = rt_bytes_of(admin_param(call, "namespace"));
    summaries_begin(call);
}

static const struct admin_route routes[] = {
    {"GET", "/admin/v2/broker-stats/topic-summaries", ADMIN_SUPERUSER, summaries_begin,
     .call_size = sizeof(struct summaries),
     .help = "Search and sort the topics of a broker, with traffic, backlog and what blocks them"},
    {"GET", "/admin/v2/namespaces/:tenant/:namespace/topicSummaries", ADMIN_GET_TOPICS,
     get_of_space, sizeof(struct summaries),
     "Search and sort the topics of a namespace on a broker"},
};
const struct admin_table admin_topic_summaries = ADMIN_TABLE(routes);
