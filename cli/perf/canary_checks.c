#include "cli/perf/canary_checks.h"

#include <jansson.h>
#include <stdarg.h>
#include <stdio.h>
#include <string.h>

#include "cli/shared/http_fetch.h"
#include "runtime/text/form.h"

enum {
    REQUEST_MS = 15000,
    ANSWER_BYTES = 1 << 20,
    MISSES_MAX = 500,
    AFTER_MOVE_MS = 200,
    TARGET_SIZE = 1024
};

// A bundle costs nothing until it has a topic. With deduplication a resent message leaves no
// duplicate, so any duplicate is a fault.
static const char namespace_policies[] =
    "{\"bundles\":{\"numBundles\":128},\"deduplicationEnabled\":true}";

typedef void answered_fn(struct canary_checks *self, int status, const char *body);

// REQUESTS

static void failure_report(struct canary_checks *self, const char *why) {
    self->has_failed = true;
    pulsar_complain(self->canary->run.command, "%s %s: %s", self->method,
                    (const char *)self->target.data, why);
}

// Returns true if the request has succeeded, and reports the failure otherwise. A canary that is
// denied access at its start exits.
static bool is_success(struct canary_checks *self, int status, const char *body) {
    char text[400];
    if (status / 100 == 2 || !status) return status != 0;
    bool is_denied = status == 401 || status == 403;
    snprintf(text, sizeof(text), "status %d: %.250s%s", status, body,
             is_denied ? "; the canary needs a superuser (--user or --token)" : "");
    failure_report(self, text);
    if (is_denied && !self->has_succeeded) {
        self->canary->status = CLI_FAILED;
        pulsar_run_stop(&self->canary->run);
    }
    return false;
}

static void on_response(struct rt_http_client *http, rt_err err) {
    struct canary_checks *self = rt_container_of(http, struct canary_checks, http);
    struct canary *canary = self->canary;
    struct rt_http_response response = http->response;
    self->is_asking = false;
    if (err && !canary->run.is_stopping) {
        failure_report(self, http_err_text(err));
        self->first_host++;
    }
    if (!canary->run.is_stopping)
        self->answered(self, err ? 0 : response.status,
                       !err && response.body.size ? (const char *)response.body.data : "");
    rt_http_response_fini(&response);
    canary->holds--;
    canary->released(canary);
}

static void request_send(struct canary_checks *self, bool has_credentials) {
    struct canary *canary = self->canary;
    struct rt_buf headers = {0};
    if (has_credentials) client_credentials_print_header(&self->credentials, &headers);
    rt_buf_print(&headers, "Content-Type: application/json\r\n%c", 0);
    const struct rt_http_client_request request = {.method = self->method,
                                                   .url = canary->config->admin_url,
                                                   .target = (const char *)self->target.data,
                                                   .headers = (const char *)headers.data,
                                                   .body = rt_bytes_of(self->body),
                                                   .tls = &canary->run.tls,
                                                   .first_host = self->first_host,
                                                   .timeout_ms = REQUEST_MS,
                                                   .body_size_max = ANSWER_BYTES,
                                                   .follows_redirects = true};
    self->is_asking = true;
    canary->holds++;
    self->http.done = on_response;
    rt_http_client_start(&self->http, canary->run.loop, &request);
    rt_buf_fini(&headers);
}

static void on_credentials(struct client_credentials_request *request, rt_err err) {
    struct canary_checks *self = rt_container_of(request, struct canary_checks, credentials);
    if (!err) return request_send(self, true);
    failure_report(self, request->why);
    self->answered(self, 0, "");
}

RT_PRINTF(5, 6)
static void request_start(struct canary_checks *self, answered_fn *answered, const char *method,
                          const char *body, const char *format, ...) {
    struct client_credentials *credentials = client_credentials_of(self->canary->run.client);
    char target[TARGET_SIZE];
    va_list arguments;
    va_start(arguments, format);
    vsnprintf(target, sizeof(target), format, arguments);
    va_end(arguments);
    rt_buf_clear(&self->target);
    rt_buf_print(&self->target, "%s%c", target, 0);
    self->answered = answered;
    self->method = method;
    self->body = body;
    if (credentials) return client_credentials_get(credentials, &self->credentials, on_credentials);
    request_send(self, false);
}

static void lookup_start(struct canary_checks *self, answered_fn *answered, unsigned number,
                         const char *suffix) {
    request_start(self, answered, "GET", "", "/lookup/v2/topic/persistent/%s/canary-%u%s",
                  self->canary->config->space, number, suffix);
}

// THE STEPS, from the last to the first

static void check_end_and_schedule_next(struct canary_checks *self, uint64_t pause_ms) {
    struct canary *canary = self->canary;
    if (canary->run.is_stopping) return;
    if (!self->has_failed) canary->checked_ns = rt_loop_now(canary->run.loop);
    self->has_succeeded |= !self->has_failed;
    rt_list_each (node, &canary->probes) canary_probe_connect(canary_probe_of(node));
    rt_timer_after(&self->timer, pause_ms * RT_NS_PER_MS);
}

static void check_end_with_usual_pause(struct canary_checks *self) {
    check_end_and_schedule_next(self, self->canary->config->check_ms);
}

// Limits consecutive moves. If the cluster keeps moving the probes away, it is asked only once in
// each interval.
static void on_bundle_moved(struct canary_checks *self, int status, const char *body) {
    if (is_success(self, status, body) && self->moves++ < self->broker_count)
        return check_end_and_schedule_next(self, AFTER_MOVE_MS);
    check_end_with_usual_pause(self);
}

// Servers answer with the range of a bundle as plain text, or as a string of JSON.
static bool bundle_range_parse(struct canary_checks *self, const char *body, char bundle[32]) {
    body += *body == '"';
    size_t size = strspn(body, "0123456789abcdefx_");
    snprintf(bundle, 32, "%.*s", (int)size, body);
    if (size == strlen("0x00000000_0xffffffff")) return true;
    failure_report(self, "the answer names no bundle; is --admin-url the HTTP port of a broker?");
    return false;
}

static void on_bundle_to_move_looked_up(struct canary_checks *self, int status, const char *body) {
    struct rt_buf broker = {0};
    char bundle[32];
    if (!is_success(self, status, body) || !bundle_range_parse(self, body, bundle))
        return check_end_with_usual_pause(self);
    rt_form_encode(rt_bytes_of(self->destination->id), &broker);
    request_start(self, on_bundle_moved, "PUT", "",
                  "/admin/v2/namespaces/%s/%s/unload?destinationBroker=%.*s",
                  self->canary->config->space, bundle, (int)broker.size, (const char *)broker.data);
    rt_buf_fini(&broker);
}

// Moves a probe to a broker that has none. The broker is chosen at random, so one that refuses
// bundles does not block the others. The bundle is looked up again, since it may have been split.
static void probe_move_to_uncovered_broker(struct canary_checks *self) {
    struct canary *canary = self->canary;
    unsigned uncovered = 0;
    rt_list_each (node, &canary->brokers) {
        struct canary_broker *broker = canary_broker_of(node);
        if (broker != canary_broker_unknown(canary) && !canary_broker_probes(canary, broker) &&
            !rt_random_below(rt_loop_random(canary->run.loop), ++uncovered))
            self->destination = broker;
    }
    if (!uncovered) self->moves = 0;
    rt_list_each (node, &canary->probes) {
        const struct canary_probe *probe = canary_probe_of(node);
        if (uncovered && probe->broker != canary_broker_unknown(canary) &&
            canary_broker_probes(canary, probe->broker) > 1)
            return lookup_start(self, on_bundle_to_move_looked_up, probe->number, "/bundle");
    }
    check_end_with_usual_pause(self);
}

// The id of a broker is the address of one of its HTTP ports.
static struct canary_broker *owner_find(const struct canary *canary, const char *body) {
    static const char *const members[] = {"httpUrl", "httpUrlTls"};
    json_t *found = json_loads(body, 0, NULL);
    struct canary_broker *owner = NULL;
    for (size_t i = 0; i < sizeof(members) / sizeof(members[0]) && !owner; i++) {
        const char *url = json_string_value(json_object_get(found, members[i]));
        const char *address = url ? strstr(url, "://") : NULL;
        if (address) owner = canary_broker_find(canary, rt_bytes_of(address + strlen("://")));
    }
    json_decref(found);
    return owner ? owner : canary_broker_unknown(canary);
}

static void probe_owner_lookup(struct canary_checks *self, struct rt_list *node);

static void on_owner_looked_up(struct canary_checks *self, int status, const char *body) {
    if (is_success(self, status, body)) self->probe->broker = owner_find(self->canary, body);
    if (!self->canary->run.is_stopping) probe_owner_lookup(self, self->probe->link.next);
}

static void probe_owner_lookup(struct canary_checks *self, struct rt_list *node) {
    if (node == &self->canary->probes) return probe_move_to_uncovered_broker(self);
    self->probe = canary_probe_of(node);
    lookup_start(self, on_owner_looked_up, self->probe->number, "");
}

static void missing_probes_add(struct canary_checks *self);

// The topic is created explicitly, since automatic creation could give it partitions, which would
// lie in other bundles.
static void on_probe_topic_created(struct canary_checks *self, int status, const char *body) {
    if (status != 409 && !is_success(self, status, body)) {
        canary_probe_free(self->probe);
        return check_end_with_usual_pause(self);
    }
    self->candidate++;
    self->probe_count++;
    missing_probes_add(self);
}

static void on_candidate_bundle_looked_up(struct canary_checks *self, int status,
                                          const char *body) {
    struct canary *canary = self->canary;
    char bundle[32];
    if (!is_success(self, status, body) || !bundle_range_parse(self, body, bundle))
        return check_end_with_usual_pause(self);
    rt_list_each (node, &canary->probes) {
        if (strcmp(canary_probe_of(node)->bundle, bundle) != 0) continue;
        self->candidate++;
        self->misses++;
        return missing_probes_add(self);
    }
    canary_probe_add(canary, self->candidate, bundle);
    self->probe = canary_probe_of(canary->probes.prev);
    request_start(self, on_probe_topic_created, "PUT", "", "/admin/v2/persistent/%s/canary-%u",
                  canary->config->space, self->candidate);
}

static void missing_probes_add(struct canary_checks *self) {
    if (self->probe_count < self->broker_count && self->misses < MISSES_MAX)
        return lookup_start(self, on_candidate_bundle_looked_up, self->candidate, "/bundle");
    if (self->probe_count < self->broker_count)
        failure_report(self, "the namespace has fewer bundles than the cluster has brokers");
    probe_owner_lookup(self, self->canary->probes.next);
}

static void on_brokers_listed(struct canary_checks *self, int status, const char *body) {
    if (!is_success(self, status, body)) return check_end_with_usual_pause(self);
    json_t *list = json_loads(body, 0, NULL);
    size_t count = json_array_size(list);
    for (size_t i = 0; i < count; i++) {
        const char *id = json_string_value(json_array_get(list, i));
        if (id) canary_broker_mark_listed(self->canary, id);
    }
    json_decref(list);
    if (!count) {
        failure_report(self, "the answer names no broker");
        return check_end_with_usual_pause(self);
    }
    self->broker_count = canary_brokers_sweep(self->canary);
    missing_probes_add(self);
}

static void on_namespace_ensured(struct canary_checks *self, int status, const char *body) {
    if (status != 409 && !is_success(self, status, body)) return check_end_with_usual_pause(self);
    request_start(self, on_brokers_listed, "GET", "", "/admin/v2/brokers");
}

static void on_namespace_read(struct canary_checks *self, int status, const char *body) {
    if (status != 404) return on_namespace_ensured(self, status, body);
    request_start(self, on_namespace_ensured, "PUT", namespace_policies, "/admin/v2/namespaces/%s",
                  self->canary->config->space);
}

static void check_begin(struct rt_timer *timer) {
    struct canary_checks *self = rt_container_of(timer, struct canary_checks, timer);
    self->has_failed = false;
    self->misses = 0;
    request_start(self, on_namespace_read, "GET", "", "/admin/v2/namespaces/%s/bundles",
                  self->canary->config->space);
}

// LIFE

void canary_checks_start(struct canary_checks *self, struct canary *canary) {
    self->canary = canary;
    rt_timer_init(&self->timer, canary->run.loop, check_begin, "canary check");
    rt_timer_after(&self->timer, 0);
}

void canary_checks_stop(struct canary_checks *self) {
    rt_timer_cancel(&self->timer);
    (void)client_credentials_cancel(&self->credentials);
    if (self->is_asking) rt_http_client_cancel(&self->http);
    rt_buf_fini(&self->target);
}
