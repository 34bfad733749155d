// Marks of taken messages. They are stored only when the backlog ends or its user asks for it, so
// they usually add nothing to the cursor's frequent writes.
#include <stdio.h>
#include <stdlib.h>

#include "broker/service/backlogs/state.h"

#define PREFIX BACKLOG_NUMBER_PREFIX "mark."

// The cursor's record has to fit into the metadata service, and a mark takes about 55 bytes.
enum { STORED_MAX = 2000, NAME_SIZE = 96 };

struct backlog_mark {
    struct broker_backlog_id id;
    UT_hash_handle hh;
    int64_t value;
};

static struct backlog_mark *mark_find(const struct broker_backlog *self,
                                      struct broker_backlog_id id) {
    struct backlog_mark *found = NULL;
    HASH_FIND(hh, self->checkpoint.marks, &id, sizeof(id), found);
    return found;
}

static void mark_set(struct broker_backlog *self, struct broker_backlog_id id, int64_t value) {
    struct backlog_mark *mark = mark_find(self, id);
    if (!mark) {
        mark = RT_NEW(struct backlog_mark);
        mark->id = id;
        HASH_ADD(hh, self->checkpoint.marks, id, sizeof(id), mark);
    }
    mark->value = value;
}

void backlog_mark_forget(struct broker_backlog *self, struct broker_backlog_id id) {
    struct backlog_mark *mark = mark_find(self, id);
    if (!mark) return;
    HASH_DEL(self->checkpoint.marks, mark);
    rt_free(mark);
}

void backlog_marks_end(struct broker_backlog *self) {
    while (self->checkpoint.marks) backlog_mark_forget(self, self->checkpoint.marks->id);
}

void broker_backlog_set_mark(struct broker_backlog *backlog, struct broker_backlog_id id,
                             int64_t mark) {
    const struct backlog_key key = backlog_key_of(backlog, id);
    if (key.ordinal && backlog_taken_has(&backlog->taken, key)) mark_set(backlog, id, mark);
}

void broker_backlog_visit_marks(struct broker_backlog *backlog, broker_backlog_mark_fn *visit,
                                void *context) {
    struct backlog_mark *mark, *next;
    HASH_ITER (hh, backlog->checkpoint.marks, mark, next) visit(context, mark->id, mark->value);
}

// THE NUMBERS OF THE CURSOR

size_t backlog_marks_stored_count(const struct broker_backlog *self) {
    size_t count = HASH_COUNT(self->checkpoint.marks);
    return count < STORED_MAX ? count : STORED_MAX;
}

void backlog_marks_encode(const struct broker_backlog *self, struct rt_arena *arena,
                          struct proto_ml_number *numbers) {
    const struct backlog_mark *mark = self->checkpoint.marks;
    for (size_t i = 0; mark && i < STORED_MAX; i++, mark = mark->hh.next) {
        const struct broker_backlog_id id = mark->id;
        const char *name =
            rt_arena_print(arena, PREFIX "%lld.%lld.%u.%u", (long long)id.position.ledger,
                           (long long)id.position.entry, id.index, id.batch_size);
        numbers[i] = (struct proto_ml_number){rt_bytes_of(name), mark->value};
    }
}

void backlog_mark_decode(struct broker_backlog *self, const struct proto_ml_number *number) {
    char name[NAME_SIZE], *dot = name + strlen(PREFIX) - 1;
    int64_t parts[4];
    if (!rt_bytes_starts_with(number->name, RT_BYTES_LITERAL(PREFIX))) return;
    snprintf(name, sizeof(name), "%.*s", (int)number->name.size, (const char *)number->name.data);
    for (size_t i = 0; i < sizeof(parts) / sizeof(*parts); i++) {
        if (*dot != '.') return;
        parts[i] = strtoll(dot + 1, &dot, 10);
    }
    if ((uint64_t)(parts[2] | parts[3]) >> BROKER_BACKLOG_INDEX_BITS) return;
    const struct broker_backlog_id id = {
        {parts[0], parts[1]}, (uint32_t)parts[2], (uint32_t)parts[3]};
    const struct backlog_key key = backlog_key_of(self, id);
    if (key.ordinal && !backlog_is_acked(self, key)) mark_set(self, id, number->value);
}
