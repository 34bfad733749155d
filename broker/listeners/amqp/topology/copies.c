// Passes a topology writer's changes to the other loops, in rounds. The jobs are answered only when
// every loop has applied the round's changes. So a client that has its answer sees the change
// through any connection to this broker.
#include "broker/listeners/amqp/topology/writer.h"
#include "proto/amqp/tables.h"

enum { CHANGES_PER_TURN = 1000 };

static void change_write(struct rt_buf *out, const struct broker_folder_record *change) {
    struct rt_writer w = rt_writer_into(out);
    proto_amqp_write_long(&w, change->key);
    proto_amqp_write_long(&w, change->data);
    rt_write_be32(&w, (uint32_t)change->version);
    rt_write_u8(&w, change->exists);
    rt_write_u8(&w, change->was_lost);
}

static struct broker_folder_record change_read(struct rt_reader *r) {
    struct broker_folder_record change;
    change.key = proto_amqp_read_long(r);
    change.data = proto_amqp_read_long(r);
    change.version = (int32_t)rt_read_be32(r);
    change.exists = rt_read_u8(r);
    change.was_lost = rt_read_u8(r);
    return change;
}

void amqp_copies_queue_change(struct amqp_writer *writer,
                              const struct broker_folder_record *change) {
    for (unsigned i = 1; i < writer->server->service->count; i++) {
        if (writer->copies[i].has_snapshot) change_write(&writer->copies[i].unsent, change);
    }
}

static void snapshot_write(struct rt_buf *out, const struct amqp_model *model) {
    for (const struct amqp_item *item = model->items; item; item = item->hh.next) {
        const struct broker_folder_record change = {.key = RT_BYTES(item->key.text, AMQP_KEY_SIZE),
                                                    .data = item->data,
                                                    .version = item->version,
                                                    .exists = true};
        change_write(out, &change);
    }
}

static void on_loop_applied_changes(struct rt_task *task) {
    struct amqp_copy *copy = rt_container_of(task, struct amqp_copy, task);
    struct amqp_writer *writer = copy->writer;
    rt_buf_fini(&copy->sent);
    if (copy->end) copy->vhost = NULL;
    if (--writer->copies_awaited) return;
    amqp_jobs_answer(&writer->answering);
    amqp_writer_step_soon(writer);
}

// Runs on the loop of the copy.
static void changes_apply(struct rt_task *task) {
    struct amqp_copy *copy = rt_container_of(task, struct amqp_copy, task);
    struct amqp_vhost *vhost = copy->vhost;
    struct rt_reader r =
        rt_reader_over(rt_bytes_skip(rt_buf_bytes(&copy->sent), copy->applied_size));
    for (unsigned i = 0; i < CHANGES_PER_TURN && rt_reader_left(&r); i++) {
        const struct broker_folder_record change = change_read(&r);
        // The topology writer has already logged any error.
        RT_IGNORE(amqp_model_apply(&vhost->model, &change));
    }
    copy->applied_size = copy->sent.size - rt_reader_left(&r);
    if (rt_reader_left(&r)) return rt_defer(vhost->server->loop, task);
    if (copy->end) {
        amqp_vhost_end(vhost, copy->end);
    } else if (!vhost->is_ready) {
        vhost->is_ready = true;
        amqp_vhost_step_soon(vhost);
    }
    rt_task_init(task, on_loop_applied_changes, "amqp.copy_applied");
    rt_post(vhost->server->all->loop, task);
}

static void copy_send(struct amqp_writer *writer, struct amqp_copy *copy) {
    if (!copy->has_snapshot && !writer->end) snapshot_write(&copy->unsent, &writer->vhost->model);
    *copy = (struct amqp_copy){.writer = writer,
                               .vhost = copy->vhost,
                               .has_snapshot = true,
                               .sent = copy->unsent,
                               .end = writer->end};
    writer->copies_awaited++;
    rt_task_init(&copy->task, changes_apply, "amqp.copy");
    rt_post(copy->vhost->server->loop, &copy->task);
}

void amqp_copies_flush(struct amqp_writer *writer) {
    if (writer->copies_awaited) return;
    for (unsigned i = 1; i < writer->server->service->count; i++) {
        struct amqp_copy *copy = &writer->copies[i];
        if (copy->vhost && (copy->unsent.size || !copy->has_snapshot || writer->end))
            copy_send(writer, copy);
    }
    rt_list_splice(&writer->answering, &writer->finished);
    if (!writer->copies_awaited) amqp_jobs_answer(&writer->answering);
}
