// Unusual input that upstream accepts, and that real programs send.

import { expect, test } from "bun:test";
import { generateCsr } from "../../platform/crypto/certificate-request.ts";
import { defaultGates, kinds } from "../../testing/default-version.ts";
import { copy } from "../equal.ts";
import { validate } from "./mod.ts";

type Loose = Record<string, unknown>;

function wrong(kind: string, object: Loose, before?: Loose): string[] {
  const info = kinds.findLast((k) => k.kind === kind)!;
  const build = (o: Loose) => {
    const all = copy({
      ...o,
      metadata: {
        name: "a",
        ...(info.namespaced && { namespace: "default" }),
        ...(o.metadata as object),
      },
    }) as Loose & {
      metadata: object;
    };
    info.defaults?.(all, defaultGates);
    return all;
  };
  return validate(info, build(object), before && build(before), "", defaultGates).map(
    (e) => `${e.field}: ${e.message}`,
  );
}

const labels = { app: "a" };
const deployment = (image: string) => ({
  spec: {
    selector: { matchLabels: labels },
    template: { metadata: { labels }, spec: { containers: [{ name: "c", image }] } },
  },
});

test("a blank image in a template, for a program that fills it in; not in a pod", () => {
  expect(wrong("Deployment", deployment(" "))).toEqual([]);
  expect(wrong("Pod", { spec: { containers: [{ name: "c", image: " " }] } })).toHaveLength(1);
});

test("a node's resources that no pod can ask for", () => {
  expect(
    wrong("Node", {
      spec: {},
      status: { capacity: { pods: "110", "attachable-volumes-aws-ebs": "39" } },
    }),
  ).toEqual([]);
  expect(
    wrong("Node", { spec: {}, status: { capacity: { "example.com/gpu": "500m" } } }),
  ).not.toEqual([]);
});

test("a certificate for an address, which no rule of an Ingress can have", () => {
  const ingress = (more: object) => ({
    spec: { defaultBackend: { service: { name: "s", port: { number: 80 } } }, ...more },
  });
  expect(wrong("Ingress", ingress({ tls: [{ hosts: ["10.0.0.1", "*.example.com"] }] }))).toEqual(
    [],
  );
  expect(wrong("Ingress", ingress({ rules: [{ host: "10.0.0.1" }] }))).toHaveLength(1);
});

test("another fsGroupPolicy for a CSIDriver", () => {
  const driver = (fsGroupPolicy: string, attachRequired = true) => ({
    spec: { attachRequired, fsGroupPolicy },
  });
  expect(wrong("CSIDriver", driver("File"), driver("None"))).toEqual([]);
  expect(wrong("CSIDriver", driver("File", false), driver("File"))).toHaveLength(1);
});

test("the name that a new kubelet gives its certificate request", () => {
  const request = btoa(generateCsr({ commonName: "system:node:a", organizations: [] }).request);
  const spec = {
    request,
    signerName: "kubernetes.io/kube-apiserver-client-kubelet",
    usages: ["client auth"],
  };
  expect(
    wrong("CertificateSigningRequest", { metadata: { name: "node-csr-Q_x3fJ9-Zb" }, spec }),
  ).toEqual([]);
});
