#include "broker/storage/offload/custody_record.h"

#include <string.h>

enum { RUNS_MAX = 32 };
// Numbers are capped far below the limit of their type, since they get incremented.
static const json_int_t number_max = INT64_C(1) << 53;

static int64_t number_of(const json_t *object, const char *key) {
    json_int_t value = json_integer_value(json_object_get(object, key));
    return value < 0 ? 0 : value > number_max ? number_max : value;
}

static void number_set(json_t *object, const char *key, int64_t value) {
    json_object_set_new(object, key, json_integer(value));
}

static void text_set(json_t *object, const char *key, const char *text) {
    json_object_set_new(object, key, rt_json_text(rt_bytes_of(text)));
}

// Returns the member. Sets it to `empty` first if it is missing or has another type than `empty`.
static json_t *member_ensure(json_t *object, const char *key, json_t *empty) {
    json_t *member = json_object_get(object, key);
    if (member && json_typeof(member) == json_typeof(empty)) {
        json_decref(empty);
        return member;
    }
    json_object_set_new(object, key, empty);
    return empty;
}

json_t *offload_custody_decode(struct rt_bytes bytes) {
    json_t *value = NULL;
    if (rt_json_parse(bytes, &value, NULL)) return NULL;
    if (json_is_object(value)) return value;
    json_decref(value);
    return NULL;
}

// CLAIMS

rt_err offload_claim_decode(struct rt_bytes bytes, struct offload_claim *claim) {
    json_t *value = offload_custody_decode(bytes);
    const json_t *run = json_object_get(value, "run");
    *claim = (struct offload_claim){.epoch = number_of(value, "epoch"),
                                    .number = number_of(value, "number"),
                                    .proof = number_of(value, "proof"),
                                    .time_ms = number_of(value, "time")};
    bool is_valid = claim->number && json_string_length(run) == OFFLOAD_RUN_SIZE - 1;
    if (is_valid) memcpy(claim->run, json_string_value(run), OFFLOAD_RUN_SIZE);
    json_decref(value);
    return is_valid ? RT_OK : RT_ECORRUPT;
}

void offload_claim_encode(const struct offload_claim *claim, struct rt_buf *out) {
    json_t *value = json_object();
    number_set(value, "epoch", claim->epoch);
    number_set(value, "number", claim->number);
    number_set(value, "proof", claim->proof);
    text_set(value, "run", claim->run);
    number_set(value, "time", claim->time_ms);
    rt_json_print(value, out);
    json_decref(value);
}

bool offload_claim_is_of_rival(const json_t *record, const struct offload_claim *claim) {
    int64_t epoch = number_of(record, "epoch");
    if (claim->epoch != epoch) return claim->epoch > epoch;
    return claim->number > number_of(record, "floor") &&
           claim->number > number_of(json_object_get(record, "runs"), claim->run);
}

bool offload_claim_is_unproven(const json_t *record, const struct offload_claim *claim) {
    return claim->epoch == number_of(record, "epoch") &&
           claim->proof <= offload_custody_proof(record);
}

// THE STATE

int64_t offload_custody_proof(const json_t *record) {
    return number_of(record, "proof");
}

// No proof is needed if the cluster has never claimed a store, since it then shares no past with a
// rival. None is needed either for a standalone that is still in the directory where it was proven,
// since only one process can lock that directory.
bool offload_custody_needs_proof(const json_t *record, const char *home) {
    const bool has_stayed =
        strstr(home, OFFLOAD_HOME_MOUNT) && strcmp(rt_json_text_of(record, "prover"), home) == 0;
    return json_object_get(record, "lineage") && !has_stayed;
}

static bool is_marked_as_copy_for(const json_t *record, const char *reason) {
    return strcmp(rt_json_text_of(json_object_get(record, "copy"), "reason"), reason) == 0;
}

bool offload_custody_is_tied(const json_t *record) {
    return is_marked_as_copy_for(record, "tied");
}

// Takes the next word of a home, without the chroot that may follow the last server.
static struct rt_bytes word_next(const char **at) {
    struct rt_bytes word = RT_BYTES(*at, strcspn(*at, ",/"));
    *at += word.size;
    *at += **at == ',' ? 1 : strlen(*at);
    return word;
}

// Whether two homes are the same metadata service. One server in common is enough, since servers
// are replaced one at a time.
static bool is_same_home(const char *one, const char *other) {
    if (!one || !*one || !*other) return true;
    while (*one) {
        struct rt_bytes word = word_next(&one);
        for (const char *at = other; *at;) {
            if (rt_bytes_equal(word, word_next(&at))) return true;
        }
    }
    return false;
}

enum offload_custody_state offload_custody_judge(const json_t *record, const char *home) {
    if (json_object_get(record, "copy")) return OFFLOAD_CUSTODY_COPY;
    return is_same_home(json_string_value(json_object_get(record, "home")), home)
               ? OFFLOAD_CUSTODY_HELD
               : OFFLOAD_CUSTODY_DOUBT;
}

const char *offload_custody_explain(const json_t *record, const char *home) {
    enum offload_custody_state state = offload_custody_judge(record, home);
    if (state == OFFLOAD_CUSTODY_HELD) return "";
    if (state == OFFLOAD_CUSTODY_DOUBT)
        return "this cluster may be a copy: its data directory or its metadata servers have "
               "changed";
    if (offload_custody_is_tied(record))
        return "this cluster or another one is a copy: both have started from the same disks at "
               "about the same time";
    return is_marked_as_copy_for(record, "restored")
               ? "this cluster is a copy: it was restored from a backup"
               : "this cluster is a copy: another one has used its object storage after their "
                 "common past, and may have deleted objects that this one needs";
}

// CHANGES

static void list_add(json_t *record, const char *key, const char *text) {
    json_t *list = member_ensure(record, key, json_array());
    if (text && !rt_json_has_text(list, text))
        json_array_append_new(list, rt_json_text(rt_bytes_of(text)));
}

void offload_custody_record_borrowing(json_t *record, const char *instance) {
    list_add(record, "lenders", instance);
}

void offload_custody_record_claim(json_t *record, const char *lineage, const char *home,
                                  bool is_proven, struct offload_claim *claim) {
    json_t *runs = member_ensure(record, "runs", json_object());
    claim->epoch = number_of(record, "epoch");
    claim->number = number_of(record, "number") + 1;
    if (is_proven) {
        number_set(record, "proof", claim->number);
        text_set(record, "prover", home);
    }
    claim->proof = offload_custody_proof(record);
    text_set(record, "lineage", lineage);
    if (*home) text_set(record, "home", home);
    number_set(record, "number", claim->number);
    json_object_del(runs, claim->run);  // so the runs are in the order of their last claims
    number_set(runs, claim->run, claim->number);
    while (json_object_size(runs) > RUNS_MAX) {
        const char *oldest = json_object_iter_key(json_object_iter(runs));
        number_set(record, "floor", number_of(runs, oldest));
        json_object_del(runs, oldest);
    }
}

static json_t *copy_mark(json_t *record, const char *reason, int64_t now_ms) {
    json_t *copy = member_ensure(record, "copy", json_object());
    text_set(copy, "reason", reason);
    number_set(copy, "since", now_ms);
    return copy;
}

void offload_custody_record_rival(json_t *record, const char *lineage,
                                  const struct offload_claim *claim, bool is_tied, int64_t now_ms) {
    text_set(record, "lineage", lineage);
    number_set(copy_mark(record, is_tied ? "tied" : "claimed", now_ms), "epoch", claim->epoch);
}

void offload_custody_record_move(json_t *record, const char *home, const char *instance) {
    text_set(record, "home", home);
    list_add(record, "formers", instance);
}

// The new epoch comes from the clock, which orders adoptions that know nothing of each other.
void offload_custody_record_adoption(json_t *record, const char *home, int64_t now_ms) {
    int64_t own = number_of(record, "epoch");
    int64_t rival = number_of(json_object_get(record, "copy"), "epoch");
    int64_t known = own > rival ? own : rival;
    number_set(record, "epoch", now_ms > known ? now_ms : known + 1);
    number_set(record, "number", number_of(record, "number") + 1);
    number_set(record, "proof", number_of(record, "number"));
    text_set(record, "home", home);
    json_object_del(record, "copy");
    json_object_del(record, "finished");
    const json_t *lenders = json_object_get(record, "lenders");
    for (size_t i = 0; i < json_array_size(lenders); i++)
        list_add(record, "formers", json_string_value(json_array_get(lenders, i)));
    json_object_del(record, "lenders");
}

struct rt_bytes offload_custody_of_restored(struct rt_bytes record, struct rt_bytes instance,
                                            uint64_t now_ms, struct rt_arena *arena) {
    json_t *value = offload_custody_decode(record);
    struct rt_buf text = {0};
    const char *id = rt_arena_text(arena, instance);
    if (!value) value = json_object();
    if (*id) offload_custody_record_borrowing(value, id);
    copy_mark(value, "restored", (int64_t)now_ms);
    rt_json_print(value, &text);
    struct rt_bytes result = rt_arena_copy(arena, rt_buf_bytes(&text));
    rt_buf_fini(&text);
    json_decref(value);
    return result;
}
