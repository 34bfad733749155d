// The routes of `geminga region export`: what a fenced cluster stores beyond the fork. They keep no
// state between requests, and change nothing but for recovering ledgers that were left open.
// Object storage is only read.
//
// fork    asked by the fenced cluster of the promoted one. The answer has the STANDBY_LEDGER
//         changes (changes.h) of the ledgers that were open at the cut. Then come the fronts: for
//         each topic such a change with the name of its managed ledger as the data, its oldest
//         ledger on the bookies as the id, and its newest ledger in place of the last entry
// export  answers with JSON:
//           forkMs   the time of the cut; with `pair` and `epoch` it identifies the fork
//           logs     for each managed ledger that may have entries beyond the fork, its ledgers on
//                    the bookies and its offloaded ones from the front on, as [id, first entry
//                    beyond the fork or -1, whether the front is gone]. A compacted ledger from
//                    after the fork has a fourth member: [the front, the newest ledger at the cut]
//           ends     for each ledger that was open at the cut, its last entry there
//           lost     a text for each ledger or record that cannot be read
//           lacking  has a member for each managed ledger that `lost` is about
//           changed  the paths that have changed; "PATH/*" if children were created or deleted
// tail    REQUEST  ledger id, first entry, and the name of its managed ledger behind its size
//         ANSWER   the number of the ledger's entries, that of the entries which follow, and these
//                  as a piece (broker/storage/backup/piece.h). If none follows although the ledger
//                  has the first one, that entry is unreadable, and the reason follows as text
//
// The numbers of `tail` are varints. Loop: the pair's.
#ifndef GEMINGA_BROKER_STANDBY_EXPORT_H
#define GEMINGA_BROKER_STANDBY_EXPORT_H

#include "broker/backup/tree.h"
#include "broker/standby/pair_internal.h"

void standby_fork_answer(struct standby_pair *pair, struct rt_http_request *request);
void standby_export_answer(struct standby_pair *pair, struct rt_http_request *request);
void standby_tail_answer(struct standby_pair *pair, struct rt_http_request *request);

// Appends each topic's front (oldest ledger on the bookies) for a standby being promoted.
void standby_fork_fronts_write(const struct backup_tree *tree, struct rt_buf *out);

// Returns false after refusing the request.
bool standby_export_admit(struct standby_pair *pair, struct rt_http_request *request);

#endif
