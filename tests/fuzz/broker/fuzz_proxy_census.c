// The proxy's broker discovery against a simulated admin API on the host "b". The input's first
// line is the list of brokers, and each further line is a load report. The discovery must end once,
// and report only addresses in their one spelling.
#include <assert.h>
#include <string.h>

#include "broker/proxy/discovery.h"
#include "runtime/http/http.h"
#include "runtime/sim/sim.h"
#include "tests/fuzz/fuzz.h"

enum { TIMEOUT_S = 10 };

struct run {
    struct rt_sim_program program;
    struct rt_http_owner owner;
    struct proxy_shard shard;
    struct proxy_discovery discovery;
    char *answers;
    unsigned found, ends;
};

static void answer_send(struct rt_http_request *request) {
    struct run *run = rt_container_of(rt_http_owner(request), struct run, owner);
    const char *line = strsep(&run->answers, "\n");
    rt_http_reply(request, line ? 200 : 403, "application/json", rt_bytes_of(line ? line : ""));
}

static void on_found(struct proxy_discovery *discovery, const struct proxy_target *broker) {
    struct run *run = rt_container_of(discovery, struct run, discovery);
    struct proxy_target again;
    char text[PROXY_TARGET_SIZE];
    proxy_target_print(broker, text);
    bool is_valid = proxy_target_parse(rt_bytes_of(text), &again);
    assert(is_valid && strcmp(broker->host, again.host) == 0 && broker->port == again.port);
    assert(!run->ends);
    run->found++;
}

static void on_done(struct proxy_discovery *discovery, rt_err err) {
    struct run *run = rt_container_of(discovery, struct run, discovery);
    assert(err || run->found);
    run->ends++;
}

static void boot(struct rt_sim_program *program, struct rt_machine *machine) {
    static const struct rt_http_route route = {"GET", "/admin/*", answer_send, ""};
    struct run *run = rt_container_of(program, struct run, program);
    struct rt_loop *loop = run->shard.loop = machine->loops[0];
    const struct rt_http_options options = {.owner = &run->owner};
    struct rt_http_server *server;
    rt_err err = rt_http_server_open(loop, "tcp://0.0.0.0:80", &route, 1, &options, &server, NULL);
    if (!err) err = client_credentials_open(loop, NULL, NULL, &run->shard.credentials, NULL);
    assert(!err);
    proxy_discovery_start(&run->discovery, &run->shard);
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size) {
    static const struct proxy_config config = {.brokers_web = "http://b:80"};
    struct proxy_site site = {.config = &config};
    struct rt_arena arena = {0};
    struct run run = {.program.boot = boot,
                      .shard.site = &site,
                      .discovery = {.found = on_found, .done = on_done},
                      .answers = rt_arena_text(&arena, RT_BYTES(data, size))};
    struct rt_sim *sim = rt_sim_new(&(struct rt_sim_options){.seed = 1});
    rt_sim_start(rt_sim_node_add(sim, "b", 1, &run.program));
    rt_sim_run_for(sim, TIMEOUT_S * RT_NS_PER_S);
    assert(run.ends == 1 && !rt_sim_failed(sim));
    rt_sim_free(sim);
    rt_arena_fini(&arena);
    return 0;
}
