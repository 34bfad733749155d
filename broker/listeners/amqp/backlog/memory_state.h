// The state of a backlog in memory, which memory_backlog.c and paging.c share. The body of a
// message goes through these states, whether the message is delayed, ready or taken:
//
//   unwritten -> being written -> only in its page <-> loaded
#ifndef GEMINGA_BROKER_LISTENERS_AMQP_BACKLOG_MEMORY_STATE_H
#define GEMINGA_BROKER_LISTENERS_AMQP_BACKLOG_MEMORY_STATE_H

#include "broker/listeners/amqp/backlog/backlog.h"
#include "broker/listeners/amqp/core/tenants.h"
#include "broker/service/backlogs/identities.h"
#include "runtime/heap.h"

// One message, or ready messages that follow each other in a level and in a page.
struct kept_message {
    // The first message. Its id is the level and a number that rises by 1 within the level.
    struct amqp_backlog_item item;  // `message` is NULL if it is only in its page
    struct rt_list body_link;       // in a list of `paging`, while it has `message`
    struct memory_page *page;       // NULL: unwritten
    uint32_t index, count;          // in the page
    size_t footprint, body_bytes;   // of all its messages
    bool is_ready;
    union {
        struct {
            struct rt_list link;  // arriving or ready
            uint64_t identity;    // both are those of its origin
            bool is_probe;
        };
        struct rt_pqueue_node node;  // delayed
        UT_hash_handle hh;           // taken
    };
};

struct memory_paging {
    struct broker_spill *spill;  // NULL until the first write
    struct rt_list unwritten, written,
        loaded;  // the oldest first; `written` is the write under way
    size_t unwritten_bytes;
    struct rt_list holder_link;
    struct memory_page *writing, *reading;
    struct rt_list fetches;
    struct rt_flush advance;
    struct amqp_copy_wait copy_wait;
    struct rt_account_wait read_wait;
    struct rt_timer write_pause, read_pause, idle;
    bool is_asked_to_write;  // by the review of its tenant
    bool wants_head, was_used, has_warned;
};

struct memory_backlog {
    struct amqp_backlog base;
    struct amqp_server *server;
    struct amqp_tenant *tenant;
    const struct amqp_backlog_events *events;
    void *context;
    struct rt_buf space, label;  // the second names the queue in the log
    uint64_t queue_id;
    struct rt_task step;
    struct rt_timer timer;
    bool is_step_due, is_open, is_closing, is_refusing;
    uint64_t refusal_ns;  // when waiting appends are refused; 0: the last append had room

    struct rt_list arriving;
    struct rt_pqueue delayed;
    struct kept_message *taken;  // uthash by id
    struct backlog_identities identities;
    struct memory_paging paging;
    int64_t last_delayed;
    uint64_t footprint;  // of all messages, also those in storage
    uint64_t ready, ready_bytes;
    uint8_t priority_max;
    uint8_t top;  // No higher level has a message.
    struct memory_level {
        struct rt_list ready;
        int64_t last_number;
    } levels[];  // one for each priority
};

static inline struct kept_message *memory_first(const struct rt_list *list) {
    return rt_list_is_empty(list) ? NULL : rt_container_of(list->next, struct kept_message, link);
}

static inline struct kept_message *memory_head(struct memory_backlog *memory) {
    while (memory->top && rt_list_is_empty(&memory->levels[memory->top].ready)) memory->top--;
    return memory_first(&memory->levels[memory->top].ready);
}

static inline struct kept_message *memory_taken(struct memory_backlog *memory,
                                                struct amqp_message_id id) {
    struct kept_message *kept;
    HASH_FIND(hh, memory->taken, &id, sizeof(id), kept);
    return kept;
}

static inline void memory_step_request(struct memory_backlog *memory) {
    if (memory->is_step_due) return;
    memory->is_step_due = true;
    rt_defer(memory->server->loop, &memory->step);
}

// paging.c
void amqp_paging_init(struct memory_backlog *memory);
// Fails the fetches. Only amqp_paging_free_message may follow.
void amqp_paging_stop(struct memory_backlog *memory);
// Returns whether the broker and the tenant have enough free memory for this message.
bool amqp_paging_has_memory(const struct memory_backlog *memory, size_t footprint);
void amqp_paging_add(struct memory_backlog *memory, struct kept_message *kept);  // charges it
void amqp_paging_free_message(struct memory_backlog *memory, struct kept_message *kept);
// Called after appends, also after appends that wait. It may begin to write a page.
void amqp_paging_check(struct memory_backlog *memory);
// Returns whether the message of `head` is in memory. If not, a step runs once it has been loaded.
bool amqp_paging_load_head(struct memory_backlog *memory, const struct kept_message *head);
void amqp_paging_take(struct memory_backlog *memory, struct kept_message *kept);
void amqp_paging_fetch(struct memory_backlog *memory, struct amqp_message_id id,
                       struct amqp_backlog_op *op);
void amqp_paging_unload(struct memory_backlog *memory);

#endif
