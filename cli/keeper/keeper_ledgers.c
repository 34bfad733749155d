#include "cli/keeper/keeper_ledgers.h"

#include <inttypes.h>
#include <stdio.h>
#include <string.h>

#include "bookie/server/node/bk_config.h"
#include "bookie/server/node/epoch.h"
#include "cli/shared/machine.h"
#include "runtime/address.h"
#include "runtime/json/json.h"

enum { SESSION_MS = 10000, RACKS_MIN = 2 };

// CALLS: the main thread posts a task and waits until the operation on the loop has ended.

struct call {
    struct ledger_access *access;
    struct rt_task task;
    struct rt_latch *ended;
    rt_err err;
};

static void loop_call_end(struct call *call, rt_err err) {
    call->err = err;
    rt_latch_open(call->ended);
}

static rt_err loop_call_now(struct call *call, struct rt_loop *loop,
                            void (*run)(struct rt_task *task)) {
    cli_run_and_wait(loop, &call->task, run, &call->ended);
    return call->err;
}

// OPENING

struct opening {
    struct call call;
    const struct ledger_access_options *options;
    struct rt_loop *loop;
    struct rt_why *why;
};

static void open_start(struct rt_task *task) {
    struct opening *opening = rt_container_of(task, struct opening, call.task);
    loop_call_end(&opening->call, ledger_access_open(opening->call.access, opening->loop,
                                                     opening->options, opening->why));
}

rt_err keeper_ledgers_open(struct keeper_ledgers *ledgers, struct rt_loop *loop, const char *uri,
                           const char *const *environment, struct rt_why *why) {
    rt_err err = bookie_metadata_uri_parse(uri, &ledgers->servers, &ledgers->root, why);
    if (!err)
        err =
            meta_security_from_environment_now(environment, ledgers->root, &ledgers->security, why);
    if (err) return err;
    const struct ledger_access_options options = {.servers = ledgers->servers,
                                                  .root = ledgers->root,
                                                  .session_timeout_ms = SESSION_MS,
                                                  .security = ledgers->security};
    struct opening opening = {
        .call.access = &ledgers->access, .options = &options, .loop = loop, .why = why};
    return loop_call_now(&opening.call, loop, open_start);
}

// RECORDS

struct record_call {
    struct call call;
    enum { RECORD_FOLLOW, RECORD_LIST, RECORD_CREATE, RECORD_WRITE, RECORD_DELETE } kind;
    const char *path;
    struct rt_bytes data;  // to write
    int32_t version;
    struct rt_arena *arena;  // for what is read
    struct meta_record_op op;
};

static void on_record_op_done(struct meta_record_op *op, rt_err err) {
    loop_call_end(&rt_container_of(op, struct record_call, op)->call, err);
}

static void record_op_start(struct rt_task *task) {
    struct record_call *self = rt_container_of(task, struct record_call, call.task);
    struct meta_records *records = self->call.access->records;
    struct rt_bytes path = rt_bytes_of(self->path);
    switch (self->kind) {
    case RECORD_FOLLOW:
        return meta_record_follow(records, &self->op, path, self->arena, NULL, on_record_op_done);
    case RECORD_LIST:
        return meta_record_list(records, &self->op, path, self->arena, NULL, on_record_op_done);
    case RECORD_CREATE:
        return meta_record_create(records, &self->op, path, self->data, on_record_op_done);
    case RECORD_WRITE:
        return meta_record_write(records, &self->op, path, self->data, self->version,
                                 on_record_op_done);
    case RECORD_DELETE:
        return meta_record_delete(records, &self->op, path, self->version, on_record_op_done);
    }
}

static rt_err record_op_now(struct keeper_ledgers *ledgers, struct record_call *record,
                            struct rt_why *why) {
    record->call.access = &ledgers->access;
    rt_err err = loop_call_now(&record->call, ledgers->access.loop, record_op_start);
    return err ? rt_why_set(why, err, "%s: %s", record->path, rt_err_text(err)) : RT_OK;
}

// The first read syncs the metadata server, so the list includes everything committed so far.
rt_err keeper_cookies(struct keeper_ledgers *ledgers, struct rt_arena *arena,
                      const struct rt_bytes **names, size_t *count, struct rt_why *why) {
    char path[512];
    struct record_call root = {.path = ledgers->root, .arena = arena};
    rt_err err = record_op_now(ledgers, &root, why);
    if (err) return err;
    snprintf(path, sizeof(path), "%.400s/cookies", ledgers->root);
    struct record_call list = {.kind = RECORD_LIST, .path = path, .arena = arena};
    err = record_op_now(ledgers, &list, why);
    *names = list.op.names;
    *count = err ? 0 : list.op.name_count;
    return err == RT_ENOTFOUND ? RT_OK : err;  // no bookie has started yet
}

// DRAINS

struct drain_call {
    struct call call;
    struct drain drain;
    bool runs;
};

static void on_drain_done(struct drain *drain, rt_err err) {
    struct drain_call *self = rt_container_of(drain, struct drain_call, drain);
    const struct bookie_registry *registry = drain->access->registry;
    self->runs = bookie_registry_find(registry, rt_bytes_of(drain->bookie)) != NULL;
    loop_call_end(&self->call, err);
}

static void drain_begin(struct rt_task *task) {
    drain_start(&rt_container_of(task, struct drain_call, call.task)->drain);
}

rt_err keeper_drain(struct keeper_ledgers *ledgers, const char *bookie, enum drain_action action,
                    struct keeper_drain *drain, struct rt_why *why) {
    struct drain_call self = {.drain = {.access = &ledgers->access,
                                        .bookie = bookie,
                                        .action = action,
                                        .racks_min = RACKS_MIN,
                                        .done = on_drain_done}};
    rt_err err = loop_call_now(&self.call, ledgers->access.loop, drain_begin);
    *drain = (struct keeper_drain){.state = self.drain.state,
                                   .ledgers = self.drain.ledgers,
                                   .runs = self.runs,
                                   .why = self.drain.why};
    if (err) *why = self.drain.why;
    return err;
}

// Deletes the node below the ledgers root whose path is `prefix` followed by the bookie's id.
static rt_err bookie_record_remove(struct keeper_ledgers *ledgers, const char *prefix,
                                   const char *bookie, struct rt_why *why) {
    char path[1024];
    snprintf(path, sizeof(path), "%.400s/%s%.512s", ledgers->root, prefix, bookie);
    struct record_call call = {.kind = RECORD_DELETE, .path = path, .version = -1};
    rt_err err = record_op_now(ledgers, &call, why);
    return err == RT_ENOTFOUND ? RT_OK : err;
}

// The cookie is removed last, so that this can be repeated.
rt_err keeper_decommission(struct keeper_ledgers *ledgers, const char *bookie, struct rt_why *why) {
    struct keeper_drain drain;
    rt_err err = keeper_drain(ledgers, bookie, DRAIN_STATUS, &drain, why);
    if (err) return err;
    if (drain.runs) return rt_why_set(why, RT_EBUSY, "it is still registered");
    if (drain.ledgers)
        return rt_why_set(why, RT_EBUSY,
                          "%" PRIu64 " ledgers need it until auto-recovery has copied them",
                          drain.ledgers);
    err = keeper_drain(ledgers, bookie, DRAIN_CANCEL, &drain, why);
    if (!err) err = bookie_record_remove(ledgers, BOOKIE_EPOCH_PREFIX, bookie, why);
    return err ? err : bookie_record_remove(ledgers, "cookies/", bookie, why);
}

// RACKS

// Returns the entry of the bookie in any group of the record.
static json_t *rack_find(json_t *record, const char *bookie) {
    const char *name;
    json_t *bookies;
    json_object_foreach(record, name, bookies) {
        json_t *found = json_object_get(bookies, bookie);
        if (found) return found;
    }
    return NULL;
}

// Returns whether the record has changed.
static bool rack_put(json_t *record, const char *bookie, const char *rack) {
    json_t *entry = rack_find(record, bookie);
    const char *now = json_string_value(json_object_get(entry, "rack"));
    if (now && strcmp(now, rack) == 0) return false;
    if (!entry) {
        json_t *group = json_object_get(record, "default");
        if (!group) json_object_set_new(record, "default", group = json_object());
        json_object_set_new(group, bookie, entry = json_object());
        struct rt_bytes host = rt_host_of_id(rt_bytes_of(bookie));
        json_object_set_new(entry, "hostname", json_stringn((const char *)host.data, host.size));
    }
    json_object_set_new(entry, "rack", json_string(rack));
    return true;
}

static rt_err rack_write(struct keeper_ledgers *ledgers, const struct record_call *old,
                         const json_t *record, struct rt_why *why) {
    struct rt_buf text = {0};
    rt_json_print(record, &text);
    struct record_call next = {.kind = old->call.err ? RECORD_CREATE : RECORD_WRITE,
                               .path = old->path,
                               .data = rt_buf_bytes(&text),
                               .version = old->op.version};
    rt_err err = record_op_now(ledgers, &next, why);
    rt_buf_fini(&text);
    return err;
}

rt_err keeper_rack_set(struct keeper_ledgers *ledgers, const char *bookie, const char *rack,
                       struct rt_why *why) {
    struct rt_arena arena = {0};
    json_t *record = NULL;
    struct record_call old = {.path = ledgers->access.racks.path, .arena = &arena};
    rt_err err = record_op_now(ledgers, &old, why);
    if (!err) err = rt_json_parse(old.op.data, &record, why);
    if (err == RT_ENOTFOUND) err = RT_OK;
    if (!err && !record) record = json_object();
    if (!err && !json_is_object(record))
        err = rt_why_set(why, RT_ECORRUPT, "%s is no object", old.path);
    if (!err && rack_put(record, bookie, rack)) err = rack_write(ledgers, &old, record, why);
    json_decref(record);
    rt_arena_fini(&arena);
    return err;
}
