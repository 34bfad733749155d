// Limits how many cursors and managed ledgers of a loop store their final state at once.
//
// A stop or an unload closes all its topics in one turn. Without a limit their writes would
// overflow the queue of the metadata client and delay all other requests. Cursors go first, since
// the next owner can recover the end of a ledger, but not acknowledgements that were never stored.
//
// A ticket is admitted only for work of the metadata service, so a bookie that hangs delays no
// other topic.
//
// Loop: the context's.
#ifndef GEMINGA_BROKER_STORAGE_LOG_CLOSE_QUEUE_H
#define GEMINGA_BROKER_STORAGE_LOG_CLOSE_QUEUE_H

#include <stdbool.h>

#include "runtime/list.h"

enum managed_close_kind { MANAGED_CLOSE_CURSOR, MANAGED_CLOSE_LEDGER, MANAGED_CLOSE_KINDS };

struct managed_close_ticket;
typedef void managed_close_admitted_fn(struct managed_close_ticket *ticket);

// Embedded in a cursor or managed ledger; zeroed at first.
struct managed_close_ticket {
    struct rt_list link;
    enum { MANAGED_TICKET_UNUSED, MANAGED_TICKET_WAITING, MANAGED_TICKET_ADMITTED } state;
    enum managed_close_kind kind;
};

struct managed_close_queue {
    unsigned admitted_max;  // of each kind
    struct managed_close_line {
        struct rt_list waiting;
        unsigned admitted;
        managed_close_admitted_fn *on_admitted;
    } lines[MANAGED_CLOSE_KINDS];
    bool is_admitting;
};

void managed_close_queue_init(struct managed_close_queue *queue, unsigned admitted_max);

// Returns whether the ticket is admitted. Otherwise it waits, and `on_admitted` is called from
// managed_close_queue_leave of another ticket. All tickets of a kind have the same `on_admitted`.
// `queue` NULL: there is no limit.
bool managed_close_queue_enter(struct managed_close_queue *queue,
                               struct managed_close_ticket *ticket, enum managed_close_kind kind,
                               managed_close_admitted_fn *on_admitted);
bool managed_close_queue_has_waiting(const struct managed_close_queue *queue,
                                     enum managed_close_kind kind);
// Gives back a ticket, whatever its state. The ticket may enter again.
void managed_close_queue_leave(struct managed_close_queue *queue,
                               struct managed_close_ticket *ticket);

#endif
