// Consumers fail messages, crash and come back while the topic is unloaded and its broker is
// killed. At the end the dead letters are sent back, under a kill, too.
#include <stdio.h>
#include <string.h>

#include "tests/lib/seeds.h"
#include "tests/sim/queues/retries/workers.h"

enum { MESSAGES = 40, LIMIT = 2, POISON = 17, STEPS_MAX = 20000 };
static const uint64_t delays_ms[LIMIT] = {300, 2000};

static struct drill {
    enum broker_subscription_type type;
    struct fate {
        uint32_t refusals;  // a worker refuses the message while its count is lower
        uint32_t seen;      // the highest count of its deliveries
        uint32_t owed;      // the lowest count that its next delivery may have
        uint64_t refused_ms;
        bool is_acked, is_doomed;  // is_doomed: it was refused for the last time
    } fates[MESSAGES];
    unsigned faults_left;
} drill;

#define CHECK(condition, job) \
    cr_assert(condition, "seed %llu: message %u: %s", driver.seed, (job)->number, #condition)

static bool has_open(const struct worker *worker, unsigned number) {
    for (unsigned i = worker->taken; i < worker->received; i++) {
        if (worker->inbox[i].number == number) return true;
    }
    return false;
}

static void delivery_check(const struct worker *worker, const struct job *job) {
    struct fate *fate = &drill.fates[job->number];
    CHECK(job->count >= fate->seen && job->count >= fate->owed && job->count <= LIMIT, job);
    if (job->number != POISON) CHECK(job->count <= fate->refusals, job);
    if (job->number != POISON && job->count > fate->seen)
        CHECK(job->at_ms >= fate->refused_ms + delays_ms[job->count - 1], job);
    fate->seen = job->count;
    for (unsigned before = job->number % KEYS; before < job->number; before += KEYS) {
        const struct fate *own = &drill.fates[before];
        if (drill.type == BROKER_SUB_KEY_SHARED && !workers.is_loose)
            CHECK(own->is_acked || own->is_doomed || has_open(worker, before), job);
    }
}

static void worker_step(struct worker *worker) {
    if (!worker->core.subscription)
        return worker_join(worker, drill.type, 1 + (uint32_t)driver_chance(10));
    if (worker->taken == worker->received) return;
    const struct job job = worker->inbox[worker->taken];
    struct fate *fate = &drill.fates[job.number];
    if (job.number == POISON) {
        worker_leave(worker, true);
        fate->is_doomed |= job.count == LIMIT;
        return;
    }
    if (job.count < fate->refusals) {
        fate->refused_ms = cluster_now_ms();
        fate->is_doomed |= job.count == LIMIT;
        worker_nack(worker, &job);
        fate->owed = job.count + 1;
    } else {
        fate->is_acked = true;
        worker_ack(worker, &job);
    }
    worker->taken++;
}

// A kill may lose the latest refusals, whose counts no consumer has seen.
static void fault_step(struct worker *worker) {
    uint64_t choice = driver_chance(4);
    drill.faults_left--;
    if (choice < 2 && worker->core.subscription) return worker_leave(worker, false);
    if (choice == 2) return driver_unload();
    for (unsigned i = 0; i < MESSAGES; i++) drill.fates[i].owed = 0;
    workers_kill_broker();
}

static void letters_check(bool is_letter[MESSAGES]) {
    struct worker *reader = &workers.all[0];
    workers_read_letters(reader);
    for (unsigned i = 0; i < reader->received; i++) {
        const struct job *job = &reader->inbox[i];
        CHECK(job->number == POISON || drill.fates[job->number].refusals > LIMIT, job);
        CHECK(strcmp(job->reason, job->number == POISON ? "crashed" : "refused") == 0, job);
        CHECK(!is_letter[job->number], job);
        is_letter[job->number] = true;
    }
    for (unsigned i = 0; i < MESSAGES; i++)
        cr_assert(drill.fates[i].is_acked != is_letter[i], "seed %llu: message %u is lost",
                  driver.seed, i);
}

static void on_request_open(struct rt_conn *conn) {
    rt_conn_send(conn, RT_BYTES_LITERAL("POST " LETTERS_PATH "/subscription/dead-letters/sendBack"
                                        "?origin=t&originSubscription=s HTTP/1.1\r\nHost: x\r\n"
                                        "Connection: close\r\nContent-Length: 0\r\n\r\n"));
}

static void on_request_frame(struct rt_conn *conn, const struct rt_frame *frame) {
    (void)conn;
    (void)frame;
}

static void on_request_closed(struct rt_conn *conn, rt_err why) {
    (void)why;
    rt_container_of(conn, struct cluster_http, conn)->is_closed = true;
}

static void request_start(void *argument) {
    static const struct rt_conn_events events = {.name = "test.send_back",
                                                 .on_open = on_request_open,
                                                 .on_frame = on_request_frame,
                                                 .on_closed = on_request_closed};
    static const struct rt_stream_options streams = {.framing = RT_FRAMES_RAW};
    struct cluster_http *http = argument;
    rt_conn_dial(&http->conn, cluster.user_loop, http->broker ? "tcp://x2:8080" : "tcp://x1:8080",
                 &events, &streams);
}

static void send_back_check(bool is_letter[MESSAGES]) {
    struct worker *worker = &workers.all[0];
    unsigned letters = 0;
    struct cluster_http http = {.broker = cluster_owner(LETTERS_TOPIC)};
    cluster_run(cluster.user_loop, request_start, &http);
    cluster_pass_ms(driver_chance(60));
    workers_kill_broker();
    cluster_await(&http.is_closed);
    driver_admin("POST",
                 "-s-DLQ/subscription/dead-letters/sendBack?origin=t&originSubscription=s"
                 "&authoritative=true",
                 NULL);
    workers_read_letters(worker);
    cr_assert_eq(worker->received, 0, "seed %llu: letters are left", driver.seed);
    workers.check = NULL;
    worker_join(worker, BROKER_SUB_SHARED, INBOX_MAX);
    for (unsigned i = 0; i < MESSAGES; i++) {
        if (is_letter[i]) UNTIL(has_open(worker, i));
        letters += is_letter[i];
    }
    uint64_t backlog = broker_subscription_backlog(workers_subscription());
    cr_assert_eq(backlog, letters, "seed %llu: a letter has come back twice", driver.seed);
}

static void drill_run(uint64_t seed) {
    bool is_letter[MESSAGES] = {false};
    workers_open(seed,
                 "{\"queue.retry.delays\":\"300ms,2s\",\"queue.retry.max\":\"2\","
                 "\"queue.retry.jitter\":\"20\"}",
                 MESSAGES);
    drill = (struct drill){.type = seed % 2 ? BROKER_SUB_SHARED : BROKER_SUB_KEY_SHARED,
                           .faults_left = 6};
    for (unsigned i = 0; i < MESSAGES; i++)
        drill.fates[i].refusals = driver_chance(2) ? 0 : (uint32_t)driver_chance(LIMIT + 2);
    workers.check = delivery_check;
    workers.is_loose = seed % 4 == 2;
    if (seed % 4 == 3) driver_admin("PUT", "/properties", "{\"queue.priority.max\":\"9\"}");
    for (unsigned step = 0; broker_subscription_backlog(workers_subscription()); step++) {
        struct worker *worker = &workers.all[driver_chance(WORKERS)];
        cr_assert(step < STEPS_MAX, "seed %llu: it stops: %s", driver.seed, workers_blocked_by());
        if (drill.faults_left && !driver_chance(30))
            fault_step(worker);
        else
            worker_step(worker);
        if (!driver_chance(3)) cluster_pass_ms(driver_chance(100));
    }
    driver_unload();
    letters_check(is_letter);
    send_back_check(is_letter);
    driver_close();
}

Test(retry_drill, no_count_falls_nothing_is_early_and_nothing_is_lost, .description = TEST_SEEDED) {
    struct test_seeds seeds = test_seeds_begin(12, NULL, 0);
    for (uint64_t seed = 0; test_seeds_next(&seeds, &seed);) drill_run(seed);
}
