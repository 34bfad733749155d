// Pauses the completion of adds for a cut, and reports the ends of open ledgers.
#include <assert.h>

#include "bookie/client/cut.h"
#include "bookie/client/ledger_internal.h"

void ledger_client_pause(struct ledger_client *client) {
    assert(!client->is_paused && !client->held.size);
    client->is_paused = true;
    client->has_completed = false;
}

bool ledger_client_resume(struct ledger_client *client) {
    bool was_still = !client->has_completed;
    assert(client->is_paused);
    client->is_paused = false;
    ledger_answers_release(client);
    return was_still;
}

static void confirmed_end_append(const struct ledger *ledger, struct rt_buf *ends) {
    const struct ledger_end *confirmed = &ledger->writer->confirmed;
    const struct ledger_cut_end end = {ledger->id, confirmed->last_entry, confirmed->length};
    rt_buf_append(ends, RT_BYTES(&end, sizeof(end)));
}

void ledger_client_list_ends(const struct ledger_client *client, struct rt_buf *ends) {
    rt_list_each (link, &client->ledgers) {
        const struct ledger *ledger = rt_container_of(link, struct ledger, link);
        if (ledger->writer && !ledger->recovers) confirmed_end_append(ledger, ends);
    }
}

void ledger_client_take_grown_ends(struct ledger_client *client, struct rt_buf *ends) {
    struct rt_list *link;
    client->has_dropped_grown = false;
    while ((link = rt_list_pop_front(&client->grown)))
        confirmed_end_append(rt_container_of(link, struct ledger, grown), ends);
}

enum ledger_growth ledger_client_growth(const struct ledger_client *client) {
    if (client->has_dropped_grown) return LEDGER_GROWTH_UNKNOWN;
    return rt_list_is_empty(&client->grown) ? LEDGER_GROWTH_NONE : LEDGER_GROWTH_LISTED;
}

rt_err ledger_open_with_known_end(struct ledger_client *client, const struct ledger_cut_end *end,
                                  const struct proto_ledger_metadata *metadata, int32_t version,
                                  struct ledger **opened, struct rt_why *why) {
    const struct ledger_shape shape = ledger_shape_of(metadata);
    struct proto_ledger_metadata closed = *metadata;
    rt_err err = ledger_shape_check(&shape, why);
    if (err) return err;
    closed.state = PROTO_LEDGER_CLOSED;
    closed.last_entry = end->last_entry;
    closed.length = end->length;
    struct ledger *ledger = *opened = ledger_new(client, end->id);
    ledger_set_metadata(ledger, &closed, version);
    proto_ledger_keys_of(&ledger->keys, metadata);
    return RT_OK;
}
