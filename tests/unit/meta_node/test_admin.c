// Requests to the HTTP port of a single server in the simulator.
#include <criterion/criterion.h>
#include <stdio.h>
#include <string.h>

#include "meta/server/node/node.h"
#include "runtime/file.h"
#include "runtime/mem.h"
#include "runtime/sim/sim.h"

struct fixture {
    struct rt_sim *sim;
    struct rt_sim_node *sim_node;
    struct rt_sim_program program, elsewhere;
    struct rt_machine *machine;
    struct rt_machine *asks_from;  // the client's machine: the server's own or another one
    struct rt_machine *other;
    struct meta_zoo_config config;
    struct rt_http_owner owner;
    struct meta_node *node;
    struct rt_why why;
    rt_err open_err;
    unsigned served;
    struct rt_task task, closed_task;
    bool is_closed, takes_port, joins, has_super, reconfigures, has_token_file;
    struct rt_listener taken;
    struct rt_conn conn;
    const char *request, *header;  // an additional header line, or ""
    bool is_answered;
    char answer[16384];
    size_t answer_size;
};

static struct fixture f;

static void text_set(char **text, const char *value) {
    rt_free(*text);
    *text = rt_strdup(value);
}

static void config_fill(struct meta_zoo_config *config) {
    struct meta_zoo_values *values = &config->values;
    *config = (struct meta_zoo_config){.node_id = 1};
    rt_config_defaults(&meta_zoo_options, values);
    text_set(&values->data_dir, "data");
    text_set(&values->words, "*");
    // The digest of super:test.
    text_set(&values->super_digest, f.has_super ? "super:D/InIHSb7yEEbrWz8b9l71RjZJU=" : "");
    values->reconfig_enabled = f.reconfigures;
    text_set(&values->admin_token_file, f.has_token_file ? "token" : "");
    text_set(&values->client_ssl.key_password, "hush");
    text_set(&values->admin_address, "m1");
    text_set(&values->client_address, "m1");
    values->client_port = 2181;
    values->join = f.joins;
    config->effective = rt_strdup("clientPort=2181\ndataDir=data\ntickTime=3000\n");
}

static void on_serving(struct meta_node *node) {
    (void)node;
    f.served++;
}

static void on_taken_incoming(struct rt_listener *listener, struct rt_loop *loop,
                              struct rt_incoming *incoming) {
    (void)listener;
    (void)loop;
    rt_incoming_refuse(incoming);
}

static const struct rt_listener_events taken_events = {.name = "taken",
                                                       .on_incoming = on_taken_incoming};

static void boot(struct rt_sim_program *program, struct rt_machine *machine) {
    (void)program;
    f.machine = machine;
    config_fill(&f.config);
    const struct meta_node_options options = {
        .config = &f.config, .version = "9.9", .serving = on_serving, .owner = &f.owner};
    if (f.takes_port)
        cr_assert_eq(rt_listener_open(&f.taken, rt_machine_loop(machine, 0), "tcp://m1:2181",
                                      &taken_events, false, NULL, NULL),
                     RT_OK);
    f.open_err = meta_node_open_now(machine, &options, &f.node, &f.why);
}

static void boot_elsewhere(struct rt_sim_program *program, struct rt_machine *machine) {
    (void)program;
    f.other = machine;
}

static void open_node(void) {
    f.program.boot = boot;
    f.elsewhere.boot = boot_elsewhere;
    f.owner.name = "test";
    f.header = "";
    f.sim = rt_sim_new(&(struct rt_sim_options){.seed = 3});
    f.sim_node = rt_sim_node_add(f.sim, "m1", 1, &f.program);
    rt_sim_start(rt_sim_node_add(f.sim, "m2", 1, &f.elsewhere));
    rt_sim_start(f.sim_node);
    rt_sim_run_for(f.sim, 5 * RT_NS_PER_S);
    f.asks_from = f.machine;
}

static void close_sim(void) {
    cr_assert_not(rt_sim_failed(f.sim));
    rt_sim_free(f.sim);
}

// HTTP

static void on_open(struct rt_conn *conn) {
    rt_conn_send(conn, rt_bytes_of(f.request));
}

static void on_frame(struct rt_conn *conn, const struct rt_frame *frame) {
    (void)conn;
    struct rt_bytes bytes = rt_frame_bytes(frame, 0, frame->size);
    cr_assert_lt(f.answer_size + bytes.size, sizeof(f.answer));
    memcpy(f.answer + f.answer_size, bytes.data, bytes.size);
    f.answer_size += bytes.size;
    f.answer[f.answer_size] = '\0';
}

static void on_closed(struct rt_conn *conn, rt_err why) {
    (void)conn;
    (void)why;  // the server closes the connection
    f.is_answered = true;
}

static const struct rt_conn_events conn_events = {
    .name = "test", .on_open = on_open, .on_frame = on_frame, .on_closed = on_closed};

static void dial(struct rt_task *task) {
    const struct rt_stream_options options = {.framing = RT_FRAMES_RAW};
    (void)task;
    rt_conn_dial(&f.conn, rt_machine_loop(f.asks_from, 0), "tcp://m1:8080", &conn_events, &options);
}

// Returns the response with its headers.
static const char *ask(const char *method, const char *path) {
    static char request[512];
    snprintf(request, sizeof(request),
             "%s %s HTTP/1.1\r\nHost: m1\r\nConnection: close\r\n%s%s\r\n", method, path, f.header,
             strcmp(method, "POST") == 0 ? "Content-Length: 0\r\n" : "");
    f.request = request;
    f.answer_size = 0;
    f.answer[0] = '\0';
    f.is_answered = false;
    rt_task_init(&f.task, dial, "test");
    rt_post(rt_machine_loop(f.asks_from, 0), &f.task);
    while (!f.is_answered) cr_assert(rt_sim_step(f.sim));
    return f.answer;
}

static void check_has(const char *answer, const char *text) {
    cr_assert_not_null(strstr(answer, text), "%s not in %s", text, answer);
}

Test(meta_node_admin, command_list_links_every_command) {
    open_node();
    const char *answer = ask("GET", "/commands");
    check_has(answer, "200 OK");
    check_has(answer, "<a href=\"/commands/monitor\">monitor</a>");
    check_has(answer, "<a href=\"/commands/configuration\">");
    check_has(answer, "<a href=\"/commands/ruok\">");
    close_sim();
}

Test(meta_node_admin, commands_return_json_under_all_their_names) {
    static const char *const names[] = {"configuration", "conf", "config"};
    open_node();
    for (size_t i = 0; i < 3; i++) {
        char path[64];
        snprintf(path, sizeof(path), "/commands/%s", names[i]);
        const char *answer = ask("GET", path);
        check_has(answer, "Content-Type: application/json");
        check_has(answer, "\"command\" : \"configuration\"");
        check_has(answer, "\"error\" : null");
        check_has(answer, "\"client_port\" : 2181");
        check_has(answer, "\"data_dir\" : \"data\"");
    }
    close_sim();
}

Test(meta_node_admin, monitor_command_omits_the_zk_prefix_and_does_not_quote_numbers) {
    open_node();
    const char *answer = ask("GET", "/commands/mntr");
    check_has(answer, "\"command\" : \"monitor\"");
    check_has(answer, "\"znode_count\" : ");
    check_has(answer, "\"server_state\" : \"standalone\"");
    cr_assert_null(strstr(answer, "\"zk_"));
    cr_assert_null(strstr(answer, "\"znode_count\" : \""));
    close_sim();
}

Test(meta_node_admin, settings_are_shown_without_secrets) {
    open_node();
    const char *answer = ask("GET", "/commands/system_properties");
    check_has(answer, "\"command\" : \"system_properties\"");
    check_has(answer, "\"zookeeper.snapCount\" : \"100000\"");
    check_has(answer, "\"jute.maxbuffer\" : ");
    cr_assert_null(strstr(answer, "hush"));
    answer = ask("GET", "/commands/icfg");
    check_has(answer, "\"initial_configuration\" : \"dataDir=data\\nclientPort=2181\\n");
    cr_assert_null(strstr(answer, "hush"));
    close_sim();
}

Test(meta_node_admin, trace_mask_can_be_set_and_read) {
    open_node();
    check_has(ask("GET", "/commands/gtmk"), "\"tracemask\" : 306");
    check_has(ask("GET", "/commands/set_trace_mask?traceMask=-5"), "\"tracemask\" : -5");
    check_has(ask("GET", "/commands/get_trace_mask"), "\"tracemask\" : -5");
    static const char *const wrong[] = {"", "?traceMask=", "?traceMask=5x",
                                        "?traceMask=99999999999999999999"};
    for (size_t i = 0; i < 4; i++) {
        char path[80];
        snprintf(path, sizeof(path), "/commands/stmk%s", wrong[i]);
        check_has(ask("GET", path),
                  "\"error\" : \"setTraceMask requires long traceMask argument\"");
    }
    check_has(ask("GET", "/commands/get_trace_mask"), "\"tracemask\" : -5");
    close_sim();
}

static void sessions_open(struct rt_task *task) {
    struct meta_replica *replica = meta_node_replica(f.node);
    (void)task;
    for (int64_t i = 1; i <= 300; i++) {
        const struct meta_command command = {.kind = META_OPEN_SESSION,
                                             .origin = 1,
                                             .ticket = meta_replica_next_ticket(replica),
                                             .session = i,
                                             .open.timeout_ms = 40000};
        struct rt_buf bytes = {0};
        struct rt_writer w = rt_writer_into(&bytes);
        meta_command_encode(&command, &w);
        cr_assert_eq(meta_replica_submit(replica, &bytes), RT_OK);
    }
}

Test(meta_node_admin, hash_and_last_snapshot_commands_describe_the_stored_data) {
    open_node();
    check_has(ask("GET", "/commands/hash"), "\"digests\" : [ ]");
    check_has(ask("GET", "/commands/lsnp"),
              "\"zxid\" : \"ffffffffffffffff\",\n  \"timestamp\" : -1");
    rt_task_init(&f.task, sessions_open, "test");
    rt_post(rt_machine_loop(f.machine, 0), &f.task);
    rt_sim_run_for(f.sim, RT_NS_PER_S);
    const char *answer = ask("GET", "/commands/hash");
    check_has(answer, "\"zxid\" : 128,\n    \"digest_version\" : 1,\n    \"digest\" : ");
    check_has(answer, "\"zxid\" : 256,");
    check_has(ask("POST", "/meta/snapshot"), "{\"ok\" : true}");
    rt_sim_run_for(f.sim, 5 * RT_NS_PER_S);
    answer = ask("GET", "/commands/last_snapshot");
    cr_assert_null(strstr(answer, "ffffffffffffffff"));
    cr_assert_null(strstr(answer, "\"timestamp\" : -1"));
    close_sim();
}

Test(meta_node_admin, single_server_has_no_observers) {
    open_node();
    check_has(ask("GET", "/commands/obsr"), "\"synced_observers\" : 0,\n  \"observers\" : [ ]");
    check_has(ask("GET", "/commands/orst"), "\"error\" : null");
    close_sim();
}

Test(meta_node_admin, server_that_waits_to_be_added_reports_that_it_does_not_serve) {
    f.joins = true;
    open_node();
    cr_assert_eq(f.open_err, RT_OK, "%s", f.why.text);
    check_has(ask("GET", "/meta/status"), "\"serving\" : false");
    check_has(ask("GET", "/commands/zabstate"), "\"zabstate\" : \"election\"");
    check_has(ask("GET", "/commands/mntr"), "not currently serving requests");
    check_has(ask("GET", "/metrics"), "200 OK");
    check_has(ask("GET", "/ready"), "503 ");
    cr_assert_eq(f.served, 0);
    close_sim();
}

Test(meta_node_admin, strings_in_json_are_escaped) {
    open_node();
    const char *answer = ask("GET", "/commands/%22%5C%01");
    check_has(answer, "\"command\" : \"\\\"\\\\\\u0001\"");
    check_has(answer, "\"error\" : \"Unknown command: \\\"");
    close_sim();
}

Test(meta_node_admin, status_and_members_name_the_leader) {
    open_node();
    const char *answer = ask("GET", "/meta/status");
    check_has(answer, "\"id\" : 1");
    check_has(answer, "\"role\" : \"leader\"");
    check_has(answer, "\"leader\" : 1");
    check_has(answer, "\"serving\" : true");
    check_has(answer, "\"sessions\" : 0");
    check_has(answer, "\"id\" : 1,\n    \"role\" : \"participant\"");
    check_has(answer, "\"isConnected\" : true");
    answer = ask("GET", "/meta/members");
    check_has(answer, "\"id\" : 1,\n    \"role\" : \"participant\"");
    close_sim();
}

Test(meta_node_admin, health_readiness_and_metrics_are_available) {
    open_node();
    check_has(ask("GET", "/health"), "\r\n\r\nok\n");
    const char *answer = ask("GET", "/ready");
    check_has(answer, "200 OK");
    check_has(answer, "\r\n\r\nready\n");
    check_has(ask("GET", "/metrics"), "200 OK");
    check_has(ask("GET", "/nothing"), "404 ");
    cr_assert_eq(f.served, 1);
    close_sim();
}

Test(meta_node_admin, invalid_requests_get_an_explanation) {
    open_node();
    check_has(ask("POST", "/meta/remove?id=7"), "there is no such member");
    check_has(ask("POST", "/meta/remove?id=1O"), "is a number");
    check_has(ask("POST", "/meta/transfer?to=second"), "is a number");
    check_has(ask("POST", "/meta/add"), "give id and address");
    check_has(ask("POST", "/meta/add?id=2&address=b"), "the peer port is not a port");
    check_has(ask("POST", "/meta/add?id=0&address=b:1:2"), "400 ");
    check_has(ask("POST", "/meta/transfer?to=5"), "400 ");
    check_has(ask("POST", "/meta/snapshot"), "{\"ok\" : true}");
    check_has(ask("GET", "/meta/snapshot"), "405 ");
    close_sim();
}

// PERMISSIONS

static const char add[] = "/meta/add?id=7&address=127.0.0.1:1:1:observer";
static const char as_super[] = "Authorization: digest super:test\r\n";
static const char as_other[] = "Authorization: digest alice:secret\r\n";

static const struct {
    const char *method, *path;
} guarded[] = {
    {"POST", add},
    {"POST", "/meta/remove?id=1"},
    {"POST", "/meta/transfer"},
    {"POST", "/meta/snapshot"},
    {"GET", "/commands/connections"},
    {"GET", "/commands/dump"},
    {"GET", "/commands/watches"},
    {"GET", "/commands/wchp"},
    {"GET", "/commands/stat_reset"},
    {"GET", "/commands/crst"},
    {"GET", "/commands/observer_connection_stat_reset"},
    {"GET", "/commands/set_trace_mask?traceMask=5"},
};
enum { GUARDED = sizeof(guarded) / sizeof(guarded[0]) };

static void all_answer(const char *header, const char *status) {
    f.header = header;
    for (size_t i = 0; i < GUARDED; i++) check_has(ask(guarded[i].method, guarded[i].path), status);
    f.header = "";
}

Test(meta_node_admin, remote_requests_without_super_rights_change_nothing_and_see_no_data) {
    open_node();
    f.asks_from = f.other;
    all_answer("", "401 ");
    all_answer("Authorization: Basic c3VwZXI6dGVzdA==\r\n", "401 ");
    all_answer(as_super, "403 ");  // no super user is configured
    check_has(ask("GET", "/commands/dump"), "\"error\" : \"Auth info is missing for the command\"");
    check_has(ask("GET", "/commands/ruok"), "200 OK");
    check_has(ask("GET", "/commands/mntr"), "\"znode_count\" : ");
    check_has(ask("GET", "/meta/status"), "200 OK");
    check_has(ask("GET", "/meta/members"), "\"id\" : 1,\n    \"role\" : \"participant\"");
    cr_assert_null(strstr(f.answer, "\"id\" : 7"));
    close_sim();
}

Test(meta_node_admin, super_user_may_read_data_but_not_change_members_without_reconfig) {
    f.has_super = true;
    open_node();
    f.asks_from = f.other;
    all_answer("", "401 ");
    all_answer(as_other, "403 ");
    f.header = as_super;
    check_has(ask("GET", "/commands/dump"), "\"error\" : null");
    check_has(ask("POST", "/meta/snapshot"), "{\"ok\" : true}");
    check_has(ask("POST", add), "reconfigEnabled is false");
    close_sim();
}

Test(meta_node_admin, super_user_changes_members_if_reconfig_is_enabled) {
    f.has_super = f.reconfigures = true;
    open_node();
    f.asks_from = f.other;
    f.header = as_other;
    check_has(ask("POST", add), "403 ");
    f.header = as_super;
    check_has(ask("POST", add), "{\"ok\" : true}");
    close_sim();
}

Test(meta_node_admin, operator_on_the_same_machine_needs_no_password_by_default) {
    open_node();
    check_has(ask("POST", add), "{\"ok\" : true}");
    check_has(ask("GET", "/commands/dump"), "\"error\" : null");
    close_sim();
}

Test(meta_node_admin, local_operator_must_be_super_user_to_change_members_if_one_is_configured) {
    f.has_super = true;
    open_node();
    check_has(ask("POST", add), "401 ");
    check_has(ask("GET", "/commands/dump"), "\"error\" : null");
    check_has(ask("POST", "/meta/snapshot"), "{\"ok\" : true}");
    close_sim();
}

static void token_write(struct rt_task *task) {
    struct rt_file *file;
    (void)task;
    cr_assert_eq(rt_file_open_now(f.machine, "token", RT_FILE_WRITE | RT_FILE_CREATE, &file, NULL),
                 RT_OK);
    cr_assert_eq(rt_file_write_now(file, 0, RT_BYTES_LITERAL("0123456789abcdef\n")), RT_OK);
    rt_file_close_now(file);
}

Test(meta_node_admin, token_of_a_file_allows_another_computer_to_change_members) {
    f.has_super = f.has_token_file = true;
    open_node();
    f.asks_from = f.other;
    f.header = "Authorization: Bearer 0123456789abcdef\r\n";
    check_has(ask("DELETE", "/meta/members/7"), "401 ");  // there is no file yet
    rt_task_init(&f.task, token_write, "test");
    rt_post(rt_machine_loop(f.machine, 0), &f.task);
    rt_sim_run_for(f.sim, RT_NS_PER_S);
    check_has(ask("DELETE", "/meta/members/7"), "server 7 is no member");
    check_has(ask("PUT", "/meta/members/2?address=m2:2888:3888"), "409 ");  // it runs alone
    f.header = "Authorization: Bearer 0123456789abcdee\r\n";
    check_has(ask("DELETE", "/meta/members/7"), "401 ");
    f.header = "Authorization: Bearer \r\n";
    check_has(ask("DELETE", "/meta/members/7"), "401 ");
    close_sim();
}

Test(meta_node_admin, requests_through_a_proxy_or_browser_are_not_local) {
    static const char *const headers[] = {"X-Forwarded-For: 10.0.0.9\r\n", "Via: 1.1 p\r\n",
                                          "Forwarded: for=10.0.0.9\r\n", "Origin: http://m1\r\n"};
    open_node();
    for (size_t i = 0; i < sizeof(headers) / sizeof(headers[0]); i++) {
        f.header = headers[i];
        check_has(ask("POST", add), "401 ");
    }
    close_sim();
}

// The name m1 stands for one that a page has made resolve to this computer.
Test(meta_node_admin, a_browser_on_this_computer_is_refused_under_another_name) {
    open_node();
    check_has(ask("GET", "/commands/dump"), "200 OK");
    f.header = "User-Agent: Mozilla/5.0\r\n";
    check_has(ask("GET", "/commands/dump"), "403 ");
    close_sim();
}

// CLOSING AND ERRORS

static void closed_run(struct rt_task *task) {
    (void)task;
    f.is_closed = true;
}

static void close_run(struct rt_task *task) {
    (void)task;
    rt_task_init(&f.closed_task, closed_run, "test.closed");
    meta_node_close(f.node, &f.closed_task);
}

Test(meta_node_admin, node_can_be_closed_and_opened_again) {
    open_node();
    rt_task_init(&f.task, close_run, "test");
    rt_post(rt_machine_loop(f.machine, 0), &f.task);
    rt_sim_run_for(f.sim, 10 * RT_NS_PER_S);
    cr_assert(f.is_closed);
    rt_sim_crash(f.sim_node, RT_SIM_KILL);
    rt_sim_start(f.sim_node);
    rt_sim_run_for(f.sim, 5 * RT_NS_PER_S);
    cr_assert_eq(f.open_err, RT_OK, "%s", f.why.text);
    check_has(ask("GET", "/ready"), "200 OK");
    close_sim();
}

Test(meta_node_admin, client_port_in_use_is_named_in_the_error_and_nothing_stays_open) {
    f.takes_port = true;
    open_node();
    cr_assert_neq(f.open_err, RT_OK);
    cr_assert_null(f.node);
    check_has(f.why.text, "client port");
    check_has(f.why.text, "2181");
    cr_assert_eq(f.served, 0);
    close_sim();
}
