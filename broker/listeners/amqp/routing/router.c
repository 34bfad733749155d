// Every kind of router is a tree, at whose nodes rules are posted:
//
//   fanout   at the root; so do the kinds that choose, whose routers are not searched
//   direct   at the root's child for the key
//   topic    at the end of the path of the key's words; neighbouring wildcards have one # at most
//   headers  at the root's children for conditions, which are fields in canonical form: a rule with
//            `any` at each of them, and a rule with `all` at the one that has the fewest rules
#include "broker/listeners/amqp/routing/router.h"

#include <assert.h>

#include "proto/amqp/tables.h"
#include "runtime/digest/siphash.h"
#include "runtime/hash.h"
#include "runtime/list.h"

// The memory overhead of an allocation and of a hash table.
enum { ALLOCATION_BYTES = 32, TABLE_BYTES = 128 };
// Sorting headers or scanning routing keys counts as one step per this many bytes.
enum { BYTES_PER_STEP = 4 };

struct router_node {
    UT_hash_handle hh;  // in the parent's `children`, unless the node is a wildcard
    struct router_node *parent, *children;
    struct router_node *one_word, *any_words;  // the children for * and #
    struct rt_list postings;
    size_t posting_count;
    uint64_t activated, reported;  // stamps of the router
    uint8_t word[];
};

struct posting {
    struct rt_list link;
    struct router_node *node;
    struct amqp_rule *rule;
};

struct amqp_rule {
    void *target;
    struct rt_bytes required;  // the conditions of a rule with `all`
    size_t posting_count;
    struct posting postings[];
};

enum amqp_router_kind amqp_router_kind_of(struct rt_bytes type) {
    static const char *const names[] = {
        "direct", "fanout", "topic", "headers", "x-consistent-hash", "x-local-random"};
    enum amqp_router_kind kind = AMQP_ROUTER_DIRECT;
    while (kind < AMQP_ROUTER_UNKNOWN && !rt_bytes_equal(type, rt_bytes_of(names[kind]))) kind++;
    return kind;
}

// THE TREE

struct word {
    struct rt_bytes text;
    unsigned hash;
};

static struct word word_of(const struct amqp_router *router, struct rt_bytes text) {
    if (!text.size) text = RT_BYTES_LITERAL("");
    return (struct word){text, (unsigned)rt_siphash(router->secret, 0, text)};
}

static size_t node_size(size_t word_size) {
    return sizeof(struct router_node) + word_size + ALLOCATION_BYTES;
}

static struct router_node *node_new(struct amqp_router *router, struct router_node *parent,
                                    struct rt_bytes word) {
    router->resident_size += node_size(word.size);
    struct router_node *node = rt_alloc_zero(1, sizeof(*node) + word.size);
    node->parent = parent;
    rt_list_init(&node->postings);
    if (word.size) memcpy(node->word, word.data, word.size);
    return node;
}

static struct router_node *child_find(const struct router_node *parent, struct word word) {
    struct router_node *child = NULL;
    HASH_FIND_BYHASHVALUE(hh, parent->children, word.text.data, word.text.size, word.hash, child);
    return child;
}

static struct router_node *child_ensure(struct amqp_router *router, struct router_node *parent,
                                        struct rt_bytes text) {
    const struct word word = word_of(router, text);
    struct router_node *child = child_find(parent, word);
    if (child) return child;
    if (!parent->children) router->resident_size += TABLE_BYTES;
    child = node_new(router, parent, word.text);
    HASH_ADD_KEYPTR_BYHASHVALUE(hh, parent->children, child->word, word.text.size, word.hash,
                                child);
    return child;
}

static void branch_prune(struct amqp_router *router, struct router_node *node) {
    while (node && !node->posting_count && !node->children && !node->one_word && !node->any_words) {
        struct router_node *parent = node->parent;
        router->resident_size -= node_size(node->hh.keylen);
        if (!parent) {
            router->root = NULL;
        } else if (parent->one_word == node) {
            parent->one_word = NULL;
        } else if (parent->any_words == node) {
            parent->any_words = NULL;
        } else {
            HASH_DEL(parent->children, node);
            if (!parent->children) router->resident_size -= TABLE_BYTES;
        }
        rt_free(node);
        node = parent;
    }
}

// WORDS AND FIELDS

// Reads the next word of `key`. Start with `at` at 0. The empty key has no word, and "." has two
// empty ones.
static bool word_next(struct rt_bytes key, size_t *at, struct rt_bytes *word) {
    if (!key.size || *at > key.size) return false;
    size_t end = *at;
    while (end < key.size && key.data[end] != '.') end++;
    *word = RT_BYTES(key.data + *at, end - *at);
    *at = end + 1;
    return true;
}

struct field {
    struct rt_bytes name, encoded;
    struct proto_amqp_value value;
};

static bool field_next(struct rt_reader *r, struct field *field) {
    const uint8_t *start = r->at;
    if (!proto_amqp_table_next(r, &field->name, &field->value)) return false;
    field->encoded = RT_BYTES(start, (size_t)(r->at - start));
    return true;
}

// ADDING AND REMOVING

static struct amqp_rule *rule_new(size_t postings_max, struct rt_bytes required, void *target) {
    struct amqp_rule *rule =
        rt_alloc(sizeof(*rule) + postings_max * sizeof(struct posting) + required.size);
    void *copy = &rule->postings[postings_max];
    *rule = (struct amqp_rule){.target = target, .required = RT_BYTES(copy, required.size)};
    if (required.size) memcpy(copy, required.data, required.size);
    return rule;
}

static size_t rule_size(const struct amqp_rule *rule) {
    return sizeof(*rule) + rule->posting_count * sizeof(struct posting) + rule->required.size +
           ALLOCATION_BYTES;
}

static void rule_attach_to_node(struct amqp_rule *rule, struct router_node *node) {
    struct posting *posting = &rule->postings[rule->posting_count++];
    *posting = (struct posting){.node = node, .rule = rule};
    rt_list_push_back(&node->postings, &posting->link);
    node->posting_count++;
}

static struct router_node *wildcard_ensure(struct amqp_router *router, struct router_node *parent,
                                           struct router_node **wildcard) {
    if (!*wildcard) *wildcard = node_new(router, parent, RT_BYTES(NULL, 0));
    return *wildcard;
}

// Normalizes each run of wildcards to its *s followed by one #, which matches the same keys. So
// "#.*.#" takes the path of "*.#", and a # never has a wildcard as its child.
static struct router_node *topic_path_ensure(struct amqp_router *router, struct rt_bytes key) {
    struct router_node *node = router->root;
    struct rt_bytes text;
    bool owes_any_words = false;
    for (size_t at = 0; word_next(key, &at, &text);) {
        if (rt_bytes_equal(text, RT_BYTES_LITERAL("#"))) {
            owes_any_words = true;
        } else if (rt_bytes_equal(text, RT_BYTES_LITERAL("*"))) {
            node = wildcard_ensure(router, node, &node->one_word);
        } else {
            if (owes_any_words) node = wildcard_ensure(router, node, &node->any_words);
            owes_any_words = false;
            node = child_ensure(router, node, text);
        }
    }
    return owes_any_words ? wildcard_ensure(router, node, &node->any_words) : node;
}

// Appends the arguments that are compared with headers, and returns their number.
static size_t conditions_select(struct rt_bytes arguments, bool includes_x, struct rt_buf *out) {
    struct rt_buf sorted = {0};
    struct field field;
    size_t count = 0;
    proto_amqp_table_canonicalize(&sorted, arguments);
    for (struct rt_reader r = rt_reader_over(rt_buf_bytes(&sorted)); field_next(&r, &field);) {
        if (rt_bytes_equal(field.name, RT_BYTES_LITERAL("x-match"))) continue;
        if (!includes_x && rt_bytes_starts_with(field.name, RT_BYTES_LITERAL("x-"))) continue;
        rt_buf_append(out, field.encoded);
        count++;
    }
    rt_buf_fini(&sorted);
    return count;
}

static struct router_node *rarest_condition_ensure(struct amqp_router *router,
                                                   struct rt_bytes conditions) {
    struct router_node *rarest = NULL;
    struct field field;
    for (struct rt_reader r = rt_reader_over(conditions); field_next(&r, &field);) {
        struct router_node *node = child_ensure(router, router->root, field.encoded);
        if (!node->posting_count) return node;
        if (!rarest || node->posting_count < rarest->posting_count) rarest = node;
    }
    return rarest ? rarest : router->root;
}

static struct amqp_rule *headers_rule_add(struct amqp_router *router, struct rt_bytes arguments,
                                          void *target) {
    struct rt_buf conditions = {0};
    struct amqp_rule *rule;
    struct field field;
    struct rt_bytes mode = RT_BYTES_LITERAL("all");
    (void)proto_amqp_find_string(arguments, "x-match", &mode);
    bool includes_x =
        rt_bytes_equal(rt_bytes_skip(mode, strlen("all")), RT_BYTES_LITERAL("-with-x"));
    size_t count = conditions_select(arguments, includes_x, &conditions);
    if (rt_bytes_starts_with(mode, RT_BYTES_LITERAL("any"))) {
        rule = rule_new(count, RT_BYTES(NULL, 0), target);
        for (struct rt_reader r = rt_reader_over(rt_buf_bytes(&conditions));
             field_next(&r, &field);)
            rule_attach_to_node(rule, child_ensure(router, router->root, field.encoded));
        branch_prune(router, router->root);
    } else {
        rule = rule_new(1, rt_buf_bytes(&conditions), target);
        rule_attach_to_node(rule, rarest_condition_ensure(router, rule->required));
    }
    rt_buf_fini(&conditions);
    router->resident_size += rule_size(rule);
    return rule;
}

struct amqp_rule *amqp_router_add(struct amqp_router *router, struct rt_bytes key,
                                  struct rt_bytes arguments, void *target) {
    assert(router->kind != AMQP_ROUTER_UNKNOWN);
    if (!router->root) router->root = node_new(router, NULL, RT_BYTES(NULL, 0));
    if (router->kind == AMQP_ROUTER_HEADERS) return headers_rule_add(router, arguments, target);
    struct amqp_rule *rule = rule_new(1, RT_BYTES(NULL, 0), target);
    struct router_node *node = router->root;
    if (router->kind == AMQP_ROUTER_DIRECT) node = child_ensure(router, node, key);
    if (router->kind == AMQP_ROUTER_TOPIC) node = topic_path_ensure(router, key);
    rule_attach_to_node(rule, node);
    router->resident_size += rule_size(rule);
    return rule;
}

void amqp_router_remove(struct amqp_router *router, struct amqp_rule *rule) {
    router->resident_size -= rule_size(rule);
    for (size_t i = 0; i < rule->posting_count; i++) {
        struct posting *posting = &rule->postings[i];
        rt_list_remove(&posting->link);
        posting->node->posting_count--;
        branch_prune(router, posting->node);
    }
    rt_free(rule);
}

// MATCHING

struct search {
    struct amqp_router *router;
    struct amqp_matches *matches;
    uint64_t stamp;
};

static void pointer_push(struct rt_buf *array, void *pointer) {
    if (array->capacity - array->size < sizeof(pointer)) rt_buf_reserve(array, sizeof(pointer));
    memcpy(array->data + array->size, &pointer, sizeof(pointer));
    array->size += sizeof(pointer);
}

static void *const *pointers_of(const struct rt_buf *array, size_t *count) {
    *count = array->size / sizeof(void *);
    return (void *const *)(const void *)array->data;
}

// Both tables are canonical, so their names have the same order.
static bool headers_satisfy(struct amqp_matches *matches, struct rt_bytes conditions) {
    struct rt_reader rest = rt_reader_over(rt_buf_bytes(&matches->headers));
    struct field condition, header;
    for (struct rt_reader r = rt_reader_over(conditions); field_next(&r, &condition);) {
        do {
            if (--matches->steps_left < 0 || !field_next(&rest, &header)) return false;
        } while (!rt_bytes_equal(header.name, condition.name));
        if (condition.value.kind != PROTO_AMQP_VOID &&
            !rt_bytes_equal(header.encoded, condition.encoded))
            return false;
    }
    return true;
}

static void node_targets_collect(const struct search *search, struct router_node *node) {
    struct amqp_matches *matches = search->matches;
    if (!node || node->reported == search->stamp) return;
    node->reported = search->stamp;
    rt_list_each (link, &node->postings) {
        const struct amqp_rule *rule = rt_container_of(link, struct posting, link)->rule;
        if (!rule->required.size || headers_satisfy(matches, rule->required))
            pointer_push(&matches->found, rule->target);
    }
}

static void root_child_targets_collect(const struct search *search, struct rt_bytes text) {
    node_targets_collect(search, child_find(search->router->root, word_of(search->router, text)));
}

static void headers_match(const struct search *search, struct rt_bytes headers) {
    static const struct proto_amqp_value any_value = {.kind = PROTO_AMQP_VOID};
    struct rt_buf *sorted = &search->matches->headers, *presence = &search->matches->active;
    struct field header;
    search->matches->steps_left -= (int64_t)(headers.size / BYTES_PER_STEP);
    rt_buf_clear(sorted);
    proto_amqp_table_canonicalize(sorted, headers);
    node_targets_collect(search, search->router->root);
    for (struct rt_reader r = rt_reader_over(rt_buf_bytes(sorted)); field_next(&r, &header);) {
        rt_buf_clear(presence);
        proto_amqp_put(presence, header.name, &any_value);
        root_child_targets_collect(search, header.encoded);
        root_child_targets_collect(search, rt_buf_bytes(presence));
    }
}

static bool is_multi_word_wildcard(const struct router_node *node) {
    return node->parent && node->parent->any_words == node;
}

// A # may stand for no word, so it becomes active with its parent. At the end of a path it matches
// the rest of the key, whatever that is.
static void node_activate(const struct search *search, struct router_node *node) {
    for (; node && node->activated != search->router->stamp; node = node->any_words) {
        node->activated = search->router->stamp;
        if (is_multi_word_wildcard(node) && !node->children)
            node_targets_collect(search, node);
        else
            pointer_push(&search->matches->following, node);
    }
}

// Returns the nodes that were activated since the last call.
static void *const *active_nodes_advance(const struct search *search, size_t *count) {
    struct amqp_matches *matches = search->matches;
    struct rt_buf spare = matches->active;
    matches->active = matches->following;
    matches->following = spare;
    rt_buf_clear(&matches->following);
    search->router->stamp++;
    return pointers_of(&matches->active, count);
}

// Follows all paths at once, so a word visits a node at most once, however many # there are.
static void topic_match(const struct search *search, struct rt_bytes key) {
    struct rt_bytes text;
    size_t count;
    node_activate(search, search->router->root);
    void *const *nodes = active_nodes_advance(search, &count);
    for (size_t at = 0; count && word_next(key, &at, &text);) {
        search->matches->steps_left -= (int64_t)count + 1;
        if (search->matches->steps_left < 0) return;
        struct word word = word_of(search->router, text);
        for (size_t i = 0; i < count; i++) {
            struct router_node *node = nodes[i];
            if (is_multi_word_wildcard(node)) node_activate(search, node);
            node_activate(search, node->one_word);
            node_activate(search, child_find(node, word));
        }
        nodes = active_nodes_advance(search, &count);
    }
    for (size_t i = 0; i < count; i++) node_targets_collect(search, nodes[i]);
}

static void search_match(const struct search *search, const struct amqp_message *message) {
    enum amqp_router_kind kind = search->router->kind;
    struct rt_bytes key;
    if (kind == AMQP_ROUTER_FANOUT) return node_targets_collect(search, search->router->root);
    if (kind == AMQP_ROUTER_HEADERS) return headers_match(search, message->headers);
    search->matches->steps_left -=
        (int64_t)((message->cc.size + message->bcc.size) / BYTES_PER_STEP);
    for (struct amqp_key_walk keys = amqp_message_keys(message);
         search->matches->steps_left >= 0 && amqp_message_next_key(&keys, &key);) {
        if (kind == AMQP_ROUTER_TOPIC)
            topic_match(search, key);
        else
            root_child_targets_collect(search, key);
    }
}

void amqp_router_match(struct amqp_router *router, const struct amqp_message *message,
                       struct amqp_matches *matches) {
    const struct search search = {router, matches, ++router->stamp};
    rt_buf_clear(&matches->found);
    if (router->root) search_match(&search, message);
    matches->targets = pointers_of(&matches->found, &matches->count);
}

void amqp_matches_fini(struct amqp_matches *matches) {
    rt_buf_fini(&matches->found);
    rt_buf_fini(&matches->active);
    rt_buf_fini(&matches->following);
    rt_buf_fini(&matches->headers);
}
