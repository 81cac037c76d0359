# The user of the service, for deploy/install and the scripts of both kinds of package.
# The first argument of each function is the root of the system; empty means this one.

# create_user reads hyperkv.sysusers on standard input.
create_user() {
	if command -v systemd-sysusers >/dev/null &&
		systemd-sysusers ${1:+--root="$1"} --replace=/usr/lib/sysusers.d/hyperkv.conf -; then
		return
	fi
	user_ids "$1" >/dev/null 2>&1 ||
		useradd ${1:+--prefix "$1"} --system --user-group --comment HyperKV \
			--home-dir /var/lib/hyperkv --no-create-home --shell /usr/sbin/nologin hyperkv
}

# user_ids prints UID:GID, and fails if there is no such user.
user_ids() {
	if [ -n "$1" ]; then grep '^hyperkv:' "$1/etc/passwd"; else getent passwd hyperkv; fi | cut -d: -f3,4 | grep .
}

# create_directories makes what systemd would make, for machines without it. What is there
# stays as it is.
create_directories() {
	ids=$(user_ids "$1")
	for directory in "$1/var/lib/hyperkv" "$1/var/log/hyperkv"; do
		[ -e "$directory" ] || [ -L "$directory" ] || install -d -m 750 -o "${ids%:*}" -g "${ids#*:}" "$directory"
	done
}

# share_configuration lets the server read and rewrite its file, which may hold passwords.
share_configuration() {
	ids=$(user_ids "$1")
	chgrp "${ids#*:}" "$1/etc/hyperkv/hyperkv.yaml"
	chmod 660 "$1/etc/hyperkv/hyperkv.yaml"
}
