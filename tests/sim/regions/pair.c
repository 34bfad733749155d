#include "tests/sim/regions/pair.h"

#include <criterion/criterion.h>
#include <stdio.h>
#include <string.h>

struct caller caller;

void pass_s(uint64_t seconds) {
    rt_sim_run_for(regions.sim, seconds * RT_NS_PER_S);
    cr_assert(!rt_sim_failed(regions.sim), "%s", rt_sim_failure(regions.sim));
}

static void caller_boot(struct rt_sim_program *program, struct rt_machine *machine) {
    (void)program;
    caller.loop = rt_machine_loop(machine, 0);
}

static bool is_done(struct rt_sim_condition *condition) {
    (void)condition;
    return caller.is_done;
}

void caller_run(void (*run)(struct rt_task *task)) {
    struct rt_sim_condition done = {is_done};
    caller.is_done = false;
    rt_task_init(&caller.task, run, "test.call");
    rt_post(caller.loop, &caller.task);
    cr_assert(rt_sim_run_until(regions.sim, &done, TIMEOUT_S * RT_NS_PER_S));
}

static void on_answer(struct rt_http_client *client, rt_err err) {
    const struct rt_buf *body = &client->response.body;
    caller.status = err ? 0 : client->response.status;
    snprintf(caller.answer, sizeof(caller.answer), "%.*s", (int)body->size,
             body->size ? (const char *)body->data : "");
    rt_http_response_fini(&client->response);
    caller.is_done = true;
}

static void request_send(struct rt_task *task) {
    (void)task;
    caller.client.done = on_answer;
    rt_http_client_start(&caller.client, caller.loop, &caller.request);
}

const char *ask(unsigned at, const char *method, const char *path, const char *body) {
    char url[256];
    const bool is_of_amqp = strncmp(path, "/api/", strlen("/api/")) == 0;
    snprintf(url, sizeof(url), "http://%s:%d%s",
             rt_sim_node_name(regions.items[at].broker.sim_node),
             is_of_amqp ? AMQP_PORT : ADMIN_PORT, path);
    caller.request = (struct rt_http_client_request){
        .method = method,
        .url = url,
        .headers = is_of_amqp ? "Content-Type: application/json\r\n"
                                "Authorization: Basic Z3Vlc3Q6Z3Vlc3Q=\r\n"  // guest:guest
                              : "Content-Type: application/json\r\n",
        .body = rt_bytes_of(body)};
    caller_run(request_send);
    cr_assert_eq(caller.status / 100, 2, "%s %s: %d %s", method, url, caller.status, caller.answer);
    return caller.answer;
}

void link_cut(void) {
    struct rt_sim_node *east = regions.items[EAST].broker.sim_node;
    struct rt_sim_node *west = regions.items[WEST].broker.sim_node;
    rt_sim_cut(regions.sim, east, west);
    rt_sim_cut(regions.sim, west, east);
}

void pair_build(const char *flag, const char *other_flag) {
    regions_build_of(1, 0, 2);
    regions.flags[0] = flag;
    regions.flags[1] = other_flag;
    regions.messages = regions.held_step = 0;
    regions.no_batching = regions.traveller.stays = true;
    rt_sim_crash(regions.traveller.sim_node, RT_SIM_KILL);
    rt_sim_crash(regions.items[EAST].writer.sim_node, RT_SIM_KILL);
    rt_sim_crash(regions.items[WEST].writer.sim_node, RT_SIM_KILL);
    regions_links_steady();
    memset(&caller, 0, sizeof(caller));
    caller.program.boot = caller_boot;
    caller.node = rt_sim_node_add(regions.sim, "caller", 1, &caller.program);
    rt_sim_start(caller.node);
    pass_s(5);
}
