// Walks through the messages of one entry, or joins the chunks of one message. No I/O.
//
// An encrypted or damaged payload is returned as one message, byte for byte, so that it is not
// lost.
#ifndef GEMINGA_BROKER_SERVICE_BACKLOGS_UNPACKING_H
#define GEMINGA_BROKER_SERVICE_BACKLOGS_UNPACKING_H

#include "broker/service/backlogs/backlog.h"
#include "broker/topic/entry.h"

struct backlog_unpacking {
    struct broker_entry_decoder *decoder;  // NULL: it is not open
    const struct broker_message *message;  // NULL: there are no more
    uint32_t index;                        // of `message`
    struct broker_message raw;
};

// Returns true, and the publisher, for an entry that a backlog has appended.
bool backlog_entry_publisher(const struct broker_entry_facts *facts, uint64_t *publisher);
bool backlog_entry_is_plain(const struct broker_entry_facts *facts);  // it needs no unpacking
uint32_t backlog_entry_batch_size(const struct broker_entry_facts *facts);

// Goes to the first message. `chunks` has the struct rt_slice of the chunks before `entry`, which
// is borrowed until the close.
void backlog_unpacking_open(struct backlog_unpacking *self, struct rt_slab_pool *pool,
                            const struct rt_buf *chunks, struct rt_slice entry);
void backlog_unpacking_next(struct backlog_unpacking *self);
void backlog_unpacking_close(struct backlog_unpacking *self);

void backlog_chunks_add(struct rt_buf *chunks, struct rt_slice chunk);  // holds it
void backlog_chunks_drop(struct rt_buf *chunks);
static inline size_t backlog_chunks_count(const struct rt_buf *chunks) {
    return chunks->size / sizeof(struct rt_slice);
}

#endif
