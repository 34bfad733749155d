#include "broker/storage/offload/upload.h"

#include <inttypes.h>

#include "runtime/mem.h"

enum { READ_ENTRIES = 5000, READ_BYTES = 2 << 20 };

// ENDING

static void upload_end(struct offload_upload *upload) {
    if (upload->source) ledger_free(upload->source);
    upload->source = NULL;
    offload_writer_fini(&upload->writer);
    offload_fine_writer_fini(&upload->fine);
    rt_buf_fini(&upload->buffers[0]);
    rt_buf_fini(&upload->buffers[1]);
    rt_buf_fini(&upload->index);
    upload->done(upload, upload->err);
}

static void on_upload_aborted(struct object_put *put, rt_err err) {
    (void)err;  // the next attempt deletes what is left
    upload_end(rt_container_of(put, struct offload_upload, put));
}

// Ends the upload once nothing is in flight.
static void upload_stop(struct offload_upload *upload) {
    if (upload->is_reading || upload->is_writing) return;
    if (!upload->is_put) return upload_end(upload);
    upload->is_put = false;
    upload->put.done = on_upload_aborted;
    object_put_abort(&upload->put);
}

static void upload_fail(struct offload_upload *upload, rt_err err, const struct rt_why *why) {
    if (!upload->err && why) upload->why = *why;
    if (!upload->err) upload->err = err;
    upload_stop(upload);
}

static void store_failed(struct offload_upload *upload, rt_err err, const struct rt_why *why) {
    if (!upload->err) upload->is_of_store = true;
    upload_fail(upload, err, why);
}

void offload_upload_cancel(struct offload_upload *upload) {
    upload->is_canceled = true;
}

static bool stop_if_failed(struct offload_upload *upload) {
    if (upload->is_canceled && !upload->err) upload->err = RT_ECANCELED;
    if (upload->err) upload_stop(upload);
    return upload->err != RT_OK;
}

// COMPARING the objects with what was sent

static rt_err uploaded_object_verify(struct object_get *get, uint64_t size,
                                     struct rt_bytes wanted) {
    const char *version = object_get_field(get, "s3managedledgeroffloaderformatversion");
    if (get->object_size != size)
        return rt_why_set(&get->why, RT_ECORRUPT, "%s has %" PRIu64 " bytes instead of %" PRIu64,
                          get->key, get->object_size, size);
    if (!version || !rt_bytes_equal(rt_bytes_of(version), RT_BYTES_LITERAL("1")))
        return rt_why_set(&get->why, RT_ECORRUPT, "the store has lost the metadata of %s",
                          get->key);
    if (rt_bytes_equal(rt_slice_bytes(get->data), wanted)) return RT_OK;
    return rt_why_set(&get->why, RT_ECORRUPT, "%s has other bytes than were sent", get->key);
}

static void uploaded_object_read_back(struct offload_upload *upload, const char *key,
                                      uint64_t offset, size_t size,
                                      void (*done)(struct object_get *get, rt_err err)) {
    upload->is_reading = true;
    upload->get = (struct object_get){.key = key, .offset = offset, .size = size, .done = done};
    object_get(upload->store, &upload->get);
}

// Returns whether the upload goes on.
static bool comparison_complete(struct offload_upload *upload, rt_err err, uint64_t size,
                                struct rt_bytes wanted) {
    upload->is_reading = false;
    if (!err) err = uploaded_object_verify(&upload->get, size, wanted);
    rt_slice_drop(&upload->get.data);
    if (err) store_failed(upload, err, &upload->get.why);
    return !err && !stop_if_failed(upload);
}

static void on_data_compared(struct object_get *get, rt_err err) {
    struct offload_upload *upload = rt_container_of(get, struct offload_upload, get);
    struct rt_bytes tail = rt_buf_bytes(&upload->buffers[!upload->filling]);
    if (comparison_complete(upload, err, upload->size, tail)) upload_end(upload);
}

static void on_index_compared(struct object_get *get, rt_err err) {
    struct offload_upload *upload = rt_container_of(get, struct offload_upload, get);
    if (!comparison_complete(upload, err, upload->index.size, rt_buf_bytes(&upload->index))) return;
    // The last bytes that were sent are still in memory.
    size_t tail = upload->buffers[!upload->filling].size;
    uploaded_object_read_back(upload, upload->keys.data, upload->size - tail, tail,
                              on_data_compared);
}

// SENDING

static void put_begin(struct offload_upload *upload, const char *key, const char *role,
                      uint64_t size, void (*done)(struct object_put *put, rt_err err)) {
    struct object_field *fields = upload->fields;
    fields[0] = (struct object_field){"s3managedledgeroffloaderformatversion", "1"};
    fields[1] =
        (struct object_field){"s3managedledgeroffloadersoftwareversion", upload->storage->version};
    fields[2] = (struct object_field){"pulsarclustername", upload->storage->cluster};
    fields[3] = (struct object_field){"managedledgername", upload->managed_name};
    fields[4] = (struct object_field){"role", role};
    fields[5] = (struct object_field){OFFLOAD_INSTANCE_FIELD, upload->instance};
    upload->put = (struct object_put){.key = key,
                                      .metadata = fields,
                                      .metadata_count = *upload->instance ? 6 : 5,
                                      .size = size,
                                      .done = done};
    upload->is_put = true;
    object_put_begin(upload->store, &upload->put);
}

static void on_index_put(struct object_put *put, rt_err err) {
    struct offload_upload *upload = rt_container_of(put, struct offload_upload, put);
    bool is_written = upload->is_writing;
    upload->is_writing = false;
    if (err && !is_written) upload->is_put = false;  // the end has failed
    if (err) return store_failed(upload, err, &put->why);
    if (is_written && stop_if_failed(upload)) return;
    if (is_written) return object_put_end(put);
    upload->is_put = false;
    if (stop_if_failed(upload)) return;
    uploaded_object_read_back(upload, upload->keys.index, 0, upload->index.size, on_index_compared);
}

static void index_put(struct offload_upload *upload) {
    const struct offload_index index = {
        .ledger = *ledger_metadata(upload->source),
        .data_size = upload->size,
        .block_header_size = OFFLOAD_BLOCK_HEADER_SIZE,
        .blocks = (const struct offload_block *)(const void *)upload->writer.blocks.data,
        .block_count = upload->writer.blocks.size / sizeof(struct offload_block)};
    offload_fine_writer_end(&upload->fine, &index, &upload->index);
    put_begin(upload, upload->keys.index, "index", upload->index.size, on_index_put);
    upload->is_writing = true;
    upload->piece = rt_buf_bytes(&upload->index);
    object_put_write(&upload->put, &upload->piece, 1);
}

static void on_data_ended(struct object_put *put, rt_err err) {
    struct offload_upload *upload = rt_container_of(put, struct offload_upload, put);
    upload->is_put = false;
    if (err) return store_failed(upload, err, &put->why);
    if (stop_if_failed(upload)) return;
    upload->size = upload->writer.size;
    index_put(upload);
}

static void upload_continue(struct offload_upload *upload);

static void on_data_written(struct object_put *put, rt_err err) {
    struct offload_upload *upload = rt_container_of(put, struct offload_upload, put);
    upload->is_writing = false;
    if (err) return store_failed(upload, err, &put->why);
    if (!stop_if_failed(upload)) upload_continue(upload);
}

// READING THE LEDGER

static rt_err entries_buffer(struct offload_upload *upload) {
    const struct ledger_read *read = &upload->read;
    struct rt_buf *out = &upload->buffers[upload->filling];
    rt_err err = RT_OK;
    for (unsigned i = 0; i < read->count && !err; i++) {
        if (read->entries[i].entry != upload->writer.next)
            return rt_why_set(&upload->why, RT_ECORRUPT,
                              "the bookies gave entry %" PRId64 " of ledger %" PRId64
                              " instead of %" PRId64,
                              read->entries[i].entry, upload->ledger, upload->writer.next);
        struct rt_bytes entry = rt_slice_bytes(read->entries[i].payload);
        err = offload_writer_add(&upload->writer, entry, out);
        if (!err)
            offload_fine_writer_add(
                &upload->fine, upload->writer.size - entry.size - OFFLOAD_ENTRY_HEADER_SIZE, entry);
    }
    if (err)
        rt_why_write(&upload->why,
                     "ledger %" PRId64 ", entry %" PRId64
                     ": the ledger is longer than its metadata say",
                     upload->ledger, upload->writer.next);
    return err;
}

static void on_entries_read(struct ledger_read *read, rt_err err) {
    struct offload_upload *upload = rt_container_of(read, struct offload_upload, read);
    struct rt_why why = {""};
    upload->is_reading = false;
    if (err) {
        rt_why_write(&why, "reading entry %" PRId64 " of ledger %" PRId64 " from the bookies: %s",
                     upload->writer.next, upload->ledger, rt_err_name(err));
        ledger_read_fini(read);
        return upload_fail(upload, err, &why);
    }
    err = entries_buffer(upload);
    ledger_read_fini(read);
    if (err) return upload_fail(upload, err, NULL);
    if (!stop_if_failed(upload)) upload_continue(upload);
}

static void entries_read(struct offload_upload *upload) {
    int64_t left = upload->writer.entries - upload->writer.next;
    upload->is_reading = true;
    upload->read = (struct ledger_read){
        .first = upload->writer.next,
        .count_max = left < READ_ENTRIES ? (unsigned)left : READ_ENTRIES,
        .size_max = READ_BYTES,
    };
    ledger_read(upload->source, &upload->read, on_entries_read);
}

static void data_end(struct offload_upload *upload) {
    if (offload_writer_is_done(&upload->writer)) {
        if (!upload->store) return upload_end(upload);
        upload->put.done = on_data_ended;
        return object_put_end(&upload->put);
    }
    rt_why_write(&upload->why, "ledger %" PRId64 " is shorter than its metadata say",
                 upload->ledger);
    upload_fail(upload, RT_ECORRUPT, NULL);
}

// Sends the buffer that was filled, and fills the other one meanwhile.
static void upload_continue(struct offload_upload *upload) {
    struct rt_buf *full = &upload->buffers[upload->filling];
    if (upload->is_reading || upload->is_writing) return;
    if (!upload->store) rt_buf_clear(full);
    if (!full->size) {
        if (upload->writer.next < upload->writer.entries) return entries_read(upload);
        return data_end(upload);
    }
    upload->filling = !upload->filling;
    rt_buf_clear(&upload->buffers[upload->filling]);
    upload->is_writing = true;
    upload->piece = rt_buf_bytes(full);
    object_put_write(&upload->put, &upload->piece, 1);
    if (upload->writer.next < upload->writer.entries) entries_read(upload);
}

static void on_ledger_opened(struct ledger_open *open, rt_err err) {
    struct offload_upload *upload = rt_container_of(open, struct offload_upload, open);
    if (err) return upload_fail(upload, err, &open->why);
    upload->source = open->ledger;
    if (stop_if_failed(upload)) return;
    int64_t entries = ledger_last_confirmed(upload->source) + 1;
    uint64_t payload = (uint64_t)ledger_length(upload->source);
    if (!entries || entries < upload->entries_min) {
        rt_why_write(&upload->why,
                     "ledger %" PRId64 " has %" PRId64 " entries, and the topic expects %" PRId64,
                     upload->ledger, entries, upload->entries_min);
        return upload_fail(upload, RT_ECORRUPT, NULL);
    }
    offload_writer_init(&upload->writer, entries, payload, upload->block_max);
    offload_fine_writer_init(&upload->fine, payload);
    if (!upload->store) return upload_continue(upload);
    put_begin(upload, upload->keys.data, "data",
              payload + (uint64_t)entries * OFFLOAD_ENTRY_HEADER_SIZE + OFFLOAD_BLOCK_HEADER_SIZE,
              on_data_written);
    upload_continue(upload);
}

void offload_upload_start(struct offload_upload *upload) {
    upload->err = RT_OK;
    ledger_open(upload->ledgers, &upload->open, upload->ledger, upload->password, LEDGER_RECOVER,
                on_ledger_opened);
}
