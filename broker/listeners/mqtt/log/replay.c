// Rebuilds a shard from its log. The last entry says where the last complete pass begins. The shard
// serves once it has stored its new epoch, which also proves that the former owner is fenced.
#include "broker/listeners/mqtt/log/internal.h"
#include "runtime/machine.h"

enum { READ_ENTRIES = 64 };

// RECORDS

static rt_err epoch_record_apply(struct mqtt_log *log, struct rt_reader *r) {
    if (rt_read_varint(r) != log->shard.count) return RT_ECORRUPT;
    log->shard.created_ms = rt_read_varint(r);
    log->shard.epoch = rt_read_varint(r);
    uint64_t number = rt_read_varint(r);
    if (number > log->payloads.last_number) log->payloads.last_number = number;
    return rt_reader_done(r) ? RT_OK : RT_ECORRUPT;
}

static rt_err log_layer_record_apply(struct mqtt_log *log, const struct mqtt_record *record) {
    struct rt_reader r = rt_reader_over(record->body);
    switch (record->type) {
    case MQTT_LOG_LIFE: return epoch_record_apply(log, &r);
    case MQTT_LOG_PAYLOAD:
        log->passes.payload_count += record->is_image;
        return mqtt_payloads_apply(log, record);
    case MQTT_LOG_PASS_ENDS: log->replay.is_in_pass = false; return RT_OK;
    default: return RT_EUNSUPPORTED;
    }
}

// Accepts an unknown part from a later release, as long as it has no records.
static rt_err part_begins_record_apply(struct mqtt_replay *self, struct rt_bytes body) {
    struct rt_reader r = rt_reader_over(body);
    uint64_t part = rt_read_varint(&r);
    if (part < MQTT_PART_COUNT) self->begun_parts |= 1U << part;
    return rt_reader_done(&r) ? RT_OK : RT_ECORRUPT;
}

static rt_err record_replay(struct mqtt_log *log, const struct mqtt_record *record) {
    struct mqtt_replay *self = &log->replay;
    const struct mqtt_part_kind *kind = mqtt_log_kind(log, record->part);
    bool is_own = record->part == MQTT_PART_LOG;
    if (!is_own && !kind->apply) return RT_EUNSUPPORTED;
    if (!is_own && self->is_behind_cut) log->shard.is_rolled_back = false;
    if (is_own && record->type == MQTT_LOG_PART_BEGINS)
        return part_begins_record_apply(self, record->body);
    if (self->is_in_pass ? !(self->begun_parts & 1U << record->part) : record->is_image)
        return RT_OK;
    if (is_own) return log_layer_record_apply(log, record);
    return kind->apply(log->shard.parts[record->part], record->type, record->body);
}

static rt_err batch_replay(struct mqtt_log *log, struct rt_why *why) {
    struct rt_reader r = rt_reader_over(rt_buf_bytes(&log->replay.records));
    for (size_t left; (left = rt_reader_left(&r));) {
        const struct mqtt_record record = mqtt_record_read(&r);
        rt_err err = rt_reader_failed(&r) ? RT_ECORRUPT : record_replay(log, &record);
        if (err)
            return rt_why_set(why, err, "A record of part %u with type %u is not understood",
                              record.part, record.type);
        if (record.is_image && log->replay.is_in_pass)
            log->passes.image_bytes += left - rt_reader_left(&r);
    }
    return RT_OK;
}

// ENTRIES

static rt_err entry_decode(struct rt_bytes bytes, struct mqtt_entry *entry, struct rt_why *why) {
    rt_err err = mqtt_entry_decode(bytes, entry);
    if (err == RT_EUNSUPPORTED) return rt_why_set(why, err, "A later release has written the log");
    return err ? rt_why_set(why, err, "An entry of the log is damaged") : RT_OK;
}

// Drops a batch that its owner could not finish: the first entry of another batch follows it.
static rt_err entry_replay(struct mqtt_log *log, struct rt_bytes bytes, struct rt_why *why) {
    struct mqtt_replay *self = &log->replay;
    struct mqtt_entry entry;
    rt_err err = entry_decode(bytes, &entry, why);
    if (err) return err;
    if (!entry.is_first && !self->is_in_batch)
        return rt_why_set(why, RT_ECORRUPT, "A batch of the log lacks its beginning");
    if (entry.is_first) rt_buf_clear(&self->records);
    rt_buf_append(&self->records, entry.records);
    self->is_in_batch = !entry.is_last;
    self->bytes += bytes.size;
    log->batches.grown_bytes += bytes.size + MQTT_ENTRY_COST_BYTES;
    return entry.is_last ? batch_replay(log, why) : RT_OK;
}

static void on_epoch_record_stored(struct mqtt_waiter *waiter) {
    broker_own_log_serve(rt_container_of(waiter, struct mqtt_log, replay.life)->machine);
}

static void replay_end(struct mqtt_log *log) {
    struct broker_machine *machine = log->machine;
    struct mqtt_shard *shard = &log->shard;
    uint64_t first_needed = mqtt_payloads_first_entry(log), checkpoint = log->batches.checkpoint;
    rt_buf_fini(&log->replay.records);
    if (log->replay.is_in_pass)
        return broker_own_log_fail(machine, "The last checkpoint of the log has no end");
    if (!mqtt_payloads_finish_replay(log, broker_own_log_first(machine),
                                     broker_own_log_last(machine)))
        return broker_own_log_fail(machine, "The log has lost entries with waiting messages");
    log->passes.kept_entry = first_needed < checkpoint ? first_needed : checkpoint;
    log->batches.grown_bytes -= log->passes.image_bytes;
    if (!shard->epoch++)
        shard->created_ms = rt_machine_wall_ns(rt_loop_machine(shard->loop)) / RT_NS_PER_MS;
    mqtt_batch_add_epoch_record(log);
    mqtt_shard_wait_stored(shard, &log->replay.life, on_epoch_record_stored);
}

static void read_fail(struct mqtt_log *log, rt_err err) {
    struct rt_why why;
    RT_IGNORE(rt_why_set(&why, err, "The log cannot be read: %s", rt_err_text(err)));  // the text
    broker_own_log_fail(log->machine, why.text);
}

static void on_entries_read(void *context, const struct rt_bytes *entries, size_t count,
                            rt_err err);

// Returns false at the end of the log.
static bool entries_read(struct mqtt_log *log) {
    uint64_t left = log->batches.next_entry - log->replay.next_entry;
    size_t count = left < READ_ENTRIES ? left : READ_ENTRIES;
    if (count)
        broker_own_log_read(log->machine, log->replay.next_entry, count, on_entries_read, log);
    log->replay.next_entry += count;
    return count > 0;
}

static void on_entries_read(void *context, const struct rt_bytes *entries, size_t count,
                            rt_err err) {
    struct mqtt_log *log = context;
    struct rt_why why;
    if (err) return read_fail(log, err);
    for (size_t i = 0; i < count; i++) {
        log->replay.is_behind_cut = log->replay.next_entry - count + i > log->replay.cut_entry;
        if (entry_replay(log, entries[i], &why)) return broker_own_log_fail(log->machine, why.text);
    }
    if (!entries_read(log)) replay_end(log);
}

static void on_last_entry_read(void *context, const struct rt_bytes *entries, size_t count,
                               rt_err err) {
    struct mqtt_log *log = context;
    struct mqtt_entry entry;
    struct rt_why why;
    if (!count) return read_fail(log, err);
    if (entry_decode(entries[0], &entry, &why)) return broker_own_log_fail(log->machine, why.text);
    uint64_t first = entry.checkpoint ? entry.checkpoint : 1;
    if (first < broker_own_log_first(log->machine) || first >= log->batches.next_entry)
        return broker_own_log_fail(log->machine, "The log has lost its last checkpoint");
    log->batches.checkpoint = log->batches.next_checkpoint = entry.checkpoint;
    log->replay.is_in_pass = entry.checkpoint != 0;
    log->replay.next_entry = first;
    (void)entries_read(log);  // there is an entry
}

void mqtt_replay_start(struct mqtt_log *log) {
    uint64_t last = broker_own_log_last(log->machine);
    log->shard.was_recovered =
        broker_own_log_find_recovery_point(log->machine, &log->replay.cut_entry);
    log->shard.is_rolled_back = log->shard.was_recovered;
    if (!last) return replay_end(log);
    broker_own_log_read(log->machine, last, 1, on_last_entry_read, log);
}
