#include "broker/features/transactions/ends.h"

static void end_request_complete(struct rt_task *task) {
    struct broker_txn_end *end = rt_container_of(task, struct broker_txn_end, task);
    end->done(end, end->err);
}

void broker_txn_end_answer(struct broker_topic *topic, struct broker_txn_end *end, rt_err err) {
    end->err = err;
    rt_task_init(&end->task, end_request_complete, "broker.transaction_end");
    rt_defer(topic->loop, &end->task);
}

void broker_txn_ends_answer(struct broker_topic *topic, struct rt_list *ends, rt_err err) {
    while (!rt_list_is_empty(ends))
        broker_txn_end_answer(
            topic, rt_container_of(rt_list_pop_front(ends), struct broker_txn_end, link), err);
}
