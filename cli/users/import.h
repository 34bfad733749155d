// The common driver of `geminga users import KIND SOURCE`. An importer reads its source and hands
// over edits (broker/service/manage/table_edits.h). The driver tries them in a dry run, sends them
// in batches, and prints the report. If any item is left out, nothing is changed unless
// --skip-invalid is given, since a lost denial would widen rights.
//
// All calls block. A new kind of source is a function `bool f(struct users_import *)` and a row in
// cmd_import.c.
#ifndef GEMINGA_CLI_USERS_IMPORT_H
#define GEMINGA_CLI_USERS_IMPORT_H

#include "cli/admin/admin_session.h"

struct users_import_flags {
    struct admin_access access;
    char *space;           // --namespace, by default public/default
    int64_t listener;      // Mosquitto's port; 0: not given
    char *command_config;  // for Kafka
    bool is_dry_run, skips_invalid;
};

struct users_import {
    struct admin_session session;  // open; `command` is for pulsar_complain
    const struct users_import_flags *flags;
    const char *source;  // the argument behind KIND
    struct rt_arena arena;
    bool is_finished;  // The importer has made the changes and printed the report itself.
    json_t *items, *users, *spaces, *notes, *undenied;  // private
};

// Returns false after printing an error; users_import_run sends nothing then.
typedef bool users_importer(struct users_import *import);
bool users_import_rabbitmq(struct users_import *import);
bool users_import_mosquitto(struct users_import *import);
bool users_import_kafka(struct users_import *import);
// Returns the exit status.
int users_import_run(const struct users_import_flags *flags, users_importer *importer,
                     const char *source);

// Reads a file through runtime/text_file.h into the arena, with a NUL behind it. Returns false
// after printing an error.
bool users_import_read(struct users_import *import, const char *path, struct rt_bytes *text);

// `what` is the item's name in the report, such as "passwd:3: user ann"; it is copied, may hold any
// bytes, and has no secret. Both functions take ownership of `edit`. A NULL `edit`, which json_pack
// returns for invalid UTF-8, is reported as such and left out.
void users_import_add_user(struct users_import *import, const char *what, json_t *edit);
void users_import_add_rules(struct users_import *import, const char *what, const char *space,
                            json_t *edit);
// Reports an item that cannot be imported.
void users_import_leave_out(struct users_import *import, const char *what, const char *format, ...)
    RT_PRINTF(3, 4);
// Records that a denial of this principal was left out, so that its user and its permissions are
// left out too.
void users_import_lose_denial(struct users_import *import, const char *principal);
// Adds a line to the report that stops nothing, such as on a setting that belongs in broker.conf.
void users_import_note(struct users_import *import, const char *format, ...) RT_PRINTF(2, 3);

#endif
