# Add a wildcard domain to the Corefile
cat >templates <<'END'
    template IN A ip.test {
      match ^(?P<last>[[:digit:]]+)[.]ip[.]test[.]$
      answer "{{ .Name }} 60 IN A 192.0.2.{{ .Group.last }}"
      fallthrough
    }
    template IN A apps.test {
      answer "{{ .Name }} 60 IN CNAME kubernetes.default.svc.cluster.local."
      upstream
    }
    template ANY ANY test {
      rcode NXDOMAIN
    }
END
get '-n kube-system configmap/coredns' '{.data.Corefile}' | sed '1r templates' >Corefile
kubectl -n kube-system create configmap coredns --from-file=Corefile --dry-run=client -o yaml | kubectl replace -f -
old=$(kubectl -n kube-system get pods -l k8s-app=kube-dns -o name)
kubectl -n kube-system rollout restart deployment/coredns
kubectl -n kube-system wait --for=delete --timeout=5m $old
eventually prints 192.0.2.7 in_web nslookup -type=a 7.ip.test.
for name in 8.ip.test shop.apps.test other.ip.test; do
  report "$(in_web nslookup -type=a $name. 2>&1 | grep -Eo 'Address: [0-9.]+$|NXDOMAIN')"
done
#> Address: 192.0.2.8
#> Address: 10.96.0.1
#> NXDOMAIN
