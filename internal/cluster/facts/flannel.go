package facts

// FlannelSubnetFile is written by flanneld after it has announced its node's Pod CIDRs.
const FlannelSubnetFile = "/run/flannel/subnet.env"

// VXLANPeersDir exists on a node whose VXLAN filter allows the public addresses of other nodes.
const VXLANPeersDir = "/etc/kubewright/vxlan"
