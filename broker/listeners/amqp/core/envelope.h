// The envelope is everything in a message except its body and times. Links and entries carry it in
// one form, which README.md describes. Private to this folder.
#ifndef GEMINGA_BROKER_LISTENERS_AMQP_CORE_ENVELOPE_H
#define GEMINGA_BROKER_LISTENERS_AMQP_CORE_ENVELOPE_H

#include "broker/listeners/amqp/core/message.h"

size_t amqp_envelope_size(const struct amqp_message *message);
void amqp_envelope_write(struct rt_writer *w, const struct amqp_message *message);
// Reads the envelope into the members of `draft`, which borrow from the reader. Fails the reader if
// one is not valid.
void amqp_envelope_read(struct rt_reader *r, struct amqp_message *draft);

// Appends the fields of `headers` whose names are not among the `count` names.
void amqp_headers_copy_without(struct rt_buf *out, struct rt_bytes headers,
                               const char *const *names, size_t count);

#endif
