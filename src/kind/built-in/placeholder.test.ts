import { expect, test } from "bun:test";
import type * as core from "../../api/gen/core/v1.ts";
import { PLACEHOLDER_PROGRAM, SYSTEM_IMAGE } from "../../runtime/sandbox/system-image.ts";
import { BUILT_IN_ANNOTATION } from "../kubeadm/images.ts";
import { withoutPlaceholders, withPlaceholders } from "./placeholder.ts";

const IMAGE = "registry.k8s.io/kube-scheduler:v1.35.0";
const SIDECAR = { name: "sidecar", image: "box" };

function podOf(container: object = {}, metadata: object = {}): core.Pod {
  const scheduler = {
    name: "main",
    image: IMAGE,
    command: ["kube-scheduler", "--v=2"],
    args: ["--a"],
  };
  return {
    metadata: {
      namespace: "kube-system",
      annotations: { [BUILT_IN_ANNOTATION]: IMAGE },
      ...metadata,
    },
    spec: { containers: [{ ...scheduler, ...container }, SIDECAR] },
  } as core.Pod;
}

test("a built-in container waits with its component's command line, and a sidecar is unchanged", () => {
  const [main, sidecar] = withPlaceholders(podOf(), ["/usr"]).spec.containers;
  expect(main).toMatchObject({
    image: SYSTEM_IMAGE,
    command: [PLACEHOLDER_PROGRAM, "kube-scheduler"],
    args: ["--v=2", "--a"],
  });
  expect(main?.volumeMounts).toBeUndefined();
  expect(sidecar).toBe(SIDECAR);
});

test("the status names the spec's image", () => {
  const containerStatuses = [{ name: "main", image: SYSTEM_IMAGE }, SIDECAR];
  const status = withoutPlaceholders(podOf(), { containerStatuses } as core.PodStatus);
  expect<unknown>(status.containerStatuses).toEqual([{ name: "main", image: IMAGE }, SIDECAR]);
});

test.each([
  ["another tag", podOf({ image: "registry.k8s.io/kube-scheduler:v1.35.1" })],
  ["another program", podOf({ command: ["sh"] })],
  ["no annotation", podOf({}, { annotations: {} })],
  ["a user's namespace", podOf({}, { namespace: "default" })],
])("a pod with %s runs its image", (_, pod) => {
  expect(withPlaceholders(pod, [])).toBe(pod);
});

test("only a pod with another container needs the node's /lib/modules", () => {
  const pod = podOf();
  pod.spec.volumes = [{ name: "modules", hostPath: { path: "/lib/modules" } }];
  expect(withPlaceholders(pod, []).spec.volumes).toEqual(pod.spec.volumes);
  pod.spec.containers.pop();
  expect(withPlaceholders(pod, []).spec.volumes).toEqual([{ name: "modules", emptyDir: {} }]);
});
