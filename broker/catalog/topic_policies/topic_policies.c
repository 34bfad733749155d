#include "broker/catalog/topic_policies/topic_policies.h"

#include <string.h>

#include "broker/catalog/topic_policies/internal.h"
#include "broker/catalog/topic_policies/record.h"
#include "runtime/log.h"

// REQUESTS travel from the loop of the topic to that of the policies, and back.

static void request_callback_run(struct rt_task *task) {
    struct topic_policies_ask *ask = rt_container_of(task, struct topic_policies_ask, task);
    rt_free(ask->space);
    rt_free(ask->topic);
    ask->done(ask, ask->err);
}

void policy_request_end(struct topic_policies_ask *ask, rt_err err) {
    ask->err = err;
    rt_task_init(&ask->task, request_callback_run, "broker.topic_policies_known");
    rt_post(ask->loop, &ask->task);
}

// Replaces `*policies` by a new reference to those in force with the record. Returns false if the
// record is damaged.
static bool unmoved_record_apply(struct rt_bytes text, json_t **policies) {
    json_t *record = topic_policies_parse(text);
    if (!record) return false;
    *policies = *policies ? json_deep_copy(*policies) : json_object();
    topic_policies_overlay(*policies, record);
    json_decref(record);
    return true;
}

static void request_reply(const struct policy_space *space, struct topic_policies_ask *ask) {
    const struct policy_item *item = policy_table_find(&space->table, ask->topic);
    json_t *own = item ? item->policies[ask->scope == TOPIC_POLICIES_GLOBAL] : NULL;
    const json_t *global = item && ask->scope == TOPIC_POLICIES_BOTH ? item->policies[1] : NULL;
    if (ask->unmoved.size && !unmoved_record_apply(ask->unmoved, &own)) {
        rt_log_error("broker",
                     "a record below /admin/topic-policies is damaged. " TOPIC_POLICIES_REMEDY
                     " topic=%s",
                     ask->topic);
        return policy_request_end(ask, RT_ECORRUPT);
    }
    if (ask->scope != TOPIC_POLICIES_BOTH) {
        if (own) rt_json_print(own, &ask->record);
    } else if (own || global) {
        json_t *merged = topic_policies_merge(own, global);
        if (json_object_size(merged)) rt_json_print(merged, &ask->record);
        json_decref(merged);
    }
    if (ask->unmoved.size) json_decref(own);
    policy_request_end(ask, RT_OK);
}

// NAMESPACES

static void requests_end(struct policy_space *space, rt_err err) {
    while (!rt_list_is_empty(&space->asks)) {
        struct topic_policies_ask *ask =
            rt_container_of(rt_list_pop_front(&space->asks), struct topic_policies_ask, link);
        if (err)
            policy_request_end(ask, err);
        else
            request_reply(space, ask);
    }
}

void policy_space_read_done(struct policy_space *space, rt_err err) {
    rt_timer_cancel(&space->deadline);
    if (!err) space->is_known = space->was_read = true;
    if (!err) space->has_failed = false;
    requests_end(space, err);
    policy_changes_run(space, err);
}

// Times out the waiting requests, since the broker that owns __change_events may be down. Clients
// of topics that are being loaded get an error and retry. Loaded topics keep their policies, and
// learn of changes later.
static void deadline_fire(struct rt_timer *timer) {
    struct policy_space *space = rt_container_of(timer, struct policy_space, deadline);
    policy_space_read_done(space, RT_ETIMEDOUT);
    policy_reader_check(space);
}

static void retry_fire(struct rt_timer *timer) {
    struct policy_space *space = rt_container_of(timer, struct policy_space, retry);
    if (!space->reader) policy_space_follow(space);
}

static struct policy_space *namespace_ensure(struct topic_policies *all, const char *name) {
    struct policy_space *space = NULL;
    size_t size = strlen(name);
    HASH_FIND(hh, all->spaces, name, size, space);
    if (space) return space;
    space = rt_alloc_zero(1, sizeof(*space) + size + 1);
    memcpy(space->name, name, size);
    space->all = all;
    rt_list_init(&space->asks);
    rt_list_init(&space->changes);
    rt_timer_init(&space->deadline, all->loop, deadline_fire, "broker.topic_policies_deadline");
    rt_timer_init(&space->retry, all->loop, retry_fire, "broker.topic_policies_retry");
    HASH_ADD_KEYPTR(hh, all->spaces, space->name, size, space);
    return space;
}

void policy_space_refresh(struct policy_space *space) {
    if (!rt_timer_is_armed(&space->deadline))
        rt_timer_after(&space->deadline, space->all->options.timeout_ms * RT_NS_PER_MS);
    policy_space_follow(space);
}

void policy_request_run(struct topic_policies_ask *ask) {
    if (ask->policies->is_closing) return policy_request_end(ask, RT_ECANCELED);
    struct policy_space *space = namespace_ensure(ask->policies, ask->space);
    if (space->is_known && !ask->is_exact) return request_reply(space, ask);
    rt_list_push_back(&space->asks, &ask->link);
    policy_space_refresh(space);
}

static void on_get_request(struct rt_task *task) {
    policy_request_run(rt_container_of(task, struct topic_policies_ask, task));
}

static void namespace_and_topic_copy(const struct broker_name *topic, char **space, char **full) {
    struct rt_buf names[2] = {0};
    rt_buf_print(&names[0], "%.*s/%.*s", (int)topic->tenant.size, (const char *)topic->tenant.data,
                 (int)topic->space.size, (const char *)topic->space.data);
    topic_event_key(topic, false, &names[1]);
    for (unsigned i = 0; i < 2; i++) rt_buf_append(&names[i], RT_BYTES("", 1));
    *space = (char *)names[0].data;
    *full = (char *)names[1].data;
}

void policy_request_init(struct topic_policies *policies, struct rt_loop *loop,
                         const struct broker_name *topic, struct topic_policies_ask *ask) {
    ask->record = (struct rt_buf){0};
    ask->loop = loop;
    ask->policies = policies;
    namespace_and_topic_copy(topic, &ask->space, &ask->topic);
}

void topic_policies_get(struct topic_policies *policies, struct rt_loop *loop,
                        const struct broker_name *topic, struct topic_policies_ask *ask) {
    policy_request_init(policies, loop, topic, ask);
    rt_task_init(&ask->task, on_get_request, "broker.topic_policies_ask");
    rt_post(policies->loop, &ask->task);
}

void topic_policies_set(struct topic_policies *policies, const struct broker_name *topic,
                        struct topic_policies_change *change) {
    namespace_and_topic_copy(topic, &change->space, &change->topic);
    change->is_written = false;
    struct policy_space *space = namespace_ensure(policies, change->space);
    bool is_first = rt_list_is_empty(&space->changes);
    rt_list_push_back(&space->changes, &change->link);
    if (policies->is_closing) return policy_changes_cancel(space);
    if (is_first) policy_space_refresh(space);  // policy_space_read_done continues
}

// CHANGES OF THE TABLE

void policy_space_event_topic(const struct policy_space *space, struct rt_buf *topic) {
    rt_buf_print(topic, "persistent://%s/%s", space->name, TOPIC_EVENTS);
    rt_buf_append(topic, RT_BYTES("", 1));
}

void policy_space_changed(struct policy_space *space, const char *topic) {
    struct topic_policies_owner *owner = space->all->options.owner;
    struct broker_name name;
    if (space->was_read && !broker_name_parse(rt_bytes_of(topic), &name))
        owner->changed(owner, &name);
}

static bool is_same(const struct policy_item *a, const struct policy_item *b) {
    for (unsigned i = 0; i < 2; i++) {
        const json_t *one = a->policies[i], *other = b ? b->policies[i] : NULL;
        if (one != other && !(one && other && json_equal(one, other))) return false;
    }
    return true;
}

void policy_space_replace(struct policy_space *space, struct policy_table *table) {
    struct policy_table former = space->table;
    const struct policy_item *item, *next;
    space->table = *table;
    *table = (struct policy_table){0};
    HASH_ITER (hh, former.items, item, next) {
        if (!is_same(item, policy_table_find(&space->table, item->topic)))
            policy_space_changed(space, item->topic);
    }
    HASH_ITER (hh, space->table.items, item, next) {
        if (!policy_table_find(&former, item->topic)) policy_space_changed(space, item->topic);
    }
    policy_table_fini(&former);
}

// OPENING AND CLOSING

struct topic_policies *topic_policies_open(const struct topic_policies_options *options) {
    struct topic_policies *all = RT_NEW(struct topic_policies);
    struct rt_why why = {{0}};
    all->options = *options;
    all->loop = options->loop;
    rt_list_init(&all->lookups);
    all->cluster = rt_strdup(options->cluster);
    rt_err err = broker_avro_parse(rt_bytes_of(topic_event_schema), &all->schema, &why);
    RT_IGNORE(err);  // a constant, which tests parse
    return all;
}

rt_err topic_policies_start(struct topic_policies *all, const struct client_options *client,
                            struct rt_why *why) {
    return client_open(all->loop, client, &all->client, why);
}

struct client *topic_policies_client(const struct topic_policies *policies) {
    return policies->client;
}

static void on_client_closed(struct rt_task *task) {
    struct topic_policies *all = rt_container_of(task, struct topic_policies, client_closed);
    rt_defer(all->loop, all->closed);
}

static void client_close_if_idle(struct topic_policies *all) {
    if (!all->closed || all->open) return;
    rt_task_init(&all->client_closed, on_client_closed, "broker.topic_policies_client");
    if (!all->client) return rt_defer(all->loop, &all->client_closed);
    client_close(all->client, &all->client_closed);
    all->client = NULL;
}

void policy_child_closed(struct topic_policies *all) {
    all->open--;
    client_close_if_idle(all);
}

void topic_policies_close(struct topic_policies *policies, struct rt_task *closed) {
    struct policy_space *space, *next;
    policies->is_closing = true;
    policies->open++;  // until all have been told
    HASH_ITER (hh, policies->spaces, space, next) {
        rt_timer_cancel(&space->deadline);
        rt_timer_cancel(&space->retry);
        policy_events_topic_search_end(space);
        policy_reader_drop(space);
        requests_end(space, RT_ECANCELED);
        policy_changes_cancel(space);
    }
    rt_list_each_safe (node, &policies->lookups)
        meta_record_cancel(&rt_container_of(node, struct policy_lookup, link)->op);
    policies->closed = closed;
    policy_child_closed(policies);
}

void topic_policies_free(struct topic_policies *policies) {
    struct policy_space *space, *next;
    HASH_ITER (hh, policies->spaces, space, next) {
        HASH_DEL(policies->spaces, space);
        policy_table_fini(&space->table);
        rt_arena_fini(&space->search.arena);
        rt_free(space);
    }
    broker_avro_fini(&policies->schema);
    rt_free(policies->cluster);
    rt_free(policies);
}
