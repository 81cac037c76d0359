# There is no default password: pods wait until this Secret has both of these keys.
#
#   kubectl patch secret hyperkv-secret -p "{\"stringData\": {
#     \"auth-password\": \"$(openssl rand -hex 16)\", \"cluster-password\": \"$(openssl rand -hex 16)\"}}"
#
# Applying the file again leaves them as they are.
apiVersion: v1
kind: Secret
metadata:
  name: hyperkv-secret
  labels:
    app: hyperkv
    app.kubernetes.io/name: hyperkv
    app.kubernetes.io/instance: hyperkv
type: Opaque
