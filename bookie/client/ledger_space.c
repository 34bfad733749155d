// The disk space of bookies, requested from time to time as a weight for placement, or on demand.
#include <string.h>

#include "bookie/client/ledger_internal.h"
#include "bookie/client/space.h"
#include "runtime/hash.h"
#include "runtime/backoff.h"

struct ledger_space {
    UT_hash_handle hh;
    struct ledger_client *client;
    struct bookies_op op;
    bool is_asked, is_known;
    uint64_t free_bytes, total_bytes;
    size_t size;
    char id[];
};

static struct ledger_space *space_find(struct ledger_client *client, struct rt_bytes bookie) {
    struct ledger_space *space = NULL;
    if (client->spaces) HASH_FIND(hh, client->spaces, bookie.data, bookie.size, space);
    return space;
}

uint64_t ledger_client_free_bytes(struct ledger_client *client, struct rt_bytes bookie) {
    const struct ledger_space *space = space_find(client, bookie);
    return space ? space->free_bytes : 0;
}

static void space_free(struct ledger_space *space) {
    HASH_DEL(space->client->spaces, space);
    rt_free(space);
}

static void space_answered(struct bookies_op *op, enum bookies_result result,
                           const struct bookies_answer *answer) {
    struct ledger_space *space = rt_container_of(op, struct ledger_space, op);
    struct ledger_client *client = space->client;
    space->is_asked = false;
    space->is_known = result == BOOKIES_OK;
    // Zero means "unknown" and would be weighted like the median.
    if (!result) space->free_bytes = answer->free_bytes > 0 ? (uint64_t)answer->free_bytes : 1;
    if (!result) space->total_bytes = answer->total_bytes > 0 ? (uint64_t)answer->total_bytes : 0;
    if (result && !client->closed && client->options.weighs_space) {
        client->space_again = true;
        rt_timer_retry(&client->space_due, RT_RETRY_RARE);
    }
    if (client->closed) space_free(space);
    ledger_client_drop(client);
}

static void space_ask(struct ledger_space *space) {
    struct ledger_client *client = space->client;
    const struct bookies_request request = {.kind = PROTO_BK_BOOKIE_INFO};
    if (space->is_asked) return;
    space->is_asked = true;
    ledger_client_hold(client);
    bookies_send(client->options.bookies, &space->op, RT_BYTES(space->id, space->size), &request,
                 space_answered);
}

static struct ledger_space *space_add(struct ledger_client *client, struct rt_bytes bookie) {
    struct ledger_space *space = rt_alloc_zero(1, sizeof(*space) + bookie.size);
    space->client = client;
    space->size = bookie.size;
    memcpy(space->id, bookie.data, bookie.size);
    HASH_ADD_KEYPTR(hh, client->spaces, space->id, space->size, space);
    return space;
}

// Asks all registered bookies, or only those whose free space is unknown.
static void spaces_ask(struct ledger_client *client, bool only_unknown) {
    const struct bookie_registry *registry = client->options.registry;
    for (size_t i = 0; i < bookie_registry_count(registry); i++) {
        struct rt_bytes id = bookie_registry_at(registry, i)->id;
        struct ledger_space *space = space_find(client, id);
        if (!space) space = space_add(client, id);
        if (!only_unknown || !space->is_known) space_ask(space);
    }
}

static void spaces_fire(struct rt_timer *timer) {
    struct ledger_client *client = rt_container_of(timer, struct ledger_client, space_due);
    bool only_unknown = client->space_again;
    client->space_again = false;
    rt_timer_after(timer, client->options.space_interval_ms * RT_NS_PER_MS);
    spaces_ask(client, only_unknown);
}

void ledger_client_ask_space(struct ledger_client *client) {
    spaces_ask(client, false);
}

static void fullest_note(const struct ledger_space *space, struct rt_bytes id,
                         struct ledger_disk *fullest) {
    if (!space || !space->total_bytes || space->free_bytes > space->total_bytes) return;
    double used = (double)(space->total_bytes - space->free_bytes);
    unsigned percent = (unsigned)(100 * used / (double)space->total_bytes);
    if (percent >= fullest->used_percent)
        *fullest = (struct ledger_disk){id, space->total_bytes, percent};
}

struct ledger_disk ledger_client_fullest(struct ledger_client *client) {
    const struct bookie_registry *registry = client->options.registry;
    struct ledger_disk fullest = {0};
    for (size_t i = 0; i < bookie_registry_count(registry); i++) {
        struct rt_bytes id = bookie_registry_at(registry, i)->id;
        fullest_note(space_find(client, id), id, &fullest);
    }
    return fullest;
}

static const struct rt_bytes *ensemble_of(const struct ledger *ledger) {
    return ledger->metadata->segments[ledger->metadata->segment_count - 1].bookies;
}

void ledger_ask_space(struct ledger *ledger) {
    for (unsigned slot = 0; slot < ledger->shape.ensemble_size; slot++) {
        const struct rt_bytes id = ensemble_of(ledger)[slot];
        struct ledger_space *space = space_find(ledger->client, id);
        space_ask(space ? space : space_add(ledger->client, id));
    }
}

bool ledger_fullest(const struct ledger *ledger, struct ledger_disk *fullest) {
    *fullest = (struct ledger_disk){0};
    for (unsigned slot = 0; slot < ledger->shape.ensemble_size; slot++) {
        const struct rt_bytes id = ensemble_of(ledger)[slot];
        const struct ledger_space *space = space_find(ledger->client, id);
        if (space && space->is_asked) return false;
        if (space && space->is_known) fullest_note(space, id, fullest);
    }
    return true;
}

struct ledger_disks ledger_client_disks(struct ledger_client *client) {
    const struct bookie_registry *registry = client->options.registry;
    struct ledger_disks disks = {0};
    for (size_t i = 0; i < bookie_registry_count(registry); i++) {
        const struct ledger_space *space = space_find(client, bookie_registry_at(registry, i)->id);
        disks.is_awaited |= space && space->is_asked;
        if (!space || space->free_bytes > space->total_bytes) continue;
        disks.total_bytes += space->total_bytes;
        disks.free_bytes += space->free_bytes;
    }
    return disks;
}

void ledger_spaces_changed(struct ledger_client *client) {
    if (client->options.weighs_space) spaces_ask(client, true);
}

void ledger_spaces_init(struct ledger_client *client) {
    struct ledger_client_options *options = &client->options;
    rt_timer_init(&client->space_due, client->loop, spaces_fire, "ledger space");
    if (!options->space_interval_ms) options->space_interval_ms = 24 * 3600 * UINT64_C(1000);
    if (!options->weight_factor) options->weight_factor = 3;
    if (options->weighs_space) rt_timer_after(&client->space_due, 0);
}

// The space of a bookie that has not answered yet is freed with its answer.
void ledger_spaces_close(struct ledger_client *client) {
    for (struct ledger_space *space = client->spaces, *next; space; space = next) {
        next = space->hh.next;
        if (!space->is_asked) space_free(space);
    }
}
