# Packs files that are ready. deploy/package/build defines the macros that begin with hyperkv_.
%global debug_package %{nil}
%global __os_install_post %{nil}
%global _build_id_links none
%global _binary_payload w6.gzdio

Name: hyperkv
Version: %{hyperkv_version}
Release: %{hyperkv_release}
Summary: %(head -n 1 '%{hyperkv_sources}/description')
License: MIT
Packager: %{hyperkv_maintainer}
AutoReqProv: no
Requires(pre): /usr/sbin/useradd
Provides: user(hyperkv) group(hyperkv)

%description
%(tail -n +2 '%{hyperkv_sources}/description')

%install
cp -a '%{hyperkv_root}/.' '%{buildroot}'
mkdir -p '%{buildroot}/var/lib/hyperkv' '%{buildroot}/var/log/hyperkv'

%pre
%(cat '%{hyperkv_sources}/user.sh')
echo '%(cat '%{hyperkv_sources}/hyperkv.sysusers')' | create_user ""

# The argument of these is how many versions are installed afterwards.
%post
if [ -d /run/systemd/system ]; then
	systemctl daemon-reload || true
fi
if [ "$1" = 1 ] && command -v systemctl >/dev/null; then
	systemctl --no-reload preset hyperkv.service || true
fi

%preun
if [ "$1" = 0 ] && command -v systemctl >/dev/null; then
	systemctl --no-reload disable hyperkv.service hyperkv@.service || true
	[ ! -d /run/systemd/system ] || systemctl stop hyperkv.service 'hyperkv@*.service' || true
fi

%postun
if [ -d /run/systemd/system ]; then
	systemctl daemon-reload || true
	[ "$1" = 0 ] || systemctl try-restart hyperkv.service || true
fi

# Unlike the script above, this one comes from the new package. One at a time: the instances may be the nodes of a cluster.
%posttrans
%(cat '%{hyperkv_sources}/instances.sh')
if [ -d /run/systemd/system ]; then
	for unit in $(running_instances); do
		systemctl try-restart "$unit" || true
	done
fi

%files
%defattr(-,root,root,-)
/usr/bin/hyperkv
/usr/lib/systemd/system/hyperkv.service
/usr/lib/systemd/system/hyperkv@.service
/usr/lib/sysusers.d/hyperkv.conf
/usr/share/bash-completion/completions/hyperkv
/usr/share/fish/vendor_completions.d/hyperkv.fish
/usr/share/hyperkv
/usr/share/zsh/site-functions/_hyperkv
%doc /usr/share/man/man*/*
%dir /usr/share/doc/hyperkv
%doc /usr/share/doc/hyperkv/*.md
%doc /usr/share/doc/hyperkv/docs
%doc /usr/share/doc/hyperkv/deploy
%license /usr/share/doc/hyperkv/copyright
%dir /etc/hyperkv
%config(noreplace) %attr(0660,root,hyperkv) /etc/hyperkv/hyperkv.yaml
%config(noreplace) /etc/logrotate.d/hyperkv
%dir %attr(0750,hyperkv,hyperkv) /var/lib/hyperkv
%dir %attr(0750,hyperkv,hyperkv) /var/log/hyperkv
