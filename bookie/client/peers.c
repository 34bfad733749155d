// The state of each bookie: unanswered bytes, errors and quarantine.
#include <string.h>

#include "bookie/client/bookies_internal.h"
#include "bookie/client/registry.h"
#include "bookie/client/slow.h"

// Upper estimate of what an add has besides its payload.
enum { REQUEST_OVERHEAD = 512 };

struct bookies_peer *bookies_peer_of(const struct bookies *bookies, struct rt_bytes id) {
    struct bookies_peer *peer = NULL;
    if (bookies->peers) HASH_FIND(hh, bookies->peers, id.data, id.size, peer);
    return peer;
}

struct bookies_peer *bookies_peer_get(struct bookies *bookies, struct rt_bytes id) {
    struct bookies_peer *peer = bookies_peer_of(bookies, id);
    if (peer) return peer;
    peer = rt_alloc_zero(1, sizeof(*peer) + id.size);
    peer->bookies = bookies;
    peer->channels =
        rt_alloc_zero(bookies->options.channels + PLACES_EXTRA, sizeof(struct bookies_channel *));
    rt_list_init(&peer->waiting);
    peer->id_size = id.size;
    if (id.size > 0) memcpy(peer->id, id.data, id.size);
    HASH_ADD_KEYPTR(hh, bookies->peers, peer->id, peer->id_size, peer);
    return peer;
}

void bookies_peer_free(struct bookies_peer *peer) {
    rt_free(peer->channels);
    rt_free(peer);
}

// UNANSWERED BYTES

void bookies_peer_charge(struct bookies_peer *peer, size_t bytes) {
    peer->pending_bytes += bytes;
    peer->bookies->stats.pending_bytes += bytes;
}

void bookies_peer_release(struct bookies_peer *peer, size_t bytes) {
    struct bookies *bookies = peer->bookies;
    peer->pending_bytes -= bytes;
    bookies->stats.pending_bytes -= bytes;
    if (peer->pending_bytes > bookies->options.pending_bytes_low) return;
    while (!rt_list_is_empty(&peer->waiting)) {
        struct bookies_op *op = rt_container_of(peer->waiting.next, struct bookies_op, link);
        bookies_op_end_later(bookies, op, BOOKIES_OK);
    }
}

size_t bookies_peer_pending(const struct bookies_peer *peer, size_t size) {
    return size >= BOOKIES_BULK_BYTES ? peer->large_bytes : peer->pending_bytes - peer->large_bytes;
}

bool bookies_is_full(const struct bookies *bookies, struct rt_bytes bookie, size_t size) {
    // Called before every add. Nearly always even the sum over all bookies is below one bookie's
    // limit.
    size_t max = bookies->options.pending_bytes_max, request = size + REQUEST_OVERHEAD;
    if (bookies->stats.pending_bytes + request <= max) return false;
    const struct bookies_peer *peer = bookies_peer_of(bookies, bookie);
    size_t pending = peer ? bookies_peer_pending(peer, request) : 0;
    return pending && pending + request > max;
}

// QUARANTINE

static bool is_trouble(enum bookies_result result) {
    return result == BOOKIES_FAILED || result == BOOKIES_TIMED_OUT ||
           result == BOOKIES_TOO_MANY_REQUESTS;
}

static void blame(struct bookies_peer *peer) {
    struct bookies *bookies = peer->bookies;
    const struct bookies_options *options = &bookies->options;
    uint64_t now = rt_loop_now(bookies->loop);
    if (now - peer->errors_ns > options->quarantine_interval_ms * RT_NS_PER_MS) {
        peer->errors = 0;
        peer->errors_ns = now;
    }
    if (++peer->errors != options->quarantine_errors) return;
    peer->quarantined_at = bookies->answers + 1;
    peer->quarantined_until_ns = now + options->quarantine_ms * RT_NS_PER_MS;
    rt_log_warn(
        "bookies", "a bookie is quarantined because of errors id=%.*s errors=%u for_ms=%llu",
        (int)peer->id_size, peer->id, peer->errors, (unsigned long long)options->quarantine_ms);
}

// If requests to several bookies time out while no bookie answers, the fault is the client's.
static bool is_cut_off(struct bookies_peer *peer) {
    peer->timed_out_at = peer->bookies->answers + 1;
    for (const struct bookies_peer *other = peer->bookies->peers; other; other = other->hh.next) {
        if (other != peer && other->timed_out_at == peer->timed_out_at) return true;
    }
    return false;
}

static void timeouts_excuse(struct bookies *bookies) {
    for (struct bookies_peer *peer = bookies->peers; peer; peer = peer->hh.next) {
        if (peer->timed_out_at != bookies->answers + 1) continue;
        peer->errors = 0;
        if (peer->quarantined_at == peer->timed_out_at)
            peer->quarantined_until_ns = peer->latency.slow_until_ns;
    }
}

void bookies_peer_ended(struct bookies_peer *peer, enum bookies_result result) {
    if (result != BOOKIES_OK) peer->bookies->stats.failures++;
    if (result == BOOKIES_TIMED_OUT) peer->bookies->stats.timeouts++;
    peer->bookies->answers += bookies_result_is_answer(result);
    if (result == BOOKIES_TIMED_OUT && is_cut_off(peer)) return timeouts_excuse(peer->bookies);
    if (is_trouble(result)) blame(peer);
}

void bookies_blame(struct bookies *bookies, struct rt_bytes bookie) {
    if (!bookies->closed) blame(bookies_peer_get(bookies, bookie));
}

bool bookies_is_quarantined(const struct bookies *bookies, struct rt_bytes bookie) {
    const struct bookies_peer *peer = bookies_peer_of(bookies, bookie);
    return peer && rt_loop_now(bookies->loop) < peer->quarantined_until_ns;
}

bool bookies_is_silent(const struct bookies *bookies, struct rt_bytes bookie) {
    const struct bookies_peer *peer = bookies_peer_of(bookies, bookie);
    return peer && peer->is_silent;
}

bool bookies_is_last_resort(const struct bookies *bookies, struct rt_bytes bookie) {
    return bookies_is_silent(bookies, bookie) || bookies_is_quarantined(bookies, bookie);
}

bool bookies_is_slow(const struct bookies *bookies, struct rt_bytes bookie) {
    const struct bookies_peer *peer = bookies_peer_of(bookies, bookie);
    return peer && rt_loop_now(bookies->loop) < peer->latency.slow_until_ns;
}

bool bookies_any_is_slow(const struct bookies *bookies) {
    return rt_loop_now(bookies->loop) < bookies->slow_until_ns;
}

bool bookies_is_near(struct bookies *bookies, struct rt_bytes bookie) {
    if (!bookies->topology || !bookie_registry_find(bookies->options.registry, bookie))
        return false;
    return bookies_peer_zone(bookies_peer_get(bookies, bookie)) == BOOKIES_ZONE_OWN &&
           !bookies_is_quarantined(bookies, bookie);
}
