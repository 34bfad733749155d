// A sender that found its connection full must get on_drained, even if the output is sent at once.
#include <criterion/criterion.h>

#include "runtime/stream.h"
#include "tests/lib/hand_machine.h"

enum { HIGH = 10000, FIRST = 9000, SECOND = 2000 };

struct talk {
    struct hand_machine hand;
    struct rt_listener listener;
    struct rt_conn client, server;
    struct rt_task start, wait, second, end;
    unsigned fulls, draineds;
    bool was_full;
};

static struct talk *talk_of(struct rt_conn *conn) {
    return rt_container_of(conn, struct talk, client);
}

static void on_frame(struct rt_conn *conn, const struct rt_frame *frame) {
    (void)conn, (void)frame;
}

static void on_closed(struct rt_conn *conn, rt_err why) {
    (void)conn, (void)why;
}

static void on_full(struct rt_conn *conn) {
    talk_of(conn)->fulls++;
}

static void on_drained(struct rt_conn *conn) {
    talk_of(conn)->draineds++;
}

static const struct rt_conn_events client_events = {.name = "client",
                                                    .on_frame = on_frame,
                                                    .on_closed = on_closed,
                                                    .on_full = on_full,
                                                    .on_drained = on_drained};
static const struct rt_conn_events server_events = {
    .name = "server", .on_frame = on_frame, .on_closed = on_closed};
static const struct rt_stream_options options = {.framing = RT_FRAMES_RAW, .out_high_bytes = HIGH};

static void on_incoming(struct rt_listener *listener, struct rt_loop *loop,
                        struct rt_incoming *incoming) {
    struct talk *talk = rt_container_of(listener, struct talk, listener);
    rt_conn_accept(&talk->server, loop, incoming, &server_events, &options);
}

static const struct rt_listener_events listener_events = {.name = "listener",
                                                          .on_incoming = on_incoming};

static void say(struct talk *talk, size_t size) {
    static const uint8_t bytes[FIRST];
    rt_conn_send(&talk->client, RT_BYTES(bytes, size));
}

static void open_run(struct rt_task *task) {
    struct talk *talk = rt_container_of(task, struct talk, start);
    struct rt_loop *loop = hand_loop(&talk->hand, 0);
    struct rt_why why;
    cr_assert(!rt_listener_open(&talk->listener, loop, "inproc://full", &listener_events, false,
                                NULL, &why));
    rt_conn_dial(&talk->client, loop, "inproc://full", &client_events, &options);
}

// Runs before the connection learns that its peer has taken the first 9000 bytes, so the next 2000
// exceed the limit.
static void second_run(struct rt_task *task) {
    struct talk *talk = rt_container_of(task, struct talk, second);
    say(talk, SECOND);
    talk->was_full = rt_conn_is_full(&talk->client);
}

static void wait_run(struct rt_task *task) {
    struct talk *talk = rt_container_of(task, struct talk, wait);
    rt_defer(hand_loop(&talk->hand, 0), &talk->second);
}

static void first_run(struct rt_task *task) {
    struct talk *talk = rt_container_of(task, struct talk, start);
    say(talk, FIRST);
    rt_defer(hand_loop(&talk->hand, 0), &talk->wait);
}

static void end_run(struct rt_task *task) {
    struct talk *talk = rt_container_of(task, struct talk, end);
    rt_conn_close(&talk->client, RT_OK);
    rt_listener_close(&talk->listener);
}

Test(runtime_stream_full, a_connection_that_was_found_full_reports_on_drained_once) {
    static struct talk talk;
    hand_machine_init(&talk.hand, 1);
    rt_task_init(&talk.wait, wait_run, "wait");
    rt_task_init(&talk.second, second_run, "second");
    hand_in_turn(&talk.hand, open_run, &talk.start);
    hand_settle(&talk.hand);
    hand_in_turn(&talk.hand, first_run, &talk.start);
    hand_settle(&talk.hand);
    cr_assert(talk.was_full && !rt_conn_is_full(&talk.client));
    cr_assert_eq(talk.fulls, 1);
    cr_assert_eq(talk.draineds, 1);
    hand_in_turn(&talk.hand, end_run, &talk.end);
    hand_machine_fini(&talk.hand);
}
