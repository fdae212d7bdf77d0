# Backups and clones have the data of a volume in another directory of a node
on $PLANE 'mkdir -p /opt/data; echo kept >/opt/data/file'
kubectl create -f - <<END
apiVersion: v1
kind: PersistentVolume
metadata: { name: elsewhere }
spec: { accessModes: [ReadWriteOnce], capacity: { storage: 1Mi }, hostPath: { path: /opt/data } }
END
prints 'and 1 volume to' kubun backup saved --name kind
KUBECONFIG=$HOME/copy kubun clone kind copy
prints kept kubun hosts exec --name copy $PLANE -- cat /opt/data/file
kubun down --purge --name copy
kubectl delete persistentvolume elsewhere
