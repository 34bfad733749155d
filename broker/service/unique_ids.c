// The record is the text "NEXT WORD JUMP". NEXT is the first unreserved number. After a lost reply,
// the random WORD tells a loop whether it or another loop has reserved the block. JUMP is how far
// recoveries have advanced NEXT; if it is missing, as in 0.4, it counts as 0.
//
// A restore or promotion rolls the record back while clients keep their numbers. The lost cluster
// has counted on from the record or from its clock, and either may be ahead of this broker's clock.
// So both are advanced by as much as the transaction ids (broker/storage/backup/jump.h).
#include "broker/service/unique_ids.h"

#include <inttypes.h>
#include <stdlib.h>
#include <string.h>

#include "broker/features/recovery/recovery.h"
#include "meta/client/records.h"
#include "runtime/machine.h"

enum { BLOCK_SIZE = 10000 };

struct broker_unique_ids {
    struct broker_service *service;
    struct broker_service_hook hook;
    const char *path;
    int64_t next, end;
    int64_t jump;            // of all recoveries so far
    int64_t wanted;          // the start of the block that is being reserved
    struct rt_list waiting;  // struct broker_unique_id
    struct meta_record_op op;
    struct rt_arena arena;
    struct broker_deadline deadline;
    bool is_reserving, is_closed;
};

static void record_read(struct broker_unique_ids *self);

static void waiters_reply(struct broker_unique_ids *self) {
    for (struct rt_list *node; (node = rt_list_pop_front(&self->waiting));) {
        struct broker_unique_id *request = rt_container_of(node, struct broker_unique_id, link);
        request->done(request, self->next < self->end ? self->next++ : -1);
    }
    broker_deadline_stop(&self->deadline);
}

static void reservation_end(struct broker_unique_ids *self) {
    struct broker_service *service = self->service;
    waiters_reply(self);
    self->is_reserving = false;
    rt_arena_fini(&self->arena);
    if (self->is_closed) rt_free(self);
    broker_service_unref(service);
}

static void on_reservation_written(struct meta_record_op *op, rt_err err) {
    struct broker_unique_ids *self = rt_container_of(op, struct broker_unique_ids, op);
    if ((err == RT_EAGAIN || err == RT_EEXIST) && !self->is_closed) return record_read(self);
    if (!err) {
        self->next = self->wanted;
        self->end = self->wanted + BLOCK_SIZE;
    }
    reservation_end(self);
}

// Sets `wanted` to the record's next number, plus the part of `jump` that it does not include yet.
static bool record_parse(struct broker_unique_ids *self, struct rt_bytes record) {
    char *end;
    const int64_t next = strtoll(rt_arena_text(&self->arena, record), &end, 10);
    const char *field = *end == ' ' ? strchr(end + 1, ' ') : NULL;
    const int64_t included = field ? strtoll(field, NULL, 10) : 0;
    const int64_t missing = included >= 0 && included < self->jump ? self->jump - included : 0;
    if (*end == ' ' && included >= 0 && next > 0 && next < INT64_MAX / 2 - missing) {
        self->wanted = next + missing;
        return true;
    }
    if (rt_log_allows(&self->service->log_limit, "broker"))
        rt_log_error("broker", "a counter in the metadata is invalid path=%s", self->path);
    return false;
}

static void on_reservation_record_read(struct meta_record_op *op, rt_err err) {
    struct broker_unique_ids *self = rt_container_of(op, struct broker_unique_ids, op);
    bool is_new = err == RT_ENOTFOUND;
    uint64_t word;
    self->wanted = self->end;
    if (self->is_closed || (!is_new && (err || !record_parse(self, op->data))))
        return reservation_end(self);
    struct rt_machine *machine = rt_loop_machine(self->service->loop);
    int64_t now_us = (int64_t)(rt_machine_wall_ns(machine) / RT_NS_PER_US);
    if (self->wanted < now_us + self->jump) self->wanted = now_us + self->jump;
    rt_machine_entropy(machine, &word, sizeof(word));
    struct meta_records *records = broker_service_records(self->service);
    struct rt_bytes record =
        rt_bytes_of(rt_arena_print(&self->arena, "%" PRId64 " %" PRIx64 " %" PRId64,
                                   self->wanted + BLOCK_SIZE, word, self->jump));
    if (is_new)
        meta_record_create(records, op, rt_bytes_of(self->path), record, on_reservation_written);
    else
        meta_record_write(records, op, rt_bytes_of(self->path), record, op->version,
                          on_reservation_written);
}

static void record_read(struct broker_unique_ids *self) {
    rt_arena_clear(&self->arena);
    meta_record_read(broker_service_records(self->service), &self->op, rt_bytes_of(self->path),
                     &self->arena, NULL, on_reservation_record_read);
}

static void on_deadline(struct broker_deadline *deadline, rt_err err) {
    (void)err;  // it has no limit of time
    waiters_reply(rt_container_of(deadline, struct broker_unique_ids, deadline));
}

void broker_unique_id_allocate(struct broker_unique_ids *self, struct broker_unique_id *request) {
    if (self->next < self->end) return request->done(request, self->next++);
    if (broker_service_is_stopping(self->service)) return request->done(request, -1);
    if (rt_list_is_empty(&self->waiting))
        broker_deadline_start(&self->deadline, self->service, 0, on_deadline);
    rt_list_push_back(&self->waiting, &request->link);
    if (self->is_reserving) return;
    self->is_reserving = true;
    broker_service_ref(self->service);
    record_read(self);
}

static void ids_close(struct broker_service_hook *hook) {
    struct broker_unique_ids *self = rt_container_of(hook, struct broker_unique_ids, hook);
    if (!self->is_reserving) return rt_free(self);
    self->is_closed = true;
    meta_record_cancel(&self->op);
}

struct broker_unique_ids *broker_unique_ids_open(struct broker_service *service, const char *path) {
    struct broker_unique_ids *self = RT_NEW(struct broker_unique_ids);
    self->service = service;
    self->path = path;
    self->jump = broker_recovery_of(service->topics).first_txn;
    self->hook.close = ids_close;
    rt_list_init(&self->waiting);
    broker_service_hook_add(service, &self->hook);
    return self;
}
