#include "tests/unit/ledger/model.h"

#include <stdarg.h>
#include <stdio.h>
#include <string.h>

enum { STEPS_MAX = 60000 };

void model_fail(struct model *model, const char *format, ...) {
    va_list args;
    if (model->failure[0]) return;
    va_start(args, format);
    vsnprintf(model->failure, sizeof(model->failure), format, args);
    va_end(args);
}

// BOOKIES AND NETWORK

void model_send(struct model *model, const struct model_message *message) {
    if (model->message_count == MESSAGES) {
        model_fail(model, "too many messages");
        return;
    }
    model->messages[model->message_count++] = *message;
}

static void bookie_add(struct model_bookie *bookie, struct model_message *message) {
    if (bookie->is_fenced && !message->recovers) {
        message->err = RT_ELOCKED;
        return;
    }
    bookie->has[message->entry] = true;
    bookie->lac[message->entry] = message->lac;
    bookie->length[message->entry] = message->length;
    bookie->payload[message->entry] = message->payload;
    message->err = RT_OK;
}

static void bookie_read(struct model_bookie *bookie, struct model_message *message) {
    int64_t entry = message->entry;
    if (message->fences) bookie->is_fenced = true;
    for (int64_t i = 0; message->kind == MESSAGE_FENCE && i < ENTRIES; i++) {
        if (bookie->has[i]) entry = i;
    }
    message->err = entry >= 0 && entry < ENTRIES && bookie->has[entry] ? RT_OK : RT_ENOTFOUND;
    message->entry = entry;
    if (message->err) return;
    message->lac = bookie->lac[entry];
    message->length = bookie->length[entry];
    message->payload = bookie->payload[entry];
}

static void answer_read(struct model *model, const struct model_message *message) {
    struct model_recoverer *recoverer = message->recoverer;
    if (message->life != recoverer->again.life) return;
    if (message->kind == MESSAGE_FENCE) {
        ledger_recovery_fenced(&recoverer->recovery, message->err, message->slot, message->lac,
                               message->entry);
    } else {
        if (!message->err) {
            recoverer->payload[message->entry] = message->payload;
            recoverer->length[message->entry] = message->length;
        }
        ledger_recovery_read(&recoverer->recovery, message->entry, message->err, 10);
    }
    recoverer_pump(model, recoverer);
}

static void answer(struct model *model, const struct model_message *message) {
    if (message->is_given_up) return;
    if (message->kind != MESSAGE_ADD) {
        answer_read(model, message);
        return;
    }
    struct model_writer *writer = message->writer;
    if (message->life != writer->life) return;
    ledger_writer_answered(&writer->writer, message->write, message->slot, message->generation,
                           message->err);
    writer_pump(model, writer);
}

static void forget(struct model *model, unsigned index) {
    model->messages[index] = model->messages[--model->message_count];
}

static bool is_read(const struct model_message *message) {
    return message->kind == MESSAGE_FENCE || message->kind == MESSAGE_READ;
}

// Lets a whole recovery overtake the writer's adds and the requests that were given up.
static bool is_held_back(struct model *model, const struct model_message *message) {
    return model->options.loses_reads && model->metadata.state == IN_RECOVERY &&
           (!message->recoverer || message->is_given_up) && rt_random_below(&model->random, 30);
}

// Delivers a random request to its bookie, delivers its answer to the client, or loses it. A
// request that the client has given up may still arrive much later.
bool model_network_step(struct model *model) {
    if (!model->message_count) return false;
    unsigned index = (unsigned)rt_random_below(&model->random, model->message_count);
    struct model_message *message = &model->messages[index];
    struct model_bookie *bookie = &model->bookies[message->bookie];
    bool is_risky = model->options.loses_reads && is_read(message);
    if (is_held_back(model, message)) return true;
    bool is_lost = rt_random_below(&model->random, 100) < (is_risky ? 33 : model->loss_percent);
    if (message->is_answer || (!message->is_given_up && (bookie->is_dead || is_lost))) {
        struct model_message copy = *message;
        if (!message->is_answer) copy.err = is_lost ? RT_ETIMEDOUT : RT_EUNREACHABLE;
        if (message->is_answer || bookie->is_dead) {
            forget(model, index);
        } else {
            message->is_given_up = true;
        }
        answer(model, &copy);
        return true;
    }
    if (bookie->is_dead) {
        forget(model, index);
        return true;
    }
    if (message->kind == MESSAGE_ADD) {
        bookie_add(bookie, message);
    } else {
        bookie_read(bookie, message);
    }
    message->is_answer = true;
    return true;
}

// INVARIANTS

void model_closed(struct model *model, struct ledger_end end) {
    for (int64_t entry = 0; entry < ENTRIES; entry++) {
        if (model->is_acked[entry] && entry > end.last_entry)
            model_fail(model, "entry %d was acknowledged, but the ledger was closed at entry %d",
                       (int)entry, (int)end.last_entry);
    }
    if (end.last_entry >= 0 && end.length != model->length[end.last_entry])
        model_fail(model, "the ledger was closed at entry %d with the wrong length %d",
                   (int)end.last_entry, (int)end.length);
}

static void check_entry(struct model *model, int64_t entry) {
    const struct model_metadata *metadata = &model->metadata;
    const struct model_segment *segment = &metadata->segments[0];
    unsigned copies = 0;
    for (unsigned i = 0; i < metadata->segment_count; i++) {
        if (metadata->segments[i].first <= entry) segment = &metadata->segments[i];
    }
    uint64_t set = ledger_write_set(&model->options.shape, entry);
    for (; set; set &= set - 1) {
        const struct model_bookie *bookie =
            &model->bookies[segment->bookies[ledger_slot_lowest(set)]];
        if (!bookie->has[entry]) continue;
        copies++;
        if (bookie->payload[entry] != model->payload[entry])
            model_fail(model, "entry %d has changed", (int)entry);
    }
    if (copies < model->options.shape.ack_quorum)
        model_fail(model, "only %u replicas of entry %d", copies, (int)entry);
}

void model_check_end(struct model *model) {
    if (model->metadata.state != CLOSED) return;
    model_closed(model, model->metadata.end);
    for (int64_t entry = 0; entry <= model->metadata.end.last_entry; entry++)
        check_entry(model, entry);
    for (unsigned i = 0; i < RECOVERERS; i++) {
        const struct model_recoverer *recoverer = &model->recoverers[i];
        if (recoverer->is_finished && recoverer->end.last_entry != model->metadata.end.last_entry)
            model_fail(model, "a recovery saw the last entry %d, but the ledger ends at entry %d",
                       (int)recoverer->end.last_entry, (int)model->metadata.end.last_entry);
    }
}

// A RUN

static void kill_somebody(struct model *model) {
    if (model->dead_count + 1 >= model->options.shape.ack_quorum) return;
    struct model_bookie *bookie = &model->bookies[rt_random_below(&model->random, BOOKIES)];
    if (bookie->is_dead) return;
    bookie->is_dead = true;
    model->dead_count++;
}

static bool is_over(const struct model *model) {
    for (unsigned i = 0; i < RECOVERERS; i++) {
        if (!model->recoverers[i].is_finished) return false;
    }
    return model->message_count == 0;
}

static void step(struct model *model) {
    unsigned what = (unsigned)rt_random_below(&model->random, 1000);
    if (what < 150) {
        if (!model->is_writer_gone && !model->is_writer_closing) writer_add(model);
    } else if (what < 220) {
        writer_change_step(model, &model->writer);
    } else if (what < 300) {
        recoverer_step(model, &model->recoverers[what % RECOVERERS]);
    } else if (what < 302) {
        kill_somebody(model);
    } else if (what == 302 && rt_random_below(&model->random, 4) == 0) {
        model->is_writer_gone = true;
    } else if (model->options.writer_closes && (what == 303 || model->is_writer_closing)) {
        writer_close(model);
        model_network_step(model);
    } else {
        model_network_step(model);
    }
}

struct model *model_run(uint64_t seed, const struct model_options *options) {
    struct model *model = RT_NEW(struct model);
    unsigned ensemble[SLOTS];
    model->options = *options;
    rt_random_seed(&model->random, seed);
    model->loss_percent = (unsigned)rt_random_below(&model->random, 3) * 4;
    for (unsigned i = 0; i < SLOTS; i++) ensemble[i] = i;
    model->metadata.segment_count = 1;
    memcpy(model->metadata.segments[0].bookies, ensemble, sizeof(ensemble));
    writer_begin(model, &model->writer, (struct ledger_end){-1, 0}, ensemble);
    for (unsigned i = 0; i < STEPS_MAX && !model->failure[0] && !is_over(model); i++) step(model);
    if (!model->failure[0]) model_check_end(model);
    return model;
}

void model_free(struct model *model) {
    rt_arena_fini(&model->arena);
    rt_free(model);
}
