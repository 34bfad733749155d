// A JSON value in an arena, for statistics. A partition has hundreds of numbers, and an answer may
// cover thousands of partitions. Unlike Jansson, which allocates and hashes each member, this type
// appends members to a list and frees nothing.
#ifndef GEMINGA_BROKER_HTTP_STATS_STATS_TREE_H
#define GEMINGA_BROKER_HTTP_STATS_STATS_TREE_H

#include <jansson.h>

#include "runtime/arena.h"

enum stats_kind : uint8_t {
    STATS_NULL,
    STATS_BOOL,
    STATS_INTEGER,
    STATS_REAL,
    STATS_TEXT,
    STATS_PRINTED,  // `text` is JSON
    STATS_OBJECT,
    STATS_ARRAY
};

struct stats_value {
    struct stats_value *next;  // in its object or array
    const char *key;           // NULL: it is in no object
    enum stats_kind kind;
    bool has_copied_key;  // Otherwise the key is a constant without characters to escape.
    uint8_t rule;         // private to stats_merge.c, as is the next member
    bool is_indexed;
    union {
        bool is_true;
        int64_t integer;
        double real;
        struct rt_bytes text;  // UTF-8
        struct {
            struct stats_value *first, *last;
            struct rt_arena *arena;
        };
    };
};
#define stats_each(item, parent) \
    for (struct stats_value *item = (parent)->first; (item); (item) = (item)->next)

struct stats_value *stats_new(struct rt_arena *arena);  // an empty object

// These append to an object, which must not have the key yet, or to an array if the key is NULL.
// The key is a string constant.
struct stats_value *stats_add(struct stats_value *parent, const char *key, enum stats_kind kind);
void stats_count(struct stats_value *parent, const char *key, uint64_t value);  // up to 2^63-1
void stats_integer(struct stats_value *parent, const char *key, int64_t value);
void stats_real(struct stats_value *parent, const char *key, double value);
void stats_bool(struct stats_value *parent, const char *key, bool value);
void stats_text(struct stats_value *parent, const char *key, struct rt_bytes value);  // field_text
// Takes ownership of `value`. NULL adds nothing.
void stats_import(struct stats_value *parent, const char *key, json_t *value);

// These take any UTF-8 as a key, and copy it.
struct stats_value *stats_add_named(struct stats_value *object, const char *name,
                                    enum stats_kind kind);
void stats_import_members(struct stats_value *object, json_t *members);  // borrows `members`

// Searches the members one by one. Returns NULL if none has the key.
struct stats_value *stats_find(const struct stats_value *object, const char *key);
// As stats_count, but replaces the value if the object has the key.
void stats_count_set(struct stats_value *object, const char *key, uint64_t value);
// Appends the members of `other`, which must not be changed afterwards.
void stats_join(struct stats_value *object, const struct stats_value *other);
// Removes the members for which `keeps` returns false.
void stats_filter(struct stats_value *object, bool (*keeps)(void *context, const char *key),
                  void *context);

void stats_print(const struct stats_value *value, struct rt_buf *out);  // as rt_json_print does

#endif
