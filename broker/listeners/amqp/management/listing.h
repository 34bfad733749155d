// The steps that turn the rows of a call into its answer, by the arguments `page`, `page_size`,
// `name`, `use_regex`, `sort`, `sort_reverse` and `columns`.
#ifndef GEMINGA_BROKER_LISTENERS_AMQP_MANAGEMENT_LISTING_H
#define GEMINGA_BROKER_LISTENERS_AMQP_MANAGEMENT_LISTING_H

#include "broker/listeners/amqp/management/call.h"

// As in RabbitMQ, `name` filters only together with `page`, and ignores the case of letters.
void amqp_step_filter_rows(struct amqp_call *call);

// Lists of named objects build only the rows that they need. The first step notes every object with
// amqp_selection_add. Then amqp_step_select_rows filters, cuts the page if it is sorted by name,
// and calls `make` for each remaining object.
typedef void amqp_row_maker(const struct amqp_scope *scope, struct rt_bytes name);
void amqp_selection_begin(struct amqp_call *call, amqp_row_maker *make);
void amqp_selection_add(const struct amqp_scope *scope, struct rt_bytes name);
void amqp_step_select_rows(struct amqp_call *call);

void amqp_step_answer_rows(struct amqp_call *call);  // follows the filter or the selection
void amqp_step_answer_row(struct amqp_call *call);   // the first one, or 404

#endif
