// Uses the cluster of $KUBECONFIG through client-go, and prints one line for each thing that it saw.
// The namespace "default" needs a pod "web" that has cat and serves HTTP on port 8080.
package main

import (
	"context"
	"fmt"
	"io"
	"net/http"
	"os"
	"strings"
	"sync"

	corev1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/runtime"
	applycorev1 "k8s.io/client-go/applyconfigurations/core/v1"
	"k8s.io/client-go/kubernetes"
	"k8s.io/client-go/kubernetes/scheme"
	"k8s.io/client-go/rest"
	"k8s.io/client-go/tools/cache"
	"k8s.io/client-go/tools/clientcmd"
	"k8s.io/client-go/tools/portforward"
	"k8s.io/client-go/tools/remotecommand"
	"k8s.io/client-go/transport/spdy"
)

const namespace = "default"

var ctx = context.Background()

func check(err error) {
	if err != nil {
		panic(err)
	}
}

func must[T any](value T, err error) T {
	check(err)
	return value
}

// recorder shows what client-go hides: the encoding of responses, and a fallback from watch-list to list.
type recorder struct {
	next      http.RoundTripper
	mutex     sync.Mutex
	exchanges []string
}

func (r *recorder) RoundTrip(request *http.Request) (*http.Response, error) {
	response, err := r.next.RoundTrip(request)
	if err == nil {
		verb := request.Method
		if request.URL.Query().Get("sendInitialEvents") == "true" {
			verb = "WATCHLIST"
		}
		r.mutex.Lock()
		defer r.mutex.Unlock()
		r.exchanges = append(r.exchanges, verb+" "+response.Header.Get("Content-Type"))
	}
	return response, err
}

func (r *recorder) String() string {
	r.mutex.Lock()
	defer r.mutex.Unlock()
	return strings.Join(r.exchanges, ", ")
}

func recordedClient(config *rest.Config) (*kubernetes.Clientset, *recorder) {
	r := &recorder{}
	config = rest.CopyConfig(config)
	config.Wrap(func(next http.RoundTripper) http.RoundTripper {
		r.next = next
		return r
	})
	return kubernetes.NewForConfigOrDie(config), r
}

// discover decodes a list of every resource that client-go has a type for.
func discover(client *kubernetes.Clientset) {
	fmt.Println("version:", must(client.ServerVersion()).Minor)
	_, lists, err := client.ServerGroupsAndResources()
	check(err)
	var unknown []string
	for _, list := range lists {
		path := "/apis/" + list.GroupVersion
		if list.GroupVersion == "v1" {
			path = "/api/v1"
		}
		for _, resource := range list.APIResources {
			if !strings.Contains(resource.Verbs.String(), "watch") {
				continue
			}
			request := client.CoreV1().RESTClient().Get().AbsPath(path, resource.Name).UseProtobufAsDefault()
			_, _, err := scheme.Codecs.UniversalDeserializer().Decode(must(request.DoRaw(ctx)), nil, nil)
			if !runtime.IsNotRegisteredError(err) {
				check(err)
			} else if !strings.HasPrefix(list.GroupVersion, "api") && strings.Contains(list.GroupVersion, ".k8s.io/") {
				// The types of apiextensions and apiregistration are in other modules.
				unknown = append(unknown, resource.Name)
			}
		}
	}
	fmt.Println("built-in resources without a type:", unknown)
}

func createAndInform(config *rest.Config) {
	writer, writes := recordedClient(config)
	create := func(name string) {
		must(writer.CoreV1().Secrets(namespace).Create(ctx, &corev1.Secret{ObjectMeta: metav1.ObjectMeta{Name: name}}, metav1.CreateOptions{}))
	}
	create("before")
	fmt.Println("create:", writes)

	reader, reads := recordedClient(config)
	added := make(chan string)
	_, informer := cache.NewInformerWithOptions(cache.InformerOptions{
		ListerWatcher: cache.NewFilteredListWatchFromClient(reader.CoreV1().RESTClient(), "secrets", namespace, func(*metav1.ListOptions) {}),
		ObjectType:    &corev1.Secret{},
		Handler:       cache.ResourceEventHandlerFuncs{AddFunc: func(object any) { added <- object.(*corev1.Secret).Name }},
	})
	go informer.RunWithContext(ctx)
	first := <-added
	create("after")
	fmt.Println("informer:", first, <-added, "by", reads)
}

func apply(client *kubernetes.Clientset) {
	as := func(manager, value string) (*corev1.ConfigMap, error) {
		wanted := applycorev1.ConfigMap("applied", namespace).WithData(map[string]string{"key": value})
		return client.CoreV1().ConfigMaps(namespace).Apply(ctx, wanted, metav1.ApplyOptions{FieldManager: manager})
	}
	owned := must(applycorev1.ExtractConfigMap(must(as("one", "1")), "one"))
	_, err := as("two", "2")
	fmt.Println("apply:", owned.Data, "conflict", apierrors.IsConflict(err))
}

func stream(config *rest.Config, client *kubernetes.Clientset) {
	pod := func(subresource string) *rest.Request {
		return client.CoreV1().RESTClient().Post().Namespace(namespace).Resource("pods").Name("web").SubResource(subresource)
	}
	url := pod("exec").VersionedParams(&corev1.PodExecOptions{Command: []string{"cat"}, Stdin: true, Stdout: true}, scheme.ParameterCodec).URL()
	exec := func(executor remotecommand.Executor, input string) {
		check(executor.StreamWithContext(ctx, remotecommand.StreamOptions{Stdin: strings.NewReader(input), Stdout: os.Stdout}))
	}
	exec(must(remotecommand.NewWebSocketExecutor(config, "GET", url.String())), "exec: WebSocket\n")
	exec(must(remotecommand.NewSPDYExecutor(config, "POST", url)), "exec: SPDY\n")

	get := func(protocol string, forwarder *portforward.PortForwarder) {
		go func() { check(forwarder.ForwardPorts()) }()
		<-forwarder.Ready
		response := must(http.Get(fmt.Sprintf("http://127.0.0.1:%d/", must(forwarder.GetPorts())[0].Local)))
		fmt.Println("port-forward:", protocol, string(must(io.ReadAll(response.Body))))
	}
	url = pod("portforward").URL()
	transport, upgrader, err := spdy.RoundTripperFor(config)
	check(err)
	addresses, ports := []string{"127.0.0.1"}, []string{":8080"}
	tunnel := must(portforward.NewSPDYOverWebsocketDialer(url, config))
	get("WebSocket", must(portforward.NewOnAddresses(tunnel, addresses, ports, nil, make(chan struct{}), io.Discard, os.Stderr)))
	direct := spdy.NewDialer(upgrader, &http.Client{Transport: transport}, "POST", url)
	get("SPDY", must(portforward.NewOnAddresses(direct, addresses, ports, nil, make(chan struct{}), io.Discard, os.Stderr)))
}

func main() {
	config := must(clientcmd.BuildConfigFromFlags("", os.Getenv("KUBECONFIG")))
	config.ContentType = runtime.ContentTypeProtobuf
	config.QPS = -1
	client := kubernetes.NewForConfigOrDie(config)
	discover(client)
	createAndInform(config)
	apply(client)
	stream(config, client)
}
