// The StatefulSet controller of the newest Kubernetes, with that release's default feature gates.
// Its only argument is a kubeconfig.
package main

import (
	"context"
	"log"
	"os"

	"k8s.io/client-go/informers"
	"k8s.io/client-go/kubernetes"
	"k8s.io/client-go/tools/clientcmd"
	"k8s.io/kubernetes/pkg/controller/statefulset"
)

const workers = 5 // as in kube-controller-manager

func main() {
	config, err := clientcmd.BuildConfigFromFlags("", os.Args[1])
	if err != nil {
		log.Fatal(err)
	}
	config.QPS = -1 // no limit
	ctx, client := context.Background(), kubernetes.NewForConfigOrDie(config)
	watched := informers.NewSharedInformerFactory(client, 0)
	core, apps := watched.Core().V1(), watched.Apps().V1()
	controller := statefulset.NewStatefulSetController(
		ctx, core.Pods(), apps.StatefulSets(), core.PersistentVolumeClaims(), apps.ControllerRevisions(), client,
	)
	watched.Start(ctx.Done())
	controller.Run(ctx, workers)
}
