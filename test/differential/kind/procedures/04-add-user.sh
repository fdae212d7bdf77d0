# Add a user with a signing request, or with `kubeadm kubeconfig user`
openssl req -new -newkey rsa:2048 -nodes -keyout ada.key -subj /CN=ada/O=readers -out ada.csr
kubectl create -f - <<END
apiVersion: certificates.k8s.io/v1
kind: CertificateSigningRequest
metadata: { name: ada }
spec: { request: $(base64 -w0 ada.csr), signerName: kubernetes.io/kube-apiserver-client, usages: [client auth] }
END
kubectl certificate approve ada
eventually prints ^LS0 get csr/ada '{.status.certificate}'
get csr/ada '{.status.certificate}' | base64 -d >ada.crt
kubectl config set-credentials ada --client-key=ada.key --client-certificate=ada.crt
kubectl create rolebinding readers --clusterrole=view --group=readers
eventually kubectl --user=ada get pods
report "$(kubectl --user=ada auth can-i get secrets || true)"
#> no
on $PLANE 'kubeadm kubeconfig user --client-name=bo --org=readers' >bo.conf
server=$(kubectl config view --minify -o 'jsonpath={..server}')
report "$(kubectl --kubeconfig=bo.conf --server="$server" get deployment web -o name)"
#> deployment.apps/web
