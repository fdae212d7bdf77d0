// A node's kubelet, which can be stopped and started again while the rest of its process runs on.
import { chmodSync, rmSync } from "node:fs";
import type { Kubelet } from "../../kubelet/mod.ts";
import { backgroundComponent, type Component } from "../../platform/component.ts";
import { logger } from "../../platform/log.ts";
import { serveHttp } from "../../platform/runtime/serve-http.ts";
import {
  KUBELET_SOCKET,
  type KubeletState,
  type KubeletVerb,
  kubeletVerbs,
} from "./kubelet-socket.ts";

const log = logger("kubelet");

/** One run of the kubelet, with what ends when it does. */
export interface KubeletRun {
  kubelet: Kubelet;
  stop?(): Promise<void>;
}

export class KubeletService implements Component {
  readonly name = "kubelet";
  readonly #create: () => Promise<KubeletRun>;
  #run: KubeletRun | undefined;
  #failure: string | undefined;
  #isShutDown = false;
  /** Verbs take turns. */
  #lastVerb: Promise<unknown> = Promise.resolve();

  /** @param create reads the kubelet's configuration, and throws if it is invalid */
  constructor(create: () => Promise<KubeletRun>) {
    this.#create = create;
  }

  /** Undefined while it is stopped. */
  get current(): Kubelet | undefined {
    return this.#run?.kubelet;
  }

  get address(): string | undefined {
    return this.current?.address;
  }

  async start(): Promise<void> {
    await this.call("start");
  }

  get clusterDns(): readonly string[] | undefined {
    return this.current?.clusterDns;
  }

  apiProblem(): string | undefined {
    return this.current?.apiProblem();
  }

  notReady(): string | undefined {
    return this.current ? this.current.notReady() : (this.#failure ?? "stopped");
  }

  /** It does not wait for its turn, because a start may be waiting for the API server. */
  async stop(): Promise<void> {
    this.#isShutDown = true;
    await this.#stop();
  }

  call(verb: KubeletVerb): Promise<KubeletState> {
    const done = this.#lastVerb.then(async (): Promise<KubeletState> => {
      if (verb === "stop" || verb === "restart") await this.#stop();
      if (verb === "start" || verb === "restart") await this.#start();
      if (this.#run) return "active";
      return this.#failure === undefined ? "inactive" : "failed";
    });
    this.#lastVerb = Promise.allSettled([done]);
    return done;
  }

  async #start(): Promise<void> {
    if (this.#run) return;
    try {
      this.#run = await this.#create();
      if (this.#isShutDown) return await this.#stop();
      await this.#run.kubelet.start();
    } catch (error) {
      await this.#stop();
      this.#failure = (error as Error).message;
      throw error;
    }
  }

  async #stop(): Promise<void> {
    const run = this.#run;
    this.#run = undefined;
    this.#failure = undefined;
    await run?.kubelet.stop();
    await run?.stop?.();
  }
}

/** Serves `callKubeletService`. */
export function serveKubeletSocket(service: KubeletService): Component {
  rmSync(KUBELET_SOCKET, { force: true });
  const server = serveHttp({ unix: KUBELET_SOCKET }, async ({ method, url }) => {
    const verb = kubeletVerbs.find((each) => new URL(url).pathname === `/${each}`);
    if (method !== "POST" || !verb) return new Response("not found\n", { status: 404 });
    try {
      if (verb !== "status") log.info("Received a request of systemctl", { verb });
      return new Response(`${await service.call(verb)}\n`);
    } catch (error) {
      log.error("Failed to start the kubelet", error);
      return new Response(`${(error as Error).message}\n`, { status: 500 });
    }
  });
  chmodSync(KUBELET_SOCKET, 0o600);
  return backgroundComponent("kubelet socket", async () => {
    rmSync(KUBELET_SOCKET, { force: true });
    await server.stop();
  });
}
