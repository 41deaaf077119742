"""The cluster's own etcd and control plane, as kubeadm sets them up."""
