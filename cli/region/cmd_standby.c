// The commands that change which cluster of a namespace is active.
#include <stdio.h>
#include <string.h>

#include "broker/json.h"
#include "cli/region/region.h"
#include "cli/shared/pulsar_run.h"
#include "cli/users/users.h"
#include "runtime/terminal.h"

enum { SLACK_S = 60 };  // of a request, beyond the time that the broker may wait

static long long number_of(const json_t *state, const char *member) {
    return json_integer_value(json_object_get(state, member));
}

// Names and reasons come from brokers.
#define SAY(run, ...) line_print(rt_arena_print(&(run)->arena, __VA_ARGS__))
static void line_print(const char *line) {
    rt_terminal_print_inline(stdout, rt_bytes_of(line));
    putchar('\n');
}

static void topics_print(struct region_run *run, json_t *topics, const char *title) {
    const char *topic;
    json_t *text;
    if (json_object_size(topics)) SAY(run, "%s", title);
    json_object_foreach(topics, topic, text)
        SAY(run, "  %s  %s", topic, json_is_string(text) ? json_string_value(text) : "");
}

static void ends_print(struct region_run *run, json_t *state) {
    topics_print(run, json_object_get(state, "ends"),
                 "The last entry of each topic before the promotion:");
    topics_print(run, json_object_get(state, "torn"),
                 "Transactions whose end has not arrived, so that messages may be missing:");
    if (json_object_size(json_object_get(state, "ends")))
        SAY(run,
            "A transaction can also have arrived in only some of its topics, which is not "
            "listed. Its rest goes to TOPIC-unsent when the former cluster returns.");
    if (broker_json_text_of(state, "objection")[0])
        SAY(run, "Not all topics have answered, so some may still refuse producers. %s",
            broker_json_text_of(state, "objection"));
}

static void state_print(struct region_run *run, json_t *state) {
    const char *active = broker_json_text_of(state, "active"),
               *here = broker_json_text_of(state, "cluster");
    const char *peer = broker_json_text_of(state, "peer");
    if (!active[0])
        SAY(run, "Standby mode is off for %s: every cluster accepts producers.", run->words[0]);
    else
        SAY(run, "%s is active in %s, and on standby in %s (epoch %lld).", run->words[0], active,
            strcmp(active, here) == 0 ? peer : here, number_of(state, "epoch"));
    if (json_is_true(json_object_get(state, "isDraining")))
        SAY(run,
            "A switch has stopped the producers in %s. If it was interrupted, repeat it, or "
            "run 'geminga region switch %s --abort'.",
            here, run->words[0]);
    if (json_is_true(json_object_get(state, "isRestored")) && strcmp(active, here) == 0)
        SAY(run,
            "%s was restored, and refuses producers. Send 'geminga region promote %s' to %s, which "
            "may have later messages; or to %s, to go on without them.",
            here, run->words[0], peer, here);
    if (json_is_true(json_object_get(state, "isCopy")) && active[0])
        SAY(run,
            "%s is a copy until 'geminga restore adopt'. A restored standby lacks what the active "
            "cluster has not sent it again, also MQTT's sessions. Until then it deletes no topics, "
            "records or AMQP objects, and cannot ask for older retained messages.",
            here);
    if (json_is_true(json_object_get(state, "wasRefilling")))
        SAY(run,
            "The refill of %s had not ended, so it may lack older messages too. Keep the disks of "
            "%s and all backups.",
            here, peer);
    if (json_object_get(state, "pauseMs"))
        SAY(run, "Producers were stopped for %lld ms.", number_of(state, "pauseMs"));
    if (broker_json_text_of(state, "unprotected")[0])
        SAY(run, "A promotion of the standby could skip messages now. %s",
            broker_json_text_of(state, "unprotected"));
    if (number_of(state, "abortedTransactions"))
        SAY(run, "Open transactions that were aborted: %lld.",
            number_of(state, "abortedTransactions"));
    if (number_of(state, "deposedEpoch"))
        SAY(run,
            "%s was promoted while %s was active in epoch %lld. What %s had not sent goes to "
            "the topics named TOPIC-unsent.",
            active, here, number_of(state, "deposedEpoch"), here);
    if (broker_json_text_of(state, "peerTrouble")[0] && active[0])
        SAY(run,
            "%s. It may accept producers until the two clusters reach each other. Then the "
            "higher epoch wins, and the other cluster's unsent messages go to TOPIC-unsent.",
            broker_json_text_of(state, "peerTrouble"));
    else if (broker_json_text_of(state, "peerTrouble")[0])
        SAY(run, "%s, so it has not been told.", broker_json_text_of(state, "peerTrouble"));
    if (broker_json_text_of(state, "peerTrouble")[0] && strcmp(active, here) == 0 &&
        number_of(state, "forcedEpoch") != number_of(state, "epoch"))
        SAY(run,
            "%s was active already and keeps its epoch, so a promotion of %s wins. --force begins "
            "a new epoch.",
            here, peer);
    ends_print(run, state);
}

// `rest` follows the path of the namespace's record.
static int request_run(struct region_run *run, const char *method, const char *rest) {
    const char *path = users_space_path(&run->session, &run->arena, run->words[0],
                                        rt_arena_print(&run->arena, "standby%s", rest));
    json_t *state = NULL;
    if (!path) return CLI_USAGE;
    if (run->flags.access.timeout_s < run->flags.timeout_s + SLACK_S && run->flags.timeout_s)
        run->flags.access.timeout_s = run->flags.timeout_s + SLACK_S;
    if (!admin_ask(&run->session, method, path, RT_BYTES(NULL, 0))) return CLI_FAILED;
    if (run->session.status != 200 || run->flags.is_json ||
        broker_json_parse(rt_bytes_of(run->session.body), &state, NULL))
        return admin_answer_show(&run->session, "GET");
    state_print(run, state);
    json_decref(state);
    return CLI_OK;
}

static int hand_over(struct region_run *run, const char *verb, const char *to) {
    return request_run(run, "POST",
                       rt_arena_print(&run->arena, "/%s?to=%s&timeout=%llu", verb,
                                      users_encode(&run->arena, to),
                                      (unsigned long long)run->flags.timeout_s));
}

static int usage_refuse(const struct region_run *run, const char *why) {
    pulsar_complain(run->session.command, "%s", why);
    return CLI_USAGE;
}

static int standby_set(struct region_run *run) {
    const struct region_flags *flags = &run->flags;
    if (flags->is_off && flags->active[0])
        return usage_refuse(run, "give --active or --off, not both");
    if (flags->is_forced && !flags->is_off) return usage_refuse(run, "--force needs --off");
    if (flags->active[0]) return hand_over(run, "enable", flags->active);
    if (!flags->is_off) return request_run(run, "GET", "");
    return request_run(run, "POST",
                       rt_arena_print(&run->arena, "/disable?force=%s&timeout=%llu",
                                      flags->is_forced ? "true" : "false",
                                      (unsigned long long)flags->timeout_s));
}

static int switch_over(struct region_run *run) {
    if (run->flags.aborts == (run->flags.to[0] != '\0'))
        return usage_refuse(run, "give either --to CLUSTER or --abort");
    if (run->flags.aborts) return request_run(run, "POST", "/abort");
    return hand_over(run, "switch", run->flags.to);
}

static int promote(struct region_run *run) {
    return request_run(run, "POST", run->flags.is_forced ? "/promote?force=true" : "/promote");
}

static int run_standby(const struct cli_call *call) {
    return region_run(call, 1, 1, standby_set);
}

static int run_switch(const struct cli_call *call) {
    return region_run(call, 1, 1, switch_over);
}

static int run_promote(const struct cli_call *call) {
    return region_run(call, 1, 1, promote);
}

#define JSON_OPTION REGION_SWITCH("json", is_json, "Print JSON instead of sentences.")
#define TIMEOUT_OPTION                                                                     \
    {                                                                                      \
        .name = "timeout", .type = RT_OPTION_DURATION,                                     \
        .offset = offsetof(struct region_flags, timeout_s), .fallback = "30", .min = 1,    \
        .max = 3600, .unit_ns = UINT64_C(1000000000),                                      \
        .help =                                                                            \
            "Seconds to wait for the other cluster. A handover that is not ready by then " \
            "is undone."                                                                   \
    }

static const struct rt_option standby_options[] = {
    REGION_TEXT("active", active, "Turn standby mode on, with this cluster as the active one."),
    REGION_SWITCH("off", is_off, "Turn standby mode off. Send it to the active cluster."),
    REGION_SWITCH("force", is_forced, "With --off: do not wait for the other cluster."),
    TIMEOUT_OPTION,
    JSON_OPTION,
    ADMIN_ACCESS_OPTIONS};
static const struct rt_option switch_options[] = {
    REGION_TEXT("to", to, "The cluster that becomes the active one."),
    REGION_SWITCH("abort", aborts,
                  "End a switch that was interrupted. Send it to the active cluster."),
    TIMEOUT_OPTION, JSON_OPTION, ADMIN_ACCESS_OPTIONS};
static const struct rt_option promote_options[] = {
    REGION_SWITCH("force", is_forced,
                  "Promote this cluster although the active one answers. If this cluster takes "
                  "itself for the active one and the other is unavailable, begin a new epoch."),
    JSON_OPTION, ADMIN_ACCESS_OPTIONS};
static const struct rt_option_table standby_table = REGION_TABLE(standby_options),
                                    switch_table = REGION_TABLE(switch_options),
                                    promote_table = REGION_TABLE(promote_options);

const struct cli_command region_command_standby = {
    .name = "standby",
    .summary = "Let only one of a namespace's two clusters accept producers, or show which does.",
    .usage = "TENANT/NAMESPACE [--active CLUSTER | --off] [FLAGS]",
    .about = "The other cluster is on standby: it refuses producers, and can take over.",
    .options = &standby_table,
    .run = run_standby,
};

const struct cli_command region_command_switch = {
    .name = "switch",
    .summary = "Make the other cluster the active one, without a loss.",
    .usage = "TENANT/NAMESPACE --to CLUSTER [FLAGS]",
    .about =
        "Both clusters must run, and either takes the command. It stops the producers, aborts\n"
        "open transactions, and waits until messages and positions have arrived.",
    .options = &switch_table,
    .run = run_switch,
};

const struct cli_command region_command_promote = {
    .name = "promote",
    .summary = "Make the cluster at --url the active one, after the loss of the other.",
    .usage = "TENANT/NAMESPACE [FLAGS]",
    .about =
        "What the lost cluster had not sent goes to TOPIC-unsent when it returns. In a cluster\n"
        "that is active already, the command ends the wait for the other one after a restart.",
    .options = &promote_table,
    .run = run_promote,
};
