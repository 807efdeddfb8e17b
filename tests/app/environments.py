"""The environment variables that each program requires."""

BACKUP = {
    "ETCD_ENDPOINTS": "http://etcd0:2379",
    "MY_POD_NAME": "pod-1",
    "MY_POD_IP": "10.201.1.7",
    "SNAPSHOTS_DIR": "/snapshots",
    "SCRATCH_DIR": "/scratch",
}

COUNTER = {
    "ETCD_ENDPOINTS": "http://etcd0:2379/, http://10.96.0.7:2379,http://[fd00::7]:2379",
    "MY_POD_NAME": "pod-1",
    "MY_NODE_NAME": "node-1",
    "MY_POD_NAMESPACE": "default",
    "MY_POD_IP": "fd00::1:7",
}

CONTROLLER = {"MY_POD_NAME": "pod-1", "MY_POD_IP": "10.201.1.7", "MY_POD_NAMESPACE": "default"}

MEMBER = {"MY_POD_NAME": "etcd-12", "MY_POD_UID": "a", "DATA_DIR": "/data", "CONTROLLER_URL": "http://controller:8080"}
