// The files of `produce --json`, with one message on each line. They are read twice: once to check
// every line, so that a faulty file sends nothing, and once to send. Only one line is in memory;
// a pipe is copied to a temporary file for that.
#ifndef GEMINGA_CLI_MESSAGES_MESSAGE_FILES_H
#define GEMINGA_CLI_MESSAGES_MESSAGE_FILES_H

#include <stdio.h>

#include "client/producer.h"

// Starts zeroed.
struct message_files {
    FILE **files;
    size_t file_count, current;
    uint64_t message_count;
    uint32_t partitions;  // one more than the highest that a message names; 0: none does
    struct rt_buf block, line;
    struct rt_bytes unread;  // the rest of `block`; empty whenever a file has ended
    struct rt_arena arena;
    struct client_payload message;
};

// Checks and counts the messages of a file; "-" is stdin. Returns false after printing an error.
bool message_files_add(struct message_files *files, const char *path);
// Returns the next message, valid until the next call. After the last one it starts again with the
// first. Returns NULL after printing an error, if a file has changed since it was checked.
const struct client_payload *message_files_next(struct message_files *files);
void message_files_fini(struct message_files *files);

#endif
