// The steps that turn the rows of a call into its answer, by the arguments `page`, `page_size`,
// `name`, `use_regex`, `sort`, `sort_reverse` and `columns`.
#ifndef GEMINGA_BROKER_LISTENERS_AMQP_MANAGEMENT_LISTING_H
#define GEMINGA_BROKER_LISTENERS_AMQP_MANAGEMENT_LISTING_H

#include "broker/listeners/amqp/management/call.h"

// As in RabbitMQ, `name` filters only together with `page`, and ignores the case of letters.
void amqp_step_filter_rows(struct amqp_call *call);
void amqp_step_answer_rows(struct amqp_call *call);  // follows the filter
void amqp_step_answer_row(struct amqp_call *call);   // the first one, or 404

#endif
