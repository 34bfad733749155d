// The reference page of an option table, divided by subject.
#ifndef GEMINGA_RUNTIME_CONFIG_CONFIG_REFERENCE_H
#define GEMINGA_RUNTIME_CONFIG_CONFIG_REFERENCE_H

#include "runtime/config/config.h"

struct rt_config_subject {
    const char *title;  // NULL ends a list of subjects
    // Substrings of option names, separated by |, in any case. An option belongs to the first
    // subject that matches.
    const char *words;
};

// Prints all keys as Markdown tables, with a section for each subject that has options. Options of
// no subject come first. `subjects` may be NULL.
void rt_config_print_subjects(const struct rt_option_table *table,
                              const struct rt_config_subject *subjects, struct rt_buf *out);

#endif
