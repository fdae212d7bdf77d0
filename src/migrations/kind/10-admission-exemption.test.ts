import { expect, test } from "bun:test";
import { BUILT_IN_ANNOTATION } from "../../kind/kubeadm/images.ts";
import { SUPER_ADMIN } from "../../kind/kubeadm/node.ts";
import { CONVERTED, isExemptAfterConversion } from "./10-admission-exemption.ts";

const image = "registry.k8s.io/kube-proxy:v1";
const annotations = { [BUILT_IN_ANNOTATION]: image };
const converting = { "kubun.dev/kind-objects-created": "true" };
const converted = { ...converting, [CONVERTED]: "true" };
const CONTROLLER = "system:serviceaccount:kube-system:daemon-set-controller";

const pod = (metadata: object = {}, containers: object[] = [{ image }]) => ({
  metadata: {
    namespace: "kube-system",
    annotations,
    ownerReferences: [{ name: "kube-proxy" }],
    ...metadata,
  },
  spec: { containers },
});
const daemonSet = {
  metadata: { namespace: "kube-system", name: "kube-proxy" },
  spec: { template: { metadata: { annotations }, spec: { containers: [{ image }] } } },
};
const mirror = { ownerReferences: [{ kind: "Node", name: "a" }] };
const other = { metadata: { namespace: "default" } };

test.each<[string, string, object, object | undefined, boolean]>([
  ["a component's pod", CONTROLLER, pod(), converted, true],
  ["a mirror pod", "system:node:a", pod(mirror), converted, true],
  ["a component's workload", SUPER_ADMIN, daemonSet, converted, true],
  [
    "a pod in an even older cluster",
    CONTROLLER,
    pod(),
    { "kubun.dev/dns-objects-created": "" },
    true,
  ],
  ["kubun's other object during the conversion", SUPER_ADMIN, other, converting, true],
  ["kubun's other object afterwards", SUPER_ADMIN, other, converted, false],
  ["a user's copy of the pod", "alice", pod(), converting, false],
  ["a pod in a newer cluster", CONTROLLER, pod(), {}, false],
  ["a pod before kube-system exists", CONTROLLER, pod(), undefined, false],
  [
    "a mirror pod in another namespace",
    "system:node:a",
    pod({ ...mirror, namespace: "a" }),
    converted,
    false,
  ],
  [
    "another workload's pod",
    CONTROLLER,
    pod({ ownerReferences: [{ name: "a" }] }),
    converted,
    false,
  ],
  ["a pod without containers", CONTROLLER, pod({}, []), converted, false],
  ["a pod with another image", CONTROLLER, pod({}, [{ image: "a" }]), converted, false],
  [
    "a pod with a hook",
    CONTROLLER,
    pod({}, [{ image }, { image, lifecycle: {} }]),
    converted,
    false,
  ],
  [
    "a pod with an exec probe",
    CONTROLLER,
    pod({}, [{ image, readinessProbe: { exec: {} } }]),
    converted,
    false,
  ],
])("%s, by %s, is exempt only as a part of the conversion", (_, name, object, marks, isExempt) => {
  const namespaces = [
    { metadata: { name: "default", annotations: converting } },
    ...(marks ? [{ metadata: { name: "kube-system", annotations: marks } }] : []),
  ];
  const request = { object, context: { user: { name } } };
  expect(isExemptAfterConversion(request as never, { list: () => namespaces } as never)).toBe(
    isExempt,
  );
});
