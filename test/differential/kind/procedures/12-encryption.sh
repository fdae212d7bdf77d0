# Encrypt Secrets at rest
stored() { on $PLANE "$ETCDCTL get /registry/secrets/default/$1" | grep -ao 'k8s:enc:aescbc:v1:one' || echo unencrypted; }
report "$(stored first)"
#> unencrypted
put $PLANE /etc/kubernetes/enc/config.yaml <<END
apiVersion: apiserver.config.k8s.io/v1
kind: EncryptionConfiguration
resources:
- resources: [secrets]
  providers: [{ aescbc: { keys: [{ name: one, secret: "$(head -c32 /dev/urandom | base64)" }] } }, { identity: {} }]
END
edit kube-apiserver "$(directory /etc/kubernetes/enc)" "$(flag --encryption-provider-config=/etc/kubernetes/enc/config.yaml)"
rewrite() { kubectl get secrets -A -o json | kubectl replace -f - && stored first; }
eventually prints aescbc rewrite
report "$(stored first) $(get secret/first '{.data.word}' | base64 -d)"
#> k8s:enc:aescbc:v1:one plaintext
