// Gives both API servers the same chains of certificates, as a webhook's and as a client's. Each
// shape is tried alone, and then in seeded combinations.
//
// @long
// @peers upstream
// @reads src/platform/tls/ src/platform/runtime/ src/platform/http/
import { afterAll, beforeAll, describe, expect, setDefaultTimeout, test } from "bun:test";
import { writeFileSync } from "node:fs";
import { dirname, join } from "node:path";
import type { Endpoint } from "../../../src/apiserver/testing/contract.ts";
import { send } from "../../../src/apiserver/testing/raw-requests.ts";
import { type BuiltChain, build, HOST } from "../../../src/platform/tls/testing/chains.ts";
import { invalidShapes, planWith, validShapes } from "../../../src/platform/tls/testing/shapes.ts";
import { lacks } from "../../../src/testing/needs.ts";
import { seeded } from "../../../src/testing/seed.ts";
import { until } from "../../../src/testing/until.ts";
import { type Servers, startServers } from "../api/servers.ts";
import { startWebhookServer } from "../api/webhook-server.ts";
import { upstreamProgram } from "../setup.ts";

setDefaultTimeout(300_000);

/** Upstream accepts this shape, but BoringSSL ends the handshake. */
const IMPOSSIBLE = "a keyUsage without digitalSignature";

/** The verdict depends on the Go release that built upstream. */
const DEPENDS_ON_GO = "an IPv4-mapped address";

const valid = Object.keys(validShapes).filter((shape) => shape !== DEPENDS_ON_GO);
const invalid = Object.keys(invalidShapes);
const random = seeded();
const pick = (list: readonly string[]): string => list[Math.floor(random() * list.length)]!;

const combinations = Array.from({ length: Number(process.env.KUBUN_CASES ?? 100) }, () => [
  pick(valid),
  pick(random() < 0.4 ? invalid : valid),
  pick(valid),
]);
const cases: string[][] = [...[...valid, ...invalid].map((shape) => [shape]), ...combinations];

describe.skipIf(lacks(upstreamProgram("kube-apiserver"), "etcd", "node"))("certificates", () => {
  const resources = new AsyncDisposableStack();
  let servers: Servers;
  beforeAll(async () => {
    servers = resources.use(await startServers({ webhook: resources.use(startWebhookServer()) }));
  });
  afterAll(() => resources.disposeAsync());

  async function startPeer<T>(chains: BuiltChain[], urls?: string[]): Promise<T[]> {
    const file = join(dirname(servers.ours.kubeconfig), "chains.json");
    const pairs = chains.map(({ cert, key }) => ({ cert, key }));
    writeFileSync(file, JSON.stringify({ chains: pairs, servers: urls }));
    const child = Bun.spawn(["node", join(import.meta.dir, "peer.mjs"), file]);
    resources.defer(() => child.kill("SIGKILL"));
    let text = "";
    for await (const chunk of child.stdout) {
      text += Buffer.from(chunk).toString();
      if (text.endsWith("\n")) break;
    }
    return JSON.parse(text) as T[];
  }

  /** Returns the response to a request that only the webhook with this number sees. */
  async function callWebhook(server: Endpoint, index: number): Promise<string> {
    const body = { metadata: { name: "a", labels: { chain: String(index) } } };
    const path = "/api/v1/namespaces/default/configmaps?dryRun=All";
    return (await send(server, { method: "POST", path, body })).text;
  }

  async function configure(server: Endpoint, chains: BuiltChain[], ports: number[]): Promise<void> {
    const create = async (path: string, body: object): Promise<void> =>
      expect(await send(server, { method: "POST", path, body })).toMatchObject({ code: 201 });
    await create("/api/v1/namespaces/default/services", {
      metadata: { name: "hook" },
      spec: { type: "ExternalName", externalName: "localhost" },
    });
    const webhooks = chains.map(({ ca, host }, index) => ({
      name: `chain-${index}.example.com`,
      admissionReviewVersions: ["v1"],
      sideEffects: "None",
      timeoutSeconds: 30,
      objectSelector: { matchLabels: { chain: String(index) } },
      rules: [
        { apiGroups: [""], apiVersions: ["v1"], operations: ["CREATE"], resources: ["configmaps"] },
      ],
      clientConfig: {
        caBundle: btoa(ca),
        ...(host === HOST
          ? { service: { namespace: "default", name: "hook", port: ports[index] } }
          : { url: `https://${host}:${ports[index]}/` }),
      },
    }));
    for (let start = 0; start < webhooks.length; start += 100) {
      await create("/apis/admissionregistration.k8s.io/v1/validatingwebhookconfigurations", {
        metadata: { name: `chains-${start}` },
        webhooks: webhooks.slice(start, start + 100),
      });
      await until("the webhooks", async () =>
        (await callWebhook(server, start)).includes("chain-"),
      );
    }
    await until("the Service", async () => (await callWebhook(server, 0)).includes("reached"));
  }

  test("a webhook's chain gets upstream's verdict", async () => {
    const chains = cases.map((shapes) => build(planWith("serverAuth", ...shapes)));
    const ports = await startPeer<number>(chains);
    const both = [servers.ours, servers.upstream];
    await Promise.all(both.map((server) => configure(server, chains, ports)));
    const differences: unknown[] = [];
    for (const [index, shapes] of cases.entries()) {
      const [ours = "", upstream = ""] = await Promise.all(both.map((s) => callWebhook(s, index)));
      // After a success, kubun's later calls take a faster path.
      const again = await callWebhook(servers.ours, index);
      expect([shapes, again.includes("reached")]).toEqual([shapes, ours.includes("reached")]);
      const isAccepted = upstream.includes("reached");
      const isListedRight = shapes.length > 1 || isAccepted === valid.includes(shapes[0]!);
      const isExplained = shapes.includes(IMPOSSIBLE) && ours.includes("keyUsage without");
      if (!isListedRight || (ours.includes("reached") !== isAccepted && !isExplained))
        differences.push({ shapes, ours, upstream });
    }
    expect(differences).toEqual([]);
  });

  test("a client's chain gets upstream's verdict", async () => {
    const { ours, upstream } = servers;
    const chains = cases.map((shapes) => build(planWith("clientAuth", ...shapes), ours.pki.ca));
    const verdicts = await startPeer<[boolean, boolean]>(chains, [ours.server, upstream.server]);
    const differences = verdicts.flatMap(([ours, upstream], index) => {
      const shapes = cases[index]!;
      const isImpossible = !ours && shapes.includes(IMPOSSIBLE);
      return ours === upstream || isImpossible ? [] : [{ shapes, ours, upstream }];
    });
    expect(differences).toEqual([]);
    expect(new Set(verdicts.map(([isAccepted]) => isAccepted))).toEqual(new Set([true, false]));
  });
});
