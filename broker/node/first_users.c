#include "broker/node/first_users.h"

#include "broker/auth/hashes.h"
#include "broker/auth/user.h"
#include "runtime/json/json.h"
#include "runtime/log.h"
#include "runtime/machine.h"
#include "runtime/text_file.h"

#define MARK_PATH RT_BYTES_LITERAL("/admin/geminga-first-users")

enum { FILE_SIZE_MAX = 64 << 10 };

static void first_users_finish(struct broker_first_users *self, rt_err err) {
    self->is_busy = false;
    rt_arena_fini(&self->arena);
    json_decref(self->users);
    self->done(self, err ? rt_why_prefix(&self->why, err, "geminga.firstUsersFile") : RT_OK);
}

static void on_marker_written(struct meta_record_op *op, rt_err err) {
    struct broker_first_users *self = rt_container_of(op, struct broker_first_users, op);
    if (!err && self->has_kept)
        rt_log_warn("broker",
                    "a user of geminga.firstUsersFile exists, and keeps its password and rights; "
                    "'geminga users' changes them with --token file:broker.secret");
    if (err == RT_EEXIST) err = RT_OK;  // another broker was faster
    first_users_finish(self,
                       err ? rt_why_set(&self->why, err, "the metadata cannot be written") : RT_OK);
}

// STORING

static void on_users_stored(struct broker_table_edit *edit, rt_err err) {
    struct broker_first_users *self = rt_container_of(edit, struct broker_first_users, edit);
    if (self->is_canceled) return first_users_finish(self, RT_OK);
    if (err)
        return first_users_finish(self, rt_why_set(&self->why, err, "the users cannot be stored"));
    for (const struct broker_table_item *item = edit->items; item < edit->items + edit->count;
         item++) {
        self->has_kept |= item->err == RT_EEXIST;
        if (item->err && item->err != RT_EEXIST)
            return first_users_finish(self, rt_why_set(&self->why, item->err, "%s", item->why));
    }
    meta_record_create(self->records, &self->op, MARK_PATH, RT_BYTES("", 0), on_marker_written);
}

// Brokers that start together find the user that the fastest one has added.
static rt_err user_merge(struct broker_table_edit *edit, size_t item, json_t **value,
                         struct rt_why *why) {
    struct broker_first_users *self = rt_container_of(edit, struct broker_first_users, edit);
    const json_t *given = json_object_get(self->users, (const char *)edit->items[item].key.data);
    const char *fault = broker_user_name_fault(edit->items[item].key);
    if (fault) return rt_why_set(why, RT_EINVAL, "%s", fault);
    if (!*value) *value = json_deep_copy(given);
    return json_equal(*value, given) ? RT_OK : rt_why_set(why, RT_EEXIST, "The user exists");
}

// READING, which blocks. The broker has no clients yet.

static rt_err password_hash(json_t *user, struct rt_machine *machine, struct rt_why *why) {
    const char *clear = json_string_value(json_object_get(user, "password"));
    uint8_t entropy[BROKER_PASSWORD_ENTROPY_BYTES];
    json_t *password = NULL;
    if (!clear) return RT_OK;
    rt_machine_entropy(machine, entropy, sizeof(entropy));
    rt_err err = broker_password_make_now(NULL, rt_bytes_of(clear), entropy, &password, why);
    if (!err) json_object_set_new(user, "password", password);
    return err;
}

static rt_err file_read(struct broker_first_users *self) {
    struct rt_machine *machine = rt_loop_machine(rt_loop_current());
    struct rt_buf text = {0};
    const char *name;
    json_t *user;
    rt_loop_may_block(rt_loop_current());
    rt_err err = rt_text_file_read_now(machine, self->file, FILE_SIZE_MAX, &text, &self->why);
    if (!err) err = rt_json_parse(rt_buf_bytes(&text), &self->users, &self->why);
    rt_buf_fini(&text);
    if (err) return err;
    if (!json_object_size(self->users)) return rt_why_set(&self->why, RT_EINVAL, "it has no user");
    struct broker_table_item *items =
        rt_arena_zero(&self->arena, json_object_size(self->users), sizeof(*items));
    self->edit = (struct broker_table_edit){.kind = BROKER_TABLE_USERS,
                                            .items = items,
                                            .arena = &self->arena,
                                            .merge = user_merge,
                                            .done = on_users_stored};
    json_object_foreach(self->users, name, user) {
        items[self->edit.count++].key = rt_bytes_of(name);
        if (!err) err = password_hash(user, machine, &self->why);
    }
    return err;
}

static void on_marker_read(struct meta_record_op *op, rt_err err) {
    struct broker_first_users *self = rt_container_of(op, struct broker_first_users, op);
    if (!err || self->is_canceled) return first_users_finish(self, RT_OK);
    if (err != RT_ENOTFOUND)
        return first_users_finish(self, rt_why_set(&self->why, err, "the metadata cannot be read"));
    err = file_read(self);
    if (err) return first_users_finish(self, err);
    broker_table_edit_start(&self->edit, self->tables);
}

// The read syncs first, so that a lagging metadata server cannot hide the record which says that
// the users were added.
void broker_first_users_begin(struct broker_first_users *users) {
    users->is_busy = true;
    meta_record_follow(users->records, &users->op, MARK_PATH, &users->arena, NULL, on_marker_read);
}

bool broker_first_users_cancel(struct broker_first_users *users) {
    if (!users->is_busy) return false;
    users->is_canceled = true;
    meta_record_cancel(&users->op);
    broker_table_edit_cancel(&users->edit);
    return true;
}
