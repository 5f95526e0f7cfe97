// Runs the controller of kube-network-policies for one node, outside a Pod.
//
// Usage: network-policies KUBECONFIG NODE
package main

import (
	"context"
	"log"
	"os"

	"k8s.io/client-go/informers"
	"k8s.io/client-go/kubernetes"
	"k8s.io/client-go/tools/clientcmd"
	"sigs.k8s.io/kube-network-policies/pkg/networkpolicy"
)

func must[T any](value T, err error) T {
	if err != nil {
		log.Fatal(err)
	}
	return value
}

func main() {
	client := must(kubernetes.NewForConfig(must(clientcmd.BuildConfigFromFlags("", os.Args[1]))))
	factory := informers.NewSharedInformerFactory(client, 0)
	policies, core := factory.Networking().V1().NetworkPolicies(), factory.Core().V1()
	// NRI stays enabled although containerd does not offer it, because the controller crashes on an unknown address without it.
	config := networkpolicy.Config{NodeName: os.Args[2], QueueID: 100}
	controller := must(networkpolicy.NewController(client, policies, core.Namespaces(), core.Pods(), nil, nil, nil, nil, config))
	factory.Start(nil)
	log.Fatal(controller.Run(context.Background()))
}
