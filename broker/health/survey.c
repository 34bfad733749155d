#include "broker/health/survey.h"

#include <stddef.h>
#include <string.h>

#include "broker/health/findings.h"
#include "broker/names/topic.h"
#include "runtime/backoff.h"

enum { ELECTION_MS = 3000 };
// Polled because only a repeated survey shows the current brokers and their leader.
enum { ELECTION_POLL_MS = 100 };
enum phase { PHASE_NEW, PHASE_BROKERS, PHASE_ALL, PHASE_RETRY, PHASE_REASONS };

#define V2 "/admin/v2/"
#define SUMMARIES V2 "broker-stats/topic-summaries?groups=true&"
#define FACT(name) offsetof(struct health_facts, name)

struct health_subject {
    const char *path;
    void (*take)(struct health_survey *self, const struct health_request *request);
    size_t fact;
    const char *name;  // for the finding `notAsked`; NULL: the lack has a finding of its own
};

// TAKING ANSWERS

static json_t **fact_slot_of(struct health_survey *self, const struct health_request *request) {
    return (json_t **)(void *)((char *)&self->facts + request->subject->fact);
}

// Returns whether the request has failed. 404 and 405 do not count: they mean that the broker is
// older, or that the listener is off.
static bool has_failed(const struct health_request *request) {
    return !request->answer && request->status != 404 && request->status != 405;
}

static json_t *failure_of(const struct health_request *request) {
    return request->status ? json_sprintf("the answer has status %d", request->status)
                           : json_string("no answer came");
}

static void fact_store(struct health_survey *self, const struct health_request *request) {
    json_t **fact = fact_slot_of(self, request);
    if (request->answer) {
        json_decref(*fact);
        *fact = json_incref(request->answer);
    }
    if (has_failed(request) && request->subject->name)
        json_object_set_new(self->facts.unasked, request->subject->name, failure_of(request));
}

static void damage_store(struct health_survey *self, const struct health_request *request) {
    fact_store(self, request);
    self->facts.is_damage_unknown = has_failed(request);
}

// Keeps only a few keys, because a role that may read the report is not always allowed to read the
// whole configuration.
static void config_store(struct health_survey *self, const struct health_request *request) {
    static const char *const keys[] = {"clusterName",
                                       "authenticationEnabled",
                                       "loadBalancerEnabled",
                                       "loadBalancerReportUpdateMaxIntervalMinutes",
                                       "managedLedgerDefaultEnsembleSize",
                                       "webSocketServiceEnabled"};
    if (!request->answer) return fact_store(self, request);
    for (size_t i = 0; i < sizeof(keys) / sizeof(keys[0]); i++) {
        json_t *value = json_object_get(request->answer, keys[i]);
        if (value) json_object_set(self->facts.config, keys[i], value);
    }
}

// Stores a broker's view. It is null if the broker has not answered, and {} if it has none or
// refuses the request.
static void view_store(struct health_survey *self, const struct health_request *request) {
    const char *told = json_string_value(json_object_get(request->answer, "brokerId"));
    const char *id = request->broker ? request->broker : told ? told : self->own_id;
    if (!request->broker && told)
        json_object_set_new(self->facts.config, "brokerId", json_string(told));
    if (!id) return fact_store(self, request);
    json_t *view = told && strcmp(told, id) == 0 ? json_incref(request->answer)
                   : !told && request->status    ? json_object()
                                                 : json_null();
    json_object_set_new(self->facts.views, id, view);
    if (has_failed(request)) json_object_set_new(self->failures, id, failure_of(request));
}

static const char *queried_broker_id(const struct health_survey *self,
                                     const struct health_request *request) {
    return request->broker ? request->broker : self->own_id;
}

static void topics_store(struct health_survey *self, const struct health_request *request) {
    const char *id = queried_broker_id(self, request);
    json_t *count = json_object_get(request->answer, "topicCount");
    json_array_extend(*fact_slot_of(self, request), json_object_get(request->answer, "topics"));
    if (count)
        json_object_set(self->counts, id, count);
    else
        json_object_set_new(self->failures, id, failure_of(request));
}

static void blocked_topics_store(struct health_survey *self, const struct health_request *request) {
    json_t *rows = json_object_get(request->answer, "groups"), *row;
    size_t i = 0;
    topics_store(self, request);
    json_array_foreach(rows, i, row)
        json_object_set_new(row, "broker", json_string(queried_broker_id(self, request)));
    json_array_extend(self->facts.groups, rows);
}

static void blocked_reason_store(struct health_survey *self, const struct health_request *request) {
    if (request->answer)
        json_object_set(json_array_get(self->facts.groups, request->group), "why", request->answer);
}

// SUBJECTS

static const struct health_subject load = {V2 "brokers/load-report", fact_store, FACT(load),
                                           "the brokers"},
                                   leader = {V2 "brokers/leaderBroker", fact_store, FACT(leader),
                                             NULL},
                                   absent = {HEALTH_ABSENT_PATH, fact_store, FACT(absent),
                                             "missing brokers"},
                                   view = {V2 "brokers/reachability", view_store, FACT(views),
                                           "what the broker reaches"},
                                   reason = {NULL, blocked_reason_store, 0, NULL};

static const struct health_subject of_cluster[] = {
    {V2 "brokers/metadata-servers", fact_store, FACT(servers), "the metadata servers"},
    {V2 "brokers/configuration/runtime", config_store, FACT(config), "the configuration"},
    {V2 "bookies/status", fact_store, FACT(bookies), NULL},
    {V2 "bookies/damage", damage_store, FACT(damage), NULL},
    {V2 "region/pair", fact_store, FACT(pair), "the standby"},
    {V2 "deletedTopics?latest=true", fact_store, FACT(deleted), "deleted topics"},
    {"/admin/v3/mqtt/shards", fact_store, FACT(mqtt), "MQTT's sessions"},
    {"/admin/v3/amqp/consumers?sort=unacknowledged_seconds&sort_reverse=true&page=1&page_size=10",
     fact_store, FACT(workers), "AMQP's consumers"}};

// Each broker knows only its own topics, and lists at most 5,000.
static const struct health_subject of_broker[] = {
    {SUMMARIES "limit=5&sort=msgRateIn", topics_store, FACT(busiest), NULL},
    {SUMMARIES "limit=5&sort=msgBacklog", topics_store, FACT(lagging), NULL},
    {SUMMARIES "limit=5000&sort=msgBacklog&state=blocked", blocked_topics_store, FACT(blocked),
     NULL}};
static_assert(HEALTH_TOPICS == 5 && HEALTH_GROUPS == 10);

// ROUNDS

static struct health_request *query_add(struct health_survey *self,
                                        const struct health_subject *subject, const char *id) {
    if (self->count == self->capacity) {
        struct health_request *former = self->queries;
        self->capacity = 2 * self->capacity + 16;
        self->queries = rt_arena_zero(&self->arena, self->capacity, sizeof(*former));
        if (former) memcpy(self->queries, former, self->count * sizeof(*former));
    }
    if (id && self->own_id && strcmp(id, self->own_id) == 0) id = NULL;
    struct health_request *request = &self->queries[self->count++];
    *request =
        (struct health_request){.broker = id ? rt_arena_text(&self->arena, rt_bytes_of(id)) : NULL,
                                .record = id ? json_object_get(self->records, id) : NULL,
                                .path = subject->path,
                                .subject = subject};
    return request;
}

// Processes the responses of a round. With `retries`, a request that failed at once is retried in
// the next round: a server that is starting or stopping soon serves or is gone.
static void replies_process(struct health_survey *self, bool retries) {
    const size_t count = self->count;
    self->count = 0;
    for (size_t i = 0; i < count; i++) {
        struct health_request request = self->queries[i];
        const bool may_pass = request.status ? request.status >= 500 : !request.is_late;
        if (retries && may_pass) {
            request.status = 0;
            self->queries[self->count++] = request;
        } else {
            request.subject->take(self, &request);
            json_decref(request.answer);
        }
    }
}

static json_t *registered_brokers(const struct health_survey *self) {
    return json_object_get(self->facts.load, "brokers");
}

static void brokers_query(struct health_survey *self) {
    query_add(self, &load, NULL);
    query_add(self, &leader, NULL);
}

static void all_facts_query(struct health_survey *self) {
    const char *id;
    json_t *record;
    self->facts.has_asked_for_bookies = true;
    query_add(self, &view, NULL);
    query_add(self, &absent, NULL);
    for (size_t i = 0; i < sizeof(of_cluster) / sizeof(of_cluster[0]); i++)
        query_add(self, &of_cluster[i], NULL);
    json_object_update(self->records, registered_brokers(self));
    json_object_foreach(registered_brokers(self), id, record) {
        if (!self->own_id || strcmp(id, self->own_id) != 0) query_add(self, &view, id);
        for (size_t i = 0; i < sizeof(of_broker) / sizeof(of_broker[0]); i++)
            query_add(self, &of_broker[i], id);
    }
}

// Returns the other brokers, as listed in the view of the broker that makes the report.
static json_t *peers_of(const struct health_survey *self) {
    const char *id = health_text_of(self->facts.config, "brokerId");
    return json_object_get(json_object_get(self->facts.views, id), "brokers");
}

static void retry_queries_add(struct health_survey *self) {
    const json_t *peer;
    size_t i = 0;
    if (self->count) self->pause_ms = (unsigned)RT_RETRY_NORMAL.first_ms;
    if (self->count) {
        brokers_query(self);
        query_add(self, &absent, NULL);
    }
    json_array_foreach(peers_of(self), i, peer) {
        const char *id = health_text_of(peer, "id"), *url = health_text_of(peer, "webUrl");
        if (!json_is_true(json_object_get(peer, "steppedAside")) ||
            json_object_get(self->records, id))
            continue;
        const char *key = strncmp(url, "https:", 6) == 0 ? "webServiceUrlTls" : "webServiceUrl";
        json_object_set_new(self->records, id, json_pack("{s:s}", key, url));
        query_add(self, &view, id);
    }
}

// Asks why the group's worst partition is blocked. The name of a subscription is encoded twice, as
// by Pulsar's tools.
static void blocked_reason_query(struct health_survey *self, size_t index) {
    const json_t *group = json_array_get(self->facts.groups, index);
    const char *topic = json_string_value(json_object_get(group, "partition"));
    const char *subscription = json_string_value(json_object_get(group, "subscription"));
    struct rt_buf path = {0}, once = {0};
    struct broker_name name;
    if (!topic || !subscription || broker_name_parse(rt_bytes_of(topic), &name)) return;
    const struct rt_bytes space = broker_name_namespace(&name);
    rt_buf_print(&path, V2 "persistent/%.*s/", (int)space.size, (const char *)space.data);
    broker_name_encode(name.local, &path);
    rt_buf_print(&path, "/subscription/");
    broker_name_encode(rt_bytes_of(subscription), &once);
    broker_name_encode(rt_buf_bytes(&once), &path);
    rt_buf_print(&path, "/why-blocked");
    struct health_request *request = query_add(self, &reason, health_text_of(group, "broker"));
    request->path = rt_arena_text(&self->arena, rt_buf_bytes(&path));
    request->group = index;
    rt_buf_fini(&once);
    rt_buf_fini(&path);
}

static void blocked_reasons_query(struct health_survey *self) {
    self->facts.groups = health_groups_merge(self->facts.groups);
    if (health_is_metadata_lost(&self->facts)) return;
    for (size_t i = 0; i < json_array_size(self->facts.groups) && i < HEALTH_GROUPS; i++) {
        if (health_group_has_finding(json_array_get(self->facts.groups, i)))
            blocked_reason_query(self, i);
    }
}

// Returns whether to wait and ask again, because just after a start or a failover the broker may
// not know the others or their leader yet.
static bool awaits_election(struct health_survey *self) {
    if ((json_object_size(registered_brokers(self)) && self->facts.leader) ||
        self->waited_ms >= ELECTION_MS)
        return false;
    self->waited_ms += self->pause_ms = ELECTION_POLL_MS;
    return true;
}

static void phase_begin(struct health_survey *self) {
    switch ((enum phase)self->phase) {
    case PHASE_NEW: return;
    case PHASE_BROKERS: return brokers_query(self);
    case PHASE_ALL: return all_facts_query(self);
    case PHASE_RETRY: return retry_queries_add(self);
    case PHASE_REASONS: return blocked_reasons_query(self);
    }
}

bool health_survey_next(struct health_survey *self) {
    self->pause_ms = 0;
    replies_process(self, self->phase == PHASE_ALL);
    if (self->phase == PHASE_BROKERS && !self->facts.load) return false;
    if (self->phase == PHASE_BROKERS && awaits_election(self)) self->phase = PHASE_NEW;
    while (self->phase < PHASE_REASONS) {
        self->phase++;
        phase_begin(self);
        if (self->count) return true;
    }
    return false;
}

void health_survey_init(struct health_survey *self, const char *own_id) {
    *self = (struct health_survey){.own_id = own_id,
                                   .records = json_object(),
                                   .counts = json_object(),
                                   .failures = json_object(),
                                   .facts = {.config = json_object(),
                                             .views = json_object(),
                                             .unasked = json_object(),
                                             .busiest = json_array(),
                                             .lagging = json_array(),
                                             .blocked = json_array(),
                                             .groups = json_array()}};
    if (own_id) json_object_set_new(self->facts.config, "brokerId", json_string(own_id));
}

// THE END

// Moves the topic with the largest value from one list to the other.
static void largest_topic_move(json_t *from, const char *member, json_t *to) {
    size_t best = 0;
    for (size_t i = 1; i < json_array_size(from); i++) {
        if (health_number_of(json_array_get(from, i), member) >
            health_number_of(json_array_get(from, best), member))
            best = i;
    }
    json_array_append(to, json_array_get(from, best));
    json_array_remove(from, best);
}

static json_t *top_topics_take(json_t *all, const char *member) {
    json_t *top = json_array();
    while (json_array_size(all) && json_array_size(top) < HEALTH_TOPICS)
        largest_topic_move(all, member, top);
    json_decref(all);
    return top;
}

// Records the failed requests as unanswered. Skips a broker that has left during the survey, and
// one that never responded, which already has a finding.
static void failures_record(struct health_survey *self) {
    const char *id;
    json_t *failure;
    json_object_foreach(self->failures, id, failure) {
        const json_t *own = json_object_get(self->facts.views, id);
        if (!json_object_get(registered_brokers(self), id)) {
            if (!json_object_size(own)) json_object_del(self->facts.views, id);
        } else if (!json_is_null(own)) {
            const char *name = rt_arena_print(&self->arena, "the topics of broker %s", id);
            json_object_set(self->facts.unasked, name, failure);
        }
    }
}

// Counts a broker that has stepped aside as running, although it is unregistered and may be
// unreachable.
static void stepped_aside_brokers_record(struct health_survey *self) {
    const json_t *peer;
    size_t i = 0;
    json_array_foreach(peers_of(self), i, peer) {
        const char *id = health_text_of(peer, "id");
        if (json_is_true(json_object_get(peer, "steppedAside")) &&
            !json_object_size(json_object_get(self->facts.views, id)))
            json_object_set_new(self->facts.views, id,
                                json_pack("{s:s}", "steppedAside", "Its log has the reason."));
    }
    for (i = json_array_size(self->facts.absent); i-- > 0;) {
        const char *id = health_text_of(json_array_get(self->facts.absent, i), "id");
        if (json_object_get(self->facts.views, id)) json_array_remove(self->facts.absent, i);
    }
}

json_t *health_survey_end(struct health_survey *self, uint64_t now_ms) {
    struct health_facts *facts = &self->facts;
    const char *id;
    json_t *count;
    replies_process(self, false);
    failures_record(self);
    stepped_aside_brokers_record(self);
    json_object_foreach(self->counts, id, count) facts->topics += json_integer_value(count);
    facts->busiest = top_topics_take(facts->busiest, "msgRateIn");
    facts->lagging = top_topics_take(facts->lagging, "msgBacklog");
    facts->now_ms = now_ms;
    json_t *report = health_report_make(facts);
    health_facts_fini(facts);
    json_decref(self->records);
    json_decref(self->counts);
    json_decref(self->failures);
    rt_arena_fini(&self->arena);
    return report;
}
