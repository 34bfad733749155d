// The survey of broker/health, with answers that real servers do not give on demand.
#include <criterion/criterion.h>
#include <stdio.h>
#include <string.h>

#include "broker/health/survey.h"

struct answer {
    const char *broker;  // NULL: the one that judges
    const char *path;    // a part of it
    int status;
    const char *text;
    unsigned after, times;  // it is given after so many such requests, so often; 0: always
};

#define VIEW_OF_A(members) {NULL, "reachability", 200, "{\"brokerId\":\"a\"," members "}", 0, 0}

static const struct answer usual[] = {
    {NULL, "load-report", 200, "{\"brokers\":{\"a\":{},\"b\":{}}}", 0, 0},
    {NULL, "leaderBroker", 200, "{\"brokerId\":\"a\"}", 0, 0},
    {NULL, "reachability", 200, "{\"brokerId\":\"a\"}", 0, 0},
    {"b", "reachability", 200, "{\"brokerId\":\"b\"}", 0, 0},
    {NULL, "summaries", 200, "{\"topicCount\":2}", 0, 0},
    {"b", "summaries", 200, "{\"topicCount\":3}", 0, 0},
    {NULL, "bookies/status", 200, "{\"underReplicatedCount\":0}", 0, 0},
    {NULL, "/admin/v3/", 405, "", 0, 0},
    {NULL, "", 200, "{}", 0, 0}};

static bool matches(const struct answer *answer, const struct health_request *request) {
    return answer->path && !answer->broker == !request->broker &&
           strstr(request->path, answer->path);
}

static void request_answer(struct health_request *request, const struct answer odd[2],
                           unsigned seen[2]) {
    const struct answer *answer = usual;
    while (!matches(answer, request)) answer++;
    for (size_t i = 0; i < 2; i++) {
        if (!matches(&odd[i], request) || seen[i]++ < odd[i].after) continue;
        if (!odd[i].times || seen[i] <= odd[i].after + odd[i].times) answer = &odd[i];
    }
    request->status = answer->status;
    cr_assert(!rt_json_parse(rt_bytes_of(answer->text), &request->answer, NULL));
}

Test(health, each_answer_gives_its_state_and_finding) {
    static const struct {
        const char *state, *kind;  // "": no problem
        struct answer odd[2];
    } rows[] = {
        {"healthy", "", {{0}}},
        {"unknown", "notAsked", {{NULL, "load-report", 500, "", 0, 0}}},
        {"unknown", "notAsked", {{NULL, "region/pair", 503, "", 0, 0}}},
        {"unknown", "notAsked", {{NULL, "metadata-servers", 0, "", 0, 0}}},
        {"unknown", "notAsked", {{NULL, "absent-brokers", 503, "", 0, 0}}},
        {"unknown", "notAsked", {{NULL, "reachability", 500, "", 0, 0}}},
        {"unknown", "notAsked", {{NULL, "mqtt/shards", 503, "", 0, 0}}},
        {"unknown", "notAsked", {{"b", "", 401, "", 0, 0}}},
        {"unknown", "bookiesUnknown", {{NULL, "bookies/status", 503, "", 0, 0}}},
        {"unknown", "notAsked", {{NULL, "bookies/status", 200, "{}", 0, 0}}},
        {"unknown",
         "notAsked",
         {{NULL, "bookies/status", 200, "{\"underReplicatedCount\":0,\"isRackCheckUnknown\":true}",
           0, 0}}},
        {"problems",
         "memoryFull",
         {{NULL, "metadata-servers", 200, "[{\"mode\":\"standalone\",\"shortOf\":\"memory\"}]", 0,
           0}}},
        {"unknown", "brokersUnknown", {{NULL, "load-report", 404, "", 0, 0}}},
        {"unknown", "damageUnknown", {{NULL, "bookies/damage", 503, "", 0, 0}}},
        {"healthy", "", {{NULL, "region/pair", 503, "", 0, 1}}},
        {"problems", "brokerSilent", {{"b", "", 0, "", 0, 0}}},
        {"healthy",
         "",
         {{"b", "", 0, "", 0, 0}, {NULL, "load-report", 200, "{\"brokers\":{\"a\":{}}}", 1, 0}}},
        {"problems",
         "backupOld",
         {VIEW_OF_A("\"uptimeSeconds\":900,\"backups\":{\"intervalSeconds\":60,"
                    "\"ageSeconds\":400}")}},
        {"healthy",
         "",
         {VIEW_OF_A("\"uptimeSeconds\":30,\"backups\":{\"intervalSeconds\":60,"
                    "\"ageSeconds\":400,\"failures\":1}")}},
        {"problems",
         "replicationBehind",
         {VIEW_OF_A("\"lateReplication\":{\"west\":{\"count\":1,\"seconds\":301}}")}},
        {"healthy",
         "",
         {VIEW_OF_A("\"heldUpReplication\":{\"west\":{\"count\":1,\"seconds\":5}}")}},
    };
    for (size_t i = 0; i < sizeof(rows) / sizeof(rows[0]); i++) {
        struct health_survey survey;
        unsigned seen[2] = {0};
        health_survey_init(&survey, "a");
        while (health_survey_next(&survey)) {
            for (size_t j = 0; j < survey.count; j++)
                request_answer(&survey.queries[j], rows[i].odd, seen);
        }
        json_t *report = health_survey_end(&survey, 1);
        const json_t *problems = json_object_get(report, "problems");
        cr_expect_str_eq(rt_json_text_of(report, "state"), rows[i].state, "row %zu", i);
        cr_expect_str_eq(rt_json_text_of(json_array_get(problems, 0), "kind"), rows[i].kind,
                         "row %zu", i);
        cr_expect_leq(json_array_size(problems), 1, "row %zu", i);
        json_decref(report);
    }
}

// Checks the kinds of the first problem and note that these members of a view cause; "": none.
static void view_expect(const char *members, const char *problem, const char *note) {
    struct health_survey survey;
    char text[256];
    snprintf(text, sizeof(text), "{\"brokerId\":\"b\",%s}", members);
    const struct answer odd[2] = {{"b", "reachability", 200, text, 0, 0}};
    unsigned seen[2] = {0};
    health_survey_init(&survey, "a");
    while (health_survey_next(&survey)) {
        for (size_t i = 0; i < survey.count; i++) request_answer(&survey.queries[i], odd, seen);
    }
    json_t *report = health_survey_end(&survey, 1);
    const json_t *first = json_array_get(json_object_get(report, "problems"), 0);
    cr_expect_str_eq(rt_json_text_of(first, "kind"), problem, "%s", members);
    first = json_array_get(json_object_get(report, "notes"), 0);
    cr_expect_str_eq(rt_json_text_of(first, "kind"), note, "%s", members);
    json_decref(report);
}

Test(health, a_peak_or_an_old_event_is_no_finding) {
    view_expect("\"memoryFull\":{\"count\":95,\"seconds\":20}", "memoryFull", "");
    view_expect("\"memoryFull\":{\"count\":95,\"seconds\":15}", "", "");
    view_expect("\"amqpBlocked\":{\"count\":1,\"seconds\":5}", "", "");
    view_expect("\"amqpDeadLetters\":{\"count\":9,\"secondsAgo\":6}", "", "");
    view_expect("\"mqttDroppedFull\":{\"count\":1,\"secondsAgo\":600}", "", "mqttMessagesDropped");
    view_expect("\"mqttDroppedFull\":{\"count\":1,\"secondsAgo\":601}", "", "");
    view_expect("\"lostEntries\":{\"count\":3}", "", "entriesLost");
}
