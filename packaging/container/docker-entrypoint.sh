#!/bin/sh
# The entry point of the drop-in image. Options or a configuration file start the server. Any other command runs as it is.
set -euf

case ${1:--} in
  -* | *.conf) set -- redis-server "$@" ;;
esac
case ${1##*/} in
  redis-server | valkey-server) ;;
  *) exec "$@" ;;
esac

# The images of Redis Stack and Valkey take further options from these variables.
# shellcheck disable=SC2086
set -- "$@" ${REDIS_ARGS:-} ${VALKEY_EXTRA_FLAGS:-}

# Bitnami's image is set up by variables. Going on would serve an empty folder without the password.
if [ $# = 1 ] && [ -d /bitnami ]; then
  echo "A volume is mounted below /bitnami, but this image does not read Bitnami's variables." \
    "Mount the data at /data, and write the settings as options, such as --requirepass." >&2
  exit 1
fi

# Docker's default would let every user of the host read the data.
[ "$(umask)" != 0022 ] || umask 077
[ "$(id -u)" = 0 ] || exec "$@"

as_redis="setpriv --reuid=redis --regid=redis --clear-groups"
if ! $as_redis true 2>/dev/null; then
  echo "The server runs as root, because this container may not change its user. Set the user 999." >&2
  exec "$@"
fi
# A read-only mount cannot change its owner. The server says so if it must write there.
chown -R -h -f redis /data || true
exec $as_redis "$@"
