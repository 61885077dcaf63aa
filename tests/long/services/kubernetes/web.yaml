# A web server with a disruption budget and a local volume. Its programs are the node's, so it needs no image.
apiVersion: apps/v1
kind: Deployment
metadata: {name: web}
spec:
  replicas: 2
  selector: {matchLabels: {app: web}}
  template:
    metadata: {labels: {app: web}}
    spec:
      containers:
        - name: web
          image: localhost/pause:1
          command:
            - /usr/bin/sh
            - -ec
            - |
              echo "pod/$HOSTNAME" >>/data/pods
              printf 'listen web\n bind :8080\n mode http\n http-request return status 200\n' >/web.cfg
              exec haproxy -n 100 -W -db -f /web.cfg
          env: [{name: PATH, value: "/usr/sbin:/usr/bin"}]
          readinessProbe: {httpGet: {port: 8080}, periodSeconds: 3, timeoutSeconds: 30}
          lifecycle: {preStop: {sleep: {seconds: 10}}}
          volumeMounts:
            - {name: data, mountPath: /data}
            - {name: usr, mountPath: /usr}
            - {name: lib, mountPath: /lib}
            - {name: lib64, mountPath: /lib64}
      volumes:
        - {name: data, hostPath: {path: /opt/local-path-provisioner/web, type: DirectoryOrCreate}}
        - {name: usr, hostPath: {path: /usr}}
        - {name: lib, hostPath: {path: /usr/lib}}
        - {name: lib64, hostPath: {path: /usr/lib64}}
---
apiVersion: policy/v1
kind: PodDisruptionBudget
metadata: {name: web}
spec:
  minAvailable: 1
  selector: {matchLabels: {app: web}}
---
apiVersion: v1
kind: Service
metadata: {name: web}
spec:
  type: NodePort
  selector: {app: web}
  ports: [{port: 80, targetPort: 8080, nodePort: 30080}]
