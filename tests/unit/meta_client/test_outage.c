// An unreachable metadata service shows in the client's state, times, metrics and log lines.
#include <criterion/criterion.h>
#include <string.h>

#include "meta/client/client_internal.h"
#include "meta/client/records.h"
#include "tests/unit/meta_client/stage.h"
#include "tests/lib/metrics_text.h"

struct seen {
    bool is_reachable;
    uint64_t since_ns, now_ns;
};

static struct seen seen;

static void look(struct stage *stage) {
    seen.now_ns = rt_loop_now(stage->loop);
    seen.is_reachable = meta_client_is_reachable(stage->client, &seen.since_ns);
}

static void expect(struct stage *stage, bool is_reachable, uint64_t for_ms_min,
                   uint64_t for_ms_max) {
    stage_act(stage, look);
    uint64_t for_ms = (seen.now_ns - seen.since_ns) / RT_NS_PER_MS;
    cr_assert_eq(seen.is_reachable, is_reachable);
    cr_assert(for_ms >= for_ms_min && for_ms <= for_ms_max, "for %llu ms",
              (unsigned long long)for_ms);
}

static void metric_is(struct stage *stage, const char *line) {
    struct rt_buf text = {0};
    test_metrics_render(rt_loop_machine(stage->loop)->metrics, &text);
    rt_buf_append(&text, RT_BYTES("", 1));
    cr_assert_not_null(strstr((const char *)text.data, line), "%s in %s", line,
                       (const char *)text.data);
    rt_buf_fini(&text);
}

Test(meta_client_outage, outage_is_logged_repeatedly) {
    struct stage stage;
    stage_init(&stage);
    stage_open(&stage);
    stage_run(&stage, 2000);
    expect(&stage, true, 1900, 2200);
    metric_is(&stage, "geminga_metadata_connected{owner=\"test\",session=\"0x77\"} 1\n");
    rt_sim_crash(stage.fakes[0].node, RT_SIM_KILL);
    stage_run(&stage, 2000);
    expect(&stage, false, 1900, 2200);
    cr_assert_eq(stage.client->outage.reports, 0);
    metric_is(&stage, "geminga_metadata_connected{owner=\"test\",session=\"0x77\"} 0\n");
    metric_is(&stage,
              "geminga_metadata_connections_lost_total{owner=\"test\",session=\"0x77\"} 1\n");
    stage_run(&stage, 2000);
    cr_assert_eq(stage.client->outage.reports, 1);  // after 3 s
    stage_run(&stage, 70000);
    cr_assert_eq(stage.client->outage.reports, 4);  // after 13, 33 and 73 s
    expect(&stage, false, 73000, 75000);
    rt_sim_start(stage.fakes[0].node);
    stage_run(&stage, 3000);
    expect(&stage, true, 1000, 3200);
    cr_assert_eq(stage.client->outage.reports, 0);
    metric_is(&stage, "geminga_metadata_connected{owner=\"test\",session=\"0x77\"} 1\n");
    stage_fini(&stage);
}

Test(meta_client_outage, service_that_was_never_reachable_is_logged) {
    struct stage stage;
    stage_init(&stage);
    rt_sim_crash(stage.fakes[0].node, RT_SIM_KILL);
    stage_open(&stage);
    stage_run(&stage, 3500);
    expect(&stage, false, 3400, 4000);
    cr_assert_eq(stage.client->outage.reports, 1);
    stage_fini(&stage);
}

Test(meta_client_outage, server_that_answers_pings_but_no_requests_is_unreachable) {
    struct stage stage;
    stage_init(&stage);
    stage.options.session_timeout_ms = 30000;
    stage_open(&stage);
    stage.fakes[0].holds = true;
    stage_run(&stage, 4000);
    stage_read(&stage, 0, PROTO_ZK_OP_GET_DATA, "/a", -1);
    stage_run(&stage, 4000);
    expect(&stage, true, 7900, 8300);
    stage_run(&stage, 2000);
    expect(&stage, false, 5900, 6300);
    fake_release(&stage.fakes[0]);
    expect(&stage, true, 9900, 10500);
    stage_fini(&stage);
}

static void nothing(struct rt_task *task) {
    (void)task;
}

static void look_at_records(struct stage *stage) {
    struct meta_records *records = meta_records_open(stage->loop, NULL);
    cr_assert_not(meta_records_are_reachable(records, &seen.since_ns));
    cr_assert_eq(seen.since_ns, rt_loop_now(stage->loop));
    meta_records_set_client(records, stage->client);
    cr_assert(meta_records_are_reachable(records, NULL));
    static struct rt_task closed;
    rt_task_init(&closed, nothing, "test closed");
    meta_records_close(records, &closed);
}

Test(meta_client_outage, record_store_without_a_client_is_unreachable) {
    struct stage stage;
    stage_init(&stage);
    stage_open(&stage);
    stage_act(&stage, look_at_records);
    stage_fini(&stage);
}
