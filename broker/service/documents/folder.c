// One persistent recursive watch marks keys as stale, and stale keys are read in turn. Only the
// replies to reads and writes change what is known. They arrive in the order in which the server
// has executed the requests, so the state of a key never goes back. The watch misses changes
// between two connections, so each new connection makes all keys stale.
#include "broker/service/documents/folder.h"

#include <assert.h>

#include "broker/topic/topic.h"
#include "runtime/digest/siphash.h"
#include "runtime/hash.h"
#include "runtime/backoff.h"
#include "runtime/tick.h"

enum { READS_MAX = 256, MARKS_PER_TURN = 2000, CHECK_MS = 1000 };

struct entry {
    UT_hash_handle hh;
    struct rt_list stale;
    unsigned reads;  // under way
    int32_t version;
    uint64_t digest;
    int64_t own_session;  // 0: it is no ephemeral record of this loop
    bool exists;
    char key[];
};

// A load is WATCHING, LISTING and MARKING. A sync is SYNCING, then CATCHING_UP with the stale keys.
enum phase { IDLE, WATCHING, LISTING, MARKING, SYNCING, CATCHING_UP };

struct connection {
    int64_t session;
    uint64_t since_ns;
};

struct broker_folder {
    struct broker_service *service;
    const struct broker_folder_events *events;  // NULL: closed
    void *context;
    struct rt_bytes prefix;
    struct rt_buf path;  // that of the folder, and after `path_size` room for a key
    size_t path_size;
    uint64_t secret;

    struct entry *entries;
    struct rt_list stale;
    uint64_t reads_queued, reads_ended, reads_awaited;  // totals
    unsigned reads;                                     // under way
    struct rt_list requests;

    enum phase phase;
    struct connection loaded;  // on which the last load began
    bool needs_load, is_pausing, exists;
    uint64_t ticket_wanted, ticket_started, ticket_done;
    struct meta_client_watch watch;
    struct meta_record_op listing;
    struct rt_arena names;
    struct rt_flush step;
    struct rt_timer check;
};

struct request;
typedef void request_fn(const struct request *request, rt_err err);

// A request may outlive its folder, so that a silent metadata server cannot delay the broker's
// stop.
struct request {
    struct meta_client_op op;
    struct broker_folder *folder;  // NULL: it has ended
    struct rt_list link;
    request_fn *answered;  // may be NULL
    const struct proto_zk_reply *reply;
    int64_t session;
    struct entry *entry;                // of a read
    struct broker_folder_write *write;  // of a write
};

// REQUESTS

static void work_schedule(struct broker_folder *self) {
    rt_flush_later(self->service->loop, &self->step);
}

static struct meta_client *client_of(const struct broker_folder *self) {
    return self->service->topics->storage->access.meta;
}

// Returns false if the metadata service is unreachable, or if ledger_access_hold keeps the session
// from the records.
static bool connection_find(const struct broker_folder *self, struct connection *connection) {
    if (broker_service_lacks_metadata(self->service)) return false;
    connection->session = meta_client_session_id(client_of(self));
    return meta_records_are_reachable(self->service->topics->storage->access.records,
                                      &connection->since_ns);
}

static struct rt_bytes folder_path(const struct broker_folder *self) {
    return RT_BYTES(self->path.data, self->path_size);
}

// Returns the path of the key's record, valid until the next call.
static struct rt_bytes key_path(struct broker_folder *self, struct rt_bytes key) {
    self->path.size = self->path_size + 1;
    rt_buf_append(&self->path, key);
    return rt_buf_bytes(&self->path);
}

static struct request *request_new(struct broker_folder *self, request_fn *answered) {
    struct request *request = RT_NEW(struct request);
    request->folder = self;
    request->answered = answered;
    request->session = meta_client_session_id(client_of(self));
    rt_list_push_back(&self->requests, &request->link);
    return request;
}

static void on_reply(struct meta_client_op *op, rt_err err, const struct proto_zk_reply *reply) {
    struct request *request = rt_container_of(op, struct request, op);
    if (err == RT_EREFUSED && op->zk_err == PROTO_ZK_ERR_NONODE) err = RT_ENOTFOUND;
    rt_list_remove(&request->link);
    request->reply = reply;
    if (request->folder) work_schedule(request->folder);
    if (request->folder && request->folder->events && request->answered)
        request->answered(request, err);
    rt_free(request);
}

// Reads everything again after a pause. Nothing is concluded from an error.
static void reload_schedule(struct broker_folder *self, rt_err err) {
    if (!self->events || self->is_pausing) return;
    if (err != RT_ERESET && rt_log_allows(&self->service->log_limit, "broker"))
        rt_log_warn("broker", "could not read a listener's records path=%.*s err=%s",
                    (int)self->path_size, (const char *)self->path.data, rt_err_name(err));
    self->needs_load = self->is_pausing = true;
    rt_timer_retry(&self->check, err == RT_ERESET ? RT_RETRY_SHORT : RT_RETRY_NORMAL);
}

// ENTRIES

// Returns NULL if the key is not followed.
static struct entry *entry_get_or_add(struct broker_folder *self, struct rt_bytes key) {
    struct entry *entry = NULL;
    if (!rt_bytes_starts_with(key, self->prefix) || memchr(key.data, '/', key.size)) return NULL;
    unsigned hash = (unsigned)rt_siphash(self->secret, 0, key);
    HASH_FIND_BYHASHVALUE(hh, self->entries, key.data, key.size, hash, entry);
    if (entry) return entry;
    entry = rt_alloc_zero(1, sizeof(*entry) + key.size + 1);
    memcpy(entry->key, key.data, key.size);
    rt_list_init(&entry->stale);
    HASH_ADD_KEYPTR_BYHASHVALUE(hh, self->entries, entry->key, key.size, hash, entry);
    return entry;
}

static void entry_mark_stale(struct broker_folder *self, struct entry *entry) {
    if (!entry || rt_list_is_linked(&entry->stale)) return;
    rt_list_push_back(&self->stale, &entry->stale);
    self->reads_queued++;
}

// `stat` is NULL if the record does not exist. May free the entry.
static void entry_update(const struct request *request, struct entry *entry, struct rt_bytes data,
                         const struct proto_zk_stat *stat) {
    struct broker_folder *self = request->folder;
    uint64_t digest = stat ? rt_siphash(self->secret, 0, data) : 0;
    const struct broker_folder_record record = {.key = rt_bytes_of(entry->key),
                                                .data = data,
                                                .version = stat ? stat->version : 0,
                                                .exists = stat != NULL,
                                                .was_lost = entry->own_session &&
                                                            entry->own_session != request->session};
    if (record.exists != entry->exists || record.version != entry->version ||
        digest != entry->digest) {
        entry->exists = record.exists;
        entry->version = record.version;
        entry->digest = digest;
        entry->own_session =
            stat && stat->ephemeral_owner == request->session ? request->session : 0;
        if (self->events) self->events->changed(self->context, &record);
    }
    if (entry->exists || entry->reads || rt_list_is_linked(&entry->stale)) return;
    HASH_DEL(self->entries, entry);
    rt_free(entry);
}

static void on_key_read(const struct request *request, rt_err err) {
    request->folder->reads--;
    request->folder->reads_ended++;
    request->entry->reads--;
    if (err == RT_ENOTFOUND) return entry_update(request, request->entry, RT_BYTES(NULL, 0), NULL);
    if (err) return reload_schedule(request->folder, err);
    entry_update(request, request->entry, request->reply->body.data, &request->reply->body.stat);
}

static void stale_entries_read(struct broker_folder *self) {
    for (; self->reads < READS_MAX && !rt_list_is_empty(&self->stale); self->reads++) {
        struct request *request = request_new(self, on_key_read);
        request->entry = rt_container_of(rt_list_pop_front(&self->stale), struct entry, stale);
        request->entry->reads++;
        meta_client_get(client_of(self), &request->op,
                        key_path(self, rt_bytes_of(request->entry->key)), NULL, on_reply);
    }
}

static void on_watch_event(struct meta_client_watch *watch, const struct proto_zk_event *event) {
    struct broker_folder *self = rt_container_of(watch, struct broker_folder, watch);
    if (event->path.size > self->path_size)
        entry_mark_stale(self,
                         entry_get_or_add(self, rt_bytes_skip(event->path, self->path_size + 1)));
    work_schedule(self);
}

// LOADING AND SYNCING

// Marks the listed keys as stale first, then the keys already known. So a record is not reported as
// gone before its replacement is known.
static void listed_keys_mark_stale(struct broker_folder *self) {
    struct meta_record_op *list = &self->listing;
    for (unsigned i = 0; i < MARKS_PER_TURN && list->name_count; i++, list->name_count--)
        entry_mark_stale(self, entry_get_or_add(self, *list->names++));
    work_schedule(self);
    if (list->name_count) return;
    for (struct entry *entry = self->entries; entry; entry = entry->hh.next)
        entry_mark_stale(self, entry);
    rt_arena_fini(&self->names);
    self->phase = IDLE;
}

static void on_keys_listed(struct meta_record_op *op, rt_err err) {
    struct broker_folder *self = rt_container_of(op, struct broker_folder, listing);
    if (err) op->name_count = 0;
    if (err && err != RT_ENOTFOUND) reload_schedule(self, err);
    self->phase = MARKING;
    work_schedule(self);
}

static void on_watch_registered(const struct request *request, rt_err err) {
    struct broker_folder *self = request->folder;
    self->phase = IDLE;
    if (err) return reload_schedule(self, err);
    self->phase = LISTING;
    meta_record_list(broker_service_records(self->service), &self->listing, folder_path(self),
                     &self->names, NULL, on_keys_listed);
}

static void load_begin(struct broker_folder *self, struct connection connection) {
    self->loaded = connection;
    self->needs_load = false;
    self->phase = WATCHING;
    meta_client_add_watch(client_of(self), &request_new(self, on_watch_registered)->op,
                          folder_path(self), PROTO_ZK_ADD_PERSISTENT_RECURSIVE, &self->watch,
                          on_reply);
}

static void on_sync_reply(const struct request *request, rt_err err) {
    if (err) reload_schedule(request->folder, err);
}

static void on_folder_existence_checked(const struct request *request, rt_err err) {
    struct broker_folder *self = request->folder;
    if (err && err != RT_ENOTFOUND) reload_schedule(self, err);
    self->exists = !err;
    self->reads_awaited = self->reads_queued;
    self->phase = CATCHING_UP;
}

// Sends a sync and then a read. The watch events of all earlier changes arrive before the read's
// reply.
static void sync_begin(struct broker_folder *self) {
    self->ticket_started = self->ticket_wanted;
    self->phase = SYNCING;
    meta_client_sync(client_of(self), &request_new(self, on_sync_reply)->op, folder_path(self),
                     on_reply);
    meta_client_exists(client_of(self), &request_new(self, on_folder_existence_checked)->op,
                       folder_path(self), NULL, on_reply);
}

uint64_t broker_folder_sync(struct broker_folder *self) {
    work_schedule(self);
    return ++self->ticket_wanted;
}

bool broker_folder_is_shared(const struct broker_folder *self) {
    assert(self->service->index == 0);
    if (broker_service_is_stopping(self->service)) return true;
    const struct broker_peers *peers = broker_owners_peers(self->service->topics->owners);
    return !peers || HASH_COUNT(peers->items) != 1 || !broker_peer_is_self(peers->items);
}

// WRITING

static struct proto_zk_op operation_of(const struct broker_folder_edit *edit,
                                       struct rt_bytes path) {
    // The client replaces this ACL if it is configured to protect its records.
    static const struct proto_zk_acl anyone = {
        PROTO_ZK_PERM_ALL, {{(const uint8_t *)"world", 5}, {(const uint8_t *)"anyone", 6}}};
    struct proto_zk_op op = {.opcode = PROTO_ZK_OP_CREATE,
                             .create = {path, edit->data, .acl = {.items = &anyone, .count = 1}}};
    switch (edit->verb) {
    case BROKER_FOLDER_CREATE: break;
    case BROKER_FOLDER_CREATE_EPHEMERAL: op.create.flags = PROTO_ZK_MODE_EPHEMERAL; break;
    case BROKER_FOLDER_REPLACE:
        return (struct proto_zk_op){PROTO_ZK_OP_SET_DATA,
                                    .set_data = {path, edit->data, edit->version}};
    case BROKER_FOLDER_DELETE:
        return (struct proto_zk_op){PROTO_ZK_OP_DELETE, .versioned = {path, edit->version}};
    case BROKER_FOLDER_CHECK:
        return (struct proto_zk_op){PROTO_ZK_OP_CHECK, .versioned = {path, edit->version}};
    }
    return op;
}

static void edit_report(const struct request *request, const struct broker_folder_edit *edit,
                        const struct proto_zk_result *result) {
    struct proto_zk_stat stat = {0};
    if (edit->verb == BROKER_FOLDER_CHECK) return;
    if (edit->verb == BROKER_FOLDER_REPLACE) stat = result->body.stat;
    if (edit->verb == BROKER_FOLDER_CREATE_EPHEMERAL) stat.ephemeral_owner = request->session;
    struct entry *entry = entry_get_or_add(request->folder, edit->key);
    if (entry)
        entry_update(request, entry, edit->data, edit->verb == BROKER_FOLDER_DELETE ? NULL : &stat);
}

static void on_edits_written(const struct request *request, rt_err err) {
    struct broker_folder *self = request->folder;
    struct broker_folder_write *write = request->write;
    if (request->op.zk_err == PROTO_ZK_ERR_NOAUTH) return write->done(write, RT_EACCESS);
    if (err == RT_ETOOBIG) return write->done(write, err);
    if (err || request->reply->result_count != write->count) return write->done(write, RT_EAGAIN);
    for (size_t i = 0; self->events && i < write->count; i++)
        edit_report(request, &write->edits[i], &request->reply->results[i]);
    if (self->events) write->done(write, RT_OK);
}

// Ignores errors. If the folder is still missing, the next write fails, and the sync after that
// write notices it.
static void folder_create(struct broker_folder *self) {
    for (size_t size = 1; size <= self->path_size; size++) {
        if (self->path.data[size] != '/') continue;
        meta_client_create(client_of(self), &request_new(self, NULL)->op,
                           RT_BYTES(self->path.data, size), RT_BYTES_LITERAL(""),
                           PROTO_ZK_MODE_PERSISTENT, NULL, on_reply);
    }
    self->exists = true;
}

bool broker_folder_write_start(struct broker_folder *self, struct broker_folder_write *write) {
    struct connection connection;
    struct rt_arena arena = {0};
    assert(self->events && write->count);
    if (!connection_find(self, &connection)) return false;
    if (!self->exists) folder_create(self);
    struct proto_zk_op *ops = rt_arena_zero(&arena, write->count, sizeof(*ops));
    for (size_t i = 0; i < write->count; i++) {
        const struct broker_folder_edit *edit = &write->edits[i];
        ops[i] = operation_of(edit, rt_arena_copy(&arena, key_path(self, edit->key)));
    }
    struct request *request = request_new(self, on_edits_written);
    request->write = write;
    meta_client_multi(client_of(self), &request->op, ops, write->count, on_reply);
    rt_arena_fini(&arena);
    return true;
}

// THE LIFE OF A FOLDER

// While the metadata session is being replaced, the watch cannot be cancelled.
static void folder_end(struct broker_folder *self) {
    struct broker_service *service = self->service;
    const struct rt_list *registrations = &self->watch.registrations;
    meta_records_unwatch(broker_service_records(service), &self->watch);
    if (self->phase == LISTING) return meta_record_cancel(&self->listing);
    if ((registrations->next && !rt_list_is_empty(registrations)) ||
        (!client_of(self) && !rt_list_is_empty(&self->requests)))
        return rt_timer_retry(&self->check, RT_RETRY_SHORT);
    while (!rt_list_is_empty(&self->requests))
        rt_container_of(rt_list_pop_front(&self->requests), struct request, link)->folder = NULL;
    struct entry *entry = self->entries;
    HASH_CLEAR(hh, self->entries);
    for (struct entry *next; entry; entry = next) {
        next = entry->hh.next;
        rt_free(entry);
    }
    rt_timer_cancel(&self->check);
    rt_arena_fini(&self->names);
    rt_buf_fini(&self->path);
    rt_free(self);
    broker_service_unref(service);
}

static void folder_continue(struct rt_flush *flush) {
    struct broker_folder *self = rt_container_of(flush, struct broker_folder, step);
    struct connection now;
    if (!self->events) return folder_end(self);
    if (self->phase == MARKING) return listed_keys_mark_stale(self);
    if (self->is_pausing) return;
    if (!connection_find(self, &now)) {
        self->is_pausing = true;
        return rt_timer_retry(&self->check, RT_RETRY_SHORT);
    }
    self->needs_load |=
        now.session != self->loaded.session || now.since_ns != self->loaded.since_ns;
    if (self->needs_load && (self->phase == IDLE || self->phase == CATCHING_UP))
        return load_begin(self, now);
    stale_entries_read(self);
    bool has_caught_up = self->phase == CATCHING_UP && self->reads_ended >= self->reads_awaited;
    if (has_caught_up) {
        self->ticket_done = self->ticket_started;
        self->phase = IDLE;
    }
    if (self->phase == IDLE && self->ticket_wanted > self->ticket_done) sync_begin(self);
    if (has_caught_up) self->events->synced(self->context, self->ticket_done);
}

// Polls for a new connection, since the metadata client does not announce one.
static void connection_check_fire(struct rt_timer *timer) {
    struct broker_folder *self = rt_container_of(timer, struct broker_folder, check);
    self->is_pausing = false;
    rt_timer_at_tick(timer, CHECK_MS * RT_NS_PER_MS);
    work_schedule(self);
}

struct broker_folder *broker_folder_open(struct broker_service *service, struct rt_bytes space,
                                         const char *prefix,
                                         const struct broker_folder_events *events, void *context) {
    struct broker_folder *self = RT_NEW(struct broker_folder);
    *self = (struct broker_folder){.service = service,
                                   .events = events,
                                   .context = context,
                                   .prefix = rt_bytes_of(prefix),
                                   .secret = rt_random_u64(rt_loop_random(service->loop)),
                                   .needs_load = true,
                                   .watch.fired = on_watch_event};
    rt_buf_print(&self->path, BROKER_FOLDERS_PATH "/%.*s/", (int)space.size,
                 (const char *)space.data);
    self->path_size = self->path.size - 1;
    rt_list_init(&self->stale);
    rt_list_init(&self->requests);
    rt_flush_init(&self->step, folder_continue, "broker.folder");
    rt_timer_init(&self->check, service->loop, connection_check_fire, "broker.folder_check");
    broker_service_ref(service);
    connection_check_fire(&self->check);
    return self;
}

void broker_folder_close(struct broker_folder *self) {
    self->events = NULL;
    work_schedule(self);
}
