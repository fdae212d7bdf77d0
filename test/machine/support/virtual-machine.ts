// A stock Debian 13 under QEMU, with a copy of this checkout in /home/user/kubun. It has
// no network beyond SSH from loopback and the ports that a test forwards. Everything
// written to it is deleted with it.
//
//   await using vm = await VirtualMachine.create();
//   await vm.boot();
//   await vm.user("sudo bin/kubun up --detach");
import { existsSync, mkdtempSync, readFileSync, rmSync } from "node:fs";
import { join } from "node:path";
import { mustRun, run } from "../../../src/platform/process.ts";
import type { Need } from "../../../src/testing/needs.ts";
import { freePort } from "../../../src/testing/ports.ts";
import { until } from "../../../src/testing/until.ts";
import { baseImage, cacheDir } from "./image.ts";

export const virtualMachines: readonly Need[] = [
  ...[
    "root",
    "qemu-system-x86_64",
    "qemu-img",
    "mmdebstrap",
    "apt-ftparchive",
    "mkfs.ext4",
    "ssh",
    "busybox",
  ],
  // The machine runs this checkout's node_modules.
  ["an x86-64 CPU", process.arch === "x64"],
];

/**
 * Milliseconds for one test. Emulation is about ten times slower than the host, and the host may be
 * busy.
 */
export const TEST_TIMEOUT = 3_600_000;

/** Where the machine reaches the host's forwarded ports. */
export const HOST_ADDRESS = "10.0.2.100";

export interface BootOptions {
  /** A CPU model of QEMU. The default has AVX. */
  cpu?: string;
  /** One by default: emulated CPUs spin while they wait for each other. */
  cpus?: number;
  kernelArgs?: readonly string[];
  qemuArgs?: readonly string[];
  /** TCP ports on the host's loopback. */
  forwardedPorts?: readonly number[];
}

const checkout = join(import.meta.dirname, "../../..");

/**
 * The home disk has the files of a fresh clone, with uncommitted changes. The machine reaches
 * no npm registry, so the disk also has node_modules, and the executable, which takes minutes to
 * compile under emulation.
 */
const MAKE_DISKS = `
qemu-img create -q -f qcow2 -b "$2/disk" -F raw system.qcow2
ssh-keygen -q -t ed25519 -N '' -f key
mkdir -p home/user/kubun
cp key.pub home/authorized_keys
git -C "$1" ls-files -z --cached --others --exclude-standard | tar -C "$1" --null --ignore-failed-read -T - -c | tar -C home/user/kubun -x
chown -R 1000:1000 home/user
cp -al "$1/node_modules" home/user/kubun/ 2>/dev/null || cp -a "$1/node_modules" home/user/kubun/
home/user/kubun/bin/bun home/user/kubun/scripts/build.ts
chown -hR 1000:1000 home/user/kubun/dist
mkfs.ext4 -q -d home home.img 8G
rm -r home`;

/**
 * Kernel arguments that switch off what is expensive to emulate, and let systemd wait for a slow
 * machine.
 */
const emulationArgs: readonly string[] = [
  ...[
    "mitigations=off",
    "init_on_alloc=0",
    "transparent_hugepage=madvise",
    "norandmaps",
    "tsc=reliable",
    "cryptomgr.notests",
  ],
  ...["systemd.condition_needs_update=0", "systemd.condition_first_boot=0"],
  ...["systemd.default_device_timeout_sec=900", "systemd.default_timeout_start_sec=900"],
];

/** /dev/kvm also exists on some machines whose CPU has no virtualization. */
const hasKvm = (): boolean =>
  existsSync("/dev/kvm") && /\b(vmx|svm)\b/.test(readFileSync("/proc/cpuinfo", "utf8"));

export const quote = (text: string): string => `'${text.replaceAll("'", `'\\''`)}'`;

export class VirtualMachine implements AsyncDisposable {
  /** Holds the disks, the SSH key and the console log. */
  readonly dir: string;
  readonly #image: string;
  #qemu: Bun.Subprocess | undefined;
  #sshPort = 0;

  private constructor(dir: string, image: string) {
    this.dir = dir;
    this.#image = image;
  }

  static async create(): Promise<VirtualMachine> {
    const image = await baseImage();
    const vm = new VirtualMachine(mkdtempSync(join(cacheDir, "vm-")), image);
    try {
      await mustRun(["sh", "-ec", `cd ${quote(vm.dir)}${MAKE_DISKS}`, "sh", checkout, image]);
      return vm;
    } catch (error) {
      await vm[Symbol.asyncDispose]();
      throw error;
    }
  }

  /** What the kernel and systemd have printed since the last boot. */
  get console(): string {
    return readFileSync(join(this.dir, "console.log"), "utf8");
  }

  /** Resolves when SSH works. After powerOff(), it boots from the same disks. */
  async boot({
    cpu = "SandyBridge",
    cpus = 1,
    kernelArgs = [],
    qemuArgs = [],
    forwardedPorts = [],
  }: BootOptions = {}): Promise<void> {
    this.#sshPort = freePort();
    const accel = process.env.KUBUN_MACHINE_ACCEL ?? (hasKvm() ? "kvm" : "tcg");
    const forwards = forwardedPorts
      .map((port) => `,guestfwd=tcp:${HOST_ADDRESS}:${port}-cmd:busybox nc 127.0.0.1 ${port}`)
      .join("");
    const command = [
      // QEMU must not outlive a test that is killed.
      ...[
        "setpriv",
        "--pdeathsig=KILL",
        "qemu-system-x86_64",
        "-accel",
        accel,
        "-cpu",
        `${cpu},-x2apic,-tsc-deadline`,
        "-smp",
        `${cpus},sockets=${cpus}`,
        "-m",
        "4G",
      ],
      ...[
        "-nodefaults",
        "-display",
        "none",
        "-serial",
        "file:console.log",
        "-no-reboot",
        "-device",
        "virtio-rng-pci",
      ],
      ...[
        "-drive",
        "file=system.qcow2,if=virtio,cache=unsafe",
        "-drive",
        "file=home.img,format=raw,if=virtio,cache=unsafe",
      ],
      ...[
        "-nic",
        `user,model=virtio-net-pci,restrict=on,ipv6=off,hostfwd=tcp:127.0.0.1:${this.#sshPort}-:22${forwards}`,
      ],
      ...["-kernel", join(this.#image, "kernel"), "-initrd", join(this.#image, "initrd")],
      ...[
        "-append",
        [
          "root=/dev/vda",
          "console=ttyS0",
          "loglevel=5",
          "panic=-1",
          ...emulationArgs,
          ...kernelArgs,
        ].join(" "),
      ],
      // The clock counts instructions, so the machine's own timeouts do not depend on how slow or
      // busy the host is.
      ...(accel === "tcg" && cpus === 1 ? ["-icount", "shift=0"] : []),
      ...qemuArgs,
    ];
    const qemu = Bun.spawn(command, {
      cwd: this.dir,
      stdin: "ignore",
      stdout: "ignore",
      stderr: "inherit",
    });
    this.#qemu = qemu;
    // An ordinary user can log in only when the system has booted.
    const canLogIn = async (): Promise<boolean> => {
      if (qemu.exitCode !== null || qemu.signalCode !== null)
        throw new Error(`QEMU exited before SSH worked:\n${this.console}`);
      return (await run([...this.ssh("user"), "true"])).code === 0;
    };
    await until("the emulated machine to boot", canLogIn, { productDelay: TEST_TIMEOUT });
  }

  /**
   * The command that logs in. Calls share a connection, because a login is slow under emulation.
   */
  ssh(user: "user" | "root", ...flags: string[]): string[] {
    const options = [
      "StrictHostKeyChecking=no",
      "UserKnownHostsFile=/dev/null",
      "BatchMode=yes",
      "LogLevel=ERROR",
      "ConnectTimeout=600",
    ];
    options.push(
      "ControlMaster=auto",
      "ControlPersist=yes",
      `ControlPath=${join(this.dir, user)}.ssh`,
    );
    const identity = ["-F", "/dev/null", "-i", join(this.dir, "key"), "-p", String(this.#sshPort)];
    return [
      "ssh",
      ...identity,
      ...options.map((option) => `-o${option}`),
      ...flags,
      `${user}@127.0.0.1`,
    ];
  }

  /**
   * Runs a shell script in the checkout as a user who may use sudo. Returns its output, and throws
   * if a command fails.
   */
  user(script: string): Promise<string> {
    return this.#run("user", script);
  }

  /** The same as root. */
  root(script: string): Promise<string> {
    return this.#run("root", script);
  }

  async #run(user: "user" | "root", script: string): Promise<string> {
    const { code, stdout, stderr } = await run([
      ...this.ssh(user),
      `cd /home/user/kubun && bash -exo pipefail -c ${quote(script)}`,
    ]);
    if (code !== 0) throw new Error(`exit code ${code} in the virtual machine\n${stdout}${stderr}`);
    return stdout;
  }

  /** Shuts the system down as its owner would, and resolves when the machine is off. */
  async powerOff(): Promise<void> {
    // The connection may close before the command returns.
    await run([...this.ssh("root"), "systemctl poweroff"]);
    await this.#qemu?.exited;
  }

  /** Whatever the system has not written to its disks is lost. */
  async cutPower(): Promise<void> {
    this.#qemu?.kill("SIGKILL");
    await this.#qemu?.exited;
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await this.cutPower();
    rmSync(this.dir, { recursive: true, force: true });
  }
}
