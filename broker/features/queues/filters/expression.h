// Filter expressions: RocketMQ's tags, SQL-92 conditions and JMS selectors. Pure.
//
// Logic has three values. A missing property is NULL, a comparison with NULL is unknown, and a
// message matches only if the whole expression is true. Overflow, division by zero and text that is
// no number are unknown, too. README.md has the grammar.
#ifndef GEMINGA_BROKER_FEATURES_QUEUES_FILTERS_EXPRESSION_H
#define GEMINGA_BROKER_FEATURES_QUEUES_FILTERS_EXPRESSION_H

#include "broker/topic/messages.h"

enum filter_dialect {
    FILTER_TAGS,  // `*`, or values of the property TAGS that are joined by `||`
    FILTER_SQL,   // properties are texts, which are converted where they meet a number or a boolean
    FILTER_JMS,   // properties have the types that pulsar-jms gives them, and are never converted
    FILTER_DIALECTS,  // the number of dialects that a subscription's properties have
    // Tags as RocketMQ reads them: empty parts are skipped, and `|` and `*` may be parts of tags.
    // FILTER_TAGS refuses these as likely typos.
    FILTER_ROCKETMQ_TAGS
};

// A term is a name, a literal or an operator. The texts of an IN list do not count.
enum { FILTER_TEXT_MAX = 256 << 10, FILTER_TERMS_MAX = 50000, FILTER_DEPTH_MAX = 64 };

struct filter_expression;

// A text of only white space matches every message. RT_EINVAL: `why` names the fault and its
// column. It never quotes the text, because Go's client searches error texts for names of errors.
rt_err filter_expression_parse(enum filter_dialect dialect, struct rt_bytes text,
                               struct filter_expression **expression, struct rt_why *why);
// The checks of filter_expression_parse, for the table of settings.
rt_err filter_tags_check(struct rt_bytes text, struct rt_why *why);
rt_err filter_sql_check(struct rt_bytes text, struct rt_why *why);
rt_err filter_jms_check(struct rt_bytes text, struct rt_why *why);
void filter_expression_free(struct filter_expression *expression);  // NULL is permitted

// `producer` is the name of the message's producer. The call subtracts its cost from `*work`, in
// steps of a few nanoseconds. If that falls below 0, it stops early and the result has no meaning.
// The cost depends only on expression and message. The expression keeps scratch data, so it belongs
// to one loop.
bool filter_expression_matches(struct filter_expression *expression,
                               const struct broker_entry_message *message, struct rt_bytes producer,
                               int64_t *work);

#endif
