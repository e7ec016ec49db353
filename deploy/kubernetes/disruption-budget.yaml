# Draining nodes stops one host at a time.
apiVersion: policy/v1
kind: PodDisruptionBudget
metadata:
  name: pumphouse
spec:
  maxUnavailable: 1
  selector:
    matchLabels:
      app.kubernetes.io/name: pumphouse
