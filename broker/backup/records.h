// The records of backups in the metadata service. None of them is part of a backup.
//
// The pin (PROTO_PIN_PATH below the ledgers' root) has the progress of the running backup as JSON.
//
// THE CALL is {"attempt": N, "stage": S}. Each loop of each broker ANSWERS in a record
// "BROKER-LOOP" with {"attempt": N, "stage": S, "broker": ID, "loops": COUNT, "parts": COUNT}.
//
//   call     the loop                                                  answers
//   READY    does nothing                                              READY
//   PAUSE    completes no more adds, and notes the ends of its ledgers  PAUSE
//   RESUME   goes on, and writes these ends to records "BROKER-LOOP-PART"  RESUME
//   other    goes on
//
// A loop that has gone on by itself before RESUME answers BROKEN. A part has varints: the attempt,
// and for each ledger its id, its number of entries and its length.
//
// The call is also the lock by which cuts take turns. In a SERIES of cuts it has "series": true,
// and from PAUSE on perhaps "partial": true. A loop then writes only the ends that have changed
// since it last paused for the series. Its answers name that attempt as "since", or 0 if it cannot
// tell the changes, and say with "grown" whether there are any. RESUME repeats the "since" of
// PAUSE, so a loop that has restarted in between is noticed.
#ifndef GEMINGA_BROKER_BACKUP_RECORDS_H
#define GEMINGA_BROKER_BACKUP_RECORDS_H

#define BACKUP_RECORDS "/admin/backup"
#define BACKUP_STATUS_PATH BACKUP_RECORDS "/status"  // the only one that is not ephemeral
#define BACKUP_CALL_PATH BACKUP_RECORDS "/call"
#define BACKUP_ANSWERS BACKUP_RECORDS "/answers/"
#define BACKUP_ENDS BACKUP_RECORDS "/ends/"

enum backup_stage { BACKUP_OFF, BACKUP_READY, BACKUP_PAUSE, BACKUP_RESUME, BACKUP_BROKEN };

enum { BACKUP_PAUSE_MAX_MS = 200 };

#endif
