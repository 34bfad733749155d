#include "broker/backup/checkpoint.h"

static void checkpoint_finish(struct backup_checkpoint *self) {
    self->size = self->bytes.size;
    rt_buf_fini(&self->bytes);
    rt_arena_fini(&self->arena);
    self->done(self);
}

static void on_checkpoint_saved(struct backup_save *save, rt_err err) {
    (void)err;
    checkpoint_finish(rt_container_of(save, struct backup_checkpoint, save));
}

static void save_when_ready(struct backup_checkpoint *self) {
    if (--self->waits) return;
    if (self->is_given_up || self->is_too_large) return checkpoint_finish(self);
    const char *key = backup_object_key(self->place, BACKUP_CHECKPOINTS, self->manifest.instance,
                                        self->manifest.id, &self->arena);
    self->save = (struct backup_save){
        .key = key, .bytes = rt_buf_bytes(&self->bytes), .done = on_checkpoint_saved};
    backup_save(self->place, &self->save);
}

static void encode_run(struct rt_work *work) {
    struct backup_checkpoint *self = rt_container_of(work, struct backup_checkpoint, work);
    self->is_too_large = backup_manifest_encode(&self->manifest, &self->bytes) != RT_OK;
}

static void on_checkpoint_encoded(struct rt_work *work) {
    save_when_ready(rt_container_of(work, struct backup_checkpoint, work));
}

void backup_checkpoint_start(struct backup_checkpoint *self) {
    self->waits++;
    rt_work_submit(&self->work, rt_loop_current(), encode_run, on_checkpoint_encoded,
                   "backup.checkpoint");
}

void backup_checkpoint_pack_ended(struct backup_checkpoint *self, rt_err err) {
    self->is_given_up |= err != RT_OK;
    save_when_ready(self);
}
