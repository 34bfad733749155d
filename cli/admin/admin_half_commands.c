// The commands of the group `queues` for half messages. Their topic is a staging topic.
#include "cli/admin/admin_commands.h"

#define ONE "{topic}/halves/{id|path}"
#define SETTINGS                                           \
    "{\"queue.half.checkAfter\":{check-after|text?},"      \
    "\"queue.half.checkInterval\":{check-interval|text?}," \
    "\"queue.half.maxChecks\":{max-checks|text?},"         \
    "\"queue.half.maxAge\":{max-age|text?},"               \
    "\"queue.half.maxOpen\":{max-open|text?},"             \
    "\"queue.half.remember\":{remember|text?},\"queue.half.hash\":{hash|text?}}"
#define FLAGS "--check-after --check-interval --max-checks --max-age --max-open --remember --hash"

const struct admin_verb admin_half_verbs[] = {
    {"queues", "set-halves", 0, "queue-set", SETTINGS, "topic " FLAGS,
     "Set how the half messages of __half.GROUP.TOPIC are checked and limited."},
    {"queues", "set-halves", 0, "queue-set", SETTINGS, "--namespace/-n! " FLAGS,
     "The same for all half messages of a namespace."},
    {"queues", "list-halves", "GET", "{topic}/halves?limit={limit}&after={after}", 0,
     "topic --after! --limit=100", "List the next page of half messages."},
    {"queues", "list-halves", "GET", "{topic}/halves?limit={limit}", 0, "topic --limit=100",
     "List the half messages of __half.GROUP.TOPIC that are neither delivered nor rolled back."},
    {"queues", "get-half", "GET", ONE, 0, "topic --id!", "Show the state of a half message."},
    {"queues", "commit-half", "POST", ONE "/commit", 0, "topic --id!",
     "Deliver a half message, unless it was rolled back."},
    {"queues", "rollback-half", "POST", ONE "/rollback", 0, "topic --id!",
     "Drop a half message, unless it was committed."},
};
const size_t admin_half_verb_count = sizeof(admin_half_verbs) / sizeof(admin_half_verbs[0]);
