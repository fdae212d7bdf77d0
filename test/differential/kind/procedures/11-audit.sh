# Turn on the audit log
put $PLANE /etc/kubernetes/audit/policy.yaml <<END
apiVersion: audit.k8s.io/v1
kind: Policy
omitStages: [RequestReceived]
rules: [{ level: Metadata, verbs: [get], resources: [{ resources: [secrets], resourceNames: [first] }] }]
END
edit kube-apiserver "$(directory /etc/kubernetes/audit)" "$(flag --audit-policy-file=/etc/kubernetes/audit/policy.yaml)" \
  "$(directory /var/log/kubernetes)" "$(flag --audit-log-path=/var/log/kubernetes/audit.log)"
is_audited() { kubectl get secret first && on $PLANE 'test -s /var/log/kubernetes/audit.log'; }
eventually is_audited
report "$(on $PLANE 'head -1 /var/log/kubernetes/audit.log' | grep -o '"username":"[^"]*"')"
#> "username":"kubernetes-admin"
