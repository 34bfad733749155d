// Reads a YAML or JSON document into a tree with line numbers, and prints values. Pure.
#ifndef GEMINGA_CLI_APPLY_DOCUMENT_H
#define GEMINGA_CLI_APPLY_DOCUMENT_H

#include "broker/catalog/policies/values.h"
#include "runtime/arena.h"

enum {
    APPLY_FILE_BYTES_MAX = 16 << 20,
    APPLY_DEPTH_MAX = 32,
    // Limits of the document with its aliases expanded.
    APPLY_NODES_MAX = 2000000,
    APPLY_TEXT_BYTES_MAX = 64 << 20
};

// A mistake in the file. Only the first one is kept.
struct apply_mistake {
    size_t line;
    char text[512];  // "": there is none
};
// Returns false.
bool apply_mistake_record(struct apply_mistake *mistake, size_t line, const char *format, ...)
    RT_PRINTF(3, 4);

struct apply_node {
    enum { APPLY_SCALAR, APPLY_LIST, APPLY_MAP } type;
    size_t line;       // that of its key, if it has one
    const char *key;   // in a map
    const char *text;  // of a scalar
    bool is_plain;     // a scalar without quotes, which may be a number, a truth value or null
    struct apply_node *first, *next;  // its children, and its sibling
};

// `text` is UTF-8. Returns NULL after a mistake.
const struct apply_node *apply_document_read(struct rt_bytes text, struct rt_arena *arena,
                                             struct apply_mistake *mistake);
bool apply_node_is_null(const struct apply_node *node);
// Returns a new value without defaults, or NULL after recording an error. Unlike the admin API, it
// neither converts quoted numbers nor drops unknown members. Errors never quote free text from the
// file.
json_t *apply_node_value(const struct apply_node *node, const struct broker_value_shape *shape,
                         struct apply_mistake *mistake);
// Notes that the node's key is none of `known`. Returns false.
bool apply_key_refuse(const struct apply_node *node, const char *const *known, size_t count,
                      struct apply_mistake *mistake);

// Appends YAML with sorted keys.
void apply_document_print(const json_t *value, struct rt_buf *out);

#endif
