import { expect, test } from "bun:test";
import { join } from "node:path";
import { lacks } from "../../testing/needs.ts";
import { DEADLINE } from "../../testing/until.ts";

/** Runs a program in its own mount namespace, with an empty /run. */
async function alone(script: string): Promise<unknown> {
  const program = `import { restoreHostSettings } from "${join(import.meta.dir, "machine.ts")}";
    import { shareMounts } from "${join(import.meta.dir, "shared-mounts.ts")}";
    import { mount, MountFlag } from "${join(import.meta.dir, "../../platform/linux/mount.ts")}";
    import { mountOf } from "${join(import.meta.dir, "../../platform/linux/mount-table.ts")}";
    import { mkdirSync } from "node:fs";
    mount("tmpfs", "/run", "tmpfs", 0);
    const propagation = (...paths) => paths.map((path) => mountOf(path)?.propagation);
    ${script}`;
  const child = Bun.spawn(["unshare", "--mount", process.execPath, "-e", program], {
    stdout: "pipe",
    stderr: "inherit",
    timeout: DEADLINE,
  });
  return JSON.parse(await new Response(child.stdout).text());
}

test.skipIf(lacks("root", "unshare"))(
  "the machine's mounts are shared while clusters run, and restored after the last one stops",
  async () => {
    const [before, meanwhile, oneLeft, after] = (await alone(`
    mkdirSync("/run/own/below", { recursive: true });
    mount("tmpfs", "/run/own", "tmpfs", 0);
    mount(null, "/run/own", null, MountFlag.UNBINDABLE);
    const states = [propagation("/", "/run", "/run/own")];
    shareMounts();
    states.push(propagation("/", "/run", "/run/own"));
    mkdirSync("/run/kubun/cluster", { recursive: true });
    restoreHostSettings();
    states.push(propagation("/", "/run", "/run/own"));
    require("node:fs").rmdirSync("/run/kubun/cluster");
    restoreHostSettings();
    states.push(propagation("/", "/run", "/run/own"));
    console.log(JSON.stringify(states));
  `)) as string[][];
    expect(before).toEqual(["private", "private", "unbindable"]);
    expect(meanwhile).toEqual(["shared", "shared", "unbindable"]);
    expect(oneLeft).toEqual(meanwhile!);
    expect(after).toEqual(before!);
  },
);
