#include "broker/listeners/kafka/core/memory.h"

#include <assert.h>

#include "proto/kafka/errors.h"
#include "runtime/hash.h"

enum {
    REQUEST_BYTES_LEAST = 16 << 20,
    REQUEST_BYTES_MOST = 128 << 20,
    SMALL_BYTES = 256 << 10,
    BASE_BYTES = 4096,  // the first chunk of the arena
    NAME_BYTES = 1024,
    ITEM_BYTES = 384,
    HUGE_BYTES = 8 << 20,
    HUGE_PAUSE_NS_PER_BYTE = 120,
    // Polled because room in a memory share depends on all other shares, so no release can announce
    // it. rt_account_await_memory waits for less room than a reservation needs.
    ROOM_POLL_MS = 5,
};

size_t kafka_request_bytes_max(const struct rt_loop *loop) {
    size_t half = rt_budget_room(rt_flight_budget(loop, NULL)) / 2;
    if (half < REQUEST_BYTES_LEAST) return REQUEST_BYTES_LEAST;
    return half < REQUEST_BYTES_MOST ? half : REQUEST_BYTES_MOST;
}

// The namespace's size is added, since it prefixes full names and keys.
size_t kafka_request_estimate(const struct kafka_request *request, size_t names, size_t items) {
    size_t space_size = strlen(request->conn->space);
    return names * (NAME_BYTES + 2 * space_size) + items * (ITEM_BYTES + space_size);
}

static struct rt_budget *budget_of(struct kafka_conn *conn) {
    return rt_flight_budget(conn->server->loop, broker_principal_account(&conn->principal));
}

bool kafka_conn_lacks_memory(struct kafka_conn *conn) {
    return rt_budget_is_tight(budget_of(conn));
}

// Returns the memory that the request uses. A released frame counts, since its batches are still in
// memory as entries.
static size_t used_bytes_of(const struct kafka_request *request) {
    return BASE_BYTES + request->arena.used_bytes + (request->frame.size ? 0 : request->frame_size);
}

// TIME

static void on_account_turn(struct rt_account_wait *wait) {
    struct kafka_request *request = rt_container_of(wait, struct kafka_request, memory.turn);
    // The next step may begin a wait, which must be cut short on a closed connection or a stopping
    // broker.
    if (request->conn->is_closed || request->server->is_stopping)
        kafka_conn_advance_later(request->conn);
    request->memory.next(request);
}

void kafka_request_yield(struct kafka_request *request, kafka_step_fn *step) {
    assert(!rt_account_is_waiting(&request->memory.turn));
    request->memory.next = step;
    rt_account_await_turn(broker_principal_account(&request->conn->principal),
                          request->server->loop, &request->memory.turn, on_account_turn);
}

// RESERVATIONS

static struct kafka_request *request_of(struct rt_list *node) {
    return rt_container_of(node, struct kafka_request, memory.link);
}

// Whether the request may overdraw its budget. Requests of one connection overdraw together, since
// one may wait for an earlier one. Once the broker's whole budget is exceeded, only one connection
// of all accounts may.
static bool may_overdraw_budget(const struct kafka_request *request,
                                const struct rt_budget *budget) {
    const struct rt_budget *whole = rt_flight_budget(request->server->loop, NULL);
    bool is_exceeded = rt_budget_used(whole) > rt_budget_room(whole), is_free = true;
    rt_list_each (node, &request->server->overdrafts) {
        const struct kafka_request *holder = request_of(node);
        if (holder->conn == request->conn) return true;
        if (is_exceeded || holder->memory.overdrawn == budget) is_free = false;
    }
    return is_free;
}

// Returns a pointer to the end time of the account's pause between huge requests, or NULL if none
// applies. Decoding, preparing and encoding such a request take up to 100 ms without yielding. So
// these requests are spaced out while other accounts use the loop.
static uint64_t *huge_request_pause_end_of(const struct kafka_request *request) {
    if (request->is_handled || request->memory.wanted <= HUGE_BYTES) return NULL;
    struct rt_account *account = broker_principal_account(&request->conn->principal);
    if (!rt_account_contends(account, request->server->loop, RT_RESOURCE_LOOPS)) return NULL;
    const char *name = rt_account_name(account);
    return &request->server->huge_pauses_ns[rt_hash(name, strlen(name)) % KAFKA_HUGE_PAUSES];
}

// Returns whether the wanted memory could be reserved. Reservations leave half of the budget to
// input and to reads.
static bool memory_try_reserve(struct kafka_request *request) {
    struct kafka_request_memory *memory = &request->memory;
    struct rt_budget *budget = budget_of(request->conn);
    bool is_small = memory->wanted <= SMALL_BYTES;
    uint64_t now_ns = rt_loop_now(request->server->loop),
             *pause_ns = huge_request_pause_end_of(request);
    if (pause_ns && now_ns < *pause_ns) return false;
    if (!is_small && rt_budget_used(budget) + memory->wanted > rt_budget_room(budget) / 2) {
        if (!may_overdraw_budget(request, budget)) return false;
        memory->overdrawn = budget;
    }
    if (pause_ns) *pause_ns = now_ns + (memory->wanted - HUGE_BYTES) * HUGE_PAUSE_NS_PER_BYTE;
    rt_list_remove(&memory->link);
    if (memory->overdrawn) rt_list_push_back(&request->server->overdrafts, &memory->link);
    rt_charge_set(&memory->charge, budget, used_bytes_of(request) + memory->wanted);
    return true;
}

static void reservations_retry(struct rt_timer *timer) {
    struct kafka_server *server = rt_container_of(timer, struct kafka_server, reservation_timer);
    rt_list_each_safe (node, &server->reservations) {
        struct kafka_request *request = request_of(node);
        if (!request->is_handled && (request->conn->is_closed || server->is_stopping))
            request->memory.wanted = 0;  // It only ends.
        if (memory_try_reserve(request)) kafka_request_yield(request, request->memory.next);
    }
    if (!rt_list_is_empty(&server->reservations))
        rt_timer_after(timer, ROOM_POLL_MS * RT_NS_PER_MS);
}

bool kafka_request_reserve(struct kafka_request *request, size_t more, kafka_step_fn *granted) {
    struct kafka_server *server = request->server;
    if (more > SMALL_BYTES && more > kafka_request_bytes_max(server->loop)) {
        kafka_request_disconnect(request, "a request or its response has too many items");
        return false;
    }
    request->memory.wanted = more;
    if (memory_try_reserve(request)) return true;
    kafka_request_charge_memory(request);
    request->memory.next = granted;
    if (rt_list_is_empty(&server->reservations)) {
        rt_timer_init(&server->reservation_timer, server->loop, reservations_retry, "kafka.memory");
        rt_timer_after(&server->reservation_timer, ROOM_POLL_MS * RT_NS_PER_MS);
    }
    rt_list_push_back(&server->reservations, &request->memory.link);
    return false;
}

static void budget_overdraft_end(struct kafka_request *request) {
    struct kafka_server *server = request->server;
    if (!request->memory.overdrawn) return;
    request->memory.overdrawn = NULL;
    rt_list_remove(&request->memory.link);
    if (!rt_list_is_empty(&server->reservations)) rt_timer_after(&server->reservation_timer, 0);
}

void kafka_request_charge_memory(struct kafka_request *request) {
    budget_overdraft_end(request);
    rt_charge_set(&request->memory.charge, budget_of(request->conn), used_bytes_of(request));
}

int16_t kafka_request_grow_memory(struct kafka_request *request, size_t more) {
    struct kafka_request_memory *memory = &request->memory;
    struct rt_charge *charge = &memory->charge;
    size_t bytes = used_bytes_of(request) + more;
    if (memory->error || bytes <= charge->bytes) return memory->error;
    if (bytes <= SMALL_BYTES)
        rt_charge_set(charge, charge->budget, bytes);
    else if (bytes > kafka_request_bytes_max(request->server->loop))
        memory->error = PROTO_KAFKA_INVALID_REQUEST;
    else if (!rt_charge_try_set(charge, charge->budget, bytes))
        memory->error = PROTO_KAFKA_COORDINATOR_LOAD_IN_PROGRESS;
    return memory->error;
}

void kafka_request_release_memory(struct kafka_request *request) {
    budget_overdraft_end(request);
    assert(!rt_list_is_linked(&request->memory.link) &&
           !rt_account_is_waiting(&request->memory.turn));
    rt_charge_end(&request->memory.charge);
}
