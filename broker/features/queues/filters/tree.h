// A parsed filter expression: what parser.c builds and evaluation.c reads. Private to them.
#ifndef GEMINGA_BROKER_FEATURES_QUEUES_FILTERS_TREE_H
#define GEMINGA_BROKER_FEATURES_QUEUES_FILTERS_TREE_H

#include "broker/features/queues/filters/expression.h"
#include "broker/features/queues/filters/like.h"
#include "broker/features/queues/filters/names.h"

// Chains of AND, OR and arithmetic are one node with many operands, so only parentheses, NOT and
// signs make a tree deeper.
enum filter_node_kind {
    FILTER_NODE_LITERAL,
    FILTER_NODE_NAME,
    FILTER_NODE_ARITHMETIC,  // each operand but the first has a `sign`
    FILTER_NODE_AND,
    FILTER_NODE_OR,
    FILTER_NODE_NOT,
    FILTER_NODE_COMPARISON,
    FILTER_NODE_BETWEEN,
    FILTER_NODE_IN_TEXTS,
    FILTER_NODE_IN_NUMBERS,  // the operands behind the first are the numbers
    FILTER_NODE_IS_NULL,
    FILTER_NODE_LIKE,
    FILTER_NODE_CONTAINS,
    FILTER_NODE_STARTS_WITH,
    FILTER_NODE_ENDS_WITH
};

// A comparison is true for a set of these orders of its operands.
enum { FILTER_LESS = 1, FILTER_EQUAL = 2, FILTER_GREATER = 4 };

struct filter_node {
    enum filter_node_kind kind;
    char sign;
    struct filter_node *operands, *next;
    union {
        struct filter_value literal;  // also the text of CONTAINS, STARTSWITH and ENDSWITH
        struct filter_name name;
        unsigned orders;
        struct filter_like like;
        // Sorted. A hash set would be slow for a list whose author has chosen colliding texts.
        struct {
            const struct rt_bytes *items;
            size_t count;
        } texts;
    };
};

struct filter_expression {
    struct filter_node *root;  // NULL: every message matches
    bool converts;             // a text is converted where it meets a number or a boolean
    struct filter_names names;
    struct rt_arena arena;
};

// The order of `texts`, for qsort and bsearch: by size, then by bytes.
static inline int filter_texts_compare(const void *a, const void *b) {
    const struct rt_bytes *one = a, *other = b;
    if (one->size != other->size) return one->size < other->size ? -1 : 1;
    return filter_bytes_compare(one->data, other->data, one->size);
}

#endif
