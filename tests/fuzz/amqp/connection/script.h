// Turns any bytes into the frames of a client. Most steps are valid methods on a few names, since
// the first fault in a frame ends the connection.
//
// A STEP is a row of methods, flags and choices, one byte each; or 255, a size (1) and raw bytes.
#ifndef GEMINGA_TESTS_FUZZ_AMQP_CONNECTION_SCRIPT_H
#define GEMINGA_TESTS_FUZZ_AMQP_CONNECTION_SCRIPT_H

#include "runtime/bytes.h"

void script_write_handshake(struct rt_writer *w);
// Returns the pause after the step, in microseconds.
uint64_t script_write_step(struct rt_reader *input, struct rt_writer *w);
// Answers the broker's close of a channel, and opens the channel again.
void script_write_reopening(struct rt_writer *w, uint16_t channel);

#endif
