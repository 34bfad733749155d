// Calls broker/service/manage on the brokers of cluster.h, as a listener does.
#ifndef GEMINGA_TESTS_SIM_SERVICE_MANAGING_H
#define GEMINGA_TESTS_SIM_SERVICE_MANAGING_H

#include "broker/service/manage/manage.h"
#include "tests/sim/service/cluster.h"

enum { MANAGING_TEXT_SIZE = 2048, MANAGING_NAME_SIZE = 128 };

// A request in texts, with copies of its results, since memory belongs to the simulated nodes.
struct managing {
    struct broker_manage_request request;
    unsigned broker, loop;
    const char *topic;
    const char *json;       // the request's value; NULL: none
    const char *role;       // NULL: the broker itself, unless one of the next two is set
    const char *role_list;  // of `role`, as in broker/types/roles.h; or NULL
    const char *token;      // logs in with it
    bool is_unknown;        // has not logged in

    bool is_done;
    enum broker_manage_error error;
    uint32_t partitions;
    char why[BROKER_MANAGE_WHY_SIZE];
    char text[MANAGING_TEXT_SIZE];  // the value as JSON, or the names with a space behind each
};
// Takes the action and further designators of struct managing.
#define REQUEST(verb, ...) (&(struct managing){.request.action = BROKER_MANAGE_##verb, __VA_ARGS__})

void managing_start(struct managing *managing);            // in a turn of its loop
struct managing *managing_run(struct managing *managing);  // starts it and waits for its end

#define EXPECT_ERROR(expected, request)                                                         \
    do {                                                                                        \
        const struct managing *ended = managing_run(request);                                   \
        cr_assert_eq(ended->error, BROKER_MANAGE_##expected, "error %d: %s", (int)ended->error, \
                     ended->why);                                                               \
    } while (0)
#define EXPECT_OK(request) EXPECT_ERROR(OK, request)
#define EXPECT_TEXT(expected, request)                                                  \
    do {                                                                                \
        const struct managing *ended = managing_run(request);                           \
        cr_assert_eq(ended->error, BROKER_MANAGE_OK, "error %d: %s", (int)ended->error, \
                     ended->why);                                                       \
        cr_assert_str_eq(ended->text, expected);                                        \
    } while (0)

// Writes the full name of a partition of persistent://public/default/LOCAL, and returns it.
const char *managing_partition(char name[MANAGING_NAME_SIZE], const char *local, unsigned number);
// Loads a topic that exists, and returns the broker that owns it.
unsigned managing_load(const char *name);
// Loads the partitions, and returns how many of them the second broker owns.
unsigned managing_load_partitions(const char *local, unsigned count);

#endif
