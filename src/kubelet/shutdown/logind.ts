// A client for systemd-logind's shutdown signal and inhibitor locks
// (https://systemd.io/INHIBITOR_LOCKS).
import { mkdirSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { closeDescriptor } from "../../platform/ffi.ts";
import { Bus } from "../../platform/linux/dbus/bus.ts";
import { type Clock, realClock, UNREF, wait } from "../../platform/time/clock.ts";

const SERVICE = "org.freedesktop.login1";
const PATH = "/org/freedesktop/login1";
const MANAGER = `${SERVICE}.Manager`;
const login = { destination: SERVICE, path: PATH };

/** Milliseconds between polls for a D-Bus signal. */
const POLL_INTERVAL = 250;
/**
 * The initial delay in milliseconds, and the number of checks, while logind reloads its
 * configuration.
 */
const RELOAD_DELAY = 100;
const RELOAD_TRIES = 5;

export class Logind implements Disposable {
  readonly #clock: Clock;
  readonly #bus: Bus;
  readonly #configDir: string;
  #lock: number | undefined;

  private constructor(bus: Bus, configDir: string, clock: Clock) {
    this.#clock = clock;
    this.#bus = bus;
    this.#configDir = configDir;
  }

  /** Connects to the D-Bus system bus. Rejects if the machine has no bus. */
  static async connect(
    bus: string,
    configDir = "/etc/systemd/logind.conf.d",
    clock: Clock = realClock,
  ): Promise<Logind> {
    return new Logind(await Bus.connect(bus), configDir, clock);
  }

  /** Returns InhibitDelayMaxUSec in milliseconds. */
  async #maxInhibitDelay(): Promise<number> {
    const properties = {
      ...login,
      interface: "org.freedesktop.DBus.Properties",
      member: "Get",
      signature: "ss",
    };
    const [microseconds] = await this.#bus.call({
      ...properties,
      arguments: [MANAGER, "InhibitDelayMaxUSec"],
    });
    return Number(microseconds) / 1000;
  }

  /**
   * Takes an inhibitor lock that can delay a shutdown by `milliseconds`. Rejects if
   * InhibitDelayMaxSec cannot be raised that far.
   */
  async inhibit(milliseconds: number): Promise<void> {
    await this.#bus.subscribe(
      `type='signal',interface='${MANAGER}',member='PrepareForShutdown',path='${PATH}'`,
    );
    if ((await this.#maxInhibitDelay()) < milliseconds)
      await this.#raiseMaxInhibitDelay(milliseconds);
    await this.lock();
  }

  async #raiseMaxInhibitDelay(milliseconds: number): Promise<void> {
    const seconds = Math.ceil(milliseconds / 1000);
    mkdirSync(this.#configDir, { recursive: true });
    writeFileSync(
      join(this.#configDir, "99-kubelet.conf"),
      `# Kubelet logind override\n[Login]\nInhibitDelayMaxSec=${seconds}\n`,
    );
    const systemd = { destination: "org.freedesktop.systemd1", path: "/org/freedesktop/systemd1" };
    const kill = {
      ...systemd,
      interface: "org.freedesktop.systemd1.Manager",
      member: "KillUnit",
      signature: "ssi",
    };
    // SIGHUP reloads logind's configuration.
    await this.#bus.call({ ...kill, arguments: ["systemd-logind.service", "all", 1] });
    let granted = 0;
    for (let i = 0; i < RELOAD_TRIES; i++) {
      await wait(this.#clock, RELOAD_DELAY * 2 ** i);
      granted = await this.#maxInhibitDelay();
      if (granted >= milliseconds) return;
    }
    throw new Error(
      `logind delays shutdown by at most ${granted / 1000}s, not the required ${seconds}s: see InhibitDelayMaxSec in logind.conf(5)`,
    );
  }

  /** Takes the inhibitor lock, which delays a shutdown. */
  async lock(): Promise<void> {
    const inhibitArguments = [
      "shutdown",
      "kubelet",
      "Kubelet needs time to handle node shutdown",
      "delay",
    ];
    const [lock] = await this.#bus.call({
      ...login,
      interface: MANAGER,
      member: "Inhibit",
      signature: "ssss",
      arguments: inhibitArguments,
    });
    this.release();
    this.#lock = Number(lock);
  }

  /** Releases the inhibitor lock, so that a shutdown can proceed. */
  release(): void {
    if (this.#lock !== undefined) closeDescriptor(this.#lock);
    this.#lock = undefined;
  }

  /**
   * Yields true when a shutdown starts and false when it is canceled. Throws if the connection is
   * lost.
   */
  async *shutdowns(signal: AbortSignal): AsyncGenerator<boolean> {
    while (!signal.aborted) {
      for (const { member, values } of this.#bus.received())
        if (member === "PrepareForShutdown") yield values[0] === true;
      await wait(this.#clock, POLL_INTERVAL, signal, UNREF);
    }
  }

  [Symbol.dispose](): void {
    this.release();
    this.#bus[Symbol.dispose]();
  }
}
