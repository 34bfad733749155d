// Reads __change_events of a namespace: first to its end, then whatever arrives. A reader that
// fails is replaced by a new one, which reads from the beginning. Reading never creates the topic.
#include <string.h>

#include "broker/catalog/topic_policies/internal.h"
#include "runtime/log.h"
#include "runtime/backoff.h"

static const char login_remedy[] =
    "; its topics cannot be loaded. If another broker refuses this one, give all brokers one "
    "geminga.brokerSecretFile, or set brokerClientAuthenticationPlugin";

// Another version of the schema, which other releases of Pulsar write.
struct event_schema {
    struct event_schema *next;
    int64_t version;
    struct broker_avro_schema avro;
};

struct policy_reader {
    struct topic_policies *all;
    struct policy_space *space;  // NULL: it was dropped and is being closed
    struct client_consumer_owner owner;
    struct client_consumer *consumer;
    struct client_more more;
    struct rt_task closed;
    struct policy_table table;  // until everything was read once
    bool is_open, is_whole;
    bool is_asking, asks_again;  // whether there is more
    bool awaits_message;         // there is more, and it has not arrived yet
    uint64_t awaits_ns;          // since when
    // The event that waits for its schema.
    struct rt_buf key, value, extra;
    struct broker_schema_op op;
    int64_t version;
    struct broker_version written;  // the version of its value
    bool is_fetching;
    struct event_schema *schemas;
};

// CLOSING

static void reader_free(struct policy_reader *reader) {
    while (reader->schemas) {
        struct event_schema *schema = reader->schemas;
        reader->schemas = schema->next;
        broker_avro_fini(&schema->avro);
        rt_free(schema);
    }
    policy_table_fini(&reader->table);
    rt_buf_fini(&reader->key);
    rt_buf_fini(&reader->value);
    rt_buf_fini(&reader->extra);
    rt_free(reader);
}

static void reader_maybe_free(struct policy_reader *reader) {
    struct topic_policies *all = reader->all;
    if (reader->consumer || reader->is_fetching) return;
    reader_free(reader);
    policy_child_closed(all);
}

static void on_consumer_closed(struct rt_task *task) {
    struct policy_reader *reader = rt_container_of(task, struct policy_reader, closed);
    reader->consumer = NULL;
    reader_maybe_free(reader);
}

void policy_reader_drop(struct policy_space *space) {
    struct policy_reader *reader = space->reader;
    if (!reader) return;
    space->reader = NULL;
    reader->space = NULL;
    rt_task_init(&reader->closed, on_consumer_closed, "broker.topic_policies_reader");
    client_consumer_close(reader->consumer, &reader->closed);
}

// Handles a failure of the reader. Requests keep waiting for the next reader until they time out.
static void reader_fail(struct policy_reader *reader, const char *why) {
    struct policy_space *space = reader->space;
    uint64_t now_ns = rt_loop_now(space->all->loop);
    if (!space->has_failed) {
        rt_log_warn("broker", "topic policies cannot be read namespace=%s why=%s%s", space->name,
                    why, space->all->keeps_records ? login_remedy : "");
        space->failed_ns = now_ns;
    }
    space->has_failed = true;
    if (now_ns - space->failed_ns >= space->all->options.timeout_ms * RT_NS_PER_MS)
        space->is_known = false;  // other brokers may have changed them since
    policy_reader_drop(space);
    rt_timer_retry(&space->retry, RT_RETRY_NORMAL);
}

// Fails a reader that has waited too long for the last message, which never arrives if a compaction
// removed it after the reader learnt of it.
void policy_reader_check(struct policy_space *space) {
    struct policy_reader *reader = space->reader;
    const uint64_t timeout_ns = space->all->options.timeout_ms * RT_NS_PER_MS / 2;
    if (reader && reader->awaits_message &&
        rt_loop_now(space->all->loop) - reader->awaits_ns >= timeout_ns)
        reader_fail(reader, "a message does not arrive");
}

// EVENTS

static const struct broker_avro_schema *schema_of(const struct policy_reader *reader,
                                                  int64_t version) {
    const struct event_schema *schema = reader->schemas;
    if (version < 0) return &reader->all->schema;  // it names none
    while (schema && schema->version != version) schema = schema->next;
    return schema ? &schema->avro : NULL;
}

static void event_apply(struct policy_reader *reader, const struct broker_avro_schema *schema,
                        struct rt_bytes key, struct rt_bytes value, struct rt_bytes extra) {
    struct policy_space *space = reader->space;
    struct topic_event event = {0};
    reader->awaits_message = false;
    rt_err err = schema->root ? topic_event_decode(schema, key, value, extra, &event) : RT_ECORRUPT;
    if (err)
        rt_log_error("broker", "policies of a topic are damaged and ignored namespace=%s key=%.*s",
                     space->name, (int)key.size, (const char *)key.data);
    event.version = reader->written;
    struct policy_table *table = reader->is_whole ? &space->table : &reader->table;
    if (!err && policy_table_apply(table, &event) && reader->is_whole) {
        rt_buf_append(&event.topic, RT_BYTES("", 1));
        policy_space_changed(space, (const char *)event.topic.data);
    }
    topic_event_fini(&event);
}

static void reader_continue(struct policy_reader *reader);

static void on_schema_fetched(struct broker_schema_op *op, rt_err err) {
    struct policy_reader *reader = rt_container_of(op, struct policy_reader, op);
    struct event_schema *schema = NULL;
    struct rt_why why = {{0}};
    reader->is_fetching = false;
    if (!reader->space) {
        broker_schema_op_fini(op);
        return reader_maybe_free(reader);
    }
    if (!err) {
        schema = RT_NEW(struct event_schema);
        schema->version = reader->version;
        schema->next = reader->schemas;
        reader->schemas = schema;
        // A schema that is not Avro is left without a root, and its messages are ignored like
        // damaged events.
        RT_IGNORE(broker_avro_parse(op->schemas[0].definition, &schema->avro, &why));
    }
    broker_schema_op_fini(op);
    if (err) return reader_fail(reader, "the schema of an event cannot be read");
    event_apply(reader, &schema->avro, rt_buf_bytes(&reader->key), rt_buf_bytes(&reader->value),
                rt_buf_bytes(&reader->extra));
    reader_continue(reader);
}

// Appends the schema id of __change_events. It differs from the topic's path if the namespace's
// name includes a cluster.
static void schema_id_print(const struct policy_space *space, struct rt_buf *id) {
    size_t tenant_size = strcspn(space->name, "/");
    const struct broker_name topic = {.tenant = RT_BYTES(space->name, tenant_size),
                                      .space = rt_bytes_of(space->name + tenant_size + 1),
                                      .local = rt_bytes_of(TOPIC_EVENTS),
                                      .partition = -1};
    broker_schema_id(&topic, id);
}

static void schema_fetch(struct policy_reader *reader, struct rt_bytes key, struct rt_bytes value,
                         struct rt_bytes extra) {
    struct rt_buf id = {0};
    rt_buf_clear(&reader->key);
    rt_buf_clear(&reader->value);
    rt_buf_clear(&reader->extra);
    rt_buf_append(&reader->key, key);
    rt_buf_append(&reader->value, value);
    rt_buf_append(&reader->extra, extra);
    reader->is_fetching = true;
    schema_id_print(reader->space, &id);
    broker_schema_get(&reader->all->options.registry, &reader->op, rt_buf_bytes(&id),
                      reader->version, on_schema_fetched);
    rt_buf_fini(&id);
}

static struct rt_bytes extra_fields_of(const struct client_message *message) {
    for (size_t i = 0; i < message->properties_count; i++) {
        const struct proto_pulsar_property *property = &message->properties[i];
        if (rt_bytes_equal(property->key, RT_BYTES_LITERAL(TOPIC_EVENT_MORE)))
            return property->value;
    }
    return RT_BYTES(NULL, 0);
}

static void message_handle(struct policy_reader *reader, const struct client_message *message) {
    struct rt_bytes value = message->is_null ? RT_BYTES(NULL, 0) : message->data;
    struct rt_bytes extra = extra_fields_of(message);
    bool has_version = value.size && message->schema_version.size &&
                       broker_schema_version_read(message->schema_version, &reader->version);
    if (!has_version) reader->version = -1;
    struct proto_pulsar_entry entry;
    reader->written = proto_pulsar_entry_decode(message->entry, &entry)
                          ? (struct broker_version){0}
                          : broker_version_of(&entry, rt_bytes_of(reader->all->cluster));
    const struct broker_avro_schema *schema = schema_of(reader, reader->version);
    if (schema)
        event_apply(reader, schema, message->key, value, extra);
    else
        schema_fetch(reader, message->key, value, extra);
}

// READING

static void on_events_topic_record_read(struct meta_record_op *op, rt_err err);

static void on_has_more(struct client_more *more, client_result result, bool has_more) {
    struct policy_reader *reader = rt_container_of(more, struct policy_reader, more);
    struct policy_space *space = reader->space;
    reader->is_asking = false;
    if (!space) return;
    if (result) return reader_fail(reader, client_result_text(result));
    reader->awaits_message = has_more;
    reader->awaits_ns = rt_loop_now(space->all->loop);
    // Also asks again during a schema fetch: the client already counts the event as read, but it is
    // not applied yet.
    reader->asks_again |= has_more || reader->is_fetching;
    if (reader->asks_again) return reader_continue(reader);
    if (!reader->is_whole) {
        reader->is_whole = true;
        policy_space_replace(space, &reader->table);
    }
    policy_space_read_done(space, RT_OK);
}

// Takes all messages that have arrived. If a request waits for the end of the topic, then asks
// whether there are more.
static void reader_continue(struct policy_reader *reader) {
    const struct client_message *message;
    while (!reader->is_fetching && (message = client_consumer_take(reader->consumer)))
        message_handle(reader, message);
    if (reader->is_fetching || reader->is_asking || !reader->asks_again || reader->awaits_message)
        return;
    reader->asks_again = false;
    reader->is_asking = true;
    reader->more.done = on_has_more;
    client_consumer_has_more(reader->consumer, &reader->more);
}

static void on_message_arrived(struct client_consumer_owner *owner) {
    struct policy_reader *reader = rt_container_of(owner, struct policy_reader, owner);
    reader->awaits_message = false;  // the client may discard it, because it is damaged
    if (reader->space && reader->is_open) reader_continue(reader);
}

static void on_consumer_opened(struct client_consumer_owner *owner, client_result result,
                               const char *why) {
    struct policy_reader *reader = rt_container_of(owner, struct policy_reader, owner);
    if (!reader->space) return;
    if (result) return reader_fail(reader, why);
    reader->is_open = reader->asks_again = true;
    reader_continue(reader);
}

// The topic was deleted, perhaps with its namespace.
static void on_consumer_ended(struct client_consumer_owner *owner, client_result result,
                              const char *why) {
    struct policy_reader *reader = rt_container_of(owner, struct policy_reader, owner);
    (void)result;
    if (reader->space) reader_fail(reader, why);
}

static void reader_open(struct policy_space *space) {
    struct policy_reader *reader = RT_NEW(struct policy_reader);
    struct rt_buf topic = {0};
    policy_space_event_topic(space, &topic);
    const char *const names[] = {(const char *)topic.data};
    const struct proto_pulsar_property labels = {RT_BYTES_LITERAL(BROKER_LABELS_PROPERTY),
                                                 RT_BYTES_LITERAL("true")};
    const struct client_consumer_options options = {.topics = names,
                                                    .topic_count = 1,
                                                    .start = CLIENT_EARLIEST,
                                                    .start_inclusive = true,
                                                    .read_compacted = true,
                                                    .properties = &labels,
                                                    .properties_count = 1};
    reader->owner = (struct client_consumer_owner){
        .opened = on_consumer_opened, .arrived = on_message_arrived, .ended = on_consumer_ended};
    reader->all = space->all;
    reader->space = space;
    space->reader = reader;
    space->all->open++;
    reader->consumer = client_consumer_open(space->all->client, &options, &reader->owner);
    rt_buf_fini(&topic);
}

// SEARCHING for the topic. It may be partitioned or not, so two records are watched.

static void events_topic_search_continue(struct policy_space *space) {
    static const char *const parents[] = {"/managed-ledgers", "/admin/partitioned-topics"};
    struct rt_buf path = {0};
    rt_buf_print(&path, "%s/%s/persistent/%s", parents[space->search.at], space->name,
                 TOPIC_EVENTS);
    rt_arena_clear(&space->search.arena);
    meta_record_follow(space->all->options.registry.context->records, &space->search.op,
                       rt_buf_bytes(&path), &space->search.arena, &space->search.watch,
                       on_events_topic_record_read);
    rt_buf_fini(&path);
}

static void events_topic_search_begin(struct policy_space *space) {
    space->search.is_busy = true;
    space->search.again = false;
    space->search.at = 0;
    space->all->open++;
    events_topic_search_continue(space);
}

static void on_events_topic_record_read(struct meta_record_op *op, rt_err err) {
    struct policy_space *space = rt_container_of(op, struct policy_space, search.op);
    struct topic_policies *all = space->all;
    struct policy_table none = {0};
    if (!all->is_closing && err == RT_ENOTFOUND && ++space->search.at < 2)
        return events_topic_search_continue(space);
    space->search.is_busy = false;
    if (!all->is_closing && space->search.again) {
        events_topic_search_begin(space);
    } else if (!all->is_closing && !err && all->client) {
        reader_open(space);
    } else if (!all->is_closing && err == RT_ENOTFOUND) {
        policy_space_replace(space, &none);
        policy_space_read_done(space, RT_OK);
    } else if (!all->is_closing) {
        rt_timer_retry(&space->retry, RT_RETRY_NORMAL);
    }
    policy_child_closed(all);
}

static void on_events_topic_record_changed(struct meta_client_watch *watch,
                                           const struct proto_zk_event *event) {
    struct policy_space *space = rt_container_of(watch, struct policy_space, search.watch);
    (void)event;  // this also happens when the session has ended
    if (!space->all->is_closing && !space->reader) policy_space_follow(space);
}

void policy_events_topic_search_end(struct policy_space *space) {
    meta_records_unwatch(space->all->options.registry.context->records, &space->search.watch);
    if (space->search.is_busy) meta_record_cancel(&space->search.op);
}

void policy_space_follow(struct policy_space *space) {
    struct policy_reader *reader = space->reader;
    space->search.watch.fired = on_events_topic_record_changed;
    rt_timer_cancel(&space->retry);
    if (space->search.is_busy) {
        space->search.again = true;
    } else if (!reader) {
        events_topic_search_begin(space);
    } else if (reader->is_open) {
        reader->asks_again = true;
        reader_continue(reader);
    }
}
