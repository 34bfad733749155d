// What a backlog has stored for each publisher: its latest run of consecutive sequence ids. The
// highest id alone would not do, because an earlier message may have been refused. Pure.
#ifndef GEMINGA_BROKER_SERVICE_BACKLOGS_PUBLISHERS_H
#define GEMINGA_BROKER_SERVICE_BACKLOGS_PUBLISHERS_H

#include <stdbool.h>

#include "runtime/hash.h"

enum { BACKLOG_PUBLISHERS_MAX = 1024 };  // beyond it the one that was added first is forgotten

// A table is a pointer to its first publisher; NULL is empty.
struct backlog_publisher {
    uint64_t id, first, last;
    UT_hash_handle hh;
};

enum backlog_verdict { BACKLOG_UNKNOWN, BACKLOG_STORED, BACKLOG_NEW };

void backlog_publishers_add(struct backlog_publisher **table, uint64_t id, uint64_t sequence);
enum backlog_verdict backlog_publishers_judge(struct backlog_publisher *table, uint64_t id,
                                              uint64_t sequence);
bool backlog_publishers_have(struct backlog_publisher *table, uint64_t id);
void backlog_publishers_clear(struct backlog_publisher **table);

#endif
