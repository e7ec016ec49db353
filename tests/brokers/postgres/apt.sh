# Unpacks packages of Debian or Ubuntu into the current folder. Installing them would need root, and
# start their servers.
set -eu

# Only root can update the system's lists of packages.
mkdir -p apt/lists/partial
run_apt() {
    program=$1
    shift
    LC_ALL=C "$program" -o "Dir::State::Lists=$PWD/apt/lists" -o "Dir::Cache=$PWD/apt" "$@"
}

# This also fails if an unrelated source is unreachable. The download then still works.
run_apt apt-get -qq update || true

# Unpacks a package, and the libraries that it needs and this machine lacks. The large ones serve only
# PostgreSQL's JIT compiler and Perl.
unpack() {
    libraries=$(run_apt apt-get --simulate --no-install-recommends install "$1" |
        awk '/^Inst lib/ && $2 !~ /llvm|z3|perl/ && $3 !~ /^\[/ { print $2 }')

    run_apt apt-get -qq download "$1" $libraries
    for package in ./*.deb; do
        dpkg -x "$package" .
    done
    rm -rf ./*.deb apt usr/share/locale
}

# Makes an unpacked program available in the current folder.
expose() {
    cp run.sh "$1"
    chmod +x "$1"
    "./$1" --version
}
