# The headless Service through which nodes find each other, and a budget that lets a drain take one node at a time.
# store/cluster/OPERATIONS.md explains the manifests.
apiVersion: v1
kind: Service
metadata: {name: shop-peers}
spec:
  clusterIP: None
  publishNotReadyAddresses: true # nodes must find each other before they are ready
  selector: {app: shop}
  ports: [{name: reside, port: 7379}]
---
apiVersion: policy/v1
kind: PodDisruptionBudget
metadata: {name: shop}
spec:
  maxUnavailable: 1
  unhealthyPodEvictionPolicy: AlwaysAllow # a crashing pod does not block a drain
  selector: {matchLabels: {app: shop}}
