# Each `kubectl create` makes a new Job, because a Job's image cannot be changed.
apiVersion: batch/v1
kind: Job
metadata: { generateName: migrate- }
spec:
  backoffLimit: 2
  ttlSecondsAfterFinished: 3600
  template:
    spec:
      restartPolicy: Never
      containers:
        - name: migrate
          image: app:dev
          args: [bun, migrate.ts]
          envFrom: [{ secretRef: { name: db } }]
