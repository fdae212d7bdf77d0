// A node's kubelet, which can be stopped and started again while the rest of its process runs on.
import { chmodSync, existsSync, rmSync } from "node:fs";
import type { KubeletRun } from "../../components/kubelet/open.ts";
import type { Kubelet } from "../../kubelet/mod.ts";
import { type Absence, backgroundComponent, type Component } from "../../platform/component.ts";
import { logger } from "../../platform/log.ts";
import { mustRun } from "../../platform/process.ts";
import { serveHttp } from "../../platform/runtime/serve-http.ts";
import { realClock, type Timer } from "../../platform/time/clock.ts";
import { waitAtMost } from "../../platform/time/wait.ts";
import {
  KUBELET_SOCKET,
  type KubeletState,
  type KubeletVerb,
  kubeletVerbs,
} from "./kubelet-socket.ts";

const log = logger("kubelet");

/** Milliseconds between the starts of a kubelet that has failed, as in kind's unit. */
const RETRY_PERIOD = 1000;
/** Milliseconds for which `systemctl`, and the node's boot, wait until the kubelet has registered. */
const registrationTimeouts = { verb: 3000, boot: 30_000 };

export class KubeletService implements Component {
  readonly name = "kubelet";
  /** Called when a retry has succeeded. */
  onRecovered: (() => void) | undefined;
  readonly #create: () => Promise<KubeletRun>;
  readonly #hasUserFiles: boolean;
  #run: KubeletRun | undefined;
  /** Resolves when the current run has registered, or has failed. Undefined from then on. */
  #starting: Promise<void> | undefined;
  #failure: Error | undefined;
  #retryTimer: Timer | undefined;
  #isShutDown = false;
  /** Verbs take turns. */
  #lastVerb: Promise<unknown> = Promise.resolve();

  /**
   * @param create reads the kubelet's configuration, and throws if it is invalid
   * @param hasUserFiles whether the user may have edited that in the node, which then has to boot
   *   without a kubelet too
   */
  constructor(create: () => Promise<KubeletRun>, hasUserFiles = false) {
    this.#create = create;
    this.#hasUserFiles = hasUserFiles;
  }

  /** Undefined while it is stopped. */
  get current(): Kubelet | undefined {
    return this.#run?.kubelet;
  }

  get address(): string | undefined {
    return this.current?.address;
  }

  get absence(): Absence | undefined {
    return this.#failure || (this.#starting && this.apiProblem()) ? "failed" : undefined;
  }

  async start(): Promise<void> {
    await this.#inTurn(() => this.#start());
    if (this.#hasUserFiles)
      return void (await waitAtMost(this.#starting, registrationTimeouts.boot));
    await this.#starting;
    if (this.#failure) throw this.#failure;
  }

  get clusterDns(): readonly string[] | undefined {
    return this.current?.clusterDns;
  }

  get findings(): Component["findings"] {
    return this.current?.findings;
  }

  apiProblem(): string | undefined {
    return this.current?.apiProblem();
  }

  notReady(): string | undefined {
    return this.#failure?.message ?? (this.current ? this.current.notReady() : "stopped");
  }

  /** It does not wait for its turn, because a start may be waiting for the API server. */
  async stop(): Promise<void> {
    this.#isShutDown = true;
    await this.#stop();
  }

  /** Rejects if the kubelet fails to start. It is then retried until it is stopped. */
  async call(verb: KubeletVerb): Promise<KubeletState> {
    if (verb !== "status")
      await this.#inTurn(async () => {
        if (verb !== "start") await this.#stop();
        if (verb !== "stop") await this.#start();
        if (this.#failure) throw this.#failure;
      });
    if (this.#failure) return "failed";
    return this.#run ? "active" : "inactive";
  }

  #inTurn(work: () => Promise<void>): Promise<void> {
    const done = this.#lastVerb.then(work);
    this.#lastVerb = Promise.allSettled([done]);
    return done;
  }

  /** Never rejects: see `#failure`. */
  async #start(): Promise<void> {
    if (this.#run) return;
    const run = await this.#create().catch((error: Error) => this.#fail(error));
    if (!run) return;
    this.#run = run;
    if (this.#isShutDown) return this.#stop();
    this.#starting = run.kubelet.start().then(
      () => {
        if (this.#run === run) this.#starting = undefined;
      },
      (error: Error) => (this.#run === run ? this.#fail(error) : undefined),
    );
    // A kubelet that serves, but cannot reach the API server, must not hold up its own repair.
    do await waitAtMost(this.#starting, registrationTimeouts.verb);
    while (this.#starting !== undefined && !run.kubelet.address);
    if (this.#run === run) this.#failure = undefined;
  }

  async #fail(error: Error): Promise<undefined> {
    if (error.message !== this.#failure?.message)
      log.error("Failed to start the kubelet; will retry", error);
    this.#failure = error;
    await this.#endRun().catch((cause: unknown) => log.error("Failed to stop the kubelet", cause));
    if (this.#isShutDown) return;
    this.#retryTimer = realClock.after(RETRY_PERIOD, () => void this.#inTurn(() => this.#retry()));
  }

  async #retry(): Promise<void> {
    if (!this.#failure) return;
    await this.#start();
    if (!this.#run) return;
    log.info("Started the kubelet after its failure");
    this.onRecovered?.();
  }

  #stop(): Promise<void> {
    this.#failure = undefined;
    return this.#endRun();
  }

  async #endRun(): Promise<void> {
    const run = this.#run;
    this.#run = undefined;
    this.#starting = undefined;
    this.#retryTimer?.cancel();
    await run?.kubelet.stop();
    await run?.stop();
  }
}

/** In the node image, a unit stands for the kubelet, and does not see its retries. */
function markUnitActive(): void {
  mustRun(["systemctl", "start", "--no-block", "kubelet.service"]).catch((error: unknown) =>
    log.error("Failed to start kubelet.service", error),
  );
}

/** Serves `callKubeletService`. */
export function serveKubeletSocket(service: KubeletService, socket = KUBELET_SOCKET): Component {
  if (socket === KUBELET_SOCKET && existsSync("/run/systemd/system"))
    service.onRecovered = markUnitActive;
  rmSync(socket, { force: true });
  const server = serveHttp({ unix: socket }, async ({ method, url }) => {
    const verb = kubeletVerbs.find((each) => new URL(url).pathname === `/${each}`);
    if (method !== "POST" || !verb) return new Response("not found\n", { status: 404 });
    try {
      if (verb !== "status") log.info("Received a request for the kubelet", { verb });
      return new Response(`${await service.call(verb)}\n`);
    } catch (error) {
      return new Response(`${(error as Error).message}\n`, { status: 500 });
    }
  });
  chmodSync(socket, 0o600);
  return backgroundComponent("kubelet socket", async () => {
    rmSync(socket, { force: true });
    await server.stop();
  });
}
