#include <criterion/criterion.h>

#include "tests/lib/conformance_crowd.h"
#include "tests/lib/conformance_stream.h"

static struct crowd_run run;

static void crowd_set(enum harness_place place, size_t first_part) {
    run = (struct crowd_run){.harness = {.place = place}, .first_part = first_part, .keep_ms = 3};
    crowd_run_set(&run);
}

Test(runtime_stream_budget, connections_with_large_frames_share_the_budget) {
    crowd_set(HARNESS_ONE_LOOP, 5);
    cr_assert(harness_run_real(&run.harness), "%s", run.harness.failure);
}

Test(runtime_stream_budget, connections_of_two_loops_share_the_budget) {
    crowd_set(HARNESS_TWO_LOOPS, 5);
    cr_assert(harness_run_real(&run.harness), "%s", run.harness.failure);
}

Test(runtime_stream_budget, incomplete_frames_that_use_up_the_budget_are_completed_one_by_one) {
    crowd_set(HARNESS_TWO_LOOPS, 300 << 10);
    cr_assert(harness_run_real(&run.harness), "%s", run.harness.failure);
}

Test(runtime_stream_budget, connections_that_wait_for_memory_can_be_closed) {
    crowd_set(HARNESS_TWO_LOOPS, 900 << 10);
    run.abort_ms = 30;
    run.keep_ms = 1000;
    cr_assert(harness_run_real(&run.harness), "%s", run.harness.failure);
}

Test(runtime_stream_budget, simulated_connections_that_wait_for_memory_can_be_closed) {
    for (uint64_t seed = 1; seed <= 20; seed++) {
        crowd_set(HARNESS_TWO_NODES, 900 << 10);
        run.abort_ms = 1 + seed;
        run.keep_ms = seed < 10 ? 1000 : 2;
        run.harness.seed = seed;
        cr_assert(harness_run_sim(&run.harness), "%s", run.harness.failure);
    }
}

Test(runtime_stream_budget, simulated_connections_share_the_budget) {
    for (uint64_t seed = 1; seed <= 3; seed++) {
        crowd_set(HARNESS_TWO_NODES, seed == 1 ? 5 : 300 << 10);
        run.harness.seed = seed;
        cr_assert(harness_run_sim(&run.harness), "%s", run.harness.failure);
    }
}

Test(runtime_stream_budget, connections_that_wait_for_memory_can_change_their_account) {
    for (uint64_t seed = 1; seed <= 6; seed++) {
        crowd_set(HARNESS_TWO_NODES, 300 << 10);
        run.move_ms = seed * seed;
        run.abort_ms = seed % 2 ? 0 : 60;
        run.harness.seed = seed;
        cr_assert(harness_run_sim(&run.harness), "%s", run.harness.failure);
    }
}

// Steps at a time when one connection has the permission to exceed the budget, and others queue.
static struct {
    void (*fire)(struct rt_timer *timer);
    void (*server_start)(struct harness *harness, struct rt_loop *loop);
    struct rt_timer timer;
    struct rt_task task;
    struct rt_budget roomy;
    size_t filler;  // keeps the budget used up
    struct rt_conn *paused;
    unsigned moves;
} race;

static void holder_move(void) {
    rt_conn_set_budget(run.budget.overdraft.holder, &race.roomy);
    race.moves++;
}

static void race_end(struct rt_task *task) {
    (void)task;
    holder_move();
    rt_budget_release(&run.budget, race.filler);
}

// The permission passes to a connection that was woken just before. That one leaves the budget
// before the task that tells it of the permission has run.
static void race_fire(struct rt_timer *timer) {
    const size_t used = rt_budget_used(&run.budget);
    rt_budget_release(&run.budget, used);  // wakes the parked connections
    rt_budget_charge(&run.budget, used);
    rt_task_init(&race.task, race_end, "race");
    rt_post(timer->loop, &race.task);
    holder_move();
    race.filler = used - rt_budget_used(&run.budget);
    rt_budget_charge(&run.budget, race.filler);
}

static void race_start(struct harness *harness, struct rt_loop *loop) {
    race.server_start(harness, loop);
    rt_timer_init(&race.timer, loop, race.fire, "race");
    rt_timer_after(&race.timer, 40 * RT_NS_PER_MS);
}

static void race_run(void (*fire)(struct rt_timer *timer)) {
    crowd_set(HARNESS_TWO_NODES, 300 << 10);
    rt_budget_init(&race.roomy, "roomy", CROWD_BUDGET);
    race.fire = fire;
    race.server_start = run.harness.sides[0].start;
    run.harness.sides[0].start = race_start;
    cr_assert(harness_run_sim(&run.harness), "%s", run.harness.failure);
}

Test(runtime_stream_budget, a_woken_connection_passes_its_permission_on_only_once) {
    race_run(race_fire);
    cr_assert_eq(race.moves, 2);
}

static void pause_end(struct rt_task *task) {
    (void)task;
    HARNESS_CHECK(&run.harness, run.budget.overdraft.holder != race.paused);
    rt_conn_resume(race.paused);
}

static void pause_fire(struct rt_timer *timer) {
    race.paused = run.budget.overdraft.first;
    rt_conn_pause(race.paused);
    holder_move();
    rt_task_init(&race.task, pause_end, "race");
    rt_post(timer->loop, &race.task);
}

Test(runtime_stream_budget, a_paused_connection_passes_its_permission_on_at_once) {
    race_run(pause_fire);
    cr_assert_eq(race.moves, 1);
}

// A budget without free memory. Each connection has one kilobyte beyond it, which is enough for
// short frames.
static struct rt_budget used_up;

static void talk_opened(struct stream_end *end) {
    for (int i = 0; i < 100; i++) rt_conn_send(&end->conn, RT_BYTES_LITERAL("\0\0\0\4talk"));
    rt_conn_finish(&end->conn);
}

static void talk_frame(struct stream_end *end, const struct rt_frame *frame) {
    HARNESS_CHECK(end->harness, frame->size == 4);
}

static void talk_closed(struct stream_end *end) {
    HARNESS_CHECK(end->harness, end->frames == 100);
}

Test(runtime_stream_budget, short_frames_pass_when_the_budget_is_used_up) {
    static struct stream_run talk;
    const struct stream_case talk_case = {
        .name = "talk",
        .server = {.options = {.budget = &used_up}, .frame = talk_frame, .closed = talk_closed},
        .client = {.opened = talk_opened}};
    rt_budget_init(&used_up, "used up", 1000);
    rt_budget_charge(&used_up, 1000);
    stream_run_set(&talk, &talk_case);
    cr_assert(harness_run_real(&talk.harness), "%s", talk.harness.failure);
    cr_assert_eq(rt_budget_used(&used_up), 1000);
}

// The receiver keeps a frame that fills the connection's own kilobyte. The next frame has no memory
// until the receiver drops the first one and the budget is released.
static void keep_frame(struct stream_end *end, const struct rt_frame *frame) {
    if (end->frames > 0) {
        HARNESS_CHECK(end->harness, end->step == 1);
        return;
    }
    end->kept = rt_frame_slice(frame, 0, frame->size);
    stream_end_tick_after(end, 20);
}

static void keep_tick(struct stream_end *end) {
    end->step = 1;
    rt_slice_drop(&end->kept);
    rt_budget_release(&used_up, 100000);
}

static void keep_opened(struct stream_end *end) {
    static const uint8_t frame[RT_SLAB_1K] = {0, 0, 1020 >> 8, 1020 & 0xff};
    rt_conn_send(&end->conn, RT_BYTES(frame, sizeof(frame)));
    rt_conn_send(&end->conn, RT_BYTES(frame, sizeof(frame)));
    rt_conn_finish(&end->conn);
}

static void keep_closed(struct stream_end *end) {
    HARNESS_CHECK(end->harness, end->frames == 2);
}

Test(runtime_stream_budget, a_connection_waits_for_memory_while_the_receiver_keeps_its_frame) {
    static struct stream_run keep;
    const struct stream_case keep_case = {
        .name = "keep",
        .server = {.options = {.budget = &used_up, .open_timeout_ms = 5, .frame_timeout_ms = 5},
                   .frame = keep_frame,
                   .tick = keep_tick,
                   .closed = keep_closed},
        .client = {.opened = keep_opened}};
    rt_budget_init(&used_up, "used up", 100000);
    rt_budget_charge(&used_up, 100000);
    keep.harness.place = HARNESS_TWO_NODES;
    stream_run_set(&keep, &keep_case);
    cr_assert(harness_run_sim(&keep.harness), "%s", keep.harness.failure);
}

// A client that reads nothing while memory is scarce: its connection reports to be full after a few
// frames, and is closed within 20 s.
enum { BURDEN_STEP = 16 << 10, BURDEN_MAX = 100 << 10 };

static void burden_flood(struct stream_end *end) {
    static uint8_t frame[BURDEN_STEP] = {0, 0, (BURDEN_STEP - 4) >> 8, (BURDEN_STEP - 4) & 0xff};
    while (!rt_conn_is_full(&end->conn)) rt_conn_send(&end->conn, RT_BYTES(frame, sizeof(frame)));
    HARNESS_CHECK(end->harness, rt_conn_queued_bytes(&end->conn) <= BURDEN_MAX);
}

static void burden_closed(struct stream_end *end) {
    HARNESS_CHECK(end->harness,
                  rt_loop_now(end->loop) - end->conn.in.open_since_ns < 20 * RT_NS_PER_S);
}

static void burden_sleep(struct stream_end *end) {
    rt_conn_pause(&end->conn);
    stream_end_tick_after(end, 60000);
}

static void burden_wake(struct stream_end *end) {
    rt_conn_resume(&end->conn);
}

static void burden_frame(struct stream_end *end, const struct rt_frame *frame) {
    HARNESS_CHECK(end->harness, frame->size == BURDEN_STEP - 4);
}

Test(runtime_stream_budget, a_client_that_reads_nothing_is_closed_early_when_memory_is_scarce) {
    static struct stream_run burden;
    const struct stream_case burden_case = {
        .name = "burden",
        .server = {.options = {.budget = &used_up, .open_timeout_ms = RT_NO_TIMEOUT},
                   .opened = burden_flood,
                   .drained = burden_flood,
                   .closed = burden_closed,
                   .why = RT_ETIMEDOUT},
        .client = {.opened = burden_sleep,
                   .tick = burden_wake,
                   .frame = burden_frame,
                   .or_why = RT_ERESET}};
    rt_budget_init(&used_up, "used up", 100 << 20);
    rt_budget_charge(&used_up, 60 << 20);
    burden.harness.place = HARNESS_TWO_NODES;
    stream_run_set(&burden, &burden_case);
    cr_assert(harness_run_sim(&burden.harness), "%s", burden.harness.failure);
    cr_assert_eq(rt_budget_used(&used_up), 60 << 20);
}
