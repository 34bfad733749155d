// `geminga init --hosts`: writes the configuration files of one machine of a cluster.
#ifndef GEMINGA_CLI_INIT_FILES_H
#define GEMINGA_CLI_INIT_FILES_H

#include <stdbool.h>

struct init_files_config {
    char *hosts;  // with commas
    char *host;   // "": the one that is this machine
    char *config_dir, *data_dir, *cluster;
    bool serves_all_protocols;
};

// Prints what it has done, or an error. Returns the exit status.
int init_files_write(const struct init_files_config *config);

#endif
