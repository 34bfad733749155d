// `geminga status`: the whole cluster on one screen, as its servers see it.
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "broker/names.h"
#include "cli/admin/admin_session.h"
#include "cli/shared/pause.h"
#include "cli/shared/pulsar_run.h"
#include "cli/status/status_brokers.h"
#include "runtime/loop.h"

static const char command_name[] = "status";

enum {
    PATIENCE_S = 20,     // for each request, unless --request-timeout is given
    BLOCKED_MAX = 5000,  // of each broker: the most that it lists
    ELECTION_MS = 3000,
    ELECTION_POLL_MS = 100,
};

struct status_config {
    struct admin_access access;
    bool json, acknowledges;
};

static const struct rt_option options[] = {
    {.name = "json",
     .type = RT_OPTION_BOOL,
     .offset = offsetof(struct status_config, json),
     .fallback = "false",
     .help = "Print one JSON object instead of the screen."},
    {.name = "acknowledge",
     .type = RT_OPTION_BOOL,
     .offset = offsetof(struct status_config, acknowledges),
     .fallback = "false",
     .help = "Acknowledge the reports of damaged and lost data that this call shows. They are not "
             "shown again."},
    ADMIN_ACCESS_OPTIONS};
static const struct rt_option_table table = {
    .name = "status", .options = options, .count = sizeof(options) / sizeof(options[0])};

// TOPICS. Each broker knows the rates of its own topics, so the lists are merged.

// Moves the topic with the largest value from one list to the other.
static void largest_take(json_t *from, const char *member, json_t *to) {
    size_t best = 0;
    for (size_t i = 1; i < json_array_size(from); i++) {
        double value = json_number_value(json_object_get(json_array_get(from, i), member));
        if (value > json_number_value(json_object_get(json_array_get(from, best), member)))
            best = i;
    }
    json_array_append(to, json_array_get(from, best));
    json_array_remove(from, best);
}

static json_t *top_of(json_t *all, const char *member) {
    json_t *top = json_array();
    while (json_array_size(all) && json_array_size(top) < STATUS_TOPICS)
        largest_take(all, member, top);
    json_decref(all);
    return top;
}

// Appends the topics that a broker lists for the query. Returns how many it has, or -1 without an
// answer. `groups` may be NULL.
static json_int_t topics_ask(struct admin_session *session, const char *broker, const char *query,
                             int limit, json_t *topics, json_t *groups) {
    struct rt_buf path = {0};
    rt_buf_print(&path, "broker-stats/topic-summaries?limit=%d&%s&broker=", limit, query);
    broker_name_encode(rt_bytes_of(broker), &path);
    rt_buf_append(&path, RT_BYTES("", 1));
    json_t *answer = admin_get(session, (const char *)path.data, false);
    json_int_t count = answer ? json_integer_value(json_object_get(answer, "topicCount")) : -1;
    json_array_extend(topics, json_object_get(answer, "topics"));
    if (groups) json_array_extend(groups, json_object_get(answer, "groups"));
    json_decref(answer);
    rt_buf_fini(&path);
    return count;
}

static void topics_gather(struct admin_session *session, struct status_facts *facts) {
    const char *id;
    json_t *report, *busiest = json_array(), *lagging = json_array(), *groups = json_array();
    facts->blocked = json_array();
    facts->unasked = json_array();
    json_object_foreach(json_object_get(facts->load, "brokers"), id, report) {
        if (json_is_null(json_object_get(facts->views, id))) continue;
        json_int_t count =
            topics_ask(session, id, "groups=true&sort=msgRateIn", STATUS_TOPICS, busiest, NULL);
        if (count < 0 ||
            topics_ask(session, id, "groups=true&sort=msgBacklog", STATUS_TOPICS, lagging, NULL) <
                0 ||
            topics_ask(session, id, "groups=true&sort=msgBacklog&state=blocked", BLOCKED_MAX,
                       facts->blocked, groups) < 0)
            json_array_append_new(facts->unasked, json_string(id));
        if (count > 0) facts->topics += count;
    }
    facts->busiest = top_of(busiest, "msgRateIn");
    facts->lagging = top_of(lagging, "msgBacklog");
    facts->groups = status_groups_merge(groups);
}

// GROUPS AND QUEUES

// Asks about its worst partition. The name of a subscription is encoded twice, as by Pulsar's
// tools.
static void why_ask(struct admin_session *session, json_t *group) {
    const char *topic = json_string_value(json_object_get(group, "partition"));
    const char *subscription = json_string_value(json_object_get(group, "subscription"));
    struct rt_buf path = {0}, once = {0};
    struct broker_name name;
    if (!topic || !subscription || broker_name_parse(rt_bytes_of(topic), &name)) return;
    const struct rt_bytes space = broker_name_namespace(&name);
    rt_buf_print(&path, "persistent/%.*s/", (int)space.size, (const char *)space.data);
    broker_name_encode(name.local, &path);
    rt_buf_print(&path, "/subscription/");
    broker_name_encode(rt_bytes_of(subscription), &once);
    broker_name_encode(rt_buf_bytes(&once), &path);
    rt_buf_append(&path, RT_BYTES("/why-blocked", sizeof("/why-blocked")));
    json_t *why = admin_get(session, (const char *)path.data, false);
    if (why) json_object_set_new(group, "why", why);
    rt_buf_fini(&once);
    rt_buf_fini(&path);
}

static void consumers_gather(struct admin_session *session, struct status_facts *facts) {
    char path[128];
    for (size_t i = 0; i < json_array_size(facts->groups) && i < STATUS_GROUPS; i++) {
        json_t *group = json_array_get(facts->groups, i);
        if (status_group_has_finding(group)) why_ask(session, group);
    }
    snprintf(path, sizeof(path),
             "/admin/v3/amqp/"
             "consumers?sort=unacknowledged_seconds&sort_reverse=true&page=1&page_size=%d",
             STATUS_GROUPS);
    facts->workers = admin_get(session, path, false);
}

// THE CLUSTER

// Just after a start or a failover, the election is still under way.
static json_t *leader_ask(struct admin_session *session) {
    for (unsigned waited_ms = 0;; waited_ms += ELECTION_POLL_MS) {
        json_t *leader = admin_get(session, "brokers/leaderBroker", false);
        if (leader || session->status != 404 || waited_ms >= ELECTION_MS) return leader;
        cli_pause_now(session->machine, ELECTION_POLL_MS);
    }
}

// A broker that starts answers before it has registered and read the list of brokers.
static json_t *load_ask(struct admin_session *session) {
    for (unsigned waited_ms = 0;; waited_ms += ELECTION_POLL_MS) {
        json_t *load = admin_get(session, "brokers/load-report", true);
        if (!load || json_object_size(json_object_get(load, "brokers")) || waited_ms >= ELECTION_MS)
            return load;
        json_decref(load);
        cli_pause_now(session->machine, ELECTION_POLL_MS);
    }
}

// A broker of a standby is healthy, and refuses the admin API.
static json_t *hindrance_ask(struct admin_session *session) {
    json_t *health = session->status == 503 ? admin_get(session, "/health", false) : NULL;
    const char *state = broker_json_text_of(health, "status");
    if (*state && strcmp(state, "ok") != 0) return health;
    json_decref(health);
    return NULL;
}

// The first answers need no metadata service. The others would wait in vain for one that has no
// majority.
static void facts_gather(struct admin_session *session, struct status_facts *facts) {
    facts->silent = admin_silent_hosts(session);
    facts->load = load_ask(session);
    if (!facts->load) facts->health = hindrance_ask(session);
    if (!facts->load) return;
    if (status_brokers_ask(session, facts)) {
        json_decref(facts->load);
        facts->load = load_ask(session);
    }
    facts->servers = admin_get(session, "brokers/metadata-servers", false);
    facts->config = admin_get(session, "brokers/configuration/runtime", false);
    if (status_is_metadata_lost(facts)) return;
    facts->leader = leader_ask(session);
    facts->bookies = admin_get(session, "bookies/status", false);
    facts->has_asked_for_bookies = true;
    if (status_is_metadata_lost(facts)) return;
    facts->damage = admin_get(session, "bookies/damage", false);
    facts->is_damage_unknown = !facts->damage && session->status != 404;  // 404: an older broker
    topics_gather(session, facts);
    consumers_gather(session, facts);
    facts->mqtt = admin_get(session, "/admin/v3/mqtt/shards", false);
}

static void screen_print(const struct status_facts *facts, const struct status_findings *findings,
                         struct rt_buf *out) {
    const char *cluster = json_string_value(json_object_get(facts->config, "clusterName"));
    rt_buf_print(out, "cluster %s at %s", cluster ? cluster : "?", facts->url);
    if (facts->busiest) {
        rt_buf_print(out, ", ");
        status_number_print((double)facts->topics, out);
        rt_buf_print(out, facts->topics == 1 ? " topic" : " topics");
    }
    rt_buf_print(out, "\n");
    status_servers_print(facts, out);
    status_memory_print(facts, out);
    status_topics_print(facts, out);
    status_groups_print(facts, out);
    status_findings_print(findings, out);
}

// Returns whether the reports are acknowledged; otherwise an error was printed.
static bool damage_acknowledge(struct admin_session *session, const json_t *damage) {
    const json_t *reports = json_object_get(damage, "reports");
    struct rt_buf text = {0};
    if (!reports) {
        pulsar_complain(command_name,
                        "nothing was acknowledged: the broker gave no damage reports");
        return false;
    }
    json_t *ids = json_array();
    for (size_t i = 0; i < json_array_size(reports); i++)
        json_array_append(ids, json_object_get(json_array_get(reports, i), "id"));
    json_t *body =
        json_pack("{s:o, s:O?}", "ids", ids, "omitted", json_object_get(damage, "omitted"));
    broker_json_print(body, &text);
    bool is_done = admin_ask(session, "POST", "bookies/damage/acknowledge", rt_buf_bytes(&text));
    if (is_done && session->status >= 300) is_done = admin_answer_show(session, "POST") == CLI_OK;
    if (is_done) fprintf(stderr, "damage reports acknowledged: %zu\n", json_array_size(reports));
    json_decref(body);
    rt_buf_fini(&text);
    return is_done;
}

static int status_show(struct admin_session *session, const struct status_config *config) {
    struct status_facts facts = {.url = session->access->url,
                                 .now_ms = rt_machine_wall_ns(session->machine) / RT_NS_PER_MS};
    struct status_findings findings;
    struct rt_buf out = {0};
    facts_gather(session, &facts);
    status_findings_make(&facts, &findings);
    if (config->json) {
        json_t *all = status_json(&facts, &findings);
        broker_json_print(all, &out);
        rt_buf_print(&out, "\n");
        json_decref(all);
    } else if (facts.load) {
        screen_print(&facts, &findings, &out);
    } else if (facts.health) {
        status_findings_print(&findings, &out);
    }
    if (out.size) fwrite(out.data, 1, out.size, stdout);
    int status = json_array_size(findings.problems) ? CLI_FAILED : CLI_OK;
    // The operator gets the reports before they are removed.
    if (config->acknowledges)
        status = fflush(stdout) == 0 && !ferror(stdout) && damage_acknowledge(session, facts.damage)
                     ? CLI_OK
                     : CLI_FAILED;
    rt_buf_fini(&out);
    status_findings_fini(&findings);
    status_facts_fini(&facts);
    return status;
}

static int run_status(const struct cli_call *call) {
    struct status_config config, defaults;
    struct admin_session session;
    int status = pulsar_config_load(call, command_name, &ADMIN_URL_FLAG, 1, &config, NULL, NULL);
    if (status) return status;
    rt_config_defaults(&table, &defaults);
    if (config.access.timeout_s == defaults.access.timeout_s) config.access.timeout_s = PATIENCE_S;
    status = admin_session_open(&session, command_name, &config.access);
    if (!status) {
        status = status_show(&session, &config);
        admin_session_close(&session);
    }
    rt_config_fini(&table, &defaults);
    rt_config_fini(&table, &config);
    return status;
}

const struct cli_command cli_command_status = {
    .name = command_name,
    .summary = "Show the state of a cluster, what is wrong, and what to do about it.",
    .usage = "[FLAGS]",
    .about =
        "Shows metadata servers, brokers, bookies, the busiest topics and the largest backlogs,\n"
        "and the groups and queues of other protocols that lag.\n"
        "Every broker is asked which servers it reaches. Damaged and lost data is a problem\n"
        "until it is acknowledged with --acknowledge.\n"
        "The exit status is 0 if there is no problem; notes do not count. With --acknowledge it\n"
        "is 0 if that has succeeded. Without --request-timeout it waits 20 seconds for each "
        "answer.",
    .options = &table,
    .run = run_status,
};
