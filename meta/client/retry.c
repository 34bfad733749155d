#include "meta/client/retry.h"

#include "runtime/log.h"

void meta_retry_queue_init(struct meta_retry_queue *retries, struct meta_client *client) {
    retries->client = client;
    rt_list_init(&retries->parked);
    rt_list_init(&retries->running);
}

void meta_retry_queue_set_client(struct meta_retry_queue *retries, struct meta_client *client) {
    struct rt_list batch, *node;
    retries->client = client;
    if (!client) return;
    rt_list_init(&batch);
    rt_list_splice(&batch, &retries->parked);
    while ((node = rt_list_pop_front(&batch)) != NULL) {
        struct meta_retry_op *retry = rt_container_of(node, struct meta_retry_op, link);
        rt_list_push_back(&retries->running, node);
        retry->is_parked = false;
        retry->kind->step(retry);
    }
}

void meta_retry_op_init(struct meta_retry_op *retry, struct meta_retry_queue *retries,
                        const struct meta_retry_kind *kind) {
    retry->retries = retries;
    retry->kind = kind;
    rt_list_push_back(&retries->running, &retry->link);
}

void meta_retry_op_fini(struct meta_retry_op *retry) {
    rt_list_remove(&retry->link);
}

static void retry_op_park(struct meta_retry_op *retry) {
    retry->is_parked = true;
    rt_list_remove(&retry->link);
    rt_list_push_back(&retry->retries->parked, &retry->link);
}

bool meta_retry_op_has_client(struct meta_retry_op *retry) {
    retry->client = retry->retries->client;
    if (!retry->client) retry_op_park(retry);
    return retry->client != NULL;
}

static bool is_session_over(rt_err err) {
    return err == RT_EACCESS || err == RT_ECLOSED;
}

// Requests of an expired session are sent again in the next session.
void meta_retry_op_replied(struct meta_client_op *op, rt_err err,
                           const struct proto_zk_reply *reply) {
    struct meta_retry_op *retry = rt_container_of(op, struct meta_retry_op, op);
    if (retry->is_abandoned) {
        retry->kind->ended(retry, RT_ECANCELED);
    } else if (!err || err == RT_EREFUSED) {
        retry->kind->answered(retry, err ? op->zk_err : PROTO_ZK_ERR_OK, reply);
    } else if (err != RT_ERESET && !is_session_over(err)) {
        retry->kind->ended(retry, err);
    } else {
        retry->is_uncertain = true;
        if (is_session_over(err) && retry->retries->client == retry->client)
            retry_op_park(retry);
        else
            retry->kind->step(retry);
    }
}

rt_err meta_err_from_zk(int32_t zk_err) {
    switch (zk_err) {
    case PROTO_ZK_ERR_NONODE: return RT_ENOTFOUND;
    case PROTO_ZK_ERR_NODEEXISTS: return RT_EEXIST;
    case PROTO_ZK_ERR_BADVERSION: return RT_EAGAIN;
    case PROTO_ZK_ERR_NOTEMPTY: return RT_EBUSY;
    case PROTO_ZK_ERR_NOAUTH: return RT_EACCESS;
    default: break;
    }
    rt_log_warn("metadata", "refused by the metadata service err=%s", proto_zk_err_name(zk_err));
    return RT_EIO;
}
