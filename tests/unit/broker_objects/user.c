#include "tests/unit/broker_objects/user.h"

#include <assert.h>
#include <stdatomic.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <time.h>

#include "runtime/file.h"
#include "runtime/real/real.h"

#define TIMEOUT_NS (600 * RT_NS_PER_S)

struct step {
    struct rt_task task, closed;
    struct user *user;
    void (*body)(struct step *step);
    const struct object_store_settings *settings;
    const char *key;
    struct object_field field;
    uint64_t offset, size;
    size_t piece;
    enum user_ending ending;
    bool uploads;
    uint8_t *bytes;
    struct rt_bytes part;
    struct object_put put;
    struct object_get get;
    struct object_delete delete;
    struct object_list list;
    char *after;
    rt_err err;
    atomic_bool over;
};

static void step_run(struct rt_task *task) {
    struct step *step = rt_container_of(task, struct step, task);
    step->body(step);
}

static void step_end(struct step *step, rt_err err) {
    step->err = err;
    atomic_store(&step->over, true);
}

static rt_err step_take(struct step *step, struct user *user, void (*body)(struct step *step)) {
    step->user = user;
    step->body = body;
    rt_task_init(&step->task, step_run, "test.step");
    rt_post(rt_machine_loop(user->machine, 0), &step->task);
    const struct timespec pause = {.tv_nsec = 100000};
    uint64_t end_ns = user->sim ? rt_sim_now(user->sim) + TIMEOUT_NS : 0;
    while (!atomic_load(&step->over)) {
        if (!user->sim) {
            nanosleep(&pause, NULL);
            continue;
        }
        bool goes_on = rt_sim_step(user->sim) && rt_sim_now(user->sim) < end_ns;
        if (!goes_on) rt_panic("the step has no end");
    }
    return step->err;
}

// MACHINES

void user_start_real(struct user *user) {
    *user = (struct user){0};
    // No test may ask the metadata service of the computer that it runs on.
    setenv("AWS_EC2_METADATA_DISABLED", "true", 1);
    setenv("AWS_EC2_METADATA_SERVICE_ENDPOINT", "http://127.0.0.1:1", 1);
    setenv("no_proxy", "*", 1);
    setenv("GCE_METADATA_HOST", "127.0.0.1:1", 1);
    const struct rt_real_options options = {.loop_count = 2, .worker_count = 2};
    rt_err err = rt_real_open(&options, &user->machine, &user->why);
    assert(!err);
    (void)err;
    rt_real_start(user->machine);
}

static void boot(struct rt_sim_program *program, struct rt_machine *machine) {
    RT_IGNORE(rt_dir_create_now(machine, "/mnt", NULL));  // a test would see it
    rt_container_of(program, struct user, program)->machine = machine;
}

void user_start_sim(struct user *user, uint64_t seed) {
    *user = (struct user){.program.boot = boot};
    user->sim = rt_sim_new(&(struct rt_sim_options){.seed = seed});
    user->node = rt_sim_node_add(user->sim, "broker", 1, &user->program);
    rt_sim_start(user->node);
    while (!user->machine) rt_sim_step(user->sim);
}

// THE SERVER: on a loop of its own, or in the simulator's world

static void serve_body(struct step *step) {
    s3_http_open(step->user->s3, rt_machine_loop(step->user->machine, 0));
    step_end(step, RT_OK);
}

struct s3_server *user_serve_s3(struct user *user) {
    user->s3 = RT_NEW(struct s3_http);
    s3_server_init(&user->s3->server, 1);
    struct step step = {0};
    if (user->sim) {
        rt_sim_web_set(user->sim, &user->s3->server.web);
    } else {
        (void)step_take(&step, user, serve_body);
    }
    return &user->s3->server;
}

const char *user_s3_url(const struct user *user) {
    return user->sim ? "http://s3" : user->s3->url;
}

static void on_served(struct rt_task *task) {
    step_end(rt_container_of(task, struct step, closed), RT_OK);
}

static void unserve_body(struct step *step) {
    rt_task_init(&step->closed, on_served, "test.closed");
    s3_http_close(step->user->s3, &step->closed);
}

void user_stop(struct user *user) {
    if (user->store) user_close(user);
    struct step step = {0};
    if (user->s3 && !user->sim) (void)step_take(&step, user, unserve_body);
    if (user->s3) s3_server_fini(&user->s3->server);
    rt_free(user->s3);
    if (user->sim) {
        rt_sim_free(user->sim);
    } else {
        rt_real_close(user->machine);
    }
}

// THE STORE

static void open_body(struct step *step) {
    struct user *user = step->user;
    struct rt_loop *loop = rt_machine_loop(user->machine, 0);
    step_end(step, object_store_open(loop, step->settings, &user->store, &user->why));
}

rt_err user_open(struct user *user, const struct object_store_settings *settings) {
    struct step step = {.settings = settings};
    return step_take(&step, user, open_body);
}

static void on_closed(struct rt_task *task) {
    step_end(rt_container_of(task, struct step, closed), RT_OK);
}

static void close_body(struct step *step) {
    rt_task_init(&step->closed, on_closed, "test.closed");
    object_store_close(step->user->store, &step->closed);
}

void user_close(struct user *user) {
    struct step step = {0};
    (void)step_take(&step, user, close_body);
    user->store = NULL;
}

// WRITING

uint8_t user_byte(uint64_t offset) {
    return (uint8_t)(((offset & 255) + (offset >> 8 & 255)) * 31);
}

// Writes the content from an offset on, or compares it, in runs of up to 256 bytes: a loop over
// single bytes takes most of the time with ThreadSanitizer.
static bool content(uint8_t *bytes, uint64_t offset, size_t size, bool compares) {
    uint8_t table[512];
    for (unsigned i = 0; i < sizeof(table); i++) table[i] = (uint8_t)(i * 31);
    while (size > 0) {
        size_t run = 256 - (size_t)(offset & 255);
        const uint8_t *expected = table + (offset & 255) + (offset >> 8 & 255);
        if (run > size) run = size;
        if (compares && memcmp(bytes, expected, run) != 0) return false;
        if (!compares) memcpy(bytes, expected, run);
        bytes += run;
        offset += run;
        size -= run;
    }
    return true;
}

static void put_next(struct step *step) {
    size_t left = (size_t)(step->size - step->offset);
    if (left == 0) {
        enum user_ending ending = step->ending;
        step->ending = USER_LEAVES;  // `done` is called once more, for the end
        if (ending == USER_ENDS) object_put_end(&step->put);
        if (ending == USER_ABORTS) object_put_abort(&step->put);
        if (ending == USER_LEAVES) step_end(step, RT_OK);
        return;
    }
    size_t size = left < step->piece ? left : step->piece;
    content(step->bytes, step->offset, size, false);
    step->offset += size;
    step->part = RT_BYTES(step->bytes, size);
    object_put_write(&step->put, &step->part, 1);
}

static void on_put(struct object_put *put, rt_err err) {
    struct step *step = rt_container_of(put, struct step, put);
    if (err && put->upload) {
        step->user->why = put->why;
        step->err = err;
        object_put_abort(put);
    } else if (put->upload) {
        put_next(step);
    } else {
        if (err) step->user->why = put->why;
        step_end(step, step->err ? step->err : err);
    }
}

static void put_body(struct step *step) {
    step->field = (struct object_field){"Role", "data"};
    step->put = (struct object_put){.key = step->key,
                                    .metadata = &step->field,
                                    .metadata_count = 1,
                                    .size = step->size,
                                    .done = on_put};
    object_put_begin(step->user->store, &step->put);
    put_next(step);
}

rt_err user_put(struct user *user, const char *key, uint64_t size, size_t piece,
                enum user_ending ending) {
    struct step step = {.key = key, .size = size, .piece = piece, .ending = ending};
    step.bytes = rt_alloc(piece);
    rt_err err = step_take(&step, user, put_body);
    rt_free(step.bytes);
    return err;
}

// READING

static void on_get(struct object_get *get, rt_err err) {
    struct step *step = rt_container_of(get, struct step, get);
    struct user *user = step->user;
    user->why = get->why;
    user->object_size = get->object_size;
    user->size = 0;
    user->field[0] = '\0';
    if (!err) {
        const char *field = object_get_field(get, "role");
        snprintf(user->field, sizeof(user->field), "%s", field ? field : "");
        user->size = get->data.size;
        if (user->size > 0) memcpy(user->data, get->data.data, user->size);
    }
    rt_slice_drop(&get->data);
    step_end(step, err);
}

static void get_body(struct step *step) {
    step->get = (struct object_get){
        .key = step->key, .offset = step->offset, .size = (size_t)step->size, .done = on_get};
    object_get(step->user->store, &step->get);
}

rt_err user_get(struct user *user, const char *key, uint64_t offset, size_t size) {
    assert(size <= sizeof(user->data));
    struct step step = {.key = key, .offset = offset, .size = size};
    return step_take(&step, user, get_body);
}

bool user_has(struct user *user, const char *key, uint64_t size) {
    for (uint64_t offset = 0; offset < size; offset += user->size) {
        if (user_get(user, key, offset, sizeof(user->data)) || user->size == 0) return false;
        if (!content(user->data, offset, user->size, true)) return false;
    }
    return user_get(user, key, 0, 0) == RT_OK && user->object_size == size;
}

// DELETING AND LISTING

static void on_delete(struct object_delete *delete, rt_err err) {
    struct step *step = rt_container_of(delete, struct step, delete);
    step->user->why = delete->why;
    step_end(step, err);
}

static void delete_body(struct step *step) {
    step->delete = (struct object_delete){
        .keys = &step->key, .key_count = 1, .uploads = step->uploads, .done = on_delete};
    object_delete(step->user->store, &step->delete);
}

rt_err user_delete(struct user *user, const char *key, bool uploads) {
    struct step step = {.key = key, .uploads = uploads};
    return step_take(&step, user, delete_body);
}

static void on_list(struct object_list *list, rt_err err) {
    struct step *step = rt_container_of(list, struct step, list);
    struct user *user = step->user;
    user->why = list->why;
    user->page_count++;
    for (size_t i = 0; i < list->entry_count && user->key_count < USER_KEYS; i++) {
        size_t at = user->key_count++;
        snprintf(user->keys[at], USER_KEY_SIZE, "%s", list->entries[i].key);
        user->entries[at] = list->entries[i];
        user->entries[at].key = user->keys[at];
    }
    rt_free(step->after);
    step->after = list->next ? rt_strdup(list->next) : NULL;
    if (err || !list->next) {
        step_end(step, err);
        return;
    }
    step->body(step);
}

static void list_body(struct step *step) {
    step->list = (struct object_list){
        .prefix = step->key, .after = step->after, .uploads = step->uploads, .done = on_list};
    object_list(step->user->store, &step->list);
}

rt_err user_list(struct user *user, const char *prefix, bool uploads) {
    user->key_count = user->page_count = 0;
    struct step step = {.key = prefix, .uploads = uploads};
    return step_take(&step, user, list_body);
}
