apiVersion: metallb.io/v1beta2
kind: BGPPeer
metadata:
  name: ${name}
  namespace: metallb-system
spec:
  peerAddress: ${address}
  peerASN: ${routerASN}
  myASN: ${clusterASN}
  holdTime: ${holdTime}
  nodeSelectors: ${nodeSelectors}
  passwordSecret: ${passwordSecret}
