// One request of an operator, from RabbitMQ's HTTP API or from the admin API.
//
// A call runs the steps of its operation in order, each in its own turn. A step calls
// amqp_call_await for each operation that it starts, and amqp_call_arrive when that ends. The next
// step waits for all of them. After a refusal no further step runs.
//
// Loop: the broker's first.
#ifndef GEMINGA_BROKER_LISTENERS_AMQP_MANAGEMENT_CALL_H
#define GEMINGA_BROKER_LISTENERS_AMQP_MANAGEMENT_CALL_H

#include "broker/listeners/amqp/session/access.h"
#include "broker/listeners/amqp/topology/vhost.h"
#include "broker/service/manage/steps.h"
#include "broker/service/net/http_port.h"

enum {
    AMQP_CALL_BODY_BYTES_MAX = 32 << 20,
    AMQP_CALL_BATCH = 128,  // operations that one step starts at most
    AMQP_CALL_STEPS_MAX = 10
};

struct amqp_call;
typedef void amqp_step(struct amqp_call *call);

struct amqp_operation {
    unsigned rights;  // the bits of enum amqp_right that it needs in a vhost; 0: any one
    amqp_step *steps[AMQP_CALL_STEPS_MAX];
};

// A vhost that a call is about (scopes.h).
struct amqp_scope {
    struct amqp_call *call;
    const char *space, *name;
    unsigned rights;
    struct amqp_vhost *vhost;  // open and synced; NULL: it does not exist, or is hidden
    bool is_gone;
    bool is_dry_run;  // Edits of users and rules give their results, and change nothing.
    struct amqp_rights_check check;
    struct amqp_vhost_hold hold;
    struct amqp_vhost_sync sync;
};

// The calls of a broker.
struct amqp_calls {
    struct amqp_server *server;
    struct rt_list all;
    struct rt_task *ended;
    struct broker_http_port port;  // of the management API
};

struct amqp_call {
    struct broker_steps steps;
    struct amqp_calls *calls;
    struct amqp_server *server;
    const struct amqp_operation *operation;
    struct rt_arena arena;

    // The request, which the caller fills in.
    struct broker_principal principal;
    json_t *arguments;  // the texts of path and query
    const char *space;  // takes the place of the argument "vhost"; may be NULL
    const char *user;
    const char *authorization;              // as in struct broker_manage_request
    struct rt_bytes text;                   // the body, in the arena
    bool is_of_port;                        // The answer is wanted in `printed`.
    void (*reply)(struct amqp_call *call);  // runs once; NULL: the caller has left
    void *caller;

    // What steps pass on to each other.
    json_t *body;
    struct amqp_scope *scopes;
    size_t scope_count, scopes_begun;
    bool is_of_all_vhosts, accepts_missing_vhosts;
    json_t *rows;
    size_t unfiltered_count;
    struct amqp_selection *selection;  // listing.h; NULL: `rows` has all rows
    json_t *facts;                     // fanout.h
    const char *node;
    void *state;      // of the present step and its continuations, in the arena
    amqp_step *next;  // runs before the next step of the operation

    // The result.
    int status;  // of HTTP; 0: 200 with an answer, otherwise 204
    const char *reason, *location;
    json_t *answer;
    struct rt_buf printed;

    struct rt_list link;  // private from here
    size_t step;
    json_t *kept;
    amqp_step *job;
    struct rt_charge body_charge;
};

// The caller initialises the principal, and always starts the call.
struct amqp_call *amqp_call_new(struct amqp_calls *calls, const struct amqp_operation *operation);
void amqp_call_start(struct amqp_call *call);
// Called when the server is stopping. Defers `ended` when no call is left.
void amqp_calls_close(struct amqp_calls *calls, struct rt_task *ended);

void amqp_call_await(struct amqp_call *call);
void amqp_call_arrive(struct amqp_call *call);
// Runs `job` on a worker, as the last and only act of a step. The job may use the call's arena and
// JSON values, and may refuse the call.
void amqp_call_work(struct amqp_call *call, amqp_step *job);
// Takes a reference, and releases it at the end of the call.
json_t *amqp_call_keep(struct amqp_call *call, json_t *value);

// Only the first refusal counts.
void amqp_call_refuse(struct amqp_call *call, int status, const char *format, ...) RT_PRINTF(3, 4);
void amqp_call_refuse_error(struct amqp_call *call, const struct proto_amqp_error *error);
// Refuses with 404 for the argument "name"; `kind` is "queue" or the like.
void amqp_call_refuse_missing(struct amqp_call *call, const char *kind);

const char *amqp_call_argument(const struct amqp_call *call, const char *name);  // or NULL
bool amqp_call_flag(const struct amqp_call *call, const char *name);
struct rt_bytes amqp_call_name(const struct amqp_call *call);  // the argument "name"
// An argument that names an exchange, where "amq.default" stands for the empty name.
struct rt_bytes amqp_call_exchange(const struct amqp_call *call, const char *argument);

// For a job: converts `text` to UTF-8, and charges the memory that its parsing takes. Returns no
// bytes after refusing the call.
struct rt_bytes amqp_call_admit_json(struct amqp_call *call, size_t values_max);
void amqp_step_parse_body(struct amqp_call *call);  // An empty body becomes an empty object.

#endif
