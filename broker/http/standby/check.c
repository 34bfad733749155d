// Asks all topics of a namespace whether they are ready for a switch. The call about the namespace
// sends a request for each bundle, which ends at its owner. Both answer:
//
//   {"objection": "TOPIC: WHY", "transactions": ["MOST/LEAST"], "ends": {"TOPIC": "LEDGER:ENTRY"},
//    "torn": {"TOPIC": "MOST/LEAST MOST/LEAST"}}
//
// The checks "near" and "sent" add {"sends": {"TOPIC": BOOLEAN}}. False: the topic's own list of
// clusters lacks the other one. True: it is replicated there, and has durable subscriptions.
//
// All topics are asked, also after an objection, because the question makes them send their state.
#include <inttypes.h>

#include "broker/http/call/bundle_calls.h"
#include "broker/http/standby/job.h"
#include "broker/http/topics/topic_call.h"
#include "broker/parts/offsets/equal.h"
#include "broker/parts/queues/halves/halves.h"
#include "broker/parts/queues/scheduled/scheduled.h"
#include "broker/parts/replication/positions/moves.h"
#include "broker/parts/replication/replication.h"
#include "broker/parts/replication/settling.h"
#include "broker/parts/standby/standby.h"
#include "broker/parts/transactions/figures.h"
#include "broker/service/definitions/definitions.h"

enum { TRANSACTIONS_MAX = 100, ENDS_MAX = 2000, CHECK_PATIENCE_MS = 15000 };
enum { AWAIT_MS = 1500, AWAIT_PAUSE_MS = 20 };

static const struct check {
    const char *word;
    enum broker_standby_check of_topic;
    bool
        wants_no_halves;  // open half messages and delayed ones do not survive a change of the mode
    bool wants_no_lack;
    bool wants_refill;    // of a standby that has resumed with the beat in `barrier`
    bool passes_floors;   // of a restore, before the mode is on
    bool wants_no_doubt;  // of the cluster's role
    // Also before positions are handed over: a subscription without its settings takes no retries.
    bool wants_definitions;
    bool lists_senders;
    bool lists_ends, tells_subscriptions;  // in place of a check
} checks[] = {
    {"open", .of_topic = BROKER_STANDBY_OPEN},
    {"refilled", .of_topic = BROKER_STANDBY_OPEN, .wants_refill = true},
    {"sure", .of_topic = BROKER_STANDBY_OPEN, .wants_no_doubt = true},
    {"near", .of_topic = BROKER_STANDBY_NEAR, .wants_no_lack = true, .wants_definitions = true,
     .lists_senders = true},
    {"connected", .of_topic = BROKER_STANDBY_CONNECTED},
    {"sent", .of_topic = BROKER_STANDBY_SENT, .wants_no_lack = true, .wants_definitions = true,
     .lists_senders = true},
    {"alone", .of_topic = BROKER_STANDBY_SENT, .wants_no_halves = true, .passes_floors = true},
    {"fed", .of_topic = BROKER_STANDBY_FED, .passes_floors = true},
    {"settled", .of_topic = BROKER_STANDBY_SETTLED, .wants_no_lack = true,
     .wants_definitions = true},
    {"ends", .lists_ends = true},
    {"told", .tells_subscriptions = true},
    {"whole", .of_topic = BROKER_STANDBY_OPEN, .wants_no_lack = true}};

struct check_call {
    struct topic_call topic;  // its `result` has the findings
    const struct check *check;
    uint64_t barrier;
    struct admin_bundle_calls shares;
    uint32_t listed, visited;
    const char *space;  // of a call about all bundles, like the next two
    size_t bundle_at;
    struct broker_ask owner;
};

static struct check_call *check_of(struct admin_call *call) {
    return rt_container_of(topic_call_of(call), struct check_call, topic);
}

static json_t *findings_new(void) {
    return json_pack("{s:[], s:{}, s:{}, s:{}}", "transactions", "ends", "torn", "sends");
}

static void objection_note(struct check_call *self, const char *subject, const char *why) {
    if (!why || json_object_get(self->topic.call.result, "objection")) return;
    const char *text = rt_arena_print(self->topic.call.arena, "%s: %s", subject, why);
    json_object_set_new(self->topic.call.result, "objection", broker_json_text(rt_bytes_of(text)));
}

// ONE BUNDLE

static void end_note(struct check_call *self, const struct broker_topic *topic) {
    json_t *ends = json_object_get(self->topic.call.result, "ends");
    struct rt_bytes end = broker_standby_end(topic);
    json_t *torn = json_object_get(self->topic.call.result, "torn");
    const uint8_t *space = end.size ? memchr(end.data, ' ', end.size) : NULL;
    if (space && json_object_size(torn) < ENDS_MAX)
        json_object_set_new(torn, topic->full,
                            broker_json_text(rt_bytes_skip(end, (size_t)(space - end.data) + 1)));
    if (space) end.size = (size_t)(space - end.data);
    if (end.size && json_object_size(ends) < ENDS_MAX)
        json_object_set_new(ends, topic->full, broker_json_text(end));
    if (!end.size && topic->settings.standby && !managed_ledger_is_shadow(topic->log))
        objection_note(self, topic->full, "its end is not stored yet");
}

static void sender_note(struct check_call *self, const struct broker_topic *topic) {
    const bool sends = !broker_replication_leaves_out(topic);
    const struct broker_subscription *durable = topic->subscriptions;
    while (durable && !durable->cursor) durable = durable->hh.next;
    if (sends && !(durable && replication_has_partners(topic))) return;
    json_object_set_new(json_object_get(self->topic.call.result, "sends"), topic->full,
                        json_boolean(sends));
}

static void transaction_note(struct check_call *self, const struct broker_topic *topic) {
    json_t *open = json_object_get(self->topic.call.result, "transactions");
    struct broker_txn_figures figures;
    if (topic->settings.standby != BROKER_STANDBY_DRAINS) return;
    broker_txn_topic_figures(topic, &figures);
    if (!figures.open || json_array_size(open) == TRANSACTIONS_MAX) return;
    const char *id = rt_arena_print(self->topic.call.arena, "%" PRIu64 "/%" PRIu64,
                                    figures.oldest.most, figures.oldest.least);
    if (!broker_json_has_text(open, id)) json_array_append_new(open, json_string(id));
}

static void each_check(struct topic_call *call) {
    struct check_call *self = check_of(&call->call);
    struct broker_topic *topic = call->topic;
    const struct broker_halves *halves = broker_halves_of(topic);
    if (topic->state != BROKER_TOPIC_READY) return topic_next(call);
    self->visited++;
    if (self->check->lists_ends) {
        end_note(self, topic);
        return topic_next(call);
    }
    if (self->check->lists_senders) sender_note(self, topic);
    if (self->check->tells_subscriptions) {
        objection_note(self, topic->full, broker_standby_tell_subscriptions(topic));
        objection_note(self, topic->full, broker_offsets_tell_floor(topic));
        return topic_next(call);
    }
    if (self->check->wants_no_doubt && topic->settings.standby == BROKER_STANDBY_ASKS)
        objection_note(self, topic->full, "its broker still doubts its role");
    if (self->check->wants_refill)
        objection_note(self, topic->full, replication_refill_poll(topic, self->barrier));
    if (self->check->passes_floors)
        objection_note(self, topic->full, broker_offsets_pass_floor(topic));
    if (self->check->wants_no_lack) objection_note(self, topic->full, broker_standby_lack(topic));
    objection_note(self, topic->full, broker_standby_objection(topic, self->check->of_topic));
    transaction_note(self, topic);
    if (halves && self->check->wants_no_halves && topic->settings.standby) {
        const struct broker_halves_summary summary = broker_halves_summary(halves);
        if (summary.open + summary.parked + summary.moving)
            objection_note(self, topic->full, "it has half messages without a verdict");
    }
    if (self->check->wants_no_halves && topic->settings.standby && broker_scheduled_count(topic))
        objection_note(self, topic->full, "delayed messages wait on it");
    topic_next(call);
}

// Topics that have moved to another broker meanwhile were passed over.
static void bundle_end(struct topic_call *call) {
    struct check_call *self = check_of(&call->call);
    if (self->visited < self->listed)
        objection_note(self, admin_param(&call->call, "bundle"), "the topics of this bundle move");
    topic_reply_result(call);
}

static void on_listed(struct admin_call *call, rt_err err) {
    struct check_call *self = check_of(call);
    if (err && err != RT_ENOTFOUND) return admin_refuse_err(call, err, NULL);
    size_t count = err ? 0 : call->steps.record.name_count;
    struct broker_name *names = rt_arena_zero(call->arena, count + 1, sizeof(*names));
    struct rt_buf full = {0};
    rt_buf_print(&full, "persistent://%s/%s/", admin_param(call, "tenant"),
                 admin_param(call, "namespace"));
    for (size_t i = 0, prefix = full.size; i < count; i++, full.size = prefix) {
        struct broker_name *name = &names[self->listed];
        if (broker_name_decode(call->steps.record.names[i], &full) ||
            !broker_range_has(&self->shares.range, rt_buf_bytes(&full)) ||
            broker_name_parse(rt_arena_copy(call->arena, rt_buf_bytes(&full)), name))
            continue;
        self->listed += !broker_name_is_of_transactions(name);
    }
    rt_buf_fini(&full);
    self->topic.call.result = findings_new();
    topic_run_names(&self->topic, names, self->listed, each_check, bundle_end);
}

// The list has to have the topics that other brokers have created.
static void on_current(struct broker_steps *steps, rt_err err) {
    struct admin_call *call = rt_container_of(steps, struct admin_call, steps);
    if (err) return on_listed(call, err);
    admin_list(call, on_listed);
}

static void bundle_here(struct admin_call *call) {
    if (admin_path(call, "/managed-ledgers/%s/%s/persistent", admin_param(call, "tenant"),
                   admin_param(call, "namespace")))
        broker_steps_read_current(&call->steps, on_current);
}

// `unowned` saves a second lookup. If the bundle has got an owner since, bundle_end objects.
static void bundle_begin(struct check_call *self) {
    struct admin_call *call = &self->topic.call;
    if (!admin_query_is_true(call, "unowned", false))
        return admin_bundle_calls(call, &self->shares, bundle_here);
    if (admin_bundle_take(call, &self->shares.range)) bundle_here(call);
}

// ALL BUNDLES

void standby_forward(struct admin_call *call, struct admin_forward *forward, const char *method,
                     const char *path) {
    const struct broker_urls own = {"", "", admin_web_url(call->admin),
                                    admin_web_tls_url(call->admin)};
    admin_forward(call, forward, admin_forward_url(call, &own), method, path);
}

static void bundle_next(struct check_call *self);

static void on_bundle(struct admin_forward *forward) {
    struct check_call *self = check_of(forward->call);
    json_t *findings = self->topic.call.result, *answer = NULL;
    const char *why = "its answer cannot be read";
    if (!admin_forward_is_ok(forward))
        (void)broker_peer_refusal(&forward->peer, &why);
    else
        RT_IGNORE(broker_json_parse(forward->peer.body, &answer, NULL));
    if (!json_is_object(answer)) objection_note(self, "A bundle cannot be checked", why);
    json_array_extend(json_object_get(findings, "transactions"),
                      json_object_get(answer, "transactions"));
    if (json_object_size(json_object_get(findings, "ends")) < ENDS_MAX)
        json_object_update(json_object_get(findings, "ends"), json_object_get(answer, "ends"));
    if (json_object_size(json_object_get(findings, "torn")) < ENDS_MAX)
        json_object_update(json_object_get(findings, "torn"), json_object_get(answer, "torn"));
    json_object_update(json_object_get(findings, "sends"), json_object_get(answer, "sends"));
    json_object_update_missing(findings, answer);
    json_decref(answer);
    bundle_next(self);
}

static void bundle_ask(struct check_call *self, enum broker_owner owner) {
    struct admin_call *call = &self->topic.call;
    char bundle[BROKER_RANGE_TEXT_SIZE];
    if (admin_is_closing(call->admin))
        return topic_refuse(&self->topic, 503, "The broker is stopping");
    broker_range_print(&self->shares.range, bundle);
    const char *path = rt_arena_print(call->arena, "/admin/v2/namespaces/%s/%s/standby/check?%s%s",
                                      self->space, bundle, rt_http_query_text(call->http),
                                      owner == BROKER_OWNER_NOBODY ? "&unowned=true" : "");
    self->shares.forward = (struct admin_forward){.done = on_bundle};
    if (owner != BROKER_OWNER_OTHER)
        return standby_forward(call, &self->shares.forward, "GET", path);
    admin_forward(call, &self->shares.forward, admin_forward_url(call, &self->owner.urls), "GET",
                  path);
}

// After an error this broker gets the request, and redirects it if necessary.
static void on_owner(struct broker_ask *ask, rt_err err) {
    struct rt_arena arena = ask->arena;  // a refusal frees `ask`
    bundle_ask(rt_container_of(ask, struct check_call, owner),
               err ? BROKER_OWNER_SELF : ask->owner);
    rt_arena_fini(&arena);
}

// Looks the owner up, since a redirect costs a TLS handshake while producers are stopped.
static void bundle_next(struct check_call *self) {
    const struct broker_admin_site *site = self->topic.call.site;
    if (!broker_bundle_at(self->topic.call.body, self->bundle_at++, &self->shares.range))
        return topic_reply_result(&self->topic);
    self->owner = (struct broker_ask){.space = rt_bytes_of(self->space),
                                      .hash = self->shares.range.low,
                                      .only_looks = true,
                                      .done = on_owner};
    if (broker_owners_have(site->owners, site->topics->loop, &self->owner))
        return bundle_ask(self, BROKER_OWNER_SELF);
    broker_owners_ask(site->owners, site->topics->loop, &self->owner);
}

static void definitions_check(struct check_call *self) {
    struct admin_call *call = &self->topic.call;
    const char *peer = admin_query(call, "peer");
    const char *space = self->space;
    const uint64_t barrier = self->barrier;
    if (!self->check->wants_definitions || !peer || !barrier) return;
    if (!broker_definitions_pass_barrier(call->site->service, space, barrier) ||
        !broker_definitions_are_drained(call->site->service, space, peer))
        objection_note(self, space, "its definitions have not all arrived");
}

static void on_bundles(struct admin_call *call, rt_err err) {
    struct check_call *self = check_of(call);
    if (err) return admin_finish_space(call, err);
    if (rt_http_param(call->http, "bundle")) return bundle_begin(self);
    self->topic.call.result = findings_new();
    self->space = rt_arena_print(call->arena, "%s/%s", admin_param(call, "tenant"),
                                 admin_param(call, "namespace"));
    definitions_check(self);
    bundle_next(self);
}

// Returns NULL after refusing the call.
static const struct check *check_find(struct admin_call *call) {
    const char *word = admin_query(call, "check");
    for (size_t i = 0; word && i < sizeof(checks) / sizeof(checks[0]); i++) {
        if (strcmp(word, checks[i].word) == 0) return &checks[i];
    }
    admin_refuse(call, 400,
                 "Give "
                 "check=open|refilled|sure|near|connected|sent|alone|fed|settled|ends|told|whole");
    return NULL;
}

static void get_check(struct admin_call *call) {
    const struct check *check = check_find(call);
    if (!check || !standby_number_read(call, "barrier", &check_of(call)->barrier)) return;
    check_of(call)->check = check;
    if (!admin_name_is_valid(admin_param(call, "tenant")) ||
        !admin_name_is_valid(admin_param(call, "namespace")))
        return admin_refuse(call, 412, "A standby namespace is named TENANT/NAMESPACE");
    admin_bundles(call, on_bundles);
}

// REPEATING A CHECK FOR THE OTHER CLUSTER, which would pay round trips for each try

struct await_call {
    struct standby_call base;
    const struct check *check;
    uint64_t until_ns;
};

static struct await_call *await_of(struct standby_job *job) {
    return rt_container_of(standby_call_of(job), struct await_call, base);
}

static void await_try(struct standby_job *job);

static void on_tried(struct standby_job *job) {
    const struct await_call *self = await_of(job);
    if (self->base.objection && rt_loop_now(job->site->topics->loop) < self->until_ns)
        return standby_pause(job, AWAIT_PAUSE_MS, await_try);
    json_t *answer = json_object();
    if (self->base.objection)
        json_object_set_new(answer, "objection",
                            broker_json_text(rt_bytes_of(self->base.objection)));
    standby_reply(job, answer);
}

static void await_try(struct standby_job *job) {
    if (standby_has_peer(job)) standby_check(job, await_of(job)->check->word, on_tried);
}

static void get_await(struct admin_call *call) {
    struct await_call *self = rt_container_of(call, struct await_call, base.call);
    const struct check *check = check_find(call);
    if (!check || !standby_number_read(call, "barrier", &self->base.barrier)) return;
    self->check = check;
    self->until_ns = rt_loop_now(call->site->topics->loop) + AWAIT_MS * RT_NS_PER_MS;
    standby_call_begin(call, await_try);
}

static const struct admin_route routes[] = {
    {"GET", STANDBY_PATH "/check", ADMIN_SUPERUSER, get_check, sizeof(struct check_call),
     "For brokers: ask the topics of a standby namespace whether they are drained"},
    {"GET", "/admin/v2/namespaces/:tenant/:namespace/:bundle/standby/check", ADMIN_SUPERUSER,
     get_check, sizeof(struct check_call), "For brokers: the same for the topics of a bundle"},
    {"GET", STANDBY_PATH "/await", ADMIN_SUPERUSER, get_await, sizeof(struct await_call),
     "For the other cluster: wait a moment until the topics of a standby namespace are drained"},
};
const struct admin_table admin_standby_check = ADMIN_TABLE(routes);

// ASKING, for the other calls

static void objection_end(struct standby_call *self, const char *why) {
    self->objection = why ? rt_arena_text(self->call.arena, rt_bytes_of(why)) : NULL;
    standby_pause(&self->job, 0, self->checked);
}

// Takes the findings, or copies `failure`.
static void check_end(struct standby_call *self, json_t *findings, const char *failure) {
    const char *why = failure ? failure : json_string_value(json_object_get(findings, "objection"));
    json_decref(self->findings);
    self->findings = findings;
    objection_end(self, why);
}

static void on_checked(struct admin_forward *forward) {
    struct standby_call *self = rt_container_of(forward, struct standby_call, forward);
    const char *why = "The answer of a broker cannot be read";
    json_t *findings = NULL;
    if (!admin_forward_is_ok(forward))
        (void)broker_peer_refusal(&forward->peer, &why);
    else
        RT_IGNORE(broker_json_parse(forward->peer.body, &findings, NULL));
    check_end(self, findings, json_is_object(findings) ? NULL : why);
}

void standby_check_at(struct standby_job *job, const struct broker_urls *urls, const char *path,
                      standby_step *next) {
    struct standby_call *self = standby_call_of(job);
    self->checked = next;
    self->forward = (struct admin_forward){.done = on_checked};
    if (!urls) return standby_forward(&self->call, &self->forward, "GET", path);
    admin_forward(&self->call, &self->forward, admin_forward_url(&self->call, urls), "GET", path);
}

void standby_check(struct standby_job *job, const char *check, standby_step *next) {
    standby_check_at(
        job, NULL,
        rt_arena_print(&job->arena,
                       "/admin/v2/namespaces/%s/standby/check?check=%s&peer=%s&barrier=%" PRIu64,
                       job->space, check, job->peer, standby_call_of(job)->barrier),
        next);
}

static void on_peer_checked(struct standby_job *job) {
    const char *why = json_string_value(json_object_get(job->answer, "objection"));
    if (why) why = rt_arena_print(&job->arena, "In cluster %s, %s", job->peer, why);
    objection_end(standby_call_of(job), job->trouble[0] ? job->trouble : why);
}

void standby_check_peer_at(struct standby_job *job, const char *suffix, standby_step *next) {
    standby_call_of(job)->checked = next;
    standby_ask(job, "GET", suffix, "", CHECK_PATIENCE_MS, on_peer_checked);
}

void standby_check_peer(struct standby_job *job, const char *check, standby_step *next) {
    standby_check_peer_at(job,
                          rt_arena_print(&job->arena, "/check?check=%s&peer=%s&barrier=%" PRIu64,
                                         check, job->site->cluster, standby_call_of(job)->barrier),
                          next);
}

void standby_await_peer(struct standby_job *job, const char *check, standby_step *next) {
    standby_check_peer_at(job,
                          rt_arena_print(&job->arena, "/await?check=%s&barrier=%" PRIu64, check,
                                         standby_call_of(job)->barrier),
                          next);
}

static void on_open(struct standby_job *job) {
    job->trouble[0] = '\0';
    standby_call_of(job)->opened(job);
}

void standby_await_open(struct standby_job *job, standby_step *next) {
    standby_call_of(job)->opened = next;
    standby_await_peer(job, "open", on_open);
}
