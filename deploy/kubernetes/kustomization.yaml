# Three hosts that share a PostgreSQL database. Needs Kubernetes 1.30 or later.
#
#   kubectl apply --kustomize deploy/kubernetes
apiVersion: kustomize.config.k8s.io/v1beta1
kind: Kustomization

resources:
  - deployment.yaml
  - disruption-budget.yaml
  - service.yaml
  - service-account.yaml

# Build the image from the Dockerfile, push it, and name it here.
images:
  - name: pumphouse
    newName: registry.example.com/pumphouse
    newTag: 0.1.0

configMapGenerator:
  - name: pumphouse
    files:
      - pumphouse.toml
    # With the same name, a changed file reaches the running pods, and their hosts reload it.
    options:
      disableNameSuffixHash: true
