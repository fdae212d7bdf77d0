// Discovery, TLS bootstrap and the permissions of a joined node, against a real API server and
// controllers.
//
// @integration

import { afterAll, beforeAll, describe, expect, spyOn, test } from "bun:test";
import { mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import type * as core from "../../api/gen/core/v1.ts";
import { LEAVING_ANNOTATION, NODE_REQUEST_LABEL } from "../../api/rules/node-join.ts";
import { DEFAULT_VERSION } from "../../api/version.ts";
import { ServerPool } from "../../client/failover.ts";
import { HttpTransport } from "../../client/http.ts";
import {
  nodes,
  persistentVolumeClaims,
  persistentVolumes,
  pods,
  resource,
  secrets,
  services,
} from "../../client/resources.ts";
import type { ApiTransport } from "../../client/transport.ts";
import { ControllerManager } from "../../controllers/mod.ts";
import { removeNode } from "../../controllers/nodejoin/removal.ts";
import { kubeletRequest, requestCertificate } from "../../kubelet/certificates/request.ts";
import { realClock } from "../../platform/time/clock.ts";
import { volumeFor } from "../../provisioner/core.ts";
import { startApiServer, type TestApiServer } from "../../testing/api-server.ts";
import { until } from "../../testing/until.ts";
import { publishClusterInfo, publishSettings } from "../credentials/tokens/published.ts";
import { createToken, type TokenOptions } from "../credentials/tokens/secrets.ts";
import {
  bearerOf,
  caHashOf,
  formatToken,
  type JoinToken,
  parseToken,
} from "../credentials/tokens/text.ts";
import { certificateSpecs } from "../node/credentials.ts";
import { registerNode } from "../node/registration.ts";
import { API_SERVER_NAME, ClusterConnection } from "./connection.ts";
import { discover, parseServer } from "./discovery.ts";
import { NodeIdentity } from "./identity.ts";
import { clockProblem, versionProblem } from "./problems.ts";

const settings = {
  clusterId: "0badcafe",
  firstNode: "first",
  podCidr: "10.244.0.0/16",
  serviceCidr: "10.96.0.0/16",
  clusterDomain: "local",
};
const undo = new AsyncDisposableStack();
const dir = mkdtempSync(join(tmpdir(), "kubun-join-"));
let s: TestApiServer;
let admin: ApiTransport;
let connection: ClusterConnection;
let token: JoinToken;
let one: NodeIdentity;
let count = 0;

const newToken = async (options: Partial<TokenOptions> = {}): Promise<JoinToken> =>
  parseToken(
    formatToken({
      ...(await createToken(admin, { ttl: 3_600_000, ...options })),
      caHash: caHashOf(s.ca),
    }),
  );

async function bootstrap(
  nodeName: string,
  address: string,
  using = token,
  clock = realClock,
): Promise<NodeIdentity> {
  const identity = new NodeIdentity({
    connection,
    nodeName,
    address,
    dir: join(dir, String(count++)),
    token: bearerOf(using),
    clock,
  });
  undo.defer(() => identity.stop());
  await identity.start();
  return identity;
}

const register = ({ kubelet, agent, nodeName }: NodeIdentity) =>
  registerNode(kubelet, agent, { name: nodeName });

const outcome = (answer: Promise<unknown>): Promise<string> =>
  answer.then(
    () => "done",
    (error: Error) => error.message,
  );

beforeAll(async () => {
  undo.defer(() => rmSync(dir, { recursive: true }));
  s = undo.use(
    await startApiServer({ bootstrapTokens: true, enabledAdmission: ["NodeRestriction"] }),
  );
  const serving = s.pki.leaf({
    name: "named",
    commonName: "api",
    hosts: [API_SERVER_NAME, "*.api.example", "127.0.0.1", "192.0.2.1"],
  });
  await s.api.useCertificate(serving);
  admin = s.api.transport({ name: "admin", groups: ["system:masters"] });
  const manager = new ControllerManager({
    kubernetesVersion: DEFAULT_VERSION,
    transport: s.api.transport({
      name: "system:kube-controller-manager",
      groups: ["system:authenticated"],
    }),
    controllers: ["csrsigning", "nodeipam", "kubun-node-join-controller"],
    signingCaOf: () => s.pki.ca,
    approvesNodeJoins: true,
    clusterCidr: settings.podCidr,
  });
  undo.defer(() => manager.stop());
  await Promise.all([
    manager.start(),
    publishSettings(admin, settings, serving.cert),
    publishClusterInfo(admin, s.server, s.ca),
  ]);
  connection = new ClusterConnection(undo.use(new ServerPool({ servers: [s.server] })), s.ca);
  token = await newToken();
  one = await bootstrap("one", "192.0.2.11");
  await register(one);
  await one.kubelet.patch({ ...nodes, name: "one", subresource: "status" }, "merge", {
    status: { addresses: [{ type: "InternalIP", address: "192.0.2.11" }] },
  });
  await resource(admin, nodes).create({ metadata: { name: "other" }, spec: {} } as core.Node);
});

afterAll(() => undo.disposeAsync());

describe("discovery", () => {
  test("returns the CA and the cluster's settings", async () => {
    expect(await discover(s.server, token)).toMatchObject({
      ca: s.ca,
      settings,
      nodeName: undefined,
    });
  });

  test("refuses a version that is too far apart", async () => {
    using _ = spyOn(HttpTransport.prototype, "raw").mockResolvedValue({ gitVersion: "v1.99.0" });
    expect(await outcome(discover(s.server, token))).toContain(
      "the API server is v1.99.0: a node may be at most 3 minor versions older",
    );
  });

  test.each([
    ["v1.35.0", undefined],
    ["v1.38.2+kubun-0.5.0", undefined],
    ["v1.39.0", "install a newer kubun here"],
    ["v1.34.9", "upgrade that first"],
  ])("a node of 1.35 and an API server of %s", (server, remedy) => {
    expect(versionProblem(server, "v1.35.0")?.split(", so ")[1]).toBe(remedy);
  });

  test("clocks may differ by five minutes", () => {
    expect(clockProblem(300_000, 0)).toBeUndefined();
    expect(clockProblem(600_000, 0)).toContain("10 minutes ahead of");
  });

  test("a URL may lack its scheme and port", () => {
    expect(["api.example", "https://[fd00::1]:7443/", "https://a:443"].map(parseServer)).toEqual([
      "https://api.example:6443",
      "https://[fd00::1]:7443",
      "https://a:443",
    ]);
    expect(() => parseServer("http://a")).toThrow("is not the URL of an API server");
    expect(() => parseToken("abcdef.0123456789abcdef")).toThrow("not a complete join token");
  });
});

describe("certificates", () => {
  test.each([
    ["one", "192.0.2.12", "the cluster already has a node named one"],
    [API_SERVER_NAME, "192.0.2.12", "is a name of the API server"],
    ["x.api.example", "192.0.2.12", "is a name of the API server"],
    ["*.example", "192.0.2.12", "is not a valid node name"],
    ["two", "192.0.2.11", "belongs to node one"],
    ["two", "192.0.2.1", "belongs to the API server"],
    ["two", "10.244.0.1", "belongs to 10.244.0.0/16"],
    ["two", "127.0.0.53", "belongs to 127.0.0.0/8"],
  ])("are denied to %s at %s", async (name, address, reason) => {
    expect(await outcome(bootstrap(name, address))).toContain(reason);
  });

  test("of a kubelet have no second name", async () => {
    const request = {
      ...kubeletRequest("one", ["one", "other", "192.0.2.11"]),
      labels: { [NODE_REQUEST_LABEL]: "true" },
    };
    expect(
      await outcome(requestCertificate(one.kubelet, request, new AbortController().signal)),
    ).toContain("the node's name and one IP address");
  });

  test("of an existing node go only to a token that is bound to its name", async () => {
    const bound = await newToken({ nodeName: "other" });
    expect(await outcome(bootstrap("other", "192.0.2.13", bound))).toBe("done");
    expect(await outcome(bootstrap("another", "192.0.2.14", bound))).toContain(
      "only valid for the node name other",
    );
  });

  test("are renewed without the token before they expire", async () => {
    let ahead = 0;
    const clock = {
      ...realClock,
      now: () => Date.now() + ahead,
      after: (_: number, run: () => void) => realClock.after(10, run),
    };
    const own = await newToken();
    const identity = await bootstrap("aging", "192.0.2.15", own, clock);
    await resource(admin, secrets, "kube-system").delete(`bootstrap-token-${own.id}`);
    const before = identity.certificates.map(({ current }) => current.cert);
    ahead = 340 * 86_400_000;
    await until("new certificates", () =>
      identity.certificates.every(({ current }) => !before.includes(current.cert)),
    );
    ahead = 0;
    expect(await register(identity)).toHaveLength(1);
  });
});

test("nodes get distinct pod CIDRs, even beside a Node that was created by hand", async () => {
  await register(await bootstrap("three", "192.0.2.16"));
  const cidrs = (await resource(admin, nodes).list()).items.map(({ spec }) => spec.podCIDR);
  expect(new Set(cidrs).size).toBe(cidrs.length);
});

test("a node that has left can't register again without a token", async () => {
  const identity = await bootstrap("guest", "192.0.2.17");
  await register(identity);
  await resource(identity.kubelet, nodes).patch("guest", "merge", {
    metadata: { annotations: { [LEAVING_ANNOTATION]: "true" } },
  });
  await until("the Node to be deleted", async () =>
    (await outcome(resource(admin, nodes).get("guest"))).includes("not found"),
  );
  expect(await outcome(register(identity))).toContain("has left the cluster");
  await identity.bootstrap();
  expect(await register(identity)).toHaveLength(1);
});

test("the certificates of a removed node are refused at once, and also after its name has joined again", async () => {
  const removed = await bootstrap("reused", "192.0.2.18");
  await register(removed);
  const watch = removed.agent
    .watch(nodes, {}, new AbortController().signal)
    [Symbol.asyncIterator]();
  await watch.next();
  await removeNode(admin, "reused");
  expect(await outcome(Array.fromAsync({ [Symbol.asyncIterator]: () => watch }))).toContain(
    "has left the cluster",
  );
  for (const api of [removed.kubelet, removed.agent]) {
    expect(await outcome(api.list(services))).toContain("has left the cluster");
    for (const of of [nodes, pods]) expect(await outcome(api.list(of))).toContain("forbidden");
  }
  const ownPods = (api: ApiTransport) =>
    outcome(api.list(pods, { fieldSelector: "spec.nodeName=reused" }));
  expect(await ownPods(removed.kubelet)).toBe("done");

  const second = Math.ceil(Date.now() / 1000) * 1000;
  await until("the next second, since certificates have no finer time", () => Date.now() > second);
  const successor = await bootstrap("reused", "192.0.2.18");
  for (const api of [removed.kubelet, removed.agent])
    expect(await ownPods(api)).toContain("Unauthorized");
  const ofControlPlane = connection.transport(s.pki.leaf(certificateSpecs("reused", "").kubelet));
  for (const api of [successor.kubelet, successor.agent, ofControlPlane])
    expect(await ownPods(api)).toBe("done");
});

describe("permissions", () => {
  const annotate = (api: ApiTransport, name: string) =>
    resource(api, nodes).patch(
      name,
      "merge",
      { metadata: { annotations: { a: "b" } } },
      { subresource: "status" },
    );

  test("no credential of a worker reads Secrets, creates pods, or changes another Node", async () => {
    const pod = {
      metadata: { name: "a" },
      spec: { containers: [{ name: "a", image: "a" }] },
    } as core.Pod;
    for (const api of [one.kubelet, one.agent, connection.transport({ token: bearerOf(token) })])
      for (const request of [
        () => resource(api, secrets, "kube-system").list(),
        () => resource(api, pods, "default").create(pod),
        () => annotate(api, "other"),
        () => resource(api, nodes).delete("one"),
      ])
        expect(await outcome(request())).toContain("forbidden");
    expect(await outcome(annotate(one.agent, "one"))).toBe("done");
  });

  test("the agent writes only volumes of its own node, for claims that were scheduled there", async () => {
    const claimFor = (node: string) =>
      resource(admin, persistentVolumeClaims, "default").create({
        metadata: { name: node, annotations: { "volume.kubernetes.io/selected-node": node } },
        spec: { accessModes: ["ReadWriteOnce"], resources: { requests: { storage: "1Mi" } } },
      } as core.PersistentVolumeClaim);
    const [own, foreign] = await Promise.all([claimFor("one"), claimFor("other")]);
    const volume = (claim: core.PersistentVolumeClaim, name: string) =>
      volumeFor(
        claim,
        { metadata: {}, provisioner: "" },
        { metadata: { name } } as core.Node,
        "/v",
      );
    const volumes = resource(one.agent, persistentVolumes);
    expect(await outcome(volumes.create(volume(own, "other")))).toContain("its own local volumes");
    expect(await outcome(volumes.create(volume(foreign, "one")))).toContain(
      "a claim that was scheduled to node",
    );
    const { metadata } = await volumes.create(volume(own, "one"));
    expect(
      await outcome(
        volumes.patch(metadata.name!, "merge", { spec: { claimRef: { name: "other" } } }),
      ),
    ).toContain("only change a volume's capacity");
    const theirs = await resource(admin, persistentVolumes).create(volume(foreign, "other"));
    expect(await outcome(volumes.delete(theirs.metadata.name!))).toContain("its own local volumes");
    expect(await outcome(volumes.delete(metadata.name!))).toBe("done");
  });
});
