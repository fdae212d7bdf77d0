// A control plane within this process, without files and other processes, and
// without sockets until somebody asks for one.
import { ApiServer, type ApiServerOptions } from "../apiserver/mod.ts";
import type { Clock } from "../client/clock.ts";
import type { ApiTransport } from "../client/transport.ts";
import { explainers } from "../cluster/model/explainers.ts";
import { serveConsole } from "../console/mod.ts";
import "../controllers/all.ts";
import { ControllerManager } from "../controllers/mod.ts";
import { newKeys, privatePem, publicPem } from "../platform/crypto/certificate.ts";
import { Scheduler } from "../scheduler/mod.ts";
import { MemoryStore } from "../store/memory.ts";

export interface ControlPlane {
  /** The API as a user sees it. */
  transport(name: string, ...groups: string[]): ApiTransport;
  /** Another apiserver on the same store, which others can reach at `address`. It ends with the rest. */
  serve(tls: ApiServerOptions["tls"]): Promise<{ address: string }>;
  stop(): Promise<void>;
}

export async function startControlPlane(clock: Clock): Promise<ControlPlane> {
  const store = new MemoryStore();
  const keys = newKeys();
  const signingKeyPem = privatePem(keys.privateKey);
  const common = {
    serviceAccount: { issuer: "https://kubernetes.default.svc", signingKeyPem, publicKeysPem: [publicPem(keys.publicKey)] },
    serviceCidr: "10.96.0.0/16",
    now: () => clock.now(),
    explainers,
    console: serveConsole,
  };
  const api = new ApiServer({ ...common, store: store.client(), listen: [], tls: { cert: "", key: "", clientCa: "" } });
  const apis = [api];
  const transport = (name: string, ...groups: string[]) => api.transport({ name, groups: [...groups, "system:authenticated"] });
  const controllers = new ControllerManager({
    transport: transport("system:kube-controller-manager"),
    transportAs: (account) => transport(`system:serviceaccount:kube-system:${account}`, "system:serviceaccounts"),
    tokenKeyPem: signingKeyPem,
    clock,
  });
  const scheduler = new Scheduler({ transport: transport("system:kube-scheduler"), clock });
  const stop = async () => {
    await Promise.all([scheduler.stop(), controllers.stop()]);
    await Promise.all(apis.map((server) => server.stop()));
    store.stop();
  };
  try {
    await api.start();
    await Promise.all([controllers.start(), scheduler.start()]);
  } catch (error) {
    await stop();
    throw error;
  }
  return {
    transport,
    stop,
    async serve(tls) {
      const other = new ApiServer({ ...common, store: store.client(), listen: [{ host: "127.0.0.1", port: 0 }], tls });
      apis.push(other);
      await other.start();
      return { address: other.address! };
    },
  };
}
