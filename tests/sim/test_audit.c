// The audit log of a process with several loops and no broker.
#include <criterion/criterion.h>
#include <stdio.h>
#include <sys/stat.h>
#include <sys/syscall.h>
#include <unistd.h>

#include "broker/auth/audit.h"
#include "broker/auth/auth.h"
#include "runtime/json/json.h"
#include "runtime/metrics/metrics.h"
#include "runtime/sim/sim.h"
#include "runtime/text_file.h"
#include "tests/lib/metrics_text.h"

enum { LOOPS = 3, WINDOW_LINES = 1000, FLOOD = 20000 };

static struct world {
    struct rt_sim *sim;
    struct rt_sim_program program;
    struct rt_machine *machine;
    struct broker_config config;
    struct broker_auth *auth;
    struct rt_task task;
    void (*action)(void);
    char folder[32], path[64], old_path[64];  // of the host
    json_t *lines;
    off_t synced_size;  // of the file, at the last sync
    unsigned syncs;
    bool has_stopped;
} world;

// Replaces the function of the C library.
int fdatasync(int fd) {
    world.synced_size = lseek(fd, 0, SEEK_END);
    world.syncs++;
    return (int)syscall(SYS_fdatasync, fd);
}

static void boot(struct rt_sim_program *program, struct rt_machine *machine) {
    const char *const flags[] = {"--geminga.auditLog", world.path};
    const struct rt_config_source source = {.argc = 2, .argv = flags};
    struct rt_config_report report = {0};
    (void)program;
    world.machine = machine;
    cr_assert(!rt_config_load(&broker_options, &world.config, &source, &report, NULL, NULL));
    rt_config_report_fini(&report);
    cr_assert_eq(broker_auth_open(machine, &world.config, &world.auth, NULL), RT_EINVAL);
    cr_assert(!mkdir(world.folder, 0700));
    cr_assert(!broker_auth_open(machine, &world.config, &world.auth, NULL));
}

static void action_run(struct rt_task *task) {
    (void)task;
    world.action();
}

static void on_loop(unsigned index, void (*action)(void)) {
    world.action = action;
    rt_task_init(&world.task, action_run, "test.action");
    rt_post(rt_machine_loop(world.machine, index), &world.task);
    rt_sim_run_for(world.sim, RT_NS_PER_S);
}

static void world_open(void) {
    world = (struct world){.sim = rt_sim_new(&(struct rt_sim_options){.seed = 1}),
                           .program.boot = boot};
    snprintf(world.folder, sizeof(world.folder), "/tmp/audit-XXXXXX");
    cr_assert(mkdtemp(world.folder) && !rmdir(world.folder));
    snprintf(world.path, sizeof(world.path), "%s/audit.log", world.folder);
    snprintf(world.old_path, sizeof(world.old_path), "%s/audit.log.1", world.folder);
    rt_sim_start(rt_sim_node_add(world.sim, "process", LOOPS, &world.program));
    rt_sim_run_for(world.sim, RT_NS_PER_S);
}

static void lines_read(void) {
    struct rt_buf text = {0};
    world.lines = json_array();
    cr_assert(!rt_text_file_read(world.path, SIZE_MAX, &text, NULL));
    for (struct rt_bytes left = rt_buf_bytes(&text); left.size;) {
        size_t size = (size_t)((uint8_t *)memchr(left.data, '\n', left.size) - left.data);
        json_t *line = NULL;
        cr_assert(size < 4096 && !rt_json_parse_content(RT_BYTES(left.data, size), &line, NULL));
        json_array_append_new(world.lines, line);
        left = rt_bytes_skip(left, size + 1);
    }
    rt_buf_fini(&text);
}

// The file is read in the turn in which the stop completes.
static void on_stopped(struct rt_task *task) {
    (void)task;
    lines_read();
    broker_auth_close(world.auth);
    rt_config_fini(&broker_options, &world.config);
    world.has_stopped = true;
}

static void stop(void) {
    rt_task_init(&world.task, on_stopped, "test.stopped");
    broker_auth_stop(world.auth, &world.task);
}

static void world_close(void) {
    cr_assert(world.has_stopped);
    unlink(world.old_path);
    cr_assert(!unlink(world.path) && !rmdir(world.folder));
    json_decref(world.lines);
    rt_sim_free(world.sim);
}

// Returns the number of lines with this member, or the sum of their counts.
static json_int_t tally(const char *member, const char *value) {
    json_int_t sum = 0;
    for (size_t i = 0; i < json_array_size(world.lines); i++) {
        const json_t *line = json_array_get(world.lines, i),
                     *count = json_object_get(line, "count");
        const char *text = json_string_value(json_object_get(line, member));
        if (text && strcmp(text, value) == 0) sum += count ? json_integer_value(count) : 1;
    }
    return sum;
}

static void event(enum broker_audit_kind kind, const char *user, const char *tenant,
                  const char *peer) {
    broker_audit(world.auth,
                 &(struct broker_audit_event){
                     .kind = kind, .user = user, .peer = peer, .tenant = rt_bytes_of(tenant)});
}

static void quiet_events(void) {
    event(BROKER_AUDIT_LOGIN_FAILED, "typist", "", "10.0.0.9:1");
    event(BROKER_AUDIT_DENIED, "neighbour", "calm", "10.0.0.8:1");
    event(BROKER_AUDIT_CHANGED, "admin", "loud", "10.0.0.7:1");
}

// One host guesses, many devices of one tenant are denied, and one role tries many tenants.
static void flood(void) {
    for (unsigned i = 0; i < FLOOD; i++) {
        char name[32];
        snprintf(name, sizeof(name), "10.0.0.1:%u", i);
        event(BROKER_AUDIT_LOGIN_FAILED, NULL, "", name);
        event(BROKER_AUDIT_DENIED, name, "loud", name);
        event(BROKER_AUDIT_DENIED, "roamer", i % 2 ? name : "calm", "10.0.0.2:1");
    }
    quiet_events();
}

Test(audit, floods_push_out_no_change_and_no_quiet_client_and_all_events_are_counted) {
    struct rt_buf metrics = {0};
    world_open();
    on_loop(1, flood);
    rt_sim_run_for(world.sim, 10 * RT_NS_PER_S);
    on_loop(1, flood);
    on_loop(2, flood);
    test_metrics_render(world.machine->metrics, &metrics);
    rt_buf_append(&metrics, RT_BYTES("", 1));
    cr_assert(strstr((char *)metrics.data, "geminga_audit_events_total{event=\"change\"} 3\n"));
    on_loop(0, stop);
    cr_assert(tally("user", "typist") == 3 && tally("user", "neighbour") == 3 &&
              tally("user", "admin") == 3);
    cr_assert_leq(tally("event", "denied"), 3 * WINDOW_LINES);
    cr_assert_eq(tally("event", "denied") + tally("of", "denied"), 3 * (2 * FLOOD + 1));
    cr_assert_eq(tally("event", "login_failed") + tally("of", "login_failed"), 3 * (FLOOD + 1));
    rt_buf_fini(&metrics);
    world_close();
}

static void odd_event(void) {
    static char endless[100000];
    memset(endless, '\033', sizeof(endless) - 1);
    const struct broker_audit_event odd = {.user = "a\"}\n{\\\xff\xe2\x80\xae",
                                           .action = endless,
                                           .resource = RT_BYTES_LITERAL("x\0y"),
                                           .failure = endless,
                                           .detail = "last"};
    broker_audit(world.auth, &odd);
}

Test(audit, texts_of_clients_stay_text_and_a_long_one_hides_no_other) {
    world_open();
    on_loop(2, odd_event);
    on_loop(0, stop);
    cr_assert_eq(json_array_size(world.lines), 1);
    cr_assert(tally("user", "a\"}\n{\\\xef\xbf\xbd\xe2\x80\xae") && tally("detail", "last"));
    cr_assert_eq(json_string_length(json_object_get(json_array_get(world.lines, 0), "resource")),
                 3);
    world_close();
}

static void rotate(void) {
    cr_assert(!rename(world.path, world.old_path));
}

static void last_events(void) {
    quiet_events();
    stop();
}

Test(audit, a_renamed_file_gets_no_more_lines_and_a_stop_writes_the_last_ones) {
    world_open();
    on_loop(1, quiet_events);
    on_loop(0, rotate);
    on_loop(0, last_events);
    cr_assert_eq(json_array_size(world.lines), 3);
    world_close();
}

static void many_changes(void) {
    for (unsigned i = 0; i < 100; i++)
        broker_audit(world.auth, &(struct broker_audit_event){.kind = BROKER_AUDIT_CHANGED,
                                                              .user = "admin",
                                                              .protocol = "http",
                                                              .action = "PUT"});
}

Test(audit, lines_are_synced_in_batches_without_a_stop) {
    struct stat file;
    world_open();
    on_loop(1, many_changes);
    cr_assert(!stat(world.path, &file));
    cr_expect(file.st_size > 0 && world.synced_size == file.st_size);
    cr_expect_lt(world.syncs, 50);
    on_loop(0, stop);
    cr_expect_eq(json_array_size(world.lines), 100);
    world_close();
}
