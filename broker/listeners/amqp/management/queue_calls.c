// Lists, purges and deletes queues.
#include "broker/listeners/amqp/management/fanout.h"
#include "broker/listeners/amqp/management/listing.h"
#include "broker/listeners/amqp/management/meters.h"
#include "broker/listeners/amqp/management/objects.h"
#include "broker/listeners/amqp/management/operations.h"
#include "broker/listeners/amqp/management/scopes.h"

// REQUESTS TO A QUEUE

const struct amqp_queue_definition *amqp_call_queue_access(struct amqp_call *call,
                                                           enum broker_operation operation) {
    struct amqp_guard guard = amqp_scope_guard(call->scopes);
    const struct amqp_queue_definition *queue =
        amqp_queue_access(guard.vhost, amqp_call_name(call), 0, &guard.error);
    if (queue &&
        amqp_guard_queue(&guard, operation == BROKER_OP_READ ? operation : BROKER_OP_CONFIGURE,
                         queue->address.name, AMQP_RIGHT_READ) &&
        amqp_guard_storage(&guard, operation, queue))
        return call->reason ? NULL : queue;
    amqp_call_refuse_error(call, &guard.error);
    return NULL;
}

void amqp_call_refuse_result(struct amqp_call *call, enum amqp_queue_result result) {
    if (result == AMQP_QUEUE_DELETED) return amqp_call_refuse_missing(call, "queue");
    if (result != AMQP_QUEUE_IN_USE && result != AMQP_QUEUE_NOT_EMPTY)
        return amqp_call_refuse(call, 503,
                                "a queue did not answer; the request may have taken effect");
    amqp_call_refuse(call, 400, "queue '%s' in vhost '%s' %s", amqp_call_argument(call, "name"),
                     call->scopes->name, result == AMQP_QUEUE_IN_USE ? "in use" : "not empty");
}

// A queue that has been deleted meanwhile needs no more work.
static void on_queue_answered(void *context, uint64_t cookie,
                              const struct amqp_queue_event *answer) {
    (void)cookie;
    if (answer->result && answer->result != AMQP_QUEUE_DELETED)
        amqp_call_refuse_result(context, answer->result);
    amqp_call_arrive(context);
}

void amqp_call_ask_queue(struct amqp_call *call, const struct amqp_queue_definition *queue,
                         struct amqp_queue_request request) {
    const struct amqp_destination destination = amqp_destination_of(queue);
    amqp_call_await(call);
    amqp_link_ask(call->server, &destination, &request,
                  (struct amqp_completion){.done = on_queue_answered, .context = call});
}

static void queue_purge(struct amqp_call *call) {
    const struct amqp_queue_definition *queue = amqp_call_queue_access(call, BROKER_OP_READ);
    if (queue && queue->terms.is_stream)
        amqp_call_refuse(call, 400, "queue.purge not supported by stream queues");
    else if (queue)
        amqp_call_ask_queue(call, queue, (struct amqp_queue_request){.kind = AMQP_REQUEST_PURGE});
}

static void queue_delete(struct amqp_call *call) {
    const struct amqp_queue_definition *queue = amqp_call_queue_access(call, BROKER_OP_DELETE);
    const struct amqp_queue_request request = {
        .kind = AMQP_REQUEST_DELETE,
        .deletion = {.if_unused = amqp_call_flag(call, "if-unused"),
                     .if_empty = amqp_call_flag(call, "if-empty")}};
    if (queue) amqp_call_ask_queue(call, queue, request);
}

const struct amqp_operation amqp_purge_queue = {AMQP_RIGHT_READ,
                                                {amqp_step_open_vhosts, queue_purge}};
const struct amqp_operation amqp_delete_queue = {AMQP_RIGHT_READ,
                                                 {amqp_step_open_vhosts, queue_delete}};

// ROWS

static void policies_add(json_t *row, const struct amqp_queue_definition *queue) {
    const struct amqp_policy *of_user = amqp_queue_policy(queue, false);
    const struct amqp_policy *of_operator = amqp_queue_policy(queue, true);
    json_t *effective = of_user ? amqp_table_json(of_user->definition) : json_object();
    json_t *limits = of_operator ? amqp_table_json(of_operator->definition) : NULL, *limit;
    const char *key;
    json_object_foreach(limits, key, limit) {
        const json_t *given = json_object_get(effective, key);
        // A negative limit means unlimited; the cast makes it compare as the largest.
        if (!json_is_integer(given) ||
            (uint64_t)json_integer_value(limit) < (uint64_t)json_integer_value(given))
            json_object_set(effective, key, limit);
    }
    json_decref(limits);
    json_object_set_new(row, "effective_policy_definition", effective);
    // Without this member NServiceBus assumes that there is no limit, and does not lift it.
    if (queue->terms.is_quorum)
        json_object_set_new(row, "delivery_limit",
                            queue->terms.delivery_limit == AMQP_NO_LIMIT
                                ? json_string("unlimited")
                                : json_integer((json_int_t)queue->terms.delivery_limit));
    json_object_set_new(row, "policy", of_user ? rt_json_text(of_user->name) : json_null());
    json_object_set_new(row, "operator_policy",
                        of_operator ? rt_json_text(of_operator->name) : json_null());
}

static void row_add(const struct amqp_scope *scope, const struct amqp_queue_definition *queue) {
    json_t *row = amqp_queue_json(queue, scope->name);
    json_object_set_new(row, "type", json_string(amqp_queue_type_name(&queue->terms)));
    // A stream counts entries, so a batch of another protocol counts as one message.
    if (queue->terms.is_stream) json_object_set_new(row, "messages_estimated", json_true());
    json_object_set_new(row, "exclusive", json_boolean(queue->is_exclusive));
    json_object_set_new(row, "id", amqp_queue_id_json(queue->address.id));
    if (queue->topic.size) json_object_set_new(row, "topic", rt_json_text(queue->topic));
    policies_add(row, queue);
    json_array_append_new(scope->call->rows, row);
}

static void named_row_add(const struct amqp_scope *scope, struct rt_bytes name) {
    const struct amqp_queue_definition *queue = amqp_queue_find(scope->vhost, name);
    if (queue) row_add(scope, queue);
}

static void queues_collect(struct amqp_call *call) {
    amqp_selection_begin(call, named_row_add);
    amqp_scopes_each (scope, call) {
        for (const struct amqp_queue_definition *at = NULL;
             (at = amqp_queue_next(scope->vhost, at));)
            amqp_selection_add(scope, at->address.name);
    }
}

// COUNTING. A fan-out query finds the running queues. Each idle queue is then asked over a link,
// which starts it, and a second fan-out query finds its broker.

struct idle_queue {
    struct idle_queue *next;
    struct amqp_scope *scope;
    struct amqp_queue_address address;
    json_t *row;
};

struct counting {
    json_t *rows_by_id;
    const char *name;  // of the only queue, or NULL
    json_t *ids;       // of the rows; NULL: they are many, and all queues are asked for
    struct idle_queue *idle;
    bool has_failed;
};

static void stats_merge(json_t *row, json_t *stats) {
    json_object_update(row, stats);
    json_object_set_new(row, "state",
                        json_string(json_object_get(row, "messages") ? "running" : "counting"));
}

// A request by name or regex fails without a count, since an autoscaler would read that as 0.
static bool needs_all_counts(const struct amqp_call *call) {
    const struct counting *counting = call->state;
    return counting->name || amqp_call_flag(call, "use_regex");
}

// A queue that is asked over a link waits briefly for its count.
static bool row_needs_query(const struct amqp_call *call, const json_t *row) {
    return !json_object_get(row, "state") ||
           (amqp_member_is(row, "state", "counting") && needs_all_counts(call));
}

static void broker_stats_merge_into_rows(struct amqp_call *call) {
    const struct counting *counting = call->state;
    for (size_t i = 0; i < json_array_size(call->facts); i++) {
        json_t *fact = json_array_get(call->facts, i);
        json_t *row =
            json_object_get(counting->rows_by_id, json_string_value(json_object_get(fact, "id")));
        if (row) stats_merge(row, fact);
    }
}

static void fanout_start(struct amqp_call *call, amqp_step *next) {
    const struct counting *counting = call->state;
    amqp_fanout_start(call, (struct amqp_fanout){AMQP_ABOUT_QUEUES, counting->name,
                                                 .ids = counting->ids, .accepts_gaps = true});
    call->next = next;
}

// Drops the rows without a state: their queues were deleted meanwhile.
static void uncounted_rows_handle(struct amqp_call *call) {
    json_t *rows = amqp_call_keep(call, json_array());
    broker_stats_merge_into_rows(call);
    for (size_t i = 0; i < json_array_size(call->rows); i++) {
        json_t *row = json_array_get(call->rows, i);
        if (!json_object_get(row, "state")) continue;
        json_array_append(rows, row);
        if (!amqp_member_is(row, "state", "running") && needs_all_counts(call))
            amqp_call_refuse(call, 503, "queue '%s' %s",
                             json_string_value(json_object_get(row, "name")),
                             amqp_member_is(row, "state", "down") ? "does not answer"
                                                                  : "is counting its messages");
    }
    call->rows = rows;
}

static void on_idle_queue_stats(void *context, uint64_t cookie,
                                const struct amqp_queue_event *answer) {
    const struct idle_queue *idle = context;
    struct amqp_call *call = idle->scope->call;
    struct counting *counting = call->state;
    (void)cookie;
    if (answer->result == AMQP_QUEUE_DELETED)
        json_object_del(idle->row, "state");
    else if (answer->result || !answer->stats)
        counting->has_failed = true;
    else
        stats_merge(idle->row,
                    amqp_call_keep(
                        call, amqp_meters_queue_json(call->server, &idle->address, answer->stats)));
    amqp_call_arrive(call);
}

// Asks the next batch of idle queues for statistics. Stops after a failure, since each failure
// takes long.
static void idle_queues_query(struct amqp_call *call) {
    static const struct amqp_queue_request request = {.kind = AMQP_REQUEST_STATS};
    struct counting *counting = call->state;
    if (!counting->idle || counting->has_failed) return fanout_start(call, uncounted_rows_handle);
    for (size_t i = 0; i < AMQP_CALL_BATCH && counting->idle; i++) {
        struct idle_queue *idle = counting->idle;
        const struct amqp_queue_definition *queue =
            amqp_queue_find(idle->scope->vhost, idle->address.name);
        counting->idle = idle->next;
        if (!queue || queue->address.id != idle->address.id) {
            json_object_del(idle->row, "state");
            continue;
        }
        amqp_call_await(call);
        const struct amqp_destination destination = amqp_destination_of(queue);
        amqp_link_ask(call->server, &destination, &request,
                      (struct amqp_completion){.done = on_idle_queue_stats, .context = idle});
    }
    call->next = idle_queues_query;
}

static void queue_note_if_idle(struct amqp_scope *scope,
                               const struct amqp_queue_definition *queue) {
    struct amqp_call *call = scope->call;
    struct counting *counting = call->state;
    json_t *id = amqp_queue_id_json(queue->address.id);
    json_t *row = json_object_get(counting->rows_by_id, json_string_value(id));
    json_decref(id);
    if (!row || !row_needs_query(call, row)) return;
    struct idle_queue *idle = rt_arena_alloc(&call->arena, sizeof(*idle));
    *idle = (struct idle_queue){.next = counting->idle,
                                .scope = scope,
                                .row = row,
                                .address = {rt_bytes_of(scope->space),
                                            rt_arena_copy(&call->arena, queue->address.name),
                                            queue->address.id}};
    counting->idle = idle;
    json_object_set_new(row, "state", json_string("down"));
}

static bool any_row_needs_query(const struct amqp_call *call) {
    for (size_t i = 0; i < json_array_size(call->rows); i++) {
        if (row_needs_query(call, json_array_get(call->rows, i))) return true;
    }
    return false;
}

static void idle_queues_find(struct amqp_call *call) {
    broker_stats_merge_into_rows(call);
    if (!any_row_needs_query(call)) return;
    amqp_scopes_each (scope, call) {
        for (const struct amqp_queue_definition *at = NULL;
             (at = amqp_queue_next(scope->vhost, at));)
            queue_note_if_idle(scope, at);
    }
    idle_queues_query(call);
}

static bool wants_counts(const struct amqp_call *call) {
    return !amqp_call_flag(call, "disable_stats") || amqp_call_flag(call, "enable_queue_totals");
}

static void counting_begin(struct amqp_call *call, const char *name) {
    enum { IDS_MAX = 500 };  // the largest page
    if (!wants_counts(call)) return;
    struct counting *counting = call->state = rt_arena_zero(&call->arena, 1, sizeof(*counting));
    counting->name = name;
    counting->rows_by_id = amqp_call_keep(call, json_object());
    if (json_array_size(call->rows) <= IDS_MAX) counting->ids = amqp_call_keep(call, json_array());
    for (size_t i = 0; i < json_array_size(call->rows); i++) {
        json_t *row = json_array_get(call->rows, i), *id = json_object_get(row, "id");
        json_object_set(counting->rows_by_id, json_string_value(id), row);
        if (counting->ids) json_array_append(counting->ids, id);
    }
    fanout_start(call, idle_queues_find);
}

static void queues_count(struct amqp_call *call) {
    counting_begin(call, NULL);
}

const struct amqp_operation amqp_list_queues = {.steps = {amqp_step_open_vhosts, queues_collect,
                                                          amqp_step_select_rows, queues_count,
                                                          amqp_step_answer_rows}};

// SUMS. Each loop adds up the queues that run on it. If these differ from the defined queues, the
// queues are counted one by one, which starts the idle ones.

static bool sums_are_complete(const struct amqp_call *call) {
    uint64_t difference = 0;
    amqp_scopes_each (scope, call) {
        for (const struct amqp_queue_definition *at = NULL;
             (at = amqp_queue_next(scope->vhost, at));)
            difference += amqp_queue_checksum(&at->address);
    }
    for (size_t i = 0; i < json_array_size(call->facts); i++)
        difference -=
            amqp_queue_id_read(json_object_get(json_array_get(call->facts, i), "checksum"));
    return difference == 0;
}

static void sums_use_or_count_queues(struct amqp_call *call) {
    if (sums_are_complete(call)) {
        call->rows = call->facts;
        return;
    }
    amqp_scopes_each (scope, call) {
        for (const struct amqp_queue_definition *at = NULL;
             (at = amqp_queue_next(scope->vhost, at));)
            row_add(scope, at);
    }
    queues_count(call);
}

void amqp_step_sum_queues(struct amqp_call *call) {
    if (wants_counts(call)) {
        amqp_fanout_start(call, (struct amqp_fanout){AMQP_ABOUT_SUMS, .accepts_gaps = true});
        call->next = sums_use_or_count_queues;
        return;
    }
    amqp_scopes_each (scope, call) {
        if (amqp_queue_next(scope->vhost, NULL))
            json_array_append_new(call->rows, json_pack("{s:s}", "vhost", scope->name));
    }
}

// ONE QUEUE

static void queue_count(struct amqp_call *call) {
    const struct amqp_queue_definition *queue =
        amqp_queue_find(call->scopes->vhost, amqp_call_name(call));
    if (!queue) return amqp_call_refuse_missing(call, "queue");
    row_add(call->scopes, queue);
    counting_begin(call, amqp_call_argument(call, "name"));
}

static void consumers_add(struct amqp_call *call) {
    amqp_fanout_start(call,
                      (struct amqp_fanout){AMQP_ABOUT_CONSUMERS, amqp_call_argument(call, "name"),
                                           .rights = AMQP_RIGHT_MONITOR, .accepts_gaps = true});
    json_object_set(json_array_get(call->rows, 0), "consumer_details", call->facts);
}

const struct amqp_operation amqp_show_queue = {
    .steps = {amqp_step_open_vhosts, queue_count, consumers_add, amqp_step_answer_row}};
