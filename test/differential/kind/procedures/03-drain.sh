# Drain a node that has a disruption budget
kubectl create poddisruptionbudget web --selector=app=web --min-available=1
drain="kubectl drain $WORKER --ignore-daemonsets --delete-emptydir-data"
prints 'disruption budget' $drain --timeout=4s
kubectl delete poddisruptionbudget web
$drain
eventually prints Unschedulable get 'pods -l app=web' '{..reason}'
report "$(get 'pods -l app=web' '{..phase}')"
#> Pending
kubectl uncordon $WORKER
