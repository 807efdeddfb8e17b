# A program that the counter is compared with, and its Service.
apiVersion: apps/v1
kind: Deployment
metadata:
  name: $name
spec:
  replicas: $replicas
  selector:
    matchLabels: {app.kubernetes.io/name: $name}
  template:
    metadata:
      labels: {app.kubernetes.io/name: $name}
    spec:
      containers:
        - name: $name
          image: $image
          args: [$name]
          readinessProbe:
            tcpSocket: {port: $port}
            periodSeconds: 1
          resources:
            requests: {cpu: 100m}
          volumeMounts:
            - {name: data, mountPath: /data}
      volumes:
        - name: data
          emptyDir: {}
      enableServiceLinks: false
---
apiVersion: v1
kind: Service
metadata:
  name: $name
spec:
  type: NodePort
  selector: {app.kubernetes.io/name: $name}
  ports:
    - {port: $port, nodePort: $node_port}
---
