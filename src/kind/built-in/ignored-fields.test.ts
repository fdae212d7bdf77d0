import { expect, test } from "bun:test";
import type * as core from "../../api/gen/core/v1.ts";
import { DEFAULT_VERSION } from "../../api/version.ts";
import { BUILT_IN_ANNOTATION, type BuiltInComponent, imageOf } from "../kubeadm/images.ts";
import { ignoredFieldsOf } from "./ignored-fields.ts";

function ignored(
  component: BuiltInComponent,
  spec: Partial<core.PodSpec>,
  container: Partial<core.Container> = {},
): string[] {
  const image = imageOf(component, DEFAULT_VERSION);
  return ignoredFieldsOf({
    metadata: { namespace: "kube-system", annotations: { [BUILT_IN_ANNOTATION]: image } },
    spec: { hostNetwork: true, ...spec, containers: [{ name: "main", image, ...container }] },
  });
}

test("hostAliases reach the API server, and not kube-proxy", () => {
  const spec = { hostAliases: [{ ip: "127.0.0.1", hostnames: ["a.test"] }] };
  expect(ignored("kube-apiserver", spec)).toEqual([]);
  expect(ignored("kube-proxy", spec)).toEqual(["hostAliases"]);
});

test("limits other than kubeadm's and runAsUser are reported, unless the image is another", () => {
  const limited = (memory: string) => ({ resources: { limits: { memory } } });
  const spec = { securityContext: { runAsUser: 5 } };
  expect(ignored("coredns", {}, limited("170Mi"))).toEqual([]);
  expect(ignored("coredns", spec, limited("1Mi"))).toEqual([
    "resources.limits.memory",
    "securityContext.runAsUser",
  ]);
  expect(ignored("coredns", spec, { ...limited("1Mi"), image: "own:1" })).toEqual([]);
});

test("the control plane sees neither an emptyDir nor a mount over the system's CAs", () => {
  const volumes = [
    { name: "scratch", emptyDir: {} },
    { name: "ca", hostPath: { path: "/root/ca.crt" } },
  ];
  const volumeMounts = [
    { name: "scratch", mountPath: "/scratch" },
    { name: "ca", mountPath: "/etc/ssl/certs/own.crt" },
    { name: "ca", mountPath: "/own.crt" },
  ];
  expect(ignored("kube-apiserver", { volumes }, { volumeMounts })).toEqual([
    "volumeMounts[scratch]",
    "volumeMounts[ca]",
  ]);
});
