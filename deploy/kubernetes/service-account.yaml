# Give this account access to your broker, for example with EKS Pod Identity.
apiVersion: v1
kind: ServiceAccount
metadata:
  name: pumphouse
# The hosts don't use the Kubernetes API.
automountServiceAccountToken: false
