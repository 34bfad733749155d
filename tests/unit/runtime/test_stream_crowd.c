// Many peers that come or go at once, beside one that stays (runtime/real/poller.c). The kernel
// reports Unix sockets in exactly the order of the writes.
#include <criterion/criterion.h>
#include <semaphore.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/socket.h>
#include <sys/un.h>
#include <unistd.h>

#include "runtime/real/real.h"
#include "runtime/stream.h"

enum { CROWD = 20, STEADY = CROWD, PEERS = CROWD + 1, DROPPED = 7, WORK_US = 1000 };

static struct {
    struct rt_listener listener;
    struct rt_conn conns[PEERS];
    int peers[PEERS];
    unsigned accepted, order[PEERS], count;
    bool is_measuring, goes;
    sem_t happened;
} test;

static void events_await(unsigned count) {
    while (count) count -= sem_wait(&test.happened) == 0;
}

// Each frame takes longer than a slice. The steady peer's closes a connection that is put off.
static void on_frame(struct rt_conn *conn, const struct rt_frame *frame) {
    (void)frame;
    usleep(WORK_US);
    if (test.is_measuring) test.order[test.count++] = (unsigned)(conn - test.conns);
    if (test.is_measuring && conn == &test.conns[STEADY])
        rt_conn_close(&test.conns[DROPPED], RT_OK);
    if (!test.is_measuring || conn == &test.conns[CROWD - 1]) sem_post(&test.happened);
}

static void on_closed(struct rt_conn *conn, rt_err why) {
    (void)conn;
    (void)why;
    if (--test.accepted == 0) rt_listener_close(&test.listener);
}

static void on_incoming(struct rt_listener *listener, struct rt_loop *loop,
                        struct rt_incoming *incoming) {
    static const struct rt_conn_events events = {
        .name = "crowd", .on_frame = on_frame, .on_closed = on_closed};
    static const struct rt_stream_options raw = {.framing = RT_FRAMES_RAW};
    (void)listener;
    rt_conn_accept(&test.conns[test.accepted++], loop, incoming, &events, &raw);
    sem_post(&test.happened);
}

static void on_listener_closed(struct rt_listener *listener) {
    (void)listener;
    sem_post(&test.happened);
}

// It runs on the loop, so that all events wait when the loop looks for them.
static void all_write(struct rt_task *task) {
    (void)task;
    test.is_measuring = true;
    for (unsigned i = 0; i < PEERS; i++) {
        cr_assert_eq(write(test.peers[i], "x", 1), 1);
        if (test.goes && i != STEADY) shutdown(test.peers[i], SHUT_WR);
    }
}

static void peers_connect(const char *path) {
    struct sockaddr_un address = {.sun_family = AF_UNIX};
    snprintf(address.sun_path, sizeof(address.sun_path), "%s", path);
    for (unsigned i = 0; i < PEERS; i++) {
        test.peers[i] = socket(AF_UNIX, SOCK_STREAM, 0);
        cr_assert_eq(connect(test.peers[i], (struct sockaddr *)&address, sizeof(address)), 0);
        events_await(1);
        if (!test.goes && i != STEADY) continue;
        cr_assert_eq(write(test.peers[i], "x", 1), 1);
        events_await(1);
    }
}

static void crowd_run(void) {
    static const struct rt_listener_events events = {
        .name = "crowd", .on_incoming = on_incoming, .on_closed = on_listener_closed};
    char folder[] = "/tmp/geminga-crowd-XXXXXX", address[64];
    struct rt_machine *machine;
    struct rt_task task;
    sem_init(&test.happened, 0, 0);
    snprintf(address, sizeof(address), "ipc://%s/s", mkdtemp(folder));
    cr_assert_eq(rt_real_open(&(struct rt_real_options){.loop_count = 1}, &machine, NULL), RT_OK);
    struct rt_loop *loop = rt_machine_loop(machine, 0);
    cr_assert_eq(rt_listener_open(&test.listener, loop, address, &events, false, NULL, NULL),
                 RT_OK);
    rt_real_start(machine);
    peers_connect(address + sizeof("ipc://") - 1);
    rt_task_init(&task, all_write, "write");
    rt_real_call(loop, &task);
    events_await(1);
    for (unsigned i = 0; i < PEERS; i++) close(test.peers[i]);
    events_await(1);
    rt_real_close(machine);
    rmdir(folder);

    cr_assert_eq(test.count, PEERS - 1);
    cr_assert(test.order[0] == 0 && test.order[1] == STEADY);
    for (unsigned i = 2; i < test.count; i++) cr_assert_eq(test.order[i], i - 1 + (i > DROPPED));
}

Test(runtime_stream_crowd, peers_that_come_keep_their_order_and_let_others_pass) {
    crowd_run();
}

Test(runtime_stream_crowd, peers_that_go_keep_their_order_and_let_others_pass) {
    test.goes = true;
    crowd_run();
}
