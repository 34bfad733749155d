// Stores the records of a machine, each append as one batch, and applies the stored entry as a
// replay would.
#include <assert.h>
#include <string.h>

#include "broker/features/compaction/compaction.h"
#include "broker/service/machines/internal.h"
#include "client/batching.h"
#include "runtime/utf8.h"

// The space in an entry for its metadata, and for the record BROKER_MACHINE_ORIGIN.
enum { METADATA_BYTES = 320 };

struct append {
    struct broker_publish publish;
    struct broker_machine *machine;
    struct broker_machine_write *write;
    struct broker_busy_key *key;
    struct rt_slice entry;
};

// KEYS WITH APPENDS

static struct broker_busy_key *busy_key_ref(struct broker_machine *machine, struct rt_bytes key) {
    struct broker_busy_key *busy = NULL;
    HASH_FIND(hh, machine->busy_keys, key.size ? key.data : (const uint8_t *)"", key.size, busy);
    if (!busy) {
        busy = rt_alloc_zero(1, sizeof(*busy) + key.size);
        if (key.size) memcpy(busy->bytes, key.data, key.size);
        rt_list_init(&busy->routes);
        HASH_ADD_KEYPTR(hh, machine->busy_keys, busy->bytes, key.size, busy);
    }
    busy->appends++;
    return busy;
}

// The calls that have waited for the key go before calls that arrived later.
static void busy_key_unref(struct broker_machine *machine, struct broker_busy_key *busy) {
    if (--busy->appends) return;
    rt_list_splice(&busy->routes, &machine->waiting);
    rt_list_splice(&machine->waiting, &busy->routes);
    HASH_DEL(machine->busy_keys, busy);
    rt_free(busy);
}

// STORING

static void on_records_stored(struct broker_publish *publish, rt_err err) {
    struct append *self = rt_container_of(publish, struct append, publish);
    struct broker_machine *machine = self->machine;
    // A refused entry is surely not stored. After any other error the log has to be read again.
    if (err && err != RT_EREFUSED) {
        machine->has_failed = true;
        broker_machine_stop(machine, BROKER_REASON_NOT_READY, "A record could not be stored");
    }
    if (!err && !machine->has_failed)
        machine->has_failed = !broker_machine_apply(machine, rt_slice_bytes(self->entry));
    if (!err && machine->phase == BROKER_MACHINE_SERVING)
        broker_machine_on_log_grown(machine, self->entry.size);
    machine->pending_bytes -= self->entry.size;
    rt_slice_drop(&self->entry);
    const struct broker_refusal *refusal = err ? &publish->refusal : NULL;
    self->write->done(self->write, machine->has_failed ? &machine->stop : refusal);
    busy_key_unref(machine, self->key);
    rt_free(self);
    machine->operations--;
    broker_machine_wake(machine);
}

static bool is_key_valid(struct rt_bytes key) {
    return key.size && rt_utf8_valid_size(key) == key.size &&
           !rt_bytes_starts_with(key, RT_BYTES_LITERAL(BROKER_MACHINE_RESERVED));
}

static struct client_payload payload_of(const struct broker_record *record) {
    return (struct client_payload){
        .data = record->value, .key = record->key, .has_key = true, .is_null = !record->value.size};
}

static rt_err records_check(const struct broker_machine *machine,
                            const struct broker_record *records, size_t count) {
    size_t size = METADATA_BYTES;
    for (size_t i = 0; i < count; i++) {
        const struct client_payload payload = payload_of(&records[i]);
        if (!is_key_valid(records[i].key)) return RT_EINVAL;
        size += client_batch_cost(&payload);
    }
    if (size > broker_service_message_size_max(machine->machines->service)) return RT_ETOOBIG;
    bool is_full = machine->pending_bytes + size > BROKER_MACHINE_PENDING_BYTES_MAX;
    return is_full && machine->pending_bytes ? RT_EBUSY : RT_OK;
}

static struct rt_slice entry_encode(struct broker_machine *machine,
                                    const struct broker_record *records, size_t count) {
    static const struct broker_record origin = {RT_BYTES_LITERAL(BROKER_MACHINE_ORIGIN),
                                                RT_BYTES_LITERAL("1")};
    struct client_batch batch = {0};
    if (!machine->has_origin) {
        const struct client_payload payload = payload_of(&origin);
        client_batch_add(&batch, &payload, machine->sequence++);
    }
    for (size_t i = 0; i < count; i++) {
        const struct client_payload payload = payload_of(&records[i]);
        client_batch_add(&batch, &payload, machine->sequence++);
    }
    struct proto_pulsar_metadata metadata = client_batch_metadata(&batch);
    metadata.has_partition_key = false;  // each record has its own
    metadata.producer_name = machine->producer.name;
    metadata.publish_time = broker_stats_now_ms(machine->topic->topics);
    metadata.has_uncompressed_size = true;
    metadata.uncompressed_size = (uint32_t)batch.body.size;
    struct rt_slice entry = client_entry_make(rt_loop_slabs(machine->topic->loop), &metadata,
                                              rt_buf_bytes(&batch.body));
    client_batch_fini(&batch);
    return entry;
}

rt_err broker_machine_append(struct broker_machine *machine, struct rt_bytes key,
                             const struct broker_record *records, size_t count,
                             struct broker_machine_write *write) {
    static const struct broker_record barrier = {
        .key = RT_BYTES_LITERAL(BROKER_MACHINE_RESERVED "barrier")};
    struct broker_entry_facts facts;
    if (machine->phase != BROKER_MACHINE_SERVING) return RT_ECLOSED;
    if (!broker_topic_subscription(machine->topic, RT_BYTES_LITERAL(BROKER_COMPACTION_CURSOR))) {
        broker_machine_stop(machine, BROKER_REASON_STORAGE,
                            "The subscription __compaction of the topic was deleted");
        return RT_ECLOSED;
    }
    rt_err err = records_check(machine, records, count);
    if (err) return err;
    struct append *self = RT_NEW(struct append);
    self->machine = machine;
    self->write = write;
    self->key = busy_key_ref(machine, key);
    self->entry = entry_encode(machine, count ? records : &barrier, count ? count : 1);
    err = broker_entry_facts(rt_slice_bytes(self->entry), &facts);
    assert(!err);
    machine->pending_bytes += self->entry.size;
    machine->operations++;
    broker_producer_publish(&machine->producer, &self->publish, &facts, self->entry,
                            on_records_stored);
    return RT_OK;
}
