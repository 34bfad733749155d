// What the files of `geminga init --hosts` and `--secure` share. Private to cli.
#ifndef GEMINGA_CLI_INIT_PLAN_H
#define GEMINGA_CLI_INIT_PLAN_H

#include "cli/init_files.h"
#include "runtime/arena.h"
#include "runtime/machine.h"

#define INIT_SERVICE_DIR "/etc/geminga"  // where the services of the package read their files

enum { INIT_META_SERVERS = 3, INIT_FILES_MAX = 3 };

struct init_host {
    const char *name;
    const char *in_url;  // an IPv6 address has brackets
};

// A configuration file of a server.
struct init_file {
    const char *name;
    struct rt_buf text;
    bool is_current;  // the file has this text already
};

struct init_plan {
    const struct init_files_config *config;
    struct rt_machine *machine;
    struct rt_arena arena;
    const char *folder, *data_dir;  // with --secure both are absolute
    const char *names;              // those of --names, with commas
    const char *authority;          // its folder
    const char *user,
        *password_file;  // for clients, set by init_secrets_write; the file may be NULL
    bool is_standalone;  // its one host is the one that clients connect to
    struct init_host *hosts;
    size_t host_count, own;
    struct init_file files[INIT_FILES_MAX];
    size_t file_count;
    struct rt_why why;
};

// init_texts.c
void init_texts_build(struct init_plan *plan);  // fills `files`
void init_client_conf_print(const struct init_plan *plan, struct rt_buf *out);
void init_next_steps_print(const struct init_plan *plan);

// init_secrets.c: writes the keys, certificates and client.conf that are missing, or with --renew
// replaces the certificates.
rt_err init_secrets_write(struct init_plan *plan);

// init_store.c. Errors are in `plan->why`.
const char *init_path(struct init_plan *plan, const char *folder, const char *name);
const char *init_path_absolute(struct init_plan *plan, const char *path);  // NULL: unknown
// `text` is in the arena, and has no data if the file does not exist.
rt_err init_file_read(struct init_plan *plan, const char *path, struct rt_bytes *text);
enum init_access {
    INIT_PUBLIC,
    INIT_FOR_SERVERS,  // mode 600; in INIT_SERVICE_DIR it belongs to the user of the services
    INIT_PRIVATE       // mode 600, or 700 for a folder
};
// Replaces the file atomically and durably.
rt_err init_file_write(struct init_plan *plan, const char *path, enum init_access access,
                       struct rt_bytes text);
rt_err init_folder_ensure(struct init_plan *plan, const char *path, enum init_access access);

#endif
