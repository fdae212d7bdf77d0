// Compares what an API server answers while it shuts down, and which edits of the default objects
// it undoes when it starts again. Also compares SNI certificates and service account keys.
//
// @long
// @peers upstream
// @reads src/apiserver/bootstrap.ts src/apiserver/http/listener.ts src/components/serving/
import { expect, test } from "bun:test";
import { once } from "node:events";
import { connect, type TLSSocket } from "node:tls";
import { startEtcd } from "../../../src/testing/etcd.ts";
import { lacks } from "../../../src/testing/needs.ts";
import { until } from "../../../src/testing/until.ts";
import { upstreamProgram, upstreamSince } from "../setup.ts";
import { differencesBetween } from "./compare.ts";
import { Side } from "./side.ts";
import { type Flags, Site } from "./site.ts";

const DEFAULT = "/api/v1/namespaces/default";
const SCHEMAS = "/apis/flowcontrol.apiserver.k8s.io/v1/flowschemas";
const LEVELS = "/apis/flowcontrol.apiserver.k8s.io/v1/prioritylevelconfigurations";
const RBAC = "/apis/rbac.authorization.k8s.io/v1";
const VIEWER = `${RBAC}/clusterrolebindings/system:public-info-viewer`;

const autoUpdate = (value: string | null): object => ({
  metadata: { annotations: { "apf.kubernetes.io/autoupdate-spec": value } },
});
const precedence = { spec: { matchingPrecedence: 777 } };
const selectors = { clusterRoleSelectors: [{ matchLabels: { own: "true" } }] };

/** Merge patches of default objects. */
const edits: Readonly<Record<string, object>> = {
  [`${SCHEMAS}/probes`]: precedence,
  [`${SCHEMAS}/system-nodes`]: { ...precedence, ...autoUpdate("True") },
  [`${SCHEMAS}/kube-scheduler`]: { ...precedence, ...autoUpdate("0") },
  [`${SCHEMAS}/service-accounts`]: { ...precedence, ...autoUpdate(null) },
  [`${SCHEMAS}/global-default`]: autoUpdate(null),
  [`${SCHEMAS}/system-node-high`]: autoUpdate("perhaps"),
  [`${SCHEMAS}/catch-all`]: autoUpdate("false"),
  [`${LEVELS}/exempt`]: { spec: { exempt: { nominalConcurrencyShares: 7 } }, ...autoUpdate(null) },
  [`${LEVELS}/system`]: { spec: { limited: { lendablePercent: 1 } } },
  [`${RBAC}/clusterroles/system:heapster`]: { metadata: { labels: null } },
  [`${RBAC}/clusterroles/system:auth-delegator`]: { aggregationRule: selectors, rules: null },
  [`${RBAC}/clusterrolebindings/system:discovery`]: { subjects: [{ kind: "User", name: "a" }] },
};

async function editDefaults(side: Side): Promise<void> {
  const headers = { "content-type": "application/merge-patch+json" };
  for (const [path, body] of Object.entries(edits))
    expect((await side.send({ method: "PATCH", path, headers, body })).code).toBe(200);
  expect((await side.send({ method: "DELETE", path: VIEWER })).code).toBe(200);
}

async function observeDefaults(side: Side): Promise<void> {
  for (const path of [...Object.keys(edits), VIEWER]) {
    const { metadata, spec, aggregationRule, subjects, rules } = (await side.send({ path })).body;
    const { annotations, labels, generation } = metadata;
    const hasRules = rules?.length > 0;
    const fields = { annotations, labels, generation, spec, aggregationRule, subjects, hasRules };
    side.observe(`${path} after a restart`, fields);
  }
}

async function dial(side: Side, servername?: string): Promise<TLSSocket> {
  const { cert, key } = side.site.admin;
  const address = { host: "127.0.0.1", port: side.port, servername };
  const socket = connect({ ...address, cert, key, rejectUnauthorized: false });
  side.site.defer(() => void socket.destroy());
  await once(socket, "secureConnect");
  return socket.on("error", () => socket.destroy());
}

function sniFlags(site: Site): string[] {
  const named = { "a.example": "", second: ":a.example,*.example", third: ":a.example,b.example" };
  return Object.entries({ ...named, "c.example": "" }).map(([name, names]) => {
    const { cert, key } = site.pki.issue(name);
    return `--tls-sni-cert-key=${site.newFile(cert)},${site.newFile(key)}${names}`;
  });
}

async function serverNames(side: Side): Promise<void> {
  for (const name of ["a.example", "B.example", "c.example", "d.example", "a.b.example"]) {
    const socket = await dial(side, name);
    side.observe(`certificate for ${name}`, { name: socket.getPeerCertificate().subject.CN });
    socket.destroy();
  }
}

async function tokens(side: Side): Promise<void> {
  const metadata = { name: "a" };
  await side.create(`${DEFAULT}/serviceaccounts`, { metadata });
  const spec = { serviceAccountName: "a", containers: [{ name: "a", image: "a" }] };
  await side.create(`${DEFAULT}/pods`, { metadata, spec });
  for (const expirationSeconds of [3607, 100_000]) {
    const { status } = await side.create(`${DEFAULT}/serviceaccounts/a/token`, {
      spec: { expirationSeconds, boundObjectRef: { apiVersion: "v1", kind: "Pod", name: "a" } },
    });
    const { exp, iat } = JSON.parse(String(Buffer.from(status.token.split(".")[1], "base64url")));
    side.observe(`a pod's token for ${expirationSeconds} s`, { lifetime: exp - iat });
  }
  for (const path of ["/.well-known/openid-configuration", "/openid/v1/jwks"])
    side.observe(path, await side.send({ path }));
}

async function headOf(side: Side, path: string, agent = "test"): Promise<object> {
  const socket = await dial(side);
  socket.write(`GET ${path} HTTP/1.1\r\nhost: a\r\nuser-agent: ${agent}\r\n\r\n`);
  const head = String((await once(socket, "data"))[0]).toLowerCase();
  socket.destroy();
  const retryAfter = /^retry-after: (\d+)/m.exec(head)?.[1];
  return { code: head.split(" ")[1], retryAfter, closes: head.includes("connection: close") };
}

async function shutdown(side: Side): Promise<void> {
  // A request without its body keeps the server from exiting.
  const slow = await dial(side);
  const body = '{"metadata":{"name":"slow"}}';
  slow.write(
    `POST ${DEFAULT}/configmaps HTTP/1.1\r\nhost: a\r\ncontent-type: application/json\r\ncontent-length: ${body.length}\r\n\r\n{`,
  );
  await side.send({ path: "/api" });
  const stopped = side.stop();
  await until("the shutdown", async () =>
    JSON.stringify(await headOf(side, "/api")).includes("429"),
  );
  for (const path of [
    "/api",
    "/version",
    "/metrics",
    "/livez",
    "/readyz",
    `${DEFAULT}/pods?watch=1`,
  ])
    side.observe(`${path} during a shutdown`, await headOf(side, path));
  slow.write(body.slice(1));
  const [response] = await once(slow, "data");
  side.observe("a request from before the shutdown", { code: String(response).split(" ")[1] });
  slow.destroy();
  await stopped;
}

const flags: Flags = {
  "authorization-mode": "RBAC",
  "disable-admission-plugins": "ServiceAccount",
  "shutdown-send-retry-after": true,
  "service-account-max-token-expiration": "2h",
  "service-account-jwks-uri": "https://keys.example/jwks",
};

test.skipIf(lacks(upstreamProgram("kube-apiserver"), upstreamSince("1.34"), "etcd"))(
  "SNI, token lifetimes, the shutdown and the restoring of default objects are upstream's",
  async () => {
    await using site = new Site();
    const etcd = site.use(await startEtcd());
    const observe = async (name: Side["name"]): Promise<Side["observations"]> => {
      const side = new Side(name, site);
      await side.start(etcd.endpoint, flags, sniFlags(site));
      await serverNames(side);
      await tokens(side);
      await editDefaults(side);
      await shutdown(side);
      await side.start(etcd.endpoint, flags);
      await observeDefaults(side);
      return side.observations;
    };
    const [ours, upstream] = await Promise.all([observe("ours"), observe("upstream")]);
    expect(differencesBetween(ours, upstream)).toEqual([]);
  },
);
