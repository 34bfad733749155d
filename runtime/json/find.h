// Reads one member of a JSON object, for callers that need nothing else of it.
#ifndef GEMINGA_RUNTIME_JSON_FIND_H
#define GEMINGA_RUNTIME_JSON_FIND_H

#include "runtime/arena.h"

// Returns a member that is a string or a number, as a text in the arena. NULL: the JSON is no
// object, it has no such member, or the string has a NUL.
const char *rt_json_find_member(struct rt_bytes json, const char *name, struct rt_arena *arena);

#endif
