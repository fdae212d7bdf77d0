# `up` names the bad files of kubelets, and the user repairs them in the nodes
on $PLANE 'echo KUBELET_EXTRA_ARGS=--no-such=1 >/etc/default/kubelet'
on $WORKER 'cp /etc/kubernetes/kubelet.conf /root; echo "{" >/etc/kubernetes/kubelet.conf'
kubun down --name kind
fails kubun up --detach --name kind >up.log 2>&1
prints no-such cat up.log
prints kubelet.conf cat up.log
prints no-such on $PLANE 'systemctl status kubelet'
prints no-such on $PLANE '/etc/init.d/kubelet status'
prints /etc/default/kubelet on $PLANE 'systemctl cat kubelet'
on $PLANE 'rm /etc/default/kubelet'
# A kubelet that cannot reach its server can still be restarted.
on $WORKER 'sed s/:6443/:6444/ /root/kubelet.conf >/etc/kubernetes/kubelet.conf; systemctl restart kubelet'
on $WORKER 'cp /root/kubelet.conf /etc/kubernetes; systemctl restart kubelet'
eventually kubun status --name kind
