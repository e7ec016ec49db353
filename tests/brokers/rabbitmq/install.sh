# Completes the installation in the current folder, after the server's packages.
set -eu

rm -rf downloads
PATH="$PWD/server/bin:$PATH" erlc control.erl
venv/bin/pip install -q pika==1.5.2
