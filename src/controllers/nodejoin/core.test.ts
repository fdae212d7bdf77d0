import { expect, test } from "bun:test";
import {
  AGENT_GROUP,
  AGENT_PREFIX,
  JOIN_GROUP,
  NODE_GROUP,
  NODE_PREFIX,
} from "../../api/rules/node-join.ts";
import type { CsrIdentity } from "../../platform/crypto/certificate-request.ts";
import { type ClusterState, classifyNodeCsr, denialReason } from "./core.ts";

const state: ClusterState = {
  nodes: ["a", "b"].map((name, i) => ({
    metadata: { name },
    spec: {},
    status: { addresses: [{ type: "InternalIP", address: `192.0.2.${i + 1}` }] },
  })),
  removedNodes: ["gone"],
  apiNames: ["api", "192.0.2.9"],
  clusterCidrs: ["10.0.0.0/8"],
};

const joining = { groups: [JOIN_GROUP] };
const boundToB = { groups: [JOIN_GROUP, `${JOIN_GROUP}:node:b`] };
const serving = { signerName: "kubernetes.io/kubelet-serving" };
const client = { signerName: "kubernetes.io/kube-apiserver-client" };
const agent = { commonName: `${AGENT_PREFIX}a`, organizations: [AGENT_GROUP] };
const names = (name: string, ...ipAddresses: string[]) => ({ dnsNames: [name], ipAddresses });

test.each<[node: string, spec: object, csr: Partial<CsrIdentity>, outcome: string]>([
  ["new", joining, {}, "approved as join"],
  ["b", joining, {}, "already has a node"],
  ["api", joining, {}, "a name of the API server"],
  ["", joining, {}, "not a valid node name"],
  ["A_", joining, {}, "not a valid node name"],
  ["b", boundToB, {}, "approved as join"],
  ["new", boundToB, {}, "only valid for the node name b"],
  ["new", { ...joining, ...serving }, {}, "ignored"],
  ["new", joining, { organizations: [NODE_GROUP, "other"] }, "ignored"],
  ["a", {}, {}, "approved as kubelet"],
  ["gone", {}, {}, "has left the cluster"],
  ["a", { groups: [] }, {}, "ignored"],
  ["a", { username: "user" }, { commonName: "user" }, "ignored"],
  ["a", {}, { commonName: `${NODE_PREFIX}b` }, "ignored"],
  ["a", client, agent, "approved as agent"],
  ["a", client, { ...agent, ...names("a") }, "ignored"],
  ["a", client, {}, "ignored"],
  ["a", serving, agent, "ignored"],
  ["a", serving, names("a", "192.0.2.1"), "approved as serving"],
  ["a", serving, names("b", "192.0.2.1"), "the node's name and one IP"],
  ["a", serving, names("a", "192.0.2.1", "192.0.2.3"), "the node's name and one IP"],
  ["a", serving, names("a", "192.0.2.2"), "belongs to node b"],
  ["a", serving, names("a", "192.0.2.9"), "belongs to the API server"],
  ["a", serving, names("a", "10.0.0.1"), "belongs to 10.0.0.0/8"],
  ["api", serving, names("api", "192.0.2.3"), "a name of the API server"],
])("the CSR of node %p with %j and %j: %s", (node, changes, identity, outcome) => {
  const username = NODE_PREFIX + node;
  const spec = {
    request: "",
    signerName: "kubernetes.io/kube-apiserver-client-kubelet",
    username,
    groups: [NODE_GROUP],
    ...changes,
  };
  const csr = {
    commonName: username,
    organizations: [NODE_GROUP],
    dnsNames: [],
    ipAddresses: [],
    emailAddresses: [],
    uris: [],
    ...identity,
  };
  const type = classifyNodeCsr(spec, csr);
  expect(
    type ? (denialReason(type, spec, csr, state) ?? `approved as ${type.kind}`) : "ignored",
  ).toContain(outcome);
});
