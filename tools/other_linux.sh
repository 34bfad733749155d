# shellcheck shell=bash
# Names what has to be installed on a Linux without Debian's packages. tools/lib.sh sources this. Nothing is installed.

# Debian's package; the command or header that shows it to be there; the packages of Fedora, openSUSE and Arch.
package_names='
gcc                   gcc                  gcc              gcc                gcc
libc6-dev             stdio.h              glibc-devel      glibc-devel        glibc
ninja-build           ninja                ninja-build      ninja              ninja
uthash-dev            uthash.h             uthash-devel     uthash-devel       uthash
libnng-dev            nng/nng.h            nng-devel        nng-devel          nng
librocksdb-dev        rocksdb/c.h          rocksdb-devel    rocksdb-devel      rocksdb
liblz4-dev            lz4.h                lz4-devel        liblz4-devel       lz4
libsnappy-dev         snappy-c.h           snappy-devel     snappy-devel       snappy
libzstd-dev           zstd.h               libzstd-devel    libzstd-devel      zstd
zlib1g-dev            zlib.h               zlib-devel       zlib-devel         zlib
libssl-dev            openssl/ssl.h        openssl-devel    libopenssl-devel   openssl
libcrypt-dev          crypt.h              libxcrypt-devel  libxcrypt-devel    libxcrypt
libjemalloc-dev       jemalloc/jemalloc.h  jemalloc-devel   jemalloc-devel     jemalloc
libjansson-dev        jansson.h            jansson-devel    libjansson-devel   jansson
libexpat1-dev         expat.h              expat-devel      libexpat-devel     expat
libyaml-dev           yaml.h               libyaml-devel    libyaml-devel      libyaml
libcurl4-openssl-dev  curl/curl.h          libcurl-devel    libcurl-devel      curl
libprotobuf-dev       google/protobuf/descriptor.proto  protobuf-devel  protobuf-devel  protobuf
golang-github-gogo-googleapis-dev  google/type/datetime.proto  python3-googleapis-common-protos  python3-googleapis-common-protos  python-googleapis-common-protos'

# Asking the compiler also finds a library that was built from source, and reads a .proto file like a header.
has_command_or_header() {
    local site_packages=(/usr/lib/python3*/site-packages)
    case $1 in
        *.h) gcc -E -include "$1" -x c /dev/null ;;
        *.proto) gcc -E -include "$1" -x c /dev/null "${site_packages[@]/#/-I}" ;;
        *) command -v "$1" ;;
    esac >/dev/null 2>&1
}

refuse_musl() {
    die "Geminga needs glibc, and Alpine has musl. Use a Debian container, or as root:
    apk add debootstrap
    debootstrap trixie /opt/debian
    mount -t proc proc /opt/debian/proc
    cp -a . /opt/debian/geminga
    chroot /opt/debian /geminga/run"
}

# name_missing FAMILY DEBIAN_PACKAGE ...: ends the script with the command that installs what is missing.
name_missing() {
    local column advice note='' package row missing=() unchecked=()
    case $1 in
        fedora) column=2 advice='sudo dnf install' note="RHEL and its rebuilds need EPEL and CRB for some of them." ;;
        suse) column=3 advice='sudo zypper install' ;;
        arch) column=4 advice='sudo pacman -S --needed' note="If pacman does not find nng, take it from the AUR." ;;
        alpine) refuse_musl ;;
        *) column=1 advice='the packages with these commands and headers:' ;;
    esac
    for package in "${@:2}"; do
        if ! read -ra row < <(grep "^$package " <<<"$package_names"); then
            unchecked+=("$package")
        elif ! has_command_or_header "${row[1]}"; then
            missing+=("${row[column]}")
        fi
    done
    [[ ${#unchecked[@]} -eq 0 ]] || say "Also needed, and not checked here, by their names in Debian: ${unchecked[*]}"
    [[ ${#missing[@]} -eq 0 ]] || die "install what is missing, and run this again:
    $advice ${missing[*]}${note:+$'\n'$note}"
}
