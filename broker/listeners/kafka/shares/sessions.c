#include "broker/listeners/kafka/shares/sessions.h"

#include <assert.h>

#include "broker/service/leases/leases.h"
#include "runtime/hash.h"

enum { SESSIONS_PER_CONN_MAX = 64 };

struct session {
    UT_hash_handle hh;
    struct rt_buf key, partitions;
    struct rt_charge charge;
    uint64_t conn_number, holder;
    int32_t epoch;  // of the next request
};

struct sessions {
    struct session *items;
    uint64_t numbers;
};

// A connection's claim on a session. When the connection has closed, the claim is posted to the
// session's loop and ends the session.
struct claim {
    struct rt_list link;
    struct rt_task travel;
    struct kafka_server *server;
    struct rt_buf key, subscription;
    uint64_t conn_number, holder;
};

// Returns a number that is unique within the broker, and not 0.
static uint64_t unique_number_next(const struct kafka_server *server) {
    struct sessions *sessions = server->states[KAFKA_SHARES];
    return ++sessions->numbers * server->service->count + server->service->index;
}

static struct kafka_server *session_home_server_of(const struct kafka_server *server,
                                                   struct rt_bytes key) {
    return &server->all[rt_hash(key.data, key.size) % server->service->count];
}

// ON THE SESSION'S LOOP

static struct session *session_find(const struct sessions *sessions, struct rt_bytes key) {
    struct session *session = NULL;
    HASH_FIND(hh, sessions->items, key.data, key.size, session);
    return session;
}

static void session_free(struct sessions *sessions, struct session *session) {
    HASH_DEL(sessions->items, session);
    rt_buf_fini(&session->key);
    rt_buf_fini(&session->partitions);
    rt_charge_end(&session->charge);
    rt_free(session);
}

// A member that starts its session anew keeps its leases.
static struct session *session_open(struct kafka_server *home,
                                    const struct kafka_share_step *step) {
    struct sessions *sessions = home->states[KAFKA_SHARES];
    struct session *session = session_find(sessions, step->key);
    if (!session) {
        session = RT_NEW(struct session);
        session->holder = unique_number_next(home);
        rt_buf_append(&session->key, step->key);
        HASH_ADD_KEYPTR(hh, sessions->items, session->key.data, session->key.size, session);
    }
    session->conn_number = step->conn_number;
    session->epoch = KAFKA_SHARE_EPOCH_OPENS;
    rt_buf_clear(&session->partitions);
    return session;
}

static int16_t session_update(struct session *session, struct kafka_share_step *step) {
    struct rt_arena *arena = &step->request->arena;
    size_t size = sizeof(struct kafka_partition_id);
    const struct kafka_partition_set former = {(void *)session->partitions.data,
                                               session->partitions.size / size};
    struct kafka_partition_set all = kafka_partition_set_union(former, step->added, arena);
    step->partitions = kafka_partition_set_without(all, step->forgotten, arena);
    if (step->partitions.items_count > KAFKA_SHARE_PARTITIONS_MAX)
        return PROTO_KAFKA_INVALID_REQUEST;
    // Estimates the session's memory. The claim has a second copy of the key, and buffers grow by
    // doubling.
    size_t bytes =
        2 * (sizeof(*session) + 2 * step->key.size + step->partitions.items_count * size);
    if (bytes > session->charge.bytes &&
        !rt_charge_try_set(&session->charge,
                           rt_state_budget(step->request->server->loop, step->account), bytes))
        return PROTO_KAFKA_SHARE_SESSION_LIMIT_REACHED;
    rt_buf_clear(&session->partitions);
    rt_buf_append(&session->partitions,
                  RT_BYTES(step->partitions.items, step->partitions.items_count * size));
    session->epoch = session->epoch % INT32_MAX + 1;
    return 0;
}

static int16_t request_apply(struct kafka_server *home, struct kafka_share_step *step) {
    struct sessions *sessions = home->states[KAFKA_SHARES];
    struct session *session = step->epoch == KAFKA_SHARE_EPOCH_OPENS
                                  ? session_open(home, step)
                                  : session_find(sessions, step->key);
    if (!session) return PROTO_KAFKA_SHARE_SESSION_NOT_FOUND;
    step->holder = session->holder;
    if (step->epoch == session->epoch) return session_update(session, step);
    if (step->epoch != KAFKA_SHARE_EPOCH_CLOSES) return PROTO_KAFKA_INVALID_SHARE_SESSION_EPOCH;
    session_free(sessions, session);
    return 0;
}

// CLAIMS

static void session_claim_free(struct claim *claim) {
    rt_list_remove(&claim->link);
    rt_buf_fini(&claim->key);
    rt_buf_fini(&claim->subscription);
    rt_free(claim);
}

// Releases the consumer's leases, unless the broker is stopping: that is no failure of the
// consumer, and must not count as a delivery.
static void on_session_close_returned(struct rt_task *task) {
    struct claim *claim = rt_container_of(task, struct claim, travel);
    struct broker_service *service = claim->server->service;
    if (claim->holder && !claim->server->is_stopping)
        broker_leases_release(service, rt_buf_bytes(&claim->subscription), claim->holder);
    session_claim_free(claim);
    broker_service_unref(service);
}

static void on_session_close_arrived(struct rt_task *task) {
    struct claim *claim = rt_container_of(task, struct claim, travel);
    struct rt_bytes key = rt_buf_bytes(&claim->key);
    struct sessions *sessions = session_home_server_of(claim->server, key)->states[KAFKA_SHARES];
    struct session *session = session_find(sessions, key);
    if (session && session->conn_number == claim->conn_number) {
        claim->holder = session->holder;
        session_free(sessions, session);
    }
    rt_task_init(task, on_session_close_returned, "kafka.share_session_ended");
    rt_post(claim->server->loop, task);
}

// Called for a step that opens or closes a session. Returns false if the connection has too many
// sessions.
static bool conn_session_claims_update(struct kafka_share_conn *conn,
                                       const struct kafka_share_step *step) {
    size_t others = 0;
    rt_list_each_safe (node, &conn->claims) {
        struct claim *claim = rt_container_of(node, struct claim, link);
        if (rt_bytes_equal(rt_buf_bytes(&claim->key), step->key))
            session_claim_free(claim);
        else
            others++;
    }
    if (step->epoch == KAFKA_SHARE_EPOCH_CLOSES) return true;
    if (others >= SESSIONS_PER_CONN_MAX) return false;
    struct claim *claim = RT_NEW(struct claim);
    claim->server = step->request->server;
    claim->conn_number = conn->number;
    rt_buf_append(&claim->key, step->key);
    rt_buf_append(&claim->subscription, step->subscription);
    rt_list_push_back(&conn->claims, &claim->link);
    return true;
}

// STEPS

static void on_session_update_returned(struct rt_task *task) {
    struct kafka_share_step *step = rt_container_of(task, struct kafka_share_step, travel);
    rt_account_drop(step->account);
    step->done(step->request);
}

static void on_session_update_arrived(struct rt_task *task) {
    struct kafka_share_step *step = rt_container_of(task, struct kafka_share_step, travel);
    step->error = request_apply(session_home_server_of(step->request->server, step->key), step);
    rt_task_init(task, on_session_update_returned, "kafka.share_stepped");
    rt_post(step->request->server->loop, task);
}

void kafka_share_session_update(struct kafka_share_step *step) {
    struct kafka_request *request = step->request;
    struct kafka_share_conn *conn = kafka_share_conn_of(request->conn);
    struct rt_buf key = {0};
    rt_buf_print(&key, "%s %zu ", request->conn->space, step->member.size);
    rt_buf_append(&key, step->member);
    rt_buf_append(&key, step->subscription);
    step->key = rt_arena_copy(&request->arena, rt_buf_bytes(&key));
    rt_buf_fini(&key);
    step->conn_number = conn->number;
    bool is_end = step->epoch == KAFKA_SHARE_EPOCH_OPENS || step->epoch == KAFKA_SHARE_EPOCH_CLOSES;
    if (is_end && !conn_session_claims_update(conn, step)) {
        step->error = PROTO_KAFKA_SHARE_SESSION_LIMIT_REACHED;
        return step->done(request);
    }
    step->account = rt_account_hold(broker_principal_account(&request->conn->principal));
    rt_task_init(&step->travel, on_session_update_arrived, "kafka.share_step");
    rt_post(session_home_server_of(request->server, step->key)->loop, &step->travel);
}

// THE MODULE

struct kafka_share_conn *kafka_share_conn_of(struct kafka_conn *conn) {
    struct kafka_share_conn *self = conn->states[KAFKA_SHARES];
    if (self) return self;
    self = conn->states[KAFKA_SHARES] = RT_NEW(struct kafka_share_conn);
    self->number = unique_number_next(conn->server);
    rt_list_init(&self->claims);
    return self;
}

void kafka_share_sessions_open(struct kafka_server *server) {
    server->states[KAFKA_SHARES] = RT_NEW(struct sessions);
}

void kafka_share_sessions_forget_conn(struct kafka_conn *conn) {
    struct kafka_share_conn *self = conn->states[KAFKA_SHARES];
    if (!self) return;
    for (struct rt_list *node; (node = rt_list_pop_front(&self->claims));) {
        struct claim *claim = rt_container_of(node, struct claim, link);
        broker_service_ref(conn->server->service);
        rt_task_init(&claim->travel, on_session_close_arrived, "kafka.share_session_end");
        rt_post(session_home_server_of(conn->server, rt_buf_bytes(&claim->key))->loop,
                &claim->travel);
    }
    rt_arena_fini(&self->terms_arena);
    rt_charge_end(&self->terms_charge);
    rt_free(self);
}

void kafka_share_sessions_destroy(struct kafka_server *server) {
    struct sessions *sessions = server->states[KAFKA_SHARES];
    assert(!sessions->items);
    rt_free(sessions);
}
