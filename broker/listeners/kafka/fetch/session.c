#include "broker/listeners/kafka/fetch/session.h"

#include <assert.h>

#include "broker/listeners/kafka/fetch/targets.h"
#include "proto/kafka/errors.h"

enum {
    EPOCH_FIRST = 0,
    EPOCH_FINAL = -1,
    RESTING_MAX_S = 60,
    NAME_SIZE_MAX = 1024,
    PARTITIONS_MAX = 100000,
    NAME_COPIES = 3,        // here, in the watch of the grant, and on the topic's loop
    PARTITION_BYTES = 1024  // about what one takes here and on its topic's loop
};

static struct kafka_session_partition *partition_of(struct rt_list *node) {
    return rt_container_of(node, struct kafka_session_partition, link);
}

// TOPICS

static struct kafka_session_topic *topic_find(const struct kafka_session *session,
                                              struct rt_bytes name) {
    struct kafka_session_topic *topic = NULL;
    HASH_FIND(hh, session->topics, name.data, name.size, topic);
    return topic;
}

static struct kafka_session_topic *topic_add(struct kafka_session *session, struct rt_bytes name) {
    struct kafka_session_topic *topic = rt_alloc_zero(1, sizeof(*topic) + name.size);
    topic->session = session;
    topic->serial = session->serials++;
    memcpy(topic->text, name.data, name.size);
    topic->name = RT_BYTES(topic->text, name.size);
    HASH_ADD_KEYPTR(hh, session->topics, topic->text, name.size, topic);
    return topic;
}

static void on_read_grant_revoked(struct broker_grant *grant) {
    struct kafka_session_topic *topic = rt_container_of(grant, struct kafka_session_topic, grant);
    topic->is_revoked = topic->session->has_revoked = true;
    broker_poll_hurry(topic->session->poll);
}

void kafka_session_topic_watch_grant(struct kafka_session_topic *topic,
                                     const struct broker_name *name) {
    const struct broker_access access = broker_topic_access(name, BROKER_OP_READ);
    topic->is_revoked = false;
    topic->grant.revoked = on_read_grant_revoked;
    broker_grant_watch(&topic->grant, &topic->session->conn->principal, &access);
}

// PARTITIONS

void kafka_session_partition_bind(struct kafka_session_partition *partition,
                                  const struct broker_name *name) {
    rt_list_remove(&partition->unbound_link);
    partition->topic->session->has_internal |= partition->is_internal;
    if (partition->is_internal) return;
    partition->item = broker_poll_item_add(partition->topic->session->poll, name, partition);
    broker_poll_item_seek(partition->item, partition->offset, partition->bytes_max);
}

void kafka_session_partition_unbind(struct kafka_session_partition *partition, int16_t error) {
    if (partition->item) broker_poll_item_remove(partition->item);
    partition->item = NULL;
    partition->is_internal = false;
    partition->error = error;
    partition->told.end = -1;
    if (partition->is_fetched && !rt_list_is_linked(&partition->unbound_link))
        rt_list_push_back(&partition->topic->session->unbound, &partition->unbound_link);
}

void kafka_session_drop_revoked(struct kafka_session *session) {
    struct kafka_session_partition *partition = session->has_revoked ? session->partitions : NULL;
    for (; partition; partition = partition->hh.next) {
        if (partition->topic->is_revoked && (partition->item || partition->is_internal))
            kafka_session_partition_unbind(partition, PROTO_KAFKA_TOPIC_AUTHORIZATION_FAILED);
    }
    session->has_revoked = false;
}

static struct kafka_session_partition *partition_find(const struct kafka_session_topic *topic,
                                                      int32_t index) {
    struct kafka_session_partition *partition = NULL;
    if (!topic) return NULL;
    const struct kafka_partition_key key = {topic->serial, index};
    HASH_FIND(hh, topic->session->partitions, &key, sizeof(key), partition);
    return partition;
}

static size_t partition_bytes(const struct kafka_session *session, struct rt_bytes topic) {
    return PARTITION_BYTES + NAME_COPIES * (strlen(session->conn->space) + topic.size);
}

static struct kafka_session_partition *partition_add(struct kafka_session_topic *topic,
                                                     int32_t index) {
    struct kafka_session *session = topic->session;
    struct kafka_session_partition *partition = RT_NEW(struct kafka_session_partition);
    partition->key = (struct kafka_partition_key){topic->serial, index};
    partition->topic = topic;
    rt_list_init(&partition->link);
    rt_list_init(&partition->unbound_link);
    HASH_ADD(hh, session->partitions, key, sizeof(partition->key), partition);
    topic->partition_count++;
    broker_principal_charge(&session->conn->principal, partition_bytes(session, topic->name));
    return partition;
}

static void partition_free(struct kafka_session *session,
                           struct kafka_session_partition *partition) {
    struct kafka_session_topic *topic = partition->topic;
    if (partition->item) broker_poll_item_remove(partition->item);
    rt_list_remove(&partition->link);
    rt_list_remove(&partition->unbound_link);
    assert(session->partitions && session->topics);
    HASH_DEL(session->partitions, partition);
    rt_free(partition);
    broker_principal_release(&session->conn->principal, partition_bytes(session, topic->name));
    if (--topic->partition_count) return;
    broker_grant_end(&topic->grant);
    HASH_DEL(session->topics, topic);
    rt_free(topic);
}

static void partition_pause(struct kafka_session *session,
                            struct kafka_session_partition *partition) {
    if (partition->item) broker_poll_item_pause(partition->item);
    partition->is_fetched = false;
    partition->resting_since_ns = rt_loop_now(session->conn->server->loop);
    rt_list_remove(&partition->unbound_link);
    rt_list_remove(&partition->link);
    rt_list_push_back(&session->resting, &partition->link);
}

static void partition_apply_fetch_request(struct kafka_session_partition *partition,
                                          const struct proto_kafka_fetch_request_partition *asked,
                                          bool is_full) {
    struct kafka_session *session = partition->topic->session;
    if (is_full || !partition->is_fetched) {
        partition->is_fetched = true;
        partition->turn = session->serials++;
        partition->told.end = -1;
        rt_list_remove(&partition->link);
        rt_list_push_back(&session->fetched, &partition->link);
    }
    partition->offset = asked->fetch_offset;
    partition->bytes_max = asked->partition_max_bytes > 0 ? (size_t)asked->partition_max_bytes : 0;
    bool has_new_epoch =
        asked->current_leader_epoch >= 0 && asked->current_leader_epoch != partition->leader_epoch;
    partition->leader_epoch = asked->current_leader_epoch;
    if (partition->item && !has_new_epoch)
        broker_poll_item_seek(partition->item, partition->offset, partition->bytes_max);
    else if (!partition->is_internal)
        kafka_session_partition_unbind(partition, PROTO_KAFKA_NONE);
}

static bool has_capacity(const struct kafka_session *session, struct rt_bytes topic) {
    struct kafka_conn *conn = session->conn;
    return HASH_COUNT(session->partitions) < PARTITIONS_MAX &&
           broker_principal_admits(&conn->principal, partition_bytes(session, topic),
                                   conn->software);
}

static bool topic_apply_fetch_request(struct kafka_session *session,
                                      const struct proto_kafka_fetch_request_topic *asked,
                                      bool is_full) {
    struct kafka_session_topic *topic = topic_find(session, asked->topic);
    for (size_t i = 0; i < asked->partitions_count; i++) {
        int32_t index = asked->partitions[i].partition;
        struct kafka_session_partition *partition = partition_find(topic, index);
        if (!partition &&
            (asked->topic.size > NAME_SIZE_MAX || !has_capacity(session, asked->topic)))
            return false;
        if (!topic) topic = topic_add(session, asked->topic);
        partition_apply_fetch_request(partition ? partition : partition_add(topic, index),
                                      &asked->partitions[i], is_full);
    }
    return true;
}

static void topic_forget(struct kafka_session *session,
                         const struct proto_kafka_fetch_request_forgotten_topic *forgotten) {
    const struct kafka_session_topic *topic = topic_find(session, forgotten->topic);
    for (size_t i = 0; i < forgotten->partitions_count; i++) {
        struct kafka_session_partition *partition = partition_find(topic, forgotten->partitions[i]);
        if (partition) partition_pause(session, partition);
    }
}

static void idle_partitions_expire(struct kafka_session *session) {
    uint64_t now_ns = rt_loop_now(session->conn->server->loop);
    rt_list_each_safe (node, &session->resting) {
        if (now_ns - partition_of(node)->resting_since_ns < RESTING_MAX_S * RT_NS_PER_S) return;
        partition_free(session, partition_of(node));
    }
}

// SESSIONS

// One account's fetch sessions with an id on this loop.
struct kafka_session_holder {
    struct rt_account *account;  // held
    size_t count;
    UT_hash_handle hh;
};

static void session_id_release(struct kafka_session *session, struct kafka_fetches *fetches) {
    struct kafka_session_holder *holder = session->holder;
    session->id = session->next_epoch = 0;
    session->holder = NULL;
    if (!holder) return;
    fetches->session_count--;
    if (--holder->count) return;
    HASH_DEL(fetches->holders, holder);
    rt_account_drop(holder->account);
    rt_free(holder);
}

// Each loop has its part of geminga.kafkaMaxFetchSessions, and each account a share of that.
static void session_id_renew(struct kafka_session *session, bool is_wanted) {
    const struct kafka_server *server = session->conn->server;
    struct kafka_fetches *fetches = server->states[KAFKA_FETCH];
    session_id_release(session, fetches);
    if (!is_wanted) return;
    struct rt_account *account = broker_principal_account(&session->conn->principal);
    struct kafka_session_holder *holder = NULL;
    size_t loops = server->service->count;
    size_t limit = ((size_t)server->settings->fetch_sessions_max + loops - 1) / loops;
    HASH_FIND_PTR(fetches->holders, &account, holder);
    if (!rt_share_admits(limit, fetches->session_count, holder ? holder->count : 0, 1)) return;
    if (!holder) {
        holder = RT_NEW(struct kafka_session_holder);
        holder->account = rt_account_hold(account);
        HASH_ADD_PTR(fetches->holders, account, holder);
    }
    holder->count++;
    fetches->session_count++;
    session->holder = holder;
    session->id = 1 + (int32_t)rt_random_below(rt_loop_random(server->loop), INT32_MAX);
}

void kafka_session_forget(struct kafka_conn *conn) {
    struct kafka_session *session = conn->states[KAFKA_FETCH];
    if (!session) return;
    rt_list_splice(&session->resting, &session->fetched);
    rt_list_each_safe (node, &session->resting) partition_free(session, partition_of(node));
    broker_poll_free(session->poll);
    session_id_renew(session, false);
    rt_free(session);
    conn->states[KAFKA_FETCH] = NULL;
}

bool kafka_fetch_is_full(const struct proto_kafka_fetch_request *body) {
    return body->session_epoch == EPOCH_FIRST || body->session_epoch == EPOCH_FINAL;
}

int16_t kafka_session_check(const struct kafka_request *request) {
    const struct proto_kafka_fetch_request *body = request->body;
    const struct kafka_session *session = request->conn->states[KAFKA_FETCH];
    if (kafka_fetch_is_full(body)) return PROTO_KAFKA_NONE;
    if (!session || !session->id || session->id != body->session_id ||
        session->reads_uncommitted != !body->isolation_level)
        return PROTO_KAFKA_FETCH_SESSION_ID_NOT_FOUND;
    if (body->session_epoch != session->next_epoch) return PROTO_KAFKA_INVALID_FETCH_SESSION_EPOCH;
    return PROTO_KAFKA_NONE;
}

static struct kafka_session *session_ensure(const struct kafka_request *request) {
    const struct proto_kafka_fetch_request *body = request->body;
    struct kafka_conn *conn = request->conn;
    struct kafka_session *session = conn->states[KAFKA_FETCH];
    if (session && session->reads_uncommitted == !body->isolation_level) return session;
    kafka_session_forget(conn);
    session = conn->states[KAFKA_FETCH] = RT_NEW(struct kafka_session);
    session->conn = conn;
    session->reads_uncommitted = !body->isolation_level;
    session->poll = broker_poll_new(conn->server->service, session->reads_uncommitted);
    broker_poll_set_client(session->poll,
                           broker_client_key_of(request->header.client_id, kafka_conn_host(conn)));
    rt_list_init(&session->fetched);
    rt_list_init(&session->resting);
    rt_list_init(&session->unbound);
    return session;
}

struct kafka_session *kafka_session_update(const struct kafka_request *request) {
    const struct proto_kafka_fetch_request *body = request->body;
    struct kafka_session *session = session_ensure(request);
    bool is_full = kafka_fetch_is_full(body), fits = true;
    struct rt_list unnamed;
    rt_list_init(&unnamed);
    if (is_full) {
        session_id_renew(session, body->session_epoch == EPOCH_FIRST);
        rt_list_splice(&unnamed, &session->fetched);
    }
    session->next_epoch = session->next_epoch % INT32_MAX + 1;
    idle_partitions_expire(session);
    kafka_session_drop_revoked(session);
    for (size_t i = 0; fits && i < body->topics_count; i++)
        fits = topic_apply_fetch_request(session, &body->topics[i], is_full);
    for (size_t i = 0; !is_full && i < body->forgotten_topics_data_count; i++)
        topic_forget(session, &body->forgotten_topics_data[i]);
    rt_list_each_safe (node, &unnamed) partition_pause(session, partition_of(node));
    return fits ? session : NULL;
}
