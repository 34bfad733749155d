// Reassembles a chunked message. Its id is that of its last chunk, so the other chunks are searched
// backwards from there, among the entries of other producers. Pure.
#ifndef GEMINGA_BROKER_HTTP_SEARCH_CHUNKS_H
#define GEMINGA_BROKER_HTTP_SEARCH_CHUNKS_H

#include "broker/topic/messages.h"

struct search_chunks {
    // The result: the uncompressed payload, or a static text that says why there is none.
    bool is_done;
    struct rt_bytes payload;
    const char *fault;

    const struct broker_entry_messages *last;  // private from here
    uint64_t missing;                          // the chunks with lower numbers than this
    size_t passed_entries, passed_bytes;       // on the way back
    struct rt_buf joined, plain;               // `joined` is filled from its end
    size_t unfilled;
};

// Borrows the last chunk, whose plain_max limits the size of the message.
void search_chunks_begin(struct search_chunks *self, const struct broker_entry_messages *last);
// Takes the entries before the last chunk, the newest first, until is_done.
void search_chunks_offer(struct search_chunks *self, struct rt_bytes entry);
void search_chunks_give_up(struct search_chunks *self);  // there is no older entry
void search_chunks_fini(struct search_chunks *self);     // leaves it zeroed

#endif
