// `geminga init --hosts` and `--secure`: writes the configuration files of one machine of a
// cluster, or of a standalone.
#ifndef GEMINGA_CLI_INIT_FILES_H
#define GEMINGA_CLI_INIT_FILES_H

#include <stdbool.h>

struct init_files_config {
    char *hosts;  // with commas; "": a standalone
    char *host;   // "": the one that is this machine, or localhost for a standalone
    char *config_dir, *data_dir, *cluster;  // "": the default
    bool serves_all_protocols, is_secure, renews;
    char *names, *authority, *user, *password_file;  // of --secure
};

// Prints what it has done, or an error. Returns the exit status.
int init_files_write(const struct init_files_config *config);

#endif
