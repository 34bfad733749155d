// The state of a pair as this broker knows it, and the writing of the role. Each change asks for a
// review (pair.c).
#include <inttypes.h>
#include <string.h>

#include "broker/standby/pair_internal.h"
#include "runtime/backoff.h"
#include "runtime/log.h"

int64_t standby_wall_ms(const struct standby_pair *pair) {
    return (int64_t)(rt_machine_wall_ns(rt_loop_machine(pair->loop)) / RT_NS_PER_MS);
}

void standby_review_soon(struct standby_pair *pair) {
    if (pair->is_review_due) return;
    pair->is_review_due = true;
    rt_defer(pair->loop, &pair->review);
}

void standby_drop(struct standby_pair *pair) {
    pair->holds--;
    standby_review_soon(pair);
}

// WHETHER THE BROKER SERVES

// Returns whether the partner has a higher epoch. That holds even while the fenced role cannot be
// stored.
static bool is_superseded(const struct standby_pair *pair) {
    return pair->has_partner && pair->partner.role.epoch > pair->stored.epoch &&
           !standby_has_bug(pair, STANDBY_BUG_IGNORES_EPOCH);
}

static bool role_lets_serve(const struct standby_pair *pair) {
    const bool awaits_role =
        pair->options.config->standby.starts_as_standby && !pair->membership.is_founded;
    if (!pair->is_known || pair->closed) return false;
    if (pair->stored.state == STANDBY_UNPAIRED) return !awaits_role;
    return pair->stored.state == STANDBY_PRIMARY && pair->is_cleared && !is_superseded(pair);
}

bool standby_wants_marker(const struct standby_pair *pair) {
    return role_lets_serve(pair) || pair->activity != STANDBY_IDLE;
}

// A switch stores its state and then looks for the brokers' serving markers. A broker creates its
// marker and then reads the state. So at least one of the two sees the other.
bool standby_pair_may_serve(const struct standby_pair *pair) {
    return role_lets_serve(pair) && !pair->is_broker_outdated &&
           (pair->activity != STANDBY_IDLE || pair->membership.is_read_since_marker);
}

const char *standby_pair_block_reason(const struct standby_pair *pair) {
    const enum standby_state state = pair->stored.state;
    if (state == STANDBY_UNPAIRED || role_lets_serve(pair)) return NULL;
    if (state == STANDBY_PRIMARY && is_superseded(pair)) return "fenced";
    if (state == STANDBY_PRIMARY) return pair->link_problem.text[0] ? "waiting" : NULL;
    return state == STANDBY_STOPPING ? "switching" : standby_state_name(state);
}

void standby_pair_set_activity(struct standby_pair *pair, enum standby_activity activity) {
    pair->activity = activity;
    pair->is_broker_outdated &= activity != STANDBY_IDLE;
    standby_review_soon(pair);
}

// THE ROLE

static void stored_role_set(struct standby_pair *pair, const struct standby_role *role) {
    if (role->state != pair->stored.state)
        rt_log_info("standby", "the role of the cluster is %s epoch=%" PRId64 " cut=%" PRId64,
                    standby_state_name(role->state), role->epoch, role->complete.number);
    if (role->state != STANDBY_PRIMARY && role->state != STANDBY_STOPPING) pair->is_cleared = true;
    if (role->state != STANDBY_UNPAIRED) pair->membership.is_founded = true;
    if (role->pair != pair->stored.pair) pair->has_partner = false;
    pair->is_broker_outdated |=
        pair->activity != STANDBY_IDLE && standby_role_is_promoted_since(role, pair->stored.epoch);
    pair->stored = *role;
    pair->is_known = true;
    standby_review_soon(pair);
}

void standby_role_adopt(struct standby_pair *pair, const struct standby_role *role) {
    stored_role_set(pair, role);
    pair->role = *role;
}

static void waiters_notify(struct rt_list *waiters, rt_err err) {
    struct rt_list told, *link;
    rt_list_init(&told);
    rt_list_splice(&told, waiters);
    while ((link = rt_list_pop_front(&told))) {
        struct standby_store *store = rt_container_of(link, struct standby_store, link);
        store->done(store, err);
    }
}

void standby_resign(struct standby_pair *pair) {
    pair->leads = pair->is_changed = false;
    pair->membership.needs_role = true;
    standby_review_soon(pair);
}

static void on_role_stored(struct meta_client_op *op, rt_err err,
                           const struct proto_zk_reply *reply) {
    struct standby_pair *pair = rt_container_of(op, struct standby_pair, store_op);
    (void)reply;
    pair->is_storing = false;
    if (err) standby_resign(pair);
    if (!err) stored_role_set(pair, &pair->storing);
    waiters_notify(&pair->being_stored, err);
    standby_drop(pair);
}

// Writes through the session that holds the leader record, so a former leader's write has no
// effect.
static void role_write(struct standby_pair *pair) {
    const struct rt_bytes path = RT_BYTES_LITERAL(STANDBY_ROLE_PATH);
    struct meta_client *client = pair->access.meta;
    struct rt_buf text = {0};
    json_t *value = standby_role_json(&pair->role);
    rt_json_print(value, &text);
    json_decref(value);
    pair->storing = pair->role;
    pair->is_changed = false;
    pair->is_storing = true;
    pair->holds++;
    rt_list_splice(&pair->being_stored, &pair->unstored);
    if (pair->role.state == STANDBY_UNPAIRED)
        meta_client_delete(client, &pair->store_op, path, -1, on_role_stored);
    else if (pair->stored.state == STANDBY_UNPAIRED)
        meta_client_create(client, &pair->store_op, path, rt_buf_bytes(&text),
                           PROTO_ZK_MODE_PERSISTENT, NULL, on_role_stored);
    else
        meta_client_set(client, &pair->store_op, path, rt_buf_bytes(&text), -1, on_role_stored);
    rt_buf_fini(&text);
}

void standby_role_store(struct standby_pair *pair, struct standby_store *store) {
    pair->is_changed = pair->leads;
    if (store) rt_list_push_back(&pair->unstored, &store->link);
    standby_review_soon(pair);
}

void standby_role_flush(struct standby_pair *pair) {
    if (!pair->leads) waiters_notify(&pair->unstored, RT_ERESET);
    if (pair->is_changed && !pair->is_storing) role_write(pair);
}

// THE WORKER

void standby_problem_set(struct standby_pair *pair, const char *text) {
    if (!*text) pair->failures = 0;
    if (strcmp(text, pair->problem.text) == 0) return;
    if (*text) rt_log_warn("standby", "the copy does not advance: %s", text);
    rt_why_write(&pair->problem, "%s", text);
}

void standby_worker_ended(struct standby_pair *pair, bool has_failed) {
    pair->failures = has_failed ? pair->failures + 1 : 0;
    pair->next_worker_ns =
        rt_loop_now(pair->loop) + rt_retry_ns(pair->loop, RT_RETRY_SHORT, pair->failures);
    pair->worker = NULL;
    pair->is_worker_ending = false;
    ledger_store_suspend(pair->access.store, pair->closed != NULL);
    standby_drop(pair);
}
