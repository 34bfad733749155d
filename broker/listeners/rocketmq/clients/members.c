#include "broker/listeners/rocketmq/clients/members.h"

#include <stdlib.h>

#include "broker/listeners/rocketmq/core/access.h"

enum {
    SILENCE_MS = 120000,  // four heartbeats
    ANNOUNCEMENT_MS = 20,
    REMINDER_MS = 1000,
    CHANGES_BYTES_MAX = 256 << 10,
    CONN_BYTES_MAX = 16 << 20,
    MEMBER_BYTES = 1024  // with its roster and its grant
};

struct membership {  // of a connection
    struct rocketmq_member *members;
    size_t charged;
};

// FINDING

struct rt_bytes rocketmq_roster_key(const struct rocketmq_server *server, const char *space,
                                    enum rocketmq_role role, struct rt_bytes name) {
    struct rt_buf *key = &rocketmq_clients_of(server)->key;
    const uint8_t middle[] = {0, (uint8_t)role};
    rt_buf_clear(key);
    rt_buf_append(key, rt_bytes_of(space));
    rt_buf_append(key, RT_BYTES(middle, sizeof(middle)));
    rt_buf_append(key, name);
    return rt_buf_bytes(key);
}

struct rocketmq_roster *rocketmq_roster_find(const struct rocketmq_server *server,
                                             struct rt_bytes key) {
    struct rocketmq_roster *roster = NULL;
    if (key.size) HASH_FIND(hh, rocketmq_clients_of(server)->rosters, key.data, key.size, roster);
    return roster;
}

struct rocketmq_member *rocketmq_member_find(const struct rocketmq_conn *conn,
                                             enum rocketmq_role role, struct rt_bytes name) {
    const struct membership *own = conn->states[ROCKETMQ_CLIENTS];
    struct rocketmq_member *member = NULL;
    uint8_t key[1 + ROCKETMQ_NAME_BYTES_MAX];
    if (!own || !name.size || name.size > ROCKETMQ_NAME_BYTES_MAX) return NULL;
    key[0] = (uint8_t)role;
    memcpy(key + 1, name.data, name.size);
    HASH_FIND(hh, own->members, key, 1 + name.size, member);
    return member;
}

int rocketmq_interest_compare(const void *a, const void *b) {
    return rt_bytes_compare(((const struct rocketmq_interest *)a)->topic,
                            ((const struct rocketmq_interest *)b)->topic);
}

const struct rocketmq_subscription *rocketmq_member_subscription(
    const struct rocketmq_member *member, struct rt_bytes topic) {
    if (!member || !member->said.interest_count) return NULL;
    const struct rocketmq_interest *found =
        bsearch(&(struct rocketmq_interest){.topic = topic}, member->said.interests,
                member->said.interest_count, sizeof(*found), rocketmq_interest_compare);
    return found ? &found->subscription : NULL;
}

// CHANGES. A member is notified only once until it asks for the members, so many joins at once
// cause no flood.

static void changes_send(struct rt_timer *timer) {
    struct rocketmq_clients *self = rt_container_of(timer, struct rocketmq_clients, announcement);
    rocketmq_fanout_start(self->server, &(struct broker_broadcast){0}, ROCKETMQ_TELL_CHANGES,
                          rt_buf_bytes(&self->changes));
    rt_timer_cancel(timer);
    rt_buf_clear(&self->changes);
    self->batch++;
}

static void change_announce(struct rocketmq_clients *self, struct rocketmq_roster *roster) {
    if (roster->role != ROCKETMQ_CONSUMER || roster->announced == self->batch) return;
    roster->announced = self->batch;
    rocketmq_part_append(&self->changes, RT_BYTES(roster->key, roster->hh.keylen));
    if (self->changes.size > CHANGES_BYTES_MAX) return changes_send(&self->announcement);
    if (!rt_timer_is_armed(&self->announcement))
        rt_timer_after(&self->announcement, ANNOUNCEMENT_MS * RT_NS_PER_MS);
}

static void member_notify(struct rocketmq_member *member) {
    const struct proto_rocketmq_field field = {RT_BYTES_LITERAL("consumerGroup"),
                                               member->roster->name};
    const struct proto_rocketmq_header header = {
        .code = PROTO_ROCKETMQ_MEMBERS_CHANGED, .fields = &field, .field_count = 1};
    member->is_told = rocketmq_conn_call(member->conn, header, RT_BYTES(NULL, 0), NULL);
}

void rocketmq_visit_notify_members(struct rocketmq_visit *visit) {
    struct rt_reader reader = rt_reader_over(visit->query);
    while (rt_reader_left(&reader)) {
        struct rocketmq_roster *roster =
            rocketmq_roster_find(visit->server, broker_sized_read(&reader));
        if (!roster || roster->role != ROCKETMQ_CONSUMER) continue;
        rt_list_each (node, &roster->members) {
            struct rocketmq_member *member = rocketmq_member_of(node);
            if (!member->is_told) member_notify(member);
        }
    }
    rocketmq_visit_end(visit);
}

// LEAVING

static void member_memory_charge_update(struct rocketmq_member *member, size_t bytes) {
    struct membership *own = member->conn->states[ROCKETMQ_CLIENTS];
    broker_principal_charge(&member->conn->principal, bytes);
    broker_principal_release(&member->conn->principal, member->charged);
    own->charged += bytes - member->charged;
    member->charged = bytes;
}

void rocketmq_member_leave(struct rocketmq_member *member) {
    if (!member) return;
    struct rocketmq_clients *self = rocketmq_clients_of(member->conn->server);
    struct membership *own = member->conn->states[ROCKETMQ_CLIENTS];
    struct rocketmq_roster *roster = member->roster;
    change_announce(self, roster);
    member_memory_charge_update(member, 0);
    broker_grant_end(&member->grant);
    HASH_DEL(own->members, member);
    rt_list_remove(&member->link);
    rt_list_remove(&member->age_link);
    rt_arena_fini(&member->arena);
    rt_free(member);
    if (!rt_list_is_empty(&roster->members)) return;
    HASH_DEL(self->rosters, roster);
    if (roster->role == ROCKETMQ_PRODUCER && self->producers_changed)
        self->producers_changed(self->server, false);
    rt_free(roster);
}

static void on_grant_revoked(struct broker_grant *grant) {
    rocketmq_member_leave(rt_container_of(grant, struct rocketmq_member, grant));
}

static void member_touch(struct rocketmq_member *member) {
    struct rocketmq_clients *self = rocketmq_clients_of(member->conn->server);
    member->heard_ns = rt_loop_now(self->server->loop);
    member->is_told = false;
    rt_list_remove(&member->age_link);
    rt_list_push_back(&self->by_age, &member->age_link);
    if (!rt_timer_is_armed(&self->expiry)) rt_timer_after(&self->expiry, SILENCE_MS * RT_NS_PER_MS);
}

// Removes silent members. A member stays if the permission check for one of its requests could not
// be completed: that may have been a heartbeat.
static void on_expiry(struct rt_timer *timer) {
    struct rocketmq_clients *self = rt_container_of(timer, struct rocketmq_clients, expiry);
    rt_list_each_safe (node, &self->by_age) {
        struct rocketmq_member *member = rt_container_of(node, struct rocketmq_member, age_link);
        const uint64_t end_ns = member->heard_ns + SILENCE_MS * RT_NS_PER_MS;
        if (end_ns > rt_loop_now(self->server->loop)) return rt_timer_at(timer, end_ns);
        if (member->conn->doubted_ns > member->heard_ns)
            member_touch(member);
        else
            rocketmq_member_leave(member);
    }
}

void rocketmq_members_forget(struct rocketmq_conn *conn) {
    struct membership *own = conn->states[ROCKETMQ_CLIENTS];
    struct rocketmq_member *member, *next;
    if (!own) return;
    HASH_ITER (hh, own->members, member, next) {
        rocketmq_member_leave(member);
    }
    rt_free(own);
    conn->states[ROCKETMQ_CLIENTS] = NULL;
}

// JOINING

static struct rocketmq_member *member_new(struct rocketmq_conn *conn, enum rocketmq_role role,
                                          struct rt_bytes name) {
    struct membership *own = conn->states[ROCKETMQ_CLIENTS];
    const struct rt_bytes key = rocketmq_roster_key(conn->server, conn->space, role, name);
    struct rocketmq_roster *roster = rocketmq_roster_find(conn->server, key);
    if (!roster) {
        roster = rt_alloc_zero(1, sizeof(*roster) + key.size);
        memcpy(roster->key, key.data, key.size);
        roster->name = RT_BYTES(roster->key + key.size - name.size, name.size);
        roster->role = role;
        rt_list_init(&roster->members);
        HASH_ADD_KEYPTR(hh, rocketmq_clients_of(conn->server)->rosters, roster->key, key.size,
                        roster);
    }
    struct rocketmq_member *member = RT_NEW(struct rocketmq_member);
    member->roster = roster;
    member->conn = conn;
    member->grant.revoked = on_grant_revoked;
    rt_list_init(&member->age_link);
    rt_list_push_back(&roster->members, &member->link);
    HASH_ADD_KEYPTR(hh, own->members, roster->name.data - 1, 1 + name.size, member);
    if (role != ROCKETMQ_CONSUMER) return member;
    const struct broker_access access = rocketmq_group_access(conn, name, BROKER_OP_READ);
    broker_grant_watch(&member->grant, &conn->principal, &access);
    return member;
}

static struct rocketmq_declaration declaration_copy(const struct rocketmq_declaration *said,
                                                    struct rt_arena *arena) {
    const struct rocketmq_declaration copy = {
        .id = rt_arena_copy(arena, said->id),
        .language = said->language,
        .consume_type = rt_arena_copy(arena, said->consume_type),
        .model = rt_arena_copy(arena, said->model),
        .start = rt_arena_copy(arena, said->start),
        .interests = rt_arena_zero(arena, said->interest_count + 1, sizeof(*copy.interests)),
        .interest_count = said->interest_count};
    for (size_t i = 0; i < copy.interest_count; i++) {
        struct rocketmq_interest *each = &copy.interests[i];
        *each = said->interests[i];
        each->topic = rt_arena_copy(arena, each->topic);
        each->subscription.expression = rt_arena_copy(arena, each->subscription.expression);
    }
    return copy;
}

static bool declaration_differs(const struct rocketmq_declaration *a,
                                const struct rocketmq_declaration *b) {
    bool differs = !rt_bytes_equal(a->id, b->id) || a->interest_count != b->interest_count;
    for (size_t i = 0; !differs && i < a->interest_count; i++)
        differs = !rt_bytes_equal(a->interests[i].topic, b->interests[i].topic);
    return differs;
}

static const char *limits_check(struct rocketmq_conn *conn, const struct rocketmq_member *member,
                                size_t bytes) {
    const struct membership *own = conn->states[ROCKETMQ_CLIENTS];
    const size_t former = member ? member->charged : 0;
    if (!member && HASH_COUNT(own->members) >= ROCKETMQ_MEMBERS_MAX)
        return "A connection has at most 4096 groups and ids";
    if (bytes <= former) return NULL;
    if (own->charged + bytes - former > CONN_BYTES_MAX)
        return "The subscriptions of a connection have at most 16 MiB";
    const char *peer = rt_conn_peer(&conn->net.stream);
    return broker_principal_admits(&conn->principal, bytes - former, peer)
               ? NULL
               : broker_role_memory_used_up;
}

const char *rocketmq_member_join(struct rocketmq_conn *conn, enum rocketmq_role role,
                                 const struct rocketmq_declaration *said) {
    struct rocketmq_clients *self = rocketmq_clients_of(conn->server);
    struct rocketmq_member *member = rocketmq_member_find(conn, role, said->name);
    struct rt_arena arena = {.chunk_size = MEMBER_BYTES / 4};
    if (!conn->states[ROCKETMQ_CLIENTS]) conn->states[ROCKETMQ_CLIENTS] = RT_NEW(struct membership);
    const struct rocketmq_declaration copy = declaration_copy(said, &arena);
    const size_t bytes = MEMBER_BYTES + said->name.size + arena.used_bytes;
    const char *why = limits_check(conn, member, bytes);
    if (why) {
        rt_arena_fini(&arena);
        return why;
    }
    const bool is_new = !member;
    if (is_new) member = member_new(conn, role, said->name);
    if (declaration_differs(&member->said, &copy)) change_announce(self, member->roster);
    rt_arena_fini(&member->arena);
    member->arena = arena;
    member->said = copy;
    member_memory_charge_update(member, bytes);
    member_touch(member);
    const bool is_first = is_new && member->link.next == member->link.prev;
    if (is_first && role == ROCKETMQ_PRODUCER && self->producers_changed)
        self->producers_changed(conn->server, true);
    return NULL;
}

void rocketmq_conn_prompt_heartbeat(struct rocketmq_conn *conn, struct rt_bytes group) {
    const struct rocketmq_member *known = rocketmq_member_find(conn, ROCKETMQ_STRANGER, group);
    if (rocketmq_member_find(conn, ROCKETMQ_CONSUMER, group) ||
        (known && rt_loop_now(conn->server->loop) - known->heard_ns < REMINDER_MS * RT_NS_PER_MS))
        return;
    if (!rocketmq_member_join(conn, ROCKETMQ_STRANGER,
                              &(struct rocketmq_declaration){.name = group}))
        member_notify(rocketmq_member_find(conn, ROCKETMQ_STRANGER, group));
}

void rocketmq_conn_register_producer(struct rocketmq_conn *conn, struct rt_bytes group) {
    struct rocketmq_member *member = rocketmq_member_find(conn, ROCKETMQ_PRODUCER, group);
    if (member) return member_touch(member);
    // A refusal by a limit is ignored here. The client learns of it at its next heartbeat.
    if (group.size && group.size <= ROCKETMQ_NAME_BYTES_MAX)
        rocketmq_member_join(conn, ROCKETMQ_PRODUCER,
                             &(struct rocketmq_declaration){.name = group});
}

// OPENING AND CLOSING

void rocketmq_members_open(struct rocketmq_server *server) {
    struct rocketmq_clients *self = RT_NEW(struct rocketmq_clients);
    server->states[ROCKETMQ_CLIENTS] = self;
    self->server = server;
    self->batch = 1;
    rt_list_init(&self->by_age);
    rt_timer_init(&self->expiry, server->loop, on_expiry, "rocketmq.silence");
    rt_timer_init(&self->announcement, server->loop, changes_send, "rocketmq.announce");
}

void rocketmq_members_close(struct rocketmq_server *server) {
    rt_timer_cancel(&rocketmq_clients_of(server)->expiry);
    rt_timer_cancel(&rocketmq_clients_of(server)->announcement);
}

void rocketmq_members_destroy(struct rocketmq_server *server) {
    rt_buf_fini(&rocketmq_clients_of(server)->key);
    rt_buf_fini(&rocketmq_clients_of(server)->changes);
}
