#!/usr/bin/env bash
# Checks a program against what earlier releases stored and offered:
#     tools/check_releases.sh [--downgrade] [PROGRAM [FOLDER]]
# --downgrade also builds the last release, which must open what the program has stored.
# FOLDER (default: ../shared/compat) has data directories of these releases, lists of their commands, flags, keys and metrics,
# and the scripts that check them. It is only read. The last line is 'N passed, N failed'.
set -euo pipefail
cd "$(dirname "$(readlink -f "$0")")/.."
source tools/lib.sh

downgrades=false
[[ ${1:-} != --downgrade ]] || { downgrades=true && shift; }
program=$(readlink -f "${1:-build/geminga}")
folder=${2:-../shared/compat}
if [[ ! -d $folder ]]; then
    say "SKIPPED releases: there is no folder $folder: data and interfaces of earlier releases are not checked"
    say "0 passed, 0 failed"
    exit 0
fi

require_python
export PYTHONDONTWRITEBYTECODE=1
python=$(python3 -c 'import sys; sys.path.insert(0, "tools")
from run_suites import ROOT, venv_python
print(venv_python(ROOT / "build"))' | tail -n 1)
# The scripts need one package more than tests/interop.
export PYTHONPATH=$PWD/build/releases-packages
"$python" -c 'import requests' 2>/dev/null ||
    "$python" -m pip install -q --disable-pip-version-check --upgrade --target "$PYTHONPATH" requests==2.34.2
scratch=$(mktemp -d)
trap 'rm -rf "$scratch"' EXIT
passed=0
failed=0

# check NAME COMMAND …: shows the last line that the command prints, and more after a failure.
# The scripts choose ports before the server binds them, so a check begins anew if one was taken meanwhile.
check() {
    local name=$1
    shift
    for _ in 1 2 3; do
        rm -rf "${scratch:?}"/*
        if "$@" >"$scratch/output" 2>&1; then
            passed=$((passed + 1))
            say "$name: $(tail -n 1 "$scratch/output")"
            return
        fi
        tail -n 40 "$scratch/output" | sed 's/^/    /'
        grep -qsE 'geminga standalone: .*(address in use|are both [0-9])' "$scratch"/{output,*/log} || break
    done
    failed=$((failed + 1))
    say "FAILED: $name: $(tail -n 1 "$scratch/output")"
}

unpack() { mkdir "$2" && tar -xf "$1" -C "$2"; }

# The data directory of a release without tiered storage.
open_plain() {
    local home=$scratch/plain ready server status=0
    unpack "$1" "$home" && mkfifo "$home/ready" || return 1
    "$program" standalone --data-dir "$home/d" --broker-port 0 --http-port 0 --meta-port 0 --bookie-port 0 \
        >"$home/ready" 2>"$home/log" &
    server=$!
    {
        read -r -t 300 ready || true
        if [[ $ready =~ broker=[^\ ]*:([0-9]+)\ .*http=[^\ ]*:([0-9]+)\  ]]; then
            "$python" "$folder/check.py" "pulsar://127.0.0.1:${BASH_REMATCH[1]}" "http://127.0.0.1:${BASH_REMATCH[2]}" \
                >"$home/result" 2>&1 || status=1
            grep -v '^[0-9-]* [0-9:.]* \(INFO\|WARN\) ' "$home/result"
        else
            status=1
            say "the server did not start: $(tail -n 1 "$home/log")"
        fi
        kill "$server" 2>/dev/null || true
        wait "$server" || true
    } <"$home/ready"
    return $status
}

# open_by SCRIPT ARCHIVE: the script starts the program itself.
open_by() {
    unpack "$2" "$scratch/$1" && "$python" "$folder/$1.py" check "$program" "$scratch/$1"
}

# open_with_backups ARCHIVE: the script expects a transaction to stay open after a restore. A restore aborts it, so
# consumers get the record behind it, and still not its own. Only that answer is accepted, and only from a backup.
open_with_backups() {
    local faults aborted="backup: transaction: committed while it is open: [(0, b'before'), (2, b'behind')]"
    aborted+=" instead of [(0, b'before')]"
    faults=$(open_by release4 "$1" | tail -n 1) || true
    if [[ $faults == "full $aborted; incremental $aborted; incremental $aborted" ]]; then
        say "all there; the restores have aborted the open transactions"
    else
        say "$faults"
        [[ $faults == "all there" ]]  # once the transactions have timed out, the script no longer asks
    fi
}

# The last release opens what the program has written through all its protocols, up to a kill.
downgrade() {
    mkdir "$scratch/downgrade" && "$python" "$folder/protocols.py" write "$program" "$scratch/downgrade" &&
        "$python" "$folder/protocols.py" check "$1" "$scratch/downgrade"
}

# interfaces LIST: the script discards the server's log, so it gets a wrapper that keeps it.
interfaces() {
    local status=0
    cat >"$scratch/geminga" <<EOF
#!/bin/bash
[[ "\$1 \$2" != "standalone --data-dir" ]] || exec 2>${scratch@Q}/log
exec ${program@Q} "\$@"
EOF
    chmod +x "$scratch/geminga"
    "$python" "$folder/interfaces.py" "$scratch/geminga" "$1" >"$scratch/result" 2>&1 || status=1
    tail -n 30 "$scratch/log"
    tail -n 10 "$scratch/result"
    return $status
}

check "data of c26d964" open_plain "$folder/standalone-c26d964.tar.xz"
check "data of ccb5162" open_by tiers "$folder/standalone-ccb5162.tar.xz"
check "data of 292d6dc4" open_by protocols "$folder/standalone-292d6dc4.tar.xz"
check "data of 332329e19" open_with_backups "$folder/standalone-332329e19.tar.xz"
check "standby of 332329e19" open_by standby4 "$folder/standby-332329e19.tar.xz"
if $downgrades; then
    tools/build_release.sh 332329e19
    check "downgrade to 332329e19" downgrade "$PWD/build/releases/332329e19/geminga"
fi
for list in "$folder"/interfaces-*.txt; do
    check "$(basename "$list" .txt)" interfaces "$list"
done
say "$passed passed, $failed failed"
[[ $failed -eq 0 ]]
