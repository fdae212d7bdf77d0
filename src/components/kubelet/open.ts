import type { Kubelet, KubeletOptions } from "../../kubelet/mod.ts";
import { healthEndpoints } from "../../platform/health-endpoints.ts";
import { logger } from "../../platform/log.ts";
import { watchCaBundle } from "../serving/certificate-files.ts";
import { type HealthOptions, serveHealth } from "../serving/health-server.ts";
import { builtinPulls } from "./builtin-pulls.ts";

/** One run of the kubelet, with what ends when it does. */
export interface KubeletRun {
  kubelet: Kubelet;
  stop(): Promise<void>;
}

export interface KubeletEndpoints {
  /** The file that `serving.tls.clientCa` came from. The kubelet follows its changes. */
  clientCaFile?: string | undefined;
  /** The unauthenticated /healthz. */
  health?: Omit<HealthOptions, "notReady" | "flag">;
}

/** Returns a kubelet that has not started. */
export async function openKubelet(
  options: KubeletOptions,
  { clientCaFile, health }: KubeletEndpoints = {},
): Promise<KubeletRun> {
  const { Kubelet } = await import("../../kubelet/mod.ts");
  const stopped = new AbortController();
  const serving = options.serving!;
  const onListening: typeof serving.onListening = (hosts, listener) => {
    serving.onListening?.(hosts, listener);
    void watchCaBundle(clientCaFile, {
      initial: serving.tls.clientCa ?? "",
      onChange: listener.useClientCa,
      signal: stopped.signal,
      log: logger("kubelet"),
    });
  };
  const kubelet = new Kubelet({
    ...options,
    aroundPull: options.aroundPull ?? builtinPulls(options.containerRuntimeEndpoint),
    serving: { ...serving, onListening },
  });
  const notReady = (): string | undefined => kubelet.notReady();
  const readiness = healthEndpoints({ ...health, notReady });
  // kubeadm waits for /healthz before a pod network can be installed.
  const liveness = healthEndpoints({ ...health, notReady: () => kubelet.healthProblem() });
  const handler = ({ url }: Request): Response => {
    const { pathname } = new URL(url);
    return pathname === "/healthz" ? liveness(pathname) : readiness(pathname);
  };
  const healthServer =
    health && serveHealth({ ...health, flag: "healthz-port", notReady, handler });
  return {
    kubelet,
    async stop() {
      stopped.abort();
      await healthServer?.stop();
    },
  };
}
