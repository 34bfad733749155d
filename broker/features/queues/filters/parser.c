// Parses filter expressions by recursive descent. After the first fault the parser sees only the
// end of the text, so every function still returns a node and no caller has to check.
#include <stdlib.h>

#include "broker/features/queues/filters/tokens.h"
#include "broker/features/queues/filters/tree.h"
#include "runtime/mem.h"
#include "runtime/utf8.h"

struct parser {
    struct filter_expression *expression;
    struct filter_tokens tokens;
    struct filter_token token;  // the next one
    bool is_jms;
    unsigned depth, terms;
    const char *fault;
    size_t fault_offset;
};

// The types that a value may have, as known at parse time. A name may have any type.
enum { CONDITION = 1, NUMBER = 2, TEXT = 4, ANY = 7 };

// TOKENS

static void fail_at(struct parser *self, size_t offset, const char *fault) {
    self->token = (struct filter_token){.kind = FILTER_TOKEN_END};
    if (self->fault) return;
    self->fault = fault;
    self->fault_offset = offset;
}

static void fail(struct parser *self, const char *fault) {
    fail_at(self, self->token.offset, fault);
}

static void token_advance(struct parser *self) {
    if (self->fault) return;
    self->token = filter_token_next(&self->tokens);
    if (self->token.fault) fail(self, self->token.fault);
}

// Whether the next token is this keyword or sign.
static bool is_at_token(const struct parser *self, const char *word) {
    enum filter_token_kind kind = self->token.kind;
    return (kind == FILTER_TOKEN_WORD || kind == FILTER_TOKEN_SIGN) &&
           filter_is_word(self->token.text, word);
}

static bool skip_if_at(struct parser *self, const char *word) {
    if (!is_at_token(self, word)) return false;
    token_advance(self);
    return true;
}

static struct rt_bytes text_expect(struct parser *self) {
    struct rt_bytes text = self->token.text;
    if (self->token.kind != FILTER_TOKEN_TEXT) fail(self, "a text in single quotes is expected");
    token_advance(self);
    return self->fault ? RT_BYTES_LITERAL("") : text;
}

// NODES

static struct filter_node *node_new(struct parser *self, enum filter_node_kind kind,
                                    struct filter_node *operands) {
    struct filter_node *node = rt_arena_zero(&self->expression->arena, 1, sizeof(*node));
    if (++self->terms > FILTER_TERMS_MAX) fail(self, "there are more than 50000 terms");
    node->kind = kind;
    node->operands = operands;
    return node;
}

static struct filter_node *literal_new(struct parser *self, struct filter_value value) {
    struct filter_node *node = node_new(self, FILTER_NODE_LITERAL, NULL);
    node->literal = value;
    return node;
}

static unsigned types_of(const struct filter_node *node) {
    if (node->kind == FILTER_NODE_NAME) return ANY;
    if (node->kind == FILTER_NODE_ARITHMETIC) return NUMBER;
    if (node->kind != FILTER_NODE_LITERAL || node->literal.type == FILTER_BOOLEAN) return CONDITION;
    return node->literal.type == FILTER_TEXT ? TEXT : NUMBER;
}

// `offset` is where the node begins in the text.
static void type_check(struct parser *self, const struct filter_node *node, size_t offset,
                       unsigned type) {
    if (types_of(node) & type) return;
    fail_at(self, offset,
            type == CONDITION ? "a condition is expected"
            : type == NUMBER  ? "a number is expected"
                              : "a name or a text is expected");
}

typedef struct filter_node *rule_fn(struct parser *self);

static struct filter_node *typed_parse(struct parser *self, rule_fn *rule, unsigned type) {
    size_t offset = self->token.offset;
    struct filter_node *node = rule(self);
    type_check(self, node, offset, type);
    return node;
}

static struct filter_node *nested_parse(struct parser *self, rule_fn *rule, unsigned type) {
    if (++self->depth > FILTER_DEPTH_MAX) fail(self, "it is nested more than 64 deep");
    struct filter_node *node =
        self->fault ? literal_new(self, FILTER_UNKNOWN) : typed_parse(self, rule, type);
    self->depth--;
    return node;
}

// Takes the memory of `list`, which has items of struct rt_bytes.
static struct filter_node *in_list_node_new(struct parser *self, struct filter_node *operand,
                                            struct rt_buf *list) {
    struct filter_node *node = node_new(self, FILTER_NODE_IN_TEXTS, operand);
    struct rt_bytes *items = rt_arena_alloc(&self->expression->arena, list->size);
    node->texts.items = memcpy(items, list->data, list->size);
    node->texts.count = list->size / sizeof(*items);
    qsort(items, node->texts.count, sizeof(*items), filter_texts_compare);
    rt_buf_fini(list);
    return node;
}

// VALUES

static struct filter_node *or_parse(struct parser *self);

static struct filter_node *number_parse(struct parser *self, bool is_negative) {
    struct filter_value value = FILTER_UNKNOWN;
    if (self->token.kind != FILTER_TOKEN_NUMBER)
        fail(self, "a number is expected");
    else
        value = filter_token_number(self->token.text, is_negative, self->is_jms);
    if (!filter_is_number(value)) fail(self, "the number is malformed or too large");
    token_advance(self);
    return literal_new(self, value);
}

static bool is_at_keyword(const struct parser *self) {
    static const char *const keywords[] = {"AND", "OR", "NOT",  "BETWEEN",
                                           "IN",  "IS", "LIKE", "ESCAPE"};
    for (size_t i = 0; i < sizeof(keywords) / sizeof(keywords[0]); i++) {
        if (is_at_token(self, keywords[i])) return true;
    }
    return false;
}

static struct filter_node *name_parse(struct parser *self) {
    struct filter_expression *expression = self->expression;
    const struct filter_token token = self->token;
    struct filter_node *node = node_new(self, FILTER_NODE_NAME, NULL);
    if (!token.text.size)
        fail(self, "the name is empty");
    else if (self->is_jms)
        node->name = filter_name_of_jms(&expression->names, token.text, &expression->arena);
    else if (token.kind == FILTER_TOKEN_QUOTED_NAME || token.text.data[0] != '$')
        node->name = filter_name_of_property(&expression->names, token.text, &expression->arena);
    else if (!filter_name_of_field(token.text, &node->name))
        fail(self, "the fields of a message are $key, $eventTime and $producer");
    token_advance(self);
    if (is_at_token(self, "(")) fail_at(self, token.offset, "functions are not supported");
    return node;
}

static struct filter_node *primary_parse(struct parser *self) {
    enum filter_token_kind kind = self->token.kind;
    if (kind == FILTER_TOKEN_NUMBER) return number_parse(self, false);
    if (kind == FILTER_TOKEN_TEXT) return literal_new(self, filter_text(text_expect(self)));
    if (skip_if_at(self, "TRUE")) return literal_new(self, filter_boolean(true));
    if (skip_if_at(self, "FALSE")) return literal_new(self, filter_boolean(false));
    if (skip_if_at(self, "(")) {
        struct filter_node *node = nested_parse(self, or_parse, ANY);
        if (!skip_if_at(self, ")")) fail(self, "a closing parenthesis is expected");
        return node;
    }
    if (is_at_token(self, "XPATH") || is_at_token(self, "XQUERY"))
        fail(self, "XPATH and XQUERY are not supported");
    else if (is_at_token(self, "NULL"))
        fail(self, "NULL can only follow IS or IS NOT");
    else if (kind == FILTER_TOKEN_QUOTED_NAME ||
             (kind == FILTER_TOKEN_WORD && !is_at_keyword(self)))
        return name_parse(self);
    fail(self, "a name or a value is expected");
    return literal_new(self, FILTER_UNKNOWN);
}

// Parses a value with an optional sign. `-x` becomes `0 - x`, and `+x` becomes `0 + x`.
static struct filter_node *signed_parse(struct parser *self) {
    bool is_negative = skip_if_at(self, "-");
    if (!is_negative && !skip_if_at(self, "+")) return primary_parse(self);
    if (self->token.kind == FILTER_TOKEN_NUMBER) return number_parse(self, is_negative);
    struct filter_node *zero = literal_new(self, filter_integer(0));
    zero->next = nested_parse(self, signed_parse, NUMBER);
    zero->next->sign = is_negative ? '-' : '+';
    return node_new(self, FILTER_NODE_ARITHMETIC, zero);
}

static bool is_at_sign(const struct parser *self, const char *signs) {
    return self->token.kind == FILTER_TOKEN_SIGN && strchr(signs, self->token.text.data[0]);
}

static struct filter_node *arithmetic_parse(struct parser *self, const char *signs, rule_fn *rule) {
    size_t offset = self->token.offset;
    struct filter_node *first = rule(self);
    if (!is_at_sign(self, signs)) return first;
    type_check(self, first, offset, NUMBER);
    for (struct filter_node *last = first; is_at_sign(self, signs); last = last->next) {
        char sign = (char)self->token.text.data[0];
        token_advance(self);
        last->next = typed_parse(self, rule, NUMBER);
        last->next->sign = sign;
    }
    return node_new(self, FILTER_NODE_ARITHMETIC, first);
}

static struct filter_node *product_parse(struct parser *self) {
    return arithmetic_parse(self, "*/%", signed_parse);
}

static struct filter_node *sum_parse(struct parser *self) {
    return arithmetic_parse(self, "+-", product_parse);
}

// PREDICATES. `left` is their first operand, which begins at `offset`.

// Consumes a comparison operator and returns the orders for which it is true, or 0 if the next
// token is none.
static unsigned comparator_parse(struct parser *self) {
    if (skip_if_at(self, "=")) return FILTER_EQUAL;
    if (skip_if_at(self, "<")) return FILTER_LESS;
    if (skip_if_at(self, ">")) return FILTER_GREATER;
    if (skip_if_at(self, "<=")) return FILTER_LESS | FILTER_EQUAL;
    if (skip_if_at(self, ">=")) return FILTER_GREATER | FILTER_EQUAL;
    return skip_if_at(self, "<>") || skip_if_at(self, "!=") ? FILTER_LESS | FILTER_GREATER : 0;
}

static struct filter_node *comparison_parse(struct parser *self, struct filter_node *left,
                                            size_t offset, unsigned orders) {
    bool is_equality = orders == FILTER_EQUAL || orders == (FILTER_LESS | FILTER_GREATER);
    type_check(self, left, offset, is_equality ? ANY : NUMBER);
    left->next = typed_parse(self, sum_parse, is_equality ? ANY : NUMBER);
    struct filter_node *node = node_new(self, FILTER_NODE_COMPARISON, left);
    node->orders = orders;
    return node;
}

static struct filter_node *between_parse(struct parser *self, struct filter_node *left,
                                         size_t offset) {
    type_check(self, left, offset, NUMBER);
    left->next = typed_parse(self, sum_parse, NUMBER);
    if (!skip_if_at(self, "AND")) fail(self, "the AND of BETWEEN is expected");
    left->next->next = typed_parse(self, sum_parse, NUMBER);
    return node_new(self, FILTER_NODE_BETWEEN, left);
}

static struct filter_node *in_parse(struct parser *self, struct filter_node *left, size_t offset) {
    struct rt_buf texts = {0};
    struct filter_node *last = left;
    if (!skip_if_at(self, "(")) fail(self, "an opening parenthesis is expected");
    bool has_numbers = self->token.kind == FILTER_TOKEN_NUMBER || is_at_token(self, "-");
    type_check(self, left, offset, has_numbers ? NUMBER : TEXT);
    do {
        if (has_numbers) {
            last = last->next = number_parse(self, skip_if_at(self, "-"));
        } else {
            struct rt_bytes text = text_expect(self);
            rt_buf_append(&texts, RT_BYTES(&text, sizeof(text)));
        }
    } while (skip_if_at(self, ","));
    if (!skip_if_at(self, ")")) fail(self, "a comma or a closing parenthesis is expected");
    return has_numbers ? node_new(self, FILTER_NODE_IN_NUMBERS, left)
                       : in_list_node_new(self, left, &texts);
}

static struct filter_node *like_parse(struct parser *self, struct filter_node *left,
                                      size_t offset) {
    struct filter_node *node = node_new(self, FILTER_NODE_LIKE, left);
    type_check(self, left, offset, TEXT);
    struct rt_bytes pattern = text_expect(self), escape = {0};
    if (skip_if_at(self, "ESCAPE")) {
        offset = self->token.offset;
        escape = text_expect(self);
        if (!escape.size || rt_utf8_decode(escape, NULL) != escape.size)
            fail_at(self, offset, "ESCAPE needs exactly one character");
    }
    node->like = filter_like_compile(pattern, escape, &self->expression->arena);
    return node;
}

// Parses a predicate that may follow NOT, such as BETWEEN, IN or LIKE. Returns NULL if none
// follows.
static struct filter_node *negatable_parse(struct parser *self, struct filter_node *left,
                                           size_t offset) {
    if (skip_if_at(self, "BETWEEN")) return between_parse(self, left, offset);
    if (skip_if_at(self, "IN")) return in_parse(self, left, offset);
    if (skip_if_at(self, "LIKE")) return like_parse(self, left, offset);
    if (self->is_jms) return NULL;
    enum filter_node_kind kind = skip_if_at(self, "CONTAINS")     ? FILTER_NODE_CONTAINS
                                 : skip_if_at(self, "STARTSWITH") ? FILTER_NODE_STARTS_WITH
                                 : skip_if_at(self, "ENDSWITH")   ? FILTER_NODE_ENDS_WITH
                                                                  : FILTER_NODE_LITERAL;
    if (kind == FILTER_NODE_LITERAL) return NULL;
    type_check(self, left, offset, TEXT);
    struct filter_node *node = node_new(self, kind, left);
    node->literal = filter_text(text_expect(self));
    return node;
}

static struct filter_node *predicate_parse(struct parser *self) {
    size_t offset = self->token.offset;
    struct filter_node *left = sum_parse(self), *node = NULL;
    unsigned orders = comparator_parse(self);
    if (orders) return comparison_parse(self, left, offset, orders);
    bool has_is = skip_if_at(self, "IS"), is_negated = skip_if_at(self, "NOT");
    if (has_is && !skip_if_at(self, "NULL")) fail(self, "NULL is expected");
    node = has_is ? node_new(self, FILTER_NODE_IS_NULL, left) : negatable_parse(self, left, offset);
    if (!node && is_negated) fail(self, "BETWEEN, IN or LIKE is expected");
    if (!node) return left;
    return is_negated ? node_new(self, FILTER_NODE_NOT, node) : node;
}

// LOGIC

static struct filter_node *not_parse(struct parser *self) {
    if (!skip_if_at(self, "NOT")) return predicate_parse(self);
    return node_new(self, FILTER_NODE_NOT, nested_parse(self, not_parse, CONDITION));
}

static struct filter_node *chain_parse(struct parser *self, const char *word,
                                       enum filter_node_kind kind, rule_fn *rule) {
    size_t offset = self->token.offset;
    struct filter_node *first = rule(self);
    if (!is_at_token(self, word)) return first;
    type_check(self, first, offset, CONDITION);
    for (struct filter_node *last = first; skip_if_at(self, word); last = last->next)
        last->next = typed_parse(self, rule, CONDITION);
    return node_new(self, kind, first);
}

static struct filter_node *and_parse(struct parser *self) {
    return chain_parse(self, "AND", FILTER_NODE_AND, not_parse);
}

static struct filter_node *or_parse(struct parser *self) {
    return chain_parse(self, "OR", FILTER_NODE_OR, and_parse);
}

// WHOLE TEXTS. These return NULL for a text that matches every message.

static struct filter_node *condition_parse(struct parser *self) {
    // With this prefix, ActiveMQ's selectors convert texts.
    const struct rt_bytes prefix = RT_BYTES_LITERAL("convert_string_expressions:");
    if (self->is_jms && rt_bytes_starts_with(self->tokens.text, prefix))
        self->tokens.at = prefix.size;
    self->expression->converts = !self->is_jms || self->tokens.at;
    token_advance(self);
    if (self->token.kind == FILTER_TOKEN_END) return NULL;
    size_t offset = self->token.offset;
    struct filter_node *root = or_parse(self);
    if (self->token.kind != FILTER_TOKEN_END) fail(self, "an operator or the end is expected");
    type_check(self, root, offset, CONDITION);
    return root;
}

static struct rt_bytes trimmed(struct rt_bytes text) {
    while (text.size && filter_is_space(text.data[0])) text = rt_bytes_skip(text, 1);
    while (text.size && filter_is_space(text.data[text.size - 1])) text.size--;
    return text;
}

static void tag_check(struct parser *self, size_t at, struct rt_bytes tag) {
    if (!tag.size) fail_at(self, at, "a tag is expected");
    if (rt_bytes_equal(tag, RT_BYTES_LITERAL("*")))
        fail_at(self, at, "* cannot be combined with tags");
    if (memchr(tag.data, '|', tag.size)) fail_at(self, at, "tags are joined by two bars");
}

static struct filter_node *tags_parse(struct parser *self, bool is_strict) {
    struct filter_expression *expression = self->expression;
    const struct rt_bytes text = self->tokens.text, all = RT_BYTES_LITERAL("*");
    struct rt_buf tags = {0};
    if (!trimmed(text).size || rt_bytes_equal(trimmed(text), all)) return NULL;
    for (size_t at = 0; at <= text.size && !self->fault;) {
        const uint8_t *bars = memmem(text.data + at, text.size - at, "||", 2);
        size_t end = bars ? (size_t)(bars - text.data) : text.size;
        struct rt_bytes tag = trimmed(RT_BYTES(text.data + at, end - at));
        if (is_strict) tag_check(self, at, tag);
        tag = rt_arena_copy(&expression->arena, tag);
        if (tag.size) rt_buf_append(&tags, RT_BYTES(&tag, sizeof(tag)));
        at = end + 2;
    }
    if (!tags.size) {
        fail_at(self, 0, "a tag is expected");
        return NULL;
    }
    struct filter_node *name = node_new(self, FILTER_NODE_NAME, NULL);
    name->name =
        filter_name_of_property(&expression->names, RT_BYTES_LITERAL("TAGS"), &expression->arena);
    return in_list_node_new(self, name, &tags);
}

// Columns count characters, from 1 on.
static size_t column_of(struct rt_bytes text, size_t offset) {
    size_t column = 1;
    for (size_t i = 0; i < offset; i++) column += (text.data[i] & 0xc0) != 0x80;
    return column;
}

rt_err filter_expression_parse(enum filter_dialect dialect, struct rt_bytes text,
                               struct filter_expression **result, struct rt_why *why) {
    *result = NULL;
    if (text.size > FILTER_TEXT_MAX)
        return rt_why_set(why, RT_EINVAL, "it has more than %d bytes", FILTER_TEXT_MAX);
    struct filter_expression *expression = RT_NEW(struct filter_expression);
    struct parser parser = {.expression = expression,
                            .tokens = {.text = text, .arena = &expression->arena},
                            .is_jms = dialect == FILTER_JMS};
    size_t valid = rt_utf8_valid_size(text);
    if (valid < text.size)
        fail_at(&parser, valid, "it is no valid UTF-8");
    else if (dialect == FILTER_TAGS || dialect == FILTER_ROCKETMQ_TAGS)
        expression->root = tags_parse(&parser, dialect == FILTER_TAGS);
    else
        expression->root = condition_parse(&parser);
    if (!parser.fault) {
        *result = expression;
        return RT_OK;
    }
    filter_expression_free(expression);
    return rt_why_set(why, RT_EINVAL, "at column %zu: %s", column_of(text, parser.fault_offset),
                      parser.fault);
}

void filter_expression_free(struct filter_expression *expression) {
    if (!expression) return;
    filter_names_fini(&expression->names);
    rt_arena_fini(&expression->arena);
    rt_free(expression);
}

static rt_err text_check(enum filter_dialect dialect, struct rt_bytes text, struct rt_why *why) {
    struct filter_expression *expression = NULL;
    rt_err err = filter_expression_parse(dialect, text, &expression, why);
    filter_expression_free(expression);
    return err;
}

rt_err filter_tags_check(struct rt_bytes text, struct rt_why *why) {
    return text_check(FILTER_TAGS, text, why);
}

rt_err filter_sql_check(struct rt_bytes text, struct rt_why *why) {
    return text_check(FILTER_SQL, text, why);
}

rt_err filter_jms_check(struct rt_bytes text, struct rt_why *why) {
    return text_check(FILTER_JMS, text, why);
}
