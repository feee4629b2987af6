# Starts the site's services on the machine with the address $site: a name server, a registry mirror, and a load
# balancer for the addresses in $planes.
cat >/etc/docker/registry/config.yml <<END
version: 0.1
storage: {filesystem: {rootdirectory: /var/lib/docker-registry}}
http: {addr: ":5000"}
END
cat >/etc/haproxy/haproxy.cfg <<END
global
  maxconn 400
listen api
  bind :6443
  mode tcp
  timeout connect 2s
  timeout client 4h
  timeout server 4h
  timeout check 5s
  option redispatch 1
  option httpchk GET /readyz
  default-server check check-ssl verify none inter 1s rise 1
$(for address in $planes; do echo "  server $address $address:6443"; done)
END
systemctl reset-failed
systemctl restart docker-registry haproxy
systemd-run --unit=name-server dnsmasq --keep-in-foreground --conf-file=/dev/null --no-resolv --no-hosts \
	--address='/#/' --host-record="intranet.example.test,$site"
dpkg --install /root/kubernetes/kubectl.deb
rm -r /root/kubernetes
