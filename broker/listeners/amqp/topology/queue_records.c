#include "broker/listeners/amqp/topology/queue_records.h"

#include "broker/listeners/amqp/core/names.h"
#include "broker/listeners/amqp/topology/model.h"
#include "broker/listeners/amqp/topology/record.h"
#include "broker/service/documents/folder.h"
#include "proto/amqp/tables.h"

// A tombstone's bindings are restored in one transaction of the metadata service.
enum { BINDINGS_MAX = 1000, BINDINGS_BYTES_MAX = 64 << 10 };

// Returns an empty name if no queue has this topic.
static struct rt_bytes queue_name_of(const struct broker_name *topic, struct rt_arena *arena) {
    struct rt_buf queue = {0}, full = {0};
    amqp_topic_queue(topic->local, &queue);
    amqp_queue_topic(broker_name_namespace(topic), rt_buf_bytes(&queue), &full);
    const bool is_valid = queue.size && queue.size <= AMQP_NAME_MAX &&
                          rt_bytes_equal(rt_buf_bytes(&full), topic->full);
    const struct rt_bytes name =
        is_valid ? rt_arena_copy(arena, rt_buf_bytes(&queue)) : (struct rt_bytes){0};
    rt_buf_fini(&queue);
    rt_buf_fini(&full);
    return name;
}

static const char *path_of(const struct broker_name *topic, struct amqp_key key,
                           struct rt_arena *arena) {
    const struct rt_bytes space = broker_name_namespace(topic);
    return rt_arena_print(arena, BROKER_FOLDERS_PATH "/%.*s/%s", AMQP_TEXT(space), key.text);
}

static bool paths_build(const struct broker_name *topic, uint64_t id, struct rt_arena *arena,
                        const char *paths[BROKER_QUEUE_RECORDS]) {
    struct amqp_record record = {
        .kind = AMQP_RECORD_QUEUE, .name = queue_name_of(topic, arena), .id = id};
    if (!record.name.size) return false;
    paths[0] = path_of(topic, amqp_record_key(&record), arena);
    record.kind = AMQP_RECORD_TOMBSTONE;
    paths[1] = path_of(topic, amqp_record_key(&record), arena);
    return true;
}

static bool declares_queue_id(struct rt_bytes stored, uint64_t id, bool *is_temporary) {
    struct amqp_record record;
    if (amqp_record_decode(stored, &record) || record.id != id) return false;
    const struct amqp_queue_terms terms =
        amqp_queue_terms_of(record.arguments, (struct amqp_queue_policies){0});
    *is_temporary = (record.flags & (AMQP_RECORD_AUTO_DELETE | AMQP_RECORD_EXCLUSIVE)) ||
                    terms.expires_ms != AMQP_NO_LIMIT;
    return true;
}

static bool records_rebuild(struct rt_bytes stored, const struct broker_name *topic, uint64_t id,
                            struct rt_arena *arena,
                            struct broker_queue_record made[BROKER_QUEUE_RECORDS]) {
    struct amqp_record record;
    struct rt_buf data = {0};
    if (amqp_record_decode(stored, &record)) return false;
    record.kind = AMQP_RECORD_QUEUE;
    record.name = queue_name_of(topic, arena);
    record.id = id;
    if (!record.name.size) return false;
    amqp_record_encode(&record, &data);
    made[0] = (struct broker_queue_record){path_of(topic, amqp_record_key(&record), arena),
                                           rt_arena_copy(arena, rt_buf_bytes(&data))};
    made[1] = (struct broker_queue_record){path_of(topic, amqp_marker_key(id), arena),
                                           RT_BYTES_LITERAL("")};
    rt_buf_fini(&data);
    return true;
}

void amqp_tombstone_bindings_write(const struct amqp_end *queue, struct rt_buf *out) {
    struct rt_writer w = rt_writer_into(out);
    size_t count = 0;
    rt_list_each (node, &queue->incoming) {
        const struct amqp_binding_item *item =
            rt_container_of(node, struct amqp_binding_item, incoming);
        if (!item->rule || item->alias) continue;
        if (count++ == BINDINGS_MAX || out->size > BINDINGS_BYTES_MAX) return;
        rt_write_be64(&w, item->source->id);
        proto_amqp_write_short(&w, item->source->exchange->exchange.name);
        proto_amqp_write_short(&w, item->binding.key);
        proto_amqp_write_long(&w, item->binding.arguments);
    }
    rt_write_be64(&w, 0);
}

static struct broker_queue_binding binding_of(const struct amqp_record *record,
                                              struct rt_bytes exchange,
                                              const struct broker_name *topic,
                                              struct rt_arena *arena) {
    struct rt_buf data = {0};
    amqp_record_encode(record, &data);
    const struct broker_queue_binding binding = {
        .record = {path_of(topic, amqp_record_key(record), arena),
                   rt_arena_copy(arena, rt_buf_bytes(&data))},
        .exchange_path = record->source_id < AMQP_BUILT_IN_IDS
                             ? NULL
                             : path_of(topic, amqp_marker_key(record->source_id), arena),
        .text = rt_arena_print(arena, "'%.*s' with the key '%.*s'%s", AMQP_TEXT(exchange),
                               AMQP_TEXT(record->name),
                               record->arguments.size ? " and arguments" : "")};
    rt_buf_fini(&data);
    return binding;
}

static struct broker_queue_bindings bindings_rebuild(struct rt_bytes stored,
                                                     const struct broker_name *topic, uint64_t id,
                                                     struct rt_arena *arena) {
    struct broker_queue_bindings all = {0};
    struct amqp_record queue;
    if (amqp_record_decode(stored, &queue)) return all;
    struct rt_reader r = rt_reader_over(queue.bindings);
    all.items = rt_arena_zero(arena, BINDINGS_MAX, sizeof(*all.items));
    for (;;) {
        struct amqp_record record = {
            .kind = AMQP_RECORD_BINDING, .source_id = rt_read_be64(&r), .destination_id = id};
        all.is_complete = !record.source_id && !rt_reader_failed(&r);
        const struct rt_bytes exchange = proto_amqp_read_short(&r);
        record.name = proto_amqp_read_short(&r);
        record.arguments = proto_amqp_read_long(&r);
        if (!record.source_id || rt_reader_failed(&r) || all.count == BINDINGS_MAX ||
            !proto_amqp_table_is_valid(record.arguments))
            return all;
        all.items[all.count++] = binding_of(&record, exchange, topic, arena);
    }
}

const struct broker_queue_records amqp_queue_records = {paths_build, declares_queue_id,
                                                        records_rebuild, bindings_rebuild};
