// Writes a message to the queue's x-pulsar-topic only after the queue has stored it. So a publish
// that is repeated after the queue has moved leaves no duplicate there.
#include <stdio.h>

#include "broker/listeners/amqp/backlog/pulsar_topic.h"
#include "broker/service/handles/writer.h"
#include "runtime/random.h"

enum { CLOSE_MS = 5000 };

enum export_state { APPENDING, APPENDED, WRITING, OVER };

struct export_item {
    struct rt_list link;
    struct amqp_outlet *outlet;
    const struct amqp_message *message;
    struct amqp_append_tag tag;
    struct broker_write write;
    enum export_state state;
    rt_err err;
};

struct amqp_outlet {
    const struct amqp_store *store;
    void (*appended)(void *context, rt_err err);
    void *context;
    struct broker_writer_owner owner;
    struct broker_writer *writer;  // NULL: the next message opens one
    bool is_writer_open;
    struct rt_list waiting, written;
    struct rt_flush advance;
    struct rt_timer timeout;
    struct rt_task *closed;
};

static struct export_item *first_export_item(const struct rt_list *list) {
    return rt_list_is_empty(list) ? NULL : rt_container_of(list->next, struct export_item, link);
}

static void outlet_wake(struct amqp_outlet *self) {
    rt_flush_later(self->store->server->loop, &self->advance);
}

// If the queue is closing, the publish can be repeated at its next owner.
static void export_end(struct export_item *item, bool is_written) {
    item->state = OVER;
    if (!is_written) item->err = item->outlet->closed ? RT_ECLOSED : RT_EREFUSED;
    outlet_wake(item->outlet);
}

// THE WRITER

static void writer_close(struct amqp_outlet *self) {
    if (self->writer) broker_writer_close(self->writer, NULL);
    self->writer = NULL;
    self->is_writer_open = false;
    rt_list_each (node, &self->waiting) {
        struct export_item *item = rt_container_of(node, struct export_item, link);
        if (item->state == APPENDED) export_end(item, false);
    }
}

static void on_writer_ended(struct broker_writer_owner *owner,
                            const struct broker_handle_result *result) {
    struct amqp_outlet *self = rt_container_of(owner, struct amqp_outlet, owner);
    if (rt_log_allows(&self->store->server->backlogs->log_limit, "amqp"))
        rt_log_warn("amqp", "a queue cannot write to its x-pulsar-topic topic=%s why=%s",
                    (const char *)self->store->pulsar_topic.data, result->why);
    writer_close(self);
}

static void on_writer_opened(struct broker_writer_owner *owner,
                             const struct broker_handle_result *result) {
    struct amqp_outlet *self = rt_container_of(owner, struct amqp_outlet, owner);
    if (result->status) return on_writer_ended(owner, result);
    self->is_writer_open = true;
    outlet_wake(self);
}

static void on_writer_has_capacity(struct broker_writer_owner *owner) {
    outlet_wake(rt_container_of(owner, struct amqp_outlet, owner));
}

// Opens the writer, with a name prefix by which the feed recognises its messages.
static void writer_open(struct amqp_outlet *self) {
    const struct amqp_server *server = self->store->server;
    const struct broker_handle_user user = {
        .is_permitted = true, .is_broker = true, .client = "amqp"};
    char prefix[AMQP_FEED_NAME_SIZE], name[2 * AMQP_FEED_NAME_SIZE];
    amqp_store_feed_name(self->store, prefix);
    snprintf(name, sizeof(name), "%s-%llx", prefix,
             (unsigned long long)rt_random_u64(rt_loop_random(server->loop)));
    const struct broker_writer_options options = {
        .topic = (const char *)self->store->pulsar_topic.data, .name = name};
    self->writer = broker_writer_open(server->service, &user, &options, &self->owner);
}

static void on_written_to_topic(struct broker_write *write,
                                const struct broker_write_result *result) {
    export_end(rt_container_of(write, struct export_item, write), !result->result.status);
}

static void export_write(struct amqp_outlet *self, struct export_item *item) {
    struct broker_message message;
    if (!self->writer) writer_open(self);
    if (!self->is_writer_open) return;
    amqp_message_to_broker(&self->store->server->backlogs->converter, item->message, &message);
    enum broker_handle_status status =
        broker_writer_publish(self->writer, &message, &item->write, on_written_to_topic);
    if (status == BROKER_HANDLE_OK)
        item->state = WRITING;
    else if (status != BROKER_HANDLE_FULL)
        export_end(item, false);
}

// THE LIFE OF AN OUTLET

static void outlet_free(struct amqp_outlet *self) {
    writer_close(self);
    rt_timer_cancel(&self->timeout);
    rt_flush_forget(self->store->server->loop, &self->advance);
    rt_defer(self->store->server->loop, self->closed);
    rt_free(self);
}

static void outlet_advance(struct rt_flush *flush) {
    struct amqp_outlet *self = rt_container_of(flush, struct amqp_outlet, advance);
    struct export_item *item;
    while ((item = first_export_item(&self->waiting))) {
        if (item->state == APPENDED) export_write(self, item);
        if (item->state < WRITING) break;
        rt_list_push_back(&self->written, rt_list_pop_front(&self->waiting));
    }
    while ((item = first_export_item(&self->written)) && item->state == OVER) {
        rt_list_remove(&item->link);
        self->appended(self->context, item->err);
        amqp_message_drop(item->message);
        rt_free(item);
    }
    if (self->closed && !item && rt_list_is_empty(&self->waiting)) outlet_free(self);
}

static void on_appended_to_queue(struct amqp_append_tag *tag, rt_err err) {
    struct export_item *item = rt_container_of(tag, struct export_item, tag);
    item->err = err;
    item->state = err ? OVER : APPENDED;
    outlet_wake(item->outlet);
}

struct amqp_append_tag *amqp_outlet_add(struct amqp_outlet *outlet,
                                        const struct amqp_message *message) {
    struct export_item *item = RT_NEW(struct export_item);
    item->outlet = outlet;
    item->message = amqp_message_hold(message);
    item->tag.appended = on_appended_to_queue;
    rt_list_push_back(&outlet->waiting, &item->link);
    return &item->tag;
}

static void on_writer_timeout(struct rt_timer *timer) {
    writer_close(rt_container_of(timer, struct amqp_outlet, timeout));
}

struct amqp_outlet *amqp_outlet_open(const struct amqp_store *store,
                                     void (*appended)(void *context, rt_err err), void *context) {
    struct amqp_outlet *self = RT_NEW(struct amqp_outlet);
    *self = (struct amqp_outlet){.store = store,
                                 .appended = appended,
                                 .context = context,
                                 .owner = {.opened = on_writer_opened,
                                           .has_room = on_writer_has_capacity,
                                           .ended = on_writer_ended}};
    rt_list_init(&self->waiting);
    rt_list_init(&self->written);
    rt_flush_init(&self->advance, outlet_advance, "amqp.outlet");
    rt_timer_init(&self->timeout, store->server->loop, on_writer_timeout, "amqp.outlet");
    return self;
}

void amqp_outlet_close(struct amqp_outlet *outlet, struct rt_task *closed) {
    outlet->closed = closed;
    rt_timer_after(&outlet->timeout, CLOSE_MS * RT_NS_PER_MS);
    outlet_wake(outlet);
}
