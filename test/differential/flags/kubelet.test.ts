// The values of the kubelet's flags that kubun accepts silently, on both sides.
//
// @long
// @peers upstream
// @reads src/components/kubelet/ src/components/model/upstream.ts

import { describe, expect, setDefaultTimeout, test } from "bun:test";
import { existsSync } from "node:fs";
import { minorOf } from "../../../src/api/version.ts";
import { unusedKubeletFlags } from "../../../src/components/kubelet/upstream.ts";
import { cgroupDir, removeCgroup } from "../../../src/platform/linux/cgroup.ts";
import { mustRun } from "../../../src/platform/process.ts";
import { startApiServer, type TestApiServer } from "../../../src/testing/api-server.ts";
import { lacks } from "../../../src/testing/needs.ts";
import { freePort } from "../../../src/testing/ports.ts";
import { DEADLINE, eventually } from "../../../src/testing/until.ts";
import { startUpstream } from "../kubelet/kubelets.ts";
import { RecordingRuntime } from "../kubelet/recording-runtime.ts";
import { comparedVersion } from "../setup.ts";
import {
  codeOf,
  commandOf,
  get,
  IGNORED_FLAG,
  needsOf,
  type Side,
  sides,
  silentValuesOf,
  Workspace,
} from "./programs.ts";

setDefaultTimeout(3 * DEADLINE);

/** Upstream refuses these from 1.37 on. */
const cadvisorFlags: Readonly<Record<string, string>> = {
  "enable-load-reader": "false",
  "log-cadvisor-usage": "false",
  "storage-driver-secure": "false",
};

const ownFlags: Readonly<Record<string, string>> = {
  "contention-profiling": "false",
  "kube-api-content-type": "application/json",
  "cgroups-per-qos": "true",
  "enable-controller-attach-detach": "true",
  "hairpin-mode": "promiscuous-bridge",
  "maximum-dead-containers": "-1",
  "read-only-port": "0",
  runonce: "false",
};

const silentFlags = { ...cadvisorFlags, ...ownFlags };
const upstreamFlags = minorOf(comparedVersion) < 37 ? silentFlags : ownFlags;

/** Upstream's kubelet has only a field for `profiling`. */
const silentConfig = { enableProfilingHandler: false };

test("each value that is accepted silently is in a test", () => {
  const here = [...Object.entries(silentFlags).map((flag) => flag.join("=")), "profiling=false"];
  // kubelet/settings.test.ts has the other hairpin modes.
  const elsewhere = ["hairpin-mode=hairpin-veth", "hairpin-mode=none"];
  expect(silentValuesOf(unusedKubeletFlags).sort()).toEqual([...here, ...elsewhere].sort());
});

/** Of the node and of its cgroup. `startUpstream` chooses it. */
const NAME = "side-two";

/** Resolves with a function that returns the kubelet's log. */
async function startKubelet(
  side: Side,
  stack: AsyncDisposableStack,
  { kubeconfig, ca }: TestApiServer,
  port: number,
): Promise<() => string> {
  stack.defer(() => removeCgroup(`/${NAME}`));
  const space = stack.use(new Workspace());
  const config = {
    ...silentConfig,
    enableServer: true,
    address: "127.0.0.1",
    port,
    healthzPort: 0,
    authentication: {
      x509: { clientCAFile: space.file("ca.crt", ca) },
      webhook: { enabled: false },
    },
    authorization: { mode: "AlwaysAllow" },
  };
  if (side === "upstream")
    return stack.use(await startUpstream(space.dir, kubeconfig, config, upstreamFlags)).log;
  const socket = `${space.dir}/cri.sock`;
  stack.use(await new RecordingRuntime().listen(socket, space.dir));
  const head = { apiVersion: "kubelet.config.k8s.io/v1beta1", kind: "KubeletConfiguration" };
  const flags = {
    ...silentFlags,
    config: space.file("config", { ...head, ...config }),
    kubeconfig,
    "container-runtime-endpoint": `unix://${socket}`,
    "root-dir": `${space.dir}/root`,
    "cert-dir": `${space.dir}/pki`,
    "pod-logs-dir": `${space.dir}/logs`,
    "cgroup-root": `/${NAME}`,
    "hostname-override": NAME,
    "node-ip": "127.0.0.1",
  };
  const args = Object.entries(flags).map(([name, value]) => `--${name}=${value}`);
  const kubelet = await space.start(
    [...commandOf(side, "kubelet"), ...args],
    `https://127.0.0.1:${port}/healthz`,
  );
  return () => kubelet.log();
}

for (const side of sides)
  describe.skipIf(lacks("root", "ss", ...needsOf(side, "kubelet")))(side, () => {
    test("with the silent values, there are QoS cgroups, but no profiles, load averages or read-only port", async () => {
      await using stack = new AsyncDisposableStack();
      const api = stack.use(
        await startApiServer({
          kubernetesVersion: comparedVersion,
          disabledAdmission: ["ServiceAccount"],
        }),
      );
      const port = freePort();
      const log = await startKubelet(side, stack, api, port);
      await eventually(async () => {
        const { body } = await api.call("GET", `/api/v1/nodes/${NAME}`);
        expect(
          body.metadata.annotations["volumes.kubernetes.io/controller-managed-attach-detach"],
        ).toBe("true");
      });
      const containers = [{ name: "a", image: "app:1", resources: { requests: { cpu: "10m" } } }];
      const { body: pod } = await api.call("POST", "/api/v1/namespaces/default/pods", {
        metadata: { name: "a" },
        spec: { nodeName: NAME, containers },
      });
      const cgroup = cgroupDir("memory", `/${NAME}/kubepods/burstable/pod${pod.metadata.uid}`)!;
      await eventually(() => expect(existsSync(cgroup)).toBe(true));
      const url = `https://127.0.0.1:${port}`;
      const metrics = await eventually(async () => {
        const text = await (await get(`${url}/metrics/cadvisor`, { client: api.admin })).text();
        expect(text).toContain("machine_cpu_cores");
        return text;
      });
      expect(metrics).not.toMatch(/^container_cpu_load_average_10s\{.*\} (?!0\b)/m);
      expect(await codeOf(`${url}/debug/pprof/`, { client: api.admin })).toBeOneOf([404, 405]);
      const listeners = await mustRun(["ss", "-Hltn"]);
      expect(listeners).toContain(`:${port} `);
      expect(listeners).not.toContain(":10255 ");
      expect(log()).not.toMatch(IGNORED_FLAG);
    });
  });
