#include "broker/service/leases/selector.h"

#include "broker/forms/entry_facts.h"
#include "broker/forms/records.h"

enum { WORK_MAX = 1 << 20, MESSAGE_WORK = 100 };

rt_err lease_selector_prepare(struct lease_selector *selector,
                              const struct broker_lease_filter *filter, struct rt_why *why) {
    selector->work = WORK_MAX;
    if (selector->is_sql == filter->is_sql &&
        rt_bytes_equal(rt_buf_bytes(&selector->text), filter->text))
        return RT_OK;
    struct filter_expression *expression = NULL;
    rt_err err = filter->text.size
                     ? filter_expression_parse(filter->is_sql ? FILTER_SQL : FILTER_ROCKETMQ_TAGS,
                                               filter->text, &expression, why)
                     : RT_OK;
    if (err) return err;
    filter_expression_free(selector->expression);
    selector->expression = expression;
    selector->is_sql = filter->is_sql;
    rt_buf_clear(&selector->text);
    rt_buf_append(&selector->text, filter->text);
    return RT_OK;
}

// Passes a message that cannot be read, or that alone exceeds the work limit, since no message may
// be dropped in doubt.
enum lease_passage lease_selector_passes(void *selector, struct rt_bytes single) {
    struct lease_selector *self = selector;
    const bool is_first = self->work == WORK_MAX;
    struct broker_entry_facts facts;
    struct rt_bytes reason;
    if (!self->expression || broker_entry_facts(single, &facts) ||
        broker_entry_messages_read(&self->messages, single) ||
        broker_property_find(self->messages.items->properties,
                             RT_BYTES_LITERAL(BROKER_OPAQUE_HEADER), &reason))
        return LEASE_PASSES;
    self->work -= MESSAGE_WORK;
    const bool matches = filter_expression_matches(self->expression, self->messages.items,
                                                   facts.producer, &self->work);
    if (self->work < 0) return is_first ? LEASE_PASSES : LEASE_IS_UNDECIDED;
    return matches ? LEASE_PASSES : LEASE_IS_UNWANTED;
}

void lease_selector_fini(struct lease_selector *selector) {
    filter_expression_free(selector->expression);
    broker_entry_messages_fini(&selector->messages);
    rt_buf_fini(&selector->text);
}
