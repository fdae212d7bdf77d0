// A machine of its own for a test, made of namespaces: a network whose eth0 has an address of
// documentation (RFC 5737), its own processes, mounts and /run. A test may change routes,
// firewalls, resolvers and addresses there, and start several clusters; all of it ends with the
// machine, and that with the test's process, however it ends. The kernel, cgroups and other
// directories are shared.
//
//   await using machine = await OwnMachine.boot();
//   await machine.ok(["iptables", "-P", "FORWARD", "DROP"]);
//   await using cluster = await TestCluster.up([], { machine });

import { type Result, type RunOptions, run } from "./cluster.ts";
import { NETWORK_SETUP } from "./network-setup.ts";

/**
 * Runs as the machine's first process. It ends when its standard input does, and the kernel ends
 * all others with it.
 */
const INIT = `set -e
${NETWORK_SETUP}
mount -t tmpfs -o mode=755 tmpfs /run
mkdir /run/cgroup
mount --rbind /sys/fs/cgroup /run/cgroup
mount -t sysfs sysfs /sys
mount --rbind /run/cgroup /sys/fs/cgroup
umount -l /run/cgroup
rmdir /run/cgroup
echo up
# Reaps orphans. dash does not pass an ignored SIGCHLD on.
exec env --ignore-signal=CHLD cat`;

export class OwnMachine implements AsyncDisposable {
  /** Of eth0; its gateway 198.51.100.1 answers nothing. */
  readonly address = "198.51.100.2";
  readonly #process: Bun.Subprocess<"pipe", "pipe", "inherit">;
  /** The first process as the test sees it. */
  readonly #pid: number;

  private constructor(process: Bun.Subprocess<"pipe", "pipe", "inherit">, pid: number) {
    this.#process = process;
    this.#pid = pid;
  }

  /** Needs root. */
  static async boot(): Promise<OwnMachine> {
    const flags = ["--mount", "--net", "--pid", "--uts", "--fork", "--mount-proc", "--kill-child"];
    const child = Bun.spawn(["unshare", ...flags, "sh", "-c", INIT], {
      stdin: "pipe",
      stdout: "pipe",
      stderr: "inherit",
    });
    const { value } = await child.stdout.getReader().read();
    if (!value)
      throw new Error(`a machine of its own could not be made: exit code ${await child.exited}`);
    const pid = Number(await Bun.file(`/proc/${child.pid}/task/${child.pid}/children`).text());
    return new OwnMachine(child, pid);
  }

  /** The command that runs this one on the machine, or in some of its namespaces. */
  inside(
    command: readonly string[],
    namespaces: readonly string[] = ["mount", "net", "pid", "uts"],
  ): string[] {
    return [
      "nsenter",
      `--target=${this.#pid}`,
      ...namespaces.map((name) => `--${name}`),
      `--wdns=${process.cwd()}`,
      "--",
      ...command,
    ];
  }

  /** Runs a program there to its end. */
  run(command: readonly string[], options: RunOptions = {}): Promise<Result> {
    return run([...command], { ...options, machine: this });
  }

  /** Runs a program there that has to succeed; returns what it printed. */
  async ok(command: readonly string[], options: RunOptions = {}): Promise<string> {
    const r = await this.run(command, options);
    if (r.code !== 0)
      throw new Error(`${command.join(" ")}: exit code ${r.code}\n${r.stdout}${r.stderr}`);
    return r.stdout;
  }

  /** Starts a server there that prints a line once it serves; it ends with the machine. */
  async serve(command: readonly string[]): Promise<void> {
    const child = Bun.spawn(this.inside(command), {
      stdin: "ignore",
      stdout: "pipe",
      stderr: "inherit",
    });
    const { value } = await child.stdout.getReader().read();
    if (!value) throw new Error(`${command.join(" ")}: exit code ${await child.exited}`);
  }

  /** Ends everything that runs there. */
  async [Symbol.asyncDispose](): Promise<void> {
    await this.#process.stdin.end();
    await this.#process.exited;
  }
}
