// Opens, closes and deletes the cursors of subscriptions.
#include "broker/topic/subscribing.h"

#include "broker/names/internal_clients.h"
#include "broker/topic/mirror.h"
#include "broker/topic/topic.h"
#include "broker/topic/unclaimed.h"
#include "runtime/log.h"
#include "runtime/planted.h"

// A cursor that is being opened, closed or deleted. Requests for a subscription of the same name
// wait until that has ended, because they would find the record of the old cursor.
struct broker_cursor_change {
    UT_hash_handle hh;  // in topic->changes, by name
    struct broker_topic *topic;
    struct rt_list waits;
    struct managed_cursor_open open;
    struct rt_task closed;
    struct managed_cursor *cursor;  // NULL: being opened
    unsigned holds;                 // the cursor is kept until there are none
    struct broker_ending *ending;   // called when the cursor is closed or deleted; may be NULL
    uint64_t start;                 // of a new cursor
    rt_err err;
    const char *mark;
    bool is_opening, deletes;
    struct rt_buf name;
};

static struct broker_cursor_change *cursor_change_new(struct broker_topic *topic,
                                                      struct rt_bytes name) {
    struct broker_cursor_change *change = RT_NEW(struct broker_cursor_change);
    change->topic = topic;
    rt_list_init(&change->waits);
    rt_buf_append(&change->name, name);
    HASH_ADD_KEYPTR(hh, topic->changes, change->name.data, change->name.size, change);
    broker_topic_hold(topic);
    return change;
}

static void cursor_change_free(struct broker_cursor_change *change) {
    rt_buf_fini(&change->name);
    rt_free(change);
}

static struct broker_wait *next_waiter_pop(struct broker_cursor_change *change) {
    return rt_container_of(rt_list_pop_front(&change->waits), struct broker_wait, link);
}

// NAMES

// Returns the feature that the cursor belongs to, or NULL.
static const struct broker_feature_kind *feature_of_cursor(const struct broker_topics *topics,
                                                           struct rt_bytes name) {
    const struct broker_feature_kind *const *features = topics->features;
    while (*features &&
           !((*features)->cursor && rt_bytes_equal(name, rt_bytes_of((*features)->cursor))))
        features++;
    return *features;
}

bool broker_subscription_is_reserved(const struct broker_topics *topics, struct rt_bytes name) {
    return rt_bytes_starts_with(name, RT_BYTES_LITERAL("pulsar.repl")) ||
           feature_of_cursor(topics, name);
}

static struct broker_subscription **subscription_table_for(struct broker_topic *topic,
                                                           struct rt_bytes name) {
    return broker_subscription_is_reserved(topic->topics, name) ? &topic->cursors
                                                                : &topic->subscriptions;
}

static void subscription_table_add(struct broker_topic *topic, struct broker_subscription *made) {
    struct rt_bytes name = rt_bytes_of(made->name);
    struct broker_subscription **table = subscription_table_for(topic, name);
    HASH_ADD_KEYPTR(hh, *table, made->name, name.size, made);
}

// OPENING

size_t broker_topic_subscribing_count(const struct broker_topic *topic) {
    const struct broker_cursor_change *change = topic->changes;
    size_t count = 0;
    for (; change; change = change->hh.next) count += change->is_opening;
    return count;
}

static void features_notify_opened(struct broker_subscription *made) {
    const struct broker_feature_kind *const *kind = made->topic->topics->features;
    for (; *kind; kind++) {
        if ((*kind)->on_subscription_open) (*kind)->on_subscription_open(made);
    }
}

static void on_cursor_opened(struct managed_cursor_open *open, rt_err err) {
    struct broker_cursor_change *change = rt_container_of(open, struct broker_cursor_change, open);
    struct broker_topic *topic = change->topic;
    struct broker_subscription *made = NULL;
    HASH_DEL(topic->changes, change);
    if (!err) {
        made = broker_subscription_new(topic, rt_buf_bytes(&change->name), open->cursor, 0);
        broker_mirror_recognize(made);
        broker_dispatch_init(made);
        subscription_table_add(topic, made);
        broker_subscription_skip_trimmed(made);  // entries may have been trimmed during the opening
        features_notify_opened(made);
    }
    // Checked before the callbacks: if one of them closes the topic, that also ends this
    // subscription.
    bool is_late = topic->state == BROKER_TOPIC_CLOSING;
    while (!rt_list_is_empty(&change->waits)) {
        struct broker_wait *wait = next_waiter_pop(change);
        wait->topic = topic;
        wait->subscription = made;
        wait->why = open->why.text;
        wait->done(wait, err);
    }
    cursor_change_free(change);
    if (made && is_late) broker_subscription_end(made, topic->is_deleting, NULL);
    broker_topic_drop(topic);
}

void broker_cursor_creation_delay(struct broker_cursor_change *change) {
    change->holds++;
}

uint64_t broker_cursor_creation_start_ordinal(const struct broker_cursor_change *change) {
    return change->start;
}

void broker_cursor_creation_lower_start(struct broker_cursor_change *change, uint64_t start) {
    if (start < change->start) change->start = start;
}

void broker_cursor_creation_resume(struct broker_cursor_change *change, rt_err err) {
    struct broker_topic *topic = change->topic;
    struct managed_cursor_options options;
    struct rt_buf path = {0};
    if (err) change->err = err;
    if (--change->holds) return;
    if (change->err) {
        rt_why_write(&change->open.why, "preparing the topic for a new subscription");
        return on_cursor_opened(&change->open, change->err);
    }
    broker_name_encode(rt_buf_bytes(&change->name), &path);
    rt_buf_append(&path, RT_BYTES("", 1));
    managed_cursor_options_init(&options);
    options.creates = true;
    options.start = change->start;
    options.mark = change->mark;
    options.events = &topic->events;
    if (rt_planted(topic->topics->planted_bugs & (unsigned)BROKER_BUG_UNWRITTEN_ACKS))
        options.write_delay_ms = INT32_MAX;
    managed_cursor_open(topic->log, &change->open, (const char *)path.data, &options,
                        on_cursor_opened);
    rt_buf_fini(&path);
}

void broker_topic_cursor_open(struct broker_topic *topic, struct rt_bytes name, uint64_t start,
                              struct broker_wait *wait) {
    const struct broker_feature_kind *const *kind = topic->topics->features;
    struct broker_cursor_change *change = NULL;
    HASH_FIND(hh, topic->changes, name.data, name.size, change);
    wait->start = start;
    if (change) return rt_list_push_back(&change->waits, &wait->link);
    change = cursor_change_new(topic, name);
    change->is_opening = true;
    change->start = start;
    change->mark = wait->mark;
    change->holds = 1;
    rt_list_push_back(&change->waits, &wait->link);
    for (; *kind && topic->state == BROKER_TOPIC_READY; kind++) {
        if ((*kind)->before_cursor_create) (*kind)->before_cursor_create(topic, name, change);
    }
    broker_cursor_creation_resume(change, RT_OK);
}

static void reserved_name_reject(struct rt_task *task) {
    struct broker_wait *wait = rt_container_of(task, struct broker_wait, task);
    struct broker_topic *topic = wait->topic;
    wait->done(wait, RT_EINVAL);
    broker_topic_drop(topic);
}

void broker_topic_subscribe(struct broker_topic *topic, struct rt_bytes name, uint64_t start,
                            struct broker_wait *wait) {
    if (!broker_subscription_is_reserved(topic->topics, name) && !broker_label_is_own(name))
        return broker_topic_cursor_open(topic, name, start, wait);
    wait->topic = topic;
    wait->why = "Subscription with reserved subscription name attempted";
    broker_topic_hold(topic);
    rt_task_init(&wait->task, reserved_name_reject, "broker.reserved_name");
    rt_defer(topic->loop, &wait->task);
}

struct broker_subscription *broker_topic_subscribe_reader(struct broker_topic *topic,
                                                          struct rt_bytes name, uint64_t done) {
    struct broker_subscription *subscription = broker_subscription_new(topic, name, NULL, done);
    broker_dispatch_init(subscription);
    HASH_ADD_KEYPTR(hh, topic->subscriptions, subscription->name, name.size, subscription);
    return subscription;
}

// CLOSING AND DELETING

static void on_cursor_closed(struct rt_task *task) {
    struct broker_cursor_change *change =
        rt_container_of(task, struct broker_cursor_change, closed);
    struct broker_topic *topic = change->topic;
    HASH_DEL(topic->changes, change);
    while (!rt_list_is_empty(&change->waits)) {
        struct broker_wait *wait = next_waiter_pop(change);
        if (topic->state == BROKER_TOPIC_READY) {
            broker_topic_cursor_open(topic, rt_buf_bytes(&change->name), wait->start, wait);
            continue;
        }
        wait->topic = topic;
        wait->why = "The topic is being closed";
        wait->done(wait, RT_EAGAIN);
    }
    if (change->ending) change->ending->done(change->ending, change->err);
    cursor_change_free(change);
    broker_topic_drop(topic);
}

struct broker_cursor_change *broker_cursor_hold(const struct broker_subscription *subscription) {
    struct broker_cursor_change *change = NULL;
    struct rt_bytes name = rt_bytes_of(subscription->name);
    HASH_FIND(hh, subscription->topic->changes, name.data, name.size, change);
    change->holds++;
    return change;
}

void broker_cursor_drop(struct broker_cursor_change *change) {
    if (--change->holds) return;
    rt_task_init(&change->closed, on_cursor_closed, "broker.cursor_closed");
    if (change->deletes)
        managed_cursor_delete(change->cursor, &change->err, &change->closed);
    else
        managed_cursor_close(change->cursor, &change->closed);
}

static struct broker_cursor_change *cursor_close_prepare(struct broker_subscription *subscription,
                                                         bool deletes,
                                                         struct broker_ending *ending) {
    struct broker_cursor_change *change =
        cursor_change_new(subscription->topic, rt_bytes_of(subscription->name));
    change->cursor = subscription->cursor;
    change->holds = 1;
    change->deletes = deletes && !subscription->topic->keeping;
    change->ending = ending;
    return change;
}

static void on_ended_subscription_idle(struct broker_subscription *subscription) {
    struct broker_topic *topic = subscription->topic;
    broker_subscription_free(subscription);
    broker_topic_drop(topic);
}

void broker_subscription_end(struct broker_subscription *subscription, bool deletes,
                             struct broker_ending *ending) {
    struct broker_topic *topic = subscription->topic;
    struct broker_subscription **table =
        subscription_table_for(topic, rt_bytes_of(subscription->name));
    struct broker_cursor_change *change =
        subscription->cursor ? cursor_close_prepare(subscription, deletes, ending) : NULL;
    for (const struct broker_feature_kind *const *kind = topic->topics->features; *kind; kind++) {
        if ((*kind)->before_subscription_close)
            (*kind)->before_subscription_close(subscription, deletes);
    }
    if (change) broker_cursor_drop(change);
    HASH_DEL(*table, subscription);
    subscription->is_fenced = true;
    broker_topic_hold(topic);
    if (subscription->is_reading)
        subscription->idle =
            on_ended_subscription_idle;  // called when the read under way has ended
    else
        on_ended_subscription_idle(subscription);
}

static void on_nondurable_unsubscribed(struct rt_task *task) {
    struct broker_ending *ending = rt_container_of(task, struct broker_ending, task);
    ending->done(ending, ending->err);
}

void broker_topic_unsubscribe(struct broker_subscription *subscription,
                              struct broker_ending *ending) {
    struct rt_loop *loop = subscription->topic->loop;
    bool is_durable = subscription->cursor != NULL;
    broker_subscription_end(subscription, true, ending);
    if (is_durable || !ending) return;
    ending->err = RT_OK;
    rt_task_init(&ending->task, on_nondurable_unsubscribed, "broker.unsubscribed");
    rt_defer(loop, &ending->task);
}

// LOADING. All cursors of a topic are opened before any client gets access. Only some are opened at
// a time, so that a topic with many thousands of them does not block the loop.

enum { CURSORS_AT_ONCE = 64 };

struct loading {
    struct broker_wait wait;
    struct broker_topic *topic;
};

static void cursors_open_next(struct broker_topic *topic);

static void on_stored_cursor_opened(struct broker_wait *wait, rt_err err) {
    struct loading *loading = rt_container_of(wait, struct loading, wait);
    struct broker_topic *topic = loading->topic;
    if (err)
        rt_log_warn("broker", "a cursor could not be opened topic=%s err=%s why=%s", topic->full,
                    rt_err_name(err), wait->why);
    rt_free(loading);
    topic->loading->cursors_opening--;
    if (err) broker_topic_fail(topic, err, "a cursor could not be opened");
    cursors_open_next(topic);
}

static void cursors_open_next(struct broker_topic *topic) {
    struct broker_topic_loading *self = topic->loading;
    while ((!topic->err || self->is_forced) && self->cursors_opening < CURSORS_AT_ONCE &&
           self->cursors_begun < self->record.name_count) {
        struct rt_buf name = {0};
        rt_err err = broker_name_decode(self->record.names[self->cursors_begun++], &name);
        if (!err && !feature_of_cursor(topic->topics, rt_buf_bytes(&name))) {
            struct loading *loading = RT_NEW(struct loading);
            loading->topic = topic;
            loading->wait.done = on_stored_cursor_opened;
            self->cursors_opening++;
            broker_topic_cursor_open(topic, rt_buf_bytes(&name), 0, &loading->wait);
        }
        rt_buf_fini(&name);
    }
}

void broker_topic_cursors_load(struct broker_topic *topic) {
    const struct meta_record_op *listed = &topic->loading->record;
    cursors_open_next(topic);
    for (const struct broker_feature_kind *const *kind = topic->topics->features; *kind; kind++) {
        bool has_cursor = false;
        for (size_t i = 0; i < listed->name_count && (*kind)->cursor; i++)
            has_cursor |= rt_bytes_equal(listed->names[i], rt_bytes_of((*kind)->cursor));
        if ((*kind)->on_topic_load) (*kind)->on_topic_load(topic, has_cursor);
    }
}
