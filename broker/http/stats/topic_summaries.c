// GET /admin/v2/broker-stats/topic-summaries: one line for each topic of this broker: traffic,
// backlog, and the blocked subscription. For lists that people search and sort.
//
// There may be very many topics, so they are looked at in slices, one in each turn, and only the
// first `limit` rows of the requested order are kept.
//
// Query: `search` (a part of the name, in any case), `sort` (a column, see `columns`), `limit`,
// `state=blocked` (only topics with a blocked subscription), `includeSystemTopic`, and
// `broker` (the id of another broker, which then answers). `mergePartitions=true` gives one row for
// the partitions that a topic has on this broker, and `history=true` adds a coarse last hour. A
// POST asks only about the topics whose full names are the keys of its body, and their partitions.
// `deadLetters=true` chooses the topics of dead letters; their backlog is that of `holder`.
// With `groups=true` the rows describe only Pulsar's consumers, and `groups` has the lag of each
// group and queue of the other protocols, partition by partition. `details=true` adds
// topic_details.h to rows that are not merged. `after` leaves out the names up to this one.
#include <stdlib.h>
#include <string.h>

#include "broker/http/call/fields.h"
#include "broker/http/call/redirect.h"
#include "broker/http/stats/lag.h"
#include "broker/http/stats/rate_history.h"
#include "broker/http/stats/topic_details.h"
#include "broker/features/offsets/offsets.h"
#include "broker/features/queues/shared/holders.h"
#include "broker/features/replication/replication.h"
#include "broker/features/trends/stalls.h"
#include "broker/storage/log/managed_stats.h"

enum {
    SLICE = 500,  // topics in one turn
    LIMIT = 100,
    LIMIT_MAX = 5000,
    HISTORY_POINTS = 30,
    HISTORY_ROWS_MAX = 200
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
    enum broker_block reason;
    uint64_t backlog;
    bool holds_letters;
};

struct summary {
    char *name;
    double values[COLUMN_COUNT];
    uint64_t messages_in, messages_out;
    struct blocked blocked;
    char *holder;         // the subscription that keeps dead letters; NULL: none, or not asked for
    uint32_t partitions;  // that were merged
    bool has_offsets;
    int64_t end_offset;
    json_t *offset_jumps;          // NULL: none
    json_t *details;               // NULL: none
    struct trend_sample *history;  // HISTORY_POINTS; NULL: none
};

// The partitions of one topic that were seen so far.
struct merged {
    UT_hash_handle hh;
    struct summary row;
};

struct summaries {
    struct admin_call call;
    const char *search, *after;
    struct rt_bytes tenant, space;  // only topics of this namespace; empty: all
    enum column column;
    size_t limit;
    bool only_blocked, has_system, merges, has_history, has_details;
    bool is_cut;          // the first `limit` rows are sorted
    const json_t *names;  // NULL: all
    bool only_letters;
    bool is_loading;  // topics of bundles that this broker has taken may be missing
    const struct broker_subscription *holder;  // of the topic that is being looked at
    size_t history_points, steps_per_point;

    struct merged *merged;  // uthash by name
    struct summary *rows;   // room for twice `limit`
    size_t count, topics, matched, blocked;
    struct summary totals;   // of all topics that match
    json_t *groups;          // NULL: not asked for
    size_t group_counts[2];  // by whether they are blocked
    json_t *unreplicated;    // entries of all topics, by the cluster that lacks them
    struct broker_walk walk;
    struct rt_task task;
};

static struct summaries *summaries_of(struct admin_call *call) {
    return rt_container_of(call, struct summaries, call);
}

// ORDER

static void summary_free(struct summary *row) {
    rt_free(row->name);
    rt_free(row->holder);
    rt_free(row->history);
    json_decref(row->offset_jumps);
    json_decref(row->details);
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

static void rows_sort_and_truncate(struct summaries *self) {
    if (self->count) qsort(self->rows, self->count, sizeof(*self->rows), summary_compare);
    while (self->count > self->limit) summary_free(&self->rows[--self->count]);
    self->is_cut = true;
}

static bool is_after_page(const struct summaries *self, const char *name) {
    return self->is_cut && self->column == COLUMN_NAME &&
           strcmp(name, self->rows[self->limit - 1].name) > 0;
}

// BLOCKED SUBSCRIPTIONS

// Keeps the blocked subscription with the largest backlog. One that only lacks a consumer ranks
// below all others, since that may be intended.
static void worst_blocked_update(struct blocked *kept, const struct broker_subscription *item) {
    enum broker_block reason = broker_stall_reason(item);
    if (reason == BROKER_GOES_ON) return;
    uint64_t backlog = admin_lag_of(item).messages;
    bool is_fault = reason != BROKER_BLOCK_NO_CONSUMERS;
    bool has_fault = kept->subscription && kept->reason != BROKER_BLOCK_NO_CONSUMERS;
    if (is_fault == has_fault ? backlog <= kept->backlog : has_fault) return;
    rt_free(kept->subscription);
    *kept =
        (struct blocked){rt_strdup(item->name), reason, backlog, queue_holds_dead_letters(item)};
}

// LOOKING AT TOPICS

static bool is_topic_selected(const struct summaries *self, const struct broker_topic *topic) {
    if (topic->state != BROKER_TOPIC_READY || !topic->log) return false;
    if (!self->has_system && broker_topic_is_internal(&topic->name)) return false;
    struct rt_bytes whole = broker_trend_name(&topic->name);
    if (self->names && !json_object_getn(self->names, (const char *)whole.data, whole.size))
        return false;
    return !self->tenant.size || (rt_bytes_equal(topic->name.tenant, self->tenant) &&
                                  rt_bytes_equal(topic->name.space, self->space) &&
                                  !admin_is_denied(&self->call, BROKER_LOOKUP, topic->name.full));
}

static bool is_visible(const struct summaries *self, const struct broker_topic *topic,
                       const char *subscription) {
    return admin_sees_subscription(&self->call, &topic->name, rt_bytes_of(subscription));
}

static bool subscription_counts_for_row(const struct summaries *self,
                                        const struct broker_subscription *item) {
    const enum broker_audience audience = broker_audience_of(item);
    if (self->only_letters) return item == self->holder;
    return item->cursor && is_visible(self, item->topic, item->name) &&
           (self->groups ? audience == BROKER_AUDIENCE_PULSAR : audience != BROKER_AUDIENCE_BROKER);
}

// Returns whether the topic holds dead letters. A client's own dead-letter policy marks no
// subscription, so its topic is recognised only by "-DLQ" in the name.
static bool dead_letters_find(struct summaries *self, const struct broker_topic *topic) {
    const bool is_named =
        strstr(topic->full + topic->name.full.size - topic->name.local.size, "-DLQ") != NULL;
    self->holder = NULL;
    for (const struct broker_subscription *at = topic->subscriptions; at; at = at->hh.next) {
        if (!at->cursor || !is_visible(self, topic, at->name)) continue;
        if (queue_holds_dead_letters(at)) {
            self->holder = at;
            return true;
        }
        if (is_named && broker_audience_of(at) == BROKER_AUDIENCE_PULSAR &&
            (!self->holder || strcmp(at->name, self->holder->name) < 0))
            self->holder = at;
    }
    return is_named;
}

// Adds a group's row. Blocked and merely lagging groups have separate limits, so that lagging
// groups cannot crowd out blocked ones.
static void group_row_add_within_limit(struct summaries *self, json_t *row) {
    if (row && self->group_counts[json_object_get(row, "reason") != NULL]++ < self->limit)
        json_array_append(self->groups, row);
    json_decref(row);
}

static void groups_add(struct summaries *self, const struct broker_topic *topic) {
    for (const struct broker_subscription *at = topic->subscriptions; at; at = at->hh.next)
        if (is_visible(self, topic, at->name)) group_row_add_within_limit(self, admin_lag_json(at));
    for (const struct broker_uncommitted *at = NULL; (at = broker_uncommitted_next(topic, at));)
        if (is_visible(self, topic, at->subscription))
            group_row_add_within_limit(self, admin_uncommitted_json(topic, at));
}

static void values_fill(const struct summaries *self, const struct broker_topic *topic,
                        double values[COLUMN_COUNT]) {
    const struct broker_subscription *item = topic->subscriptions;
    uint64_t now_ns = rt_loop_now(topic->loop);
    values[COLUMN_RATE_IN] = BROKER_RATE(topic->in, messages, now_ns);
    values[COLUMN_RATE_OUT] = BROKER_RATE(topic->out, messages, now_ns);
    values[COLUMN_BYTES_IN] = BROKER_RATE(topic->in, bytes, now_ns);
    values[COLUMN_BYTES_OUT] = BROKER_RATE(topic->out, bytes, now_ns);
    values[COLUMN_STORED] = (double)managed_ledger_bytes_behind(topic->log, 0);
    values[COLUMN_PRODUCERS] = topic->admission.count;
    for (; item; item = item->hh.next) {
        if (!is_visible(self, topic, item->name)) continue;
        values[COLUMN_SUBSCRIPTIONS]++;
        values[COLUMN_CONSUMERS] += item->consumer_count;
        if (subscription_counts_for_row(self, item))
            values[COLUMN_BACKLOG] += (double)admin_lag_of(item).messages;
    }
}

// Clients and subscriptions are usually on all partitions, so they are not added up.
static void row_add_topic(const struct summaries *self, struct summary *row,
                          const struct broker_topic *topic) {
    double values[COLUMN_COUNT] = {0};
    values_fill(self, topic, values);
    for (int i = 0; i < COLUMN_COUNT; i++) {
        if (i < COLUMN_PRODUCERS)
            row->values[i] += values[i];
        else if (values[i] > row->values[i])
            row->values[i] = values[i];
    }
    if (self->holder && !row->holder) row->holder = rt_strdup(self->holder->name);
    row->messages_in += broker_passed(topic->in)->messages.count;
    row->messages_out += broker_passed(topic->out)->messages.count;
    for (const struct broker_subscription *item = topic->subscriptions; item; item = item->hh.next)
        if (subscription_counts_for_row(self, item)) worst_blocked_update(&row->blocked, item);
}

// Takes ownership of the row's texts.
static void row_add_if_matching(struct summaries *self, struct summary *row) {
    self->blocked += row->blocked.subscription != NULL;
    if (self->only_blocked && !row->blocked.subscription) return summary_free(row);
    self->matched++;
    for (int i = 0; i < COLUMN_COUNT; i++) self->totals.values[i] += row->values[i];
    self->totals.messages_in += row->messages_in;
    self->totals.messages_out += row->messages_out;
    row->values[COLUMN_NAME] = self->column == COLUMN_NAME ? 0 : row->values[self->column];
    if (self->count == 2 * self->limit) rows_sort_and_truncate(self);
    self->rows[self->count++] = *row;
}

static void partition_merge(struct summaries *self, const struct broker_topic *topic) {
    struct rt_bytes whole = broker_trend_name(&topic->name);
    struct merged *merged = NULL;
    HASH_FIND(hh, self->merged, whole.data, whole.size, merged);
    if (!merged) {
        merged = RT_NEW(struct merged);
        merged->row.name = rt_strdup(topic->full);
        merged->row.name[whole.size] = '\0';
        HASH_ADD_KEYPTR(hh, self->merged, merged->row.name, whole.size, merged);
    }
    merged->row.partitions++;
    row_add_topic(self, &merged->row, topic);
}

static void replicators_add(struct summaries *self, const struct broker_topic *topic) {
    for (const struct broker_subscription *item = topic->cursors; item; item = item->hh.next) {
        const char *cluster = broker_replication_cluster(item);
        if (!cluster) continue;
        json_int_t sum = json_integer_value(json_object_get(self->unreplicated, cluster));
        field_int(self->unreplicated, cluster, (uint64_t)sum + broker_subscription_backlog(item));
    }
}

static void topic_summarize(struct summaries *self, struct broker_topic *topic) {
    if (!is_topic_selected(self, topic)) return;
    self->topics++;
    replicators_add(self, topic);
    const char *found = strcasestr(topic->full, self->search);
    if (!found || (self->after && strcmp(topic->full, self->after) <= 0)) return;
    if (self->only_letters && !dead_letters_find(self, topic)) return;
    if (self->groups) groups_add(self, topic);
    if (self->merges && topic->name.partition >= 0) {
        size_t end = (size_t)(found - topic->full) + strlen(self->search);
        if (end <= broker_trend_name(&topic->name).size) partition_merge(self, topic);
        return;
    }
    struct summary row = {.name = rt_strdup(topic->full)};
    struct broker_offset_bounds bounds = {0};
    row.has_offsets = self->names && broker_offsets_bounds(topic, &bounds);
    row.end_offset = bounds.end;
    if (row.has_offsets) row.offset_jumps = admin_offset_jumps_json(topic);
    if (self->has_details && !is_after_page(self, row.name))
        row.details = admin_topic_details(&self->call, topic);
    row_add_topic(self, &row, topic);
    row_add_if_matching(self, &row);
}

// A point is the average of several steps.
static void histories_add(struct admin_call *call) {
    struct summaries *self = summaries_of(call);
    size_t width = self->steps_per_point, steps = self->history_points * width;
    for (size_t i = 0; i < self->count && i < HISTORY_ROWS_MAX; i++) {
        struct summary *row = &self->rows[i];
        struct trend_sample samples[TREND_STEPS] = {0};
        if (!row->history) row->history = rt_alloc_zero(HISTORY_POINTS, sizeof(*row->history));
        (void)broker_trends_read(call->site->topics, TREND_OF_TOPIC, rt_bytes_of(row->name),
                                 samples, steps);
        for (size_t step = 0; step < steps; step++) {
            for (int j = 0; j < TREND_STATS; j++)
                row->history[step / width].values[j] += samples[step].values[j] / (double)width;
        }
    }
}

// REPLY

static json_t *row_json(const struct summary *row, size_t points) {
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
    if (row->partitions) field_int(out, "partitions", row->partitions);
    if (row->holder) field_text(out, "holder", rt_bytes_of(row->holder));
    if (row->has_offsets) field_int(out, "endOffset", (uint64_t)row->end_offset);
    if (row->offset_jumps) json_object_set(out, "offsetJumps", row->offset_jumps);
    if (row->details) json_object_set(out, "details", row->details);
    if (row->history) {
        json_object_set_new(out, "msgRateInHistory",
                            rate_history_json(row->history, points, TREND_MESSAGES_IN));
        json_object_set_new(out, "msgBacklogHistory",
                            rate_history_json(row->history, points, TREND_BACKLOG));
    }
    if (row->blocked.subscription)
        json_object_set_new(out, "blocked",
                            json_pack("{s:s, s:s, s:I}", "subscription", row->blocked.subscription,
                                      "reason", broker_block_name(row->blocked.reason),
                                      "msgBacklog", (json_int_t)row->blocked.backlog));
    if (row->blocked.holds_letters)
        field_bool(json_object_get(out, "blocked"), "holdsDeadLetters", true);
    return out;
}

static void summaries_reply(struct admin_call *call) {
    struct summaries *self = summaries_of(call);
    json_t *list = json_array();
    for (size_t i = 0; i < self->count; i++) {
        json_array_append_new(list, row_json(&self->rows[i], self->history_points));
        summary_free(&self->rows[i]);
    }
    rt_free(self->rows);
    json_t *out = json_object();
    admin_brokers_describe(call, out);
    if (self->has_history) field_int(out, "stepSeconds", self->steps_per_point * TREND_STEP_S);
    if (self->has_details) field_bool(out, "hasDetails", true);
    if (self->is_loading) field_bool(out, "loading", true);
    field_int(out, "topicCount", self->topics);
    field_int(out, "matchedCount", self->matched);
    field_int(out, "blockedCount", self->blocked);
    json_object_set_new(out, "totals", row_json(&self->totals, 0));
    json_object_set_new(out, "replicationBacklogs", self->unreplicated);
    json_object_set_new(out, "topics", list);
    if (self->groups) json_object_set_new(out, "groups", self->groups);
    admin_reply_json(call, out);
}

static void merged_rows_offer(struct rt_task *task) {
    struct summaries *self = rt_container_of(task, struct summaries, task);
    struct broker_topics *topics = self->call.site->topics;
    for (unsigned i = 0; i < SLICE && self->merged; i++) {
        struct merged *merged = self->merged;
        HASH_DEL(self->merged, merged);
        row_add_if_matching(self, &merged->row);
        rt_free(merged);
    }
    if (self->merged) return rt_defer(topics->loop, task);
    rows_sort_and_truncate(self);
    if (!self->has_history) return summaries_reply(&self->call);
    size_t steps = broker_trends_length(topics);
    self->steps_per_point = steps ? (steps + HISTORY_POINTS - 1) / HISTORY_POINTS : 1;
    self->history_points = steps / self->steps_per_point;
    admin_visit_all(&self->call, histories_add, summaries_reply);
}

// Refuses with 404 if the namespace does not exist. This is checked only if this broker has listed
// no topic. After other errors the list stays empty.
static void on_namespace_read(struct admin_call *call, rt_err err) {
    struct summaries *self = summaries_of(call);
    if (err == RT_ENOTFOUND) {
        rt_free(self->rows);
        json_decref(self->unreplicated);
        json_decref(self->groups);
        return admin_refuse(call, 404, "Namespace does not exist");
    }
    rt_task_init(&self->task, merged_rows_offer, "admin.topic_summaries");
    merged_rows_offer(&self->task);
}

static void rows_finish(struct admin_call *call) {
    const struct summaries *self = summaries_of(call);
    if (self->topics || self->names || !self->tenant.size) return on_namespace_read(call, RT_OK);
    admin_read(call, on_namespace_read);
}

static void shard_begin(struct admin_call *call);

static void topics_summarize(struct rt_task *task) {
    struct summaries *self = rt_container_of(task, struct summaries, task);
    struct admin_call *call = &self->call;
    for (unsigned i = 0; i < SLICE && self->walk.next; i++) {
        topic_summarize(self, self->walk.next);
        self->walk.next = self->walk.next->hh.next;
    }
    if (self->walk.next) return rt_defer(call->site->topics->loop, &self->task);
    broker_walk_end(call->site->topics, &self->walk);
    if (call->shard + 1 < call->site->shard_count)
        admin_visit(call, call->shard + 1, shard_begin);
    else
        admin_visit(call, 0, rows_finish);
}

static void shard_begin(struct admin_call *call) {
    struct summaries *self = summaries_of(call);
    self->is_loading |= !rt_list_is_empty(&call->site->topics->bundle_loads.items);
    broker_walk_add(call->site->topics, &self->walk);
    self->walk.next = call->site->topics->items;
    rt_task_init(&self->task, topics_summarize, "admin.topic_summaries");
    topics_summarize(&self->task);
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
    self->merges = admin_query_is_true(call, "mergePartitions", false);
    self->only_letters = admin_query_is_true(call, "deadLetters", false);
    self->has_history = admin_query_is_true(call, "history", false);
    self->has_details = admin_query_is_true(call, "details", false);
    self->after = admin_query(call, "after");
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

static void summaries_begin(struct admin_call *call) {
    struct summaries *self = summaries_of(call);
    if (!options_read(self) || !admin_is_for_this_broker(call)) return;
    if (strcmp(call->route->method, "POST") == 0) {
        if (!admin_body_parse(call)) return;
        if (!json_is_object(call->body))
            return admin_refuse(call, 400, "The body must be an object whose keys are topics");
        self->names = call->body;
    }
    self->unreplicated = json_object();
    if (admin_query_is_true(call, "groups", false)) self->groups = json_array();
    self->rows = rt_alloc_zero(2 * self->limit, sizeof(*self->rows));
    shard_begin(call);
}

static void get_namespace_summaries(struct admin_call *call) {
    struct summaries *self = summaries_of(call);
    self->tenant = rt_bytes_of(admin_param(call, "tenant"));
    self->space = rt_bytes_of(admin_param(call, "namespace"));
    if (admin_namespace_path_set(call)) summaries_begin(call);
}

static const struct admin_route routes[] = {
    {"GET", "/admin/v2/broker-stats/topic-summaries", ADMIN_MONITOR, summaries_begin,
     .call_size = sizeof(struct summaries),
     .help = "Search and sort the topics of a broker, with traffic, backlog and what blocks them"},
    {"GET", "/admin/v2/namespaces/:tenant/:namespace/topicSummaries", ADMIN_GET_TOPICS,
     get_namespace_summaries, sizeof(struct summaries),
     "Search and sort the topics of a namespace on a broker"},
    {"POST", "/admin/v2/broker-stats/topic-summaries", ADMIN_MONITOR, summaries_begin,
     sizeof(struct summaries), "Get the summaries of named topics on a broker"},
    {"POST", "/admin/v2/namespaces/:tenant/:namespace/topicSummaries", ADMIN_GET_TOPICS,
     get_namespace_summaries, sizeof(struct summaries),
     "Get the summaries of named topics of a namespace on a broker"},
};
const struct admin_table admin_topic_summaries = ADMIN_TABLE(routes);
