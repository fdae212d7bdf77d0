// A private D-Bus daemon with a minimal logind.
import { closeSync, mkdtempSync, openSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { tryLock } from "../../platform/ffi.ts";
import { Bus, type ReceivedMessage } from "../../platform/linux/dbus/bus.ts";
import type { OutgoingMessage } from "../../platform/linux/dbus/messages.ts";
import { every, realClock, type Timer } from "../../platform/time/clock.ts";
import { untilListening } from "../../testing/listening.ts";

const MANAGER = "org.freedesktop.login1.Manager";

export class TestLogind implements AsyncDisposable {
  readonly #dir = mkdtempSync(join(tmpdir(), "kubun-bus-"));
  readonly #daemon: Bun.Subprocess;
  readonly #locks: string[] = [];
  readonly #timer: Timer;
  #bus: Bus | undefined;
  /** InhibitDelayMaxSec. */
  maxDelaySeconds = 5;
  /** The value of `maxDelaySeconds` after a configuration reload. */
  maxDelayAfterReload: number | undefined;

  private constructor() {
    const config = `<busconfig><type>system</type><listen>unix:path=${this.socket}</listen><auth>EXTERNAL</auth>
      <policy context="default"><allow own="*"/><allow send_destination="*"/><allow eavesdrop="true"/><allow user="*"/></policy></busconfig>`;
    writeFileSync(join(this.#dir, "bus.conf"), config);
    this.#daemon = Bun.spawn(["dbus-daemon", "--nofork", `--config-file=${this.#dir}/bus.conf`], {
      stdout: "ignore",
      stderr: "inherit",
    });
    this.#timer = every(realClock, 2, () => this.#answer());
  }

  get socket(): string {
    return join(this.#dir, "bus");
  }

  static async start(): Promise<TestLogind> {
    const logind = new TestLogind();
    try {
      await logind.#joinBus();
    } catch (error) {
      await logind[Symbol.asyncDispose]();
      throw error;
    }
    return logind;
  }

  async #joinBus(): Promise<void> {
    await untilListening("dbus-daemon", this.socket, this.#daemon);
    await using cleanUp = new AsyncDisposableStack();
    const bus = cleanUp.use(await Bus.connect(this.socket));
    const own = {
      destination: "org.freedesktop.DBus",
      path: "/org/freedesktop/DBus",
      interface: "org.freedesktop.DBus",
      signature: "su",
    };
    for (const name of ["org.freedesktop.login1", "org.freedesktop.systemd1"])
      await bus.call({ ...own, member: "RequestName", arguments: [name, 0] });
    // Only now may the timer read the bus: it would take the replies to these calls.
    this.#bus = bus;
    cleanUp.move();
  }

  #answer(): void {
    for (const call of this.#bus?.received() ?? []) if (call.type === "call") this.#reply(call);
  }

  #reply({ serial, sender, member }: ReceivedMessage): void {
    const reply: OutgoingMessage = { type: "return", replySerial: serial, destination: sender! };
    if (member === "Inhibit") {
      // The lock is held while the client keeps the passed file descriptor open.
      const path = join(this.#dir, `lock-${this.#locks.length}`);
      const lock = openSync(path, "w");
      tryLock(lock);
      this.#locks.push(path);
      this.#bus!.send({ ...reply, signature: "h", arguments: [0] }, [lock]);
      closeSync(lock);
    } else if (member === "KillUnit") {
      this.maxDelaySeconds = this.maxDelayAfterReload ?? this.maxDelaySeconds;
      this.#bus!.send(reply);
    } else
      this.#bus!.send({
        ...reply,
        signature: "v",
        arguments: [BigInt(this.maxDelaySeconds) * 1_000_000n],
      });
  }

  /** The number of inhibitor locks held. */
  get inhibitors(): number {
    return this.#locks.filter((path) => {
      const file = openSync(path, "r");
      const isHeld = !tryLock(file);
      closeSync(file);
      return isHeld;
    }).length;
  }

  /** Emits PrepareForShutdown. */
  emitPrepareForShutdown(isShuttingDown: boolean): void {
    const signal = {
      path: "/org/freedesktop/login1",
      interface: MANAGER,
      member: "PrepareForShutdown",
      signature: "b",
    };
    this.#bus!.send({ type: "signal", ...signal, arguments: [isShuttingDown] });
  }

  async [Symbol.asyncDispose](): Promise<void> {
    this.#timer.cancel();
    this.#bus?.[Symbol.dispose]();
    this.#daemon.kill();
    await this.#daemon.exited;
    rmSync(this.#dir, { recursive: true, force: true });
  }
}
