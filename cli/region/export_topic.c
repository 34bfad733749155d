// Turns one topic's entries beyond the fork into lines of `read --json`.
//
// The first pass finds the outcomes of transactions, and the second writes. The promoted cluster
// has aborted the transactions that were open at the fork, and cannot finish a chunked message. So
// if such a transaction or message ends beyond the fork, the second pass reads the topic from its
// start to export its earlier entries too.
#include <inttypes.h>
#include <stdlib.h>
#include <string.h>

#include "broker/forms/entry_facts.h"
#include "broker/forms/to_pulsar.h"
#include "broker/names/staging_topics.h"
#include "broker/features/transactions/buffer.h"
#include "broker/storage/backup/fields.h"
#include "broker/storage/backup/piece.h"
#include "cli/messages/message_choice.h"
#include "cli/messages/message_json.h"
#include "cli/region/export.h"
#include "client/chunk_assembly.h"

// After UNREADABLE_MAX unreadable entries in a row, the rest of a ledger is given up.
enum { UNREADABLE_MAX = 10000, FREE_SLAB_BYTES = 16 << 20 };

struct span {
    int64_t ledger, fork;  // the first entry beyond the fork; -1: none
    bool lacks_front;
};

struct topic {
    struct export *export;
    const char *name, *managed;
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

// Reports an unreadable entry. Both passes call it, since an entry that only the first pass missed
// may be a transaction marker.
static void entry_gap_report(struct topic *self, const char *reason) {
    export_gap_report(self->export, "%s, entry %" PRId64 ":%" PRId64 ": %s", self->name,
                      self->at.ledger, self->at.entry, reason);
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
    const bool is_wanted = !self->is_past || json_is_true(outcome);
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
    messages_write(self, !facts->has_txn || json_is_true(outcome) ? self->plain_kind
                         : outcome                                ? EXPORT_ABORTED
                                                                  : EXPORT_UNCOMMITTED);
}

// READING

static void entry_process(struct topic *self, struct rt_bytes entry) {
    struct broker_entry_facts facts;
    self->entries += !self->is_writing;
    if (broker_entry_facts(entry, &facts)) {
        if (self->is_writing) entry_gap_report(self, "it is damaged");
    } else if (self->is_writing) {
        entry_write(self, entry, &facts);
    } else {
        entry_scan_txns_and_chunks(self, entry, &facts);
    }
}

// Processes the entries of one answer, from `at` on. Returns why the ledger must be given up, or
// NULL.
static const char *entries_reply_process(struct topic *self, struct span span, int64_t *end,
                                         unsigned *unreadable) {
    const struct rt_bytes body = rt_buf_bytes(&self->export->call.answer.response.body);
    struct rt_reader r = rt_reader_over(body);
    struct backup_piece piece = {.first_entry = self->at.entry};
    struct backup_piece_reader entries;
    struct rt_bytes entry;
    struct rt_why why;
    *end = (int64_t)backup_read_up_to(&r, INT64_MAX);
    piece.entries = (uint32_t)backup_read_up_to(&r, UINT32_MAX);
    if (rt_reader_failed(&r)) return "the answer is damaged";
    const struct rt_bytes rest = rt_bytes_skip(body, body.size - rt_reader_left(&r));
    piece.size = (uint32_t)rest.size;
    if (self->at.entry >= *end) return NULL;
    if (!piece.entries) {
        if (++*unreadable == UNREADABLE_MAX) return "too many entries are unreadable";
        rt_why_write(&why, "%.*s", (int)rest.size, (const char *)rest.data);
        entry_gap_report(self, why.text);
        self->at.entry++;
        return NULL;
    }
    if (backup_piece_open(rest, span.ledger, &piece, &entries)) return "the answer is damaged";
    for (*unreadable = 0; backup_piece_next(&entries, &entry); self->at.entry++) {
        self->is_past = span.fork < 0 || self->at.entry < span.fork;
        entry_process(self, entry);
    }
    return NULL;
}

static void ledger_scan(struct topic *self, struct span span) {
    const char *problem = NULL;
    struct rt_buf request = {0};
    unsigned unreadable = 0;
    self->at.ledger = span.ledger;
    self->at.entry = self->is_writing && self->needs_past ? 0 : span.fork;
    if (self->at.entry < 0) return;
    for (int64_t end = INT64_MAX; self->at.entry < end && !problem && !self->export->has_failed;) {
        rt_buf_clear(&request);
        struct rt_writer w = rt_writer_into(&request);
        rt_write_varint(&w, (uint64_t)span.ledger);
        rt_write_varint(&w, (uint64_t)self->at.entry);
        broker_sized_write(&w, rt_bytes_of(self->managed));
        problem = export_request_send(self->export, "tail", rt_buf_bytes(&request));
        if (!problem) problem = entries_reply_process(self, span, &end, &unreadable);
    }
    rt_buf_fini(&request);
    if (problem && !self->export->has_failed)
        export_gap_report(self->export, "%s, ledger %" PRId64 " from entry %" PRId64 " on: %s",
                          self->name, span.ledger, self->at.entry, problem);
}

static int span_compare(const void *a, const void *b) {
    const int64_t x = ((const struct span *)a)->ledger, y = ((const struct span *)b)->ledger;
    return (x > y) - (x < y);
}

static void topic_fini(struct topic *self) {
    client_unpacking_fini(&self->unpacking);
    client_chunk_assembly_clear(&self->assembly);
    broker_form_scratch_fini(&self->scratch);
    rt_slab_pool_free(self->slabs);
    rt_buf_fini(&self->converted);
    rt_buf_fini(&self->line);
    json_decref(self->outcomes);
    json_decref(self->chunked);
}

uint64_t export_topic(struct export *export, const char *topic, const char *managed,
                      const json_t *ledgers) {
    struct broker_name name;
    if (broker_name_parse(rt_bytes_of(topic), &name)) {
        export_gap_report(export, "%s: the name is not valid", topic);
        return 0;
    }
    struct topic self = {.export = export,
                         .name = topic,
                         .managed = managed,
                         .plain_kind = broker_name_is_staging(&name)     ? EXPORT_UNCOMMITTED
                                       : broker_name_holds_delays(&name) ? EXPORT_DELAYED
                                                                         : EXPORT_MESSAGES,
                         .outcomes = json_object(),
                         .chunked = json_object(),
                         .at = {.partition = name.partition, .batch_index = -1},
                         .slabs = rt_slab_pool_new(FREE_SLAB_BYTES)};
    const size_t count = json_array_size(ledgers);
    struct span *spans = rt_alloc_zero(count + 1, sizeof(*spans));
    client_chunk_assembly_init(&self.assembly);
    for (size_t i = 0; i < count; i++) {
        const json_t *pair = json_array_get(ledgers, i);
        spans[i] = (struct span){json_integer_value(json_array_get(pair, 0)),
                                 json_integer_value(json_array_get(pair, 1)),
                                 json_is_true(json_array_get(pair, 2))};
    }
    qsort(spans, count, sizeof(*spans), span_compare);
    for (size_t i = 0; i < count; i++) ledger_scan(&self, spans[i]);
    self.is_writing = self.entries && !broker_name_is_system(&name);
    for (size_t i = 0; self.is_writing && i < count; i++) ledger_scan(&self, spans[i]);
    // Entries do not say where their transaction began, so its start may have been trimmed.
    if (self.is_writing && self.has_commit && spans[0].lacks_front)
        export_gap_report(
            export,
            "%s: a transaction that committed after the cut may have begun before ledger "
            "%" PRId64 ", in one that is trimmed",
            topic, spans[0].ledger);
    rt_free(spans);
    topic_fini(&self);
    return self.entries;
}
