#include "broker/listeners/amqp/topology/queue_records.h"

#include "broker/listeners/amqp/core/names.h"
#include "broker/listeners/amqp/topology/model.h"
#include "broker/listeners/amqp/topology/record.h"
#include "broker/service/documents/folder.h"

// Returns an empty name if no queue has this topic.
static struct rt_bytes queue_of(const struct broker_name *topic, struct rt_arena *arena) {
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

static bool locate(const struct broker_name *topic, uint64_t id, struct rt_arena *arena,
                   const char *paths[BROKER_QUEUE_RECORDS]) {
    struct amqp_record record = {
        .kind = AMQP_RECORD_QUEUE, .name = queue_of(topic, arena), .id = id};
    if (!record.name.size) return false;
    paths[0] = path_of(topic, amqp_record_key(&record), arena);
    record.kind = AMQP_RECORD_TOMBSTONE;
    paths[1] = path_of(topic, amqp_record_key(&record), arena);
    return true;
}

static bool declares(struct rt_bytes stored, uint64_t id, bool *is_temporary) {
    struct amqp_record record;
    if (amqp_record_decode(stored, &record) || record.id != id) return false;
    const struct amqp_queue_terms terms =
        amqp_queue_terms_of(record.arguments, (struct amqp_queue_policies){0});
    *is_temporary = (record.flags & (AMQP_RECORD_AUTO_DELETE | AMQP_RECORD_EXCLUSIVE)) ||
                    terms.expires_ms != AMQP_NO_LIMIT;
    return true;
}

static bool renew(struct rt_bytes stored, const struct broker_name *topic, uint64_t id,
                  struct rt_arena *arena, struct broker_queue_record made[BROKER_QUEUE_RECORDS]) {
    struct amqp_record record;
    struct rt_buf data = {0};
    if (amqp_record_decode(stored, &record)) return false;
    record.kind = AMQP_RECORD_QUEUE;
    record.name = queue_of(topic, arena);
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

const struct broker_queue_records amqp_queue_records = {locate, declares, renew};
