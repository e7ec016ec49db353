# Runs RabbitMQ with the files in the current folder: run.sh INSTALLATION EPMD_PORT CLUSTER_PORT PLUGINS
set -eu

export PATH="$1/server/bin:$PATH" HOME="$PWD" ERL_EPMD_PORT="$2" RABBITMQ_DIST_PORT="$3"
export RABBITMQ_NODENAME=rabbit@localhost RABBITMQ_CONFIG_FILE="$PWD/rabbitmq.conf"
export RABBITMQ_MNESIA_BASE="$PWD/data" RABBITMQ_LOG_BASE="$PWD" RABBITMQ_LOGS=-
export RABBITMQ_ENABLED_PLUGINS_FILE="$PWD/plugins" RABBITMQ_ENABLED_PLUGINS="$4"
# The default binds Erlang's threads to cores, which is slow if other programs run there.
export RABBITMQ_SCHEDULER_BIND_TYPE=u
# Makes the script replace itself by the server, so that signals reach the server.
export RABBITMQ_ALLOW_INPUT=1

exec "$1/server/lib/rabbitmq/sbin/rabbitmq-server" -noinput -pa "$1" -s control start
