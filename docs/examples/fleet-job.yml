# An indexed Job that builds a fleet in 16 shards. A pod that fails starts again without disturbing the others.
apiVersion: batch/v1
kind: Job
metadata: { name: images }
spec:
  completionMode: Indexed
  completions: 16
  parallelism: 16
  backoffLimitPerIndex: 2
  template:
    spec:
      restartPolicy: Never
      containers:
        - name: imgbuild
          image: registry.example.org/imgbuild
          args: [fleet, build, /recipes, --shard, auto/16, --out, /images]
          volumeMounts:
            - { name: recipes, mountPath: /recipes }
            - { name: images, mountPath: /images }
      volumes:
        - { name: recipes, secret: { secretName: recipes } }
        - { name: images, persistentVolumeClaim: { claimName: images } }
