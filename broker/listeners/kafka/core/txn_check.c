// CHECK   int64 producer id, int16 epoch, sized topic, sized group
// ADD     the same, then sized role, uint8 whether the role is limited
// ANSWER  uint8 verdict, uint64 coordinator, uint64 number of the transaction
#include "broker/listeners/kafka/core/txn_check.h"

#include "broker/service/rpc/remote_wire.h"

enum { ANSWER_SIZE = 17 };

struct rt_bytes kafka_txn_key(const char *space, struct rt_bytes transactional_id,
                              struct rt_arena *arena) {
    size_t size = strlen(space) + transactional_id.size + 2;
    void *key = rt_arena_alloc(arena, size);
    struct rt_writer w = rt_writer_over(key, size);
    rt_write_u8(&w, '/');  // a tenant's name may begin like the reserved keys of machines
    rt_write_bytes(&w, rt_bytes_of(space));
    rt_write_u8(&w, '/');
    rt_write_bytes(&w, transactional_id);
    return RT_BYTES(key, size);
}

static void on_txn_check_answered(struct broker_remote_call *call,
                                  const struct broker_refusal *refusal, struct rt_bytes answer) {
    struct kafka_txn_check *check = rt_container_of(call, struct kafka_txn_check, call);
    struct rt_reader r = rt_reader_over(answer);
    uint8_t verdict = rt_read_u8(&r);
    check->txn.most = rt_read_be64(&r);
    check->txn.least = rt_read_be64(&r);
    bool is_valid = !refusal && rt_reader_done(&r) && verdict <= KAFKA_TXN_OVER_LIMIT &&
                    !(check->adds && verdict == KAFKA_TXN_NOT_ADDED);
    check->done(check, is_valid ? (enum kafka_txn_verdict)verdict : KAFKA_TXN_UNDECIDED);
}

void kafka_txn_check_start(struct broker_service *service, struct kafka_txn_check *check) {
    struct rt_arena arena = {0};
    struct rt_buf bytes = {0};
    struct rt_writer w = rt_writer_into(&bytes);
    rt_write_be64(&w, (uint64_t)check->producer_id);
    rt_write_be16(&w, (uint16_t)check->epoch);
    broker_sized_write(&w, check->topic);
    broker_sized_write(&w, check->group);
    if (check->adds) {
        broker_sized_write(&w, check->role);
        rt_write_u8(&w, check->is_limited);
    }
    check->call = (struct broker_remote_call){
        .handler = check->adds ? KAFKA_TXN_ADD_HANDLER : KAFKA_TXN_CHECK_HANDLER,
        .key = kafka_txn_key(check->space, check->transactional_id, &arena),
        .bytes = rt_buf_bytes(&bytes),
        .done = on_txn_check_answered};
    broker_remote_call_start(service, &check->call);
    rt_buf_fini(&bytes);
    rt_arena_fini(&arena);
}

void kafka_txn_check_abandon(struct kafka_txn_check *check) {
    broker_remote_call_abandon(&check->call);
}

bool kafka_txn_check_decode(struct rt_bytes bytes, struct kafka_txn_check *check) {
    struct rt_reader r = rt_reader_over(bytes);
    check->producer_id = (int64_t)rt_read_be64(&r);
    check->epoch = (int16_t)rt_read_be16(&r);
    check->topic = broker_sized_read(&r);
    check->group = broker_sized_read(&r);
    if (check->adds) {
        check->role = broker_sized_read(&r);
        check->is_limited = rt_read_u8(&r);
    }
    return rt_reader_done(&r);
}

void kafka_txn_check_answer(struct broker_remote_request *request, enum kafka_txn_verdict verdict,
                            struct broker_txn_id txn) {
    uint8_t answer[ANSWER_SIZE];
    struct rt_writer w = rt_writer_over(answer, sizeof(answer));
    rt_write_u8(&w, (uint8_t)verdict);
    rt_write_be64(&w, txn.most);
    rt_write_be64(&w, txn.least);
    broker_remote_answer(request, NULL, RT_BYTES(answer, sizeof(answer)));
}
