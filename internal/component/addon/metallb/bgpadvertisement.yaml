# A drain withdraws a node's routes with the label. Its sessions stay up, so the routes are back at once afterwards.
apiVersion: metallb.io/v1beta1
kind: BGPAdvertisement
metadata:
  name: default
  namespace: metallb-system
spec:
  ipAddressPools: [default]
  peers: ${peers}
  nodeSelectors:
  - matchExpressions:
    - key: ${withdrawnLabel}
      operator: DoesNotExist
