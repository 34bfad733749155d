#include "broker/http/stats/topic_ledgers.h"

#include <inttypes.h>

#include "bookie/client/archive.h"
#include "broker/http/call/fields.h"
#include "proto/bookkeeper/underreplication.h"
#include "runtime/text/base64.h"

enum { TIMEOUT_MS = 10000 };  // for all ledgers together

struct reading {
    struct topic_call *call;
    void (*done)(struct topic_call *self, json_t *internals);
    json_t *internals, *ledger;  // the current ledger
    size_t at;
    struct rt_timer timeout;
    bool is_late;
    struct rt_arena arena;
    struct ledger_store_op op;
    struct meta_record_op mark;
};

static void next_ledger_read(struct reading *self);

static struct broker_storage *storage_of(const struct reading *self) {
    return self->call->topic->topics->storage;
}

// METADATA as text, in the form of BookKeeper's LedgerMetadataImpl.toSafeString

static const char *state_name(enum proto_ledger_state state) {
    if (state == PROTO_LEDGER_OPEN) return "OPEN";
    return state == PROTO_LEDGER_CLOSED ? "CLOSED" : "IN_RECOVERY";
}

static void ensembles_print(const struct proto_ledger_metadata *data, struct rt_buf *out) {
    rt_buf_print(out, ", ensembles={");
    for (size_t i = 0; i < data->segment_count; i++) {
        rt_buf_print(out, "%s%" PRId64 "=[", i ? ", " : "", data->segments[i].first_entry);
        for (uint32_t j = 0; j < data->ensemble_size; j++) {
            if (j) rt_buf_print(out, ", ");
            rt_buf_append(out, data->segments[i].bookies[j]);
        }
        rt_buf_print(out, "]");
    }
    rt_buf_print(out, "}");
}

// Prints the custom metadata. A restored ledger's LEDGER_ARCHIVE_KEY is secret, because it has the
// key of its entries in the backup.
static void custom_print(const struct proto_ledger_metadata *data, struct rt_buf *out) {
    rt_buf_print(out, ", customMetadata={");
    for (size_t i = 0; i < data->custom_count; i++) {
        if (i) rt_buf_print(out, ", ");
        rt_buf_append(out, data->custom[i].key);
        const bool is_secret =
            rt_bytes_equal(data->custom[i].key, RT_BYTES_LITERAL(LEDGER_ARCHIVE_KEY));
        rt_buf_print(out, is_secret ? "=OMITTED" : "=base64:");
        if (!is_secret) rt_base64_encode(data->custom[i].value, false, out);
    }
    rt_buf_print(out, "}}");
}

static void metadata_print(const struct proto_ledger_metadata *data, struct rt_buf *out) {
    rt_buf_print(out,
                 "LedgerMetadata{formatVersion=%d, ensembleSize=%" PRIu32
                 ", writeQuorumSize=%" PRIu32 ", ackQuorumSize=%" PRIu32 ", state=%s",
                 data->version, data->ensemble_size, data->write_quorum, data->ack_quorum,
                 state_name(data->state));
    if (data->state == PROTO_LEDGER_CLOSED)
        rt_buf_print(out, ", length=%" PRId64 ", lastEntryId=%" PRId64, data->length,
                     data->last_entry);
    if (data->has_password)
        rt_buf_print(out, ", digestType=%s, password=OMITTED", proto_digest_name(data->digest));
    ensembles_print(data, out);
    custom_print(data, out);
}

// Returns the ensembles in machine-readable form, which Pulsar lacks:
// [{"firstEntry":0,"bookies":["a:3181","b:3181"]}]
static json_t *ensembles_json(const struct proto_ledger_metadata *data) {
    json_t *out = json_array();
    for (size_t i = 0; i < data->segment_count; i++) {
        json_t *bookies = json_array();
        for (uint32_t j = 0; j < data->ensemble_size; j++) {
            struct rt_bytes id = data->segments[i].bookies[j];
            json_array_append_new(bookies, json_stringn((const char *)id.data, id.size));
        }
        json_array_append_new(out, json_pack("{s:I, s:o}", "firstEntry",
                                             (json_int_t)data->segments[i].first_entry, "bookies",
                                             bookies));
    }
    return out;
}

// READING, one ledger after the other

static void reading_end(struct reading *self) {
    rt_timer_cancel(&self->timeout);
    rt_arena_fini(&self->arena);
    self->done(self->call, self->internals);
}

static void on_underreplication_checked(struct meta_record_op *op, rt_err err) {
    struct reading *self = rt_container_of(op, struct reading, mark);
    if (!err) field_bool(self->ledger, "underReplicated", true);
    next_ledger_read(self);
}

static void on_ledger_metadata_read(struct ledger_store_op *op, rt_err err) {
    struct reading *self = rt_container_of(op, struct reading, op);
    char path[PROTO_UNDERREPLICATED_PATH_SIZE];
    struct rt_buf text = {0};
    if (err) return next_ledger_read(self);
    metadata_print(op->metadata, &text);
    field_text(self->ledger, "metadata", rt_buf_bytes(&text));
    json_object_set_new(self->ledger, "ensembles", ensembles_json(op->metadata));
    json_object_set_new(self->ledger, "writeQuorum", json_integer(op->metadata->write_quorum));
    proto_underreplicated_path(json_integer_value(json_object_get(self->ledger, "ledgerId")), path);
    rt_buf_clear(&text);
    rt_buf_print(&text, "%s%s", broker_config_ledgers(self->call->call.site->config), path);
    meta_record_read(storage_of(self)->access.records, &self->mark, rt_buf_bytes(&text),
                     &self->arena, NULL, on_underreplication_checked);
    rt_buf_fini(&text);
}

static void next_ledger_read(struct reading *self) {
    rt_arena_clear(&self->arena);
    self->ledger = json_array_get(json_object_get(self->internals, "ledgers"), self->at++);
    if (!self->ledger || self->is_late) return reading_end(self);
    ledger_store_read(storage_of(self)->access.store, &self->op,
                      json_integer_value(json_object_get(self->ledger, "ledgerId")), &self->arena,
                      NULL, on_ledger_metadata_read);
}

static void on_timeout(struct rt_timer *timer) {
    struct reading *self = rt_container_of(timer, struct reading, timeout);
    self->is_late = true;
    // Only one of the two operations is in progress; cancelling the other does nothing.
    ledger_store_cancel(&self->op);
    meta_record_cancel(&self->mark);
}

void topic_ledgers_read(struct topic_call *call, json_t *internals,
                        void (*done)(struct topic_call *self, json_t *internals)) {
    struct reading *self = rt_arena_zero(call->call.arena, 1, sizeof(*self));
    self->call = call;
    self->done = done;
    self->internals = internals;
    rt_timer_init(&self->timeout, call->topic->loop, on_timeout, "admin.topic_ledgers");
    rt_timer_after(&self->timeout, TIMEOUT_MS * RT_NS_PER_MS);
    next_ledger_read(self);
}
