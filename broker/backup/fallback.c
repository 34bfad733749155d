#include "broker/backup/fallback.h"

static void attempt_end(struct backup_fallback *self, rt_err err) {
    const bool may_go_on = err != RT_ECANCELED && err != RT_EUNREACHABLE;
    rt_arena_fini(&self->fetch.arena);
    if (err && may_go_on && self->tried < self->manifests->count) return backup_fallback_find(self);
    self->done(self, err ? 0 : self->fetch.object->number);
}

static void on_candidate_verified(struct backup_verify *verify, rt_err err) {
    attempt_end(rt_container_of(verify, struct backup_fallback, verify), err);
}

static void on_manifest_fetched(struct backup_fetch *fetch, rt_err err) {
    struct backup_fallback *self = rt_container_of(fetch, struct backup_fallback, fetch);
    if (!err && backup_manifest_gaps(&fetch->manifest, NULL)) err = RT_ECORRUPT;
    if (err) return attempt_end(self, err);
    self->verify = (struct backup_verify){
        .place = self->place, .manifest = &fetch->manifest, .done = on_candidate_verified};
    backup_verify_start(&self->verify);
}

void backup_fallback_find(struct backup_fallback *self) {
    self->fetch = (struct backup_fetch){
        .object = &self->manifests->objects[self->manifests->count - ++self->tried],
        .key = self->key,
        .done = on_manifest_fetched};
    backup_fetch(self->place, &self->fetch);
}
