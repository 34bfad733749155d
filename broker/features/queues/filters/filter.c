#include "broker/features/queues/filters/filter.h"

static const char *const properties[FILTER_DIALECTS] = {
    [FILTER_TAGS] = "queue.tags", [FILTER_SQL] = "queue.filter", [FILTER_JMS] = "jms.selector"};

static bool text_equals(struct rt_bytes text, const char *word) {
    return rt_bytes_equal(text, rt_bytes_of(word));
}

// REQUESTS

void filter_request_add(struct filter_request *self, struct rt_bytes key, struct rt_bytes value) {
    for (size_t i = 0; i < FILTER_DIALECTS; i++) {
        if (text_equals(key, properties[i])) self->texts[i] = value;
    }
    if (text_equals(key, "queue.unmatched") && value.size)
        self->unmatched = text_equals(value, "keep")   ? FILTER_UNMATCHED_KEEP
                          : text_equals(value, "drop") ? FILTER_UNMATCHED_DROP
                                                       : FILTER_UNMATCHED_WRONG;
    if (text_equals(key, "queue.indexes")) self->indexes = value;
    if (text_equals(key, "jms.filtering")) self->is_jms = text_equals(value, "true");
    if (text_equals(key, "jms.filter.JMSConnectionID")) self->connection = value;
    if (text_equals(key, "jms.force.drop.rejected")) self->forces_drop = text_equals(value, "true");
    if (text_equals(key, "jms.selector.reject.action"))
        self->jms_unmatched =
            text_equals(value, "drop") ? FILTER_UNMATCHED_DROP : FILTER_UNMATCHED_KEEP;
}

enum filter_unmatched filter_request_unmatched(const struct filter_request *self) {
    if (self->unmatched || !self->is_jms) return self->unmatched;
    return self->forces_drop ? FILTER_UNMATCHED_DROP : self->jms_unmatched;
}

bool filter_request_keeps_indexes(const struct filter_request *self) {
    return text_equals(self->indexes, "stored");
}

static struct rt_bytes text_of(const struct filter_request *self, size_t dialect) {
    return dialect != FILTER_JMS || self->is_jms ? self->texts[dialect] : RT_BYTES(NULL, 0);
}

static void identity_append_text(size_t kind, struct rt_bytes text, struct rt_buf *identity) {
    if (!text.size) return;
    rt_buf_print(identity, "%zu:%zu:", kind, text.size);
    rt_buf_append(identity, text);
}

void filter_request_write_identity(const struct filter_request *self, struct rt_buf *identity) {
    for (size_t i = 0; i < FILTER_DIALECTS; i++)
        identity_append_text(i, text_of(self, i), identity);
    if (self->is_jms) identity_append_text(FILTER_DIALECTS, self->connection, identity);
}

// FILTERS

rt_err filter_init(struct filter *self, const struct filter_request *request, struct rt_why *why) {
    *self = (struct filter){0};
    for (size_t i = 0; i < FILTER_DIALECTS; i++) {
        struct rt_bytes text = text_of(request, i);
        if (!text.size ||
            !filter_expression_parse((enum filter_dialect)i, text, &self->expressions[i], why))
            continue;
        filter_fini(self);
        return rt_why_prefix(why, RT_EINVAL, "%s", properties[i]);
    }
    if (request->is_jms) rt_buf_append(&self->connection, request->connection);
    return RT_OK;
}

void filter_fini(struct filter *self) {
    for (size_t i = 0; i < FILTER_DIALECTS; i++) filter_expression_free(self->expressions[i]);
    rt_buf_fini(&self->connection);
    *self = (struct filter){0};
}

static bool is_own_connection(const struct filter *self,
                              const struct broker_entry_message *message) {
    struct rt_bytes sender = {0};
    return self->connection.size &&
           broker_property_find(message->properties, RT_BYTES_LITERAL("JMSConnectionID"),
                                &sender) &&
           rt_bytes_equal(sender, rt_buf_bytes(&self->connection));
}

static bool message_passes(struct filter *self, const struct broker_entry_message *message,
                           struct rt_bytes producer, int64_t *work) {
    for (size_t i = 0; i < FILTER_DIALECTS; i++) {
        struct filter_expression *expression = self->expressions[i];
        if (expression && !filter_expression_matches(expression, message, producer, work))
            return false;
    }
    return !is_own_connection(self, message);
}

bool filter_apply(struct filter *self, const struct broker_entry_messages *messages,
                  struct rt_bytes producer, uint64_t *mask, uint64_t *work) {
    int64_t left = FILTER_ENTRY_WORK_MAX;
    bool is_judged = messages->form != BROKER_ENTRY_OPAQUE;
    filter_mask_copy(mask, messages->count, NULL, 0);
    for (uint32_t i = 0; i < messages->count && is_judged; i++) {
        const struct broker_entry_message *message = &messages->items[i];
        if (!message->is_removed && message_passes(self, message, producer, &left))
            filter_mask_set(mask, i);
        is_judged = --left >= 0;
    }
    *work += (uint64_t)(FILTER_ENTRY_WORK_MAX - left);
    if (!is_judged) filter_mask_fill(mask, messages->count);
    return is_judged;
}
