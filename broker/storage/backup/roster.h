// Rosters: the names of an instance's manifests, and those of its holds. A listing may omit an
// object, but a GET does not. So each kind has a roster under a fixed name:
//
//   PREFIX/rosters/INSTANCE/manifests, PREFIX/rosters/INSTANCE/holds
//
// It has a line with the last part of each object's name. backup_list asks the store for each one
// that the listing of an instance lacks. A roster only adds to a listing, so one that is missing,
// damaged or archived counts as empty.
//
// If the store refuses to overwrite a roster, as under a retention policy, the next GENERATION is
// written: the same name with -1, -2 and so on. The last one counts, and none is ever deleted.
//
// Loop: that of the place's store.
#ifndef GEMINGA_BROKER_STORAGE_BACKUP_ROSTER_H
#define GEMINGA_BROKER_STORAGE_BACKUP_ROSTER_H

#include "broker/storage/backup/place.h"

// Like backup_save, for a manifest or a hold, but also rewrites the roster to list the existing
// objects and the new one. A manifest is stored after the roster. A hold is stored before the
// roster, since in most stores it protects its backup even without one; a roster error is still
// reported. `place` is borrowed, and its store must stay open, until `done`.
void backup_save_with_roster(const struct backup_place *place, struct backup_save *save,
                             enum backup_kind kind, const char *instance);

// For backup_list: calls `take` for each object that only the roster names, then `done`.
void backup_roster_consult(struct backup_listing *listing,
                           void (*take)(struct backup_listing *, const struct object_entry *),
                           void (*done)(struct backup_listing *, rt_err));

#endif
