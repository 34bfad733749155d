#include "broker/service/identity/guess_queue.h"

#include <assert.h>
#include <stdlib.h>

#include "runtime/log.h"
#include "runtime/machine.h"
#include "runtime/mem.h"
#include "runtime/sort.h"

// Each loop has its own queue, so the pause is scaled by the number of loops, up to
// INTERVAL_LOOPS_MAX. Together they check one guess per INTERVAL_MS.
enum { INTERVAL_MS = 100, INTERVAL_LOOPS_MAX = 10, WAIT_MAX_S = 5, SLOTS = 1024 };

// The logins of one host for one user. It exists while its timer runs.
struct line {
    struct rt_list link, waiting;
    struct guess_queue *queue;
    uint64_t pair_key;
    struct rt_timer timer;
};

struct guess_queue {
    struct rt_loop *loop;
    uint64_t pause_ns;
    struct rt_log_limit log_limit;
    struct rt_list lines[SLOTS];
};

static struct guess_turn *turn_of(struct rt_list *link) {
    return rt_container_of(link, struct guess_turn, link);
}

static void turn_end(struct guess_turn *turn, rt_err err) {
    rt_list_remove(&turn->link);
    turn->done(turn, err);
}

// Returns the password key that most logins have, or 0 if no two have the same.
static uint64_t most_common_password_key(struct line *line) {
    size_t count = 0, most = 1;
    uint64_t commonest = 0;
    rt_list_each (link, &line->waiting) count++;
    uint64_t *keys = rt_alloc_zero(count + 1, sizeof(*keys));
    count = 0;
    rt_list_each (link, &line->waiting) keys[count++] = turn_of(link)->password_key;
    qsort(keys, count, sizeof(*keys), rt_order_u64);
    for (size_t first = 0, end = 0; first < count; first = end) {
        while (end < count && keys[end] == keys[first]) end++;
        if (!keys[first] || end - first <= most) continue;
        most = end - first;
        commonest = keys[first];
    }
    rt_free(keys);
    return commonest;
}

// Lets the next waiting logins be judged. Returns whether one of them may have been a wrong guess.
static bool waiting_logins_admit(struct line *line) {
    const uint64_t key = most_common_password_key(line);
    bool is_guess = false;
    for (struct rt_list *link = line->waiting.next, *next; key && link != &line->waiting;
         link = next) {
        next = link->next;
        if (turn_of(link)->password_key != key) continue;
        is_guess |= !turn_of(link)->is_right;
        turn_end(turn_of(link), RT_OK);
    }
    while (!is_guess && !rt_list_is_empty(&line->waiting)) {
        is_guess = !turn_of(line->waiting.next)->is_right;
        turn_end(turn_of(line->waiting.next), RT_OK);
    }
    return is_guess;
}

static void line_free(struct line *line) {
    assert(rt_list_is_empty(&line->waiting));
    rt_timer_cancel(&line->timer);
    rt_list_remove(&line->link);
    rt_free(line);
}

static void waiting_logins_serve_fire(struct rt_timer *timer) {
    struct line *line = rt_container_of(timer, struct line, timer);
    struct guess_queue *queue = line->queue;
    const uint64_t now_ns = rt_loop_now(queue->loop);
    if (!waiting_logins_admit(line)) return line_free(line);
    while (!rt_list_is_empty(&line->waiting) &&
           now_ns - turn_of(line->waiting.next)->began_ns > WAIT_MAX_S * RT_NS_PER_S) {
        if (rt_log_allows(&queue->log_limit, "auth"))
            rt_log_warn("auth",
                        "a login was refused, since its host sends too many wrong "
                        "passwords for that user; the audit log names the host");
        turn_end(turn_of(line->waiting.next), RT_EBUSY);
    }
    rt_timer_after(timer, queue->pause_ns);
}

static struct line *line_get_or_add(struct guess_queue *queue, uint64_t pair_key) {
    struct rt_list *slot = &queue->lines[pair_key % SLOTS];
    rt_list_each (link, slot) {
        struct line *known = rt_container_of(link, struct line, link);
        if (known->pair_key == pair_key) return known;
    }
    struct line *line = RT_NEW(struct line);
    line->queue = queue;
    line->pair_key = pair_key;
    rt_list_init(&line->waiting);
    rt_list_push_back(slot, &line->link);
    rt_timer_init(&line->timer, queue->loop, waiting_logins_serve_fire, "broker.guesses");
    rt_timer_after(&line->timer, 0);
    return line;
}

void guess_queue_add(struct guess_queue *queue, struct guess_turn *turn) {
    turn->began_ns = rt_loop_now(queue->loop);
    rt_list_push_back(&line_get_or_add(queue, turn->pair_key)->waiting, &turn->link);
}

void guess_queue_remove(struct guess_turn *turn) {
    if (turn->link.next) rt_list_remove(&turn->link);
}

struct guess_queue *guess_queue_open(struct rt_loop *loop) {
    struct guess_queue *queue = RT_NEW(struct guess_queue);
    const unsigned loops = rt_loop_machine(loop)->loop_count;
    queue->loop = loop;
    queue->pause_ns =
        INTERVAL_MS * RT_NS_PER_MS * (loops < INTERVAL_LOOPS_MAX ? loops : INTERVAL_LOOPS_MAX);
    queue->log_limit.burst = 1;
    for (size_t i = 0; i < SLOTS; i++) rt_list_init(&queue->lines[i]);
    return queue;
}

void guess_queue_close(struct guess_queue *queue) {
    for (struct rt_list *slot = queue->lines; slot < queue->lines + SLOTS; slot++) {
        for (struct rt_list *link = slot->next, *next; link != slot; link = next) {
            next = link->next;
            line_free(rt_container_of(link, struct line, link));
        }
    }
    rt_free(queue);
}
