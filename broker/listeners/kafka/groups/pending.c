#include "broker/listeners/kafka/groups/pending.h"

#include <assert.h>

#include "broker/listeners/kafka/core/txn_check.h"
#include "broker/listeners/kafka/groups/txn_end.h"
#include "broker/service/groups/changes.h"

#define END_HANDLER "kafka.offsets"

enum {
    END_BYTES = 17,  // of a report: two be64 of the transaction, and 1 for a commit or 0
    CHECKS_MAX = 1000
};

static bool txns_equal(struct broker_txn_id a, struct broker_txn_id b) {
    return a.most == b.most && a.least == b.least;
}

// As in Kafka, an offset that was sent later wins, whichever transaction ends first.
static rt_err pending_offsets_end(struct coord_group *group, struct broker_txn_id txn, bool commits,
                                  struct broker_machine_write *write) {
    struct coord_changes *changes = coord_changes_begin(group, COORD_CHANGES_EXCLUSIVE);
    for (struct coord_stored *each = group->records[COORD_SECTION_PENDING]; each;
         each = each->hh.next) {
        struct coord_offset pending = coord_stored_offset(each, COORD_SECTION_PENDING), current;
        if (!txns_equal(pending.txn, txn)) continue;
        if (commits &&
            (!coord_group_offset(group, &pending, &current) || current.order < pending.order))
            coord_changes_put_offset(changes, COORD_SECTION_OFFSETS, &pending);
        coord_changes_remove(changes, COORD_SECTION_PENDING, each->name);
        coord_changes_flush_if_large(changes);
    }
    return coord_changes_store(changes, write);
}

// REPORTS OF THE TRANSACTION'S COORDINATOR

struct report {
    struct broker_machine_write write;
    struct broker_remote_request *request;
};

void kafka_group_txn_end_start(struct kafka_server *server, const char *space,
                               struct rt_bytes group, struct broker_txn_id txn, bool commits,
                               struct broker_remote_call *call) {
    uint8_t bytes[END_BYTES];
    struct rt_writer writer = rt_writer_over(bytes, sizeof(bytes));
    struct rt_arena arena = {0};
    rt_write_be64(&writer, txn.most);
    rt_write_be64(&writer, txn.least);
    rt_write_u8(&writer, commits);
    *call = (struct broker_remote_call){.handler = END_HANDLER,
                                        .key = coord_group_key(space, group, &arena),
                                        .bytes = RT_BYTES(bytes, sizeof(bytes)),
                                        .done = call->done};
    broker_remote_call_start(server->service, call);
    call->key = call->bytes = RT_BYTES(NULL, 0);
    rt_arena_fini(&arena);
}

static void txn_end_answer(struct broker_machine_write *write,
                           const struct broker_refusal *refusal) {
    struct report *report = rt_container_of(write, struct report, write);
    broker_remote_answer(report->request, refusal, RT_BYTES_LITERAL(""));
    rt_free(report);
}

static void txn_end_serve(struct broker_remote_request *request) {
    static const struct broker_refusal malformed = {BROKER_REASON_NOT_ALLOWED,
                                                    "The end of the transaction is malformed"};
    static const struct broker_refusal busy = {BROKER_REASON_NOT_READY,
                                               "The coordinator cannot store now"};
    struct rt_reader reader = rt_reader_over(request->bytes);
    struct report *report = RT_NEW(struct report);
    struct broker_txn_id txn;
    *report = (struct report){.write.done = txn_end_answer, .request = request};
    txn.most = rt_read_be64(&reader);
    txn.least = rt_read_be64(&reader);
    bool commits = rt_read_u8(&reader);
    if (!rt_reader_done(&reader)) return txn_end_answer(&report->write, &malformed);
    struct coord_group *group = coord_group_open(request->state, request->key);
    if (!group) return txn_end_answer(&report->write, NULL);  // no offset was taken for such a name
    if (pending_offsets_end(group, txn, commits, &report->write))
        txn_end_answer(&report->write, &busy);
}

void kafka_pending_handler_add(struct kafka_server *server) {
    const struct broker_remote_handler handler = {
        .name = END_HANDLER, .machines = kafka_group_machines(server), .run = txn_end_serve};
    broker_remote_handler_add(server->service, &handler);
}

// TRANSACTIONS THAT STAY

struct kafka_pending_check {
    struct kafka_txn_check check;
    struct coord_machine *coordinator;
    struct broker_txn_id txn;
    struct rt_buf key;  // `txn`, then the group's key
    UT_hash_handle hh;
};

static void txn_check_free(struct kafka_coordinator *own, struct kafka_pending_check *self) {
    assert(own->pending_checks);
    HASH_DEL(own->pending_checks, self);
    rt_buf_fini(&self->key);
    rt_free(self);
}

static void on_txn_checked(struct kafka_txn_check *check, enum kafka_txn_verdict verdict) {
    struct kafka_pending_check *self = rt_container_of(check, struct kafka_pending_check, check);
    struct coord_group *group = coord_group_open(
        self->coordinator, rt_bytes_skip(rt_buf_bytes(&self->key), sizeof(self->txn)));
    bool may_commit = verdict == KAFKA_TXN_UNDECIDED ||
                      (verdict == KAFKA_TXN_OPEN && txns_equal(check->txn, self->txn));
    if (!may_commit)
        RT_IGNORE(
            pending_offsets_end(group, self->txn, false, NULL));  // the next review repeats it
    txn_check_free(self->coordinator->own, self);
}

static void txn_check_start(struct coord_group *group, const struct coord_offset *offset) {
    struct coord_machine *coordinator = group->coordinator;
    struct kafka_coordinator *own = coordinator->own;
    struct kafka_pending_check *self = NULL;
    struct rt_buf key = {0};
    rt_buf_append(&key, RT_BYTES(&offset->txn, sizeof(offset->txn)));
    rt_buf_append(&key, group->key);
    HASH_FIND(hh, own->pending_checks, key.data, key.size, self);
    if (self || HASH_COUNT(own->pending_checks) >= CHECKS_MAX) return rt_buf_fini(&key);
    self = RT_NEW(struct kafka_pending_check);
    *self = (struct kafka_pending_check){.check = {.space = group->space,
                                                   .transactional_id = offset->transactional_id,
                                                   .producer_id = offset->producer_id,
                                                   .epoch = offset->producer_epoch,
                                                   .group = group->name,
                                                   .done = on_txn_checked},
                                         .coordinator = coordinator,
                                         .txn = offset->txn,
                                         .key = key};
    HASH_ADD_KEYPTR(hh, own->pending_checks, key.data, key.size, self);
    kafka_txn_check_start(group->groups->service, &self->check);
}

void kafka_pending_check_old_txns(struct coord_group *group) {
    uint64_t now_ms = coord_wall_ms(group->groups);
    if (kafka_server_of(group)->is_stopping) return;
    for (struct coord_stored *each = group->records[COORD_SECTION_PENDING]; each;
         each = each->hh.next) {
        const struct coord_offset offset = coord_stored_offset(each, COORD_SECTION_PENDING);
        bool is_recent =
            offset.committed_ms <= now_ms && now_ms - offset.committed_ms < COORD_REVIEW_MS;
        if (!is_recent) txn_check_start(group, &offset);
    }
}

void kafka_pending_checks_abandon(struct coord_machine *coordinator) {
    struct kafka_coordinator *own = coordinator->own;
    struct kafka_pending_check *self, *next;
    HASH_ITER (hh, own->pending_checks, self, next) {
        kafka_txn_check_abandon(&self->check);
        txn_check_free(own, self);
    }
}
