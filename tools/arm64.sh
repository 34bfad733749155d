#!/usr/bin/env bash
# Builds Geminga for arm64 on this computer and tests it in the emulator qemu: tools/arm64.sh [SUITE ...]
set -euo pipefail
cd "$(dirname "$(readlink -f "$0")")/.."
source tools/lib.sh

usage() {
    say "usage: tools/arm64.sh [SUITE ...] | --packages"
    say "Builds build/arm64/geminga for arm64 with clang. In the emulator qemu, a standalone server then stores"
    say "and returns messages, and unit test suites run: unit/proto and unit/broker_dispatch, or those that are named."
    say "Simulations are too slow there. The first run takes about 20 minutes and 1 GB in build/arm64. It needs Debian; only"
    say "compiler, emulator and the packages with .proto files are installed on this computer."
    say "--packages writes the Debian packages and the container image geminga.tar to build/arm64 instead of running suites."
}

out=build/arm64
sysroot=$PWD/$out/sysroot
compiler=$PWD/$out/aarch64-linux-gnu-clang
suites=("$@")
[[ $# -gt 0 ]] || suites=(unit/proto unit/broker_dispatch)
emulator=(qemu-aarch64-static -L "$sysroot")

# Unpacks the arm64 versions of all libraries into a folder. dpkg does not learn of a second architecture.
make_sysroot() {
    local state=$PWD/$out/apt package link target libraries=(busybox-static)
    for package in "${packages_build[@]}" "${packages_test[@]}"; do
        [[ $package != lib*-dev && $package != uthash-dev ]] || libraries+=("$package")
    done
    [[ ! -e $sysroot/complete || $(<"$sysroot/complete") != "${libraries[*]}" ]] || return 0
    rm -rf "$sysroot"
    mkdir -p "$state"/{lists,archives}/partial "$sysroot"/{usr/lib,DEBIAN}
    ln -s usr/lib "$sysroot/lib"
    : >"$state/status"
    local apt=(apt-get -q -y -o APT::Architecture=arm64 -o APT::Architectures::=arm64 -o "Dir::State=$state"
        -o "Dir::State::status=$state/status" -o "Dir::Cache=$state" -o "Dir::Cache::archives=$state/archives"
        -o APT::Sandbox::User=root -o Acquire::Languages=none)
    "${apt[@]}" update
    "${apt[@]}" install --download-only --no-install-recommends "${libraries[@]}"
    for package in "$state"/archives/*.deb; do
        dpkg-deb --fsys-tarfile "$package" | tar -x --keep-directory-symlink -C "$sysroot"
        # dpkg-shlibdeps finds the dependencies of our packages here.
        dpkg-deb --info "$package" shlibs >>"$sysroot/DEBIAN/shlibs" 2>/dev/null || true
    done
    # Absolute links such as libz.so would lead out of the folder, and the linker would take the static library.
    find "$sysroot" -type l -lname '/*' -printf '%p\t%l\n' | while IFS=$'\t' read -r link target; do
        ln -sfn "$sysroot$target" "$link"
    done
    rm -rf "$state"
    echo "${libraries[*]}" >"$sysroot/complete"
}

# clang compiles for any processor. Debian's cross gcc is too old for that, but has the linker and the start files.
make_compiler() {
    printf '#!/bin/sh\nexec clang-22 --target=aarch64-linux-gnu --gcc-install-dir=%q "$@"\n' \
        "$(dirname "$(aarch64-linux-gnu-gcc -print-libgcc-file-name)")" >"$compiler"
    chmod +x "$compiler"
}

configure_arm64() {
    is_made_here "$out" || rm -rf "$out/CMakeCache.txt" "$out/CMakeFiles"
    cmake --preset release -B "$out" -DGEMINGA_LTO=OFF -DGEMINGA_CHECKS=OFF -DCMAKE_SYSTEM_NAME=Linux \
        -DCMAKE_SYSTEM_PROCESSOR=aarch64 -DCMAKE_C_COMPILER="$compiler" -DCMAKE_SYSROOT="$sysroot" \
        -DCMAKE_OBJCOPY=/usr/bin/aarch64-linux-gnu-objcopy -DCMAKE_STRIP=/usr/bin/aarch64-linux-gnu-strip \
        -DCMAKE_LIBRARY_ARCHITECTURE=aarch64-linux-gnu -DCMAKE_FIND_ROOT_PATH_MODE_PROGRAM=NEVER \
        -DCMAKE_FIND_ROOT_PATH_MODE_LIBRARY=ONLY -DCMAKE_FIND_ROOT_PATH_MODE_INCLUDE=ONLY \
        -DCMAKE_CROSSCOMPILING_EMULATOR="qemu-aarch64-static;-L;$sysroot" >"$out/configure.log" 2>&1 || {
        cat "$out/configure.log" >&2
        return 1
    }
}

# A standalone server stores messages, and a reader gets them.
try_messages() {
    local data server url read
    data=$(mktemp -d)
    "${emulator[@]}" "$out/geminga" standalone --data-dir "$data" --broker-port 0 --http-port 0 --meta-port 0 \
        --bookie-port 0 >"$out/standalone.log" 2>&1 &
    server=$!
    until grep -q 'is ready' "$out/standalone.log"; do
        kill -0 "$server" || die "the server has ended: $out/standalone.log"
        sleep 0.5
    done
    url=pulsar://$(grep -oP 'is ready broker=\K\S+' "$out/standalone.log")
    "${emulator[@]}" "$out/geminga" produce arm64 -m hello -n 100 --url "$url"
    read=$("${emulator[@]}" "$out/geminga" read arm64 -m earliest -n 100 --url "$url" | grep -c 'content:hello' || true)
    kill "$server"
    wait "$server" || die "the server ended with status $?: $out/standalone.log"
    rm -rf "$data"
    [[ $read == 100 ]] || die "$read of 100 messages were read"
    say "standalone: 100 messages sent and read"
}

make_packages() {
    install_missing dpkg-dev file
    ninja -C "$out" -j "${GEMINGA_JOBS:-$(nproc)}" geminga geminga_archive geminga_shared help_files
    (cd "$out" && DEB_HOST_ARCH=arm64 cpack -D CPACK_DEBIAN_PACKAGE_ARCHITECTURE=arm64 \
        -D "CPACK_DEBIAN_PACKAGE_SHLIBDEPS_PRIVATE_DIRS=$PWD;$sysroot/usr/lib/aarch64-linux-gnu")
    k8s/image/build --program "$out/geminga" --arm64 "$sysroot" "$out/geminga.tar"
}

[[ ${1:-} != -h && ${1:-} != --help ]] || { usage && exit 0; }
install_missing qemu-user-static gcc-aarch64-linux-gnu clang-22 ninja-build "${packages_protos[@]}"
require_python
require_cmake
make_sysroot
make_compiler
configure_arm64
if [[ ${1:-} == --packages ]]; then
    make_packages
    try_messages
    exit 0
fi
ninja -C "$out" -j "${GEMINGA_JOBS:-$(nproc)}" geminga "${suites[@]/\//_}"
try_messages
for suite in "${suites[@]}"; do
    "${emulator[@]}" "$out/tests/${suite%%/*}/${suite/\//_}"
done
