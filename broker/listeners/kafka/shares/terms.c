#include "broker/listeners/kafka/shares/terms.h"

#include "broker/listeners/kafka/assigned/config_values.h"
#include "broker/listeners/kafka/assigned/group_state.h"
#include "broker/names/internal_clients.h"

#define HANDLER "kafka.share-terms"

enum { KEEP_MS = KAFKA_SHARE_CONFIGS_LIFE_MS / 2, TIMEOUT_MS = 5000 };

struct rt_bytes kafka_share_subscription(struct rt_bytes group, struct rt_arena *arena) {
    size_t size = sizeof(BROKER_SHARE_GROUP_PREFIX) - 1 + group.size;
    void *name = rt_arena_alloc(arena, size);
    struct rt_writer writer = rt_writer_over(name, size);
    rt_write_bytes(&writer, RT_BYTES_LITERAL(BROKER_SHARE_GROUP_PREFIX));
    rt_write_bytes(&writer, group);
    return RT_BYTES(name, size);
}

// AT THE COORDINATOR

static void terms_query_serve(struct broker_remote_request *request) {
    const struct coord_group *group = coord_group_open(request->state, request->key);
    if (!group)
        return kafka_query_refuse(request, BROKER_REASON_NOT_ALLOWED,
                                  "The name of the group is invalid");
    struct rt_arena arena = {0};
    struct kafka_share_terms terms = {
        .lock_ms = (int32_t)kafka_group_setting(group, KAFKA_SHARE_LOCK_MS),
        .deliveries_max = (int32_t)kafka_group_setting(group, KAFKA_SHARE_DELIVERIES_MAX),
        .locks_max = (int32_t)kafka_group_setting(group, KAFKA_SHARE_LOCKS_MAX),
        .renews = kafka_group_setting(group, KAFKA_SHARE_RENEWS),
        .reads_committed = kafka_group_setting(group, KAFKA_SHARE_READS_COMMITTED),
        .start = kafka_group_setting(group, KAFKA_SHARE_START),
        .born_ms = coord_group_born_ms(group)};
    const struct kafka_group_state *group_state =
        group->kind && group->kind->type == KAFKA_GROUP_SHARE ? group->state : NULL;
    if (group_state && !group_state->change)
        terms.topics = kafka_roster_used_topics(&group_state->roster, &arena);
    kafka_query_answer(request, &kafka_share_terms_table, &terms);
    rt_arena_fini(&arena);
}

void kafka_share_terms_handler_register(struct kafka_server *server) {
    const struct broker_remote_handler handler = {
        .name = HANDLER, .machines = kafka_group_machines(server), .run = terms_query_serve};
    broker_remote_handler_add(server->service, &handler);
}

// AT THE CONNECTION

static void terms_cache(struct kafka_share_conn *conn, struct rt_bytes group,
                        const struct kafka_share_terms *terms) {
    struct rt_arena *arena = &conn->terms_arena;
    rt_arena_clear(arena);
    struct kafka_share_terms *copy = rt_arena_alloc(arena, sizeof(*copy));
    *copy = *terms;
    copy->topics = kafka_name_set_from(terms->topics.items, terms->topics.items_count, arena);
    conn->terms = copy;
    conn->terms_group = rt_arena_copy(arena, group);
}

// While the coordinator is unreachable, the cached terms stay in force.
static void on_terms_query_answered(struct kafka_query *answered,
                                    const struct broker_refusal *refusal, const void *answer) {
    struct kafka_share_terms_query *query =
        rt_container_of(answered, struct kafka_share_terms_query, query);
    struct kafka_share_conn *conn = kafka_share_conn_of(query->request->conn);
    struct rt_account *account = broker_principal_account(&query->request->conn->principal);
    if (!refusal) terms_cache(conn, query->group, answer);
    rt_charge_set(&conn->terms_charge, rt_state_budget(answered->server->loop, account),
                  conn->terms_arena.used_bytes);
    conn->terms_ns = rt_loop_now(answered->server->loop);
    query->done(query->request, conn->terms);
}

static bool cached_terms_suffice(const struct kafka_share_conn *conn,
                                 const struct kafka_share_terms_query *query) {
    if (!conn->terms || query->is_fresh) return false;
    for (size_t i = 0; i < query->topics.items_count; i++) {
        if (!kafka_name_set_has(conn->terms->topics, query->topics.items[i])) return false;
    }
    return rt_loop_now(query->request->server->loop) - conn->terms_ns < KEEP_MS * RT_NS_PER_MS;
}

void kafka_share_terms_find(struct kafka_share_terms_query *query) {
    struct kafka_request *request = query->request;
    struct kafka_share_conn *conn = kafka_share_conn_of(request->conn);
    if (!rt_bytes_equal(conn->terms_group, query->group)) conn->terms = NULL;
    if (cached_terms_suffice(conn, query)) return query->done(request, conn->terms);
    query->query =
        (struct kafka_query){.server = request->server,
                             .call.remote = {.handler = HANDLER,
                                             .key = coord_group_key(request->conn->space,
                                                                    query->group, &request->arena)},
                             .answer_table = &kafka_share_terms_table,
                             .arena = &request->arena,
                             .call.retry_ms = conn->terms ? 0 : TIMEOUT_MS,
                             .done = on_terms_query_answered};
    kafka_query_send(&query->query, NULL, NULL);
}
