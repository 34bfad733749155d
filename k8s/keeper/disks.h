// The number of bookies by the use of their disks.
//
// At least `least` bookies stay below the share `high`, so that new ledgers find room. A bookie
// leaves when all disks are below `low`, and stay so on average without that bookie. `low` is well
// below `high`, so a bookie that came does not leave again at once.
#ifndef GEMINGA_K8S_KEEPER_DISKS_H
#define GEMINGA_K8S_KEEPER_DISKS_H

struct keeper_disk {
    double used, total;  // bytes; total 0: unknown
};

struct keeper_disk_rule {
    int least, most;   // number of bookies; most 0: the rule is off
    double high, low;  // shares from 0 to 1
};

// Returns the number of bookies that the disks call for: `count`, one more or one fewer. Nothing
// changes while the use of a disk is unknown.
int keeper_disks_need(const struct keeper_disk_rule *rule, const struct keeper_disk *disks,
                      int count);
// Returns `count`, clamped to the limits of the rule.
int keeper_disks_limit(const struct keeper_disk_rule *rule, int count);
// Returns the number of bookies to use until the disks have called for one: no bookie leaves before
// their use is known.
int keeper_disks_first(const struct keeper_disk_rule *rule, int wanted, int replicas);

#endif
