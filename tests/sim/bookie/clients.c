// The workload. Each client has one connection with several requests in progress, in both protocol
// versions. All clients use all ledgers, as a writer and the clients that fence it do.
#include <string.h>

#include "tests/sim/bookie/world.h"

enum {
    TICK_US = 2000,
    BURST = 6,
    TIMEOUT_MS = 500,
    PACKET_HEAD = 256,
    CHECKS = WORLD_LEDGERS * (WORLD_ENTRIES + 1)  // behind its entries each ledger is probed
};

static const struct rt_stream_options streams = {
    .frame_size_max = PROTO_BK_FRAME_MAX, .open_timeout_ms = 300, .stall_timeout_ms = 2000};

// REQUESTS

static void packet_send(struct world_client *client, const struct proto_bk_request *request) {
    uint8_t head[PACKET_HEAD], length[4];
    size_t behind;
    struct rt_writer w = rt_writer_over(head, sizeof(head));
    if (proto_bk_request_encode(request, &w, &behind) || rt_writer_failed(&w))
        rt_panic("a %s is not encoded", proto_bk_kind_name(request->kind));
    size_t size = (size_t)(w.at - head);
    struct rt_writer l = rt_writer_over(length, sizeof(length));
    rt_write_be32(&l, (uint32_t)(size + behind));
    rt_conn_send(&client->conn, RT_BYTES(length, sizeof(length)));
    rt_conn_send(&client->conn, RT_BYTES(head, size));
    if (behind) rt_conn_send(&client->conn, request->body);
}

static struct world_slot *slot_free(struct world_client *client) {
    for (unsigned i = 0; i < WORLD_SLOTS; i++) {
        if (!client->slots[i].used) return &client->slots[i];
    }
    return NULL;
}

static bool is_same(const struct proto_bk_request *a, const struct proto_bk_request *b) {
    return a->form == b->form && a->kind == b->kind && a->ledger == b->ledger &&
           a->entry == b->entry;
}

// A v2 response is matched by ledger and entry id, so no two v2 requests may have the same ids.
static void ask(struct world_client *client, struct world_slot *slot) {
    struct proto_bk_request *request = &slot->request;
    uint8_t key[PROTO_BK_KEY_SIZE], body[WORLD_BODY_MAX];
    for (unsigned i = 0; i < WORLD_SLOTS; i++) {
        const struct world_slot *other = &client->slots[i];
        if (other->used && is_same(&other->request, request)) request->form = PROTO_BK_V3;
    }
    if (request->kind > PROTO_BK_AUTH || request->flags & (unsigned)PROTO_BK_DEFERRED_SYNC)
        request->form = PROTO_BK_V3;
    if (request->kind == PROTO_BK_BATCH_READ) request->form = PROTO_BK_V2;
    request->version = (int32_t)request->form;
    request->request_id = ++client->next_id;
    request->flags |= PROTO_BK_HAS_KEY;
    request->key = world_key(request->ledger, key);
    if (slot->has_wrong_key) key[0] = 'Z';
    if (request->kind == PROTO_BK_ADD)
        request->body = world_body(request->ledger, request->entry, body);
    if (request->kind == PROTO_BK_WRITE_LAC) {
        struct rt_writer w = rt_writer_over(body, sizeof(body));
        rt_write_be64(&w, (uint64_t)request->ledger);
        rt_write_be64(&w, (uint64_t)request->lac);
        request->body = RT_BYTES(body, 16);
    }
    slot->used = true;
    slot->client = client->index;
    slot->opened = client->opened;
    world_sent(client->world, slot);
    packet_send(client, request);
}

// CHOOSING REQUESTS

// Only entries above a ledger's last one are written directly, so most runs do not jump ahead.
static int64_t entry_draw(struct world *world, struct world_ledger *ledger) {
    bool jumps_ahead = world->options.seed % 11 < 3 || ledger->next >= WORLD_ENTRIES;
    if (rt_random_below(&world->random, 16) == 0)
        return (int64_t)rt_random_below(&world->random,
                                        jumps_ahead ? WORLD_ENTRIES : (uint64_t)ledger->next + 1);
    return ledger->next++ % WORLD_ENTRIES;
}

static void add_draw(struct world *world, struct world_slot *slot, struct world_ledger *ledger) {
    uint64_t draw = rt_random_below(&world->random, 100);
    slot->request.kind = PROTO_BK_ADD;
    slot->request.entry = entry_draw(world, ledger);
    if (draw < 15) slot->request.flags = PROTO_BK_RECOVERY;
    if (draw >= 94) slot->request.flags = PROTO_BK_DEFERRED_SYNC;
    // A ledger adopts the first master key that it gets, so a wrong key must never be the first
    // one.
    slot->has_wrong_key = draw == 50 && ledger->added[0] && ledger->added[0] < world->now;
}

static void slot_draw(struct world *world, struct world_slot *slot) {
    static const struct {
        unsigned below;
        enum proto_bk_kind kind;
    } others[] = {{800, PROTO_BK_READ},         {850, PROTO_BK_BATCH_READ},
                  {900, PROTO_BK_WRITE_LAC},    {940, PROTO_BK_READ_LAC},
                  {960, PROTO_BK_LIST_ENTRIES}, {1000, PROTO_BK_FORCE_LEDGER}};
    uint64_t draw = rt_random_below(&world->random, 1000);
    uint64_t used = world->options.shards ? 1 + 3 * world->starts : WORLD_LEDGERS;
    int64_t id =
        (int64_t)rt_random_below(&world->random, used < WORLD_LEDGERS ? used : WORLD_LEDGERS);
    if (world->ledgers[id].is_deleted) id %= WORLD_LEDGERS_KEPT;
    struct world_ledger *ledger = &world->ledgers[id];
    struct proto_bk_request *request = &slot->request;
    *slot = (struct world_slot){0};
    request->form = rt_random_below(&world->random, 2) ? PROTO_BK_V2 : PROTO_BK_V3;
    request->ledger = id;
    if (draw < 650) {
        add_draw(world, slot, ledger);
        return;
    }
    unsigned i = 0;
    while (draw >= others[i].below) i++;
    request->kind = others[i].kind;
    request->entry = (int64_t)rt_random_below(&world->random, (uint64_t)ledger->next % 256 + 1);
    request->lac = ledger->next;
    request->count_max = 20;
    request->size_max = 64 << 10;
    if (request->kind != PROTO_BK_READ) return;
    if (draw < 700) request->entry = -1;
    if (draw < 655) request->flags = PROTO_BK_FENCE;
}

// CHECKING: one request for each promise.

static bool check_draw(struct world *world, struct world_slot *slot) {
    *slot = (struct world_slot){.is_probe = true, .request.form = PROTO_BK_V2};
    for (; world->check_at < CHECKS; world->check_at++) {
        int64_t id = world->check_at / (WORLD_ENTRIES + 1);
        int64_t entry = world->check_at % (WORLD_ENTRIES + 1);
        const struct world_ledger *ledger = &world->ledgers[id];
        bool is_fence = entry == WORLD_ENTRIES;
        if (ledger->is_deleted) continue;
        if (is_fence ? !ledger->fenced : !ledger->added[entry]) continue;
        slot->request.ledger = id;
        slot->request.entry = is_fence ? 0 : entry;
        slot->request.kind = is_fence ? PROTO_BK_ADD : PROTO_BK_READ;
        world->check_at++;
        world->checks_open++;
        return true;
    }
    return false;
}

void world_check_begin(struct world *world) {
    world->is_checking = true;
    world->check_at = world->checks_open = 0;
}

bool world_check_is_over(const struct world *world) {
    return world->check_at == CHECKS && world->checks_open == 0;
}

static void client_fill(struct world_client *client, unsigned count) {
    struct world *world = client->world;
    struct world_slot *slot;
    while (client->is_up && count-- && (slot = slot_free(client))) {
        if (!world->is_checking)
            slot_draw(world, slot);
        else if (!check_draw(world, slot))
            return;
        ask(client, slot);
    }
}

// CONNECTIONS

static void on_open(struct rt_conn *conn) {
    struct world_client *client = rt_container_of(conn, struct world_client, conn);
    client->is_up = true;
    client->opened = client->world->now;
    client->heard_ns = rt_loop_clock(client->loop);
}

static struct world_slot *slot_of(struct world_client *client,
                                  const struct proto_bk_response *response) {
    for (unsigned i = 0; i < WORLD_SLOTS; i++) {
        struct world_slot *slot = &client->slots[i];
        const struct proto_bk_request *request = &slot->request;
        if (!slot->used || request->form != response->form || request->kind != response->kind)
            continue;
        if (response->form == PROTO_BK_V3 || request->kind == PROTO_BK_BATCH_READ) {
            if (request->request_id == response->request_id) return slot;
        } else if (request->ledger == response->ledger && request->entry == response->entry) {
            return slot;
        }
    }
    return NULL;
}

static void on_frame(struct rt_conn *conn, const struct rt_frame *frame) {
    struct world_client *client = rt_container_of(conn, struct world_client, conn);
    struct world *world = client->world;
    struct proto_bk_response response;
    client->heard_ns = rt_loop_clock(client->loop);
    if (proto_bk_response_decode(rt_frame_bytes(frame, 0, frame->size), &response)) {
        rt_sim_fail(world->sim, "a packet that is none");
        return;
    }
    struct world_slot *slot = slot_of(client, &response);
    if (!slot) {
        rt_sim_fail(world->sim, "%s: an answer that nobody asked for",
                    proto_bk_kind_name(response.kind));
        return;
    }
    struct world_slot answered = *slot;
    slot->used = false;
    world_answered(world, &answered, &response);
    if (!answered.is_probe) return;
    world->checks_open--;
    client_fill(client, 2);
}

// Requests in progress may have been executed or not. The checks start again.
static void on_closed(struct rt_conn *conn, rt_err why) {
    struct world_client *client = rt_container_of(conn, struct world_client, conn);
    (void)why;  // it connects again after any error
    client->is_up = client->is_dialing = false;
    for (unsigned i = 0; i < WORLD_SLOTS; i++) {
        struct world_slot *slot = &client->slots[i];
        if (slot->used && slot->is_probe) {
            client->world->checks_open--;
            client->world->check_at = 0;
        }
        slot->used = false;
    }
}

static const struct rt_conn_events events = {
    .name = "test", .on_open = on_open, .on_frame = on_frame, .on_closed = on_closed};

static bool is_waiting_in_vain(const struct world_client *client) {
    bool waits = false;
    for (unsigned i = 0; i < WORLD_SLOTS; i++) waits |= client->slots[i].used;
    uint64_t silent_ns = rt_loop_clock(client->loop) - client->heard_ns;
    return client->is_up && waits && silent_ns > TIMEOUT_MS * RT_NS_PER_MS;
}

static void on_tick(struct rt_timer *timer) {
    struct world_client *client = rt_container_of(timer, struct world_client, tick);
    uint64_t pause_us = rt_random_between(&client->world->random, 1, TICK_US);
    if (is_waiting_in_vain(client)) {
        client->is_up = false;
        rt_conn_close(&client->conn, RT_ETIMEDOUT);
    } else if (client->is_up) {
        client_fill(client, (unsigned)rt_random_below(&client->world->random, BURST));
    } else if (!client->is_dialing) {
        client->is_dialing = true;
        rt_conn_dial(&client->conn, client->loop, "tcp://b:3181", &events, &streams);
    } else {
        pause_us = TICK_US;
    }
    rt_timer_after(timer, pause_us * RT_NS_PER_US);
}

static void boot(struct rt_sim_program *program, struct rt_machine *machine) {
    struct world_client *client = rt_container_of(program, struct world_client, program);
    client->loop = rt_machine_loop(machine, 0);
    rt_timer_init(&client->tick, client->loop, on_tick, "test.tick");
    rt_timer_after(&client->tick, 0);
}

void world_client_init(struct world *world, unsigned index) {
    struct world_client *client = &world->clients[index];
    const char name[] = {'c', (char)('1' + index), '\0'};
    *client = (struct world_client){.world = world, .index = index, .program.boot = boot};
    rt_sim_start(rt_sim_node_add(world->sim, name, 1, &client->program));
}
