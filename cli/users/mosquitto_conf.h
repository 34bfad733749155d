// Reads a mosquitto.conf for the import, and reports what it does not take over. All calls block,
// and results lie in the import's arena.
#ifndef GEMINGA_CLI_USERS_MOSQUITTO_CONF_H
#define GEMINGA_CLI_USERS_MOSQUITTO_CONF_H

#include "cli/users/import.h"

// What decides the logins and rights of one listener.
struct mosquitto_security {
    const char *password_file, *acl_file;  // NULL: none
    bool allows_anonymous;
    bool has_plugin;
    bool names_clients_by_user;  // use_username_as_clientid
};
// Returns false after printing an error.
bool mosquitto_conf_read(struct users_import *import, struct mosquitto_security *security);

// The lines of one of Mosquitto's files, without comments, empty lines and outer blanks.
struct mosquitto_lines {
    const char *path;
    unsigned number;  // of the last line
    struct rt_bytes rest;
};
// A file that does not exist at `path` is looked for beside the mosquitto.conf, since that may come
// from a container or another host. Returns false after printing an error.
bool mosquitto_lines_open(struct users_import *import, const char *path,
                          struct mosquitto_lines *lines);
bool mosquitto_lines_next(struct mosquitto_lines *lines, struct rt_bytes *line);
const char *mosquitto_lines_location(struct users_import *import,
                                     const struct mosquitto_lines *lines);  // "acl:12"

// Removes the text before the separator from `rest` and returns it. Both are trimmed of outer
// blanks.
struct rt_bytes mosquitto_word_next(struct rt_bytes *rest, char separator);

#endif
