# Adds the virtual address $endpoint to the interface that has the address $site.
cat >/etc/keepalived/keepalived.conf <<END
vrrp_instance api {
  state MASTER
  interface $(ip -o address show to "$site" | cut -d' ' -f2)
  virtual_router_id 51
  virtual_ipaddress {
    $endpoint
  }
}
END
systemctl restart keepalived
