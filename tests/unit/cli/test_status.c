#include <criterion/criterion.h>
#include <string.h>

#include "cli/status/status.h"

enum { NOW_MS = 10000000 };

static json_t *json_of(const char *text) {
    struct rt_why why;
    json_t *value = NULL;
    cr_assert(!rt_json_parse(rt_bytes_of(text), &value, &why), "%s", why.text);
    return value;
}

static struct health_facts healthy(void) {
    return (struct health_facts){
        .now_ms = NOW_MS,
        .config = json_of("{\"managedLedgerDefaultEnsembleSize\":\"2\"}"),
        .leader = json_of("{\"brokerId\":\"b1:8080\"}"),
        .load = json_of("{\"brokers\":{\"b1:8080\":{\"lastUpdate\":9990000,\"brokerVersionString\":"
                        "\"0.2.0 (abc)\",\"cpu\":{\"usage\":50,\"limit\":200}}}}"),
        .servers = json_of("[{\"server\":\"m1:2181\",\"isServing\":true,\"mode\":\"standalone\"}]"),
        .bookies =
            json_of("{\"underReplicatedCount\":0,\"bookies\":[{\"bookieId\":\"k1:3181\",\"state\":"
                    "\"writable\",\"totalBytes\":1000,\"freeBytes\":500},{\"bookieId\":\"k2:3181\","
                    "\"state\":\"writable\",\"totalBytes\":1000,\"freeBytes\":500}]}")};
}

static void screen_end_print(const struct health_facts *facts, struct rt_buf *out) {
    struct health_findings findings;
    health_findings_make(facts, &findings);
    status_findings_print(&findings, out);
    health_findings_fini(&findings);
}

// Replaces one answer, and returns the text about problems.
static const char *problems(json_t **fact, struct health_facts *facts, const char *text,
                            struct rt_buf *out) {
    json_decref(*fact);
    *fact = json_of(text);
    rt_buf_clear(out);
    screen_end_print(facts, out);
    rt_buf_append(out, RT_BYTES("", 1));
    return (const char *)out->data;
}

Test(cli_status, a_healthy_cluster_has_no_problems) {
    struct health_facts facts = healthy();
    struct rt_buf out = {0};
    screen_end_print(&facts, &out);
    status_servers_print(&facts, &out);
    rt_buf_append(&out, RT_BYTES("", 1));
    const char *text = (const char *)out.data;
    cr_expect(strstr(text, "no problems") && strstr(text, "0.2.0  cpu 25%"), "%s", text);
    rt_buf_fini(&out);
    health_facts_fini(&facts);
}

Test(cli_status, each_fault_has_its_advice) {
    struct health_facts facts = healthy();
    struct rt_buf out = {0};
    const char *text =
        problems(&facts.servers, &facts,
                 "[{\"server\":\"m1:2181\",\"isServing\":true,\"mode\":\"leader\"},{\"server\":"
                 "\"m2:2181\",\"isServing\":false},{\"server\":\"m3:2181\","
                 "\"isServing\":true,\"mode\":\"follower\"}]",
                 &out);
    cr_expect(strstr(text, "Metadata server m2:2181 does not answer") &&
                  strstr(text, "fewer than 2 of 3"),
              "%s", text);
    text = problems(&facts.bookies, &facts,
                    "{\"underReplicatedCount\":3,\"bookies\":[{\"bookieId\":\"k1:3181\",\"state\":"
                    "\"absent\"},{\"bookieId\":\"k2:3181\",\"state\":\"writable\",\"totalBytes\":"
                    "1000,\"freeBytes\":100}]}",
                    &out);
    cr_expect(strstr(text, "Bookie k1:3181 is down") && strstr(text, "k2:3181 is 90% full") &&
                  strstr(text, "Topics cannot be written") && strstr(text, "3 ledgers lack copies"),
              "%s", text);
    text = problems(&facts.blocked, &facts,
                    "[{\"topic\":\"b\",\"blocked\":{\"subscription\":\"s\"}}]", &out);
    cr_expect(strstr(text, "why-blocked b -s s"), "%s", text);
    text = problems(&facts.blocked, &facts,
                    "[{\"topic\":\"$(b)\",\"blocked\":{\"subscription\":\"s\\n';\"}}]", &out);
    cr_expect(strstr(text, " why-blocked '$(b)' -s 's'$'\\x0a'''\\'';'\n"), "%s", text);
    rt_buf_fini(&out);
    health_facts_fini(&facts);
}

Test(cli_status, a_server_that_only_some_brokers_reach_is_a_broken_link) {
    struct health_facts facts = healthy();
    struct rt_buf out = {0};
    const char *text = problems(
        &facts.views, &facts,
        "{\"b1\":{\"bookies\":{\"k1\":true,\"k2\":false},\"metadataServers\":{\"m1\":true}},"
        "\"b2\":{\"bookies\":{\"k1\":false,\"k2\":false},\"metadataServers\":{\"m1\":false},"
        "\"metadataSilentSeconds\":7,\"unreachableBrokers\":[\"b1\",\"b3\"]},\"b3\":null,\"old\":{}"
        "}",
        &out);
    cr_expect(strstr(text, "b2 cannot reach these bookies, although they run: k1.") &&
                  strstr(text, "b2 cannot reach these metadata servers, although they run: m1.") &&
                  strstr(text, "b2 cannot reach these brokers, although they run: b1.") &&
                  strstr(text, "b2 has had no answer from the metadata service for 7 s") &&
                  strstr(text, "b3 is registered, but does not answer"),
              "%s", text);
    cr_expect(!strstr(text, "Broker b1") && !strstr(text, "Broker old"), "%s", text);
    cr_expect_lt(health_view_fault_score(json_object_get(facts.views, "b1")),
                 health_view_fault_score(json_object_get(facts.views, "b2")));
    rt_buf_fini(&out);
    health_facts_fini(&facts);
}

Test(cli_status, metadata_servers_report_disks_links_and_latency) {
    struct health_facts facts = healthy();
    struct rt_buf out = {0};
    const char *text = problems(
        &facts.servers, &facts,
        "[{\"server\":\"m1\",\"isServing\":true,\"mode\":\"leader\",\"totalBytes\":100,"
        "\"freeBytes\":0,"
        "\"problem\":\"It "
        "waits.\",\"unreachablePeers\":\"server.3\",\"latencyMinAvgMax\":\"0/2.9089/68\"}]",
        &out);
    cr_expect(strstr(text, "metadata server m1 is 100% full") &&
                  strstr(text, "m1 reports: It waits.") &&
                  strstr(text, "m1 cannot reach these members: server.3."),
              "%s", text);
    rt_buf_clear(&out);
    status_servers_print(&facts, &out);
    rt_buf_append(&out, RT_BYTES("", 1));
    cr_expect(strstr((const char *)out.data, "latency avg 2.9 ms, max 68 ms"), "%s", out.data);
    rt_buf_fini(&out);
    health_facts_fini(&facts);
}

Test(cli_status, an_idle_broker_on_a_busy_machine_has_no_problem) {
    struct health_facts facts = healthy();
    struct rt_buf out = {0};
    const char *text =
        problems(&facts.load, &facts,
                 "{\"brokers\":{\"b1:8080\":{\"lastUpdate\":9100000,\"cpu\":{\"usage\":200,"
                 "\"limit\":200}}, \"b2:8080\":{\"lastUpdate\":9990000}}}",
                 &out);
    cr_expect_str_eq(text, "\nno problems\n");
    text = problems(
        &facts.load, &facts,
        "{\"brokers\":{\"b1:8080\":{\"msgRateIn\":90000,\"cpu\":{\"usage\":200,\"limit\":200}}}}",
        &out);
    cr_expect(strstr(text, "add a broker") && strstr(text, "no problems"), "%s", text);
    text = problems(&facts.load, &facts,
                    "{\"brokers\":{\"b1:8080\":{\"lastUpdate\":7600000}, "
                    "\"b2:8080\":{\"lastUpdate\":9990000}}}",
                    &out);
    cr_expect(strstr(text, "problems\n  1. Broker b1:8080 last reported its load 40 min"), "%s",
              text);
    rt_buf_fini(&out);
    health_facts_fini(&facts);
}

#define PARTITION(number, rest)                                                            \
    "{\"kind\":\"kafkaGroup\",\"title\":\"Kafka group\",\"name\":\"a\\u001bb\",\"topic\":" \
    "\"persistent://t/n/x\",\"partition\":\"persistent://t/n/x-partition-" #number         \
    "\","                                                                                  \
    "\"subscription\":\"kafka.a\"," rest "}"

Test(cli_status, a_group_has_the_sum_of_its_lags_and_the_state_of_its_worst_partition) {
    static const char *const rows[] = {
        PARTITION(0, "\"messages\":5,\"stalledSeconds\":0,\"oldestSeconds\":9000"),
        PARTITION(1,
                  "\"messages\":7,\"stalledSeconds\":420,\"oldestSeconds\":500,\"reason\":"
                  "\"kafkaGroup\""),
        PARTITION(2, "\"messages\":1,\"stalledSeconds\":40")};
    struct health_facts facts = healthy();
    struct rt_buf out = {0};
    json_t *partitions = json_array();
    for (size_t i = 0; i < 3; i++) json_array_append_new(partitions, json_of(rows[i]));
    facts.groups = health_groups_merge(partitions);
    const char *text = problems(&facts.leader, &facts, "{}", &out);
    cr_expect(
        strstr(text,
               "problems\n  1. Kafka group 'a\\u001bb' on t/n/x has committed nothing for 7 min "
               "on partition 1: 13 records wait, the oldest for 2 h."),
        "%s", text);
    cr_expect(!strstr(text, "notes") && !strchr(text, '\033'), "%s", text);
    rt_buf_fini(&out);
    health_facts_fini(&facts);
}

Test(cli_status, a_silent_consumer_is_first_a_note_and_then_a_problem) {
    struct health_facts facts = healthy();
    struct rt_buf out = {0};
    const char *text =
        problems(&facts.workers, &facts,
                 "{\"items\":[{\"consumer_tag\":\"a\",\"unacknowledged_seconds\":300},"
                 "{\"consumer_tag\":\"b\",\"unacknowledged_seconds\":30},"
                 "{\"consumer_tag\":\"c\",\"unacknowledged_seconds\":29}]}",
                 &out);
    cr_expect(strstr(text, "problems\n  1. AMQP consumer 'a'"), "%s", text);
    cr_expect(strstr(text, "notes\n  1. AMQP consumer 'b'") && !strstr(text, "'c'"), "%s", text);
    rt_buf_fini(&out);
    health_facts_fini(&facts);
}

Test(cli_status, a_missing_consumer_is_a_note_and_hides_no_blocked_subscription) {
    struct health_facts facts = healthy();
    struct rt_buf out = {0};
    const char *text = problems(&facts.blocked, &facts,
                                "[{\"topic\":\"a\",\"msgBacklog\":9,\"blocked\":{\"subscription\":"
                                "\"s\", \"reason\":\"noConsumers\"}}]",
                                &out);
    cr_expect(strstr(text, "notes\n") && strstr(text, "no problems"), "%s", text);
    json_array_append_new(
        facts.blocked,
        json_of(
            "{\"topic\":\"b\",\"blocked\":{\"subscription\":\"s\", \"reason\":\"lostEntries\"}}"));
    text = problems(&facts.leader, &facts, "{}", &out);
    cr_expect(strstr(strstr(text, "problems\n  1. "), "why-blocked b -s s"), "%s", text);
    rt_buf_fini(&out);
    health_facts_fini(&facts);
}

// Brokers of earlier releases call every server that answers serving.
Test(cli_status, a_lost_metadata_majority_is_the_first_and_only_problem) {
    struct health_facts facts = healthy();
    struct health_findings findings;
    json_decref(facts.servers);
    json_decref(facts.leader);
    facts.leader = NULL;
    facts.servers = json_of(
        "[{\"server\":\"m1\",\"isServing\":true}, {\"server\":\"m2\",\"isServing\":false}, "
        "{\"server\":\"m3\",\"isServing\":false}]");
    health_findings_make(&facts, &findings);
    json_t *all = status_json(&facts, &findings), *first = json_array_get(findings.problems, 0);
    cr_expect(json_is_false(json_object_get(all, "healthy")));
    cr_expect_eq(json_array_size(json_object_get(all, "problems")), 1);
    cr_expect_str_eq(json_string_value(json_object_get(first, "kind")), "metadataMajorityLost");
    cr_expect(strstr(json_string_value(json_object_get(first, "text")), "Start m2, m3."));
    json_decref(all);
    health_findings_fini(&findings);
    health_facts_fini(&facts);
}

Test(cli_status, a_leader_that_has_just_lost_its_majority_does_not_hide_the_loss) {
    static const char servers[] =
        "[{\"server\":\"m1\",\"isServing\":true,\"mode\":\"leader\"}, "
        "{\"server\":\"m2\",\"isServing\":false}, {\"server\":\"m3\",\"isServing\":false}]";
    struct health_facts facts = healthy();
    struct rt_buf out = {0};
    facts.has_asked_for_bookies = true;
    // The metadata service may have more members than the broker knows.
    const char *text = problems(&facts.servers, &facts, servers, &out);
    cr_expect(strstr(text, "1. Only 1 of 3 metadata servers serve") &&
                  strstr(text, "m2 does not answer"),
              "%s", text);
    json_decref(facts.bookies);
    facts.bookies = NULL;
    text = problems(&facts.servers, &facts, servers, &out);
    cr_expect(strstr(text, "1. The metadata service has lost its majority") &&
                  strstr(text, "Start m2, m3.") && !strstr(text, "2. "),
              "%s", text);
    rt_buf_fini(&out);
    health_facts_fini(&facts);
}

Test(cli_status, numbers_are_short) {
    struct rt_buf out = {0};
    status_size_print(1536, &out);
    rt_buf_print(&out, " ");
    status_number_print(12345, &out);
    rt_buf_print(&out, " ");
    status_number_print(7, &out);
    cr_expect(rt_bytes_equal(rt_buf_bytes(&out), RT_BYTES_LITERAL("1.5 KiB 12.3k 7")));
    struct rt_bytes version = status_version_of("3.9.3-geminga-0.1.0 (3c94), built on 2024");
    cr_expect(rt_bytes_equal(version, RT_BYTES_LITERAL("0.1.0")));
    rt_buf_fini(&out);
}

Test(cli_status, a_record_that_fills_up_is_a_note_and_a_full_one_a_problem) {
    for (unsigned percent = 50; percent <= 90; percent += 40) {
        struct health_facts facts = healthy();
        struct rt_buf out = {0};
        facts.views = json_pack("{s:{s:{s:i, s:s, s:i, s:i}}}", "b1:8080", "largeRecords", "count",
                                1, "topic", "orders", "percent", percent, "fullPercent", 90);
        screen_end_print(&facts, &out);
        rt_buf_append(&out, RT_BYTES("", 1));
        const char *text = (const char *)out.data;
        cr_expect(strstr(text, "The record of orders has"), "%s", text);
        cr_expect_eq(strstr(text, "no problems") != NULL, percent == 50, "%s", text);
        rt_buf_fini(&out);
        health_facts_fini(&facts);
    }
}

Test(cli_status, a_tenant_that_waits_for_memory_is_named_and_is_no_problem) {
    struct health_facts facts = healthy();
    struct rt_buf out = {0};
    facts.views = json_of(
        "{\"b1:8080\":{\"memory\":{\"flightBytes\":41943040,\"flightLimitBytes\":52428800,"
        "\"tenants\":[{\"tenant\":\"shop\",\"flightBytes\":41943040,\"waitingForMemory\":7},"
        "{\"tenant\":\"idle\",\"flightBytes\":100}]}},\"older:8080\":{}}");
    status_memory_print(&facts, &out);
    screen_end_print(&facts, &out);
    rt_buf_append(&out, RT_BYTES("", 1));
    const char *text = (const char *)out.data;
    cr_expect(strstr(text, "in flight 40 MiB of 50 MiB") && !strstr(text, "idle"), "%s", text);
    cr_expect(strstr(text, "7 connections or jobs of tenant shop wait for memory"), "%s", text);
    cr_expect(strstr(text, "no problems"), "%s", text);
    rt_buf_fini(&out);
    health_facts_fini(&facts);
}

Test(cli_status, a_server_has_one_finding_for_its_repairs_and_one_for_each_loss) {
    struct health_facts facts = healthy();
    struct rt_buf out = {0};
    const char *text =
        problems(&facts.damage, &facts,
                 "{\"reports\":[{\"kind\":\"repaired\",\"server\":\"k1\",\"ledger\":1},"
                 "{\"kind\":\"lost\",\"server\":\"k1\",\"ledger\":2},"
                 "{\"kind\":\"repaired\",\"server\":\"k2\",\"ledger\":3},"
                 "{\"kind\":\"found\",\"server\":\"k1\",\"ledger\":4},"
                 "{\"kind\":\"repaired\",\"server\":\"k1\",\"ledger\":5},"
                 "{\"kind\":\"lost\",\"server\":\"k1\",\"ledger\":6},"
                 "{\"kind\":\"repaired\",\"server\":\"k1\",\"ledger\":7}]}",
                 &out);
    static const char *const lines[] = {
        "1. Data is lost in ledger 2:",         "2. Data is lost in ledger 6:",
        "3. A replica is damaged in ledger 4:", "4. Damage was repaired in ledger 3:",
        "5. Damage was repaired in ledger 7:",  "(k1, ?). This server has 3 such reports"};
    for (size_t i = 0; i < sizeof(lines) / sizeof(lines[0]); i++)
        cr_expect(strstr(text, lines[i]), "%s is not in %s", lines[i], text);
    cr_expect(!strstr(text, "  6. ") && !strstr(text, "has 1 such"), "%s", text);
    rt_buf_fini(&out);
    health_facts_fini(&facts);
}

Test(cli_status, a_later_report_of_a_server_hides_no_other_trouble) {
    struct health_facts facts = healthy();
    struct rt_buf out = {0};
    const char *text =
        problems(&facts.damage, &facts,
                 "{\"reports\":[{\"kind\":\"found\",\"server\":\"k1\",\"text\":\"an older copy\"},"
                 "{\"kind\":\"found\",\"server\":\"k1\",\"ledger\":4,\"text\":\"damaged\"}]}",
                 &out);
    cr_expect(strstr(text, "an older copy") && strstr(text, "ledger 4"), "%s", text);
    rt_buf_fini(&out);
    health_facts_fini(&facts);
}

// The backlog is that of subscriptions, which says nothing about a topic's queue or groups.
Test(cli_status, a_busy_topic_shows_no_backlog_of_zero) {
    struct health_facts facts = healthy();
    struct rt_buf out = {0};
    facts.busiest = json_of(
        "[{\"topic\":\"amqp.jobs\",\"msgRateIn\":4,\"msgBacklog\":0},"
        "{\"topic\":\"orders\",\"msgRateIn\":2,\"msgBacklog\":7}]");
    status_topics_print(&facts, &out);
    rt_buf_append(&out, RT_BYTES("", 1));
    const char *text = (const char *)out.data;
    cr_expect(strstr(text, "in 4/s  out 0/s\n") && strstr(text, "backlog 7\n"), "%s", text);
    rt_buf_fini(&out);
    health_facts_fini(&facts);
}
