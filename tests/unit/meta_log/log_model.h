// The states that a log may have after a crash. It has all writes that were reported as durable,
// and possibly later ones, the last of which may be cut short.
#ifndef GEMINGA_TESTS_UNIT_META_LOG_LOG_MODEL_H
#define GEMINGA_TESTS_UNIT_META_LOG_LOG_MODEL_H

#include "tests/unit/meta_log/fixture.h"

enum { MODEL_ENTRIES_MAX = 700, MODEL_WRITES_MAX = 40 };

struct model_state {
    struct raft_position base;
    size_t count;
    uint64_t terms[MODEL_ENTRIES_MAX];
};

struct model_write {
    bool cuts;               // the write truncates or resets the log
    struct model_state cut;  // state after the truncation, before its entries
    struct model_state after;
};

struct model {
    struct model_write writes[MODEL_WRITES_MAX + 1];  // [0]: state at the start
    size_t count;  // number of writes; their versions are 1 to count
    uint64_t released;
};

// Draws a random write, records it and passes it to the log.
void model_write(struct model *model, struct fixture *fixture, struct rt_random *random);
// Returns whether the model allows the log that was found, if `written` was the last version that
// was reported as durable.
bool model_allows(const struct model *model, const struct fixture *fixture, uint64_t written);
void model_adopt(struct model *model, const struct fixture *fixture);

#endif
