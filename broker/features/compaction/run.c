#include "broker/features/compaction/run.h"

#include <string.h>

enum { KEY_BYTES_MIN = 1 << 20 };

static struct broker_compaction_run *run_of(struct broker_compaction_stream *stream) {
    return rt_container_of(stream, struct broker_compaction_run, stream);
}

static void run_finish(struct broker_compaction_run *self, rt_err err) {
    broker_chunks_finish(&self->chunks, &self->survivors->kept);
    broker_survivors_free(self->survivors);
    rt_charge_end(&self->key_charge);
    broker_unit_rows_free(&self->units);
    broker_snapshot_owners_fini(&self->owners);
    broker_entry_messages_fini(&self->messages);
    broker_cleanup_fini(&self->cleanup);
    broker_compaction_output_fini(&self->output);
    rt_buf_fini(&self->bytes);
    self->done(self, err);
}

static struct broker_version version_of(const struct broker_compaction_run *self,
                                        const struct managed_entry *entry, bool *is_copy) {
    struct proto_pulsar_entry parts;
    *is_copy = false;
    if (proto_pulsar_entry_decode(rt_slice_bytes(entry->payload), &parts))
        return (struct broker_version){0};
    *is_copy = broker_original_read(parts.metadata).time_us != 0;
    return broker_version_of(&parts, rt_bytes_of(self->stream.topic->topics->spaces.cluster));
}

// FINDING THE SURVIVORS

static void version_record(struct broker_compaction_run *self, const struct managed_entry *entry) {
    bool is_copy;
    self->survivors->version = version_of(self, entry, &is_copy);
    self->has_met_version |= is_copy;
}

// Restarts the run, now comparing versions. A topic that is not replicated may still hold values
// from other clusters, which only the first pass reveals.
static void pass_restart_with_versions(struct broker_compaction_run *self) {
    struct broker_survivors *former = self->survivors;
    self->survivors = broker_survivors_new(former->seed, former->bytes_max);
    self->survivors->has_versions = true;
    broker_chunks_finish(&self->chunks, &former->kept);
    broker_survivors_free(former);
}

static void pass_begin(struct broker_compaction_run *self) {
    self->number = 0;
    broker_unit_rows_free(&self->units);
    broker_compaction_stream_begin(&self->stream);
}

static bool is_effective_ownership_change(struct broker_compaction_run *self,
                                          const struct broker_entry_message *message) {
    struct rt_buf key = {0};
    struct rt_bytes value = {0};
    const struct broker_topic *topic = self->stream.topic;
    if (!message->has_key || strcmp(topic->full, BROKER_CHANGES_TOPIC) != 0) return true;
    if (!message->is_empty && !broker_entry_value(&self->messages, message, &value)) return true;
    rt_buf_append(&key, message->key);
    rt_buf_append(&key, RT_BYTES("", 1));
    bool does = broker_unit_rows_apply(&self->units, (const char *)key.data, value);
    rt_buf_fini(&key);
    return does || message->is_empty;
}

static void message_index_key(struct broker_compaction_run *self,
                              const struct broker_entry_message *message) {
    const struct broker_entry_messages *entry = &self->messages;
    struct broker_survivors *survivors = self->survivors;
    uint64_t number = ++self->number;
    if (message->is_removed) return;
    if (entry->is_chunk && survivors->passes == 1 &&
        !broker_chunks_add(&self->chunks, entry->chunked, number, entry->is_first_chunk,
                           entry->is_last_chunk) &&
        !entry->is_last_chunk)
        (void)broker_ordinal_set_add(&survivors->kept, number);
    if (entry->is_chunk && !entry->is_last_chunk) return;
    if (message->has_key && broker_chunks_lacks_first_chunk(&self->chunks, number)) return;
    if (!is_effective_ownership_change(self, message)) return;
    if (message->has_key && broker_snapshot_is_orphan(&self->owners, message->key)) return;
    if (self->is_by_event_time)  // like Pulsar, which treats equal times in batches differently
        broker_survivors_set_event_time(survivors, message->event_time_ms,
                                        entry->form == BROKER_ENTRY_SINGLE);
    if (entry->form == BROKER_ENTRY_OPAQUE || (!message->has_key && self->keeps_keyless))
        (void)broker_ordinal_set_add(&survivors->kept, number);
    else if (message->has_key && message->is_empty && !survivors->has_versions)
        broker_survivors_remove(survivors, message->key);
    else if (message->has_key)
        broker_survivors_add(survivors, message->key, number);
}

static void entry_index_keys(struct broker_compaction_run *self,
                             const struct managed_entry *entry) {
    self->last_read = entry->position;
    for (uint32_t i = 0; i < self->messages.count; i++)
        message_index_key(self, &self->messages.items[i]);
}

static void write_begin(struct broker_compaction_run *self) {
    const struct broker_compacted *former = self->stream.former;
    self->removed = self->number - self->survivors->kept.count;
    self->keys = self->survivors->keys;
    self->passes = self->survivors->passes;
    self->is_writing = true;
    broker_compaction_output_create(&self->output, self->last_read, former ? former->id : -1);
}

static void pass_end(struct rt_task *task) {
    struct broker_compaction_run *self = rt_container_of(task, struct broker_compaction_run, task);
    if (self->stream.is_cancelled) return run_finish(self, RT_ECANCELED);
    // An open transaction may precede all new entries, and leave nothing to compact.
    if (self->stream.end < self->stream.first && !self->is_cleanup) return run_finish(self, RT_OK);
    if (self->has_met_version && !self->survivors->has_versions) {
        pass_restart_with_versions(self);
        return pass_begin(self);
    }
    if (broker_survivors_mark_kept(self->survivors))
        return rt_defer(self->stream.topic->loop, &self->task);
    self->is_writing = !broker_survivors_next_pass(self->survivors);
    if (!self->is_writing) return pass_begin(self);
    broker_chunks_finish(&self->chunks, &self->survivors->kept);
    write_begin(self);
}

// WRITING

// Whether an older value of a key that the entry deletes may still arrive after this run.
static bool needs_tombstones(const struct broker_compaction_run *self,
                             const struct managed_entry *entry) {
    bool is_copy;
    uint64_t time_us = self->has_partners ? version_of(self, entry, &is_copy).time_us : 0;
    if (!time_us) return false;  // any value replaces it
    for (size_t i = 0; i < sizeof(self->settled) / sizeof(*self->settled); i++) {
        const struct replication_settled *settled = &self->settled[i];
        if (settled->arrived <= self->stream.end && time_us <= settled->time_us &&
            broker_position_compare(entry->position, settled->sent) <= 0)
            return false;
    }
    return true;
}

static void entry_append(struct broker_compaction_run *self, struct proto_ml_position position,
                         struct rt_bytes message) {
    struct proto_pulsar_entry parts;
    struct rt_buf summed = {0};
    rt_err err = proto_pulsar_entry_decode(message, &parts);
    if (!err && !parts.has_checksum) {  // clients expect one
        struct rt_writer w = rt_writer_into(&summed);
        rt_buf_append(&summed, RT_BYTES(message.data, (size_t)(parts.message.data - message.data)));
        proto_pulsar_checksum_encode(parts.summed, &w);
        rt_buf_append(&summed, parts.message);
        message = rt_buf_bytes(&summed);
    }
    rt_buf_clear(&self->bytes);
    broker_compacted_encode(position, self->stream.topic->name.partition, message, &self->bytes);
    rt_buf_fini(&summed);
    struct rt_slab_pool *slabs = rt_loop_slabs(self->stream.topic->loop);
    struct rt_slice payload = rt_slice_copy(slabs, NULL, rt_buf_bytes(&self->bytes));
    broker_compaction_output_add(&self->output, payload);
    rt_slice_drop(&payload);
}

static rt_err batch_rewrite(struct broker_compaction_run *self, struct rt_bytes entry,
                            const bool *kept, struct rt_buf *out) {
    struct proto_pulsar_entry stored;
    if (!self->messages.is_converted)
        return broker_entry_messages_write(&self->messages, kept, out);
    rt_err err = proto_pulsar_entry_decode(entry, &stored);
    return err ? err : broker_form_keep_records(&self->cleanup.scratch, &stored, kept, out);
}

static void entry_write(struct broker_compaction_run *self, const struct managed_entry *entry) {
    struct broker_entry_messages *messages = &self->messages;
    bool *kept = rt_arena_zero(&messages->arena, messages->count, sizeof(*kept));
    uint32_t kept_count = 0, present = 0;
    struct rt_buf rewritten = {0};
    bool drops_tombstones = self->survivors->has_versions && !messages->is_chunk &&
                            messages->form != BROKER_ENTRY_OPAQUE && !needs_tombstones(self, entry);
    for (uint32_t i = 0; i < messages->count; i++) {
        kept[i] = broker_ordinal_set_has(&self->survivors->kept, ++self->number);
        if (kept[i] && drops_tombstones && messages->items[i].has_key &&
            messages->items[i].is_empty) {
            kept[i] = false;
            self->removed++;
            self->keys--;
        }
        kept_count += kept[i];
        present += !messages->items[i].is_removed;
    }
    if (!kept_count) return;
    struct rt_bytes message = rt_slice_bytes(entry->payload);  // with the broker's entry metadata
    if (kept_count < present && !batch_rewrite(self, message, kept, &rewritten))
        message = rt_buf_bytes(&rewritten);
    entry_append(self, entry->position, message);
    rt_buf_fini(&rewritten);
}

static void on_output_has_room(struct broker_compaction_output *output) {
    struct broker_compaction_run *self =
        rt_container_of(output, struct broker_compaction_run, output);
    broker_compaction_stream_continue(&self->stream);
}

// Called when the output was created, and at the end when it was closed or deleted.
static void on_output_step_done(struct broker_compaction_output *output, rt_err err) {
    struct broker_compaction_run *self =
        rt_container_of(output, struct broker_compaction_run, output);
    if (output->is_closing) return run_finish(self, self->err ? self->err : err);
    self->err = self->stream.is_cancelled ? RT_ECANCELED : err;
    if (self->err && output->id < 0) return run_finish(self, self->err);
    if (self->err) return broker_compaction_output_abandon(output);
    self->number = 0;
    broker_compaction_stream_begin(&self->stream);
}

// THE STREAM

static void entry_apply_cleanup_policy(struct broker_compaction_run *self,
                                       const struct managed_entry *entry) {
    const struct broker_cleanup_input input = {rt_slice_bytes(entry->payload), self->stream.offset,
                                               &self->survivors->kept,
                                               self->is_writing && needs_tombstones(self, entry)};
    struct rt_buf remains = {0};
    uint64_t before = self->number;
    self->last_read = entry->position;
    if (self->is_writing)
        broker_cleanup_write(&self->cleanup, &input, &self->number, &remains);
    else
        broker_cleanup_index_keys(&self->cleanup, input.entry, &self->number, self->survivors,
                                  &self->chunks);
    self->stream.taken += (unsigned)(self->number - before);
    if (remains.size) entry_append(self, entry->position, rt_buf_bytes(&remains));
    rt_buf_fini(&remains);
}

static struct rt_budget *state_budget_of(const struct broker_compaction_run *self) {
    return rt_state_budget(self->stream.topic->loop, self->stream.topic->account);
}

// Returns half of the tenant's free memory, within limits. With less memory a run needs more
// passes.
static size_t key_bytes_allowed(const struct broker_compaction_run *self) {
    size_t room = rt_budget_room(state_budget_of(self)),
           used = rt_budget_used(state_budget_of(self));
    size_t bytes = room > used + 2 * (size_t)KEY_BYTES_MIN ? (room - used) / 2 : KEY_BYTES_MIN;
    return bytes < self->key_bytes_max ? bytes : self->key_bytes_max;
}

static bool on_entry(struct broker_compaction_stream *stream, const struct managed_entry *entry) {
    struct broker_compaction_run *self = run_of(stream);
    if (self->is_writing && broker_compaction_output_is_full(&self->output)) return false;
    rt_charge_set(&self->key_charge, state_budget_of(self), self->survivors->bytes);
    self->read_entries++;
    self->read_bytes += entry->payload.size;
    if (!self->is_writing) version_record(self, entry);
    if (self->is_cleanup) {
        entry_apply_cleanup_policy(self, entry);
        return true;
    }
    if (broker_entry_messages_read(&self->messages, rt_slice_bytes(entry->payload))) return true;
    stream->taken += self->messages.count;
    if (self->is_writing)
        entry_write(self, entry);
    else
        entry_index_keys(self, entry);
    return true;
}

static void on_stream_ended(struct broker_compaction_stream *stream, rt_err err) {
    struct broker_compaction_run *self = run_of(stream);
    // The messages' numbering is invalid if entries were deleted since the first pass.
    if (!err && self->total && self->number != self->total) err = RT_EAGAIN;
    self->total = self->number;
    self->cleanup.summary.end_offset = stream->next_offset;
    self->err = err;
    if (self->is_writing && err) return broker_compaction_output_abandon(&self->output);
    if (self->is_writing) return broker_compaction_output_close(&self->output);
    if (err) return run_finish(self, err);
    rt_task_init(&self->task, pass_end, "broker.compaction");
    rt_defer(stream->topic->loop, &self->task);
}

static void on_snapshot_owners_listed(struct broker_snapshot_owners *owners) {
    struct broker_compaction_run *self =
        rt_container_of(owners, struct broker_compaction_run, owners);
    if (self->stream.is_cancelled) return run_finish(self, RT_ECANCELED);
    broker_compaction_stream_begin(&self->stream);
}

void broker_compaction_run_begin(struct broker_compaction_run *self) {
    struct rt_loop *loop = self->stream.topic->loop;
    uint64_t seed[2];
    rt_machine_entropy(rt_loop_machine(loop), seed, sizeof(seed));
    self->survivors = broker_survivors_new(seed, key_bytes_allowed(self));
    self->survivors->has_versions = self->has_partners;
    self->stream.take = on_entry;
    self->stream.ended = on_stream_ended;
    self->output = (struct broker_compaction_output){.topic = self->stream.topic,
                                                     .ready = on_output_has_room,
                                                     .done = on_output_step_done,
                                                     .id = -1};
    self->began_ns = rt_loop_now(loop);
    self->owners.done = on_snapshot_owners_listed;
    if (!broker_snapshot_owners_list(&self->owners, self->stream.topic))
        on_snapshot_owners_listed(&self->owners);
}

void broker_compaction_run_cancel(struct broker_compaction_run *self) {
    self->stream.is_cancelled = true;
    broker_snapshot_owners_cancel(&self->owners);
    broker_compaction_stream_continue(&self->stream);
}
