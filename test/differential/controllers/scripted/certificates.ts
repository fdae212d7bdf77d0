import { generateCsr } from "../../../../src/platform/crypto/certificate-request.ts";
import { SCOPE } from "../scenario.ts";
import type { Script } from "./script.ts";
import type { Suite } from "./suite.ts";
import type { View } from "./view.ts";

const SIGNER = "certificatesigningrequest-signing-controller";
const APPROVER = "certificatesigningrequest-approving-controller";
export const REQUEST = "certificates.k8s.io/v1/CertificateSigningRequest";

const KUBELET_CLIENT = "kube-apiserver-client-kubelet";
const client = ["digital signature", "client auth"];
const server = ["digital signature", "server auth"];

interface Request {
  signer: string;
  usages: readonly string[];
  commonName?: string;
  organizations?: readonly string[];
  hosts?: readonly string[];
  expirationSeconds?: number;
}

export function requestBody(request: Request): object {
  const { commonName = "system:node:n", organizations = ["system:nodes"], hosts } = request;
  const pem = generateCsr({ commonName, organizations }, hosts).request;
  const { signer, usages, expirationSeconds } = request;
  return {
    spec: { request: btoa(pem), signerName: `kubernetes.io/${signer}`, usages, expirationSeconds },
  };
}

const approve = (t: Script, name: string): Promise<void> =>
  t.patch(
    REQUEST,
    name,
    { status: { conditions: [{ type: "Approved", status: "True" }] } },
    "approval",
  );

const areDecided = (view: View): boolean =>
  view.all(REQUEST).every(({ status }) => status?.certificate || status?.conditions?.[1]);

async function allow(t: Script, user: string, resource: string): Promise<void> {
  const name = `${SCOPE}-${resource.replace("/", "-")}`;
  await t.create("rbac.authorization.k8s.io/v1/ClusterRole", name, {
    rules: [{ apiGroups: ["certificates.k8s.io"], resources: [resource], verbs: ["create"] }],
  });
  await t.create("rbac.authorization.k8s.io/v1/ClusterRoleBinding", name, {
    roleRef: { apiGroup: "rbac.authorization.k8s.io", kind: "ClusterRole", name },
    subjects: [{ kind: "User", name: user }],
  });
}

const signed: readonly Request[] = [
  { signer: "kube-apiserver-client", usages: client },
  { signer: "kube-apiserver-client", usages: client, expirationSeconds: 600 },
  { signer: "kube-apiserver-client", usages: client, expirationSeconds: 8 * 3600 },
  { signer: "kube-apiserver-client", usages: client, expirationSeconds: 2 ** 31 - 1 },
  { signer: "kube-apiserver-client", usages: client, organizations: ["b", "a"] },
  {
    signer: "kube-apiserver-client",
    usages: client,
    commonName: "",
    organizations: [],
    hosts: ["a"],
  },
  { signer: "kube-apiserver-client", usages: server },
  { signer: "kube-apiserver-client", usages: ["digital signature"] },
  { signer: "kubelet-serving", usages: server, hosts: ["192.0.2.1", "n", "::1"] },
  { signer: "kubelet-serving", usages: [...server, "key encipherment"], hosts: ["n"] },
  { signer: "kubelet-serving", usages: server },
  { signer: "kubelet-serving", usages: client, hosts: ["n"] },
  { signer: "kubelet-serving", usages: client, hosts: ["n"], commonName: "n" },
  { signer: "kubelet-serving", usages: server, hosts: ["n"], organizations: [] },
  { signer: KUBELET_CLIENT, usages: client, hosts: ["n"] },
  { signer: KUBELET_CLIENT, usages: client, hosts: ["192.0.2.1"] },
  { signer: KUBELET_CLIENT, usages: server, commonName: "n" },
  { signer: KUBELET_CLIENT, usages: server },
];

export const certificates: Suite = {
  name: "certificates",
  controllers: [SIGNER, APPROVER],
  kinds: [REQUEST],
  scripts: {
    async "approved requests are signed or fail"(t) {
      for (const [i, request] of signed.entries()) {
        await t.create(REQUEST, `${SCOPE}-${i}`, requestBody(request));
        await approve(t, `${SCOPE}-${i}`);
      }
      await t.compare("each is decided", areDecided);
    },
    async "a node renews its certificate while writes fail"(t) {
      const user = `system:node:${t.scope}`;
      await allow(t, user, "certificatesigningrequests");
      await allow(t, user, "certificatesigningrequests/selfnodeclient");
      const names = [`${SCOPE}-own`];
      const approval = t.fail(APPROVER, {
        names,
        resources: ["certificatesigningrequests/approval"],
      });
      const signing = t.fail(SIGNER, { names, resources: ["certificatesigningrequests/status"] });
      const request = { signer: KUBELET_CLIENT, usages: client };
      await t.create(REQUEST, `${SCOPE}-other`, requestBody(request), user);
      await t.create(REQUEST, `${SCOPE}-own`, requestBody({ ...request, commonName: user }), user);
      await approval.end();
      await signing.end();
      await t.compare(
        "only its own",
        (view) => view.get(REQUEST, `${SCOPE}-own`)?.status?.certificate,
      );
    },
    async "the permission comes after the request"(t) {
      await allow(t, SCOPE, "certificatesigningrequests");
      await t.create(
        REQUEST,
        SCOPE,
        requestBody({ signer: KUBELET_CLIENT, usages: client }),
        SCOPE,
      );
      await t.compare("it is pending", (view) => view.get(REQUEST, SCOPE));
      await allow(t, SCOPE, "certificatesigningrequests/nodeclient");
      await t.compare("it is signed", areDecided);
    },
  },
};
