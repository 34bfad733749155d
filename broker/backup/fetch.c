#include "broker/backup/fetch.h"

static void decode_run(struct rt_work *work) {
    struct backup_fetch *fetch = rt_container_of(work, struct backup_fetch, work);
    rt_arena_fini(&fetch->arena);
    fetch->err = backup_manifest_decode_checked(&fetch->load, fetch->object, &fetch->arena,
                                                &fetch->manifest, &fetch->why);
    if (!fetch->err && fetch->key)
        backup_manifest_unlock(&fetch->manifest, fetch->key, &fetch->arena);
    rt_buf_fini(&fetch->load.bytes);
}

static void on_manifest_decoded(struct rt_work *work) {
    struct backup_fetch *fetch = rt_container_of(work, struct backup_fetch, work);
    fetch->done(fetch, fetch->err);
}

static void on_object_loaded(struct backup_load *load, rt_err err) {
    struct backup_fetch *fetch = rt_container_of(load, struct backup_fetch, load);
    if (!err)
        return rt_work_submit(&fetch->work, rt_loop_current(), decode_run, on_manifest_decoded,
                              "backup.manifest");
    rt_buf_fini(&load->bytes);
    fetch->why = load->get.why;
    fetch->done(fetch, err);
}

void backup_fetch(const struct backup_place *place, struct backup_fetch *fetch) {
    fetch->why.text[0] = '\0';
    fetch->load = (struct backup_load){.key = fetch->object->key, .done = on_object_loaded};
    backup_load(place, &fetch->load);
}
