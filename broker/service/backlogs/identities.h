// The identities of the messages that a backlog has stored lately. Pure.
#ifndef GEMINGA_BROKER_SERVICE_BACKLOGS_IDENTITIES_H
#define GEMINGA_BROKER_SERVICE_BACKLOGS_IDENTITIES_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

enum { BACKLOG_IDENTITIES_KEPT = 1 << 16 };

// Two generations of a hash set. Zeroed, it is empty.
struct backlog_identities {
    struct backlog_generation {
        uint64_t *slots;  // 0: free
        size_t count, capacity;
    } newer, older;
    uint64_t aging_ns;  // for backlog_identities_add_at
};

// An identity is a hash other than 0. It is kept until at least BACKLOG_IDENTITIES_KEPT further
// ones were added.
void backlog_identities_add(struct backlog_identities *self, uint64_t identity);
// For a user without a timer: ages the set first, if that is due.
void backlog_identities_add_at(struct backlog_identities *self, uint64_t identity, uint64_t now_ns);
bool backlog_identities_have(const struct backlog_identities *self, uint64_t identity);
// Forgets the older generation, and begins a new one. Returns whether any identity is left.
bool backlog_identities_age(struct backlog_identities *self);
void backlog_identities_clear(struct backlog_identities *self);

#endif
