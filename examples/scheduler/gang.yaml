apiVersion: scheduling.k8s.io/v1beta1
kind: PodGroup
metadata:
  name: train
spec:
  schedulingPolicy:
    gang:
      minCount: 4
---
apiVersion: batch/v1
kind: Job
metadata:
  name: train
spec:
  parallelism: 4
  completions: 4
  template:
    spec:
      schedulingGroup:
        podGroupName: train
      restartPolicy: Never
      containers:
        - name: train
          image: registry.example/train
          resources:
            requests:
              cpu: "8"
