#!/usr/bin/env bash
# Lints what the build itself does not check: tools/lint.sh [BUILD]
# Shell scripts with shellcheck, Python with ruff and mypy, the chart with helm, and the lines of C that are newer
# than the commit below with clang-tidy, tests too. BUILD (default: build) is a configured build folder.
set -euo pipefail
cd "$(dirname "$(readlink -f "$0")")/.."
source tools/lib.sh

build=${1:-build}
tidy_since=c26d964c541a0f995a196d58f23646754b1aaa8a  # older lines are linted when they are changed
status=0

lint_shell() {
    local scripts
    mapfile -t scripts < <(git grep -lE '^#!.*(bash|/sh)$' -- ':!*.py')
    shellcheck -x "${scripts[@]}" tools/lib.sh
}

lint_python() {
    local venv=build/venv-lint
    if ! cmp -s tools/requirements-lint.txt "$venv/requirements.txt"; then
        rm -rf "$venv"
        python3 -m venv "$venv"
        "$venv/bin/pip" install -q --disable-pip-version-check -r tools/requirements-lint.txt
        cp tools/requirements-lint.txt "$venv/requirements.txt"
    fi
    "$venv/bin/ruff" check --config tools/pyproject.toml --no-cache tools tests k8s &&
        "$venv/bin/mypy" --config-file tools/pyproject.toml --cache-dir=/dev/null tools k8s/image
}

# clang-tidy reads whole files but reports changed lines only. Tests compile the two folders that are left out
# themselves, with headers of other projects.
lint_c() {
    git cat-file -e "$tidy_since^{commit}" 2>/dev/null || {
        say "no history back to $tidy_since: C is not linted"
        return 0
    }
    local found="$build/tidy/found.log"
    python3 tools/tidy_commands.py "$build"
    git diff -U0 "$tidy_since" -- '*.c' ':!tests/interop/c_client' ':!tests/interop/pulsar_cpp' |
        clang-tidy-diff-14.py -p1 -path "$build/tidy" -j "$(nproc)" -quiet -checks='-clang-analyzer-*' \
            -extra-arg=-Wno-string-concatenation -extra-arg=-Wno-unknown-warning-option -extra-arg=-Wno-ignored-optimization-argument \
            >"$found" 2>/dev/null || true
    if grep -E '(warning|error): ' "$found"; then return 1; fi
}

# helm comes from conda-forge if it is not installed.
lint_chart() {
    local prefix=build/helm helm
    helm=$(command -v helm || echo "$prefix/bin/helm")
    if [[ ! -x $helm ]] && ! { command -v micromamba >/dev/null &&
        micromamba create -y -q -p "$prefix" -c conda-forge kubernetes-helm >/dev/null 2>&1; }; then
        say "no helm, and no micromamba that gets it: k8s/chart is not checked"
        return 0
    fi
    k8s/test/check "$(readlink -f "$helm")"
}

lint_shell || status=1
lint_python || status=1
lint_chart || status=1
lint_c || status=1
exit $status
