// The requests below /admin/v2/standby that change the role: those of operators, and the partner's
// `join`. Each may be repeated. Only the leader gets here.
#include <stdio.h>
#include <string.h>

#include "broker/standby/drill.h"
#include "broker/standby/export.h"
#include "broker/standby/pair_internal.h"
#include "broker/types/admin_reply.h"
#include "runtime/http/http_url.h"

enum { SWITCH_TIMEOUT_MS = 60000, SWITCH_TIMEOUT_MAX_MS = 3600000, SWITCH_LAG_MS = 10000 };

// Lies in the arena of its request.
struct order {
    struct standby_pair *pair;
    struct rt_http_request *request;
    json_t *body;
    struct standby_greeting partner;
    struct standby_store store;
    struct standby_call call;
    struct ledger_store_op counter;
    char reason[2 * RT_WHY_SIZE];
};

static void request_reply_and_end(struct order *self, int status) {
    struct standby_pair *pair = self->pair;
    struct rt_buf text = {0};
    json_t *value = standby_pair_status(pair);
    rt_json_print(value, &text);
    json_decref(value);
    json_decref(self->body);
    if (status == 200)
        standby_request_reply(pair, self->request, status, "application/json", rt_buf_bytes(&text));
    else
        standby_request_refuse(pair, self->request, status, "%s", self->reason);
    rt_buf_fini(&text);
    standby_drop(pair);
}

#define REFUSE(self, status, ...)                                   \
    (snprintf((self)->reason, sizeof((self)->reason), __VA_ARGS__), \
     request_reply_and_end(self, status))

static void on_role_stored(struct standby_store *store, rt_err err) {
    struct order *self = rt_container_of(store, struct order, store);
    if (err) return REFUSE(self, 503, "the role may not have been stored; try again");
    request_reply_and_end(self, 200);
}

static void role_store_and_reply(struct order *self) {
    self->store.done = on_role_stored;
    standby_role_store(self->pair, &self->store);
}

static const char *role_name(const struct order *self) {
    return standby_state_name(self->pair->role.state);
}

static void refuse_for_wrong_role(struct order *self, const char *wanted) {
    REFUSE(self, 409, "the role of this cluster is %s, and this needs %s", role_name(self), wanted);
}

static bool is_body_flag_set(const struct order *self, const char *key) {
    return json_is_true(json_object_get(self->body, key));
}

// Returns NULL after refusing the order.
static const char *url_of(struct order *self, const char *key) {
    const char *url = rt_json_text_of(self->body, key);
    char address[RT_HTTP_ADDRESS_SIZE];
    bool is_valid = strlen(url) < STANDBY_URL_SIZE && rt_http_url_address(url, 0, address);
    for (const char *at = url; *at; at++) is_valid &= *at > ' ' && *at < 0x7f;
    if (!is_valid)
        REFUSE(self, 400, "%s is not the URL of an admin API, such as https://HOST:8443", key);
    else if (self->pair->options.config->authenticates && strncmp(url, "https:", 6) != 0)
        REFUSE(self, 400, "with authenticationEnabled the link needs an https URL, not %s", url);
    else
        return url;
    return NULL;
}

static void status_get(struct order *self) {
    request_reply_and_end(self, 200);
}

// PAIRING. The standby asks the primary, which stores the pair first.

// Returns false after refusing the order.
static bool join_request_check(struct order *self) {
    const struct standby_role *role = &self->pair->role, *partner = &self->partner.role;
    const char *cluster = self->pair->options.config->cluster;
    if (strncmp(self->partner.cluster, cluster, STANDBY_NAME_SIZE - 1) != 0)
        REFUSE(self, 409, "both clusters need the same clusterName, not %s and %s", cluster,
               self->partner.cluster);
    else if (role->state != STANDBY_UNPAIRED && role->state != STANDBY_PRIMARY)
        refuse_for_wrong_role(self, "a primary");
    else if (role->state == STANDBY_PRIMARY && role->pair != partner->pair)
        REFUSE(self, 409,
               "this cluster has the standby %s; end that pairing with "
               "`geminga region standby --off`",
               role->partner_url);
    else if (role->state == STANDBY_UNPAIRED && (partner->last_cut || partner->epoch > 1))
        REFUSE(self, 409,
               "the standby has the data of another pairing, or this cluster was restored "
               "or emptied. Promote the standby to keep its data, or empty it");
    else if (role->state == STANDBY_UNPAIRED && self->pair->activity != STANDBY_SERVING)
        REFUSE(self, 503, "this cluster does not serve yet; try again");
    else
        return true;
    return false;
}

static void on_join_greeting_reply(struct standby_call *call, rt_err err) {
    struct order *self = rt_container_of(call, struct order, call);
    struct standby_role *role = &self->pair->role;
    const struct standby_role *partner = &self->partner.role, *greeted = &call->greeting.role;
    if (err) return REFUSE(self, 409, "the primary cannot reach the standby: %s", call->why.text);
    if (greeted->pair != partner->pair || greeted->state != partner->state)
        return REFUSE(self, 409, "from the primary, %s leads to another cluster than the standby",
                      call->url);
    if (!join_request_check(self)) return;
    if (role->state == STANDBY_UNPAIRED)
        *role = (struct standby_role){.state = STANDBY_PRIMARY, .pair = partner->pair, .epoch = 1};
    snprintf(role->partner_url, sizeof(role->partner_url), "%s", call->url);
    role_store_and_reply(self);
}

// Calls the standby before accepting it. Copying needs only calls from the standby, so a primary
// that cannot call it would look healthy until its brokers restart or a switch is due.
static void join_begin(struct order *self) {
    const char *url = url_of(self, "url");
    if (!url || !join_request_check(self)) return;
    self->call.done = on_join_greeting_reply;
    self->call.is_nested = true;
    standby_call_start(self->pair, &self->call, url, "hello", (struct rt_bytes){0});
}

// The clusters must not have used the same ledger ids, since bookies may still have entries of
// deleted ledgers. The seed keeps this cluster's ledgers, so they must have all entries up to the
// promotion's cut.
static void on_ledger_id_counter_read(struct ledger_store_op *op, rt_err err) {
    struct order *self = rt_container_of(op, struct order, counter);
    struct standby_role *role = &self->pair->role;
    const struct standby_role *primary = &self->partner.role;
    if (err || role->state != STANDBY_FENCED)
        return REFUSE(self, 503, "the ledger ids could not be read; try again");
    if (role->last_cut < primary->complete.number)
        return REFUSE(self, 409,
                      "this cluster has gone back to a time before the cut of the promotion. Empty "
                      "it, and start it with geminga.startAsStandby=true");
    if (op->ledger > primary->fork_ledger)
        return REFUSE(self, 409,
                      "both clusters have used the same ledger ids since the promotion. Empty this "
                      "one, and start it with geminga.startAsStandby=true");
    *role = (struct standby_role){.state = STANDBY_FOLLOWING,
                                  .pair = role->pair,
                                  .epoch = primary->epoch,
                                  .journal_first = role->journal_next,
                                  .journal_last = role->journal_next,
                                  .journal_next = role->journal_next};
    snprintf(role->partner_url, sizeof(role->partner_url), "%s", self->call.url);
    role_store_and_reply(self);
}

static void on_join_reply(struct standby_call *call, rt_err err) {
    struct order *self = rt_container_of(call, struct order, call);
    struct standby_pair *pair = self->pair;
    self->partner = call->greeting;
    if (err) return REFUSE(self, 409, "%s", call->why.text);
    if (pair->role.state == STANDBY_FENCED && is_body_flag_set(self, "discard"))
        return ledger_store_next_id(pair->access.store, &self->counter, on_ledger_id_counter_read);
    if (pair->role.state != STANDBY_FOLLOWING) return refuse_for_wrong_role(self, "a standby");
    snprintf(pair->role.partner_url, sizeof(pair->role.partner_url), "%s", call->url);
    role_store_and_reply(self);
}

static void pairing_begin(struct order *self) {
    const enum standby_state state = self->pair->role.state;
    const char *primary = url_of(self, "activeUrl");
    if (!primary || !url_of(self, "url")) return;
    if (state == STANDBY_UNPAIRED)
        return REFUSE(self, 409,
                      "this cluster has data of its own. A standby starts empty, with "
                      "geminga.startAsStandby=true");
    if (state == STANDBY_FENCED && !is_body_flag_set(self, "discard"))
        return REFUSE(self, 409,
                      "this cluster may have messages that the promoted one lacks. Save them with "
                      "`geminga region export`, then add --discard");
    if (state != STANDBY_FOLLOWING && state != STANDBY_FENCED)
        return refuse_for_wrong_role(self, "a standby");
    self->call.done = on_join_reply;
    standby_call_start(self->pair, &self->call, primary, "join", rt_http_body(self->request));
}

static void pairing_end(struct order *self) {
    struct standby_pair *pair = self->pair;
    if (pair->stored.state == STANDBY_UNPAIRED && pair->role.state == STANDBY_UNPAIRED)
        return request_reply_and_end(self, 200);
    if (pair->role.state != STANDBY_PRIMARY) return refuse_for_wrong_role(self, "the primary");
    if (!pair->is_cleared)
        return REFUSE(self, 409,
                      "this cluster does not know whether its standby was promoted. If it was not, "
                      "run `geminga region promote` on this cluster first");
    pair->role = (struct standby_role){.state = STANDBY_UNPAIRED};
    role_store_and_reply(self);
}

// SWITCHING

static void on_switch_greeting_reply(struct standby_call *call, rt_err err) {
    struct order *self = rt_container_of(call, struct order, call);
    struct standby_pair *pair = self->pair;
    const struct standby_role *partner = &call->greeting.role;
    const json_t *timeout = json_object_get(self->body, "timeoutMs");
    const int64_t now_ms = standby_wall_ms(pair), lag_ms = now_ms - partner->complete.wall_ms;
    if (err) return REFUSE(self, 409, "the standby cannot be reached: %s", call->why.text);
    if (pair->role.state == STANDBY_STOPPING) return role_store_and_reply(self);
    if (pair->role.state != STANDBY_PRIMARY) return refuse_for_wrong_role(self, "the primary");
    if (partner->pair != pair->role.pair || partner->state != STANDBY_FOLLOWING)
        return REFUSE(self, 409, "the cluster at %s is not the standby of this one", call->url);
    if (standby_release_compare(call->greeting.release, pair->options.release))
        return REFUSE(self, 409, "a switch needs equal releases, not %s and %s",
                      pair->options.release, call->greeting.release);
    if (!partner->complete.number) return REFUSE(self, 503, "the standby is still being seeded");
    if (lag_ms > SWITCH_LAG_MS + (int64_t)pair->options.config->standby.interval_ms)
        return REFUSE(self, 503, "the standby is %lld s behind", (long long)lag_ms / 1000);
    pair->role.state = STANDBY_STOPPING;
    pair->role.deadline_ms = now_ms + (timeout ? json_integer_value(timeout) : SWITCH_TIMEOUT_MS);
    role_store_and_reply(self);
}

static void switch_begin(struct order *self) {
    const json_t *timeout = json_object_get(self->body, "timeoutMs");
    const json_int_t timeout_ms = json_integer_value(timeout);
    if (timeout && (timeout_ms < 1 || timeout_ms > SWITCH_TIMEOUT_MAX_MS))
        return REFUSE(self, 400, "timeoutMs must be from 1 to %d", SWITCH_TIMEOUT_MAX_MS);
    if (self->pair->role.state == STANDBY_STOPPING) return role_store_and_reply(self);
    if (self->pair->role.state != STANDBY_PRIMARY)
        return refuse_for_wrong_role(self, "the primary");
    self->call.done = on_switch_greeting_reply;
    standby_call_start(self->pair, &self->call, NULL, "hello", (struct rt_bytes){0});
}

static void switch_abort(struct order *self) {
    struct standby_role *role = &self->pair->role;
    if (role->state == STANDBY_STOPPING) role->state = STANDBY_PRIMARY;
    if (role->state != STANDBY_PRIMARY)
        return refuse_for_wrong_role(self, "a primary that has not handed over");
    role_store_and_reply(self);
}

// PROMOTING. Sent to a primary that waits for its standby, the order declares the standby
// unreachable.

static void promotion_decide(struct order *self) {
    struct standby_role *role = &self->pair->role;
    if (role->state == STANDBY_FOLLOWING && !role->complete.number)
        return REFUSE(self, 409, "the seed is not finished, so the standby has no complete cut");
    if (role->state == STANDBY_FOLLOWING)
        standby_promotion_begin(self->pair, role->epoch + 1, true);
    if (role->state == STANDBY_PRIMARY) role->is_partner_away = true;
    if (role->state != STANDBY_PRIMARY && role->state != STANDBY_PROMOTING)
        return refuse_for_wrong_role(self, "a standby");
    role_store_and_reply(self);
}

static void on_promotion_greeting_reply(struct standby_call *call, rt_err err) {
    struct order *self = rt_container_of(call, struct order, call);
    const struct standby_role *role = &self->pair->role;
    if (err == RT_ECANCELED) return REFUSE(self, 503, "the broker stops; try again");
    if (role->state == STANDBY_FOLLOWING && call->has_greeting &&
        !standby_is_partner(self->pair, &call->greeting.role))
        return REFUSE(self, 409,
                      "the cluster at %s is the primary no more: it was emptied, restored, or has "
                      "ended the pairing. A promotion cannot fence it, so stop it first",
                      call->url);
    if (role->state == STANDBY_FOLLOWING && call->has_answer)
        return REFUSE(self, 409,
                      "the other cluster answers at %s. `geminga region switch` loses nothing; "
                      "--force promotes anyway, and loses what came after the last cut",
                      call->url);
    promotion_decide(self);
}

// Greets the partner first, since its reply may report a handover; ids then need not be advanced.
static void promotion_begin(struct order *self) {
    const struct standby_role *role = &self->pair->role;
    if (role->state != STANDBY_FOLLOWING || !role->complete.number ||
        is_body_flag_set(self, "force"))
        return promotion_decide(self);
    self->call.done = on_promotion_greeting_reply;
    standby_call_start(self->pair, &self->call, NULL, "hello", (struct rt_bytes){0});
}

// BACKUPS

static void backups_serve(struct order *self) {
    struct standby_pair *pair = self->pair;
    json_t *body = self->body;
    standby_drill_answer(pair, self->request, body);
    json_decref(body);
    standby_drop(pair);
}

// ROUTES

static const struct route {
    const char *method, *name;
    void (*run)(struct order *self);  // NULL: the worker answers
    bool is_of_partner;
} routes[] = {{"GET", "status", status_get, false},
              {"POST", "pair", pairing_begin, false},
              {"POST", "off", pairing_end, false},
              {"POST", "switch", switch_begin, false},
              {"POST", "abort", switch_abort, false},
              {"POST", "promote", promotion_begin, false},
              {"GET", "backups", backups_serve, false},
              {"POST", "backups", backups_serve, false},
              {"POST", "hello", status_get, true},
              {"POST", "join", join_begin, true},
              {"POST", "cut", NULL, true},
              {"POST", "page", NULL, true},
              {"POST", "entries", NULL, true}};

static const struct route *route_find(struct rt_http_request *request) {
    for (size_t i = 0; i < sizeof(routes) / sizeof(routes[0]); i++) {
        if (strcmp(routes[i].name, rt_http_param(request, "*")) == 0 &&
            strcmp(routes[i].method, rt_http_method(request)) == 0)
            return &routes[i];
    }
    return NULL;
}

static const struct read_route {
    const char *name;
    void (*answer)(struct standby_pair *pair, struct rt_http_request *request);
} read_routes[] = {{"fork", standby_fork_answer},
                   {"export", standby_export_answer},
                   {"tail", standby_tail_answer}};

static void worker_dispatch(struct standby_pair *pair, struct rt_http_request *request,
                            const char *route, const struct standby_greeting *partner) {
    const enum standby_state state = pair->role.state;
    if (state == STANDBY_UNPAIRED || partner->role.pair != pair->role.pair)
        return standby_request_refuse(
            pair, request, 409,
            "this cluster is not the primary of that standby: it was emptied, "
            "restored, or has ended the pairing");
    if (state == STANDBY_FENCED || partner->role.epoch > pair->role.epoch)
        return standby_request_refuse(pair, request, 409, "this cluster is fenced");
    if (!pair->worker || !pair->worker->answer || pair->is_worker_ending)
        return standby_request_reply(pair, request, 202, "application/octet-stream",
                                     (struct rt_bytes){0});
    pair->worker->answer(pair->worker, request, route, partner);
}

void standby_pair_answer(struct standby_pair *pair, struct rt_http_request *request) {
    if (!standby_request_admit(pair, request)) return;
    for (size_t i = 0; i < sizeof(read_routes) / sizeof(read_routes[0]); i++) {
        if (strcmp(read_routes[i].name, rt_http_param(request, "*")) == 0 &&
            strcmp("POST", rt_http_method(request)) == 0)
            return read_routes[i].answer(pair, request);
    }
    const struct route *route = route_find(request);
    if (!route) return standby_request_refuse(pair, request, 404, BROKER_NO_ROUTE);
    struct order *self = rt_arena_zero(rt_http_arena(request), 1, sizeof(*self));
    if (route->is_of_partner && !standby_greeting_of(request, &self->partner))
        return standby_request_refuse(pair, request, 400, "the greeting is missing or malformed");
    if (route->is_of_partner) standby_greeting_apply(pair, &self->partner);
    if (!route->run) return worker_dispatch(pair, request, route->name, &self->partner);
    struct rt_why why = {{0}};
    if (rt_json_parse(rt_http_body(request), &self->body, &why))
        return standby_request_refuse(pair, request, 400, "the body is not JSON: %s", why.text);
    self->pair = pair;
    self->request = request;
    pair->holds++;
    route->run(self);
}
