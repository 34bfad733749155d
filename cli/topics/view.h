// What the commands of `geminga topics` and `geminga groups` share. All calls block.
#ifndef GEMINGA_CLI_TOPICS_VIEW_H
#define GEMINGA_CLI_TOPICS_VIEW_H

#include "cli/admin/admin_session.h"
#include "runtime/arena.h"
#include "runtime/config/option_rows.h"
#include "runtime/json/members.h"
#include "runtime/text/pattern.h"

// The flags of all commands; texts are NULL unless the command's option table has them. Each table
// ends with ADMIN_ACCESS_OPTIONS. The flags before those follow the rules of
// cli/shared/own_flags.h.
struct view_flags {
    struct admin_access access;
    char *space, *topic, *partitions, *retention, *retention_size, *ttl, *configs;
    char *to, *to_offset, *shift_by;
    int kind, sort;  // indexes into their choices
    bool is_json, has_internal, is_forced, is_pattern, is_dry, executes;
};

#define VIEW_AT(member) offsetof(struct view_flags, member)
#define VIEW_JSON BOOL_OPTION("json", VIEW_AT(is_json), "false", "Print JSON instead of text.")
#define VIEW_SPACE_OF_NAMES                      \
    TEXT_OPTION("namespace", VIEW_AT(space), "", \
                "-n: TENANT/NAMESPACE of short names, instead of public/default.")

extern const struct cli_alias view_aliases[];

struct view {
    struct admin_session session;
    struct view_flags flags;
    const char **words;  // the arguments that are not flags
    size_t word_count;
    struct rt_arena arena;
    json_t *unknown;  // texts that say what could not be asked
};

// Loads the flags, checks the number of words, opens the session, and returns the exit status of
// `action`. If view_note_unknown recorded anything, prints that and returns a failure.
int view_run(const struct cli_call *call, const char *noun, size_t words_min, size_t words_max,
             int (*action)(struct view *view));
#define view_note_unknown(view, ...)       \
    json_array_append_new((view)->unknown, \
                          rt_json_text(rt_bytes_of(rt_arena_print(&(view)->arena, __VA_ARGS__))))
static inline bool view_is_given(const char *flag) {
    return flag && flag[0];
}
uint64_t view_now_ms(const struct view *view);

// NAMES. Texts are in the view's arena.

const char *view_space(const struct view *view);  // of short names
// Returns the full name of a topic, or NULL after printing an error.
const char *view_topic_full(struct view *view, const char *given);
// These take a full name. view_topic_short() leaves out the parts that are the default.
const char *view_topic_short(const char *full);
const char *view_topic_space(struct view *view, const char *full);
const char *view_topic_path(struct view *view, const char *full);
const char *view_subscription_path(struct view *view, const char *full, const char *subscription);
const char *view_space_path(struct view *view, const char *space);
// Returns the path of a listener's route that ends in `last`, relative to the root of the admin
// API.
const char *view_listener_path(struct view *view, const char *protocol, const char *space,
                               const char *last);
// Compiles the single argument as the pattern of --regex. Returns false after printing an error.
bool view_pattern_open(struct view *view, struct rt_pattern **pattern);

// REQUESTS

// Sends the requests a few at a time, with a timeout that lets a hung broker delay a list only
// briefly.
void view_get_all(struct view *view, struct admin_request *requests, size_t count);
const char *view_failure(struct view *view, const struct admin_request *request);
// Takes ownership of `body`, which may be NULL. Returns the answer, or NULL after printing an
// error.
json_t *view_ask(struct view *view, const char *method, const char *path, json_t *body);
bool view_change(struct view *view, const char *method, const char *path, json_t *body);

// OUTPUT. A value is a number, null if it is unknown, or absent if there is none.

// Adds to a statistic. A sum that is unknown stays so.
void view_number_add(json_t *object, const char *key, json_int_t number);
const char *view_size_text(struct view *view, json_int_t bytes);
// These return a cell for view_table_print(), or NULL for one that is empty.
json_t *view_cell(const json_t *object, const char *key);
json_t *view_size_cell(struct view *view, const json_t *object, const char *key);
enum { VIEW_COLUMNS_MAX = 7 };
// Takes ownership of `rows`, which view_row() makes. NULL ends the headings.
void view_table_print(const char *const *headings, json_t *rows);
// Returns a row, and takes ownership of its cells.
#define VIEW_ROW(...) \
    view_row((json_t *[]){__VA_ARGS__}, sizeof((json_t *[]){__VA_ARGS__}) / sizeof(json_t *))
json_t *view_row(json_t *const *cells, size_t count);
// Adds the view's list `unknown` to the object, then prints and releases the object.
void view_json_print(struct view *view, json_t *object);
void view_report(const char *done, const char *name);  // prints the two in a line

#endif
