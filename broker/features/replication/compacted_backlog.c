#include "broker/features/replication/compacted_backlog.h"

#include "broker/features/compaction/compaction.h"
#include "broker/features/offsets/offsets.h"
#include "broker/storage/log/cursor_numbers.h"
#include "broker/topic/place.h"

#define ENTRY_NUMBER "geminga.sentCompactedEntry"

static const struct broker_compacted *compacted_of(const struct broker_topic *topic) {
    const struct broker_compaction *compaction = broker_compaction_of(topic);
    return compaction && compaction->cursor ? compaction->compacted : NULL;
}

void replication_compacted_confirm(struct replication_compacted_backlog *self,
                                   struct broker_subscription *cursor,
                                   struct proto_ml_position position) {
    if (!self->is_open) return;
    self->confirmed = position;
    managed_cursor_set_number(cursor->cursor, REPLICATION_COMPACTED_LEDGER, &position.ledger);
    managed_cursor_set_number(cursor->cursor, ENTRY_NUMBER, &position.entry);
}

void replication_compacted_close(struct replication_compacted_backlog *self,
                                 struct broker_subscription *cursor) {
    self->is_open = false;
    managed_cursor_set_number(cursor->cursor, REPLICATION_COMPACTED_LEDGER, NULL);
    managed_cursor_set_number(cursor->cursor, ENTRY_NUMBER, NULL);
}

void replication_compacted_open(struct replication_compacted_backlog *self,
                                struct broker_subscription *cursor, bool restarts) {
    const struct broker_topic *topic = cursor->topic;
    struct proto_ml_position confirmed = {-1, -1};
    if (restarts) {
        self->is_open = broker_subscription_acks(cursor)->done <=
                        broker_ledger_list_first(managed_ledger_spans(topic->log));
    } else {
        self->is_open =
            managed_cursor_number(cursor->cursor, REPLICATION_COMPACTED_LEDGER, &confirmed.ledger);
        (void)managed_cursor_number(cursor->cursor, ENTRY_NUMBER, &confirmed.entry);
    }
    if (self->is_open && confirmed.ledger < 0) broker_offsets_bind_to_start(cursor);
    if (!self->is_open || !(compacted_of(topic) || broker_compaction_lacks_ledger(topic)))
        return replication_compacted_close(self, cursor);
    replication_compacted_confirm(self, cursor, confirmed);
    broker_compaction_ack_replaced_log(cursor);
    self->done = broker_subscription_acks(cursor)->done;
    self->read = confirmed;
}

rt_err replication_compacted_read(const struct replication_compacted_backlog *self,
                                  const struct broker_subscription *cursor,
                                  struct managed_read *read, managed_read_done_fn *done) {
    const struct broker_compacted *compacted = compacted_of(cursor->topic);
    if (broker_subscription_acks(cursor)->done != self->done) return RT_ENOTFOUND;
    if (broker_compaction_lacks_ledger(cursor->topic)) return RT_EAGAIN;
    if (!compacted || broker_position_compare(self->read, compacted->last) >= 0)
        return RT_ENOTFOUND;
    broker_compacted_read_from(broker_compaction_of(cursor->topic)->compacted, read,
                               broker_position_next(self->read), done);
    return RT_OK;
}

void replication_compacted_apply_read(struct replication_compacted_backlog *self,
                                      const struct broker_subscription *cursor,
                                      struct managed_read *read) {
    const struct broker_ledger_list *spans = managed_ledger_spans(cursor->topic->log);
    self->read = read->entries[read->count - 1].position;
    while (read->count &&
           broker_ordinal_upto(spans, read->entries[read->count - 1].position) > self->done) {
        rt_slice_drop(&read->entries[--read->count].payload);
        self->read = BROKER_POSITION_LATEST;
    }
    for (unsigned i = 0; i < read->count; i++) read->entries[i].ordinal = 0;
}
