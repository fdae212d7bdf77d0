package website

import (
	"context"

	. "github.com/onsi/ginkgo/v2"
	. "github.com/onsi/gomega"
	appsv1 "k8s.io/api/apps/v1"
	corev1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/client-go/kubernetes"
	"sigs.k8s.io/controller-runtime/pkg/client"
)

// With upstream's envtest binaries, each of these specs would time out.
var _ = Describe("Website controller", func() {
	ctx := context.Background()
	var namespace *corev1.Namespace

	get := func(object client.Object) func() error {
		return func() error { return k8sClient.Get(ctx, client.ObjectKeyFromObject(object), object) }
	}
	beGone := MatchError(apierrors.IsNotFound, "IsNotFound")

	pods := func() ([]corev1.Pod, error) {
		var list corev1.PodList
		err := k8sClient.List(ctx, &list, client.InNamespace(namespace.Name))
		return list.Items, err
	}

	createReadyWebsite := func() *Website {
		GinkgoHelper()
		site := &Website{ObjectMeta: metav1.ObjectMeta{Name: "shop", Namespace: namespace.Name}, Spec: WebsiteSpec{Image: "shop:1"}}
		Expect(k8sClient.Create(ctx, site)).To(Succeed())
		Eventually(func() (bool, error) {
			err := get(site)()
			return site.Status.Ready, err
		}).Should(BeTrue())
		return site
	}

	BeforeEach(func() {
		namespace = &corev1.Namespace{ObjectMeta: metav1.ObjectMeta{GenerateName: "test-"}}
		Expect(k8sClient.Create(ctx, namespace)).To(Succeed())
	})

	It("leaves nothing behind when a Website is deleted", func() {
		site := createReadyWebsite()
		Expect(pods()).To(HaveLen(1))

		Expect(k8sClient.Delete(ctx, site)).To(Succeed())
		Eventually(get(&appsv1.Deployment{ObjectMeta: metav1.ObjectMeta{Name: site.Name, Namespace: site.Namespace}})).Should(beGone)
		Eventually(pods).Should(BeEmpty())
	})

	It("does not hold up the deletion of a namespace", func() {
		site := createReadyWebsite()

		Expect(k8sClient.Delete(ctx, namespace)).To(Succeed())
		Eventually(get(namespace)).Should(beGone)
		Expect(get(site)()).To(beGone)
	})

	// This one uses kubun's fault injection.
	It("retries when the API server fails", func() {
		faults := kubernetes.NewForConfigOrDie(cfg).RESTClient()
		call := func(method, body string) string {
			GinkgoHelper()
			response, err := faults.Post().AbsPath("/kubun.test.v1.Faults", method).
				SetHeader("Content-Type", "application/json").Body([]byte(body)).DoRaw(ctx)
			Expect(err).NotTo(HaveOccurred())
			return string(response)
		}
		call("Add", `{"type": "error", "verbs": ["create"], "resources": ["deployments.apps"], "times": 3}`)
		DeferCleanup(func() { call("Clear", `{}`) })

		createReadyWebsite()
		Expect(call("List", `{}`)).To(ContainSubstring(`"hits":3`))
	})
})
