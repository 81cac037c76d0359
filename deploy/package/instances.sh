# running_instances prints the units of hyperkv@.service that run or are starting.
running_instances() {
	systemctl list-units --state=active,activating,reloading --plain --no-legend --full 'hyperkv@*.service' |
		while read -r unit _; do printf '%s\n' "$unit"; done
}
