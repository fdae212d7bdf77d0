// What `up` checks and prepares on a machine, and what the user who ran sudo can do afterwards.
//
// @slow-variants containerd
import { expect, test } from "bun:test";
import {
  chmodSync,
  chownSync,
  copyFileSync,
  existsSync,
  mkdirSync,
  mkdtempSync,
  rmSync,
  statSync,
  symlinkSync,
  writeFileSync,
} from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { program } from "../support/cluster.ts";
import { OwnMachine } from "../support/own-machine.ts";

const USER = 61_000;
const sudo = { env: { SUDO_UID: String(USER), SUDO_GID: String(USER) }, timeout: 120_000 };

function temporaryDirectory(): { path: string } & Disposable {
  const path = mkdtempSync(join(tmpdir(), "kubun-host-"));
  chmodSync(path, 0o755);
  return { path, [Symbol.dispose]: () => rmSync(path, { recursive: true, force: true }) };
}

function writeFiles(dir: string, files: Record<string, string>): string {
  mkdirSync(dir);
  for (const [name, text] of Object.entries(files))
    writeFileSync(join(dir, name), text, { mode: 0o755 });
  return dir;
}

test("after sudo up on overlayfs, with a long host name, the user builds an image and runs it, and other users see nothing", async () => {
  using temp = temporaryDirectory();
  await using machine = await OwnMachine.boot();
  const home = join(temp.path, "home");
  mkdirSync(home);
  chownSync(home, USER, USER);
  const overlay =
    'cd "$1" && mkdir l u w m && mount -t overlay overlay -o lowerdir=l,upperdir=u,workdir=w m';
  await machine.ok(["sh", "-c", overlay, "sh", temp.path]);
  await machine.ok([
    "hostname",
    "runner-abcdefgh-project-12345678-concurrent-0.ci.corp.example.io",
  ]);
  const data = join(temp.path, "m/new/data");
  const kubun = (...args: string[]) => [...program, ...args, `--data-dir=${data}`];
  // The other user is in the same group.
  const as = (uid: number, command: string[]) => [
    "setpriv",
    `--reuid=${uid}`,
    `--regid=${USER}`,
    "--clear-groups",
    "env",
    `HOME=${home}`,
    ...command,
  ];
  const kubectl = (...args: string[]) =>
    machine.ok(as(USER, ["kubectl", `--kubeconfig=${data}/admin.kubeconfig`, ...args]));

  const base = writeFiles(join(temp.path, "base"), {
    Dockerfile: "FROM scratch\nCOPY busybox /bin/\nCOPY passwd /etc/\n",
    passwd: "web:x:33:33::/:/bin/sh\n",
  });
  copyFileSync(Bun.which("busybox")!, join(base, "busybox"));
  const app = writeFiles(join(temp.path, "app"), {
    Dockerfile: "FROM base:1\nCOPY --chown=web note /etc\n",
    note: "",
  });
  try {
    await machine.ok(kubun("up", "--detach"), sudo);
    await machine.ok(as(USER, kubun("image", "build", base, "-t", "base:1")));
    const refused = await machine.run(as(USER, kubun("down")));
    expect(refused).toMatchObject({
      code: 2,
      stderr: expect.stringMatching(/\n {2}sudo \S*\/bin\/kubun down --data-dir=/),
    });

    // As after a reboot, when no sudo is involved. Images and the owner are kept.
    await machine.ok(kubun("down"));
    expect(await machine.ok(["cat", "/proc/mounts"])).not.toContain(data);
    await machine.ok(kubun("up", "--detach"));
    await machine.ok(as(USER, kubun("image", "build", app, "-t", "app:1")));
    await kubectl("config", "set-context", "--current", "--namespace=default");
    await kubectl(
      "run",
      "app",
      "--image=app:1",
      "--restart=Never",
      "--",
      "/bin/busybox",
      "stat",
      "-c",
      "%u",
      "/etc/note",
    );
    await kubectl("wait", "--for=jsonpath={.status.phase}=Succeeded", "pod/app", "--timeout=100s");
    expect(await kubectl("logs", "app")).toBe("33\n");
    expect(await machine.ok(as(USER, kubun("status")))).toContain(": ready");
    await machine.ok(as(USER, kubun("logs")));

    const readable = (uid: number) =>
      machine.run(as(uid, ["find", data, "-type", "f", "-readable", "-printf", "%P\n"]));
    expect((await readable(USER)).stdout.trim().split("\n").sort()).toEqual([
      ".gitignore",
      "admin.kubeconfig",
      "cluster.json",
      "log/kubun.log",
    ]);
    expect((await readable(USER + 1)).stdout).toBe("");
    const sockets = await machine.ok(["sh", "-c", "ls /run/kubun/*/*.sock"]);
    for (const socket of sockets.trim().split("\n"))
      expect((await machine.run(as(USER + 1, ["test", "-w", socket]))).code).toBe(1);
  } finally {
    await machine.ok(kubun("down", "--purge"));
  }
  expect(await machine.ok(["ls", "-A", join(temp.path, "m/new")])).toBe("");
});

test("root gives away no file that a link in place of the kubeconfig leads to", async () => {
  using temp = temporaryDirectory();
  await using machine = await OwnMachine.boot();
  const [target, link] = [join(temp.path, "target"), join(temp.path, "link")];
  writeFileSync(target, "", { mode: 0o600 });
  symlinkSync(target, link);
  const dataDir = `--data-dir=${temp.path}/data`;
  try {
    await machine.ok(
      [...program, "up", "--detach", "--control-plane-only", `--kubeconfig=${link}`, dataDir],
      sudo,
    );
    expect(statSync(target).uid).toBe(0);
  } finally {
    await machine.ok([...program, "down", "--purge", dataDir]);
  }
});

test("up refuses the nftables mode where doctor warns of it, and a start that fails later is undone", async () => {
  using temp = temporaryDirectory();
  await using machine = await OwnMachine.boot();
  const data = join(temp.path, "data");
  const state = () =>
    machine.ok([
      "sh",
      "-c",
      "ip -br link; ip rule; nft list ruleset; cat /proc/sys/net/ipv4/ip_forward; ls /run",
    ]);
  const before = await state();
  const withNft = (name: string, script: string) => ({
    env: {
      PATH: `${writeFiles(join(temp.path, name), { nft: `#!/bin/sh\n${script}\nexec ${Bun.which("nft")} "$@"\n` })}:${process.env.PATH}`,
    },
    timeout: 120_000,
  });

  const old = withNft(
    "old",
    'if [ "$1" = --check ]; then echo "Error: syntax error" >&2; exit 1; fi',
  );
  const reason = "the rules for Services are rejected (Error: syntax error)";
  expect(await machine.run([...program, "doctor", `--data-dir=${data}`], old)).toMatchObject({
    code: 0,
    stdout: expect.stringContaining(`${reason}, so kube-proxy can run only in userspace mode`),
  });
  const up = [...program, "up", "--detach", `--data-dir=${data}`];
  const refused = await machine.run([...up, "--proxy-arg=proxy-mode=nftables"], old);
  expect(refused).toMatchObject({ code: 2, stderr: expect.stringContaining(reason) });
  expect(existsSync(data)).toBe(false);
  expect(await state()).toBe(before);

  // The apiserver has started by the time that the kubeconfig is written.
  const failed = await machine.run([
    ...program,
    "up",
    "--detach",
    "--kubeconfig=/proc/none/config",
    `--data-dir=${data}`,
  ]);
  expect(failed).toMatchObject({ code: 2, stdout: expect.stringContaining("✓ kube-apiserver") });
  expect(await state()).toBe(before);
});
