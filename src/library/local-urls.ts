// URLs on 127.0.0.1 for the Ingresses and Services of a cluster with real nodes.

import type * as core from "../api/gen/core/v1.ts";
import type * as networking from "../api/gen/networking/v1.ts";
import { isReady } from "../api/rules/conditions.ts";
import type { HttpTransport } from "../client/http.ts";
import { dialPod } from "../client/pod-upgrades.ts";
import { pods, resource, services } from "../client/resources.ts";
import { endpointsOf } from "../cluster/model/endpoints.ts";
import { storedCluster } from "../cluster/model/remedy.ts";
import { findPort } from "../pod/ports.ts";
import { LocalForward } from "../rpc/remotecommand/local-forward.ts";
import type { PortForward } from "../rpc/remotecommand/portforward-client.ts";
import { proxyToIngress } from "./ingress-proxy.ts";

function hostOf({ metadata, spec }: networking.Ingress, given: string | undefined): string {
  // The empty host stands for all.
  const hosts = [...new Set(spec?.rules?.map(({ host }) => host ?? "") ?? [""])];
  const host = given ?? (hosts.length === 1 ? hosts[0] || "localhost" : "*");
  const matching = ["", host, host.replace(/^[^.]+/, "*")];
  if (!host.includes("*") && matching.some((each) => hosts.includes(each))) return host;
  throw new RangeError(
    `ingressUrl: the Ingress ${metadata.name} serves ${hosts.map((each) => each || "any host").join(", ")}: name one host with the option \`host\``,
  );
}

function portOf(
  { metadata, spec }: core.Service,
  given: number | string | undefined,
): core.ServicePort {
  const ports = (spec.ports ?? []).filter(({ protocol }) => protocol === "TCP");
  const found = ports.filter(
    ({ name, port }) => given === undefined || [name, port].includes(given),
  );
  if (found.length === 1) return found[0]!;
  throw new RangeError(
    `serviceUrl: the Service ${metadata.name} has the TCP ports [${ports.map(({ port }) => port).join(", ")}]: name one with the option \`port\``,
  );
}

export class LocalUrls {
  readonly #api: HttpTransport;
  readonly #dataDir: string;
  readonly #closed = new AbortController();

  constructor(api: HttpTransport, dataDir: string) {
    this.#api = api;
    this.#dataDir = dataDir;
  }

  /** @param ingress one that has an address, so that the controller's port is final */
  async ofIngress(ingress: networking.Ingress, host: string | undefined): Promise<string> {
    const spec = storedCluster({ path: this.#dataDir })!;
    const controller = endpointsOf(this.#dataDir, spec).ingress?.url;
    if (!controller) throw new Error("ingressUrl: this cluster serves no HTTP on this machine");
    const proxy = await proxyToIngress(new URL(controller), hostOf(ingress, host));
    this.#closeAtEnd(proxy.close);
    return proxy.url;
  }

  /** Each connection goes to a pod that is ready then, so the URL outlasts a rollout. */
  async ofService(
    namespace: string,
    name: string,
    given: number | string | undefined,
  ): Promise<string> {
    const service = await resource(this.#api, services, namespace).get(name);
    const { port, targetPort = port } = portOf(service, given);
    const labels = Object.entries(service.spec.selector ?? {});
    if (labels.length === 0)
      throw new RangeError(`serviceUrl: the Service ${name} has no selector`);
    const labelSelector = labels.map((label) => label.join("=")).join();
    // Not from the EndpointSlices, which lag behind the pod that a test has just waited for.
    const choosePod = async (): Promise<{ pod: string; port: number }> => {
      const { items } = await resource(this.#api, pods, namespace).list({ labelSelector });
      for (const { metadata, spec } of items.filter(isReady)) {
        const port = spec.containers.map((each) => findPort(targetPort, each)).find(Boolean);
        if (port && !metadata.deletionTimestamp) return { pod: metadata.name!, port };
      }
      throw new Error(`it has no ready pod with the port ${targetPort}`);
    };
    const onError = ({ message }: Error): void =>
      console.warn(`kubun: failed to connect to the Service ${namespace}/${name}: ${message}`);
    const dial = async (): Promise<PortForward> => {
      const { pod, port } = await choosePod();
      const tunnel = await dialPod(this.#api, namespace, pod, this.#closed.signal);
      // A named targetPort can be another number in each pod.
      return {
        connect: () => tunnel.connect(port),
        closed: tunnel.closed,
        close: () => tunnel.close(),
      };
    };
    const forward = new LocalForward({ dial, port, onError });
    const localPort = await forward.listen(0);
    this.#closeAtEnd(() => forward.close());
    return `http://127.0.0.1:${localPort}`;
  }

  #closeAtEnd(close: () => void): void {
    const { signal } = this.#closed;
    if (signal.aborted) close();
    else signal.addEventListener("abort", close);
  }

  close(): void {
    this.#closed.abort();
  }
}
