// Settings of clients, in the format of Pulsar's client.conf: addresses, authentication, TLS.
//
// A context is such a file with a name, in $XDG_CONFIG_HOME/geminga (~/.config/geminga). The first
// of these counts: the context in $GEMINGA_CONTEXT, the file in $PULSAR_CLIENT_CONF, the context
// that was chosen with `geminga context use`.
#ifndef GEMINGA_CLI_SHARED_CLIENT_CONF_H
#define GEMINGA_CLI_SHARED_CLIENT_CONF_H

#include "runtime/bytes.h"

// These functions return false if they find nothing. Paths are NUL-terminated.
bool client_conf_find(const char *const *environment, struct rt_buf *path);
// The folder of the contexts, which may not exist yet.
bool client_conf_folder(const char *const *environment, struct rt_buf *path);
// Appends the name of the context that was chosen, without a NUL.
bool client_conf_current(const char *const *environment, struct rt_buf *name);

// Returns the value of a variable, or NULL if it is unset or empty.
const char *client_conf_variable(const char *const *environment, const char *name);
// Whether the name is valid. Names are also file names: letters, digits and -_. without a leading
// dot.
bool client_conf_name_is_valid(const char *name);

#endif
