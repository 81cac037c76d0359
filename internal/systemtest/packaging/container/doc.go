// Package container tests the Dockerfile, the compose files, deploy/k8s and deploy/helm. It has only tests, which run on
// Linux and need neither Docker nor a cluster.
//
//	Dockerfile ──► a root ──► containers: chroot, namespaces, a cgroup ◄── clients
//	                                ▲
//	deploy/helm ──► objects ──► pods, whose addresses dnsmasq lists
//	deploy/k8s ═══════╝ └─────► kube-apiserver, which checks them
//
// The tests need root, ip, dnsmasq, docker-compose, helm, kubectl, kube-apiserver and etcd. The image has the binary that all tests
// share; with -compile, the Dockerfile's own line builds it.
//
// Start with image_test.go for the image, chart_test.go for what is rendered, and pods_test.go for the stories of a
// cluster. kubernetes_test.go plays the part of Kubernetes in them, and composefiles_test.go the part of Docker.
package container
