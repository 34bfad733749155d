// Creates a topic or a partition from offloaded ledgers that another installation has left.
//
// The ledgers get new ids, since this cluster may use the old ones for other data. Their storage
// locations keep the former ids and the installation (broker/storage/offload/routes.h). Only
// missing records are created, and each is marked, so a repeated request completes an interrupted
// one.
//
// A long list comes in several requests. Each but the last has `isPartial`, creates the pages that
// are due, and returns the record so far as `earlier`, which the next request sends back.
#include <inttypes.h>
#include <string.h>

#include "broker/auth/origin_notes.h"
#include "broker/auth/origins_wait.h"
#include "broker/config/log_configs.h"
#include "broker/http/call/fields.h"
#include "broker/http/region/region.h"
#include "broker/names/staging_topics.h"
#include "broker/features/offsets/state.h"
#include "broker/features/replication/shadow_access.h"
#include "broker/features/transactions/buffer.h"
#include "broker/records/partitions.h"
#include "broker/storage/log/kept/guard.h"
#include "broker/storage/log/pages/walk.h"
#include "broker/storage/offload/custody.h"
#include "meta/client/size_limit.h"
#include "runtime/json/base64_text.h"
#include "runtime/text/base64.h"

#define MARK "geminga.restoredFrom"
#define SUBSCRIPTION "restored"

enum { INSTANCE_MAX = 63 };

struct topic_call {
    struct admin_call call;
    struct broker_name name;
    const char *instance, *log_path;
    bool is_dry_run, is_partial;
    bool is_log;  // the topic, or one of its partitions, has offsets
    int64_t partitions;
    int64_t end_offset;                 // of this partition; -1: it has no offsets
    struct broker_directory directory;  // of the earlier parts
    struct proto_ml_ledger *ledgers;    // the rest of the earlier parts, then this one
    size_t count, numbered;
    struct broker_built_record built;
    size_t created;  // of its pages
    struct ledger_store_op id;
    struct meta_record_op fill;
    struct broker_kept_guard guard;
    struct broker_origins_wait origins_wait;
    uint64_t origins_end_ns;
    bool is_begun;  // an earlier request has created the empty record
};

static struct topic_call *topic_call_of(struct admin_call *call) {
    return rt_container_of(call, struct topic_call, call);
}

static void state_reply(struct admin_call *call, const char *state) {
    admin_reply_json(call, json_pack("{s:s}", "state", state));
}

static void record_create(struct admin_call *call, const struct proto_pb_message *message,
                          const void *value, broker_step_fn *next) {
    struct rt_buf record = {0};
    struct rt_writer w = rt_writer_into(&record);
    proto_pb_encode(message, value, &w);
    const bool is_topic = message == &proto_ml_info_message;
    (is_topic ? broker_steps_create_topic : broker_steps_create)(&call->steps,
                                                                 rt_buf_bytes(&record), next);
    rt_buf_fini(&record);
}

// THE LOG. Its record is created empty. The ledgers are added once a subscription exists to retain
// them. That write fails if a broker has loaded the topic meanwhile.

static void on_log_record_filled(struct meta_record_op *op, rt_err err) {
    struct topic_call *self = rt_container_of(op, struct topic_call, fill);
    if (err && err != RT_EAGAIN) return admin_refuse_err(&self->call, err, NULL);
    state_reply(&self->call, err ? "exists" : "restored");
}

static struct proto_ml_property property_of(const char *key, const char *value) {
    return (struct proto_ml_property){rt_bytes_of(key), rt_bytes_of(value)};
}

// Returns the next offset, after a wide gap. Clients may know offsets of lost messages beyond the
// last ledger, so new messages must not reuse them.
static const char *offset_frontier_text(struct topic_call *self) {
    const struct proto_ml_ledger *last = &self->ledgers[self->count - 1];
    const struct broker_offset_frontier frontier = {.position = {last->ledger, last->entries - 1},
                                                    .offset =
                                                        self->end_offset + BROKER_OFFSETS_WIDE_GAP};
    struct rt_buf text = {0};
    broker_offset_frontier_encode(&frontier, &text);
    const char *kept = rt_arena_text(self->call.arena, rt_buf_bytes(&text));
    rt_buf_fini(&text);
    return kept;
}

static void partial_state_reply(struct topic_call *self) {
    struct broker_log_record record = self->built.record;
    struct rt_buf stored = {0};
    size_t earlier = self->directory.count, count = earlier + record.directory.count;
    struct broker_page *pages = rt_arena_zero(self->call.arena, count + 1, sizeof(*pages));
    for (size_t i = 0; i < count; i++)
        pages[i] = i < earlier ? self->directory.pages[i] : record.directory.pages[i - earlier];
    record.directory = (struct broker_directory){pages, count};
    broker_record_encode(&record, &(struct broker_record_codec){.compression = PROTO_ML_ZSTD},
                         &stored);
    json_t *out = json_pack("{s:s, s:o}", "state", "partial", "earlier",
                            rt_json_base64(rt_buf_bytes(&stored)));
    rt_buf_fini(&stored);
    admin_reply_json(&self->call, out);
}

static void page_create(struct broker_steps *steps, rt_err err) {
    struct topic_call *self = rt_container_of(steps, struct topic_call, call.steps);
    if (err) return admin_refuse_err(&self->call, err, NULL);
    if (self->created == self->built.count) return partial_state_reply(self);
    const struct broker_built_page *page = &self->built.pages[self->created++];
    struct rt_buf path = {0};
    broker_page_path(broker_record_name(rt_bytes_of(self->log_path)), page->kind, page->id, &path);
    bool is_valid = admin_path_set(&self->call, "%.*s", (int)path.size, (const char *)path.data);
    rt_buf_fini(&path);
    if (is_valid) broker_steps_create(steps, page->stored, page_create);
}

// Creates the pages. The topic's record stays at version 0 until the last batch of ledgers, so the
// collector of orphans leaves the pages alone.
static void pages_create(struct topic_call *self) {
    const struct broker_admin_site *site = self->call.site;
    const struct proto_ml_info all = {.ledgers = self->ledgers, .ledger_count = self->count};
    uint64_t random = rt_random_below(rt_loop_random(site->topics->loop), INT32_MAX);
    size_t size_max =
        meta_records_size_max(site->topics->storage->context.records, rt_bytes_of(self->log_path));
    bool has_apache = site->topics->storage->context.has_apache_brokers;
    broker_record_build(&all, has_apache ? 0 : (size_t)site->config->page_ledgers, size_max,
                        broker_page_id(0, (uint32_t)random), self->call.arena, &self->built);
    page_create(&self->call.steps, RT_OK);
}

static void log_fill(struct broker_steps *steps, rt_err err) {
    struct topic_call *self = rt_container_of(steps, struct topic_call, call.steps);
    if (err && err != RT_EEXIST) return admin_refuse_err(&self->call, err, NULL);
    if (self->is_partial) return pages_create(self);
    struct proto_ml_property properties[5] = {property_of(MARK, self->instance)};
    struct proto_ml_info info = {.ledgers = self->ledgers,
                                 .ledger_count = self->count,
                                 .properties = properties,
                                 .property_count = 1};
    if (self->count) {
        struct rt_arena *arena = self->call.arena;
        const struct proto_ml_ledger *last = &self->ledgers[self->count - 1];
        properties[info.property_count++] =
            property_of(BROKER_TXN_START_KEY, rt_arena_print(arena, "%" PRId64 ":%" PRId64,
                                                             last->ledger, last->entries - 1));
        properties[info.property_count++] =
            property_of(BROKER_TXN_RESTORED_KEY, rt_arena_print(arena, "%" PRId64, last->ledger));
    }
    if (self->count && self->end_offset >= 0)
        properties[info.property_count++] =
            property_of(BROKER_OFFSETS_MARK, offset_frontier_text(self));
    if (self->is_log && !self->partitions)
        properties[info.property_count++] =
            property_of(BROKER_LOG_CONFIG_PREFIX "retention.ms", "-1");
    struct rt_buf record = {0};
    broker_record_encode(&(struct broker_log_record){.info = info, .directory = self->directory},
                         &(struct broker_record_codec){0}, &record);
    meta_record_write(self->call.site->topics->storage->context.records, &self->fill,
                      rt_bytes_of(self->log_path), rt_buf_bytes(&record), 0, on_log_record_filled);
    rt_buf_fini(&record);
}

static void on_log_created(struct broker_steps *steps, rt_err err) {
    struct topic_call *self = rt_container_of(steps, struct topic_call, call.steps);
    const struct proto_ml_cursor cursor = {.cursor_ledger = -1,
                                           .mark_delete = {-1, -1},
                                           .has_mark_delete_ledger = true,
                                           .has_mark_delete_entry = true};
    if (err == RT_EEXIST) return state_reply(&self->call, "exists");
    if (err || self->is_log) return log_fill(steps, err);
    if (admin_path_set(&self->call, "%s/" SUBSCRIPTION, self->log_path))
        record_create(&self->call, &proto_ml_cursor_message, &cursor, log_fill);
}

static void log_create(struct topic_call *self) {
    const struct proto_ml_property mark = property_of(MANAGED_UNFINISHED_MARK, self->instance);
    const struct proto_ml_info info = {.properties = &mark, .property_count = 1};
    if (self->is_begun) return on_log_created(&self->call.steps, RT_OK);
    if (admin_path_set(&self->call, "%s", self->log_path))
        record_create(&self->call, &proto_ml_info_message, &info, on_log_created);
}

static void ledger_ids_assign(struct topic_call *self);

static void on_ledger_id_allocated(struct ledger_store_op *op, rt_err err) {
    struct topic_call *self = rt_container_of(op, struct topic_call, id);
    if (err) return admin_refuse_err(&self->call, err, NULL);
    self->ledgers[self->numbered++].ledger = op->ledger;
    ledger_ids_assign(self);
}

static void ledger_ids_assign(struct topic_call *self) {
    if (self->numbered == self->count) return log_create(self);
    if (admin_is_closing(self->call.admin))
        return admin_refuse_err(&self->call, RT_ECANCELED, NULL);
    ledger_store_next_id(self->call.site->topics->storage->context.store, &self->id,
                         on_ledger_id_allocated);
}

static void topic_cancel(struct admin_call *call) {
    ledger_store_cancel(&topic_call_of(call)->id);
    meta_record_cancel(&topic_call_of(call)->fill);
    broker_kept_guard_cancel(&topic_call_of(call)->guard);
}

static bool custody_note_borrowing(struct admin_call *call, json_t *record) {
    offload_custody_record_borrowing(record, topic_call_of(call)->instance);
    return true;
}

static void on_borrowing_stored(struct admin_call *call, rt_err err) {
    if (err) return admin_refuse_err(call, err, NULL);
    ledger_ids_assign(topic_call_of(call));
}

// Waits until it is stored that the origins of the topic's messages are unknown, before it gets
// entries. The objects do not say whose dead letters they hold.
static void unknown_origins_await_stored(struct broker_origins_wait *wait) {
    struct topic_call *self = rt_container_of(wait, struct topic_call, origins_wait);
    struct admin_call *call = &self->call;
    const struct broker_auth *auth = broker_topics_auth(call->site->topics);
    if (admin_is_closing(call->admin)) return admin_refuse_err(call, RT_ECANCELED, NULL);
    if (!auth || broker_unknown_origin_record(auth, &self->name, false)) {
        if (admin_path_set(call, OFFLOAD_CUSTODY_PATH))
            admin_update_or_create(call, custody_note_borrowing, on_borrowing_stored);
    } else if (rt_loop_now(call->site->topics->loop) < self->origins_end_ns) {
        broker_origins_await(auth, wait, unknown_origins_await_stored);
    } else {
        admin_refuse(call, 503, "The origins of the topic were not stored; see the broker's log");
    }
}

static bool log_is_marked(struct topic_call *self, const char *mark) {
    struct broker_log_record record;
    if (broker_record_decode(self->call.steps.record.data, self->call.arena, &record)) return false;
    const struct proto_ml_info info = record.info;
    for (size_t i = 0; i < info.property_count; i++) {
        if (rt_bytes_equal(info.properties[i].key, rt_bytes_of(mark)))
            return rt_bytes_equal(info.properties[i].value, rt_bytes_of(self->instance));
    }
    return false;
}

static void on_log_record_read(struct admin_call *call, rt_err err) {
    struct topic_call *self = topic_call_of(call);
    if (err && err != RT_ENOTFOUND) return admin_refuse_err(call, err, NULL);
    self->is_begun =
        !err && !call->steps.record.version && log_is_marked(self, MANAGED_UNFINISHED_MARK);
    if (err && self->numbered)
        return admin_refuse(call, 409, "The topic was deleted after its first part; begin again");
    if (!err && !self->is_begun)
        return state_reply(call, log_is_marked(self, MARK) ? "present" : "exists");
    if (self->is_dry_run) return state_reply(call, "restored");
    self->origins_end_ns =
        rt_loop_now(call->site->topics->loop) + BROKER_ORIGINS_TIMEOUT_S * RT_NS_PER_S;
    unknown_origins_await_stored(&self->origins_wait);
}

static void log_read(struct admin_call *call) {
    if (admin_path_set(call, "%s", topic_call_of(call)->log_path))
        admin_read(call, on_log_record_read);
}

// THE PARTITIONED TOPIC. A name belongs either to a partitioned topic, or to one without
// partitions.

static bool partitioned_path_set(struct admin_call *call) {
    struct rt_buf path = {0};
    broker_partitions_path(&topic_call_of(call)->name, &path);
    bool is_valid = admin_path_set(call, "%.*s", (int)path.size, (const char *)path.data);
    rt_buf_fini(&path);
    return is_valid;
}

static void on_partitioned_created(struct broker_steps *steps, rt_err err) {
    struct admin_call *call = rt_container_of(steps, struct admin_call, steps);
    if (err == RT_EEXIST) return state_reply(call, "exists");
    if (err) return admin_refuse_err(call, err, NULL);
    log_read(call);
}

static void on_unpartitioned_topic_checked(struct admin_call *call, rt_err err) {
    struct topic_call *self = topic_call_of(call);
    if (!err) return state_reply(call, "exists");
    if (err != RT_ENOTFOUND) return admin_refuse_err(call, err, NULL);
    if (self->is_dry_run) return log_read(call);
    json_t *properties = json_pack("{s:s}", MARK, self->instance);
    json_t *record = json_pack("{s:I, s:b, s:o}", "partitions", (json_int_t)self->partitions,
                               "deleted", 0, "properties", properties);
    if (self->is_log) {
        field_text(properties, BROKER_OFFSETS_MARK, RT_BYTES_LITERAL("true"));
        field_text(properties, BROKER_LOG_CONFIG_PREFIX "retention.ms", RT_BYTES_LITERAL("-1"));
    }
    struct rt_buf text = {0};
    rt_json_print(record, &text);
    if (partitioned_path_set(call))
        broker_steps_create_topic(&call->steps, rt_buf_bytes(&text), on_partitioned_created);
    rt_buf_fini(&text);
    json_decref(record);
}

static void on_partitions_read(struct admin_call *call, rt_err err) {
    struct topic_call *self = topic_call_of(call);
    if (err && err != RT_ENOTFOUND) return admin_refuse_err(call, err, NULL);
    if (!self->partitions) return err ? log_read(call) : state_reply(call, "exists");
    if (err) {
        size_t suffix = self->name.local.size - broker_name_base_local(&self->name).size;
        if (admin_path_set(call, "%.*s", (int)(strlen(self->log_path) - suffix), self->log_path))
            admin_read(call, on_unpartitioned_topic_checked);
        return;
    }
    const struct broker_partitions whole = broker_partitions_read(call->steps.record.data);
    json_t *record = admin_record(call);
    if (!record) return;
    bool is_own =
        strcmp(rt_json_text_of(json_object_get(record, "properties"), MARK), self->instance) == 0;
    json_decref(record);
    if (!is_own || whole.is_deleted || (uint32_t)self->name.partition >= whole.count)
        return state_reply(call, "exists");
    log_read(call);
}

// A DELETED TOPIC with this name may use the same objects, and purging it would delete them.

static void on_kept_guard_verdict(struct broker_kept_guard *guard, bool spares) {
    struct admin_call *call = &rt_container_of(guard, struct topic_call, guard)->call;
    broker_kept_guard_fini(guard);
    if (admin_is_closing(call->admin)) return admin_refuse_err(call, RT_ECANCELED, NULL);
    if (spares)
        return admin_refuse(call, 409,
                            "A deleted topic of this name may still have these objects. Bring it "
                            "back with `geminga restore topics --deleted`, or purge it");
    if (partitioned_path_set(call)) admin_read(call, on_partitions_read);
}

static void on_kept_guard_ready(struct broker_kept_guard *guard, bool spares) {
    struct topic_call *self = rt_container_of(guard, struct topic_call, guard);
    if (spares || admin_is_closing(self->call.admin))
        return admin_refuse(&self->call, 503, "The deleted topics cannot be read now");
    broker_kept_guard_check(guard, self->log_path, true, on_kept_guard_verdict);
}

static void on_namespace_read(struct admin_call *call, rt_err err) {
    err = admin_namespace_err(call, err);
    if (err) return admin_finish_namespace(call, err);
    call->cancel = topic_cancel;
    broker_kept_guard_begin(&topic_call_of(call)->guard,
                            call->site->topics->storage->context.records, on_kept_guard_ready);
}

// THE REQUEST

static int64_t number_or(const json_t *object, const char *key, int64_t fallback) {
    const json_t *value = json_object_get(object, key);
    return json_is_integer(value) ? json_integer_value(value) : fallback;
}

// Decodes the ledgers of the earlier requests, and allocates space for `more`. Returns false if
// they are invalid.
static bool earlier_ledgers_parse(struct topic_call *self, const char *text, size_t more) {
    struct rt_arena *arena = self->call.arena;
    struct rt_buf stored = {0};
    struct broker_log_record record = {0};
    rt_err err = rt_base64_decode(rt_bytes_of(text), &stored);
    if (!err)
        err = broker_record_decode(rt_arena_copy(arena, rt_buf_bytes(&stored)), arena, &record);
    rt_buf_fini(&stored);
    if (err) return false;
    self->directory = record.directory;
    self->numbered = record.info.ledger_count;
    self->count = self->numbered + more;
    self->ledgers = rt_arena_zero(arena, self->count + 1, sizeof(*self->ledgers));
    for (size_t i = 0; i < self->numbered; i++) self->ledgers[i] = record.info.ledgers[i];
    return true;
}

// Reads the ledgers in `list`. Returns false if one is invalid.
static bool ledgers_parse(struct topic_call *self, const struct offload_settings *settings,
                          const json_t *list) {
    self->end_offset = number_or(self->call.body, "endOffset", -1);
    for (size_t i = self->numbered; i < self->count; i++) {
        const json_t *item = json_array_get(list, i - self->numbered);
        struct proto_ml_ledger *ledger = &self->ledgers[i];
        if (!admin_salvage_ledger(&self->call, settings, rt_json_text_of(item, "key"),
                                  self->instance, ledger))
            return false;
        self->end_offset = number_or(item, "endOffset", self->end_offset);
        ledger->entries = number_or(item, "entries", 0);
        ledger->size = number_or(item, "size", -1);
        ledger->closed_ms = ledger->offload.time_ms = number_or(item, "modifiedMs", 0);
        if (ledger->closed_ms <= 0) ledger->closed_ms = ledger->offload.time_ms = 1;
        ledger->has_entries = ledger->has_size = ledger->has_closed_ms = true;
        ledger->offload.has_time_ms = true;
        if (ledger->entries <= 0 || ledger->entries > UINT32_MAX || ledger->size < 0) return false;
    }
    return self->end_offset < INT64_C(1) << 60;
}

static const char *request_refusal_reason(struct topic_call *self) {
    const struct broker_name *name = &self->name;
    uint32_t most = broker_partitions_max(self->call.site->config->partitions_max);
    if (!name->is_persistent || broker_topic_is_internal(name) ||
        broker_half_role_of(name, NULL) != BROKER_HALF_NONE)
        return "The broker's own topics and those of half messages cannot be restored";
    if (!*self->instance || strlen(self->instance) > INSTANCE_MAX) return "`instance` is invalid";
    if (name->partition < 0 ? self->partitions != 0 : self->partitions <= name->partition)
        return "`partitions` does not fit the name of the topic";
    return self->partitions > most ? "The topic has more partitions than are permitted" : NULL;
}

static void put_topic(struct admin_call *call) {
    struct topic_call *self = topic_call_of(call);
    struct rt_buf path = {0};
    if (!admin_topic_require(call, &self->name) || !admin_body_parse(call)) return;
    const struct offload_settings *settings = admin_salvage_settings(call);
    if (!settings) return;
    self->instance =
        rt_arena_text(call->arena, rt_bytes_of(rt_json_text_of(call->body, "instance")));
    self->partitions = number_or(call->body, "partitions", 0);
    self->is_log = json_is_true(json_object_get(call->body, "hasOffsets"));
    self->is_dry_run = admin_query_is_true(call, "dryRun", false);
    const char *objection = request_refusal_reason(self);
    if (objection) return admin_refuse(call, 412, "%s", objection);
    const json_t *ledgers = json_object_get(call->body, "ledgers");
    self->is_partial = json_is_true(json_object_get(call->body, "isPartial"));
    if (!earlier_ledgers_parse(self, rt_json_text_of(call->body, "earlier"),
                               json_array_size(ledgers)))
        return admin_refuse(call, 400, "`earlier` is not the answer to the part before");
    if (!ledgers_parse(self, settings, ledgers))
        return admin_refuse(call, 400, "Each of `ledgers` needs its key, entries and size");
    broker_name_to_managed_ledger(&self->name, &path);
    self->log_path =
        rt_arena_print(call->arena, "/managed-ledgers/%.*s", (int)path.size, (char *)path.data);
    rt_buf_fini(&path);
    if (admin_namespace_path_set(call)) admin_read(call, on_namespace_read);
}

static const struct admin_route routes[] = {
    {"PUT", "/admin/v2/:domain/:tenant/:namespace/:topic/restoredLedgers", ADMIN_SUPERUSER,
     put_topic, sizeof(struct topic_call),
     "Create a topic or a partition of offloaded ledgers that another installation has left"},
};
const struct admin_table admin_salvaged_topics = ADMIN_TABLE(routes);
