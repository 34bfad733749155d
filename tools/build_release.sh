#!/usr/bin/env bash
# Builds the program of an earlier release from the history, for tests of upgrades: tools/build_release.sh COMMIT
# It becomes build/releases/COMMIT/geminga, without optimisation.
set -euo pipefail
cd "$(dirname "$(readlink -f "$0")")/.."
source tools/lib.sh

[[ $# -eq 1 && $1 =~ ^[0-9a-f]+$ ]] || die "usage: tools/build_release.sh COMMIT"
folder=build/releases/$1
[[ ! -x $folder/geminga ]] || exit 0
git cat-file -e "$1^{commit}" 2>/dev/null || die "the history of this tree lacks $1"

require_build_tools
rm -rf "$folder"
mkdir -p "$folder/tree"
git archive "$1" | tar -x -C "$folder/tree"
{
    cmake -S "$folder/tree" -B "$folder/tree/build" -G Ninja -DCMAKE_BUILD_TYPE=None -DCMAKE_C_FLAGS=-w \
        -DGEMINGA_TESTS=OFF -DGEMINGA_LTO=OFF -DGEMINGA_CHECKS=OFF &&
        ninja -C "$folder/tree/build" -j "${GEMINGA_JOBS:-$(nproc)}" geminga
} >"$folder/build.log" 2>&1 || die "the build of $1 failed: $(tail -n 20 "$folder/build.log")"
mv "$folder/tree/build/geminga" "$folder"
rm -r "$folder/tree"
