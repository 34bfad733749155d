// Turns one topic's entries beyond the fork into lines of `read --json`.
//
// The first pass finds the outcomes of transactions, and the second writes. The promoted cluster
// has aborted the transactions that were open at the fork, and cannot finish a chunked message. So
// if such a transaction or message ends beyond the fork, the second pass reads the topic from its
// start to export its earlier entries too. Where ledgers are gone, a compacted ledger stands in.
#include <inttypes.h>
#include <stdio.h>
#include <string.h>

#include "broker/features/compaction/messages.h"
#include "broker/forms/entry_facts.h"
#include "broker/forms/to_pulsar.h"
#include "broker/names/staging_topics.h"
#include "broker/features/transactions/buffer.h"
#include "cli/messages/message_choice.h"
#include "cli/messages/message_json.h"
#include "cli/region/export.h"
#include "client/chunk_assembly.h"

enum { FREE_SLAB_BYTES = 16 << 20 };

struct topic {
    struct export *export;
    const char *name;
    struct export_copies *copies;  // not NULL: messages are matched with these, and not written
    struct export_reading reading;
    struct export_span *spans;
    size_t count;
    const struct export_span *span;  // that is being read
    int64_t passed, coming;          // ledgers of the log, while a compacted ledger is read
    enum export_kind plain_kind;  // of messages outside transactions
    bool is_writing, needs_past, has_commit;
    uint64_t entries;  // beyond the fork
    // Both are keyed by the ids that have entries beyond the fork. `outcomes`: whether the
    // transaction has committed. `chunked`: whether the chunked message began before the fork.
    json_t *outcomes, *chunked;
    struct client_id at;
    bool is_past;  // that entry is before the fork
    struct rt_slab_pool *slabs;
    struct broker_form_scratch scratch;
    struct client_unpacking unpacking;
    struct client_chunk_assembly assembly;
    struct rt_buf converted, line;
};

static void entry_gap_report(struct topic *self, const char *reason) {
    export_entry_gap_report(&self->reading, reason);
}

static json_t *map_flag_find(const json_t *notes, struct rt_bytes key) {
    return json_object_getn(notes, key.size ? (const char *)key.data : "", key.size);
}

static void map_flag_set(json_t *notes, struct rt_bytes key, bool value) {
    json_object_setn_new_nocheck(notes, key.size ? (const char *)key.data : "", key.size,
                                 json_boolean(value));
}

static rt_err entry_unpack(struct topic *self, struct rt_bytes entry) {
    enum proto_pulsar_validation_error fault;
    struct rt_slice copy = rt_slice_copy(self->slabs, NULL, entry);
    const rt_err err = client_unpack(&self->unpacking, self->slabs, copy, &fault);
    rt_slice_drop(&copy);
    return err;
}

// THE FIRST PASS

static void entry_scan_txns_and_chunks(struct topic *self, struct rt_bytes entry,
                                       const struct broker_entry_facts *facts) {
    const struct proto_pulsar_metadata *metadata = &self->unpacking.metadata;
    const bool commits = facts->marker == BROKER_TXN_COMMIT_MARKER;
    const struct rt_bytes txn = RT_BYTES(&facts->txn, sizeof(facts->txn));
    if (facts->has_txn && facts->is_marker && !map_flag_find(self->outcomes, txn)) {
        map_flag_set(self->outcomes, txn, commits);
        self->needs_past |= commits;
        self->has_commit |= commits;
    }
    if (!facts->is_chunk || entry_unpack(self, entry) ||
        map_flag_find(self->chunked, metadata->uuid))
        return;
    map_flag_set(self->chunked, metadata->uuid, metadata->chunk_id > 0);
    self->needs_past |= metadata->chunk_id > 0;
}

// THE SECOND PASS

// Returns whether the chunk completes a message, which is then ready in self->unpacking.
static bool chunk_assemble(struct topic *self) {
    const struct proto_pulsar_metadata *metadata = &self->unpacking.metadata;
    enum proto_pulsar_validation_error fault;
    bool is_spare;
    struct client_chunked_message *message = client_chunk_assembly_add(
        &self->assembly, metadata, self->unpacking.payload, &self->at, &is_spare);
    if (!message && metadata->chunk_id == metadata->num_chunks_from_msg - 1)
        entry_gap_report(self, "the earlier chunks of its message are missing");
    if (!message) return false;
    self->unpacking.joined = rt_slice_copy(self->slabs, NULL, rt_buf_bytes(&message->body));
    client_chunk_assembly_forget(message);
    const rt_err err = client_unpack_payload(&self->unpacking, self->slabs,
                                             rt_slice_bytes(self->unpacking.joined), &fault);
    if (err) entry_gap_report(self, "its chunked message is damaged");
    return !err;
}

static void messages_write(struct topic *self, enum export_kind kind) {
    struct client_message message = {.id = self->at, .topic = self->name};
    while (client_unpack_next(&self->unpacking, &message)) {
        if (self->copies && kind == EXPORT_MESSAGES) export_copy_match(self->copies, &message);
        if (self->copies) continue;
        rt_buf_clear(&self->line);
        message_json_encode(&message, message_offset(&message), &self->line);
        export_line_append(self->export, kind, rt_buf_bytes(&self->line));
    }
    if (self->unpacking.is_broken) entry_gap_report(self, "the rest of its batch is damaged");
}

static void entry_write(struct topic *self, struct rt_bytes entry,
                        const struct broker_entry_facts *facts) {
    const struct broker_pulsar_options options = {.size_max = CLIENT_BODY_MAX,
                                                  .partition = rt_bytes_of(self->name)};
    const json_t *outcome =
        facts->has_txn ? map_flag_find(self->outcomes, RT_BYTES(&facts->txn, sizeof(facts->txn)))
                       : NULL;
    // Compaction drops aborted messages, and the markers that would tell when the others committed.
    const bool lacks_marker = self->span->is_compacted && facts->has_txn && !outcome;
    const bool is_wanted = !self->is_past || json_is_true(outcome) || lacks_marker;
    if (facts->is_marker || (!is_wanted && !facts->is_chunk)) return;
    if (facts->needs_conversion) {
        rt_buf_clear(&self->converted);
        if (!proto_pulsar_entry_is_intact(&facts->parts) ||
            broker_form_to_pulsar(&self->scratch, &facts->parts, &options, &self->converted))
            return entry_gap_report(self, "its Kafka batch is damaged");
        entry = rt_buf_bytes(&self->converted);
    }
    if (entry_unpack(self, entry)) return entry_gap_report(self, "it is damaged");
    if (!is_wanted && !json_is_true(map_flag_find(self->chunked, self->unpacking.metadata.uuid)))
        return;
    if (client_unpacking_is_encrypted(&self->unpacking))
        return entry_gap_report(self, "its producer has encrypted it");
    if (client_unpacking_is_chunk(&self->unpacking) && !chunk_assemble(self)) return;
    if (!is_wanted) return;
    if (lacks_marker) return messages_write(self, self->is_past ? EXPORT_OLDER : self->plain_kind);
    messages_write(self, !facts->has_txn || json_is_true(outcome) ? self->plain_kind
                         : outcome                                ? EXPORT_ABORTED
                                                                  : EXPORT_UNCOMMITTED);
}

// READING

static void entry_process(struct topic *self, struct rt_bytes entry) {
    struct broker_entry_facts facts;
    if (!self->is_writing && self->is_past) return;
    self->entries += !self->is_writing;
    if (broker_entry_facts(entry, &facts)) {
        if (self->is_writing) entry_gap_report(self, "it is damaged");
    } else if (self->is_writing) {
        entry_write(self, entry, &facts);
    } else {
        entry_scan_txns_and_chunks(self, entry, &facts);
    }
}

static bool log_entry_process(struct export_reading *reading, struct rt_bytes entry) {
    struct topic *self = rt_container_of(reading, struct topic, reading);
    self->at.ledger = reading->ledger;
    self->at.entry = reading->entry;
    self->is_past = self->span->fork < 0 || reading->entry < self->span->fork;
    entry_process(self, entry);
    return true;
}

static bool is_before_fork(const struct topic *self, struct proto_ml_position position) {
    char key[sizeof("-9223372036854775808")];
    snprintf(key, sizeof(key), "%" PRId64, position.ledger);
    const json_t *end = json_object_get(json_object_get(self->export->plan, "ends"), key);
    return end ? position.entry <= json_integer_value(end) : position.ledger <= self->span->newest;
}

// Takes the entries whose own ledger is gone: those between `passed` and `coming`.
static bool compacted_entry_process(struct export_reading *reading, struct rt_bytes bytes) {
    struct topic *self = rt_container_of(reading, struct topic, reading);
    struct proto_ml_position position;
    struct rt_bytes entry;
    if (broker_compacted_decode(bytes, &position, &entry)) {
        entry_gap_report(self, "it is damaged");
        return true;
    }
    if (position.ledger >= self->coming) return false;
    self->at.ledger = position.ledger;
    self->at.entry = position.entry;
    self->is_past = is_before_fork(self, position);
    if (position.ledger > self->passed && position.ledger >= self->span->front)
        entry_process(self, entry);
    return true;
}

// `next` has the next entry of each compacted ledger, or -1 after its last one.
static void compacted_ledgers_scan(struct topic *self, int64_t *next, int64_t coming) {
    self->coming = coming;
    self->reading.process = compacted_entry_process;
    for (size_t i = 0; i < self->count; i++) {
        self->span = &self->spans[i];
        if (self->span->is_compacted && next[i] >= 0)
            next[i] = export_ledger_read(&self->reading, self->span->ledger, next[i]);
    }
    self->passed = coming;
}

// One pass over the topic, in the order of its log.
static void ledgers_scan(struct topic *self) {
    int64_t *next = rt_alloc_zero(self->count + 1, sizeof(*next));
    self->passed = -1;
    for (const struct export_span *span = self->spans; span < self->spans + self->count; span++) {
        if (span->is_compacted) continue;
        compacted_ledgers_scan(self, next, span->ledger);
        const int64_t first = self->is_writing && self->needs_past ? 0 : span->fork;
        self->span = span;
        self->reading.process = log_entry_process;
        if (first >= 0) export_ledger_read(&self->reading, span->ledger, first);
    }
    compacted_ledgers_scan(self, next, INT64_MAX);
    rt_free(next);
}

// Entries do not say where their transaction began, so its start may have been trimmed.
static void front_check(const struct topic *self) {
    const struct export_span *first = self->spans, *end = first + self->count;
    while (first < end && first->is_compacted) first++;
    if (self->has_commit && first < end && first->lacks_front)
        export_gap_report(
            self->export,
            "%s: a transaction that committed after the cut may have begun before ledger "
            "%" PRId64 ", in one that is trimmed",
            self->name, first->ledger);
}

static void topic_fini(struct topic *self) {
    client_unpacking_fini(&self->unpacking);
    client_chunk_assembly_clear(&self->assembly);
    broker_form_scratch_fini(&self->scratch);
    rt_slab_pool_free(self->slabs);
    rt_buf_fini(&self->converted);
    rt_buf_fini(&self->line);
    rt_free(self->spans);
    json_decref(self->outcomes);
    json_decref(self->chunked);
}

static uint64_t topic_read(struct export *export, const struct export_log *log,
                           struct export_copies *copies) {
    const char *topic = log->topic;
    struct broker_name name;
    if (broker_name_parse(rt_bytes_of(topic), &name)) {
        export_gap_report(export, "%s: the name is not valid", topic);
        return 0;
    }
    struct topic self = {.export = export,
                         .name = topic,
                         .reading = {.export = export, .name = topic, .managed = log->managed},
                         .spans = export_spans_of(log->ledgers),
                         .count = json_array_size(log->ledgers),
                         .copies = copies,
                         .plain_kind = broker_name_is_staging(&name)     ? EXPORT_UNCOMMITTED
                                       : broker_name_holds_delays(&name) ? EXPORT_DELAYED
                                                                         : EXPORT_MESSAGES,
                         .outcomes = json_object(),
                         .chunked = json_object(),
                         .at = {.partition = name.partition, .batch_index = -1},
                         .slabs = rt_slab_pool_new(FREE_SLAB_BYTES)};
    client_chunk_assembly_init(&self.assembly);
    ledgers_scan(&self);
    self.is_writing = self.entries && !broker_name_is_system(&name);
    if (self.is_writing) {
        ledgers_scan(&self);
        front_check(&self);
    }
    topic_fini(&self);
    return self.entries;
}

uint64_t export_topic(struct export *export, const struct export_log *log) {
    return topic_read(export, log, NULL);
}

void export_topic_match(struct export *export, const struct export_log *log,
                        struct export_copies *copies) {
    topic_read(export, log, copies);
}
