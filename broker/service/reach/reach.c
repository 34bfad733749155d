#include "broker/service/reach/reach.h"

#include <assert.h>

#include "broker/config/config.h"
#include "broker/service/reach/bookie_probes.h"
#include "broker/service/reach/fences.h"
#include "broker/service/reach/reports.h"
#include "broker/topic/topic.h"
#include "runtime/metrics/metrics.h"

// A tick is a tenth of the session timeout, within these limits.
enum { TICK_MIN_MS = 500, TICK_MAX_MS = 1000, TICKS_PER_SESSION = 10 };

enum {
    // A verdict must last longer than a report or an answer stays current. So brokers that notice
    // the same outage at different times do not step aside for each other.
    LEAVE_TICKS = REACH_SILENT_TICKS + 2,
    // The wait before serving again doubles each time, and is reset once the broker has served for
    // CALM_TICKS.
    RETURN_TICKS = 6,
    RETURN_TICKS_MAX = 96,
    CALM_TICKS = 300
};

struct broker_reach {
    struct broker_service *service;
    struct broker_reach_options options;
    struct broker_service_hook hook;
    struct rt_timer tick;
    uint64_t tick_ms;
    struct reach_peers peers;
    struct reach_bookies bookies;
    struct reach_reports reports;
    struct reach_topics topics;
    struct reach_fences fences;

    enum reach_verdict state;  // REACH_SERVES, or why the broker has stepped aside
    unsigned state_ticks;      // since it has stepped aside or returned
    unsigned contrary_ticks;   // in a row whose verdict was against the state
    unsigned return_ticks;
    bool had_metadata;   // in the last tick
    bool lacks_bookies;  // for the default quorums
    // A topic stalled while a bookie was silent, so its namespace may need more bookies, or
    // specific ones. The flag is kept while the broker has stepped aside, since it then has no
    // topics to check.
    bool has_stalled;
    bool has_written_problem;

    struct rt_gauge aside, unreachable;
    struct rt_counter steps;
    struct rt_task closing;
};

static const char *const problems[] = {
    [REACH_SERVES] = NULL,
    [REACH_NO_BOOKIES] = "It reaches too few bookies, while another broker reaches enough.",
    [REACH_NO_BROKERS] = "A link between it and a broker that serves is cut.",
    [REACH_NO_METADATA] = "It does not reach the metadata service, while another broker does.",
    [REACH_ISOLATED] =
        "It reaches neither the metadata service nor all other brokers, and it "
        "cannot write to its ledgers."};

static void reach_close(struct broker_service_hook *hook);

// Returns the broker's reachability state, or NULL if it was not started, or is closing.
static struct broker_reach *reach_of(const struct broker_service *first) {
    if (!first->loop) return NULL;
    assert(first->index == 0);
    rt_list_each (node, &first->hooks) {
        struct broker_service_hook *hook = rt_container_of(node, struct broker_service_hook, link);
        if (hook->close == reach_close) return rt_container_of(hook, struct broker_reach, hook);
    }
    return NULL;
}

// WHAT THIS BROKER SEES

static bool has_metadata(const struct broker_reach *self) {
    return !reach_probe_is_silent(&self->reports.probe);
}

// With fewer bookies, some entry of a ledger cannot reach its ack quorum.
static unsigned bookies_needed(const struct broker_config *config) {
    int64_t needed = config->ensemble - (config->write_quorum - config->ack_quorum);
    return needed > 1 ? (unsigned)needed : 1;
}

struct survey {
    bool has_peers;
    bool has_unreachable_peer;
    bool has_sound_answer;  // a broker has just answered that it serves and reaches everything
    bool has_sound_report;  // the same by a report of any age
    bool has_problem;       // in a current report
};

static struct survey peers_summarize(const struct broker_reach *self) {
    struct survey survey = {0};
    for (const struct reach_peer *peer = self->peers.items; peer; peer = peer->hh.next) {
        if (!peer->record) continue;
        const struct reach_report report = reach_report_of(peer);
        survey.has_peers = true;
        survey.has_unreachable_peer |= reach_peer_is_unreachable(peer);
        survey.has_sound_answer |= peer->is_sound && !reach_probe_is_silent(&peer->probe);
        survey.has_sound_report |= !report.is_aside && !report.lacks_bookies;
        survey.has_problem |= reach_peer_is_reporting(peer) && reach_report_has_problem(&report);
    }
    return survey;
}

// Starts watching for fences just before the metadata service counts as silent, so before another
// broker can fence.
static bool should_probe_for_fencing(const struct broker_reach *self) {
    return !self->state && self->reports.probe.ticks >= REACH_SILENT_TICKS - 1;
}

static void on_topics_inspected(struct reach_topics *topics,
                                const struct reach_topic_facts *facts) {
    struct broker_reach *self = rt_container_of(topics, struct broker_reach, topics);
    if (!self->state)
        self->has_stalled = facts->has_stalled && reach_bookies_count_silent(&self->bookies);
    if (should_probe_for_fencing(self))
        reach_fences_probe(&self->fences, self->bookies.connections, facts);
}

static void topics_inspect_if_needed(struct broker_reach *self, unsigned silent_bookies) {
    if (!silent_bookies) self->has_stalled = false;
    if (!should_probe_for_fencing(self)) reach_fences_forget(&self->fences);
    if (!self->state && (silent_bookies || should_probe_for_fencing(self)))
        reach_topics_inspect(&self->topics);
}

// THE VERDICT

static enum reach_verdict verdict_by_reports(const struct broker_reach *self,
                                             const struct reach_report *own) {
    struct reach_report *reports = rt_alloc((HASH_COUNT(self->peers.items) + 1) * sizeof(*reports));
    size_t count = 0;
    reports[count++] = *own;
    for (const struct reach_peer *peer = self->peers.items; peer; peer = peer->hh.next) {
        if (reach_peer_is_reporting(peer)) reports[count++] = reach_report_of(peer);
    }
    enum reach_verdict verdict = reach_verdict_of(reports, count);
    rt_free(reports);
    return verdict;
}

// Without the metadata service a broker that has stepped aside does not return, since it could not
// get bundles.
static enum reach_verdict verdict_without_metadata(const struct broker_reach *self,
                                                   const struct survey *survey) {
    if (survey->has_sound_answer) return REACH_NO_METADATA;
    if (survey->has_unreachable_peer && (self->lacks_bookies || self->fences.has_fenced))
        return REACH_ISOLATED;
    return self->state;
}

// Returns how many ticks a new verdict must last before the state changes. A broker without
// metadata waits for about its session timeout: until then no other broker can take its bundles,
// and its loaded topics work.
static unsigned ticks_before_state_change(const struct broker_reach *self,
                                          const struct survey *survey) {
    uint64_t session_ticks = self->service->config->session_timeout_ms / self->tick_ms;
    if (self->state) return survey->has_sound_report ? self->return_ticks : RETURN_TICKS;
    if (has_metadata(self) || session_ticks <= LEAVE_TICKS + REACH_SILENT_TICKS) return LEAVE_TICKS;
    return self->fences.has_fenced ? LEAVE_TICKS : (unsigned)session_ticks - REACH_SILENT_TICKS;
}

static void state_change(struct broker_reach *self, enum reach_verdict state) {
    if (state) {
        bool is_repeated = self->return_ticks && self->state_ticks < CALM_TICKS;
        self->return_ticks = is_repeated ? 2 * self->return_ticks : RETURN_TICKS;
        if (self->return_ticks > RETURN_TICKS_MAX) self->return_ticks = RETURN_TICKS_MAX;
        rt_counter_add(&self->steps, 1);
        rt_log_error("broker",
                     "the broker steps aside, and other brokers take its bundles and clients "
                     "reason=\"%s\"",
                     problems[state]);
    } else {
        rt_log_info("broker", "the broker serves again");
    }
    self->state = state;
    self->state_ticks = self->contrary_ticks = 0;
    rt_gauge_set(&self->aside, state != REACH_SERVES);
    self->options.changed(self->options.context, state != REACH_SERVES);
}

static void verdict_apply(struct broker_reach *self, enum reach_verdict verdict,
                          const struct survey *survey) {
    if (self->state_ticks < CALM_TICKS) self->state_ticks++;
    // Restarts the count when the metadata service is back. Ticks from the outage must not count
    // towards the shorter wait that applies now, since the links do not all return at once.
    if (has_metadata(self) && !self->had_metadata) self->contrary_ticks = 0;
    self->had_metadata = has_metadata(self);
    if ((verdict == REACH_SERVES) == (self->state == REACH_SERVES)) {
        self->state = verdict;
        self->contrary_ticks = 0;
    } else if (++self->contrary_ticks >= ticks_before_state_change(self, survey)) {
        state_change(self, verdict);
    }
}

// Reports are written only while some broker has a problem, and once after that.
static void on_tick(struct rt_timer *timer) {
    struct broker_reach *self = rt_container_of(timer, struct broker_reach, tick);
    const struct survey survey = peers_summarize(self);
    json_t *unreachable = reach_peers_unreachable(&self->peers);
    rt_timer_after(timer, self->tick_ms * RT_NS_PER_MS);
    rt_gauge_set(&self->unreachable, (int64_t)json_array_size(unreachable));
    self->lacks_bookies =
        survey.has_peers &&
        reach_bookies_are_lacking(&self->bookies, bookies_needed(self->service->config));
    unsigned silent_bookies = survey.has_peers ? reach_bookies_count_silent(&self->bookies) : 0;
    topics_inspect_if_needed(self, silent_bookies);
    struct reach_report own = {self->options.id, unreachable,
                               self->lacks_bookies || self->has_stalled,
                               self->state != REACH_SERVES, silent_bookies};
    verdict_apply(self,
                  has_metadata(self) ? verdict_by_reports(self, &own)
                                     : verdict_without_metadata(self, &survey),
                  &survey);
    own.is_aside = self->state != REACH_SERVES;
    bool has_problem = reach_report_has_problem(&own);
    if (has_problem || self->has_written_problem || survey.has_problem)
        reach_reports_write(&self->reports, &own);
    self->has_written_problem = has_problem;
    json_decref(unreachable);

    reach_reports_tick(&self->reports, survey.has_peers);
    reach_peers_tick(&self->peers);
    if (survey.has_peers) reach_bookies_tick(&self->bookies);
}

// ANSWERS

// A probe has no key, so it runs on the first loop.
static void on_peer_probe_request(struct broker_remote_request *request) {
    const struct broker_reach *self = request->service->index ? NULL : reach_of(request->service);
    const uint8_t is_sound = self && !self->state && !self->lacks_bookies && has_metadata(self);
    broker_remote_answer(request, NULL, RT_BYTES(&is_sound, 1));
}

void broker_reach_serve(struct broker_service *service) {
    static const struct broker_remote_handler handler = {
        .name = REACH_HANDLER, .run = on_peer_probe_request, .is_of_broker = true};
    broker_remote_handler_add(service, &handler);
}

const char *broker_reach_problem(const struct broker_service *first) {
    const struct broker_reach *self = reach_of(first);
    return self ? problems[self->state] : NULL;
}

json_t *broker_reach_describe(const struct broker_service *first) {
    const struct broker_reach *self = reach_of(first);
    const struct reach_peers *peers = self ? &self->peers : &(struct reach_peers){0};
    json_t *brokers = json_array();
    for (const struct reach_peer *peer = peers->items; peer; peer = peer->hh.next) {
        if (!peer->record) continue;
        json_array_append_new(brokers, json_pack("{s:s, s:O?, s:b, s:b}", "id", peer->id, "webUrl",
                                                 json_object_get(peer->record, "webUrl"),
                                                 "steppedAside", reach_report_of(peer).is_aside,
                                                 "refusesLogin", peer->refuses));
    }
    return json_pack("{s:s?, s:o, s:o}", "steppedAside", broker_reach_problem(first),
                     "unreachableBrokers", reach_peers_unreachable(peers), "brokers", brokers);
}

// STARTING AND CLOSING

static void metrics_register(struct broker_reach *self) {
    struct rt_metrics *metrics = rt_loop_machine(self->service->loop)->metrics;
    rt_gauge_register(&self->aside, metrics, "geminga_broker_stepped_aside",
                      "1 while the broker is cut off and leaves its work to other brokers.", NULL);
    rt_counter_register(&self->steps, metrics, "geminga_broker_stepped_aside_total",
                        "Times that the broker has stepped aside.", NULL);
    rt_gauge_register(&self->unreachable, metrics, "geminga_broker_unreachable_brokers",
                      "Other brokers that do not answer this one.", NULL);
}

void broker_reach_start(struct broker_service *first, const struct broker_reach_options *options) {
    struct broker_reach *self = RT_NEW(struct broker_reach);
    struct ledger_access *access = &first->topics->storage->access;
    uint64_t tick_ms = first->config->session_timeout_ms / TICKS_PER_SESSION;
    assert(!reach_of(first));
    self->service = self->peers.service = self->topics.first = first;
    self->options = *options;
    self->tick_ms = tick_ms < TICK_MIN_MS   ? TICK_MIN_MS
                    : tick_ms > TICK_MAX_MS ? TICK_MAX_MS
                                            : tick_ms;
    // A writer replaces a silent bookie only after an add has timed out, so only a longer stall
    // shows that the topic needs this bookie.
    self->topics.stalled_ns =
        (BOOKIES_CALL_TIMEOUT_MS + REACH_SILENT_TICKS * self->tick_ms) * RT_NS_PER_MS;
    self->topics.done = on_topics_inspected;
    self->reports = (struct reach_reports){
        .peers = &self->peers, .id = options->id, .web_url = options->web_url};
    reach_reports_open(&self->reports, access);
    reach_bookies_open(&self->bookies, access);
    metrics_register(self);
    self->hook.close = reach_close;
    broker_service_ref(first);
    broker_service_hook_add(first, &self->hook);
    rt_timer_init(&self->tick, first->loop, on_tick, "broker.reach");
    rt_timer_after(&self->tick, self->tick_ms * RT_NS_PER_MS);
}

void broker_reach_stop(struct broker_service *first) {
    struct broker_reach *self = reach_of(first);
    if (self) rt_timer_cancel(&self->tick);
}

static void on_bookies_closed(struct rt_task *task) {
    struct broker_reach *self = rt_container_of(task, struct broker_reach, closing);
    struct broker_service *service = self->service;
    reach_fences_forget(&self->fences);
    reach_peers_fini(&self->peers);
    rt_metric_unregister(&self->aside.metric);
    rt_metric_unregister(&self->steps.metric);
    rt_metric_unregister(&self->unreachable.metric);
    rt_free(self);
    broker_service_unref(service);
}

static void on_reports_closed(struct rt_task *task) {
    struct broker_reach *self = rt_container_of(task, struct broker_reach, closing);
    rt_task_init(task, on_bookies_closed, "broker.reach_closed");
    reach_bookies_close(&self->bookies, task);
}

static void reach_close(struct broker_service_hook *hook) {
    struct broker_reach *self = rt_container_of(hook, struct broker_reach, hook);
    rt_timer_cancel(&self->tick);
    reach_topics_abandon(&self->topics);
    rt_task_init(&self->closing, on_reports_closed, "broker.reach_closing");
    reach_reports_close(&self->reports, &self->closing);
}
