#include "broker/backup/scrub.h"

#define ROUND_MS (30 * 24 * 3600 * 1000ULL)

static void pack_mark_unusable(struct backup_scrub *self, uint64_t pack, const char *reason) {
    const size_t at = backup_listing_find(self->packs, pack);
    if (at < self->packs->count ? self->is_unusable[at] : self->is_checkpoint) return;
    self->is_unusable[at] = true;
    if (self->found++) return;
    rt_why_write(&self->warning, "%s: %s",
                 backup_object_key(self->place, BACKUP_PACKS, self->base->instance, pack,
                                   self->packs->arena),
                 reason);
}

static void on_damage(struct backup_verify *verify, const char *key, const char *reason) {
    (void)key;
    pack_mark_unusable(rt_container_of(verify, struct backup_scrub, verify), verify->pack, reason);
}

// A pack that cannot be read now counts as unusable, because it is not known to be stored.
static void on_verified(struct backup_verify *verify, rt_err err) {
    struct backup_scrub *self = rt_container_of(verify, struct backup_scrub, verify);
    if (verify->is_interrupted) pack_mark_unusable(self, verify->pack, rt_err_text(err));
    self->verified_pack = verify->pack;
    if (self->found)
        rt_why_prepend(&self->warning, RT_ECORRUPT,
                       "earlier backups need %zu packs that cannot be read, so this one does "
                       "without them",
                       self->found);
    self->done(self);
}

void backup_scrub_start(struct backup_scrub *self) {
    const struct backup_listing *packs = self->packs;
    const uint64_t age_ms = self->now_ms > self->base->id ? self->now_ms - self->base->id : 0;
    self->is_unusable = rt_arena_zero(packs->arena, packs->count + 1, sizeof(bool));
    for (size_t i = 0; i < packs->count; i++) {
        if (packs->objects[i].is_archived)
            pack_mark_unusable(
                self, packs->objects[i].number,
                "it is in an archive; exclude backups from the bucket's archiving rules");
    }
    self->verify = (struct backup_verify){.place = self->place,
                                          .manifest = self->base,
                                          .is_partial = true,
                                          .share = (double)age_ms / (double)ROUND_MS,
                                          .damaged = on_damage,
                                          .done = on_verified};
    backup_verify_start(&self->verify);
}
