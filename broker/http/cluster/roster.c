#include "broker/http/cluster/roster.h"

#include <inttypes.h>

#include "broker/cluster/owners/owners.h"
#include "broker/health/health.h"
#include "broker/http/call/http_server.h"
#include "runtime/machine.h"

#define ROSTER_PATH "/loadbalance/geminga-brokers"

enum {
    // The delay between a broker's registration and its roster entry. Brokers that have not read
    // the registration yet would report it as missing.
    ENLIST_MS = 1000,
    SIGN_OFF_MS = 1000,
    STOPPED_SHOWN_MS = 24 * 3600 * 1000
};

struct admin_roster {
    struct broker_admin *admin;
    struct meta_records *records;
    struct meta_record_op op, sign_off;
    struct rt_timer timer;
    struct rt_arena arena;
    struct rt_bytes path;
    const struct rt_bytes *names;  // of the records that are left to look at, for a place
    size_t name_count;
    const char *candidate, *replaced;  // paths: the record being read; the one to delete
    int64_t session;  // of the registration for which the record is written; 0: there is none
    bool is_enlisted, was_enlisted;  // for that registration; for any
    bool is_busy, is_leaving, is_signing_off;
};

static const char *path_of(const char *id, struct rt_arena *arena) {
    struct rt_buf path = {0};
    rt_buf_print(&path, ROSTER_PATH "/");
    broker_name_encode(rt_bytes_of(id), &path);
    const char *text = rt_arena_text(arena, rt_buf_bytes(&path));
    rt_buf_fini(&path);
    return text;
}

static bool is_registered(const struct broker_admin *admin, const char *id) {
    return broker_peers_find(broker_owners_peers(admin->site->owners), id) != NULL;
}

static uint64_t wall_ms(const struct broker_admin *admin) {
    return rt_machine_wall_ns(rt_loop_machine(admin->loop)) / RT_NS_PER_MS;
}

// SIGNING OFF

static void end_if_idle(struct admin_roster *self) {
    struct broker_admin *admin = self->admin;
    if (self->is_busy || self->is_signing_off) return;
    rt_timer_cancel(&self->timer);
    rt_arena_fini(&self->arena);
    rt_free(self);
    admin->roster = NULL;
    admin_call_ended(admin);
}

static void on_signed_off(struct meta_record_op *op, rt_err err) {
    struct admin_roster *self = rt_container_of(op, struct admin_roster, sign_off);
    (void)err;  // then the broker counts as missing
    self->is_signing_off = false;
    end_if_idle(self);
}

void admin_roster_abandon(struct broker_admin *admin) {
    struct admin_roster *self = admin->roster;
    if (!self || self->is_leaving) return;
    self->is_leaving = true;
    if (self->is_busy) meta_record_cancel(&self->op);
    end_if_idle(self);
}

void broker_admin_sign_off(struct broker_admin *admin) {
    struct admin_roster *self = admin->roster;
    if (!self || self->is_leaving) return;
    self->is_leaving = self->is_signing_off = true;
    if (self->is_busy) meta_record_cancel(&self->op);
    const char *record =
        rt_arena_print(&self->arena, "{\"stoppedMs\":%" PRIu64 "}", wall_ms(admin));
    meta_record_write(self->records, &self->sign_off, self->path, rt_bytes_of(record), -1,
                      on_signed_off);
    uint64_t since_ns = 0;
    const bool may_succeed = meta_records_are_reachable(self->records, &since_ns);
    rt_timer_after(&self->timer, may_succeed ? SIGN_OFF_MS * RT_NS_PER_MS : 0);
}

// ENLISTING

static void on_enlist_attempt_done(struct meta_record_op *op, rt_err err) {
    struct admin_roster *self = rt_container_of(op, struct admin_roster, op);
    self->is_busy = false;
    if (self->is_leaving) return end_if_idle(self);
    self->is_enlisted = !err;
    self->was_enlisted |= !err;
    rt_timer_after(&self->timer, ENLIST_MS * RT_NS_PER_MS);
}

// RT_ENOTFOUND means that another new broker has replaced that roster entry. The next attempt seeks
// another entry.
static void on_old_entry_removed(struct meta_record_op *op, rt_err err) {
    struct admin_roster *self = rt_container_of(op, struct admin_roster, op);
    if (err || self->is_leaving) return on_enlist_attempt_done(op, err);
    meta_record_create(self->records, op, self->path, RT_BYTES_LITERAL("{}"),
                       on_enlist_attempt_done);
}

static void old_entry_replace(struct admin_roster *self) {
    if (!self->replaced) return on_old_entry_removed(&self->op, RT_OK);
    meta_record_delete(self->records, &self->op, rt_bytes_of(self->replaced), -1,
                       on_old_entry_removed);
}

static void next_candidate_entry_read(struct admin_roster *self);

// Prefers to replace the roster entry of a stopped broker, so that a rolling update hides no
// missing broker.
static void on_candidate_entry_read(struct meta_record_op *op, rt_err err) {
    struct admin_roster *self = rt_container_of(op, struct admin_roster, op);
    if ((err && err != RT_ENOTFOUND) || self->is_leaving) return on_enlist_attempt_done(op, err);
    if (!err) self->replaced = self->candidate;
    if (!err && !rt_bytes_equal(op->data, RT_BYTES_LITERAL("{}"))) return old_entry_replace(self);
    next_candidate_entry_read(self);
}

static void next_candidate_entry_read(struct admin_roster *self) {
    struct rt_buf name = {0};
    self->candidate = NULL;
    while (!self->candidate && self->name_count) {
        rt_buf_clear(&name);
        if (broker_name_decode(self->names[--self->name_count], &name)) continue;
        const char *id = rt_arena_text(&self->arena, rt_buf_bytes(&name));
        if (!is_registered(self->admin, id)) self->candidate = path_of(id, &self->arena);
    }
    rt_buf_fini(&name);
    if (!self->candidate) return old_entry_replace(self);
    meta_record_read(self->records, &self->op, rt_bytes_of(self->candidate), &self->arena, NULL,
                     on_candidate_entry_read);
}

static void on_roster_listed(struct meta_record_op *op, rt_err err) {
    struct admin_roster *self = rt_container_of(op, struct admin_roster, op);
    if ((err && err != RT_ENOTFOUND) || self->is_leaving) return on_enlist_attempt_done(op, err);
    self->names = op->names;
    self->name_count = err ? 0 : op->name_count;
    self->replaced = NULL;
    next_candidate_entry_read(self);
}

static void on_own_entry_written(struct meta_record_op *op, rt_err err) {
    struct admin_roster *self = rt_container_of(op, struct admin_roster, op);
    if (err != RT_ENOTFOUND || self->is_leaving) return on_enlist_attempt_done(op, err);
    if (self->was_enlisted)
        return on_old_entry_removed(op, RT_OK);  // it is no successor of another broker
    meta_record_list(self->records, op, RT_BYTES_LITERAL(ROSTER_PATH), &self->arena, NULL,
                     on_roster_listed);
}

static void on_enlist_timer(struct rt_timer *timer) {
    struct admin_roster *self = rt_container_of(timer, struct admin_roster, timer);
    if (self->is_leaving) {
        if (self->is_signing_off) meta_record_cancel(&self->sign_off);
        return;
    }
    // Writes the roster entry again after each new registration, since it can be removed or
    // replaced while the broker is unregistered.
    const struct broker_peers *peers = broker_owners_peers(self->admin->site->owners);
    const struct broker_peer *own =
        peers->is_known ? broker_peers_find(peers, admin_broker_id(self->admin)) : NULL;
    const int64_t session = own ? own->session : 0;
    const bool is_new = session != self->session;
    self->session = session;
    if (is_new) self->is_enlisted = false;
    if (is_new || !session || self->is_enlisted)
        return rt_timer_after(timer, (session ? ENLIST_MS : 100) * RT_NS_PER_MS);
    self->is_busy = true;
    meta_record_write(self->records, &self->op, self->path, RT_BYTES_LITERAL("{}"), -1,
                      on_own_entry_written);
}

void admin_roster_open(struct broker_admin *admin) {
    if (admin_guest(admin)) return;
    struct admin_roster *self = admin->roster = RT_NEW(struct admin_roster);
    self->admin = admin;
    self->records = admin->site->topics->storage->access.records;
    self->path = rt_bytes_of(path_of(admin_broker_id(admin), &self->arena));
    rt_timer_init(&self->timer, admin->loop, on_enlist_timer, "admin.roster");
    rt_timer_after(&self->timer, 0);
}

// ROUTES. call->result has the ids that are left to look at, and then the answer.

struct absent_call {
    struct admin_call call;
    size_t next;
};

static void next_absent_broker_read(struct admin_call *call);

static void on_absent_broker_read(struct admin_call *call, rt_err err) {
    struct absent_call *self = rt_container_of(call, struct absent_call, call);
    if (err && err != RT_ENOTFOUND) return admin_refuse_err(call, err, NULL);
    json_t *record = err ? NULL : admin_record(call);
    if (!err && !record) return;
    json_t *id = json_array_get(call->result, self->next);
    json_t *stopped = json_object_get(record, "stoppedMs");
    const bool is_old = stopped && json_integer_value(stopped) <
                                       (json_int_t)wall_ms(call->admin) - STOPPED_SHOWN_MS;
    if (!record || is_old || is_registered(call->admin, json_string_value(id)))
        json_array_remove(call->result, self->next);
    else
        json_array_set_new(call->result, self->next++,
                           json_pack("{s:O, s:O*}", "id", id, "stoppedMs", stopped));
    json_decref(record);
    next_absent_broker_read(call);
}

static void next_absent_broker_read(struct admin_call *call) {
    const size_t next = rt_container_of(call, struct absent_call, call)->next;
    const char *id;
    while ((id = json_string_value(json_array_get(call->result, next))) &&
           is_registered(call->admin, id))
        json_array_remove(call->result, next);
    if (!id) return admin_reply_json(call, json_incref(call->result));
    if (admin_path_set(call, "%s", path_of(id, call->arena)))
        admin_read(call, on_absent_broker_read);
}

static void on_roster_listed_for_get(struct admin_call *call, rt_err err) {
    if (err && err != RT_ENOTFOUND) return admin_refuse_err(call, err, NULL);
    call->result = err ? json_array() : admin_names(call);
    next_absent_broker_read(call);
}

static void get_absent_brokers(struct admin_call *call) {
    if (!broker_owners_peers(call->site->owners)->is_known)
        return admin_refuse(call, 503, "The other brokers are not known yet");
    if (admin_path_set(call, ROSTER_PATH)) admin_list(call, on_roster_listed_for_get);
}

static void on_absent_broker_deleted(struct admin_call *call, rt_err err) {
    if (err) return admin_refuse_err(call, err, "No broker with this id is missing or stopped");
    admin_reply_empty(call);
}

static void delete_absent_broker(struct admin_call *call) {
    const char *id = admin_param(call, "broker");
    if (is_registered(call->admin, id)) return admin_refuse(call, 409, "This broker is registered");
    if (admin_path_set(call, "%s", path_of(id, call->arena)))
        admin_delete(call, on_absent_broker_deleted);
}

static const struct admin_route routes[] = {
    {"GET", HEALTH_ABSENT_PATH, ADMIN_MONITOR, get_absent_brokers, sizeof(struct absent_call),
     "Get the brokers that are missing, or were stopped within a day"},
    {"DELETE", HEALTH_ABSENT_PATH "/:broker", ADMIN_SUPERUSER, delete_absent_broker,
     .help = "Forget a missing or stopped broker"},
};
const struct admin_table admin_absent_brokers = ADMIN_TABLE(routes);
