// Makes the same calls of exec, attach, port-forward and logs through kubun's API server and
// kubelet, and through upstream's. Each kubelet has a containerd of its own, because it removes the
// pods that it does not know.
//
// @needs time
// @peers upstream
// @long
// @reads src/rpc/ src/kubelet/server/
import { expect, test } from "bun:test";
import { mkdtempSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { dirname, join } from "node:path";
import { minorOf, parseKubernetesVersion } from "../../../src/api/version.ts";
import { send } from "../../../src/apiserver/testing/raw-requests.ts";
import { HttpTransport } from "../../../src/client/http.ts";
import { loadKubeconfig } from "../../../src/client/kubeconfig.ts";
import { startContainerd } from "../../../src/kubelet/testing/containerd.ts";
import { withTimeout } from "../../../src/platform/time/wait.ts";
import { containerdContainers, lacks } from "../../../src/testing/needs.ts";
import { seed, seeded } from "../../../src/testing/seed.ts";
import { until } from "../../../src/testing/until.ts";
import { Random } from "../api/edits.ts";
import { type Servers, startServers } from "../api/servers.ts";
import { differences } from "../controllers/snapshot.ts";
import { Findings } from "../findings.ts";
import { NODE_IP, startOurs, startUpstream } from "../kubelet/kubelets.ts";
import { cases, upstreamProgram } from "../setup.ts";
import { podSpec, randomCall } from "./calls.ts";
import { observe, POD } from "./observe.ts";

const count = cases(60, 300);
const CALLS_AT_ONCE = 6;

/** Returns the names of both nodes. */
async function startNodes(
  { ours, upstream, versions }: Servers,
  cleanUp: AsyncDisposableStack,
): Promise<string[]> {
  const dir = cleanUp.adopt(mkdtempSync(join(tmpdir(), "kubun-streams-")), (path) =>
    rmSync(path, { recursive: true, force: true }),
  );
  const runtime = async () => ({
    containerRuntimeEndpoint: `unix://${cleanUp.use(await startContainerd({ hostPorts: false })).socket}`,
  });
  const kubeconfig = join(dir, "upstream.kubeconfig");
  writeFileSync(
    kubeconfig,
    readFileSync(ours.kubeconfig, "utf8").replace(ours.server, upstream.server),
  );
  const authentication = { x509: { clientCAFile: join(dirname(ours.kubeconfig), "ca.crt") } };
  const theirs = cleanUp.use(
    await startUpstream(dir, kubeconfig, {
      ...(await runtime()),
      // On containerd, our kubelet does not declare this feature.
      featureGates: minorOf(versions.upstream) < 36 ? {} : { ExtendWebSocketsToKubelet: false },
      enableServer: true,
      authentication,
    }),
  );
  const tls = {
    ...ours.pki.leaf({ name: "kubelet", commonName: "kubelet", hosts: [NODE_IP] }),
    clientCa: ours.ca,
  };
  const options = { ...(await runtime()), serving: { host: "0.0.0.0", port: 0, tls } };
  const api = new HttpTransport(await loadKubeconfig(ours.kubeconfig));
  return [
    cleanUp.use(await startOurs(dir, api, parseKubernetesVersion(versions.kubun), options)).name,
    theirs.name,
  ];
}

test.skipIf(
  lacks(
    ...containerdContainers,
    "etcd",
    upstreamProgram("kube-apiserver"),
    upstreamProgram("kubelet"),
  ),
)(
  "generated streams have the same negotiation, data, order and end",
  async () => {
    await using cleanUp = new AsyncDisposableStack();
    const servers = cleanUp.use(await startServers());
    const nodes = await startNodes(servers, cleanUp);
    const endpoints = [servers.ours, servers.upstream];
    await Promise.all(
      endpoints.map(async (endpoint, i) => {
        const shows = (path: string, text: string) => async (): Promise<boolean> =>
          (await send(endpoint, { method: "GET", path })).text.includes(text);
        await send(endpoint, {
          method: "POST",
          path: dirname(POD),
          body: { metadata: { name: "p" }, spec: { ...podSpec, nodeName: nodes[i] } },
        });
        await until(`the pod on ${nodes[i]}`, shows(POD, "ErrImageNeverPull"), {
          productDelay: 80_000,
        });
        await until("its log", shows(`${POD}/log?container=main&tailLines=1`, "20000"));
      }),
    );
    const findings = new Findings();
    const queue = Array.from({ length: count }, (_, i) => seed + i).values();
    const work = async (): Promise<void> => {
      for (const own of queue) {
        const call = randomCall(new Random(seeded(Bun.hash.crc32(`stream ${own}`))));
        const outcomes = endpoints.map((endpoint) =>
          withTimeout(observe(endpoint, call), 60_000, () => new Error("did not end")).catch(
            String,
          ),
        );
        const [ours, upstream] = await Promise.all(outcomes);
        findings.add(`call ${own}`, call, [
          ...differences(ours, upstream, `.${call.transport} ${call.path.split("?")[0]}`),
        ]);
      }
    };
    await Promise.all(Array.from({ length: CALLS_AT_ONCE }, work));
    expect(findings.summary()).toEqual([]);
  },
  600_000 + 3000 * count,
);
