# The admin API. The hosts speak TLS themselves, so a load balancer in front can pass TCP through.
apiVersion: v1
kind: Service
metadata:
  name: pumphouse
spec:
  selector:
    app.kubernetes.io/name: pumphouse
  ports:
    - { name: admin, port: 9180, targetPort: admin, appProtocol: https }
---
# The same API, but also on pods that aren't ready. If a bad version keeps every new pod from
# becoming ready, `pumphouse rollback` still reaches a host here.
apiVersion: v1
kind: Service
metadata:
  name: pumphouse-recovery
spec:
  publishNotReadyAddresses: true
  selector:
    app.kubernetes.io/name: pumphouse
  ports:
    - { name: admin, port: 9180, targetPort: admin, appProtocol: https }
