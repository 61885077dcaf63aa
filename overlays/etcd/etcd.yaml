# etcd, member {{ name }} of {{ cluster }}, as a pod; etcd.kube starts it at boot.
apiVersion: v1
kind: Pod
metadata:
  name: etcd
  namespace: kube-system
  labels:
    component: etcd
    tier: control-plane
spec:
  hostNetwork: true
  restartPolicy: Always
  securityContext:
    seccompProfile:
      type: RuntimeDefault
  containers:
    - name: etcd
      # Preloaded in /usr/lib/containers/storage (the etcd layer), and never pulled.
      image: {{ image }}
      imagePullPolicy: Never
      command:
        - etcd
{%- for argument in arguments %}
        - {{ argument }}
{%- endfor %}
      # The copy that podman runs also has the limits for this machine here.
      env:
{%- for variable in environment %}
        - name: {{ variable.name }}
          value: {{ variable.value }}
{%- endfor %}
      # Run as the etcd user, which can only read its keys and write its data.
      securityContext:
        runAsUser: {{ uid }}
        runAsGroup: {{ gid }}
        allowPrivilegeEscalation: false
        readOnlyRootFilesystem: true
        capabilities:
          drop: [ALL]
      volumeMounts:
{%- for volume in volumes %}
        - name: {{ volume.name }}
          mountPath: {{ volume.path }}
{%- if volume.read_only %}
          readOnly: true
{%- endif %}
{%- endfor %}
  volumes:
{%- for volume in volumes %}
    - name: {{ volume.name }}
      hostPath:
        path: {{ volume.path }}
        type: Directory
{%- endfor %}
