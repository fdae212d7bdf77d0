# Load an image, roll it out, and roll back
make_image box:2
kind load image-archive image.tar
kubectl set image deployment/web box=box:2
kubectl rollout status deployment/web
eventually prints IMAGE=box:2 in_web env
kubectl rollout undo deployment/web
kubectl rollout status deployment/web
report "$(get deployment/web '{..image} {.status.readyReplicas}')"
#> box:1 1
