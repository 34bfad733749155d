// Findings about full memory, file descriptors, refused and dropped messages, and messages that
// wait for an operator. Each comes from one field of a broker's view, or from a shortage that a
// bookie or a metadata server reports.
#include <string.h>

#include "broker/health/findings.h"
#include "runtime/escape.h"
#include "runtime/metrics/scarcity.h"

enum {
    LASTING_S = 20,  // a peak of load, or the move of a topic, is shorter
    RECENT_S = 600   // as long as the alerts about events fire
};

// A condition that one client can cause on purpose, such as reaching a queue's length limit, is
// only a note.
static const struct strain {
    const char *member, *kind;
    bool is_problem;
    unsigned lasting_s;
    const char *before, *after;  // the text around the member's `count`
    const char *command;         // the member's `topic` follows it; NULL: none
} strains[] = {
    {"lostEntries", "entriesLost", false, 0, "has found entries that no bookie has: at least ",
     " since its start. Subscriptions stop at them or skip them. Its log names the topics, in the "
     "lines 'entries are lost for good'.",
     NULL},
    {"memoryFull", "memoryFull", true, LASTING_S, "uses ",
     " % of its memory for data in flight, and pauses connections when it is full. Check that the "
     "bookies keep up, throttle producers, or add memory.",
     NULL},
    {"filesFull", "fileDescriptors", true, 0, "uses ",
     " % of its file descriptors. Restart clients that leak connections, or raise LimitNOFILE.",
     NULL},
    {"stuckHalves", "halfMessagesStuck", true, 0,
     "has topics whose half messages cannot be passed on: ",
     ". The messages wait. This command gives the reason for one:", "queues list-halves"},
    {"stuckDelays", "delayedMessagesStuck", true, 0,
     "has topics whose delayed messages are due and cannot be stored: ",
     ". The messages wait. This command gives the reason for one:",
     "topics why-blocked -s geminga.delays"},
    {"parkedHalves", "halfMessagesParked", true, 0,
     "has topics with half messages that it no longer checks: ",
     ". Commit them or roll them back. This command lists those of one topic:",
     "queues list-halves"},
    {"amqpDeadLetters", "amqpDeadLettersStuck", true, LASTING_S,
     "cannot store the dead letters of an AMQP queue; failed attempts since its start: ",
     ". Search its log for 'dead letters wait', and make room in their target.", NULL},
    {"nearQuota", "backlogNearQuota", false, 0, "has topics with a backlog at 90 % of its quota: ",
     ". Consume it, or raise the quota. This command shows one:", "topics stats"},
    {"amqpBlocked", "amqpPublishersBlocked", false, LASTING_S,
     "has AMQP connections whose publishes wait for room: ",
     ". Check that the bookies are writable and keep up.", NULL},
    {"amqpRefused", "amqpMessagesRefused", false, 0,
     "has refused AMQP messages in the last 10 minutes, and ",
     " since its start. Add consumers, or raise the queue's length limit or backlog quota.", NULL},
    {"mqttUnstored", "mqttMessagesUnstored", false, 0,
     "could not store MQTT messages in the last 10 minutes, and ",
     " since its start. Check that the topics of the MQTT rules exist and are below their quotas.",
     NULL},
    {"mqttDroppedFull", "mqttMessagesDropped", false, 0,
     "has dropped messages of full MQTT sessions in the last 10 minutes, and ",
     " since its start. End abandoned sessions, or raise their limits.", NULL},
    {"mqttDroppedLarge", "mqttMessagesDropped", false, 0,
     "has dropped MQTT messages that were too large for a device in the last 10 minutes, and ",
     " since its start. Raise the device's Maximum Packet Size, or send smaller messages.", NULL},
};

static void admin_command_add(json_t *finding, const char *words, const char *topic) {
    struct rt_buf command = {0};
    rt_buf_print(&command, "geminga admin %s ", words);
    rt_escape_shell_word(&command, rt_bytes_of(topic));
    json_object_set_new(finding, "command", rt_json_text(rt_buf_bytes(&command)));
    rt_buf_fini(&command);
}

static void strain_check(const struct strain *strain, const char *id, const json_t *member,
                         struct health_findings *findings) {
    if (!member || health_number_of(member, "seconds") < (double)strain->lasting_s ||
        health_number_of(member, "secondsAgo") > (double)RECENT_S)
        return;
    json_t *finding = health_finding_add(strain->is_problem ? findings->problems : findings->notes,
                                         strain->kind, "Broker %s %s%.0f%s", id, strain->before,
                                         health_number_of(member, "count"), strain->after);
    if (strain->command)
        admin_command_add(finding, strain->command, health_text_of(member, "topic"));
}

static void servers_check(const json_t *servers, const char *noun, const char *key,
                          json_t *problems) {
    const json_t *server;
    size_t i = 0;
    json_array_foreach(servers, i, server) {
        const char *name = health_text_of(server, key), *words = health_text_of(server, "shortOf");
        if (strstr(words, "memory"))
            health_finding_add(problems, "memoryFull",
                               "%s %s uses at least %d %% of its memory for data in flight, and "
                               "pauses connections when it is full. Check that its disks keep up, "
                               "or add memory.",
                               noun, name, RT_MEMORY_FULL_PERCENT);
        if (strstr(words, "files"))
            health_finding_add(problems, "fileDescriptors",
                               "%s %s uses at least %d %% of its file descriptors. Restart clients "
                               "that leak connections, or raise LimitNOFILE.",
                               noun, name, RT_FILES_FULL_PERCENT);
    }
}

void health_strain_check(const struct health_facts *facts, struct health_findings *findings) {
    const char *id;
    json_t *view;
    for (size_t i = 0; i < sizeof(strains) / sizeof(strains[0]); i++) {
        json_object_foreach(facts->views, id, view)
            strain_check(&strains[i], id, json_object_get(view, strains[i].member), findings);
    }
    servers_check(facts->servers, "Metadata server", "server", findings->problems);
    servers_check(json_object_get(facts->bookies, "bookies"), "Bookie", "bookieId",
                  findings->problems);
}
