# Unpacks Debian's or Ubuntu's PostgreSQL into the current folder. Installing it would need root,
# and start a server.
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

server=$(run_apt apt-cache depends postgresql | sed -n 's/.*Depends: \(postgresql-[0-9]*\)$/\1/p')
: "${server:?apt has no package postgresql}"

# The libraries that this machine lacks. The large ones serve only the JIT compiler and Perl.
libraries=$(run_apt apt-get --simulate --no-install-recommends install "$server" |
    awk '/^Inst lib/ && $2 !~ /llvm|z3|perl/ && $3 !~ /^\[/ { print $2 }')

run_apt apt-get -qq download "$server" $libraries
for package in ./*.deb; do
    dpkg -x "$package" .
done
rm -rf ./*.deb apt usr/lib/postgresql/*/lib/bitcode usr/lib/postgresql/*/lib/llvmjit* usr/share/locale

for program in initdb postgres; do
    cp run.sh "$program"
    chmod +x "$program"
    "./$program" --version
done
