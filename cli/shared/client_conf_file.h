// Reads those settings of a client.conf that need converting before a command's option table can
// take them.
#ifndef GEMINGA_CLI_SHARED_CLIENT_CONF_FILE_H
#define GEMINGA_CLI_SHARED_CLIENT_CONF_FILE_H

#include "runtime/bytes.h"

// Appends the value of authParams from a file, without surrounding quotes and a trailing comment.
// The configuration parser leaves both in secret values, because a password may contain such
// characters.
void client_conf_clean_params(const char *text, struct rt_buf *out);

// Replaces the allocated text `*servers` by the metadata servers of the client.conf in use, as
// "host:port,host:port/chroot". If a file lacks them, it says on stderr that `*servers` is used.
// Returns CLI_USAGE after printing the file's errors.
int client_conf_metadata_servers(const char *command, const char *const *environment,
                                 char **servers);

#endif
