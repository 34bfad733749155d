// The records of a namespace in memory, the digests by which clusters compare them, and writes.
#include <string.h>

#include "broker/service/definitions/state.h"
#include "runtime/digest/crc32c.h"
#include "runtime/machine.h"

static const int64_t day_ms = INT64_C(24) * 3600 * 1000;
enum { TOMBSTONE_DAYS = 30, CROWDED_TOMBSTONE_DAYS = 1 };

struct definitions_write {
    struct broker_folder_write write;
    struct definitions_table *table;
    struct rt_list link;
    struct rt_buf edits;
    struct rt_arena arena;
    definitions_written_fn *done;
    void *owner;
};

static bool has_prefix(const char *name, const char *prefix) {
    return strncmp(name, prefix, strlen(prefix)) == 0;
}

// READING

struct definitions_entry *definitions_entry(const struct definitions_table *self,
                                            const char *name) {
    struct definitions_entry *entry = NULL;
    HASH_FIND(hh, self->entries, name, strlen(name), entry);
    return entry;
}

const json_t *definitions_json(const struct definitions_table *self, const char *name) {
    const struct definitions_entry *entry = definitions_entry(self, name);
    return entry ? entry->json : NULL;
}

const struct broker_definition *definitions_find(const struct definitions_table *self,
                                                 const char *kind, const char *key) {
    char name[BROKER_DEFINITION_NAME_SIZE];
    broker_definition_name(kind, key, name);
    const struct definitions_entry *entry = definitions_entry(self, name);
    return entry && entry->record.version ? &entry->record : NULL;
}

size_t definitions_bucket(const char *name) {
    return rt_crc32c(0, rt_bytes_of(name)) % DEFINITIONS_BUCKETS;
}

int64_t definitions_now_ms(const struct broker_service *service) {
    return (int64_t)(rt_machine_wall_ns(rt_loop_machine(service->loop)) / RT_NS_PER_MS);
}

bool definitions_has_expired(const struct definitions_table *self,
                             const struct broker_definition *record) {
    int64_t days = self->count > DEFINITIONS_MAX / 2 ? CROWDED_TOMBSTONE_DAYS : TOMBSTONE_DAYS;
    return record->version && record->form >= BROKER_DEFINITION_EVENT &&
           definitions_now_ms(self->service) - record->changed_ms > days * day_ms;
}

// FOLLOWING

static void entry_clear(struct definitions_table *self, struct definitions_entry *entry) {
    self->buckets[definitions_bucket(entry->name)] ^= entry->stamp;
    self->count -= entry->record.version != 0;
    self->note_count -= has_prefix(entry->name, DEFINITIONS_NOTE_PREFIX);
    broker_definition_fini(&entry->record);
    json_decref(entry->json);
    entry->json = NULL;
    entry->stamp = 0;
}

// A damaged definition counts as missing: the local value or another cluster's record replaces it.
static void definition_fill(struct definitions_table *self, struct definitions_entry *entry,
                            const json_t *json) {
    struct broker_definition *record = &entry->record;
    char name[BROKER_DEFINITION_NAME_SIZE] = "";
    if (!broker_definition_read(json, true, record))
        broker_definition_name(record->kind, record->key, name);
    if (strcmp(name, entry->name) != 0) {
        rt_log_warn("broker", "the record of a definition is damaged name=%s", entry->name);
        return broker_definition_fini(record);
    }
    json_t *parts = json_pack("[s I s I i]", name, (json_int_t)record->version, record->origin,
                              (json_int_t)record->digest, (int)record->form);
    entry->stamp = broker_definition_digest(parts);
    json_decref(parts);
    self->buckets[definitions_bucket(name)] ^= entry->stamp;
    self->count++;
}

static void entry_fill(struct definitions_table *self, struct definitions_entry *entry,
                       const struct broker_folder_record *stored) {
    json_t *json = NULL;
    RT_IGNORE(rt_json_parse(stored->data, &json, NULL));  // then it is damaged
    entry->stored_version = stored->version;
    self->note_count += has_prefix(entry->name, DEFINITIONS_NOTE_PREFIX);
    if (has_prefix(entry->name, BROKER_DEFINITION_PREFIX))
        definition_fill(self, entry, json);
    else
        entry->json = json_incref(json);
    json_decref(json);
}

static void on_folder_record_changed(void *context, const struct broker_folder_record *stored) {
    struct definitions_table *self = context;
    struct definitions_entry *entry = NULL;
    HASH_FIND(hh, self->entries, stored->key.data, stored->key.size, entry);
    int64_t stamp = entry ? entry->stamp : 0;
    if (entry) {
        entry_clear(self, entry);
    } else {
        entry = rt_alloc_zero(1, sizeof(*entry) + stored->key.size + 1);
        memcpy(entry->name, stored->key.data, stored->key.size);
        HASH_ADD_KEYPTR(hh, self->entries, entry->name, stored->key.size, entry);
    }
    if (stored->exists)
        entry_fill(self, entry, stored);
    else
        HASH_DEL(self->entries, entry);
    if (self->is_loaded) self->changed(self, entry, entry->stamp != stamp);
    if (!stored->exists) rt_free(entry);
}

static void on_folder_synced(void *context, uint64_t ticket) {
    struct definitions_table *self = context;
    (void)ticket;
    if (self->is_loaded) return;
    self->is_loaded = true;
    self->changed(self, NULL, false);
}

// WRITING

struct definitions_write *definitions_write_new(struct definitions_table *self) {
    struct definitions_write *write = RT_NEW(struct definitions_write);
    write->table = self;
    rt_list_push_back(&self->writes, &write->link);
    return write;
}

void definitions_write_add(struct definitions_write *write, const char *name, json_t *json) {
    const struct definitions_entry *entry = definitions_entry(write->table, name);
    struct rt_buf text = {0};
    if (json) rt_json_print(json, &text);
    struct broker_folder_edit edit = {.verb = json ? BROKER_FOLDER_REPLACE : BROKER_FOLDER_DELETE,
                                      .key = rt_arena_copy(&write->arena, rt_bytes_of(name)),
                                      .data = rt_arena_copy(&write->arena, rt_buf_bytes(&text)),
                                      .version = entry ? entry->stored_version : 0};
    if (json && !entry)
        edit.verb = strcmp(name, DEFINITIONS_LOCK) == 0 ? BROKER_FOLDER_CREATE_EPHEMERAL
                                                        : BROKER_FOLDER_CREATE;
    rt_buf_append(&write->edits, RT_BYTES(&edit, sizeof(edit)));
    rt_buf_fini(&text);
    json_decref(json);
}

void definitions_write_record(struct definitions_write *write,
                              const struct broker_definition *record) {
    char name[BROKER_DEFINITION_NAME_SIZE];
    broker_definition_name(record->kind, record->key, name);
    definitions_write_add(write, name, broker_definition_json(record, true));
}

static void write_end(struct definitions_write *write, rt_err err) {
    definitions_written_fn *done = write->done;
    void *owner = write->owner;
    rt_list_remove(&write->link);
    rt_buf_fini(&write->edits);
    rt_arena_fini(&write->arena);
    rt_free(write);
    if (done) done(owner, err);
}

static void on_folder_written(struct broker_folder_write *written, rt_err err) {
    struct definitions_write *write = rt_container_of(written, struct definitions_write, write);
    if (err) (void)broker_folder_sync(write->table->folder);
    write_end(write, err);
}

void definitions_write_start(struct definitions_write *write, definitions_written_fn *done,
                             void *owner) {
    write->done = done;
    write->owner = owner;
    write->write =
        (struct broker_folder_write){.edits = (const void *)write->edits.data,
                                     .count = write->edits.size / sizeof(struct broker_folder_edit),
                                     .done = on_folder_written};
    if (!write->write.count) return write_end(write, RT_OK);
    if (!broker_folder_write_start(write->table->folder, &write->write))
        write_end(write, RT_EAGAIN);
}

// OPENING AND CLOSING

void definitions_table_open(struct definitions_table *self, struct broker_service *service,
                            const char *space) {
    static const struct broker_folder_events events = {on_folder_record_changed, on_folder_synced};
    self->service = service;
    rt_list_init(&self->writes);
    self->folder =
        broker_folder_open(service, rt_bytes_of(space), BROKER_DEFINITIONS_PREFIX, &events, self);
    (void)broker_folder_sync(self->folder);
}

void definitions_table_close(struct definitions_table *self) {
    struct definitions_entry *entry = self->entries;
    broker_folder_close(self->folder);
    while (!rt_list_is_empty(&self->writes))
        write_end(rt_container_of(self->writes.next, struct definitions_write, link), RT_ECANCELED);
    HASH_CLEAR(hh, self->entries);
    for (struct definitions_entry *next; entry; entry = next) {
        next = entry->hh.next;
        entry_clear(self, entry);
        rt_free(entry);
    }
}
