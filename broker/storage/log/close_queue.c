#include "broker/storage/log/close_queue.h"

#include <assert.h>

#include "runtime/mem.h"

// While cursors wait, managed ledgers get only 1/LEDGER_SHARE of their limit. They must still make
// progress, because a broker gives up its shutdown when no topic closes for some time.
enum { LEDGER_SHARE = 16 };

void managed_close_queue_init(struct managed_close_queue *queue, unsigned admitted_max) {
    assert(admitted_max > 0);
    *queue = (struct managed_close_queue){.admitted_max = admitted_max};
    for (unsigned i = 0; i < MANAGED_CLOSE_KINDS; i++) rt_list_init(&queue->lines[i].waiting);
}

bool managed_close_queue_has_waiting(const struct managed_close_queue *queue,
                                     enum managed_close_kind kind) {
    return queue && !rt_list_is_empty(&queue->lines[kind].waiting);
}

static bool has_capacity(const struct managed_close_queue *queue, enum managed_close_kind kind) {
    unsigned max = queue->admitted_max;
    bool cursors_wait = managed_close_queue_has_waiting(queue, MANAGED_CLOSE_CURSOR);
    if (kind == MANAGED_CLOSE_LEDGER && cursors_wait) max = (max + LEDGER_SHARE - 1) / LEDGER_SHARE;
    return queue->lines[kind].admitted < max;
}

static void ticket_admit(struct managed_close_queue *queue, struct managed_close_ticket *ticket) {
    ticket->state = MANAGED_TICKET_ADMITTED;
    queue->lines[ticket->kind].admitted++;
}

bool managed_close_queue_enter(struct managed_close_queue *queue,
                               struct managed_close_ticket *ticket, enum managed_close_kind kind,
                               managed_close_admitted_fn *on_admitted) {
    if (!queue) return true;
    if (ticket->state != MANAGED_TICKET_UNUSED) return ticket->state == MANAGED_TICKET_ADMITTED;
    struct managed_close_line *line = &queue->lines[kind];
    ticket->kind = kind;
    if (rt_list_is_empty(&line->waiting) && has_capacity(queue, kind)) {
        ticket_admit(queue, ticket);
        return true;
    }
    line->on_admitted = on_admitted;
    ticket->state = MANAGED_TICKET_WAITING;
    rt_list_push_back(&line->waiting, &ticket->link);
    return false;
}

// Admits one waiting ticket. Returns false if there is no capacity for any.
static bool next_ticket_admit(struct managed_close_queue *queue) {
    for (unsigned kind = 0; kind < MANAGED_CLOSE_KINDS; kind++) {
        struct managed_close_line *line = &queue->lines[kind];
        if (rt_list_is_empty(&line->waiting) || !has_capacity(queue, kind)) continue;
        struct managed_close_ticket *ticket =
            rt_container_of(rt_list_pop_front(&line->waiting), struct managed_close_ticket, link);
        ticket_admit(queue, ticket);
        line->on_admitted(ticket);
        return true;
    }
    return false;
}

void managed_close_queue_leave(struct managed_close_queue *queue,
                               struct managed_close_ticket *ticket) {
    if (ticket->state == MANAGED_TICKET_UNUSED) return;
    if (ticket->state == MANAGED_TICKET_ADMITTED)
        queue->lines[ticket->kind].admitted--;
    else
        rt_list_remove(&ticket->link);
    ticket->state = MANAGED_TICKET_UNUSED;
    // A ticket may leave within its callback. The loop below then goes on, without recursion.
    if (queue->is_admitting) return;
    queue->is_admitting = true;
    while (next_ticket_admit(queue)) continue;
    queue->is_admitting = false;
}
