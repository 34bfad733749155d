// Writing an object: bytes gather in parts, and full parts are sent while the next one fills. An
// object of a single part is written with one request; an upload starts when the first part is
// full.
#include <assert.h>

#include "broker/storage/objects/store.h"

enum { SLOTS = 3 };

// A part. Its memory is reused for later parts.
struct part {
    struct object_request request;
    struct rt_buf bytes;
    bool sending;
};

enum upload_step { IDLE, WRITING, ENDING, ABORTING };

struct object_upload {
    struct object_put *put;
    struct object_store *store;
    enum upload_step step;  // what the caller waits for
    rt_err err;             // the first failure; `why` of the put belongs to it
    size_t part_bytes;
    uint64_t size;  // bytes taken so far
    struct part parts[SLOTS];
    struct part *filling;
    unsigned sent;                  // number of parts sent
    char **tags;                    // of the parts, by number
    char *id;                       // NULL: no upload was started
    struct object_request control;  // starts, finishes or cancels the upload, or writes the object
    bool is_controlling;            // it is in flight: nothing else can be done meanwhile
    struct rt_timer timer;          // completes a step in the next turn
    // The step's operands.
    const struct rt_bytes *pieces;
    size_t piece_count, piece_offset;
};

static void upload_advance(struct object_upload *upload);

static size_t part_bytes_choose(const struct object_store *store, uint64_t size) {
    // Keeps a tenth of the part count in reserve, in case the size was only estimated.
    uint64_t needed = size / (OBJECT_PART_COUNT_MAX / 10 * 9) + 1;
    if (needed <= store->part_bytes) return store->part_bytes;
    return (size_t)((needed + (1 << 20) - 1) >> 20 << 20);
}

static void timer_fire(struct rt_timer *timer) {
    upload_advance(rt_container_of(timer, struct object_upload, timer));
}

void object_put_begin(struct object_store *store, struct object_put *put) {
    assert(!store->closed);
    struct object_upload *upload = RT_NEW(struct object_upload);
    upload->put = put;
    upload->store = store;
    upload->part_bytes = part_bytes_choose(store, put->size);
    upload->filling = &upload->parts[0];
    rt_timer_init(&upload->timer, store->loop, timer_fire, "object.put");
    store->busy++;
    put->upload = upload;
    put->why.text[0] = '\0';
}

static void upload_free(struct object_upload *upload) {
    for (unsigned i = 0; i < SLOTS; i++) {
        object_request_fini(&upload->parts[i].request);
        rt_buf_fini(&upload->parts[i].bytes);
    }
    object_request_fini(&upload->control);
    for (unsigned i = 0; i < upload->sent; i++) rt_free(upload->tags[i]);
    rt_free(upload->tags);
    rt_free(upload->id);
    rt_timer_cancel(&upload->timer);
    rt_free(upload);
}

static void upload_fail(struct object_upload *upload, rt_err err, const struct rt_why *why) {
    if (upload->err) return;
    upload->err = err;
    upload->put->why = *why;
}

// REQUESTS

static void control_send(struct object_upload *upload, enum object_verb verb,
                         void (*done)(struct object_request *request, rt_err err)) {
    const struct object_put *put = upload->put;
    object_request_fini(&upload->control);
    upload->control = (struct object_request){.store = upload->store,
                                              .verb = verb,
                                              .done = done,
                                              .owner = upload,
                                              .key = put->key,
                                              .upload = upload->id,
                                              .metadata = put->metadata,
                                              .metadata_count = put->metadata_count};
    if (verb == OBJECT_WRITE) upload->control.body = rt_buf_bytes(&upload->filling->bytes);
    if (verb == OBJECT_UPLOAD_FINISH) {
        upload->control.tags = (const char *const *)upload->tags;
        upload->control.tag_count = upload->sent;
    }
    upload->is_controlling = true;
    object_request_start(&upload->control);
}

static void on_upload_started(struct object_request *request, rt_err err) {
    struct object_upload *upload = request->owner;
    upload->is_controlling = false;
    if (err) {
        upload_fail(upload, err, &request->why);
    } else {
        upload->id = rt_strdup(request->answer.upload);
    }
    upload_advance(upload);
}

static void on_part_sent(struct object_request *request, rt_err err) {
    struct object_upload *upload = request->owner;
    struct part *part = rt_container_of(request, struct part, request);
    part->sending = false;
    rt_buf_clear(&part->bytes);
    if (err) {
        upload_fail(upload, err, &request->why);
    } else {
        upload->tags[request->part - 1] = rt_strdup(request->answer.tag);
    }
    upload_advance(upload);
}

static void part_send(struct object_upload *upload, struct part *part) {
    unsigned number = ++upload->sent;
    upload->tags = rt_realloc(upload->tags, number * sizeof(upload->tags[0]));
    upload->tags[number - 1] = NULL;
    object_request_fini(&part->request);
    part->request = (struct object_request){.store = upload->store,
                                            .verb = OBJECT_UPLOAD_PART,
                                            .done = on_part_sent,
                                            .owner = upload,
                                            .key = upload->put->key,
                                            .upload = upload->id,
                                            .body = rt_buf_bytes(&part->bytes),
                                            .part = number,
                                            .offset = (uint64_t)(number - 1) * upload->part_bytes};
    part->sending = true;
    object_request_start(&part->request);
}

static bool parts_are_in_flight(const struct object_upload *upload) {
    for (unsigned i = 0; i < SLOTS; i++) {
        if (upload->parts[i].sending) return true;
    }
    return false;
}

static struct part *part_find_free(struct object_upload *upload) {
    for (unsigned i = 0; i < SLOTS; i++) {
        if (!upload->parts[i].sending) return &upload->parts[i];
    }
    return NULL;
}

// STEPS

static void step_end(struct object_upload *upload, rt_err err) {
    struct object_put *put = upload->put;
    if (upload->step == WRITING) {
        upload->step = IDLE;
        put->done(put, err);
        return;
    }
    struct object_store *store = upload->store;
    put->upload = NULL;
    upload_free(upload);
    put->done(put, err);
    store->busy--;
    object_store_close_if_idle(store);
}

// Sends the part that is full. Returns false while that has to wait.
static bool filled_part_send(struct object_upload *upload) {
    if (!upload->id) {
        control_send(upload, OBJECT_UPLOAD_START, on_upload_started);
        return false;
    }
    part_send(upload, upload->filling);
    upload->filling = NULL;
    return true;
}

// The memory that a part will need, as far as the object's size is known.
static size_t memory_expected(const struct object_upload *upload) {
    uint64_t size = upload->put->size > upload->size ? upload->put->size - upload->size : 0;
    return size < upload->part_bytes ? (size_t)size : upload->part_bytes;
}

// Copies as many bytes as the free parts can hold. Returns whether all were taken.
static bool pieces_buffer(struct object_upload *upload) {
    while (upload->piece_count > 0) {
        if (!upload->filling) upload->filling = part_find_free(upload);
        if (!upload->filling) return false;
        struct rt_buf *into = &upload->filling->bytes;
        if (into->capacity == 0) rt_buf_reserve(into, memory_expected(upload));
        size_t room = upload->part_bytes - into->size;
        if (room == 0) {
            if (!filled_part_send(upload)) return false;
            continue;
        }
        struct rt_bytes piece = rt_bytes_skip(*upload->pieces, upload->piece_offset);
        size_t size = piece.size < room ? piece.size : room;
        rt_buf_append(into, RT_BYTES(piece.data, size));
        upload->size += size;
        upload->piece_offset += size;
        if (size < piece.size) continue;
        upload->pieces++;
        upload->piece_count--;
        upload->piece_offset = 0;
    }
    return true;
}

static void on_object_written(struct object_request *request, rt_err err) {
    struct object_upload *upload = request->owner;
    if (err) upload_fail(upload, err, &request->why);
    step_end(upload, err);
}

static void on_upload_canceled(struct object_request *request, rt_err err) {
    struct object_upload *upload = request->owner;
    if (upload->step == ENDING) {
        err = upload->err;  // why the upload was canceled
    } else if (err == RT_ENOTFOUND) {
        err = RT_OK;
    } else if (err) {
        upload->put->why = request->why;
    }
    step_end(upload, err);
}

// Checks the object's size after a retried finish found no upload. If the response to an earlier
// attempt was lost, the upload is gone and the object exists.
static void on_object_checked(struct object_request *request, rt_err err) {
    struct object_upload *upload = request->owner;
    if (!err && request->answer.object_size != upload->size) {
        err = rt_why_set(&request->why, RT_ECORRUPT, "%s has %llu bytes instead of %llu",
                         upload->put->key, (unsigned long long)request->answer.object_size,
                         (unsigned long long)upload->size);
    }
    if (err) upload_fail(upload, err, &request->why);
    step_end(upload, err);
}

static void on_upload_finished(struct object_request *request, rt_err err) {
    struct object_upload *upload = request->owner;
    if (err == RT_ENOTFOUND && request->tries > 1) {
        control_send(upload, OBJECT_LOOK, on_object_checked);
    } else if (err) {
        upload_fail(upload, err, &request->why);
        control_send(upload, OBJECT_UPLOAD_CANCEL, on_upload_canceled);
    } else {
        step_end(upload, RT_OK);
    }
}

static void upload_end(struct object_upload *upload) {
    if (!upload->id && !upload->err) {
        control_send(upload, OBJECT_WRITE, on_object_written);
        return;
    }
    if (!upload->err && upload->filling && upload->filling->bytes.size > 0) {
        part_send(upload, upload->filling);
        upload->filling = NULL;
    }
    if (parts_are_in_flight(upload)) return;
    if (!upload->err) {
        control_send(upload, OBJECT_UPLOAD_FINISH, on_upload_finished);
    } else if (upload->id) {
        control_send(upload, OBJECT_UPLOAD_CANCEL, on_upload_canceled);
    } else {
        step_end(upload, upload->err);
    }
}

static void upload_abort(struct object_upload *upload) {
    if (parts_are_in_flight(upload)) return;
    if (upload->id) {
        control_send(upload, OBJECT_UPLOAD_CANCEL, on_upload_canceled);
    } else {
        step_end(upload, RT_OK);
    }
}

// Continues the current step after something has completed.
static void upload_advance(struct object_upload *upload) {
    if (upload->is_controlling) return;
    switch (upload->step) {
    case IDLE: break;
    case WRITING:
        if (upload->err) {
            step_end(upload, upload->err);
        } else if (pieces_buffer(upload)) {
            step_end(upload, RT_OK);
        }
        break;
    case ENDING: upload_end(upload); break;
    case ABORTING: upload_abort(upload); break;
    }
}

static void step_begin(struct object_upload *upload, enum upload_step step) {
    assert(upload->step == IDLE);
    upload->step = step;
    rt_timer_after(&upload->timer, 0);
}

void object_put_write(struct object_put *put, const struct rt_bytes *pieces, size_t count) {
    struct object_upload *upload = put->upload;
    upload->pieces = pieces;
    upload->piece_count = count;
    upload->piece_offset = 0;
    step_begin(upload, WRITING);
}

void object_put_end(struct object_put *put) {
    step_begin(put->upload, ENDING);
}

void object_put_abort(struct object_put *put) {
    struct object_upload *upload = put->upload;
    for (unsigned i = 0; i < SLOTS; i++) {
        if (upload->parts[i].sending) object_request_cancel(&upload->parts[i].request);
    }
    step_begin(upload, ABORTING);
}
