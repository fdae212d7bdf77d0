// The gateway's listening ports: a target port for each port of its Services, and the HTTP and
// HTTPS host ports.
import type * as core from "../../api/gen/core/v1.ts";
import { localhostService } from "../../api/rules/localhost-service.ts";
import { logger } from "../../platform/log.ts";
import {
  candidatePorts,
  isOnLocalhost,
  isPortUnavailable,
  type Scheme,
  standardPorts,
  urlOf,
} from "../model/host-ports.ts";
import type { Frontend } from "../model/table.ts";
import { type DataPath, Port } from "./port.ts";
import { Router } from "./router.ts";

const log = logger("gateway");

/** Milliseconds that in-flight requests get to finish when an unused port is closed. */
const DRAIN_TIMEOUT = 30_000;

const keyOf = (service: string, port: number) => `${service}:${port}`;

/** Listens on an ephemeral port for each frontend. The frontend's Service targets that port. */
export class ServicePorts {
  readonly #dataPath: DataPath;
  readonly #host: string;
  readonly #ports = new Map<string, Port>();

  constructor(dataPath: DataPath, host: string) {
    this.#dataPath = dataPath;
    this.#host = host;
  }

  targetPortOf(service: string, port: number): number | undefined {
    return this.#ports.get(keyOf(service, port))?.number;
  }

  /**
   * @param hostPorts maps 80 and 443 to the bound host ports. Redirect URLs use these ports for
   *   requests through `localhostService`.
   * @param currentTargetPort returns the port that a frontend's Service currently targets, so that
   *   it is reused after a restart
   */
  async update(
    frontends: readonly Frontend[],
    hostPorts: ReadonlyMap<number, number>,
    currentTargetPort: (frontend: Frontend) => number | undefined,
  ): Promise<void> {
    const desired = Map.groupBy(frontends, ({ service, port }) => keyOf(service, port));
    for (const [key, port] of this.#ports) {
      if (desired.get(key)?.[0]?.tls === port.tls) continue;
      this.#ports.delete(key);
      void port.close(DRAIN_TIMEOUT);
    }
    for (const [key, shared] of desired) {
      const frontend = shared[0]!;
      const router = new Router(shared);
      const existing = this.#ports.get(key);
      if (existing) await existing.update(router);
      else {
        const fallbackPorts =
          frontend.service === `${localhostService.namespace}/${localhostService.name}`
            ? hostPorts
            : undefined;
        const port = new Port(this.#dataPath, router, {
          tls: frontend.tls,
          publicPort: frontend.port,
          fallbackPorts,
        });
        await port
          .listen([this.#host], currentTargetPort(frontend) ?? 0)
          .catch(() => port.listen([this.#host], 0));
        this.#ports.set(key, port);
      }
    }
  }

  async close(grace: number): Promise<void> {
    await Promise.all([...this.#ports.values()].map((port) => port.close(grace)));
    this.#ports.clear();
  }
}

/**
 * One host port for all frontends on port 80, and one for those on 443. Each is open only while it
 * has frontends.
 */
export class HostPorts {
  /** Maps 80 and 443 to the ports that were bound for them. */
  readonly boundPorts = new Map<number, number>();
  readonly #dataPath: DataPath;
  readonly #addresses: readonly string[];
  readonly #preferred: Readonly<Record<Scheme, number>>;
  readonly #ports = new Map<Scheme, Port>();

  constructor(
    dataPath: DataPath,
    addresses: readonly string[],
    preferred: Readonly<Record<Scheme, number>>,
  ) {
    this.#dataPath = dataPath;
    this.#addresses = addresses;
    this.#preferred = preferred;
  }

  get urls(): string[] {
    return (["http", "https"] as const).flatMap((scheme) => {
      const port = this.#ports.get(scheme)?.number ?? this.#preferred[scheme];
      return port === 0 || this.#addresses.length === 0 ? [] : urlOf(scheme, this.#addresses, port);
    });
  }

  /** The addresses and ports on which it listens. */
  get sockets(): { address: string; port: number }[] {
    return [...this.#ports.values()].flatMap(({ number: port }) =>
      this.#addresses.map((address) => ({ address, port })),
    );
  }

  /** @param pods this node's pods, whose host ports are avoided unless they are `held` */
  async update(
    frontends: readonly Frontend[],
    pods: readonly core.Pod[],
    held?: readonly number[],
  ): Promise<void> {
    if (this.#addresses.length === 0) return;
    for (const scheme of ["http", "https"] as const) {
      const served = frontends.filter(
        (frontend) => isOnLocalhost(frontend) && frontend.port === standardPorts[scheme],
      );
      const candidates =
        served.length > 0 ? candidatePorts(scheme, this.#preferred[scheme], pods, held) : [];
      const existing = this.#ports.get(scheme);
      if (existing && candidates.includes(existing.number)) {
        await existing.update(new Router(served));
        continue;
      }
      this.#ports.delete(scheme);
      void existing?.close(DRAIN_TIMEOUT);
      if (candidates.length > 0) await this.#open(scheme, new Router(served), candidates);
    }
  }

  async #open(scheme: Scheme, router: Router, candidates: readonly number[]): Promise<void> {
    const port = new Port(this.#dataPath, router, {
      tls: scheme === "https",
      fallbackPorts: this.boundPorts,
    });
    const where = this.#addresses.join(" and ");
    for (const candidate of candidates) {
      try {
        await port.listen(this.#addresses, candidate);
      } catch (error) {
        if (isPortUnavailable(error)) continue;
        throw new Error(
          `failed to listen on ${where} (${(error as NodeJS.ErrnoException).code}): check --ingress-address`,
          {
            cause: error,
          },
        );
      }
      this.#ports.set(scheme, port);
      this.boundPorts.set(standardPorts[scheme], candidate);
      return log.info("Serving Ingresses and Gateways", {
        url: urlOf(scheme, this.#addresses, candidate),
      });
    }
    throw new Error(`no free port on ${where}: choose one with --ingress-${scheme}-port`);
  }

  async close(grace: number): Promise<void> {
    await Promise.all([...this.#ports.values()].map((port) => port.close(grace)));
    this.#ports.clear();
  }
}
