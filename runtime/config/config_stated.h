// Distinguishes an option's default from the same value set in a file, a variable or a flag.
#ifndef GEMINGA_RUNTIME_CONFIG_CONFIG_STATED_H
#define GEMINGA_RUNTIME_CONFIG_CONFIG_STATED_H

#include "runtime/config/config.h"

// Whether the source gives the option a value that is not empty. Reads the file again.
bool rt_config_is_stated(const struct rt_option_table *table, const struct rt_config_source *source,
                         const char *name);

#endif
