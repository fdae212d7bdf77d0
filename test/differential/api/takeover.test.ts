// Starts kubun's API server on the etcd that upstream's has written to.
//
// @peers upstream

import { expect, test } from "bun:test";
import { parseKubernetesVersion } from "../../../src/api/version.ts";
import { send } from "../../../src/apiserver/testing/raw-requests.ts";
import { startApiServer } from "../../../src/testing/api-server.ts";
import { lacks } from "../../../src/testing/needs.ts";
import { eventually } from "../../../src/testing/until.ts";
import { upstreamProgram } from "../setup.ts";
import { startServers } from "./servers.ts";

const rule = {
  apiGroups: [""],
  apiVersions: ["v1"],
  operations: ["CREATE"],
  resources: ["secrets"],
  scope: "Namespaced",
};
const matchResources = {
  resourceRules: [rule],
  excludeResourceRules: [{ ...rule, resourceNames: ["other"] }],
  objectSelector: { matchLabels: { mutate: "yes" } },
  namespaceSelector: { matchLabels: { "kubernetes.io/metadata.name": "default" } },
  matchPolicy: "Exact",
};
const policy = {
  paramKind: { apiVersion: "v1", kind: "ConfigMap" },
  matchConstraints: matchResources,
  matchConditions: [{ name: "always", expression: "true" }],
  variables: [{ name: "value", expression: "'b'" }],
  failurePolicy: "Ignore",
  reinvocationPolicy: "IfNeeded",
  mutations: [
    {
      patchType: "ApplyConfiguration",
      applyConfiguration: { expression: "Object{metadata: Object.metadata{labels: {'a': 'a'}}}" },
    },
    {
      patchType: "JSONPatch",
      jsonPatch: {
        expression: "[JSONPatch{op: 'add', path: '/metadata/labels/b', value: variables.value}]",
      },
    },
  ],
};
const binding = {
  policyName: "label",
  paramRef: { name: "param", namespace: "default", parameterNotFoundAction: "Deny" },
  matchResources,
};

const CRDS = "/apis/apiextensions.k8s.io/v1/customresourcedefinitions";
const commonToVersions = {
  served: true,
  schema: {
    openAPIV3Schema: {
      type: "object",
      properties: { size: { type: "string", default: "small" } },
    },
  },
  subresources: { status: {} },
  additionalPrinterColumns: [{ name: "Size", type: "string", jsonPath: ".size" }],
  selectableFields: [{ jsonPath: ".size" }],
};
/** Unlike the Widget's, its versions are alike, so upstream stores their fields only once. */
const gadgets = {
  apiVersion: "apiextensions.k8s.io/v1",
  kind: "CustomResourceDefinition",
  metadata: { name: "gadgets.example.com" },
  spec: {
    group: "example.com",
    scope: "Cluster",
    names: { kind: "Gadget", plural: "gadgets" },
    versions: ["v1", "v2"].map((name) => ({ name, storage: name === "v1", ...commonToVersions })),
    conversion: {
      strategy: "Webhook",
      webhook: {
        clientConfig: { service: { namespace: "default", name: "absent" } },
        conversionReviewVersions: ["v1"],
      },
    },
  },
};

test.skipIf(lacks(upstreamProgram("kube-apiserver"), "etcd"))(
  "CRDs and a MutatingAdmissionPolicy that kube-apiserver stored are served and take effect",
  async () => {
    await using servers = await startServers({ hasPolicies: true });
    const version = ["1.34", "1.35"].includes(servers.versions.kubun) ? "v1beta1" : "v1";
    const apiVersion = `admissionregistration.k8s.io/${version}`;
    const objects = [
      { kind: "MutatingAdmissionPolicy", plural: "mutatingadmissionpolicies", spec: policy },
      {
        kind: "MutatingAdmissionPolicyBinding",
        plural: "mutatingadmissionpolicybindings",
        spec: binding,
      },
    ];
    for (const { kind, plural, spec } of objects) {
      const body = { apiVersion, kind, metadata: { name: "label" }, spec };
      const path = `/apis/${apiVersion}/${plural}`;
      expect((await send(servers.upstream, { method: "POST", path, body })).code).toBe(201);
    }
    expect((await send(servers.upstream, { method: "POST", path: CRDS, body: gadgets })).code).toBe(
      201,
    );
    await using ours = await startApiServer({
      store: servers.upstreamEtcd.client(),
      kubernetesVersion: parseKubernetesVersion(servers.versions.kubun),
      featureGates: { MutatingAdmissionPolicy: true },
    });
    for (const { plural, spec } of objects) {
      const { body } = await ours.call("GET", `/apis/${apiVersion}/${plural}/label`);
      expect(body.spec).toEqual(spec);
    }
    for (const path of [`${CRDS}/gadgets.example.com`, `${CRDS}/widgets.example.com`]) {
      const upstream = await send(servers.upstream, { method: "GET", path });
      const { apiVersion, spec } = JSON.parse(upstream.text);
      const { body } = await ours.call("GET", path);
      expect([body.apiVersion, body.spec]).toEqual([apiVersion, spec]);
    }
    await eventually(async () => {
      const { body } = await ours.call("POST", "/apis/example.com/v1/gadgets?dryRun=All", {
        apiVersion: "example.com/v1",
        kind: "Gadget",
        metadata: { name: "g" },
      });
      expect(body.size).toBe("small");
    });
    await ours.call("POST", "/api/v1/namespaces/default/configmaps", {
      metadata: { name: "param" },
    });
    await eventually(async () => {
      const { body } = await ours.call("POST", "/api/v1/namespaces/default/secrets?dryRun=All", {
        metadata: { name: "s", labels: { mutate: "yes" } },
      });
      expect(body.metadata.labels).toEqual({ mutate: "yes", a: "a", b: "b" });
    });
  },
  120_000,
);
