// Copies one ledger of a backup to a new ledger of this cluster, for a topic that a restore has
// claimed (restored_topics.c). Only the pieces of that ledger are read, one after the other.
//
// The new ledger records the claim as its origin. So the collector of orphans keeps it while the
// claim exists, and deletes it if the restore is repeated or its topic is deleted.
#include <inttypes.h>
#include <string.h>

#include "bookie/client/space.h"
#include "broker/backup/renumber.h"
#include "broker/features/compaction/messages.h"
#include "broker/features/compaction/ownership.h"
#include "broker/http/region/region.h"
#include "broker/storage/backup/restored.h"
#include "broker/storage/log/origin.h"
#include "broker/storage/log/pages/walk.h"
#include "broker/storage/objects/control.h"
#include "broker/topic/topic.h"

// Polled because the bookies' answers about their disks only update the client's table.
enum { SPACE_POLL_MS = 1 };

struct copy_add {
    struct ledger_add add;
    struct copy_call *copy;
};

struct copy_call {
    struct admin_call call;
    struct broker_name name;
    struct backup_place place;
    const char *instance;
    struct rt_bytes note;  // restored.h
    int64_t former, entries, read_bytes;
    bool is_compacted;
    struct backup_renumbering ids;  // for the positions in a compacted ledger

    struct ledger_open open;
    struct ledger_op close;
    struct backup_piece piece;
    struct rt_arena piece_arena;
    struct object_get get;
    struct rt_buf plain, rewritten;
    struct backup_piece_reader reader;  // at the next entry to append
    unsigned pending;                   // adds
    struct rt_timer pause;
    uint64_t due_ns;
    struct rt_task store_closed;
    bool is_reading, has_asked_space;
    rt_err err;
    struct rt_why why;
};

static struct copy_call *copy_of(struct admin_call *call) {
    return rt_container_of(call, struct copy_call, call);
}

static struct rt_loop *loop_of(const struct copy_call *self) {
    return self->call.site->topics->loop;
}

// THE END

static void on_store_closed(struct rt_task *task) {
    struct copy_call *self = rt_container_of(task, struct copy_call, store_closed);
    const int64_t id = self->open.ledger ? ledger_id(self->open.ledger) : -1;
    if (self->open.ledger) ledger_free(self->open.ledger);
    rt_arena_fini(&self->piece_arena);
    rt_buf_fini(&self->plain);
    rt_buf_fini(&self->rewritten);
    if (self->err)
        return admin_refuse(&self->call, self->err == RT_ECORRUPT ? 412 : 503,
                            "Ledger %" PRId64 " of the backup was not copied: %s", self->former,
                            self->why.text[0] ? self->why.text : rt_err_text(self->err));
    admin_reply_json(&self->call, json_pack("{s:I, s:I}", "ledger", (json_int_t)id, "readBytes",
                                            (json_int_t)self->read_bytes));
}

static void copy_end(struct copy_call *self, rt_err err) {
    self->err = err;
    self->call.cancel = NULL;
    rt_task_init(&self->store_closed, on_store_closed, "admin.restored_ledger");
    object_store_close(self->place.store, &self->store_closed);
}

static void on_new_ledger_closed(struct ledger_op *op, rt_err err) {
    copy_end(rt_container_of(op, struct copy_call, close), err);
}

static void copy_cancel(struct admin_call *call) {
    struct copy_call *self = copy_of(call);
    if (!self->err) self->err = RT_ECANCELED;
    if (self->is_reading) object_store_cancel_all(self->place.store);
    if (rt_timer_is_armed(&self->pause)) rt_timer_after(&self->pause, 0);
}

// ENTRIES

static rt_err entry_rewrite(struct copy_call *self, struct rt_bytes *payload) {
    struct proto_ml_position position;
    struct rt_bytes message;
    if (broker_compacted_decode(*payload, &position, &message) ||
        !backup_renumber_is_exact(&self->ids, position.ledger))
        return rt_why_set(&self->why, RT_ECORRUPT,
                          "a compacted message cannot get an id in this cluster; restore the "
                          "whole backup, and export the topic");
    rt_buf_clear(&self->rewritten);
    broker_compacted_encode(backup_renumber_position(&self->ids, position), self->name.partition,
                            message, &self->rewritten);
    *payload = rt_buf_bytes(&self->rewritten);
    return RT_OK;
}

static void entries_append(struct copy_call *self);

static void on_entry_added(struct ledger_add *add, rt_err err) {
    struct copy_call *self = rt_container_of(add, struct copy_add, add)->copy;
    if (!self->err) self->err = err;
    if (--self->pending == 0) entries_append(self);
}

static rt_err entry_append(struct copy_call *self, struct rt_bytes payload) {
    rt_err err = self->is_compacted ? entry_rewrite(self, &payload) : RT_OK;
    if (err) return err;
    struct copy_add *add = rt_arena_zero(&self->piece_arena, 1, sizeof(*add));
    struct rt_slice slice = rt_slice_copy(rt_loop_slabs(loop_of(self)), NULL, payload);
    add->copy = self;
    err = ledger_append(self->open.ledger, &add->add, slice, on_entry_added);
    rt_slice_drop(&slice);
    self->pending += !err;
    return err;
}

// Runs while no add is pending.
static void entries_append(struct copy_call *self) {
    struct rt_bytes payload;
    for (struct backup_piece_reader next = self->reader;
         !self->err && backup_piece_next(&next, &payload); self->reader = next) {
        rt_err err = entry_append(self, payload);
        if (err == RT_EBUSY && self->pending) return;
        self->err = err;
    }
    if (!self->pending) rt_timer_at(&self->pause, self->err ? 0 : self->due_ns);
}

// PIECES

static rt_err piece_open(struct copy_call *self) {
    struct backup_key key;
    rt_err err = RT_OK;
    rt_buf_clear(&self->plain);
    if (backup_note_key(self->note, &key))
        err = backup_piece_unseal(rt_slice_bytes(self->get.data), &key, &self->plain);
    else
        rt_buf_append(&self->plain, rt_slice_bytes(self->get.data));
    if (!err)
        err = backup_piece_open(rt_buf_bytes(&self->plain), self->former, &self->piece,
                                &self->reader);
    if (!err) return RT_OK;
    return rt_why_set(&self->why, RT_ECORRUPT, "%s is damaged at offset %" PRIu64, self->get.key,
                      self->get.offset);
}

static void on_piece_read(struct object_get *get, rt_err err) {
    struct copy_call *self = rt_container_of(get, struct copy_call, get);
    self->is_reading = false;
    self->read_bytes += (int64_t)get->data.size;
    if (err) self->why = get->why;
    if (!self->err) self->err = err ? err : piece_open(self);
    rt_slice_drop(&get->data);
    entries_append(self);
}

// Checks the bookies' disk usage, because a bookie that the restore has filled would refuse the
// messages of all topics. Returns RT_EAGAIN while a reply is pending.
static rt_err disk_space_check(struct copy_call *self) {
    const int64_t limit = self->call.site->config->backup.restore_disk_percent;
    struct ledger_disk disk;
    if (!self->has_asked_space) ledger_ask_space(self->open.ledger);
    self->has_asked_space = !ledger_fullest(self->open.ledger, &disk);
    if (self->has_asked_space) return RT_EAGAIN;
    if (disk.used_percent < limit) return RT_OK;
    return rt_why_set(&self->why, RT_ENOSPACE,
                      "the disks of bookie %.*s are %u %% full; add disks or bookies, or raise "
                      "geminga.restoreDiskUsagePercent",
                      (int)disk.bookie.size, (const char *)disk.bookie.data, disk.used_percent);
}

static void next_piece_read(struct rt_timer *timer) {
    struct copy_call *self = rt_container_of(timer, struct copy_call, pause);
    const uint64_t rate = (uint64_t)self->call.site->config->backup.restore_bytes_per_s;
    if (self->err) return copy_end(self, self->err);
    if (self->reader.entry == self->entries)
        return ledger_close(self->open.ledger, &self->close, on_new_ledger_closed);
    const rt_err err = disk_space_check(self);
    if (err == RT_EAGAIN) return rt_timer_after(timer, SPACE_POLL_MS * RT_NS_PER_MS);
    if (err) return copy_end(self, err);
    if (!backup_note_find(self->note, self->reader.entry, &self->piece) ||
        self->piece.size > BACKUP_PIECE_BYTES_MAX)
        return copy_end(self, rt_why_set(&self->why, RT_ECORRUPT, "its pieces are invalid"));
    self->due_ns = rt_loop_now(loop_of(self)) + (rate ? self->piece.size * RT_NS_PER_S / rate : 0);
    rt_arena_clear(&self->piece_arena);
    self->get =
        (struct object_get){.key = backup_object_key(&self->place, BACKUP_PACKS, self->instance,
                                                     self->piece.pack, &self->piece_arena),
                            .offset = self->piece.offset,
                            .size = self->piece.size,
                            .done = on_piece_read};
    self->is_reading = true;
    object_get(self->place.store, &self->get);
}

// THE NEW LEDGER

static void on_new_ledger_created(struct ledger_open *open, rt_err err) {
    struct copy_call *self = rt_container_of(open, struct copy_call, open);
    if (!err) return next_piece_read(&self->pause);
    self->why = open->why;
    open->ledger = NULL;
    copy_end(self, err);
}

static struct proto_ledger_custom ledger_custom_pair(const char *key, struct rt_bytes value) {
    return (struct proto_ledger_custom){rt_bytes_of(key), value};
}

// Each kind of ledger gets the custom metadata and the password that its usual writer gives it.
static void copy_create(struct copy_call *self, const char *kind) {
    struct admin_call *call = &self->call;
    const char *path = backup_topic_path(&self->name, call->arena);
    const char *isolation = rt_json_text_of(call->body, "isolation");
    struct ledger_recipe recipe = call->site->topics->options.recipe;
    struct managed_origin origin = {path, (int32_t)admin_restored_number(call, "version")};
    struct proto_ledger_custom custom[] = {
        ledger_custom_pair("application", RT_BYTES_LITERAL("pulsar")),
        ledger_custom_pair("component", RT_BYTES_LITERAL("managed-ledger")),
        ledger_custom_pair("pulsar/managed-ledger", broker_record_name(rt_bytes_of(path)))};
    recipe.preference = backup_note_preference(self->note);
    recipe.isolation = *isolation ? isolation : NULL;
    if (self->is_compacted) {
        custom[1].value = RT_BYTES_LITERAL(BROKER_COMPACTED_COMPONENT);
        custom[2] = ledger_custom_pair(BROKER_COMPACTED_TOPIC_KEY, self->name.full);
        recipe.digest = PROTO_DIGEST_CRC32;
        recipe.password = RT_BYTES(NULL, 0);
    } else if (strcmp(kind, "schema") == 0) {
        origin = (struct managed_origin){backup_schema_path(&self->name, call->arena),
                                         MANAGED_ORIGIN_NO_RECORD};
        custom[1].value = RT_BYTES_LITERAL("schema");
        custom[2] = ledger_custom_pair("pulsar/schemaId",
                                       rt_bytes_of(origin.path + strlen(BACKUP_SCHEMAS_ROOT)));
    }
    managed_origin_create(call->site->topics->storage->context.ledgers, &self->open, recipe, custom,
                          sizeof(custom) / sizeof(custom[0]), origin, on_new_ledger_created);
}

// `ids` has for each ledger of the topic its former id and its new one.
static void ids_parse(struct copy_call *self, const json_t *ids) {
    const size_t count = json_array_size(ids) / 2;
    struct backup_renumbered *all = rt_arena_zero(self->call.arena, count + 1, sizeof(*all));
    for (size_t i = 0; i < count; i++) {
        all[i].former = json_integer_value(json_array_get(ids, 2 * i));
        all[i].id = json_integer_value(json_array_get(ids, 2 * i + 1));
    }
    self->ids = (struct backup_renumbering){all, count};
}

static void post_ledger(struct admin_call *call) {
    struct copy_call *self = copy_of(call);
    const struct broker_config_backup *config = &call->site->config->backup;
    const struct broker_config_backup *files = &call->site->files->backup;
    const struct backup_login newer = {config->url, config->key_id, config->key_secret, NULL};
    const struct backup_login login = {files->url, files->key_id, files->key_secret, &newer};
    if (!admin_restored_begin(call, &self->name) ||
        !admin_restored_bytes(call, "note", &self->note))
        return;
    const char *kind = rt_json_text_of(call->body, "kind");
    const struct backup_restored source = {.from = rt_json_text_of(call->body, "from")};
    self->instance = rt_json_text_of(call->body, "instance");
    self->former = admin_restored_number(call, "ledger");
    self->entries = admin_restored_number(call, "entries");
    self->is_compacted = strcmp(kind, "compacted") == 0;
    ids_parse(self, json_object_get(call->body, "ids"));
    if (!backup_instance_is_valid(self->instance) || (self->is_compacted && !self->ids.count))
        return admin_refuse(call, 400, "`instance` or `ids` is invalid");
    if (backup_restored_place(&source, login, call->arena, &self->place, &self->why) ||
        object_store_open(loop_of(self), &self->place.settings, &self->place.store, &self->why))
        return admin_refuse(call, 412, "The broker cannot read the backup: %s", self->why.text);
    rt_timer_init(&self->pause, loop_of(self), next_piece_read, "admin.restored_ledger");
    call->cancel = copy_cancel;
    copy_create(self, kind);
}

static const struct admin_route routes[] = {
    {"POST", "/admin/v2/:domain/:tenant/:namespace/:topic/restoreLedger", ADMIN_SUPERUSER,
     post_ledger, sizeof(struct copy_call),
     "Copy a ledger from a backup, for a topic that a restore has claimed"},
};
const struct admin_table admin_restored_ledgers = ADMIN_TABLE(routes);
