# shellcheck shell=bash disable=SC2034  # the scripts that source this use the variables
# Shared by ./run, ./test, ./bench and .ci/run: what must be installed, configuring, building.
# Sourced with the working directory at the root of the tree.

source tools/toolchain.sh

# These have the .proto files that the program embeds. A build for another processor takes them from this computer, too.
packages_protos=(libprotobuf-dev golang-github-gogo-googleapis-dev)
# Debian's gcc brings binutils. The compiler of the build is that of tools/toolchain.sh.
packages_build=(gcc libc6-dev ninja-build uthash-dev
    libnng-dev librocksdb-dev liblz4-dev libsnappy-dev libzstd-dev zlib1g-dev libyaml-dev libexpat1-dev
    libssl-dev libcrypt-dev libjemalloc-dev libjansson-dev libcurl4-openssl-dev "${packages_protos[@]}")
packages_test=(libcriterion-dev git openssl mold python3-venv curl nng-utils kcat mosquitto-clients amqp-tools)
packages_interop=(libzookeeper-mt-dev g++ make haproxy libpaho-mqtt-dev)
packages_browser=(chromium)  # for wide/console_browser and wide/foreign_page
packages_bench=(fio strace)
packages_clang=(clang-22 lld-22 llvm-22 libclang-rt-22-dev)
packages_lint=(clang-format-22 clang-tidy-22 shellcheck)

say() { printf '%s\n' "$*"; }

die() {
    printf '%s: %s\n' "${0##*/}" "$*" >&2
    exit 1
}

# Prints debian, fedora, suse, arch or alpine, also for a distribution that derives from one; or else nothing.
linux_family() (
    file=${GEMINGA_OS_RELEASE:-/etc/os-release} ID='' ID_LIKE=''
    # shellcheck source=/dev/null
    [[ ! -r $file ]] || source "$file"
    for name in $ID $ID_LIKE; do
        case $name in
            debian | ubuntu) say debian && break ;;
            fedora | suse | arch | alpine) say "$name" && break ;;
        esac
    done
)

# Installs those of the named Debian packages that are missing; touches no network when none is.
install_missing() {
    if [[ $(linux_family) != debian ]]; then
        source tools/other_linux.sh
        name_missing "$(linux_family)" "$@"
        return 0
    fi
    local package missing=()
    for package in "$@"; do
        [[ "$(dpkg-query -W -f='${db:Status-Status}' "$package" 2>/dev/null)" == installed ]] ||
            missing+=("$package")
    done
    [[ ${#missing[@]} -gt 0 ]] || return 0
    local as_root=()
    if [[ $EUID -ne 0 ]]; then
        command -v sudo >/dev/null ||
            die "missing packages, and neither root nor sudo to install them:" \
                "as root, run: apt-get install ${missing[*]}"
        as_root=(sudo)
    fi
    say "Installing: ${missing[*]}"
    "${as_root[@]}" apt-get update -q ||
        say "apt-get update failed; trying with the package lists at hand"
    "${as_root[@]}" env DEBIAN_FRONTEND=noninteractive \
        apt-get install -q -y --no-install-recommends "${missing[@]}" ||
        die "apt-get could not install: ${missing[*]}. On Ubuntu, first run: sudo add-apt-repository universe"
}

# Where a preset builds.
build_dir() {
    if [[ $1 == release ]]; then say build; else say "build/$1"; fi
}

packages_of_preset() {
    case $1 in
        release | debug | asan | tsan) ;;
        clang | fuzz) printf '%s\n' "${packages_clang[@]}" ;;
        *) die "unknown preset '$1': say release, debug, asan, tsan, clang or fuzz" ;;
    esac
}

# is_configured DIR [-DNAME=VALUE …]: whether DIR has a build with these settings.
is_configured() {
    local dir=$1 setting
    [[ -f $dir/build.ninja && -f $dir/CMakeCache.txt ]] || return 1
    for setting in "${@:2}"; do
        setting=${setting#-D}
        grep -qE "^${setting%%=*}:[A-Z]+=${setting#*=}\$" "$dir/CMakeCache.txt" || return 1
    done
}

# Not so for the build folder of a tree that was moved or copied, nor for one of another CMake, which has chosen the
# compiler of its time.
is_made_here() {
    [[ $(cmake --version) =~ [0-9]+\.[^[:space:]]+ && -d $1/CMakeFiles/${BASH_REMATCH[0]} ]] &&
        grep -qsxF "CMAKE_HOME_DIRECTORY:INTERNAL=$PWD" "$1/CMakeCache.txt"
}

# configure PRESET [-DNAME=VALUE …]: runs CMake unless the build folder exists and has these settings
# already. Other settings of an existing build folder, chosen by hand, stay. Ninja runs CMake again
# when a CMakeLists.txt has changed.
configure() {
    local dir preset=$1
    dir=$(build_dir "$preset")
    set -- -DGEMINGA_SERVER=ON "${@:2}"
    is_made_here "$dir" || rm -rf "$dir/CMakeCache.txt" "$dir/CMakeFiles" "$dir/build.ninja"
    if is_configured "$dir" "$@"; then return 0; fi
    mkdir -p "$dir"
    local how=(--preset "$preset")
    [[ ! -f $dir/CMakeCache.txt ]] || how=("$dir")
    cmake "${how[@]}" "$@" >"$dir/configure.log" 2>&1 || {
        cat "$dir/configure.log" >&2
        return 1
    }
}

# build PRESET [TARGET …]: says so when there was nothing to do.
build() {
    local dir log
    dir=$(build_dir "$1")
    log="$dir/build.log"
    ninja -C "$dir" -j "${GEMINGA_JOBS:-$(nproc)}" "${@:2}" 2>&1 | tee "$log" ||
        return 1
    if grep -q 'no work to do' "$log"; then say "$dir is up to date: nothing was rebuilt."; fi
}
