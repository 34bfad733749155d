// Evaluates a parsed filter expression for one message.
#include <stdlib.h>

#include "broker/features/queues/filters/tree.h"

// A step of work is a node, a property, or so many bytes of a text that is compared or converted.
enum { BYTES_PER_STEP = 8 };

struct evaluation {
    struct filter_expression *expression;
    int64_t work;
};

static struct filter_value operator_evaluate(struct evaluation *self,
                                             const struct filter_node *node);

// Most nodes are literals and names, which are not worth a call.
RT_ALWAYS_INLINE struct filter_value evaluate(struct evaluation *self,
                                              const struct filter_node *node) {
    if (--self->work < 0) return FILTER_UNKNOWN;
    if (node->kind == FILTER_NODE_LITERAL) return node->literal;
    if (node->kind == FILTER_NODE_NAME)
        return filter_name_value(&self->expression->names, &node->name);
    return operator_evaluate(self, node);
}

static void text_work_charge(struct evaluation *self, struct rt_bytes text) {
    self->work -= (int64_t)(text.size / BYTES_PER_STEP);
}

// CONVERSIONS

static struct filter_value as_number(const struct evaluation *self, struct filter_value value) {
    bool converts = value.type == FILTER_TEXT && self->expression->converts;
    return converts ? filter_number_parse(filter_text_of(value)) : value;
}

static struct filter_value as_boolean(const struct evaluation *self, struct filter_value value) {
    if (value.type == FILTER_TEXT && self->expression->converts)
        return filter_boolean_parse(filter_text_of(value));
    return value.type == FILTER_BOOLEAN ? value : FILTER_UNKNOWN;
}

// COMPARISONS

static bool operator_accepts_order(unsigned orders, int order) {
    return orders & (order < 0 ? FILTER_LESS : order > 0 ? FILTER_GREATER : FILTER_EQUAL);
}

// Values of different types are not equal in JMS. RocketMQ converts a text to the type of the other
// value, and orders two texts as numbers.
static struct filter_value values_compare(struct evaluation *self, unsigned orders,
                                          struct filter_value a, struct filter_value b) {
    if (b.type == FILTER_INTEGER) a = as_number(self, a);
    if (a.type == FILTER_INTEGER && b.type == FILTER_INTEGER)
        return filter_boolean(
            operator_accepts_order(orders, (a.integer > b.integer) - (a.integer < b.integer)));
    bool is_unequal = orders == (FILTER_LESS | FILTER_GREATER);
    bool converts = self->expression->converts, is_equality = is_unequal || orders == FILTER_EQUAL;
    if (a.type == FILTER_TEXT && b.type == FILTER_TEXT && (is_equality || !converts)) {
        text_work_charge(self, filter_text_of(a.size < b.size ? a : b));
        return filter_boolean(
            operator_accepts_order(orders, rt_bytes_compare(filter_text_of(a), filter_text_of(b))));
    }
    bool has_boolean = a.type == FILTER_BOOLEAN || b.type == FILTER_BOOLEAN;
    if (converts) a = has_boolean ? as_boolean(self, a) : as_number(self, a);
    if (converts) b = has_boolean ? as_boolean(self, b) : as_number(self, b);
    if (a.type == FILTER_NULL || b.type == FILTER_NULL) return FILTER_UNKNOWN;
    if (filter_is_number(a) && filter_is_number(b))
        return filter_boolean(operator_accepts_order(orders, filter_numbers_compare(a, b)));
    if (a.type != b.type) return filter_boolean(is_unequal);
    return filter_boolean(operator_accepts_order(orders, a.boolean - b.boolean));
}

static bool equals_boolean(struct filter_value truth, bool boolean) {
    return truth.type == FILTER_BOOLEAN && truth.boolean == boolean;
}

static struct filter_value between_evaluate(struct evaluation *self, const struct filter_node *low,
                                            struct filter_value value) {
    value = as_number(self, value);
    const struct filter_value above =
        values_compare(self, FILTER_GREATER | FILTER_EQUAL, value, evaluate(self, low));
    if (equals_boolean(above, false)) return above;
    const struct filter_value below =
        values_compare(self, FILTER_LESS | FILTER_EQUAL, value, evaluate(self, low->next));
    return equals_boolean(below, true) ? above : below;
}

static struct filter_value numbers_search(struct evaluation *self, const struct filter_node *item,
                                          struct filter_value value) {
    value = as_number(self, value);
    if (!filter_is_number(value)) return FILTER_UNKNOWN;
    for (; item; item = item->next, self->work--) {
        if (!filter_numbers_compare(value, item->literal)) return filter_boolean(true);
    }
    return filter_boolean(false);
}

// TEXTS

static bool text_test(struct evaluation *self, const struct filter_node *node,
                      struct rt_bytes text) {
    if (node->kind == FILTER_NODE_LIKE) return filter_like_matches(node->like, text, &self->work);
    text_work_charge(self, text);
    if (node->kind == FILTER_NODE_IN_TEXTS)
        return bsearch(&text, node->texts.items, node->texts.count, sizeof(text),
                       filter_texts_compare) != NULL;
    struct rt_bytes part = filter_text_of(node->literal);
    if (!part.size || part.size > text.size) return !part.size;
    if (node->kind == FILTER_NODE_CONTAINS)
        return memmem(text.data, text.size, part.data, part.size) != NULL;
    size_t offset = node->kind == FILTER_NODE_ENDS_WITH ? text.size - part.size : 0;
    return memcmp(text.data + offset, part.data, part.size) == 0;
}

static struct filter_value text_evaluate(struct evaluation *self, const struct filter_node *node,
                                         struct filter_value value) {
    if (value.type == FILTER_TEXT)
        return filter_boolean(text_test(self, node, filter_text_of(value)));
    // As in ActiveMQ, LIKE on a number is false, but IN on a number is unknown.
    bool is_false = value.type != FILTER_NULL && node->kind == FILTER_NODE_LIKE;
    return is_false ? filter_boolean(false) : FILTER_UNKNOWN;
}

// CHAINS

// `decisive` is the operand value that short-circuits the chain: false for AND, true for OR.
static struct filter_value chain_evaluate(struct evaluation *self,
                                          const struct filter_node *operand, bool decisive) {
    struct filter_value result = filter_boolean(!decisive);
    for (; operand && self->work >= 0; operand = operand->next) {
        struct filter_value truth = as_boolean(self, evaluate(self, operand));
        if (equals_boolean(truth, decisive)) return truth;
        if (truth.type == FILTER_NULL) result = truth;
    }
    return result;
}

static struct filter_value arithmetic_evaluate(struct evaluation *self,
                                               const struct filter_node *operand) {
    struct filter_value result = as_number(self, evaluate(self, operand));
    for (operand = operand->next; operand; operand = operand->next)
        result = filter_calculate(operand->sign, result, as_number(self, evaluate(self, operand)));
    return result;
}

static struct filter_value negation(struct filter_value truth) {
    return truth.type == FILTER_NULL ? truth : filter_boolean(!truth.boolean);
}

static struct filter_value operator_evaluate(struct evaluation *self,
                                             const struct filter_node *node) {
    const struct filter_node *first = node->operands;
    switch (node->kind) {
    case FILTER_NODE_LITERAL:
    case FILTER_NODE_NAME: rt_panic("a leaf of a filter is no operator");
    case FILTER_NODE_ARITHMETIC: return arithmetic_evaluate(self, first);
    case FILTER_NODE_AND: return chain_evaluate(self, first, false);
    case FILTER_NODE_OR: return chain_evaluate(self, first, true);
    case FILTER_NODE_NOT: return negation(as_boolean(self, evaluate(self, first)));
    case FILTER_NODE_COMPARISON: {
        const struct filter_value left = evaluate(self, first);
        return values_compare(self, node->orders, left, evaluate(self, first->next));
    }
    case FILTER_NODE_BETWEEN: return between_evaluate(self, first->next, evaluate(self, first));
    case FILTER_NODE_IN_NUMBERS: return numbers_search(self, first->next, evaluate(self, first));
    case FILTER_NODE_IS_NULL: return filter_boolean(evaluate(self, first).type == FILTER_NULL);
    case FILTER_NODE_IN_TEXTS:
    case FILTER_NODE_LIKE:
    case FILTER_NODE_CONTAINS:
    case FILTER_NODE_STARTS_WITH:
    case FILTER_NODE_ENDS_WITH: break;
    }
    return text_evaluate(self, node, evaluate(self, first));
}

bool filter_expression_matches(struct filter_expression *expression,
                               const struct broker_entry_message *message, struct rt_bytes producer,
                               int64_t *work) {
    if (!expression->root) return true;
    struct evaluation self = {expression, *work};
    self.work -= (int64_t)filter_names_bind(&expression->names, message, producer);
    bool matches = equals_boolean(as_boolean(&self, evaluate(&self, expression->root)), true);
    *work = self.work;
    return matches;
}
