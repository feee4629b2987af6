package facts

// FlannelSubnetFile is written by flanneld after it has announced its node's Pod CIDRs.
const FlannelSubnetFile = "/run/flannel/subnet.env"
